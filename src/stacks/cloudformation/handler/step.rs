//! One creation, update or deletion of a resource, whose calls are each made exactly once.
//!
//! A call's commit also writes an entry into the stack's journal, on condition that this node still
//! has the claim on the stack. So the node that takes over knows what has been done, and the one
//! before it can do nothing more.

use std::cell::RefCell;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use super::Declared;
use crate::Stacks;
use crate::client::{Client, Request};
use crate::stack::{Claim, Instance, Resource, Stack};
use crate::store::Store;
use crate::template::{Secrets, items, text};
use turnpike_catalog::{Edit, Key, Sealed, Stored, Witness, keys};
use turnpike_control::wire::Error;
use turnpike_control::{AWS_REJECTS, FOREIGN_PACKAGE, MISTAKE, NO_EFFECT, ROLLOUT_ENDED};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::id::ApiId;

/// Length of the random end of a generated name.
const SUFFIX: usize = 12;
/// Maximum number of warnings of a resource.
const MAX_WARNINGS: usize = 20;
/// Replaces the warning of `CreateDeployment`, which may quote secret properties of other resources.
const FAULTY_DEPLOYMENT: &str = "The deployment has settings that cannot work, such as a template \
    with a syntax error. The node's log lists them.";
/// Parts of the import warnings that mean that a method has less protection than its document says.
const UNPROTECTED: [&str; 3] =
    ["requests are not validated", "is not enforced", "nothing else is enforced"];
/// Replaces those warnings, which may quote secrets in the document.
const FAULTY_IMPORT: &str = "The import ignored a request validator or a security requirement of \
    the OpenAPI document. Set FailOnWarnings to see the cause.";

/// Returns `true` if a response has one of the [`UNPROTECTED`] warnings.
fn drops_protection(response: &[u8]) -> bool {
    let response: Value = serde_json::from_slice(response).unwrap_or_default();
    let mut warnings = items(&response["warnings"]).iter().map(text);
    warnings.any(|warning| UNPROTECTED.iter().any(|part| warning.contains(part)))
}

/// What the steps of one phase share.
pub(crate) struct Context<'a> {
    pub(crate) stacks: &'a Stacks,
    /// As it was when the phase was taken up.
    pub(crate) stack: Stack,
    /// For calls that only read.
    pub(crate) client: Client<'a>,
    pub(crate) claim: Stored<Claim>,
}

fn fence(stack: &str, claim: &Stored<Claim>) -> Edit {
    Edit::new().rely_on(&keys::stack_work().key(stack), claim)
}

impl Context<'_> {
    /// Commits, unless another node has taken over.
    pub(crate) async fn commit(&self, edit: Edit) -> Result<(), Error> {
        self.stacks.store.commit(fence(self.stack.id(), &self.claim).and(edit)).await
    }

    /// Why the operation is not to go on, if so. Fails if another node has taken over.
    pub(crate) fn interruption(&self) -> Result<Option<&'static str>, Error> {
        let store = &self.stacks.store;
        let claim = store.get::<Claim>(&keys::stack_work().key(self.stack.id()))?;
        claim.filter(|claim| claim.revision == self.claim.revision).ok_or(Error::Overtaken)?;
        Ok(store.stack(&self.stack.arn)?.value.interruption(store.clock.millis()))
    }
}

/// What a handler works with.
pub(crate) struct Step<'a> {
    pub(crate) context: &'a Context<'a>,
    /// The logical ID.
    pub(crate) name: String,
    /// The resource's type.
    pub(crate) kind: String,
    /// Evaluated, with the types of the handler's shape, and with the stack's tags.
    pub(crate) properties: Value,
    /// When it began, in milliseconds since 1970.
    pub(crate) began: i64,
    secret: String,
    instance: Rc<RefCell<Instance>>,
}

impl<'a> Step<'a> {
    pub(crate) fn new(context: &'a Context<'a>, resource: &Resource, instance: Instance) -> Self {
        Self {
            context,
            name: resource.name.clone(),
            kind: resource.kind.clone(),
            properties: instance.properties.clone(),
            began: resource.updated,
            secret: resource.step.clone().unwrap_or_default(),
            instance: Rc::new(RefCell::new(instance)),
        }
    }

    /// The same step with converted properties, for the handler of an equivalent type.
    pub(crate) fn with_properties(&self, properties: Value) -> Self {
        Self {
            context: self.context,
            name: self.name.clone(),
            kind: self.kind.clone(),
            properties,
            began: self.began,
            secret: self.secret.clone(),
            instance: Rc::clone(&self.instance),
        }
    }

