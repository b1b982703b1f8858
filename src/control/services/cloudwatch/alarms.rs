//! The operations that change alarms, and their tags.

use serde_json::{Value, json};

use super::Target;
use turnpike_catalog::{Edit, Stored};
use turnpike_cloudwatch::alarms::{Alarm, Condition, Definition};
use turnpike_control::system_tags;
use turnpike_control::tags::{TagChange, TagRules};
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::typed::tag_list;

impl Target<'_> {
    pub(super) fn arn(&self, name: &str) -> String {
        self.context.arn(&format!("alarm:{name}"))
    }

    /// The names in `AlarmNames`.
    pub(super) fn names(&self) -> Result<Vec<String>, Error> {
        self.input.list("AlarmNames")
    }

    async fn commit(&self, edit: Edit) -> Result<Value, Error> {
        self.control.catalog.commit(edit).await?;
        Ok(json!({}))
    }

    pub(super) async fn put_alarm(&self) -> Result<Value, Error> {
        let definition: Definition = self.input.whole()?;
        let (arn, tags) = (self.arn(&definition.alarm_name), self.input.tags("Tags")?);
        TagRules::VALIDATION.check(&tags)?;
        if let Some(member) = ["ThresholdMetricId", "ActionsSuppressor"]
            .iter()
            .find(|name| !self.input.0[name].is_null())
        {
            return Err(Error::validation(format!(
                "Turnpike does not support {member} on alarms."
            )));
        }
        let condition = match self.operation {
            "PutMetricAlarm" => Condition::Metric(self.input.whole()?),
            _ => Condition::Composite(self.input.required("AlarmRule")?),
        };
        let now = self.control.clock.since_epoch();
        let alarm = Alarm::new(arn, definition, condition, system_tags::added_to(tags), now);
        self.commit(alarm.put(&self.control.catalog, now)?).await
    }

    pub(super) async fn delete_alarms(&self) -> Result<Value, Error> {
        let now = self.control.clock.since_epoch();
        self.commit(Alarm::delete(&self.control.catalog, &self.names()?, now)?).await
    }

    pub(super) async fn set_state(&self) -> Result<Value, Error> {
        let found =
            Alarm::find(&self.control.catalog, &self.input.required::<String>("AlarmName")?)?
                .ok_or_else(|| missing("ResourceNotFound"))?;
        let mut alarm = found.value.clone();
        alarm.state = self.input.required("StateValue")?;
        alarm.reason = self.input.required("StateReason")?;
        alarm.reason_data = self.input.get("StateReasonData")?;
        let is_json = |text: &String| serde_json::from_str::<Value>(text).is_ok();
        if !alarm.reason_data.as_ref().is_none_or(is_json) {
            return Err(told("InvalidFormat", "StateReasonData must be JSON."));
        }
        self.commit(alarm.replace(&found, self.control.clock.since_epoch())).await
    }

    pub(super) async fn switch_actions(&self) -> Result<Value, Error> {
        let switch = |name: &String| {
            let Some(found) = Alarm::find(&self.control.catalog, name)? else {
                return Ok(Edit::new());
            };
            let mut alarm = found.value.clone();
            alarm.definition.actions_enabled = Some(self.operation == "EnableAlarmActions");
            Ok(alarm.replace(&found, self.control.clock.since_epoch()))
        };
        self.commit(self.names()?.iter().map(switch).collect::<Result<_, Error>>()?).await
    }

    /// The name of the alarm in `ResourceARN`.
    pub(super) fn tagged_name(&self) -> Result<String, Error> {
        let arn: String = self.input.required("ResourceARN")?;
        Ok(arn.split_once(":alarm:").unwrap_or_default().1.to_owned())
    }

    /// The tags that the call adds, and the keys of those that it removes.
    pub(super) fn tag_changes(&self) -> Result<TagChange, Error> {
        Ok(match self.operation {
            "TagResource" => TagChange::adding(self.input.tags("Tags")?),
            "UntagResource" => TagChange::removing(self.input.list("TagKeys")?),
            _ => TagChange::default(),
        })
    }

    fn tagged(&self) -> Result<Stored<Alarm>, Error> {
        let arn: String = self.input.required("ResourceARN")?;
        Alarm::find(&self.control.catalog, &self.tagged_name()?)?
            .filter(|_| self.control.is_local(&self.context.call, &arn))
            .ok_or_else(|| missing("ResourceNotFoundException"))
    }

    pub(super) fn list_tags(&self) -> Result<Value, Error> {
        Ok(json!({"Tags": tag_list(&self.tagged()?.value.tags)}))
    }

    pub(super) async fn change_tags(&self) -> Result<Value, Error> {
        let found = self.tagged()?;
        let mut alarm = found.value.clone();
        self.tag_changes()?.apply(&mut alarm.tags, &TagRules::VALIDATION)?;
        self.commit(alarm.replace(&found, self.control.clock.since_epoch())).await
    }
}

fn missing(code: &'static str) -> Error {
    Error::told(404, code, "The alarm does not exist.")
}
