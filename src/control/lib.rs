//! How operators change an API: AWS's management planes, told apart by signature and path.
//!
//! A call is authenticated, finds its operation, and is answered. An operation reads what the
//! cluster has agreed on, decides, and commits; when another change came between, it is run again
//! from the start.

mod access;
mod acm;
pub mod apigateway;
mod apigatewayv2;
mod arns;
mod audit;
mod authentication;
mod blobs;
pub mod bodies;
mod cloudformation;
mod cloudtrail;
mod cloudwatch;
mod conversion;
mod ecr;
mod iam;
mod identities;
mod jwt_configuration;
mod lambda;
pub mod listener;
mod logs;
pub mod openapi;
mod permissions;
mod public_url;
mod s3;
mod sdk;
mod service;
mod ssm;
mod sts;
mod tag_conditions;
pub mod tag_limits;
pub mod text_file;
pub mod wire;
mod xray;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use uuid::Uuid;

use bodies::Bodies;
use permissions::gateway::{self, Found};
use service::Service;
use turnpike_audit::Audit;
use turnpike_aws::client::Aws;
use turnpike_aws::client::issuers::Issuers;
use turnpike_catalog::{Catalog, Witness, witnessed};
use turnpike_cloudwatch::Metrics;
use turnpike_functions::Functions;
use turnpike_iam::{Caller, Iam};
use turnpike_identity::sigv4::Credentials;
use turnpike_logs::Logs;
use turnpike_model::rest::{ROLLOUT_TAG, Strings};
use turnpike_model::work;
use turnpike_observe::clock::Clock;
use turnpike_rollouts::ROLLOUT_LEVEL;
use turnpike_traffic::execute::invoke;
use wire::{Answer, Call, Error};

pub use audit::Audited;
pub use cloudformation::StackOperations;
pub use public_url::{ApiAddress, PublicUrl};

/// Maximum number of attempts at an operation whose edit meets a conflict.
const TRIES: u32 = 20;

/// The services beside API Gateway, Lambda, IAM and STS.
const SERVICES: &[Service] = &[
    // First, since its keys may look like the paths of others.
    s3::SERVICE,
    acm::SERVICE,
    cloudformation::SERVICE,
    cloudtrail::SERVICE,
    cloudwatch::SERVICE,
    ecr::SERVICE,
    logs::SERVICE,
    ssm::SERVICE,
    xray::SERVICE,
];

/// The control plane of one node. Cheap to clone.
#[derive(Clone)]
pub struct Control {
    /// What the cluster has agreed on.
    pub catalog: Catalog,
    /// The time.
    pub clock: Clock,
    /// Who may call, and what.
    pub iam: Iam,
    /// The data plane's door for test invocations.
    pub(crate) invoker: invoke::Invoker,
    /// Calls AWS's services with the node's credentials.
    pub aws: Aws,
    /// The keys of token issuers.
    pub issuers: Issuers,
    /// CloudWatch's metrics.
    pub metrics: Metrics,
    /// The audit trail.
    pub audit: Audit,
    /// The memory for request bodies.
    pub bodies: Bodies,
    /// Settings.
    pub settings: Settings,
    /// What runs functions, where that is wanted.
    functions: Option<Functions>,
    /// The events of log groups.
    logs: Logs,
    /// CloudFormation, which is built on a control plane without it.
    stacks: Option<Arc<dyn StackOperations>>,
}

/// What a node keeps of what has happened. Cheap to clone.
#[derive(Clone)]
pub struct Stores {
    /// The events of log groups.
    pub logs: Logs,
    /// CloudWatch's metrics.
    pub metrics: Metrics,
    /// The audit trail.
    pub audit: Audit,
}

/// Settings of the control plane.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The account's twelve digits.
    pub account: String,
    /// The cluster's region.
    pub region: String,
    /// Who may call.
    pub authentication: Authentication,
    /// The port at which this node serves APIs.
    pub gateway_port: u16,
    /// The port at which it serves APIs and the control plane, if there is one.
    pub edge_port: Option<u16>,
    /// Where callers reach the cluster, if its operator says it.
    pub public_url: Option<PublicUrl>,
    /// The longest that an integration may be told to wait.
    pub longest_integration: Duration,
    /// The memory budget for request bodies, in bytes.
    pub body_memory: u64,
    /// How long a deployment waits until all live nodes serve it.
    pub settle_within: Duration,
    /// Whether the cluster gets requested certificates from an authority.
    pub has_authority: bool,
    /// The callers at AWS who can ask for sessions of roles, if any can.
    pub aws_callers: Option<AwsCallers>,
}

