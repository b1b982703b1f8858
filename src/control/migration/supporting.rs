//! The resources that APIs depend on: VPC links, client certificates and the account's settings.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use crate::certificates::{CLIENT, Certificates};
use crate::compare::is_same;
use crate::item::Item;
use crate::members::{Members, without};
use crate::patch::Patch;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected, found};
use crate::tags::remove_system_tags;
use turnpike_mapping::query::encoded;
use turnpike_model::json::{children, text};

// botocore: apigateway VpcLink
const VPC_LINK: Members =
    Members { moved: "id name description targetArns tags", computed: "status statusMessage" };
// botocore: apigatewayv2 VpcLink
const V2_VPC_LINK: Members = Members {
    moved: "vpcLinkId name securityGroupIds subnetIds tags",
    computed: "createdDate vpcLinkStatus vpcLinkStatusMessage vpcLinkVersion",
};
// botocore: apigateway ClientCertificate
const CLIENT_CERTIFICATE: Members = Members {
    moved: "clientCertificateId description tags",
    computed: "pemEncodedCertificate createdDate expirationDate",
};
// botocore: apigateway Account
const ACCOUNT: Members =
    Members { moved: "cloudwatchRoleArn", computed: "throttleSettings features apiKeyVersion" };

/// A type of resource that keeps its ID, but behaves differently in the cluster.
struct Type {
    kind: &'static str,
    path: &'static str,
    /// The member that has the ID.
    id: &'static str,
    members: Members,
    difference: &'static str,
    advice: &'static str,
}

const TYPES: [Type; 3] = [
    Type {
        kind: "VPC link",
        path: "/vpclinks",
        id: "id",
        members: VPC_LINK,
        difference: "A VPC link opens no tunnel, and its load balancer did not move. The nodes \
                     connect directly to the host in each integration's URI.",
        advice: "Run the nodes in a network that can resolve and reach those hosts.",
    },
    Type {
        kind: "VPC link (V2)",
        path: "/v2/vpclinks",
        id: "vpcLinkId",
        members: V2_VPC_LINK,
        difference: "A VPC link opens no tunnel, and its subnets and security groups have no \
                     effect. Load balancers and Cloud Map services did not move.",
        advice: "Run the nodes in the backends' network, with AWS credentials that can describe \
                 the listeners and discover the instances.",
    },
    Type {
        kind: "client certificate",
        path: "/clientcertificates",
        id: "clientCertificateId",
        members: CLIENT_CERTIFICATE,
        difference: "The private key cannot be read, so the cluster has a new certificate with the \
                     same ID. Backends that verify the old certificate reject it.",
        advice: "Run `aws apigateway get-client-certificate` in the cluster, and make the backends \
                 trust both certificates before the cutover.",
    },
];

/// Copies all supporting resources, or those that the chosen APIs' definitions mention.
pub(crate) async fn copy(run: &Run<'_>, definitions: &[&Value]) -> Result<()> {
    for of in &TYPES {
        copy_type(run, of, definitions).await?;
    }
    rename_client_certificates(run, definitions).await?;
    report_log_destinations(run, definitions);
    copy_account(run).await?;
    if run.moves_portals() { Ok(()) } else { report_portals(run).await }
}

async fn copy_type(run: &Run<'_>, of: &Type, definitions: &[&Value]) -> Result<()> {
    let about = Item::about(of.kind, "list", "");
    let Some(sources) = run.read(&about, found(run.source.list(of.path).await))?.flatten() else {
        return Ok(());
    };
    let by_id = |all: Vec<Value>| -> BTreeMap<_, _> {
        all.into_iter().map(|it| (text(&it[of.id]).to_owned(), normalized(of, it))).collect()
    };
    let (sources, mut targets) = (by_id(sources), by_id(run.target.list(of.path).await?));
    run.report_deleted(of.kind, |id| !sources.contains_key(id) && targets.contains_key(id));
    for (id, source) in sources {
        if run.options.apis.is_empty() || definitions.iter().any(|it| mentions(it, &id)) {
            let name = text(&source["name"]).to_owned();
            let item = Item::new(of.kind, &id, &name, source, targets.remove(&id));
            item.report(Level::Warning, of.difference, of.advice);
            run.sync(&item, async || write(run, of, &item).await).await?;
        }
    }
    Ok(())
}

/// Whether a member at any depth has this ID as its value. A stage variable counts too.
fn mentions(value: &Value, id: &str) -> bool {
    value == id || children(value).any(|child| mentions(child, id))
}

fn normalized(of: &Type, value: Value) -> Value {
    let mut value = of.members.known(value);
    remove_system_tags(value.get_mut("tags"));
    value
}

async fn write(run: &Run<'_>, of: &Type, item: &Item) -> Result<Value> {
    let (source, id) = (&item.source, encoded(&item.id));
    let Some(present) = &item.target else {
        let (path, body) = (format!("{}?turnpike-id={id}", of.path), without(source, &[of.id]));
        return Ok(normalized(of, run.target.call(GATEWAY, "POST", &path, &body).await?));
    };
    let path = format!("{}/{id}", of.path);
    if path.starts_with("/v2/") {
        run.target.call(GATEWAY, "PATCH", &path, &json!({"name": source["name"]})).await?;
    } else {
        let mut patch = Patch::new(source, present);
        patch.scalars("name description");
        patch.send(run, item, &path).await?;
    }
    item.check("A tag", run.copy_tags(&path, &source["tags"], &present["tags"]).await)?;
    Ok(normalized(of, run.target.get(GATEWAY, &path).await?))
}

