//! Elastic Load Balancing (ELBv2): declared pools of backends (docs/backends.md#load-balancers).
//!
//! Source: the service model `elbv2/2015-12-01`.

mod access;
mod actions;
mod attributes;
mod conditions;
mod documents;
mod health_checks;
mod input;
mod limits;
mod listeners;
mod load_balancers;
mod operations;
mod owned;
mod rules;
mod tags;
mod target_groups;
mod targets;

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::iam::FORM;
use input::Parameters;
use turnpike_catalog::{Catalog, Edit};
use turnpike_control::protocols::Query;
use turnpike_control::wire::query::{Form, Protocol};
use turnpike_control::wire::{Call, Error, Page};
use turnpike_control::{Context, Service};
use turnpike_identity::sigv4;
use turnpike_model::balancer::TargetStatus;

const NAME: &str = "elasticloadbalancing";
const XML: Protocol = Protocol {
    namespace: "http://elasticloadbalancing.amazonaws.com/doc/2015-12-01/",
    version: "2015-12-01",
};
/// Maximum wait for this node's other changes. After it, a change goes ahead and risks a conflict.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// This service. It shares its path with STS, and is added after it, with a [`State`].
pub static SERVICE: Service = Service {
    signature: sigv4::Service { name: NAME, skew_minutes: 15 },
    prefix: NAME,
    matches: is_meant,
    protocol: &Query { xml: XML, validates: false },
    body: FORM,
    operations: operations::OPERATIONS,
};

/// Returns this node's view of all targets.
pub type Statuses = Arc<dyn Fn() -> Vec<TargetStatus> + Send + Sync>;

/// The state of the service on one node.
pub struct State {
    statuses: Statuses,
    /// Held from reading to committing. Terraform changes the targets of one group and the rules of
    /// one listener in parallel, and these calls would otherwise keep conflicting.
    turn: Mutex<()>,
}

impl State {
    /// Creates the state with the source of `DescribeTargetHealth`.
    pub fn new(statuses: Statuses) -> Self {
        Self { statuses, turn: Mutex::new(()) }
    }
}

/// The signature names the service. Without a signature, the version does.
fn is_meant(call: &Call) -> bool {
    let has_version = || Form::single(call, "Version").as_deref() == Some(XML.version);
    call.path.trim_matches('/').is_empty() && call.scope().map_or_else(has_version, |it| it == NAME)
}

/// The result of an operation.
type Output = Result<Value, Error>;

/// A call of an operation.
struct Target<'a> {
    context: &'a Context,
    catalog: &'a Catalog,
    form: &'a Form,
}

impl<'a> Target<'a> {
    /// Checks the form against the parameters in the operation's row.
    fn new(context: &'a Context) -> Result<Self, Error> {
        let (form, parameters) = (&context.input.form, context.route.operation.parameters);
        if form.given("Version").is_some_and(|version| version != XML.version) {
            return Err(Error::validation(
                "Classic Load Balancers are not supported. Use version 2015-12-01 (elbv2).",
            ));
        }
        form.allow_only(&format!("Action Version {parameters}"))?;
        Ok(Self { context, catalog: &context.control.catalog, form })
    }

    /// Commits the edit that `decide` returns, and waits until every live node has applied it.
    async fn change(&self, decide: impl FnOnce() -> Result<(Edit, Value), Error>) -> Output {
        let turn = self.context.state::<State>()?.turn.lock();
        let turn = tokio::time::timeout(TURN_TIMEOUT, turn).await;
        let (edit, output) = decide()?;
        let index = match edit.keys().count() {
            // The call may repeat one whose change has not reached every node yet.
            0 => self.catalog.read(|documents| documents.index()),
            _ => self.catalog.commit(edit).await?,
        };
        drop(turn);
        self.context.control.settle(index).await;
        Ok(output)
    }

    fn now(&self) -> i64 {
        self.context.control.clock.millis()
    }

    /// The requested page of `items`, ordered by their keys, and the marker of the next page.
    fn page<T>(&self, mut items: Vec<(String, T)>) -> Result<(Vec<T>, Option<String>), Error> {
        let size = self.form.integer("PageSize", 1..=limits::PAGE)?.unwrap_or(limits::PAGE);
        let page = Page::behind(self.form.given("Marker"), size).ok_or_else(|| {
            Error::validation("Invalid Marker: expected the NextMarker of an earlier response.")
        })?;
        items.sort_by(|a, b| a.0.cmp(&b.0));
        items.dedup_by(|a, b| a.0 == b.0);
        Ok(page.take_keyed(items))
    }

    /// The response of a list operation, with the requested page of `items` in the member `name`.
    fn paged(&self, name: &str, items: Vec<(String, Value)>) -> Output {
        let (items, marker) = self.page(items)?;
        Ok(json!({name: items, "NextMarker": marker}))
    }

    fn describe_account_limits(&self) -> Output {
        let limit = |it: &limits::Quota| (it.name.into(), json!({"Name": it.name, "Max": it.max}));
        self.paged("Limits", limits::QUOTAS.iter().map(limit).collect())
    }
}
