//! A control plane on a cluster of one node, and the checks that all tables share.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use turnpike_apigateway::apigatewayv2;
use turnpike_assets::ssm;
use turnpike_audit::Audit;
use turnpike_aws::client::issuers::Issuers;
use turnpike_aws::client::{Aws, Environment};
use turnpike_aws::protocol::{Request, ServiceError, query, xml};
use turnpike_catalog::Catalog;
use turnpike_cloudformation::Stacks;
use turnpike_cluster::Cluster;
use turnpike_control::wire::{Answer, Call};
use turnpike_control::{Authentication, Control, Settings};
use turnpike_http::client::{Destinations, Upstream};
use turnpike_iam::Iam;
use turnpike_identity::sigv4::Credentials;
use turnpike_observe::clock::Clock;
use turnpike_services::{elbv2, iam, wafv2};

const ACCOUNT: &str = "000000000000";
const REGION: &str = "us-east-1";
/// Maximum size of the logs, of the metrics and of the request bodies, in bytes.
const STORE_BYTES: u64 = 64 << 20;

/// A service's signing name, and how its calls name their operation.
#[derive(Clone, Copy)]
pub(crate) enum Service {
    Query { name: &'static str, version: &'static str },
    Json { name: &'static str, target: &'static str },
}

/// A client of one service of a new control plane. Every call is the root user's.
pub(crate) struct Plane {
    control: Control,
    service: Service,
}

impl Plane {
    pub(crate) async fn start(service: Service) -> Self {
        let cluster = Cluster::start_alone().await;
        let mut control = control(cluster);
        // The tables have AWS's errors.
        control.aws_rejections = true;
        Self { control: with_services(control), service }
    }

    /// Makes a call, and returns its response or its error.
    pub(crate) async fn call(&self, action: &str, input: &Value) -> Result<Answer, ServiceError> {
        let (name, request) = match self.service {
            Service::Query { name, version } => (name, query::request(action, version, input)),
            Service::Json { name, target } => {
                (name, Request::aws_json(&format!("{target}.{action}"), input))
            }
        };
        // The scope selects the service. Nothing verifies the signature.
        let scope = format!("AWS4-HMAC-SHA256 Credential=/-/-/{name}/aws4_request");
        let Request { method, path, query, headers, body } =
            request.header("authorization", &scope);
        let call = Call { method, path, query, headers, body, ..Call::default() };
        let answer = self.control.serve(call).await;
        if answer.status >= 400 {
            return Err(ServiceError::parse(answer.status, None, &answer.body));
        }
        Ok(answer)
    }

    /// Makes a call that must succeed, and returns the first element with a name from its XML.
    pub(crate) async fn create(&self, action: &str, input: Value, element: &str) -> String {
        let answer = self.call(action, &input).await.expect(action);
        xml::text(&String::from_utf8_lossy(&answer.body), element).expect(element)
    }

    /// Makes all calls, and fails with the list of those that are not rejected as expected.
    pub(crate) async fn assert_rejects(&self, cases: impl IntoIterator<Item = Rejected>) {
        let (mut count, mut wrong) = (0, Vec::new());
        for Rejected { action, input, status, code, message, is_whole } in cases {
            count += 1;
            let found = self.call(action, &input).await.err();
            let is_expected = found.as_ref().is_some_and(|error| {
                let has_message = if is_whole {
                    error.message == message
                } else {
                    error.message.contains(&message)
                };
                error.status == status && error.code == code && has_message
            });
            if !is_expected {
                let input = input.to_string();
                wrong.push(format!(
                    "{action} {input:.300}\n  expected {status} {code} with {message:?}\n  found {found:?}"
                ));
            }
        }
        assert!(count > 0, "the table has no cases");
        assert!(wrong.is_empty(), "{} of {count} cases fail:\n{}", wrong.len(), wrong.join("\n"));
    }
}

/// A call, and the error that it must get.
pub(crate) struct Rejected {
    action: &'static str,
    input: Value,
    status: u16,
    code: &'static str,
    /// The error's message, or a part of it.
    message: String,
    is_whole: bool,
}

impl Rejected {
    /// A call whose error has the status 400.
    pub(crate) fn new(action: &'static str, input: Value, code: &'static str, words: &str) -> Self {
        Self { action, input, status: 400, code, message: words.to_owned(), is_whole: false }
    }

    pub(crate) fn with_status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// Requires the whole message, if the case has one.
    pub(crate) fn exactly(self) -> Self {
        Self { is_whole: !self.message.is_empty(), ..self }
    }
}

/// An object with the members of both objects. Those of `change` take precedence.
pub(crate) fn merged(base: &Value, change: Value) -> Value {
    let mut members = base.as_object().expect("an object").clone();
    let Value::Object(change) = change else { panic!("expected an object, found {change}") };
    members.extend(change);
    members.into()
}

fn control(cluster: Cluster) -> Control {
    let (catalog, clock) = (Catalog::new(cluster), Clock::system());
    let root = Credentials { access_key_id: "root".into(), secret_access_key: "secret".into() };
    let iam = Iam::new(catalog.clone(), clock.clone(), ACCOUNT, REGION, root);
    let tls = Arc::clone(Upstream::of_this_machine().expect("TLS settings").plain());
    // Without credentials or a metadata service, no call can leave the test.
    let environment = Environment::from([("AWS_EC2_METADATA_DISABLED", "true")]);
    let aws = Aws::new(environment, REGION, clock.clone(), tls);
    let issuers = Issuers::new(clock.clone(), Vec::new(), Destinations::default());
    let audit = Audit::new(catalog.clone(), 1000);
    let settings = Settings {
        account: ACCOUNT.to_owned(),
        region: REGION.to_owned(),
        follows_regions: false,
        authentication: Authentication::Off,
        gateway_port: 8080,
        edge_port: None,
        public_url: None,
        longest_integration: Duration::from_secs(29),
        body_memory: STORE_BYTES,
        settle_within: Duration::from_secs(10),
        runs_functions: false,
        has_authority: false,
        local_authority: None,
        forwards: false,
        keeps_buckets: false,
        shares_emulator: false,
        s3_url: None,
        aws_callers: None,
    };
    Control::new(catalog, clock, iam, (aws, issuers), audit, settings)
}

/// Adds the services that the tables call, directly or through a stack.
fn with_services(control: Control) -> Control {
    let waf = wafv2::State::start(&control.catalog, Default::default(), false);
    let control = control
        .with(&iam::SERVICE, ())
        .with(&elbv2::SERVICE, elbv2::State::new(Arc::new(Vec::new)))
        .with(&ssm::SERVICE, ())
        .with(&wafv2::SERVICE, waf);
    let admin = ([127, 0, 0, 1], 9000).into();
    let stacks = Stacks::new(control.clone(), admin, apigatewayv2::resume_auto_deploy);
    control.with(&turnpike_cloudformation::SERVICE, Arc::new(stacks))
}
