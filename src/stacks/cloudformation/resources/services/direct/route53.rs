//! Route 53 records, alone and in groups.
//!
//! A batch of changes succeeds or fails as a whole. A note records what the last successful batch
//! has set, so a rollback never deletes a record that belongs to another owner.

use serde_json::{Value, json};

use super::kind::{Api, Fallback, Kind, Subject};
use crate::client::{Request, segment};
use crate::resources::services::calls::{Operation, Service};
use crate::resources::services::properties::{exists_already, merged, pick};
use crate::template::{items, text};
use turnpike_aws::protocol::xml::{self, Lists};
use turnpike_control::wire::{Error, if_found};

const API: Api = Api {
    service: Service { name: "route53", actions: "route53", setting: "AWS_ENDPOINT_URL_ROUTE_53" },
    encode: |root, input| {
        let body = xml::write(root, Some(NAMESPACE), &input, Lists::Flattened);
        Request::new("POST", "/").header("content-type", "application/xml").body(body)
    },
    passing: "",
};
const NAMESPACE: &str = "https://route53.amazonaws.com/doc/2013-04-01/";
/// The notes of the hosted zone's ID, and of the records that have been set in it.
const ZONE: &str = "#Zone";
const RECORDS: &str = "#Records";

pub(super) const NO_ENDPOINT: &str = "Turnpike skips this DNS record, because the node has no \
    Route 53 endpoint. Create the record yourself, or set AWS_ENDPOINT_URL_ROUTE_53.";
const NO_ZONE: &str = "Turnpike skips this DNS record, because the emulator does not have its \
    hosted zone.";

/// The members of a record other than its zone and its name.
macro_rules! record {
    () => {
        "AliasTarget:{DNSName! EvaluateTargetHealth:bool HostedZoneId!} Comment Failover \
         GeoLocation:<text> HealthCheckId MultiValueAnswer:bool Region ResourceRecords:[text] \
         SetIdentifier TTL Type! Weight:int"
    };
}

const RECORD_SET: Kind = Kind {
    name: "AWS::Route53::RecordSet",
    properties: concat!("HostedZoneId^ HostedZoneName^ Name!^ ", record!()),
    fallback: Fallback::Skip,
    create: |it| {
        it.made(it.own_name());
        Box::pin(async { Ok(()) })
    },
    configure: |it, _| Box::pin(configure(it)),
    delete: |it| Box::pin(converge(it, Vec::new())),
    ..Kind::of(&API)
};

pub(super) const KINDS: &[Kind] = &[
    RECORD_SET,
    Kind {
        name: "AWS::Route53::RecordSetGroup",
        properties: concat!(
            "Comment HostedZoneId^ HostedZoneName^ RecordSets:[{HostedZoneId HostedZoneName Name! ",
            record!(),
            "}]"
        ),
        ..RECORD_SET
    },
];

fn call(it: &Subject<'_>, action: &str, resource: &str, request: Request) -> Operation {
    let partition = it.context.stacks.control.iam.partition();
    let arn = match resource {
        "*" => resource.to_owned(),
        _ => format!("arn:{partition}:route53:::{resource}"),
    };
    Operation::outside(&it.kind.api.service, request, action, arn)
}

/// The last part of an ID such as `/hostedzone/Z1`.
fn bare(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or_default()
}

/// A domain name in a form that can be compared.
fn canonical(name: &Value) -> String {
    text(name).trim_end_matches('.').replace("\\052", "*").to_lowercase()
}

fn is_same(record: &Value, other: &Value) -> bool {
    canonical(&record["Name"]) == canonical(&other["Name"])
        && pick(record, "Type SetIdentifier") == pick(other, "Type SetIdentifier")
}

/// A record as Route 53 takes it. The order of the members is part of the schema.
fn record_set(declared: &Value) -> Value {
    let mut record = json!({"Name": canonical(&declared["Name"])});
    let routing = "Type SetIdentifier Weight Region GeoLocation Failover MultiValueAnswer";
    record = merged(record, &pick(declared, routing));
    if let Some(alias) = declared.get("AliasTarget") {
        let health = json!({"EvaluateTargetHealth": alias["EvaluateTargetHealth"] == true});
        record["AliasTarget"] = merged(pick(alias, "HostedZoneId DNSName"), &health);
    } else {
        let values = items(&declared["ResourceRecords"]).iter().map(|it| json!({"Value": it}));
        record["TTL"] = declared["TTL"].clone();
        record["ResourceRecords"] = json!({"ResourceRecord": values.collect::<Value>()});
    }
    merged(record, &pick(declared, "HealthCheckId"))
}

