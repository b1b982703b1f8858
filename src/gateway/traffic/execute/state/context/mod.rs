//! The context of a request, which the phases fill in. [`variables`] presents it as `$context`.

mod variables;

use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::Arc;

use super::api_kind::ApiKind;
use super::compared::Compared;
use super::connection::Connection;
use super::owner::{Owner, PrivateNetwork};
use super::socket_event::SocketEvent;
use super::trace::Trace;
use crate::authorizer::Authorized;
use crate::execute::headers::trace_id;
use crate::message::{ClientCertificate, Head, Request, TlsClient};
use crate::stage::{BasePaths, CompiledMethod, CompiledStage, Deployed, PathParameters, Side};
use crate::usage::KeyAccess;
use turnpike_http::{FieldValue, Headers, Known, grpc};
use turnpike_iam::KnownCaller;
use turnpike_mapping::input::Parameters;
use turnpike_mapping::query::Query;
use turnpike_model::rest::Strings;
use turnpike_observe::execution_log::Secrets;
use turnpike_observe::per_thread::Local;

pub(crate) use variables::{NAMES, PROTOCOL};

/// What is known of a request so far.
#[derive(Clone)]
pub(crate) struct Context {
    owner: Local<Owner>,
    head: Rc<Head>,
    /// The head as it arrived, which signatures cover.
    received: Rc<Head>,
    stage: Option<(Local<CompiledStage>, Side)>,
    /// The path within the stage, if the request's own path names the API as well.
    path: Option<Rc<str>>,
    method: Option<(Local<CompiledMethod>, PathParameters)>,
    /// What the method's authorizer said of the caller.
    authorized: Option<Rc<Authorized>>,
    /// The method that serves the request once `method` has admitted it, if that is another one.
    pub(crate) serving: Option<Rc<(Local<CompiledMethod>, PathParameters)>>,
    /// The base paths of all domain names that lead to the stage, if its web ACL needs any.
    pub(crate) base_paths: Option<Rc<Vec<String>>>,
    /// The custom domain name that the request was sent to.
    pub(crate) domain: Option<Local<BasePaths>>,
    /// Who has presented a certificate, if the domain name asks for one.
    pub(crate) client: Option<Rc<TlsClient>>,
    /// Who has signed the request, if the method asks for a signature.
    pub(crate) caller: Option<Rc<KnownCaller>>,
    /// `$context` variables from a test invocation, or about the integration's response.
    given: Option<Rc<Strings>>,
    /// The API key's access to the stage.
    pub(crate) key: Option<Arc<KeyAccess>>,
    /// Input of `$input.params()`, shared by all templates of the request.
    parameters: OnceCell<Rc<Parameters>>,
    /// The kind of API, which may be known without a stage.
    pub(crate) kind: ApiKind,
    /// The distributed trace that the gateway takes part in.
    trace: Option<Rc<Trace>>,
    /// The secrets that the execution log masks, if it shows data.
    pub(crate) secrets: Option<Secrets>,
    /// Set if a rollout measures the request.
    pub(crate) compared: Option<Rc<Compared>>,
    /// The decision of the stage's web ACL, once it has inspected the request.
    pub(crate) is_allowed_by_acl: Option<bool>,
    /// Set if the caller makes a gRPC call. Anyone can claim that, so this alone lifts no limit.
    pub(crate) grpc: Option<Rc<grpc::Call>>,
}

impl Context {
    /// Whether the method asks for a key or a token, and the request has shown neither. Only a preflight
    /// request is admitted in this state.
    pub(crate) fn is_unchecked(&self) -> bool {
        self.method().is_some_and(|method| {
            (method.api_key_required && self.key.is_none())
                || (method.authorizer.is_some() && self.authorized().is_none())
        })
    }

    /// The context of a request of which only the head is known.
    #[inline(always)]
    pub(crate) fn new(owner: &Local<Owner>, request: &Request) -> Self {
        Self {
            owner: owner.clone(),
            head: Rc::clone(request.head()),
            received: Rc::clone(request.head()),
            stage: None,
            path: None,
            method: None,
            serving: None,
            base_paths: None,
            authorized: None,
            domain: None,
            client: None,
            caller: None,
            given: None,
            key: None,
            parameters: OnceCell::new(),
            kind: ApiKind::Rest,
            trace: None,
            secrets: None,
            compared: None,
            is_allowed_by_acl: None,
            grpc: None,
        }
    }

