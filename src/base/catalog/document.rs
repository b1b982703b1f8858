//! Encoding of typed documents for the store.

use std::io::{Read, Write};
use std::marker::PhantomData;
use std::sync::Arc;

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;
use turnpike_cluster as cluster;

use super::{Backend, DataKeyId, Error, Guarded, Sealed};
use turnpike_model::annotations::Annotations;
use turnpike_model::balancer::{LoadBalancer, TargetGroup};
use turnpike_model::certificate::{
    AcmeChallenge, CertificateRequest, ImportedCertificate, TrustStore,
};
use turnpike_model::connection::{Placement, Takeovers};
use turnpike_model::function::{Alias, Function, FunctionName, Policy, Version};
use turnpike_model::http;
use turnpike_model::iam;
use turnpike_model::id::{ApiKeyId, DocumentationPartId, ResourceId, RouteId, UsagePlanId};
use turnpike_model::invoke_config::EventInvokeConfig;
use turnpike_model::layer;
use turnpike_model::log_delivery;
use turnpike_model::logs::{GroupKey, LogGroup, ResourcePolicy, StreamRecord};
use turnpike_model::portal;
use turnpike_model::portal_site;
use turnpike_model::rest::usage::OpenDay;
use turnpike_model::rest::{
    AccessAssociation, Account, ApiKey, Authorizer, BasePathMapping, ClientCertificate, Deployment,
    DocumentationPart, DocumentationVersion, DomainName, Flushes, GatewayResponse, Method, Model,
    RequestValidator, Resource, RestApi, RoutingRule, Snapshot, Stage, Strings, Usage, UsagePlan,
    UsagePlanKey, VpcLink,
};
use turnpike_model::sampling::SamplingRule;
use turnpike_model::service::{
    DeployedApi, ServiceDeployment, ServiceHost, ServiceRecord, SharedPlan,
};
use turnpike_model::throttling::Throttling;
use turnpike_model::waf;

/// Maximum size of a decompressed document, in bytes; a larger one is treated as damaged.
const MAX_DECOMPRESSED: u64 = 256 * 1024 * 1024;

/// A type that the catalog can store. The encoding is JSON, because fields come and go between
/// releases.
pub trait Document: Serialize + DeserializeOwned {
    /// The bytes to store.
    fn encode(&self) -> std::io::Result<Vec<u8>> {
        Ok(serde_json::to_vec(self)?)
    }

    /// Reads stored bytes.
    fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        Ok(serde_json::from_slice(bytes)?)
    }

    /// Its values that need a permission of their own to be changed.
    fn guarded(&self) -> Vec<Guarded> {
        Vec::new()
    }
}

impl Document for Resource {}
impl Document for ResourceId {}
impl Document for Model {}
impl Document for Deployment {}
impl Document for Sealed {}
impl Document for DataKeyId {}
impl Document for RequestValidator {}
impl Document for GatewayResponse {}
impl Document for DocumentationPart {}
impl Document for DocumentationPartId {}
impl Document for ApiKeyId {}
impl Document for Option<ApiKeyId> {}
impl Document for turnpike_model::rest::KeyLink {}
impl Document for turnpike_model::rest::KeyUse {}
impl Document for UsagePlan {}
impl Document for UsagePlanId {}
impl Document for UsagePlanKey {}
impl Document for Usage {}
impl Document for OpenDay {}
impl Document for Throttling {}
impl Document for AccessAssociation {}
impl Document for BasePathMapping {}
impl Document for RoutingRule {}
impl Document for LogGroup {}
impl Document for StreamRecord {}
impl Document for GroupKey {}
impl Document for ResourcePolicy {}
impl Document for log_delivery::Source {}
impl Document for log_delivery::Destination {}
impl Document for log_delivery::DestinationPolicy {}
impl Document for log_delivery::Delivery {}
impl Document for log_delivery::DeliveryId {}
impl Document for SamplingRule {}
impl Document for ClientCertificate {}
impl Document for ImportedCertificate {}
impl Document for CertificateRequest {}
impl Document for AcmeChallenge {}
impl Document for TrustStore {}
impl Document for Flushes {}
impl Document for VpcLink {}
impl Document for LoadBalancer {}
impl Document for TargetGroup {}
impl Document for Strings {}
impl Document for FunctionName {}
impl Document for Version {}
impl Document for Alias {}
impl Document for Policy {}
impl Document for EventInvokeConfig {}
impl Document for layer::Layer {}
impl Document for layer::LayerVersion {}
impl Document for layer::Content {}
impl Document for Takeovers {}
impl Document for Placement {}
impl Document for RouteId {}
impl Document for iam::User {}
impl Document for iam::Group {}
impl Document for iam::Role {}
impl Document for iam::ManagedPolicy {}
impl Document for iam::AccessKey {}
impl Document for iam::OpenIdProvider {}
impl Document for iam::InstanceProfile {}
impl Document for http::RouteResponse {}
impl Document for http::IntegrationResponse {}
impl Document for http::Model {}
impl Document for http::Deployment {}
impl Document for http::VpcLink {}
impl Document for turnpike_model::function_url::FunctionUrl {}
impl Document for portal::Portal {}
impl Document for portal::Product {}
impl Document for portal::ProductPage {}
impl Document for portal::EndpointPage {}
impl Document for portal_site::SiteState {}
impl Document for portal_site::PortalDomain {}
impl Document for ServiceRecord {}
impl Document for ServiceHost {}
impl Document for SharedPlan {}

