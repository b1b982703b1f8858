//! Finds the servers of a private integration, which names the listener of a load balancer or a
//! service of Cloud Map by its ARN. The node asks AWS by its own rights, and has to be in that network.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use rand::seq::IndexedRandom;
use serde_json::{Map, Value, json};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::{Aws, Input, Place};
use crate::protocol::xml;
use turnpike_http::client::{Origin, http1};
use turnpike_mapping::query::Query;

/// Time for which servers are used before AWS is asked again.
const KEPT: Duration = Duration::from_secs(15);
/// The same while none is known.
const RETRY: Duration = Duration::from_secs(2);
/// Timeout for all calls of one look-up.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The target of a private integration, with the servers that were found last.
pub struct PrivateTarget {
    uri: String,
    place: Place,
    is_secure: bool,
    found: ArcSwapOption<Found>,
    /// Held by the one request that asks AWS.
    asking: Mutex<()>,
}

struct Found {
    servers: Result<Vec<Arc<Origin>>, String>,
    until: Instant,
}

impl Found {
    fn any(&self) -> Result<Arc<Origin>, String> {
        let server = self.servers.as_ref().map_err(String::clone)?.choose(&mut rand::rng());
        server.cloned().ok_or_else(|| "no healthy instance has an address and a port".to_owned())
    }
}

impl PrivateTarget {
    /// Reads an integration's URI; `None` if it is no such ARN.
    pub fn parse(uri: &str, is_secure: bool) -> Option<Self> {
        let parts: Vec<&str> = uri.splitn(5, ':').collect();
        let ["arn", partition, service @ ("elasticloadbalancing" | "servicediscovery"), region, _] =
            parts[..]
        else {
            return None;
        };
        let place = Place::parse(&format!("arn:{partition}:apigateway:{region}:{service}"))?;
        Some(Self {
            uri: uri.to_owned(),
            place,
            is_secure,
            found: ArcSwapOption::empty(),
            asking: Mutex::new(()),
        })
    }

    /// One of the servers, or why there is none. Known ones stay in use while AWS is being asked,
    /// and while it does not answer.
    pub async fn server(&self, aws: &Aws, client: &http1::Client) -> Result<Arc<Origin>, String> {
        let fresh = || self.found.load_full().filter(|found| Instant::now() < found.until);
        if let Some(found) = fresh() {
            return found.any();
        }
        let known = self.found.load_full();
        let _asking = match (self.asking.try_lock(), &known) {
            (Ok(asking), _) => asking,
            (Err(_), Some(known)) if known.any().is_ok() => return known.any(),
            (Err(_), _) => self.asking.lock().await,
        };
        if let Some(found) = fresh() {
            return found.any();
        }
        let servers = timeout(TIMEOUT, Box::pin(self.look_up(aws, client))).await;
        let servers =
            servers.unwrap_or_else(|_| Err("AWS does not answer".to_owned())).or_else(|why| {
                tracing::warn!(
                    uri = self.uri,
                    why,
                    "the servers of a private integration can't be looked up"
                );
                known.and_then(|known| known.servers.clone().ok()).ok_or(why)
            });
        let has_some = servers.as_ref().is_ok_and(|servers| !servers.is_empty());
        let found = Arc::new(Found {
            servers,
            until: Instant::now() + if has_some { KEPT } else { RETRY },
        });
        self.found.store(Some(Arc::clone(&found)));
        found.any()
    }

    async fn look_up(&self, aws: &Aws, client: &http1::Client) -> Result<Vec<Arc<Origin>>, String> {
        let service = Service { place: &self.place, aws, client };
        let addresses = match &*self.place.service {
            "servicediscovery" => service.instances(&self.uri).await?,
            _ => vec![service.listener(&self.uri).await?],
        };
        let scheme = if self.is_secure { "https" } else { "http" };
        let origin =
            |address: &String| Some(Arc::new(Origin::parse(&format!("{scheme}://{address}"))?.0));
        Ok(addresses.iter().filter_map(origin).collect())
    }
}

/// The service that knows of a target.
struct Service<'a> {
    place: &'a Place,
    aws: &'a Aws,
    client: &'a http1::Client,
}

impl Service<'_> {
    /// Host and port of a listener.
    async fn listener(&self, arn: &str) -> Result<String, String> {
        let describe = |action, list: &str, arn: &str| {
            // Classic load balancers have the same endpoint, with another version.
            let version = ("Version".to_owned(), "2015-12-01".to_owned());
            self.ask(Input::Form(
                action,
                vec![version, (format!("{list}.member.1"), arn.to_owned())],
            ))
        };
        let member = |body: &str, name: &str| {
            xml::text(body, name).ok_or_else(|| format!("AWS's answer has no {name}"))
        };
        // A redirection has a port too, but that is nested more deeply.
        let listener = describe("DescribeListeners", "ListenerArns", arn).await?;
        let balancer = member(&listener, "LoadBalancerArn")?;
        let balancer = describe("DescribeLoadBalancers", "LoadBalancerArns", &balancer).await?;
        Ok(format!("{}:{}", member(&balancer, "DNSName")?, member(&listener, "Port")?))
    }

    /// Hosts and ports of a service's healthy instances that have the attributes behind `?`.
    async fn instances(&self, uri: &str) -> Result<Vec<String>, String> {
        let (arn, wanted) = uri.split_once('?').unwrap_or((uri, ""));
        let wanted: Map<_, _> = Query::parse(wanted)
            .iter()
            .map(|(name, value)| (name.to_owned(), value.into()))
            .collect();
        let service =
            &self.ask_json("GetService", json!({"Id": arn.rsplit('/').next()})).await?["Service"];
        let namespace =
            self.ask_json("GetNamespace", json!({"Id": service["NamespaceId"]})).await?;
        let namespace = &namespace["Namespace"];
        let name =
            namespace.pointer("/Properties/HttpProperties/HttpName").unwrap_or(&namespace["Name"]);
        let input = json!({"NamespaceName": name, "ServiceName": service["Name"], "QueryParameters": wanted});
        let found = self.ask_json("DiscoverInstances", input).await?;
        let address = |instance: &Value| {
            let attribute = |name: &str| instance["Attributes"][name].as_str();
            let host = attribute("AWS_INSTANCE_IPV4").map(str::to_owned);
            let host = host.or_else(|| Some(format!("[{}]", attribute("AWS_INSTANCE_IPV6")?)))?;
            Some(format!("{host}:{}", attribute("AWS_INSTANCE_PORT")?))
        };
        Ok(found["Instances"].as_array().into_iter().flatten().filter_map(address).collect())
    }

    async fn ask_json(&self, action: &'static str, input: Value) -> Result<Value, String> {
        let answer = self.ask(Input::Json(action, input)).await;
        answer
            .and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string()))
            .map_err(|why| format!("{action}: {why}"))
    }

    async fn ask(&self, input: Input) -> Result<String, String> {
        self.aws.ask(self.client, self.place, input, TIMEOUT).await
    }
}