    /// The context of a connection's event, which `request` stands for.
    pub(crate) fn of_event(owner: &Local<Owner>, request: &Request, event: SocketEvent) -> Self {
        let Connection { authorized, caller, key, .. } = event.connection();
        let (authorized, caller, key) = (authorized.clone(), caller.clone(), key.clone());
        Self {
            authorized,
            caller,
            key,
            kind: ApiKind::WebSocket(event),
            ..Self::new(owner, request)
        }
    }

    /// Notes the stage, and the path within it if the request's own names the API as well.
    pub(crate) fn located(
        &mut self,
        stage: &Local<CompiledStage>,
        side: Side,
        path: Option<Rc<str>>,
    ) {
        self.path = path;
        self.stage = Some((stage.clone(), side));
    }

    /// Notes the request's distributed trace.
    pub(crate) fn join(&mut self, trace: Trace) {
        self.trace = Some(Rc::new(trace));
    }

    /// The distributed trace, if the gateway takes part in it.
    pub(crate) fn trace(&self) -> Option<&Trace> {
        self.trace.as_deref()
    }

    /// The value of `X-Amzn-Trace-Id` for a call.
    pub(crate) fn trace_header(&self) -> String {
        self.trace().map_or_else(|| trace_id(&self.head), |trace| trace.xray_header(&self.head))
    }

    /// Sets W3C's headers in a function's event, if the gateway takes part in a trace.
    pub(crate) fn pass_trace_on(&self, headers: &mut Headers) {
        if let Some(trace) = self.trace() {
            trace.pass_on(&self.head, headers);
        }
    }

    /// The caller's certificate. What was presented to another domain name is none.
    pub(crate) fn certificate(&self) -> Option<&ClientCertificate> {
        self.client.as_ref()?.certificate()
    }

    /// Notes that another side of the stage serves the request, which has other methods.
    pub(crate) fn changed_side(&mut self, side: Side) {
        if let Some((_, current)) = &mut self.stage {
            *current = side;
        }
        self.method = None;
    }

    /// Notes the method. The request's head may have changed on the way.
    pub(crate) fn routed(
        &mut self,
        request: &Request,
        method: &Local<CompiledMethod>,
        path: PathParameters,
    ) {
        self.head = Rc::clone(request.head());
        self.method = Some((method.clone(), path));
    }

    /// Notes that the request's head has changed.
    pub(crate) fn changed_head(&mut self, request: &Request) {
        self.head = Rc::clone(request.head());
    }

    /// A copy that is no part of the request's traces and measurements.
    pub(crate) fn unobserved(&self) -> Self {
        Self { trace: None, secrets: None, compared: None, ..self.clone() }
    }

    /// Notes the route of a connection's event.
    pub(crate) fn routed_event(&mut self, method: &Local<CompiledMethod>) {
        self.method = Some((method.clone(), Vec::new()));
    }

    /// Notes what the authorizer said of the caller.
    pub(crate) fn let_in(&mut self, authorized: Authorized) {
        self.authorized = Some(Rc::new(authorized));
    }

    /// Notes who has signed the request, whose head is without the signature from here on.
    pub(crate) fn signed(&mut self, request: &Request, caller: &Rc<KnownCaller>) {
        self.head = Rc::clone(request.head());
        self.caller = Some(Rc::clone(caller));
    }

    /// Adds variables. They replace the known values where an authorizer's identity sources read
    /// them.
    pub(crate) fn give(&mut self, variables: Strings) {
        Rc::make_mut(self.given.get_or_insert_default()).extend(variables);
    }

    /// Masks the request's secrets in a text for its request trace.
    pub(crate) fn concealed(&self, text: String) -> String {
        self.secrets.as_ref().map(|secrets| secrets.conceal(&text)).unwrap_or(text)
    }

    /// A copy with another head and other given variables.
    pub(super) fn with_input(&self, head: Head, given: Strings) -> Self {
        let (head, given) = (Rc::new(head), Some(Rc::new(given)));
        Self { head, given, parameters: OnceCell::new(), secrets: None, ..self.clone() }
    }

