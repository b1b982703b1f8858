//! Rules. The emulator stores them, and the cluster fires their schedules.

use serde_json::{Value, json};

use super::patterns::Accounts;
use super::{Target, is_missing};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_events::triggers::{Schedule, Trigger};
use turnpike_model::json::text;

impl Target<'_> {
    async fn accounts(&self) -> Accounts<'_> {
        let emulator = Box::pin(self.control.aws.outside_account("events", &self.region)).await;
        Accounts { cluster: &self.control.settings.account, emulator }
    }

    /// Creates or replaces a rule.
    pub(super) async fn put_rule(&self) -> Result<Value, Error> {
        self.schedule(self.body, None)?;
        let mut rule = self.body.clone();
        self.accounts().await.adapt(&mut rule);
        let response = self.relay_as(rule).await?;
        self.update_schedules().await.map(|()| response)
    }

    /// Enables or disables a rule.
    pub(super) async fn switch_rule(&self) -> Result<Value, Error> {
        let response = self.relay().await?;
        self.update_schedules().await.map(|()| response)
    }

    pub(super) async fn describe_rule(&self) -> Result<Value, Error> {
        let mut rule = self.relay().await?;
        self.accounts().await.restore(&mut rule);
        Ok(rule)
    }

    pub(super) async fn list_rules(&self) -> Result<Value, Error> {
        let (mut response, accounts) = (self.relay().await?, self.accounts().await);
        let rules = response.get_mut("Rules").and_then(Value::as_array_mut);
        rules.into_iter().flatten().for_each(|rule| accounts.restore(rule));
        Ok(response)
    }

    pub(super) async fn delete_rule(&self) -> Result<Value, Error> {
        self.relay_removal(self.bridges.trigger_ids(&self.rule_prefix())).await
    }

    pub(super) async fn delete_bus(&self) -> Result<Value, Error> {
        // moto reports success for an ARN or an empty name, and keeps the bus and its rules.
        if text(&self.body["Name"]) != self.bus() {
            return Err(Error::validation("Name must be the name of a bus, not its ARN."));
        }
        self.relay_removal(self.bridges.trigger_ids(&self.bus_prefix())).await
    }

    /// Relays a removal, and deletes these triggers. An emulator that has restarted reports the
    /// rule as missing, and its triggers are deleted then too.
    pub(super) async fn relay_removal(&self, triggers: Vec<String>) -> Result<Value, Error> {
        let result = self.relay().await;
        if result.as_ref().err().is_none_or(is_missing) {
            self.bridges.close(triggers).await?;
        }
        result
    }

    /// The call's rule, as the emulator has it.
    pub(super) async fn current_rule(&self) -> Result<Value, Error> {
        let input = json!({"Name": self.rule_name(), "EventBusName": self.bus()});
        self.call("DescribeRule", input).await
    }

    /// The schedule of a rule, unless the rule is disabled. An unchanged schedule keeps its rhythm.
    pub(super) fn schedule(
        &self,
        rule: &Value,
        previous: Option<&Schedule>,
    ) -> Result<Option<Schedule>, Error> {
        let expression = text(&rule["ScheduleExpression"]).to_owned();
        if expression.is_empty() {
            return Ok(None);
        }
        let (now, is_once) = (self.control.clock.seconds(), expression.trim().starts_with("at"));
        let previous = previous.filter(|previous| previous.expression == expression).cloned();
        // A rate fires after its first period.
        let new = Schedule { expression, origin: now, start: now + 1, ..Schedule::default() };
        let checked =
            if is_once { Err("expected rate(…) or cron(…)".into()) } else { new.check() };
        checked.map_err(|why| {
            Error::validation(format!("Parameter ScheduleExpression is not valid: {why}."))
        })?;
        Ok((rule["State"] != "DISABLED").then(|| previous.unwrap_or(new)))
    }

    /// Gives the triggers of the call's rule its current schedule.
    async fn update_schedules(&self) -> Result<(), Error> {
        let ids = self.bridges.trigger_ids(&self.rule_prefix());
        if ids.is_empty() {
            return Ok(());
        }
        let rule = self.current_rule().await?;
        for id in ids {
            let key = keys::triggers().key(&id);
            let stored = self.control.catalog.get(&key)?;
            let Some((stored, trigger)) = stored.zip(self.bridges.trigger(&id)?) else { continue };
            let schedule = self.schedule(&rule, trigger.schedule.as_ref())?;
            if schedule != trigger.schedule {
                let unchanged = Edit::new().rely_on(&key, &stored);
                self.bridges.store(&id, &Trigger { schedule, ..trigger }, unchanged).await?;
            }
        }
        Ok(())
    }
}
