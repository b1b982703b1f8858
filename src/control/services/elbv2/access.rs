//! The permissions of ELBv2's operations. As at AWS, those that describe need the resource `*`.

use super::documents::child_arn;
use super::input::Parameters;
use super::{NAME, Target, limits, load_balancers, tags};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;

impl Target<'_> {
    pub(super) fn account(&self) -> Needs {
        Ok(vec![self.context.need("*")])
    }

    /// The resource whose ARN is in this parameter.
    pub(super) fn resource(&self, parameter: &str) -> Needs {
        Ok(vec![self.need(self.form.required(parameter)?)?])
    }

    pub(super) fn new_balancer(&self) -> Needs {
        let arn = self.balancer_arn("*")?;
        let scheme = self.form.given("Scheme").unwrap_or(load_balancers::DEFAULT_SCHEME);
        let need = self.context.need(&arn).with_key(&format!("{NAME}:scheme"), [scheme.to_owned()]);
        self.creation(need, arn)
    }

    pub(super) fn new_group(&self) -> Needs {
        let arn = self.group_arn("*")?;
        self.creation(self.context.need(&arn), arn)
    }

    pub(super) fn new_listener(&self) -> Needs {
        let balancer = self.form.required("LoadBalancerArn")?;
        self.creation(self.with_protocol(self.need(balancer)?), child_arn(balancer, "*"))
    }

    pub(super) fn changed_listener(&self) -> Needs {
        Ok(vec![self.with_protocol(self.need(self.form.required("ListenerArn")?)?)])
    }

    pub(super) fn new_rule(&self) -> Needs {
        let listener = self.form.required("ListenerArn")?;
        self.creation(self.need(listener)?, child_arn(listener, "*"))
    }

    pub(super) fn prioritized_rules(&self) -> Needs {
        let pairs = self.form.items("RulePriorities", limits::RULES.max)?;
        pairs.iter().map(|pair| self.need(pair.required("RuleArn")?)).collect()
    }

    pub(super) fn tagged_resources(&self) -> Needs {
        let arns = self.form.strings("ResourceArns", limits::RESOURCES)?;
        arns.iter().map(|arn| self.need(arn)).collect()
    }

    /// The operation on a resource that may exist, with its tags and those in the call.
    fn need(&self, arn: &str) -> Result<Need, Error> {
        let present = self.tags_of(arn)?;
        let need = self.context.need(arn).with_tag_change(&present, &tags::changes(self.form)?);
        Ok(need.with_tag_values(&format!("{NAME}:resourcetag"), &present))
    }

    /// Tags on a new resource also need `AddTags` on it.
    fn creation(&self, need: Need, created: String) -> Needs {
        let (none, added) = (Strings::new(), tags::changes(self.form)?.added);
        let tagging = Need::new(format!("{NAME}:AddTags"), created)
            .with_tags(&none, &added, &[])
            .with_key(&format!("{NAME}:createaction"), [self.context.operation().to_owned()]);
        let tagging = (!added.is_empty()).then_some(tagging);
        Ok([need.with_tags(&none, &added, &[])].into_iter().chain(tagging).collect())
    }

    fn with_protocol(&self, need: Need) -> Need {
        let protocol = self.form.given("Protocol").map(str::to_owned);
        need.with_key(&format!("{NAME}:listenerprotocol"), protocol)
    }
}
