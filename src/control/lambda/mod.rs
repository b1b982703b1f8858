//! Lambda's management plane: a file a resource, a function an operation, AWS's names.
//!
//! It writes functions into the catalog; [`turnpike_functions`] runs them. Source: the service
//! model `lambda/2015-03-31`.

mod access;
mod aliases;
mod code;
mod concurrency;
mod configuration;
mod environment;
mod errors;
mod event_stream;
mod functions;
mod invocations;
mod lists;
mod operations;
mod permissions;
mod settings;
mod show;
mod tags;
mod updates;
mod versions;

use uuid::Uuid;

use super::bodies::{Expected, Format};
use super::wire::{Answer, Call, Error, Input};
use super::{Control, repeated};
use code::Package;
use operations::Operation;
pub(super) use operations::route;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_functions::{Functions, MAX_EVENT, Reference};
use turnpike_iam::Caller;
use turnpike_model::function::{Function, FunctionName};

/// Maximum size of a request with a package, in bytes: AWS's limit for 50 MB in base64.
const MAX_UPLOAD: usize = 70_167_211;

/// Whether a call is for Lambda: its paths begin with a date, and no other service's here do.
pub(super) fn is_meant(call: &Call) -> bool {
    let first = call.path.trim_start_matches('/').split('/').next().unwrap_or_default().as_bytes();
    first.len() == 10
        && first.iter().enumerate().all(|(at, byte)| match at {
            4 | 7 => *byte == b'-',
            _ => byte.is_ascii_digit(),
        })
}

/// What the body of a call for Lambda must be like.
pub(super) fn expected_body(call: &Call) -> Option<Expected> {
    if !is_meant(call) {
        return None;
    }
    let is_code = call.path.ends_with("/functions")
        || call.path.ends_with("/functions/")
        || call.path.ends_with("/code");
    // An event that is a little too large is refused with words of its own.
    let limit = if is_code { MAX_UPLOAD } else { MAX_EVENT + 1024 * 1024 };
    let is_event = route(call).is_ok_and(|route| route.operation.is_invocation());
    Some(Expected::new(if is_event { Format::Opaque } else { Format::Json }, limit))
}

/// The answer to a call that fails.
pub(super) fn refuse(error: &Error) -> Answer {
    errors::answer(error)
}

/// Answers a call for Lambda.
pub(super) async fn answer(
    control: &Control,
    call: &Call,
    caller: Caller,
) -> Result<Answer, Error> {
    let Some(functions) = &control.functions else {
        return Err(Error::unknown_operation(
            "Functions are off on this node. Start it with --functions DIR, or with TURNPIKE_FUNCTIONS=on in its \
             environment.",
        ));
    };
    let route = route(call)?;
    let operation = route.operation;
    let has_members = call.method != "GET" && !operation.is_invocation();
    let body = if has_members { Input::read(&call.body)? } else { Input::default() };
    let target = Target { control, functions, call, body: &body, package: None };
    let permissions = target.permissions(&route, caller)?;
    permissions.check()?;
    let control = &control.limited_by(&permissions);
    let mut target = Target { control, ..target };
    // Whoever invokes finds what was made before on every node: changes are settled before they are
    // answered.
    if operation.is_invocation() {
        return target.carry_out(&route).await;
    }
    if matches!(operation, Operation::CreateFunction | Operation::UpdateFunctionCode) {
        target.package = target.take_package(operation, &permissions.caller).await?;
    }
    repeated(async || {
        // Everything below reads local documents: first they have all that was committed before
        // this call.
        control.catalog.fresh().await?;
        target.carry_out(&route).await
    })
    .await
}

/// A call that has found its operation.
struct Target<'a> {
    control: &'a Control,
    functions: &'a Functions,
    call: &'a Call,
    body: &'a Input,
    /// The package that the call brought, checked and stored.
    package: Option<Package>,
}

impl Target<'_> {
    /// The function that a path names, and the qualifier in it or in the query.
    fn read(&self, text: &str) -> Result<Reference, Error> {
        let qualifier = self.call.parameter("Qualifier");
        Ok(self.functions.arn_scope().parse(text, qualifier.as_deref())?)
    }

    fn arn(&self, name: &FunctionName, qualifier: Option<&str>) -> String {
        self.functions.arn_scope().arn(name, qualifier)
    }

    fn find(
        &self,
        documents: &Documents<'_>,
        name: &FunctionName,
    ) -> Result<Stored<Function>, Error> {
        let found = documents.get(&keys::function(name))?;
        found.ok_or_else(|| errors::no_function(&self.arn(name, None)))
    }

    /// Makes a change, and waits until every node goes by it.
    async fn commit(&self, edit: Edit) -> Result<(), Error> {
        let index = self.control.catalog.commit(edit).await?;
        self.control.settle(index).await
    }

    /// Now, in milliseconds since 1970.
    fn now(&self) -> u64 {
        u64::try_from(self.control.clock.since_epoch().as_millis()).unwrap_or(u64::MAX)
    }
}

/// Says of a change that it is another one than any before.
fn revision() -> String {
    Uuid::new_v4().to_string()
}

/// A caller that names a revision means it.
fn check_revision(said: Option<String>, known: &str) -> Result<(), Error> {
    match said {
        Some(said) if said != known => Err(errors::moved_on()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_lambda_begin_with_a_date() {
        for (path, expected) in [
            ("/2015-03-31/functions", true),
            ("/2017-03-31/tags/arn", true),
            ("/restapis", false),
            ("/tags/arn", false),
            ("/2015-03-3x/functions", false),
            ("/", false),
        ] {
            let call = Call { method: "GET".to_owned(), path: path.to_owned(), ..Call::default() };
            assert_eq!(is_meant(&call), expected, "{path}");
        }
    }
}