/// The keys of documents that nothing uses yet.
#[derive(serde::Serialize, serde::Deserialize)]
pub struct EarlyWrites {
    /// When they were written, in seconds since 1970.
    pub written: i64,
    /// The keys.
    pub keys: Vec<String>,
}

impl Document for EarlyWrites {}
impl Document for http::FileOwner {}
impl Document for waf::Resource {}
impl Document for waf::Association {}

impl Document for RestApi {
    fn guarded(&self) -> Vec<Guarded> {
        let mut all = Guarded::of_api(&self.name, self.disable_execute_api_endpoint);
        all.push(Guarded::setting("endpointtype", self.endpoint.kind));
        all.extend(self.policy.iter().cloned().map(Guarded::ApiPolicy));
        all
    }
}

impl Document for http::Api {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_api(&self.name, self.disable_execute_api_endpoint)
    }
}

impl Document for http::Route {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_route(self.authorization.as_str(), self.api_key_required)
    }
}

impl Document for Method {
    fn guarded(&self) -> Vec<Guarded> {
        let integration = self.integration.as_ref();
        let role = integration.and_then(|it| it.credentials.as_ref());
        let backend = Guarded::of_backend(role, integration.and_then(Backend::of_integration));
        [Guarded::of_route(self.authorization_type.as_str(), self.api_key_required), backend]
            .concat()
    }
}

impl Document for Authorizer {
    fn guarded(&self) -> Vec<Guarded> {
        let mut all = Guarded::of_backend(self.credentials.as_ref(), Backend::of_authorizer(self));
        all.push(Guarded::setting("authorizertype", self.kind));
        all.extend(self.uri.iter().map(|uri| Guarded::setting("authorizeruri", uri)));
        all
    }
}

impl Document for Stage {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_stage(self.name.as_str(), &self.served())
    }
}

impl Document for http::Stage {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_stage(self.name.as_str(), &self.served())
    }
}

impl Document for Account {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::role_of_gateway(self.cloudwatch_role_arn.as_ref())
    }
}

impl Document for DomainName {
    fn guarded(&self) -> Vec<Guarded> {
        let policy = self.policy.iter().cloned().map(Guarded::DomainPolicy);
        let management = self.management_policy.iter().cloned();
        let store = self.mutual_tls.as_ref().map(|tls| {
            let version = tls.truststore_version.as_deref().unwrap_or_default();
            Guarded::TrustStore(format!("{} {version}", tls.truststore_uri))
        });
        let settings = self.endpoints.iter().map(|kind| Guarded::setting("endpointtype", kind));
        let settings = settings.chain([Guarded::setting("securitypolicy", &self.security_policy)]);
        let management = management.map(Guarded::DomainManagementPolicy);
        policy.chain(management).chain(store).chain(settings).collect()
    }
}

impl Document for Function {
    fn guarded(&self) -> Vec<Guarded> {
        let arn = self.latest.role.clone();
        vec![Guarded::Role { arn, service: "lambda.amazonaws.com" }]
    }
}

impl Document for http::Integration {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_backend(self.credentials.as_ref(), Backend::of_v2_integration(self))
    }
}

impl Document for http::Authorizer {
    fn guarded(&self) -> Vec<Guarded> {
        Guarded::of_backend(self.credentials.as_ref(), Backend::of_authorizer(&self.as_rest()))
    }
}

/// JSON, followed by a zero byte and the encrypted value: there may be very many API keys, and the
/// value would be longer as text.
impl Document for ApiKey {
    fn encode(&self) -> std::io::Result<Vec<u8>> {
        let mut bytes = serde_json::to_vec(self)?;
        bytes.push(0);
        bytes.extend_from_slice(&self.value.bytes);
        Ok(bytes)
    }

    fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        // JSON never contains a zero byte.
        let end = bytes.iter().position(|byte| *byte == 0);
        let end = end.ok_or_else(|| {
            std::io::Error::other(
                "the API key has no value: it is stored in an unsupported pre-release format",
            )
        })?;
        let mut key: Self = serde_json::from_slice(&bytes[..end])?;
        key.value.bytes = bytes[end + 1..].to_vec();
        Ok(key)
    }
}

/// The methods of a document that is stored with deflate compression. As defaults of the trait,
/// they would be compiled again in every crate that reads such a document.
macro_rules! compressed {
    () => {
        fn encode(&self) -> std::io::Result<Vec<u8>> {
            compress(self)
        }

        fn decode(bytes: &[u8]) -> std::io::Result<Self> {
            decompress(bytes)
        }
    };
}

/// Compressed, because a snapshot is repetitive, written once, and read only when a stage is
/// compiled.
impl Document for Snapshot {
    compressed!();
}

/// Compressed, for the same reasons.
impl Document for ServiceDeployment {
    compressed!();
}