/// Replaces the stages' certificates from ACM with the cluster's certificates for the same names.
async fn rename_client_certificates(run: &Run<'_>, definitions: &[&Value]) -> Result<()> {
    let used = definitions.iter().map(|it| text(&it["clientCertificateId"]));
    let used: BTreeSet<_> = used.filter(|id| id.starts_with("arn:")).collect();
    if used.is_empty() {
        return Ok(());
    }
    let about = Item::about("client certificate", "list", "");
    let Some(sources) = run.read(&about, Certificates::read(run.source).await)? else {
        return Ok(());
    };
    let targets = Certificates::read(run.target).await?;
    for arn in used {
        let name = sources.get(arn).map_or("", |it| text(&it["DomainName"]));
        let item = Item::about("client certificate", arn, name);
        if let Some(own) = targets.best(name, CLIENT).filter(|_| !name.is_empty()) {
            run.renames.add(arn, own);
            let message = format!("The stages present the cluster's certificate {own} instead.");
            item.report(Level::Note, message, "Check that the backends trust it.");
        } else {
            let message = "The private key cannot be read, and the cluster has no client \
                           certificate for this name. The stages present no certificate.";
            let advice = "Import it with `aws acm import-certificate`, and run the command again.";
            item.report(Level::Error, message, advice);
        }
        run.add_findings(&item);
    }
    Ok(())
}

/// The cluster creates a log group with its first event, so stages need none in advance.
fn report_log_destinations(run: &Run<'_>, definitions: &[&Value]) {
    let all = definitions.iter().map(|it| text(&it["accessLogSettings"]["destinationArn"]));
    for arn in all.filter(|arn| !arn.is_empty()).collect::<BTreeSet<_>>() {
        let item = Item::about("log destination", arn, "");
        if arn.contains(":log-group:") {
            let message = "The group's events, retention and filters did not move. The group is \
                           created when its first event is written.";
            item.report(
                Level::Note,
                message,
                "Set its retention with `aws logs put-retention-policy`.",
            );
        } else {
            let message = "The Firehose stream stays at AWS. The cluster stores its records in a log \
                           group below /turnpike/firehose/.";
            let advice =
                "To send them to the stream too, start the nodes with `--logs-to firehose`.";
            item.report(Level::Warning, message, advice);
        }
        run.add_findings(&item);
    }
}

async fn copy_account(run: &Run<'_>) -> Result<()> {
    let about = Item::about("account settings", &run.from.id, "");
    let Some(source) = run.read(&about, run.source.get(GATEWAY, "/account").await)? else {
        return Ok(());
    };
    let present = run.target.get(GATEWAY, "/account").await?;
    let limit = &source["throttleSettings"];
    let is_default = is_same("", limit, &present["throttleSettings"]);
    let advice = format!(
        "To apply the source's limit, run `turnpike cluster throttles --account-rate {} \
         --account-burst {}`.",
        limit["rateLimit"], limit["burstLimit"]
    );
    let (source, present) = (ACCOUNT.known(source), ACCOUNT.known(present));
    let (role, held) = (source["cloudwatchRoleArn"].clone(), present["cloudwatchRoleArn"].clone());
    let item = Item::new(about.kind, &about.id, "", source, (held == role).then_some(present));
    let message = "The account's throttle did not move, because it is a quota of AWS. A cluster has \
                   no such limit by default.";
    item.report(if is_default { Level::Note } else { Level::Warning }, message, &advice);
    if text(&role).is_empty() {
        run.add_findings(&item);
    } else if held.is_null() || held == role {
        let operation = json!({"op": "replace", "path": "/cloudwatchRoleArn", "value": role});
        let body = json!({"patchOperations": [operation]});
        let write =
            async || Ok(ACCOUNT.known(run.target.call(GATEWAY, "PATCH", "/account", &body).await?));
        run.sync(&item, write).await?;
    } else {
        let message = "The cluster keeps its own cloudwatchRoleArn.";
        item.report(Level::Note, message, "No action is required, because logging needs no role.");
        run.add_findings(&item);
    }
    Ok(())
}

async fn report_portals(run: &Run<'_>) -> Result<()> {
    let advice =
        "Create them in the cluster, for example with the same Terraform files or template.";
    for (kind, path, id) in [
        ("portal", "/v2/portals", "portalId"),
        ("portal product", "/v2/portalproducts", "portalProductId"),
    ] {
        let item = Item::about(kind, "list", "");
        match found(run.source.list(path).await) {
            Ok(Some(all)) if !all.is_empty() => {
                let label = |it: &Value| {
                    let name = &it.get("portalContent").unwrap_or(it)["displayName"];
                    format!("{} ({})", text(name), text(&it[id]))
                };
                let ids = all.iter().map(label).collect();
                item.report_all(
                    Level::Warning,
                    format!("These {kind}s did not move."),
                    ids,
                    advice,
                );
            }
            Ok(_) => {}
            Err(error) => {
                let error = error.downcast::<Rejected>()?;
                item.report(
                    Level::Warning,
                    format!("The {kind}s, if any, did not move: {error}"),
                    advice,
                );
            }
        }
        run.add_findings(&item);
    }
    Ok(())
}
