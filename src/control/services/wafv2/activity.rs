//! Gathers sampled requests and rate-limited addresses from all nodes.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use turnpike_cluster::{Cluster, Message};

use super::errors::{invalid, not_found};
use super::{Output, Target, documents};
use turnpike_catalog::Catalog;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_model::json::without_nulls;
use turnpike_model::waf::Kind;
use turnpike_waf::{Activity, Sample};

/// Timeout for another node's response.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum age of a sample in a response, in seconds: three hours, as at AWS.
const MAX_AGE: f64 = 10_800.0;
/// Maximum number of addresses in a response, as at AWS.
const MAX_ADDRESSES: usize = 10_000;

/// Requests a node's samples of a metric, between two times in milliseconds since 1970. The reply is
/// JSON, so that later releases can add fields.
#[derive(Clone, Default, Serialize, Deserialize)]
struct GetSamples {
    web_acl: String,
    metric: String,
    millis: (u64, u64),
}

impl Message for GetSamples {
    const NAME: &'static str = "waf/samples/1";
    type Reply = String;
}

impl GetSamples {
    fn run(&self, activity: &Activity) -> Vec<Sample> {
        activity.samples.find(&self.web_acl, &self.metric, self.millis.0..=self.millis.1)
    }
}

/// Requests the addresses that a rate-based rule limits on a node. The reply is JSON.
#[derive(Clone, Serialize, Deserialize)]
struct GetLimited {
    web_acl: String,
    group_rule: Option<String>,
    rule: String,
    now: Duration,
}

impl Message for GetLimited {
    const NAME: &'static str = "waf/limited/1";
    type Reply = String;
}

impl GetLimited {
    fn run(&self, catalog: &Catalog, activity: &Activity) -> Result<Vec<IpAddr>, Error> {
        let found = documents::by_arn(catalog, &self.web_acl)?;
        let web_acl =
            found.ok_or_else(|| not_found(&format!("The web ACL {}", self.web_acl)))?.value;
        let (referenced, group) =
            (documents::referenced(catalog, &web_acl)?, self.group_rule.as_deref());
        let rule = turnpike_waf::address_rate_rule(&web_acl, &referenced, group, &self.rule)
            .ok_or_else(|| not_found(&format!("The rate-based rule {}", self.rule)))?
            .map_err(|why| told("WAFUnsupportedAggregateKeyTypeException", why.to_string()))?;
        let mut addresses = activity.rates.limited_addresses(&rule, self.now);
        addresses.truncate(MAX_ADDRESSES);
        Ok(addresses)
    }
}

/// Reports this node's activity to the other nodes.
pub(super) fn serve(catalog: &Catalog, activity: &Activity) {
    let own = activity.clone();
    catalog.cluster().receive(move |_, query: GetSamples| {
        std::future::ready(json!(query.run(&own)).to_string())
    });
    let (own, documents) = (activity.clone(), catalog.clone());
    catalog.cluster().receive(move |_, query: GetLimited| {
        let (own, documents) = (own.clone(), documents.clone());
        // Decoding and compiling a web ACL must not delay the cluster's messages.
        let work = move || query.run(&documents, &own).unwrap_or_default();
        async { json!(tokio::task::spawn_blocking(work).await.unwrap_or_default()).to_string() }
    });
}

/// The items that the other nodes report. A node that does not respond contributes none.
async fn gather<M, T>(cluster: &Cluster, query: &M) -> Vec<T>
where
    M: Message<Reply = String> + Sync,
    T: DeserializeOwned,
{
    let replies =
        cluster.ask_each(&cluster.other_ids(), query, RESPONSE_TIMEOUT).await.into_values();
    replies.flat_map(|json| serde_json::from_str::<Vec<T>>(&json).unwrap_or_default()).collect()
}

/// Returns the time in seconds since 1970.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "PascalCase")]
struct TimeWindow {
    start_time: f64,
    end_time: f64,
}

