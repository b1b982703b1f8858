//! The permissions of WAFv2's operations.

use super::{Target, documents};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;
use turnpike_model::waf::Kind;

impl Target<'_> {
    /// AWS's managed policies allow lists on `{type}/*/*`, and not on `*`.
    pub(super) fn all_of_kind(&self) -> Needs {
        Ok(vec![self.need(&self.new_arn(self.kind(), "*", "*"))?])
    }

    /// The resource whose ARN is in this member.
    pub(super) fn resource(&self, member: &str) -> Needs {
        Ok(vec![self.need(&self.input.required::<String>(member)?)?])
    }

    pub(super) fn named_resource(&self) -> Needs {
        Ok(vec![self.need(&self.named_arn()?)?])
    }

    pub(super) fn rate_web_acl(&self) -> Needs {
        Ok(vec![self.need(&self.arn_by(Kind::WebAcl, ["WebACLName", "WebACLId"])?)?])
    }

    /// Tags on a new resource also need `TagResource` on it.
    pub(super) fn new_resource(&self) -> Needs {
        let name: String = self.input.required("Name")?;
        let need = self.need(&self.new_arn(self.kind(), &name, "*"))?;
        let own = need.and_if(!self.input.tags("Tags")?.is_empty(), "wafv2:TagResource");
        Ok([own, self.references()?].concat())
    }

    pub(super) fn changed_resource(&self) -> Needs {
        Ok([self.named_resource()?, self.references()?].concat())
    }

    /// As at AWS, the action must also be allowed on each resource that the rules reference.
    fn references(&self) -> Needs {
        self.draft(self.kind()).references().into_iter().map(|arn| self.need(arn)).collect()
    }

    pub(super) fn new_association(&self) -> Needs {
        Ok([self.resource("WebACLArn")?, vec![self.set_web_acl()?]].concat())
    }

    pub(super) fn removed_association(&self) -> Needs {
        Ok([self.some_web_acl()?, vec![self.set_web_acl()?]].concat())
    }

    /// The call names only a stage, so the operation itself authorizes the stage's web ACL.
    pub(super) fn some_web_acl(&self) -> Needs {
        Ok(vec![Need::on_some_resource(self.context.need("").action)])
    }

    /// The permission for the operation on a resource, with the stored and the requested tags.
    pub(super) fn need(&self, arn: &str) -> Result<Need, Error> {
        let present = documents::by_arn(self.catalog, arn)?.map(|found| found.value.tags);
        let need = self.context.need(arn).also_in(&self.context.control.settings.region);
        Ok(need.with_tag_change(&present.unwrap_or_default(), &self.tag_changes()?))
    }

    /// API Gateway's policies name a stage in the cluster's region, whatever the call's region is.
    fn set_web_acl(&self) -> Result<Need, Error> {
        let stage = self.stage()?;
        let tags = self.catalog.read(|documents| stage.tags(documents))?;
        let arn = stage.arn(&self.context.control.settings.region);
        Ok(Need::new("apigateway:SetWebACL", arn).with_tags(&tags, &Strings::new(), &[]))
    }
}