/// Compressed, for the same reasons. A service's deployment is read as its view.
impl Document for http::Snapshot {
    fn encode(&self) -> std::io::Result<Vec<u8>> {
        compress(self)
    }

    fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        Ok(DeployedApi::decode(bytes)?.snapshot)
    }
}

/// Only read. It is written as a snapshot or as a service's deployment.
impl Document for DeployedApi {
    fn decode(bytes: &[u8]) -> std::io::Result<Self> {
        let text = inflate(bytes)?;
        Ok(match text.starts_with(br#"{"service":"#) {
            true => serde_json::from_slice::<ServiceDeployment>(&text)?.into(),
            false => Self { snapshot: serde_json::from_slice(&text)?, service: None },
        })
    }
}

/// Compressed, for the same reasons.
impl Document for DocumentationVersion {
    compressed!();
}

/// Compressed, for the same reasons.
impl Document for portal_site::Publication {
    compressed!();
}

/// Compressed, because every deployment has a copy.
impl Document for Annotations {
    compressed!();
}

pub(super) fn compress(value: &impl Serialize) -> std::io::Result<Vec<u8>> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&serde_json::to_vec(value)?)?;
    encoder.finish()
}

pub(super) fn decompress<T: DeserializeOwned>(bytes: &[u8]) -> std::io::Result<T> {
    Ok(serde_json::from_slice(&inflate(bytes)?)?)
}

fn inflate(bytes: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut text = Vec::new();
    DeflateDecoder::new(bytes).take(MAX_DECOMPRESSED).read_to_end(&mut text)?;
    Ok(text)
}

/// A document with the revision that an update of it must name.
#[derive(Clone, Debug)]
pub struct Stored<T> {
    /// Index of the commit that wrote it.
    pub revision: u64,
    /// The decoded document.
    pub value: T,
}

/// Turns a document of an earlier release into today's.
pub(crate) trait Convert: Send + Sync {
    /// The bytes in today's format; `None` if the stored bytes need no change.
    fn converted(&self, stored: &[u8]) -> std::io::Result<Option<Vec<u8>>>;
}

/// Decodes stored bytes after their conversion, if they need one.
pub(crate) fn decode<T: Document>(
    conversion: Option<&dyn Convert>,
    stored: &[u8],
) -> std::io::Result<T> {
    let converted = conversion.map(|it| it.converted(stored)).transpose()?;
    T::decode(converted.flatten().as_deref().unwrap_or(stored))
}

/// A document that is not decoded yet: cheap to take under the catalog's lock, to be decoded
/// outside.
pub struct EncodedDocument<T> {
    key: String,
    document: cluster::Document,
    conversion: Option<Box<dyn Convert>>,
    kind: PhantomData<fn() -> T>,
}

impl<T: Document> EncodedDocument<T> {
    pub(super) fn new(
        key: &str,
        document: cluster::Document,
        conversion: Option<Box<dyn Convert>>,
    ) -> Self {
        Self { key: key.to_owned(), document, conversion, kind: PhantomData }
    }

    /// The last part of its key.
    pub fn name(&self) -> &str {
        self.key.rsplit('/').next().unwrap_or_default()
    }

    /// Index of the commit that wrote it.
    pub fn revision(&self) -> u64 {
        self.document.revision
    }

    /// Whether the stored bytes have this text in them, so that most documents need no decoding in
    /// a search for one that names something. Not for compressed documents.
    pub fn mentions(&self, text: &str) -> bool {
        memchr::memmem::find(&self.document.value, text.as_bytes()).is_some()
    }

    /// The number of stored bytes.
    pub fn size(&self) -> usize {
        self.document.value.len()
    }

    /// The stored bytes.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.document.value
    }

    /// Decodes the document.
    pub fn read(&self) -> Result<T, Error> {
        decode(self.conversion.as_deref(), self.bytes())
            .map_err(|error| Error::Corrupt { key: self.key.clone(), source: Arc::new(error) })
    }

    /// Decodes the document, and adds its revision.
    pub(super) fn stored(&self) -> Result<Stored<T>, Error> {
        Ok(Stored { revision: self.revision(), value: self.read()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_document_is_an_error_and_not_a_panic() {
        assert!(Snapshot::decode(b"not deflate").is_err());
        assert!(Stage::decode(b"{}").is_err());
        assert!(ApiKey::decode(b"{}\0").is_err());
    }

    #[test]
    fn an_api_key_is_stored_with_its_encrypted_value() {
        let json = br#"{"id":"k","name":"a \u0000 zero","enabled":true,"created":1,"updated":2}"#;
        let first = [&json[..], b"\0sealed\0\0"].concat();
        let mut key = ApiKey::decode(&first).expect("a key");
        assert_eq!((&key.value.bytes[..], &key.value.data_key), (&b"sealed\0\0"[..], &None));
        assert_eq!(key.encode().expect("encoded"), first, "as the first release has it");
        key.value.data_key = Some("d".to_owned());
        assert_eq!(ApiKey::decode(&key.encode().expect("encoded")).expect("a key"), key);
        assert!(ApiKey::decode(json).expect_err("refused").to_string().contains("has no value"));
    }
}