/// Which callers at AWS can ask for sessions of roles.
#[derive(Clone, Debug)]
pub struct AwsCallers {
    /// The IDs of their accounts.
    pub accounts: Vec<String>,
    /// The name of this cluster that their tokens must be signed for.
    pub audience: String,
}

impl Settings {
    /// Where callers reach an API, as documents and answers show it.
    pub fn endpoint(&self, api: &str) -> ApiAddress {
        let at_aws = || ApiAddress::at_aws(api, &self.region);
        self.public_url.as_ref().map_or_else(at_aws, |url| url.endpoint(api))
    }
}

/// Who may call.
#[derive(Clone, Debug)]
pub enum Authentication {
    /// Everybody.
    Off,
    /// Who signs, with the root credentials or those of a user or session.
    Root(Credentials),
}

impl Control {
    /// A control plane over a catalog.
    pub fn new(
        catalog: Catalog,
        clock: Clock,
        iam: Iam,
        (invoker, aws, issuers): (invoke::Invoker, Aws, Issuers),
        Stores { logs, metrics, audit }: Stores,
        settings: Settings,
        functions: Option<Functions>,
    ) -> Self {
        Self {
            catalog,
            clock,
            iam,
            invoker,
            aws,
            issuers,
            metrics,
            audit,
            bodies: Bodies::new(settings.body_memory),
            settings,
            functions,
            logs,
            stacks: None,
        }
    }

    /// The same, which serves CloudFormation too.
    #[must_use]
    pub fn with_stacks(self, stacks: Arc<dyn StackOperations>) -> Self {
        Self { stacks: Some(stacks), ..self }
    }

    /// What runs functions, where that is wanted.
    pub fn functions(&self) -> Option<&Functions> {
        self.functions.as_ref()
    }

    /// Answers a call, in every case.
    pub async fn serve(&self, call: Call) -> Answer {
        let request = request_id();
        let result = self.audited((&call, request), Audited::of(&call), self.answer(&call)).await;
        result.unwrap_or_else(|error| refuse(&call, &error)).of_request(request)
    }

    /// Carries out an unsigned call for a caller who is known already, with that caller's permissions
    /// and in its name. The `witness` is told of the operation's commits.
    pub fn serve_for<'a>(
        &'a self,
        call: &'a Call,
        caller: Caller,
        witness: Rc<dyn Witness>,
    ) -> LocalBoxFuture<'a, Result<Answer, Error>> {
        let caller = caller.with_request(self.circumstances(call));
        Box::pin(self.audited((call, request_id()), Audited::of(call), async move {
            audit::signed_by(&caller);
            let answer = witnessed(witness, Box::pin(self.run(call, caller))).await?;
            Ok(answer.buffered().await)
        }))
    }

    async fn answer(&self, call: &Call) -> Result<Answer, Error> {
        if let Some(answer) = identities::answer_by_token(self, call, audit::vouched_for).await? {
            return Ok(answer);
        }
        self.catch_up(call).await?;
        let caller = self.authenticate(call)?;
        if !self.needs_identities(call) {
            return self.run(call, caller).await;
        }
        let (catalog, _flag) = self.catalog.caught_up();
        Box::pin(Self { catalog, ..self.clone() }.run(call, caller)).await
    }

    /// Runs a call within one work budget.
    async fn run(&self, call: &Call, caller: Caller) -> Result<Answer, Error> {
        work::metered(async { self.dispatch(call, caller).await.map_err(Error::or_exhausted) })
            .await
    }

    async fn dispatch(&self, call: &Call, caller: Caller) -> Result<Answer, Error> {
        if let Some(service) = service_of(call) {
            return (service.answer)(self, call, &caller).await;
        }
        if identities::is_meant(call) {
            return identities::answer(self, call, &caller).await;
        }
        if lambda::is_meant(call) {
            return lambda::answer(self, call, caller).await;
        }
        if apigatewayv2::is_meant(call) {
            let found = apigatewayv2::find(call)?;
            let path = Found { path: found.path, takes_document: found.operation.takes_document() };
            let allowed = gateway::permissions(self, call, caller, &apigatewayv2::PLANE, path);
            let limited = self.limited_by(&allowed);
            return repeated(async || {
                apigatewayv2::perform(&limited, call, &found, &allowed).await
            })
            .await
            .map_err(Error::in_v2);
        }
        let found = apigateway::route(call)?;
        let takes_document = found.operation.takes_document();
        let path = Found { path: found.path, takes_document };
        let allowed = gateway::permissions(self, call, caller, &apigateway::PLANE, path);
        let limited = self.limited_by(&allowed);
        repeated(async || apigateway::perform(&limited, call, &found, &allowed).await).await
    }

    /// Whether new deployments of a stage with these tags are rolled out step by step. Nodes of
    /// earlier releases would forget what is rolled out, so they have to be replaced first.
    pub(crate) fn rolls_out(&self, tags: &Strings) -> bool {
        tags.contains_key(ROLLOUT_TAG) && self.catalog.level() >= ROLLOUT_LEVEL
    }

    /// Refuses stage variables that AWS doesn't take.
    pub fn check_stage_variables(&self, variables: &Strings) -> Result<(), Error> {
        apigateway::stage_variables::check(variables)
    }

    /// Waits until every live node has dealt with a commit: from then on it serves what was
    /// deployed.
    pub async fn settle(&self, index: u64) -> Result<(), Error> {
        let within = self.settings.settle_within;
        let settled = self.catalog.settled(index, within).await;
        if settled.lagging.is_empty() {
            return Ok(());
        }
        // Not a status that clients try again by themselves: the change is made, and would be made
        // twice.
        Err(Error::conflict(format!(
            "The change is stored, but nodes {:?} did not confirm within {} s that they serve it.",
            settled.lagging,
            within.as_secs()
        )))
    }
}