    /// The value of a variable from [`Self::give`].
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        self.given.as_ref()?.get(name).map(String::as_str)
    }

    /// What the method's authorizer said of the caller.
    pub(crate) fn authorized(&self) -> Option<&Authorized> {
        self.authorized.as_deref()
    }

    /// The same, shared.
    pub(crate) fn authorization(&self) -> Option<Rc<Authorized>> {
        self.authorized.clone()
    }

    /// The request's ID. Events of connections have IDs of another form.
    pub(crate) fn request_id(&self) -> String {
        self.variable("requestId").unwrap_or_default().into_owned()
    }

    /// The method or route as the execution log names it.
    pub(crate) fn target(&self) -> String {
        match (self.kind.event(), self.method()) {
            (Some(_), Some(method)) => format!("route '{}'", method.resource_path),
            (None, Some(method)) => {
                format!("method '{} {}'", self.head.method, method.resource_path)
            }
            (_, None) => String::new(),
        }
    }

    /// The region of the API, or the cluster's while the API is not known.
    pub(crate) fn region(&self) -> &str {
        self.deployed().and_then(|it| it.region.as_deref()).unwrap_or(&self.owner.region)
    }

    /// The gateway that serves the request.
    pub(crate) fn owner(&self) -> &Owner {
        &self.owner
    }

    /// The cluster's region, by which policies can name an API or a function of any region.
    pub(crate) fn cluster_region(&self) -> &str {
        &self.owner.region
    }

    /// The gRPC call, if it has gone to a backend that can answer it.
    #[inline]
    pub(crate) fn forwarded_grpc(&self) -> Option<&Rc<grpc::Call>> {
        self.grpc.as_ref().filter(|call| call.is_forwarded())
    }

    /// The status of a gRPC call that has ended.
    #[inline]
    pub(crate) fn grpc_code(&self) -> Option<grpc::Code> {
        self.grpc.as_ref()?.code()
    }

    /// Whether the request's path named the API.
    pub(crate) fn is_by_path(&self) -> bool {
        self.path.is_some()
    }

    /// The request without its body.
    pub(crate) fn head(&self) -> &Head {
        &self.head
    }

    /// The request without its body, as it arrived.
    pub(crate) fn received(&self) -> &Rc<Head> {
        &self.received
    }

    /// The stage, once it is found.
    pub(crate) fn stage(&self) -> Option<&CompiledStage> {
        self.stage.as_ref().map(|(stage, _)| &**stage)
    }

    /// Whether the base deployment or the canary handles the request, once that is drawn.
    pub(crate) fn side(&self) -> Option<Side> {
        self.stage.as_ref().map(|(_, side)| *side)
    }

    /// The deployment that handles the request.
    pub(crate) fn deployed(&self) -> Option<&Deployed> {
        self.stage.as_ref().map(|(stage, side)| stage.deployed(*side))
    }

    /// The method, once it is found.
    pub(crate) fn method(&self) -> Option<&CompiledMethod> {
        self.method.as_ref().map(|(method, _)| &**method)
    }

    /// Path parameters, still percent-encoded.
    pub(crate) fn path_parameters(&self) -> &[(String, String)] {
        self.method.as_ref().map_or(&[], |(_, path)| path.as_slice())
    }

    /// One of them.
    pub(crate) fn path_parameter(&self, name: &str) -> Option<&str> {
        Some(&self.path_parameters().iter().find(|(known, _)| known == name)?.1)
    }

    /// A path within the stage, behind the stage's own segment.
    pub(crate) fn with_stage(&self, path: &str) -> String {
        self.stage().map_or_else(|| path.to_owned(), |stage| stage.path_of(path))
    }

    /// The bytes of the request's body and of the response's, as far as their lengths are announced.
    pub(crate) fn data_processed(&self, response: Option<u64>) -> u64 {
        let sent = self.head.headers.last(Known::ContentLength).and_then(FieldValue::number);
        sent.unwrap_or(0).saturating_add(response.unwrap_or(0))
    }

    /// The query, as this kind of API reads it.
    pub(crate) fn query(&self) -> Query<'_> {
        let text = self.head.uri.query().unwrap_or_default();
        if self.kind.is_http() { Query::of_http_api(text) } else { Query::parse(text) }
    }

    /// The private network that the caller is in.
    pub(crate) fn private_network(&self) -> Option<&PrivateNetwork> {
        self.owner.private_network(&self.received)
    }

    /// See [`Owner::excludes`].
    pub(crate) fn is_excluded(&self) -> bool {
        self.owner.excludes(&self.head)
    }

    /// The caller's network, if the API is private: others are not called through a VPC endpoint.
    pub(crate) fn vpc_endpoint(&self) -> Option<&PrivateNetwork> {
        self.private_network().filter(|_| self.deployed().is_some_and(|it| it.is_private))
    }
}
