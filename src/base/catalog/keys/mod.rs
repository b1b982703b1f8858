//! Keys of the catalog's documents. Every key is built and parsed in this folder.
//!
//! | key | document |
//! | --- | --- |
//! | `account` | the account's settings |
//! | `acme/accounts/{directory}` | the credentials of the cluster's account at a certificate authority, sealed |
//! | `acme/challenges/{host}` | what proves to an authority that this host name is the cluster's |
//! | `acme/requests/{certificate}` | how a certificate is got from an authority and renewed |
//! | `alarms/{name}` | an alarm with its state |
//! | `alarmhistory/{id}`, `alarmchange` | an item of the alarms' history; a copy of the latest |
//! | `alarmactions/{id}` | an action of an alarm that is still to be carried out |
//! | `audit/changes/{id}`, `audit/calls/{id}` | the event of a call that has committed something, or nothing |
//! | `audit/chains/{chain}`, `audit/outbox/{chain}/{id}` | how far a trail's files have come; an event that waits for one |
//! | `audit/keys/{fingerprint}`, `audit/signer/key` | a public key of digests; the private one, sealed |
//! | `trails/{name}` | a trail |
//! | `balancers/groups/{name}` | a target group with its targets |
//! | `balancers/loadbalancers/{name}` | a load balancer with its listeners and rules |
//! | `balancertags/{arn}` | the tags of one of these, or of a listener or rule |
//! | `certificates/{id}` | a certificate that was imported or requested |
//! | `certificates/{id}/key` | its private key, sealed |
//! | `clientcertificates/{id}` | a client certificate |
//! | `clientcertificates/{id}/key` | its private key, sealed |
//! | `domainaccess/{arn}` | an access association of a private domain name |
//! | `domainnames/{name}` | a domain name; a private one is `{name}+{id}` |
//! | `domainnames/{name}/key` | the private key of its uploaded certificate, sealed |
//! | `domainnames/{name}/mappings/{base path}` | a base path mapping |
//! | `domainnames/{name}/routingrules/{id}` | a routing rule |
//! | `domainnames/{name}/truststore` | the trust store for the certificates of its callers |
//! | `encryption/current` | the id of the data key that new secrets are sealed with, if the operator has given a key |
//! | `encryption/keys/{id}` | a data key, sealed with the operator's key |
//! | `identity/accesskeys/{id}` | an access key of a user |
//! | `identity/accesskeys/{id}/secret` | its secret, sealed |
//! | `identity/deletedroles/{hash}` | the record that a role was deleted, by the hash of its ARN |
//! | `identity/deletedroles/{hash}/{hash}` | a function that was granted to that role afterwards |
//! | `identity/groups/{name}` | a group of users |
//! | `identity/instanceprofiles/{name}` | an instance profile |
//! | `identity/oidcproviders/{name}` | an OpenID Connect provider, by its URL without the scheme |
//! | `identity/policies/{name}` | a managed policy of the account's own, with its versions |
//! | `identity/pools/{hash}` | the roles of an identity pool in the emulator |
//! | `identity/roles/{name}` | a role |
//! | `identity/root` | the root credentials, sealed |
//! | `identity/users/{name}` | a user |
//! | `restapis/{api}` | a REST API |
//! | `restapis/{api}/resources/{resource}` | a resource |
//! | `restapis/{api}/resources/{resource}/children/{part}` | the id of the child with this path part, a unique index |
//! | `restapis/{api}/resources/{resource}/methods/{verb}` | a method with its integration and responses |
//! | `restapis/{api}/models/{name}` | a model |
//! | `restapis/{api}/authorizers/{authorizer}` | an authorizer |
//! | `restapis/{api}/requestvalidators/{validator}` | a request validator |
//! | `restapis/{api}/gatewayresponses/{TYPE}` | a gateway response that the API customizes |
//! | `restapis/{api}/documentation/parts/{part}` | a documentation part |
//! | `restapis/{api}/documentation/locations/{location}` | the id of the part that documents this, a unique index |
//! | `restapis/{api}/documentation/versions/{version}` | a documentation version |
//! | `restapis/{api}/deployments/{deployment}` | a deployment's metadata |
//! | `restapis/{api}/snapshots/{deployment}` | the snapshot of the API that the deployment serves |
//! | `restapis/{api}/annotations`, `restapis/{api}/annotations/{deployment}` | the details of imported documents for the API reference; a deployment's copy |
//! | `restapis/{api}/stages/{stage}` | a stage |
//! | `restapis/{api}/usageplans/{stage}:{plan}` | the id of a usage plan that includes the stage, for APIs of both versions |
//! | `apikeys/{key}` | an API key, its value sealed |
//! | `apikeyformervalues/{fingerprint}` | the id of the API key that had this value before a rotation |
//! | `apikeylinks/{key}` | the account key whose plans an API key uses, and the key's expiry |
//! | `apikeyuses/{key}` | the last use of a portal customer's API key |
//! | `apikeyvalues/{fingerprint}` | the id of the API key that has this value, a unique index |
//! | `usageplans/{plan}` | a usage plan |
//! | `usageplans/{plan}/joined` | the id of the API key that was added to the plan last |
//! | `usageplans/{plan}/keys/{key}` | the membership of an API key in the plan |
//! | `usage/{plan}/{key}/{year}-{month}` | the key's usage of the plan, by days |
//! | `usage/{plan}/{key}/@leases` | the key's exceptions to the plan's allowances |
//! | `usage/{plan}/@allowances` | what each seat may admit for a key before it has to report |
//! | `usage/@seats` | the nodes that may have unreported counts |
//! | `usage/@receipt-{seat}` | the outcome of a seat's latest report |
//! | `migrations/{source}/records/{name}` | the record of a resource that `turnpike migrate` has copied |
//! | `migrations/{source}/usage/{plan}/{key}/{month}` | the part of a key's usage that was imported |
//! | `openday` | the current quota day |
//! | `format`, `origins` | how far the [migrations](crate::migrations) are stored; what they know of old APIs |
//! | `throttling` | the scope of throttles, and the account's limit |
//! | `restapis/{api}/flushes/{stage}` | number of flushes of the stage's caches |
//! | `restapis/{api}/mappings/{name}:{base path}` | a copy of the domain name's mapping, indexed by the API |
//! | `restapis/{api}/routingrules/{name}:{id}` | a copy of the domain name's routing rule, indexed by the API |
//! | `apis/{api}` | an API of V2 |
//! | `apis/{api}/routes/{route}` | a route |
//! | `apis/{api}/routes/{route}/responses/{response}` | a route response |
//! | `apis/{api}/routekeys/{key}` | the id of the route that has this key, a unique index |
//! | `apis/{api}/integrations/{integration}` | an integration |
//! | `apis/{api}/integrations/{integration}/responses/{response}` | an integration response |
//! | `apis/{api}/authorizers/{authorizer}` | an authorizer |
//! | `apis/{api}/models/{model}` | a model |
//! | `apis/{api}/deployments/{deployment}` | a deployment's metadata |
//! | `apis/{api}/snapshots/{deployment}` | the snapshot of the API that the deployment serves |
//! | `apis/{api}/annotations`, `apis/{api}/annotations/{deployment}` | the details of imported documents for the API reference; a deployment's copy |
//! | `apis/{api}/stages/{stage}` | a stage |
//! | `apis/{api}/flushes/{stage}` | number of flushes of the stage's caches |
//! | `apis/{api}/mappings/{name}:{base path}` | a copy of the domain name's mapping, indexed by the API |
//! | `services/{name}` | the resources of a service; its deployments take the place of its API's snapshots |
//! | `servicecredentials/{api}` | the credentials of its backends, sealed |
//! | `servicehosts/{name}` | the certificates of a domain name that belongs to services |
//! | `serviceplans/{name}` | a usage plan that services share |
//! | `earlywrites/{id}` | the deployments that an apply has written ahead of its commit |
//! | `servicework/{name}` | marks a service whose apply the leader still has to complete |
//! | `fileowners/{key}` | the service to which a usage plan, domain name, mapping or certificate belongs |
//! | `rollouts/{api}/{stage}` | the rollouts of a stage, for APIs of both versions |
//! | `loggroups/{name}` | a log group |
//! | `loggroups/{name}/streams/{stream}` | a stream that a client has created |
//! | `loggroups/{name}/deleted/{stream}` | when a stream was deleted |
//! | `loggroups/{name}/kmskey` | the KMS key that was set for the group |
//! | `logpolicies/account/{name}`, `logpolicies/groups/{group}` | a resource policy of CloudWatch Logs |
//! | `samplingrules/{name}` | a sampling rule |
//! | `stacks/{uuid}`, `stacknames/{name}` | a stack; its UUID, a unique index |
//! | `stacks/{uuid}/{kind}/{name}` | its events and change sets |
//! | `stacks/{uuid}/sealed/{kind}/{name}` | its templates with their parameters, resources, outputs, signals and journal, sealed |
//! | `stackwork/{uuid}` | the claim of the node that carries out its operation |
//! | `stackexports/{name}`, `stackexports/{name}/imports/{uuid}` | an exported value; a stack that imports it |
//! | `truststores/{name}` | a trust store that was uploaded |
//! | `vpclinks/{id}` | a VPC link |
//! | `vpclinksv2/{id}` | a VPC link of V2 |
//! | `portals/{portal}` | a portal |
//! | `portalsites/{portal}/{slot}/state`, `…/content` | the state of a portal's site, `live` or `preview`; its snapshot |
//! | `portaldomains/{name}` | the published portal that has this domain name, a unique index |
//! | `portalproducts/{product}` | a portal product |
//! | `portalproducts/{product}/pages/{page}` | a product page |
//! | `portalproducts/{product}/endpoints/{page}` | a REST endpoint page |
//! | `sales/portals/{portal}` | a portal's sales settings and offers |
//! | `sales/portals/{portal}/customers/{id}` | a customer |
//! | `sales/portals/{portal}/{index}/{name}` | a customer's ID, in the indexes `emails`, `identities` and `invitations` |
//! | `sales/portals/{portal}/requests/{customer}:{plan}` | a subscription that awaits approval |
//! | `sales/portals/{portal}/outbox/{id}`, `sales/portals/{portal}/deliveryerror` | an event for the webhook; the reason why deliveries fail |
//! | `sales/portals/{portal}/signinerror` | the reason why the last sign-in at the provider failed |
//! | `sales/portals/{portal}/former/{time}-{id}` | the subscriptions of a deleted customer |
//! | `sales/secrets/{portal}/{name}` | the client secret or the webhook's secret, sealed |
//! | `sales/accounts/{key}`, `sales/expiries/{time}:{key}` | the customer who has an account key; a rolled key that is to be deleted |
//! | `functions/{name}` | a function, with its version `$LATEST` |
//! | `functions/{name}/versions/{number}` | a published version |
//! | `functions/{name}/environment/{version}` | a version's environment variables, sealed |
//! | `functions/{name}/aliases/{alias}` | an alias |
//! | `functions/{name}/policies/{qualifier}` | the resource policy of the function, or of a version or alias |
//! | `functions/{name}/invokeconfigs/{qualifier}` | the settings for asynchronous invocations |
//! | `functions/{name}/urls/{qualifier}`, `functionurls/{id}` | a function URL, whose stage and snapshot are below `apis/{id}/`; a copy, by ID |
//! | `invocations/queue/{node}:{id}`, `invocations/payloads/{kib}/{request}` | a queued event; its payload, sealed |
//! | `triggers/{id}`, `triggerticks/{id}/{target}`, `triggernames/{arn}` | the functions that a rule, schedule, topic or bucket invokes, sealed; the latest tick; a unique index |
//! | `functioncode/{blob}/{name}:{version}` | records that the version uses this package |
//! | `functioncode/{blob}/{uuid}` | records that an object, or a part of an upload, uses this blob |
//! | `functioncode/{blob}/{name}:{version}:layer` | records that the version uses this blob as a layer |
//! | `functioncode/{blob}/{arn}` | records that a published or supplied layer has this blob |
//! | `layers/{name}`, `layers/{name}/versions/{number}` | a layer's version counter; a version |
//! | `suppliedlayers/{arn}` | the content that an operator has supplied for a public layer |
//! | `eventsources/{uuid}` | an event source mapping |
//! | `eventprogress/{uuid}`, `eventprogress/{uuid}/shards/{shard}` | its last result; its checkpoint in a shard |
//! | `claims/{job}` | the node that runs a job, such as the poller of a mapping |
//! | `buckets/{name}`, `buckets/{name}/objects/{hash}` | a bucket; an object, by the hash of its key |
//! | `buckets/{name}/uploads/{id}`, `buckets/{name}/uploads/{id}/{number}` | a multipart upload; a part |
//! | `parameters/{hash}` | a parameter, by the hash of its name |
//! | `parameters/{hash}/versions/{number}` | a version with its value, sealed |
//! | `acls/resources/{kind}/{id}` | a web ACL, rule group, IP set or regex pattern set |
//! | `acls/stages/{api}:{stage}` | the association of a stage with a web ACL |
//! | `cluster/…` | reserved for the store itself |
//!
//! A backup is restored in the order of keys, and, if it is large, by several commits. Documents
//! therefore sort behind those that they need, as stages do behind their snapshots.
//!
//! API key values are stored encrypted only, and indexed by a keyed hash. The hash needs the
//! cluster's secret; the value needs that or the operator's key. So a backup reveals no value.
//! Restored into a cluster with the same secret, the keys go on working. With another secret they
//! exist with their plans and usage, but match no caller's key; reading a value returns an error
//! that says why, and the same value may be given to a new key.
//!
//! The `children` documents are a unique index: two siblings never share a path part, nor have two
//! variable ones, because the transaction that creates the entry requires that it does not exist,
//! whichever nodes the callers talk to.

