//! Decides whether the web ACL and the resource policy of a changed stage still admit the request that
//! has opened an exchange. No authorizer is called, and nothing is counted or logged.

use std::rc::Rc;

use tokio::time::Instant;

use crate::execute::state::{Admission, Context, Judge, Located, Outcome, Owner, Routed};
use crate::execute::{access, domain_name, web_acl};
use crate::stage::{CompiledStage, Directory};
use turnpike_observe::per_thread::Local;

/// The judge for a worker's watchlist.
pub(in crate::execute) fn judge(directory: &Directory, owner: &Local<Owner>) -> Judge {
    let shared = Rc::new((directory.clone(), owner.clone()));
    Box::new(move |mut admission, stage| {
        let shared = Rc::clone(&shared);
        Box::pin(async move {
            let (directory, owner) = &*shared;
            if !passes_policy(directory, &admission, &stage) || !passes_route(&admission, &stage) {
                return None;
            }
            if !stage.web_acls.is_empty() && !admission.is_for(Local::shared(&stage)) {
                let located = admission.at(&stage);
                let mut outcome = Outcome::new(owner, &located.request, Instant::now());
                match Box::pin(web_acl::is_blocked(directory, &located, &mut outcome)).await {
                    Ok(true) => return None,
                    Ok(false) => {}
                    // The node is busy, so the next review tries again.
                    Err(_) => return Some(admission),
                }
            }
            admission.entrance.stage = stage;
            Some(admission)
        })
    })
}

/// Whether the `allow` of a service's route admits the request.
fn passes_route(admission: &Admission, stage: &Local<CompiledStage>) -> bool {
    stage.base.service.is_none() || {
        let Located { request, side, path, .. } = admission.at(stage);
        let rules =
            stage.deployed(side).matching(&path, request.method.as_str()).and_then(|it| it.rules());
        rules.is_none_or(|it| access::addresses::is_allowed(it, &request))
    }
}

/// Whether the policies of a REST API and of its private domain name allow the request.
fn passes_policy(
    directory: &Directory,
    admission: &Admission,
    stage: &Local<CompiledStage>,
) -> bool {
    let Some(original) = &admission.context else { return true };
    let Located { request, stage, side, path, .. } = admission.at(stage);
    let verb = original.head().method.as_str();
    let Some(found) = original.deployed().and_then(|it| it.router.find(&path, verb)) else {
        return true;
    };
    // The caller has proved its identity to this method, whatever the route requires now.
    let method = Local::of(found.method);
    let mut context: Context = original.unobserved();
    context.located(&stage, side, None);
    let deployed = stage.deployed(side);
    if let Some(current) = deployed.router.find(&path, verb) {
        context.routed_event(&Local::of(current.method));
    }
    if deployed.is_private && context.private_network().is_none() {
        return false;
    }
    if original.domain.as_ref().is_some_and(|domain| domain.private().is_some()) {
        let mut current = None;
        if domain_name::find(directory.names(), &request, Some(original), &mut current).is_err() {
            return false;
        }
        context.domain = current;
    }
    let routed = Routed { request, stage, method, path };
    access::is_still_allowed(&routed, &mut Outcome::of(context, Instant::now()))
}