/// Reduces samples to at most `most`, oldest first. Each result has the weight of the samples that
/// it replaces.
fn thinned(mut samples: Vec<Sample>, most: usize) -> Vec<Sample> {
    samples.sort_by_key(|sample| sample.millis);
    let (count, parts) = (samples.len(), samples.len().min(most));
    let merged = (0..parts).filter_map(|part| {
        let part = &samples[part * count / parts..(part + 1) * count / parts];
        Some(Sample { weight: part.iter().map(|it| it.weight).sum(), ..part.last()?.clone() })
    });
    merged.collect()
}

fn show_sample(sample: &Sample) -> Value {
    let headers = |all: &[(String, String)]| -> Value {
        all.iter().map(|(name, value)| json!({"Name": name, "Value": value})).collect()
    };
    without_nulls(json!({
        "Request": {
            "ClientIP": sample.client_ip,
            "Country": sample.country,
            "URI": sample.uri,
            "Method": sample.method,
            "HTTPVersion": sample.version,
            "Headers": headers(&sample.headers),
        },
        "Weight": sample.weight,
        "Timestamp": sample.millis as f64 / 1000.0,
        "Action": sample.action,
        "RuleNameWithinRuleGroup": sample.rule_within_group,
        "RequestHeadersInserted": headers(&sample.inserted_headers),
        "ResponseCodeSent": sample.response_code,
        "Labels": sample.labels.iter().map(|name| json!({"Name": name})).collect::<Value>(),
    }))
}

impl Target<'_> {
    pub(super) async fn get_sampled_requests(&self) -> Output {
        let arn: String = self.input.required("WebAclArn")?;
        let mut window: TimeWindow = self.input.required("TimeWindow")?;
        if window.start_time > window.end_time {
            return Err(invalid("Invalid TimeWindow: StartTime must not be after EndTime."));
        }
        let oldest = self.context.control.clock.seconds() as f64 - MAX_AGE;
        window.start_time = window.start_time.max(oldest);
        let millis = |seconds: f64| Duration::try_from_secs_f64(seconds).map(|it| it.as_millis());
        let millis = |seconds| millis(seconds).ok().and_then(|it| u64::try_from(it).ok());
        let range = millis(window.start_time).zip(millis(window.end_time));
        let query = GetSamples {
            web_acl: self.find(Kind::WebAcl, &arn)?.value.arn,
            metric: self.input.required("RuleMetricName")?,
            millis: range.ok_or_else(|| invalid("Invalid TimeWindow: a time is out of range."))?,
        };
        let mut samples = query.run(&self.state.activity);
        samples.extend(gather::<_, Sample>(self.catalog.cluster(), &query).await);
        let samples = thinned(samples, self.input.required("MaxItems")?);
        Ok(json!({
            "SampledRequests": samples.iter().map(show_sample).collect::<Value>(),
            "PopulationSize": samples.iter().map(|sample| sample.weight).sum::<u64>(),
            "TimeWindow": window,
        }))
    }

    pub(super) async fn get_managed_keys(&self) -> Output {
        let query = GetLimited {
            web_acl: self.arn_by(Kind::WebAcl, ["WebACLName", "WebACLId"])?,
            group_rule: self.input.get("RuleGroupRuleName")?,
            rule: self.input.required("RuleName")?,
            now: self.context.control.clock.since_epoch(),
        };
        let mut all = BTreeSet::from_iter(query.run(self.catalog, &self.state.activity)?);
        all.extend(gather::<_, IpAddr>(self.catalog.cluster(), &query).await);
        let (v4, v6) = all.into_iter().take(MAX_ADDRESSES).partition(IpAddr::is_ipv4);
        let keys = |version: &str, bits: u8, addresses: Vec<IpAddr>| {
            let blocks: Value = addresses.iter().map(|it| format!("{it}/{bits}")).collect();
            json!({"IPAddressVersion": version, "Addresses": blocks})
        };
        Ok(
            json!({"ManagedKeysIPV4": keys("IPV4", 32, v4), "ManagedKeysIPV6": keys("IPV6", 128, v6)}),
        )
    }
}
