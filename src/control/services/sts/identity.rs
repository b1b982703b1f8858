//! Whose credentials these are.

use super::Target;
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::migration::RELEASE_HEADER;

impl Target<'_> {
    /// Terraform and the CLI begin with it. They ignore the cluster's ID and the release, which are
    /// for migrations.
    pub(super) fn get_caller_identity(&self) -> Result<Answer, Error> {
        let caller = &self.caller.principal;
        let members = Members::new()
            .set("Arn", caller.arn.as_str())
            .set("UserId", caller.id.as_str())
            .set("Account", caller.account.as_str())
            .set("TurnpikeCluster", format!("{:x}", self.control.catalog.cluster().cluster()));
        let mut response = self.context.encode(members.into());
        response.headers.push((RELEASE_HEADER, env!("CARGO_PKG_VERSION").to_owned()));
        Ok(response)
    }

    /// Keys of other accounts are unknown here. Those of sessions are written down nowhere.
    pub(super) fn get_access_key_info(&self) -> Output {
        let id = self.text("AccessKeyId");
        let iam = &self.control.iam;
        if !(id.starts_with("ASIA") || iam.has_access_key(id)) {
            return Err(Error::told(
                403,
                "AccessDenied",
                format!("The access key {id} is unknown."),
            ));
        }
        Ok(Some(Members::new().set("Account", self.control.settings.account.as_str())))
    }

    /// No service here answers with encoded messages.
    pub(super) fn decode_authorization_message(&self) -> Output {
        Err(Error::told(400, "InvalidAuthorizationMessageException", "Message is not valid"))
    }
}