    /// The resource as the handler has left it.
    pub(crate) fn instance(&self) -> Instance {
        self.instance.borrow().clone()
    }

    /// A property that is a text; empty if it is not set.
    pub(crate) fn text(&self, property: &str) -> &str {
        text(&self.properties[property])
    }

    /// The stack's region.
    pub(crate) fn region(&self) -> &str {
        self.context.stack.region()
    }

    /// The ARN of something in the cluster's account and the stack's region.
    pub(crate) fn arn(&self, service: &str, resource: &str) -> String {
        self.context.stacks.arn_in(self.region(), service, resource)
    }

    /// The physical ID, which is what `Ref` gives.
    pub(crate) fn id(&self) -> String {
        self.instance.borrow().id.clone()
    }

    /// Says that the resource exists, with this physical ID.
    pub(crate) fn made(&self, id: impl Into<String>) {
        self.instance.borrow_mut().id = id.into();
    }

    /// Sets an attribute. One that the type doesn't declare is a note for its later steps.
    pub(crate) fn set(&self, attribute: &str, value: impl Into<Value>) {
        self.instance.borrow_mut().attributes.insert(attribute.to_owned(), value.into());
    }

    /// Declares an attribute secret: what templates compute from it is masked.
    pub(crate) fn hide(&self, attribute: &str) {
        self.instance.borrow_mut().secret_attributes.insert(attribute.to_owned());
    }

    /// Adds a sentence to the resource's status reason. Each creation and update starts without
    /// warnings. Anyone who may describe the stack can read them, so they must not quote secrets.
    pub(crate) fn warn(&self, warning: impl Into<String>) {
        let (warnings, warning) = (&mut self.instance.borrow_mut().warnings, warning.into());
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    /// The resource as the template declares it.
    pub(crate) fn declared(&self) -> Declared<'_> {
        Declared { name: &self.name, kind: &self.kind, properties: &self.properties }
    }

    /// The secret parts of the properties.
    pub(crate) fn secrets(&self) -> Secrets {
        self.instance.borrow().secrets.clone()
    }

    /// An attribute; null if it is not set.
    pub(crate) fn attribute(&self, name: &str) -> Value {
        self.instance.borrow().attributes.get(name).cloned().unwrap_or_default()
    }

    /// Forgets all attributes.
    pub(crate) fn clear(&self) {
        let mut instance = self.instance.borrow_mut();
        instance.attributes.clear();
        instance.secret_attributes.clear();
    }

    /// 64 hexadecimal digits that nobody can guess, and that are the same when the step is run again.
    pub(crate) fn token(&self, purpose: &str) -> String {
        hex_sha256(format!("{} {purpose}", self.secret).as_bytes())
    }

    /// `{stack}-{logical ID}-{random}` in at most `limit` characters, at least 20.
    pub(crate) fn generated_name(&self, limit: usize) -> String {
        let (stack, name, room) = (&self.context.stack.name, &self.name, limit - SUFFIX - 2);
        let of_name = name.len().min(room - stack.len().min(room / 2));
        let (of_stack, random) = (room - of_name, self.token("name").to_uppercase());
        format!("{stack:.of_stack$}-{name:.of_name$}-{random:.SUFFIX$}")
    }