mod assets;
mod balancers;
mod certificates;
mod connections;
mod domain_names;
mod events;
mod functions;
mod growth;
mod http;
mod identities;
mod invocations;
mod key;
mod layers;
mod migrations;
mod monitoring;
mod portals;
mod rest;
mod rollouts;
mod sales;
mod secrets;
mod services;
mod stacks;
mod telemetry;
mod usage;
mod waf;

pub use assets::*;
pub use balancers::*;
pub use certificates::*;
pub use connections::*;
pub use domain_names::*;
pub use events::*;
pub use functions::*;
pub use growth::*;
pub use http::*;
pub use identities::*;
pub use invocations::*;
pub use key::{Key, Prefix};
pub use layers::*;
pub use migrations::*;
pub use monitoring::*;
pub use portals::*;
pub use rest::*;
pub use rollouts::*;
pub use sales::*;
pub use secrets::*;
pub use services::*;
pub use stacks::*;
pub use telemetry::*;
pub use usage::*;
pub use waf::*;

use super::Sealed;
use key::{keys, named, part};
use turnpike_model::id::{ClientCertificateId, VpcLinkId};
use turnpike_model::rest::{Account, ClientCertificate, VpcLink};

keys! {
    /// The root credentials.
    root_credentials() -> Key<Sealed> = "identity/root";
    /// The account's settings.
    account() -> Key<Account> = "account";
    /// How far the migrations are stored.
    migration_progress<T>() -> Key<T> = "format";
    /// The releases that created old APIs.
    origins<T>() -> Key<T> = "origins";
    /// All client certificates.
    client_certificates() -> Prefix<ClientCertificate> = "clientcertificates/";
    /// A client certificate.
    client_certificate(id: &ClientCertificateId) -> Key<ClientCertificate>
        = "clientcertificates/{id}";
    /// A client certificate's private key.
    client_certificate_key(id: &ClientCertificateId) -> Key<Sealed> = "clientcertificates/{id}/key";
    /// All VPC links.
    vpc_links() -> Prefix<VpcLink> = "vpclinks/";
    /// A VPC link.
    vpc_link(id: &VpcLinkId) -> Key<VpcLink> = "vpclinks/{id}";
}