fn service_of(call: &Call) -> Option<&'static Service> {
    SERVICES.iter().find(|service| (service.is_meant)(call))
}

/// Carries out what reads, decides and commits; once more from the start, when another change came
/// between.
async fn repeated<T>(perform: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    for attempt in 1.. {
        match perform().await {
            Err(Error::Overtaken) if attempt < TRIES => {
                // A moment of rest, another for each, so that two that met don't meet again.
                let pause = rand::random_range(1..=5 * u64::from(attempt));
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
            result => return result,
        }
    }
    Err(Error::Overtaken)
}

/// The answer to a call that fails, in the protocol of the service that it is for.
pub(crate) fn refuse(call: &Call, error: &Error) -> Answer {
    match service_of(call) {
        Some(service) => (service.refuse)(call, error),
        None if identities::is_meant(call) => identities::refuse(call, error),
        None if lambda::is_meant(call) => lambda::refuse(error),
        None => error.answer(),
    }
}

/// A request id for an answer.
pub fn request_id() -> Uuid {
    Uuid::new_v4()
}

impl From<turnpike_catalog::Error> for Error {
    fn from(error: turnpike_catalog::Error) -> Self {
        match &error {
            turnpike_catalog::Error::Conflict { .. } => Self::Overtaken,
            turnpike_catalog::Error::Unavailable(_) => {
                Self::unavailable("The cluster can't agree on changes at the moment. Nothing was changed.".to_owned())
            }
            turnpike_catalog::Error::NoSpace(why) => {
                tracing::error!(%why, "a change was refused");
                Self::unavailable(format!("Nothing was changed: {why}."))
            }
            turnpike_catalog::Error::Unknown(_) => Self::unavailable(
                "The cluster did not confirm the change in time: it may or may not have been made.".to_owned(),
            ),
            turnpike_catalog::Error::Restoring(_) => Self::unavailable(
                "A backup is being restored, or its restore was cut short: nothing else is changed until it is \
                 finished. See turnpike cluster status."
                    .to_owned(),
            ),
            turnpike_catalog::Error::Denied(why) => Self::access_denied(why.clone()),
            turnpike_catalog::Error::Invalid(why) => Self::bad_request(why.clone()),
            turnpike_catalog::Error::TooLarge(_) => Self::bad_request("The request is too large."),
            turnpike_catalog::Error::Corrupt { .. } => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                tracing::error!(%error, cause, "the catalog can't be read");
                Self::internal()
            }
        }
    }
}
