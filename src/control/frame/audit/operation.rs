//! Which calls are recorded, and what their operations are called.

use crate::wire::Call;
use crate::{Control, Effect, Operation, Service};

/// The operation of a call that is recorded.
pub struct Audited {
    pub(super) source: String,
    pub(super) name: String,
    /// What its path names.
    pub(super) in_path: Vec<(&'static str, String)>,
    /// Its service and row, if it is an operation of an AWS service.
    pub(super) row: Option<(&'static Service, &'static Operation)>,
}

impl Audited {
    /// An action of the node's own, on a path.
    pub fn own(action: &str, method: &str, path: String) -> Self {
        let in_path = vec![("method", method.to_owned()), ("path", path)];
        Self { source: "turnpike".to_owned(), name: action.to_owned(), in_path, row: None }
    }

    /// An operation that is forwarded to an emulator.
    pub fn forwarded(service: &str, operation: &str, resource: Option<String>) -> Self {
        let in_path = Vec::from_iter(resource.map(|resource| ("resource", resource)));
        Self {
            source: format!("{service}.amazonaws.com"),
            name: operation.to_owned(),
            in_path,
            row: None,
        }
    }

    /// The operation of a call to a service, if its row says that it writes. A form whose body was
    /// never read has the name `Unknown`.
    pub(crate) fn of(control: &Control, call: &Call) -> Option<Self> {
        let service = control.service_of(call).ok()?;
        let source = format!("{}.amazonaws.com", service.signature.name);
        let Ok(mut route) = service.route(call) else {
            let is_form = call.method == "POST" && call.path == "/";
            let is_unread =
                is_form && call.body.is_empty() && call.header("x-amz-target").is_none();
            let name = "Unknown".to_owned();
            return is_unread.then_some(Self { source, name, in_path: Vec::new(), row: None });
        };
        route.names.retain(|(_, name)| !name.is_empty());
        let (name, row) = (route.operation.name.to_owned(), Some((service, route.operation)));
        (route.operation.effect == Effect::Write).then_some(Self {
            source,
            name,
            in_path: route.names,
            row,
        })
    }
}