/// The ID of the hosted zone that `place` names.
async fn find_zone(it: &Subject<'_>, place: &Value) -> Result<String, Error> {
    let name = match (place.get("HostedZoneId"), place.get("HostedZoneName")) {
        (Some(id), None) => return Ok(bare(text(id)).to_owned()),
        (None, Some(name)) => canonical(name),
        _ => return Err(Error::validation("Specify either HostedZoneId or HostedZoneName.")),
    };
    let request = Request::new("GET", "/2013-04-01/hostedzonesbyname?maxitems=1");
    let request = request.query("dnsname", &json!(name));
    let found = call(it, "ListHostedZonesByName", "*", request).read(it).await?;
    let zone = &found["HostedZones"]["HostedZone"];
    if canonical(&zone["Name"]) != name {
        return Err(Error::not_found(format!("No hosted zone is named {name}.")));
    } else if canonical(&found["NextDNSName"]) == name {
        return Err(Error::validation(format!(
            "Several hosted zones are named {name}. Specify HostedZoneId instead."
        )));
    }
    Ok(bare(text(&zone["Id"])).to_owned())
}

async fn configure(it: &Subject<'_>) -> Result<(), Error> {
    if it.kind.api.service.endpoint(it.context.stacks).is_err() {
        return Ok(());
    }
    let is_group = it.kind.name != RECORD_SET.name;
    let declared = items(if is_group { &it.properties["RecordSets"] } else { &it.properties });
    // The records of a group may name the zone themselves.
    let places = declared.iter().chain([&it.properties]);
    let places = places.map(|it| pick(it, "HostedZoneId HostedZoneName"));
    let mut places: Vec<_> = places.filter(|place| *place != json!({})).collect();
    places.dedup();
    let records = declared.iter().map(record_set).collect();
    let set = async {
        let zone = find_zone(it, places.first().unwrap_or(&Value::Null)).await?;
        if places.len() > 1 || it.attribute(ZONE).as_str().is_some_and(|known| known != zone) {
            return Err(Error::validation("The records must all stay in one hosted zone."));
        }
        it.set(ZONE, zone);
        converge(it, records).await
    };
    let result = set.await;
    if !it.is_emulated() {
        return result;
    }
    if if_found(result)?.is_none() {
        it.set(ZONE, Value::Null);
        it.warn(NO_ZONE);
    }
    Ok(())
}

async fn exists(it: &Subject<'_>, zone: &str, record: &Value) -> Result<bool, Error> {
    let request = Request::new("GET", format!("/2013-04-01/{zone}/rrset?maxitems=1"))
        .query("name", &record["Name"])
        .query("type", &record["Type"])
        .query("identifier", &record["SetIdentifier"]);
    let found = call(it, "ListResourceRecordSets", zone, request).read(it).await?;
    Ok(is_same(&found["ResourceRecordSets"]["ResourceRecordSet"], record))
}

/// Replaces the noted records with `new` ones in one batch, and waits until the change is served.
async fn converge(it: &Subject<'_>, new: Vec<Value>) -> Result<(), Error> {
    let zone = format!("hostedzone/{}", segment(text(&it.attribute(ZONE))));
    let old = items(&it.attribute(RECORDS)).to_vec();
    let has = |all: &[Value], record: &Value| all.iter().any(|it| is_same(it, record));
    let plan = async || {
        let mut changes = Vec::new();
        for record in old.iter().filter(|it| !has(&new, it)) {
            let change = json!({"Action": "DELETE", "ResourceRecordSet": record});
            changes.extend(exists(it, &zone, record).await?.then_some(change));
        }
        for record in new.iter().filter(|it| !old.contains(it)) {
            if !has(&old, record) && exists(it, &zone, record).await? {
                return Err(exists_already(it, text(&record["Name"])));
            }
            changes.push(json!({"Action": "UPSERT", "ResourceRecordSet": record}));
        }
        Ok(Value::from(changes))
    };
    let changes = it.remember("changes", plan).await?;
    let mut response = Value::Null;
    if let Some(first) = items(&changes).first() {
        let batch = json!({"Comment": it.properties["Comment"], "Changes": {"Change": changes}});
        let request =
            (API.encode)("ChangeResourceRecordSetsRequest", json!({"ChangeBatch": batch}));
        let request = Request { path: format!("/2013-04-01/{zone}/rrset/"), ..request };
        // Only a batch with a deletion, which comes first, cannot be repeated.
        let find = async || {
            let is_done = first["Action"] == "DELETE"
                && !exists(it, &zone, &first["ResourceRecordSet"]).await?;
            Ok(is_done.then_some(Value::Null))
        };
        let change = call(it, "ChangeResourceRecordSets", &zone, request);
        response = change.change_unless(it, find).await?;
    }
    it.set(RECORDS, new);
    if response["ChangeInfo"]["Status"] == "PENDING" {
        let change = format!("change/{}", segment(bare(text(&response["ChangeInfo"]["Id"]))));
        let request = Request::new("GET", format!("/2013-04-01/{change}"));
        let is_served = |it: &Value| it["ChangeInfo"]["Status"] != "PENDING";
        call(it, "GetChange", &change, request).until(it, is_served).await?;
    }
    Ok(())
}