    /// Makes a call that only reads.
    pub(crate) fn read(&self, request: Request) -> LocalBoxFuture<'_, Result<Value, Error>> {
        Box::pin(self.context.client.read(request))
    }

    /// Makes a call that changes something, unless this step has committed an equal one before, on
    /// whichever node. So there is no answer: what is needed is read afterwards.
    pub(crate) fn change(&self, request: Request) -> LocalBoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.once(hex_sha256(&request.body), request, "").await.map(drop) })
    }

    /// The same for the one call to a path that makes something with an ID of the service's choice,
    /// which is returned. `collection` is what stands before that ID in its key in the catalog.
    pub(crate) fn create(
        &self,
        request: Request,
        collection: &'static str,
    ) -> LocalBoxFuture<'_, Result<String, Error>> {
        Box::pin(async move {
            let id = self.once(String::new(), request, collection).await?;
            id.ok_or_else(|| {
                Error::conflict(
                    "The resource was not created because an identical resource already exists.",
                )
            })
        })
    }

    /// Gives the resource the warnings of a response that stacks show. Returns whether it has others.
    fn pass_on_warnings(&self, headers: &[(&str, String)]) -> bool {
        let shown = [AWS_REJECTS, FOREIGN_PACKAGE, NO_EFFECT, ROLLOUT_ENDED];
        let mut has_others = false;
        for (_, warning) in headers.iter().filter(|it| it.0 == "x-turnpike-warning") {
            if shown.iter().any(|start| warning.starts_with(start)) {
                self.warn(warning);
            } else {
                // A later resource of the stack may correct a mistake, which `doctor` lists otherwise.
                has_others |= !warning.starts_with(MISTAKE);
            }
        }
        has_others
    }

    async fn once(
        &self,
        body: String,
        request: Request,
        collection: &'static str,
    ) -> Result<Option<String>, Error> {
        let Context { stacks: Stacks { store, .. }, stack, client, claim } = self.context;
        let request = super::bucket_urls::localize(
            self.context.stacks,
            (stack, self.region()),
            request,
            |it| self.warn(it),
        )?;
        let Request { method, path, query, headers, .. } = &request;
        let key = stack
            .journal()
            .key(&self.token(&format!("{method} {path}?{query} {headers:?} {body}")));
        let entry = Rc::new(Entry {
            store: store.clone(),
            stack: stack.id().to_owned(),
            claim: claim.clone(),
            key,
            collection,
        });
        let below_apis = path.strip_prefix("/v2/apis").map(str::to_owned);
        let is_rest = path.starts_with("/restapis/");
        let made: Option<String> = match store.open(&entry.key)? {
            Some(made) => made,
            None => {
                match client.send_witnessed(request, Rc::clone(&entry) as Rc<dyn Witness>).await {
                    Ok(response) => {
                        let has_other_warnings = self.pass_on_warnings(&response.headers);
                        if has_other_warnings && collection == "deployments" {
                            self.warn(FAULTY_DEPLOYMENT);
                        } else if is_rest && drops_protection(&response.body) {
                            self.warn(FAULTY_IMPORT);
                        }
                        return Ok(store.open(&entry.key)?.flatten());
                    }
                    // What is committed counts, also if a dead node has not confirmed that it serves it.
                    Err(error) => store.open(&entry.key)?.ok_or(error)?,
                }
            }
        };
        // Stages that deploy by themselves do so in a second commit, which may be missing.
        if let Some(api) =
            below_apis.as_ref().and_then(|rest| rest.split('/').nth(1).or(made.as_deref()))
        {
            (self.context.stacks.deploy)(client.control, ApiId::new(api)).await?;
        }
        Ok(made)
    }

    /// What `find` has given when the step was first run: for what the step itself goes on to change.
    pub(crate) async fn remember(
        &self,
        name: &str,
        find: impl AsyncFnOnce() -> Result<Value, Error>,
    ) -> Result<Value, Error> {
        let (store, key) =
            (&self.context.stacks.store, self.context.stack.journal().key(&self.token(name)));
        if let Some(known) = store.open(&key)? {
            return Ok(known);
        }
        let found = find().await?;
        self.context.commit(Edit::new().put(&key, &store.seal(&found))).await.map(|()| found)
    }

    /// Whether `seconds` have passed since the step's beginning. Fails if the operation is
    /// not to go on.
    pub(crate) fn has_waited(&self, seconds: i64) -> Result<bool, Error> {
        if self.context.interruption()?.is_some() {
            let what = if self.context.stack.previous.is_some() { "update" } else { "creation" };
            return Err(Error::validation(format!("Resource {what} cancelled")));
        }
        Ok((self.context.stacks.store.clock.millis() - self.began) / 1000 >= seconds)
    }
}

/// A call's entry in the journal: the ID of what it has made, if that is asked for.
struct Entry {
    store: Store,
    stack: String,
    claim: Stored<Claim>,
    key: Key<Sealed>,
    collection: &'static str,
}

impl Witness for Entry {
    fn record(&self, edit: &Edit) -> Edit {
        let fence = fence(&self.stack, &self.claim);
        if self.store.catalog.read(|documents| documents.exists(&self.key)) {
            return fence;
        }
        // An index may have a collection of the same name, whose entries add to the ID.
        let ids = edit.keys().filter_map(|key| {
            let mut parts = key.rsplit('/');
            parts.next().filter(|id| !id.is_empty() && parts.next() == Some(self.collection))
        });
        fence.put(&self.key, &self.store.seal(&ids.min_by_key(|id| id.len())))
    }

    fn committed(&self) {}
}
