//! The permissions that an operation needs for each thing that it reads or changes.

use crate::found::Found;
use turnpike_apigateway::readers;
use turnpike_control::Control;
use turnpike_control::access::Need;
use turnpike_control::wire::Error;
use turnpike_iam::Caller;
use turnpike_model::arn;
use turnpike_model::rest::Strings;

/// The caller of an operation.
#[derive(Clone, Copy)]
pub(crate) struct Rights<'a> {
    pub(crate) control: &'a Control,
    pub(crate) caller: &'a Caller,
    /// Whether the operation changes the cluster.
    pub(crate) commits: bool,
}

impl Rights<'_> {
    /// Requires the permission to apply or to compare a resource, such as `/services/shop`.
    pub(crate) fn apply(self, resource: &str) -> Result<(), Error> {
        self.own("ApplyService", resource)
    }

    /// Requires the permission to prune a resource.
    pub(crate) fn delete(self, resource: &str) -> Result<(), Error> {
        self.own("DeleteService", resource)
    }

    fn own(self, action: &str, resource: &str) -> Result<(), Error> {
        self.control.authorize_own(
            self.caller,
            if self.commits { action } else { "DiffService" },
            resource,
        )
    }

    /// A permission for a service's name does not cover an existing API with that name. A preview or an
    /// export shows that API's settings.
    pub(crate) fn take_over(
        self,
        Found { api, takeover, .. }: &Found,
        method: &str,
    ) -> Result<(), Error> {
        match takeover {
            None => Ok(()),
            Some(_) if !self.commits => {
                readers::authorize(self.control, self.caller, &api.id).map(drop)
            }
            Some(_) => {
                let need = self.need(method, &format!("/apis/{}", api.id), &api.tags);
                need.with_key("apigateway:resource/apiname", [api.name.clone()]).check(self.caller)
            }
        }
    }

    /// Requires the permission to change, or else to read, a resource that no file has made.
    pub(crate) fn change(self, path: &str, tags: &Strings) -> Result<(), Error> {
        self.need(if self.commits { "PATCH" } else { "GET" }, path, tags).check(self.caller)
    }

    fn need(self, method: &str, path: &str, tags: &Strings) -> Need {
        let region = &self.control.settings.region;
        let resource = format!("arn:{}:apigateway:{region}::{path}", arn::partition(region));
        Need::new(format!("apigateway:{method}"), resource).with_tags(tags, &Strings::new(), &[])
    }
}
