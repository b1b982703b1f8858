//! The permissions of CloudWatch's operations.

use super::Target;
use turnpike_cloudwatch::alarms::{Action, Alarm, Definition};
use turnpike_control::access::{Need, Needs};
use turnpike_control::tags::TagChange;
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;

impl Target<'_> {
    pub(super) fn account(&self) -> Needs {
        Ok(vec![self.context.need("*")])
    }

    pub(super) fn namespace(&self) -> Needs {
        let namespace = self.input.required("Namespace")?;
        Ok(vec![self.context.need("*").with_key("cloudwatch:namespace", [namespace])])
    }

    /// The alarm in `AlarmName`, or else all alarms.
    pub(super) fn alarm(&self) -> Needs {
        self.each(self.input.get("AlarmName")?.into_iter().collect())
    }

    /// The alarms in `AlarmNames`, or else all alarms.
    pub(super) fn alarms(&self) -> Needs {
        self.each(self.names()?)
    }

    fn each(&self, names: Vec<String>) -> Needs {
        if names.is_empty() {
            return Ok(vec![self.context.need(self.arn("*"))]);
        }
        names.iter().map(|name| self.need(name, &TagChange::default())).collect()
    }

    pub(super) fn tagged_alarm(&self) -> Needs {
        let change = self.tag_changes()?;
        Ok(vec![self.need(&self.tagged_name()?, &change)?])
    }

    /// The node acts with its own rights, so the caller must be allowed what the alarm will do.
    pub(super) fn new_alarm(&self) -> Needs {
        let definition: Definition = self.input.whole()?;
        let is_new = Alarm::find(&self.control.catalog, &definition.alarm_name)?.is_none();
        let tags = if is_new { self.input.tags("Tags")? } else { Strings::new() };
        let need = self.need(&definition.alarm_name, &TagChange::adding(tags.clone()))?;
        let need = need.with_key("cloudwatch:alarmactions", definition.actions().map(Into::into));
        let mut all = need.and_if(!tags.is_empty(), "cloudwatch:TagResource");
        for action in definition.actions() {
            all.push(match Action::parse(action)? {
                Action::Topic(topic, _) => Need::new("sns:Publish", topic),
                Action::Unavailable => continue,
                Action::Webhook(_) => self.control.own_need("CallWebhook", "/webhooks"),
                Action::RollBack(..) if !self.control.is_local(&self.context.call, action) => {
                    let message =
                        format!("The stage {action} is in a different partition or region.");
                    return Err(Error::validation(message));
                }
                Action::RollBack(api, stage) => self
                    .control
                    .own_need("ManageDeployments", &format!("/rollouts/{api}/{stage}/rollback")),
            });
        }
        Ok(all)
    }

    fn need(&self, name: &str, change: &TagChange) -> Result<Need, Error> {
        let present = Alarm::find(&self.control.catalog, name)?.map(|found| found.value.tags);
        Ok(self.context.need(self.arn(name)).with_tag_change(&present.unwrap_or_default(), change))
    }
}
