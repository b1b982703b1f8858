//! The operations that change alarms, and their tags.

use serde_json::{Value, json};

use super::Target;
use crate::access::Conditions;
use crate::wire::Error;
use crate::wire::aws_json::told;
use crate::wire::typed::tag_list;
use crate::{tag_conditions, tag_limits};
use turnpike_catalog::{Edit, Stored};
use turnpike_cloudwatch::alarms::{Action, Alarm, Condition, Definition};
use turnpike_model::arn;

/// Maximum number of alarms that a call names.
const MAX_NAMES: usize = 100;

impl Target<'_> {
    pub(super) fn arn(&self, name: &str) -> String {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        format!("arn:{}:cloudwatch:{region}:{account}:alarm:{name}", arn::partition(region))
    }

    /// The alarm with a name, for a caller who may do the operation on it.
    pub(super) fn allowed(&self, name: &str) -> Result<Option<Stored<Alarm>>, Error> {
        let found = Alarm::find(&self.control.catalog, name)?;
        self.authorize(&self.arn(name), &self.conditions(found.as_ref())?)?;
        Ok(found)
    }

    fn conditions(&self, found: Option<&Stored<Alarm>>) -> Result<Conditions, Error> {
        let (given, removed) = match self.operation {
            "UntagResource" => (Default::default(), self.input.list("TagKeys")?),
            "TagResource" => (self.input.tags("Tags")?, Vec::new()),
            "PutMetricAlarm" | "PutCompositeAlarm" if found.is_none() => {
                (self.input.tags("Tags")?, Vec::new())
            }
            _ => Default::default(),
        };
        Ok(tag_conditions::of(
            &found.map(|found| found.value.tags.clone()).unwrap_or_default(),
            &given,
            &removed,
        ))
    }

    /// The names in `AlarmNames`, for a caller who may do the operation on all.
    pub(super) fn allowed_names(&self) -> Result<Vec<String>, Error> {
        let names: Vec<String> = self.input.list("AlarmNames")?;
        match names.len() {
            0 => self.authorize(&self.arn("*"), &Conditions::new())?,
            1..=MAX_NAMES => names.iter().try_for_each(|name| self.allowed(name).map(drop))?,
            _ => {
                return Err(Error::validation(format!(
                    "AlarmNames has at most {MAX_NAMES} members."
                )));
            }
        }
        Ok(names)
    }

    pub(super) fn put_alarm(&self) -> Result<Edit, Error> {
        let definition: Definition = self.input.whole()?;
        let (arn, tags) = (self.arn(&definition.alarm_name), self.input.tags("Tags")?);
        if self.allowed(&definition.alarm_name)?.is_none() && !tags.is_empty() {
            self.control.authorize(
                self.caller,
                "cloudwatch:TagResource",
                &arn,
                &self.conditions(None)?,
            )?;
        }
        tag_limits::check(&tags).map_err(Error::validation)?;
        if let Some(member) = ["ThresholdMetricId", "ActionsSuppressor"]
            .iter()
            .find(|name| !self.input.0[name].is_null())
        {
            return Err(Error::validation(format!("Turnpike's alarms have no {member}.")));
        }
        // The node acts by its own rights, so the caller must be allowed what the alarm will do.
        for action in definition.actions() {
            match Action::parse(action)? {
                Action::Topic(topic, _) => {
                    self.control.authorize(self.caller, "sns:Publish", topic, &Conditions::new())
                }
                Action::Webhook(_) => {
                    self.control.authorize_own(self.caller, "CallWebhook", "/webhooks")
                }
                Action::RollBack(..) if !self.control.is_local(self.call, action) => {
                    Err(Error::validation(format!(
                        "The stage {action} is in another partition or region."
                    )))
                }
                Action::RollBack(api, stage) => self.control.authorize_own(
                    self.caller,
                    "ManageDeployments",
                    &format!("/rollouts/{api}/{stage}/rollback"),
                ),
            }?;
        }
        let condition = match self.operation {
            "PutMetricAlarm" => Condition::Metric(self.input.whole()?),
            _ => Condition::Composite(self.input.required("AlarmRule")?),
        };
        let now = self.control.clock.since_epoch();
        Ok(Alarm::new(arn, definition, condition, tags, now).put(&self.control.catalog, now)?)
    }

    pub(super) fn delete_alarms(&self) -> Result<Edit, Error> {
        Ok(Alarm::delete(
            &self.control.catalog,
            &self.allowed_names()?,
            self.control.clock.since_epoch(),
        )?)
    }

    pub(super) fn set_state(&self) -> Result<Edit, Error> {
        let found = self
            .allowed(&self.input.required::<String>("AlarmName")?)?
            .ok_or_else(|| missing("ResourceNotFound"))?;
        let mut alarm = found.value.clone();
        alarm.state = self.input.required("StateValue")?;
        alarm.reason = self.input.required("StateReason")?;
        alarm.reason_data = self.input.get("StateReasonData")?;
        let is_data =
            |text: &String| text.len() <= 4000 && serde_json::from_str::<Value>(text).is_ok();
        if alarm.reason.chars().count() > 1023 || !alarm.reason_data.as_ref().is_none_or(is_data) {
            return Err(told(
                "InvalidFormat",
                "StateReason has up to 1023 characters, and StateReasonData 4000 of JSON.",
            ));
        }
        Ok(alarm.replace(&found, self.control.clock.since_epoch()))
    }

    pub(super) fn switch_actions(&self, is_on: bool) -> Result<Edit, Error> {
        let switch = |name: &String| {
            let Some(found) = Alarm::find(&self.control.catalog, name)? else {
                return Ok(Edit::new());
            };
            let mut alarm = found.value.clone();
            alarm.definition.actions_enabled = Some(is_on);
            Ok(alarm.replace(&found, self.control.clock.since_epoch()))
        };
        self.allowed_names()?.iter().map(switch).collect()
    }

    fn tagged(&self) -> Result<Stored<Alarm>, Error> {
        let arn: String = self.input.required("ResourceARN")?;
        self.allowed(arn.split_once(":alarm:").unwrap_or_default().1)?
            .filter(|_| self.control.is_local(self.call, &arn))
            .ok_or_else(|| missing("ResourceNotFoundException"))
    }

    pub(super) fn list_tags(&self) -> Result<Value, Error> {
        Ok(json!({"Tags": tag_list(&self.tagged()?.value.tags)}))
    }

    pub(super) fn change_tags(&self) -> Result<Edit, Error> {
        let found = self.tagged()?;
        let mut alarm = found.value.clone();
        if self.operation == "TagResource" {
            alarm.tags.extend(self.input.tags("Tags")?);
        } else {
            let removed: Vec<String> = self.input.list("TagKeys")?;
            alarm.tags.retain(|key, _| !removed.contains(key));
        }
        tag_limits::check(&alarm.tags).map_err(Error::validation)?;
        Ok(alarm.replace(&found, self.control.clock.since_epoch()))
    }
}

fn missing(code: &'static str) -> Error {
    Error::Told { status: 404, code, message: "There is no such alarm.".to_owned() }
}
