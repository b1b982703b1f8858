//! The operations that describe alarms and their history.

use serde_json::{Value, json};

use super::Target;
use turnpike_catalog::keys;
use turnpike_cloudwatch::Metric;
use turnpike_cloudwatch::alarms::{Alarm, Condition, HistoryItem, MAX_HISTORY};
use turnpike_control::wire::{Error, Page};

/// Maximum number of items on a page.
const MAX_RECORDS: usize = 100;

impl Target<'_> {
    fn records(&self) -> Result<Page, Error> {
        self.page(self.input.get("MaxRecords")?.unwrap_or(MAX_RECORDS).clamp(1, MAX_RECORDS))
    }

    /// Whether the call lacks a member that narrows a list, or has one that passes a test.
    fn wants(&self, member: &str, test: impl Fn(&str) -> bool) -> bool {
        self.input.0[member].as_str().is_none_or(test)
    }

    /// Composite alarms are listed only for those who ask for them.
    fn wants_type(&self, kind: &str) -> bool {
        self.input.0["AlarmTypes"]
            .as_array()
            .map_or(kind == "MetricAlarm", |types| types.contains(&kind.into()))
    }

    pub(super) fn describe_alarms(&self) -> Result<Value, Error> {
        let names = self.names()?;
        let mut all = Alarm::all(&self.control.catalog)?;
        let parent = all.iter().find(|alarm| self.input.0["ChildrenOfAlarmName"] == alarm.name());
        let children = parent.map(Alarm::children).unwrap_or_default();
        let is_of_family = ["ChildrenOfAlarmName", "ParentsOfAlarmName"]
            .iter()
            .any(|member| self.input.0[member].is_string());
        all.retain(|alarm| {
            let name = &alarm.definition.alarm_name;
            (names.is_empty() || names.contains(name))
                && (is_of_family || self.wants_type(alarm.kind()))
                && self.wants("AlarmNamePrefix", |start| name.starts_with(start))
                && self.wants("StateValue", |state| alarm.state.as_str() == state)
                && self.wants("ActionPrefix", |start| {
                    alarm.definition.actions().any(|action| action.starts_with(start))
                })
                && self.wants("ChildrenOfAlarmName", |_| children.contains(name))
                && self.wants("ParentsOfAlarmName", |child| {
                    alarm.children().iter().any(|known| known == child)
                })
        });
        all.sort_by(|a, b| a.name().cmp(b.name()));
        let (page, next) = self.records()?.take(all, Alarm::name);
        let of =
            |kind| page.iter().filter(|alarm| alarm.kind() == kind).map(shown).collect::<Value>();
        Ok(
            json!({"MetricAlarms": of("MetricAlarm"), "CompositeAlarms": of("CompositeAlarm"), "NextToken": next}),
        )
    }

    pub(super) fn describe_for_metric(&self) -> Result<Value, Error> {
        let key = self.input.whole::<Metric>()?.key();
        let watches = |alarm: &&Alarm| matches!(&alarm.condition, Condition::Metric(it) if it.watched().is_some_and(|stat| stat.metric.key() == key));
        let agrees = |alarm: &Value| {
            ["Statistic", "ExtendedStatistic", "Period", "Unit"]
                .iter()
                .all(|name| self.input.0.get(name).is_none_or(|wanted| *wanted == alarm[name]))
        };
        let all = Alarm::all(&self.control.catalog)?;
        Ok(
            json!({"MetricAlarms": all.iter().filter(watches).map(shown).filter(agrees).collect::<Value>()}),
        )
    }

    pub(super) fn describe_history(&self) -> Result<Value, Error> {
        let range = self.input.get("StartDate")?.unwrap_or(0.0)
            ..=self.input.get("EndDate")?.unwrap_or(f64::MAX);
        if range.is_empty() {
            return Err(Error::validation(
                "The parameter StartDate must be less than parameter EndDate.",
            ));
        }
        let (page, is_ascending) = (self.records()?, self.is_ascending());
        let mut all = self.control.catalog.read(|documents| {
            documents.piece(&keys::alarm_history::<HistoryItem>(), None, 2 * MAX_HISTORY)
        });
        if !is_ascending {
            all.reverse();
        }
        let mut wanted = all.iter().filter_map(|item| item.read().ok()).filter(|item| {
            page.after()
                .is_none_or(|last| if is_ascending { *item.id > *last } else { *item.id < *last })
                && range.contains(&item.timestamp)
                && self.wants_type(&item.alarm_type)
                && self.wants("AlarmName", |name| item.alarm_name == name)
                && self.wants("HistoryItemType", |kind| item.history_item_type == kind)
        });
        let items: Vec<_> = wanted.by_ref().take(page.limit()).collect();
        let next = wanted.next().and(items.last()).map(|last| Page::position(&last.id));
        Ok(json!({"AlarmHistoryItems": items, "NextToken": next}))
    }
}

fn shown(alarm: &Alarm) -> Value {
    let condition = match &alarm.condition {
        Condition::Metric(threshold) => json!(threshold),
        Condition::Composite(rule) => json!({"AlarmRule": rule}),
    };
    let state = json!({
        "AlarmArn": alarm.arn,
        "ActionsEnabled": alarm.definition.actions_enabled.unwrap_or(true),
        "AlarmConfigurationUpdatedTimestamp": alarm.configured,
        "StateValue": alarm.state,
        "StateReason": alarm.reason,
        "StateReasonData": alarm.reason_data,
        "StateUpdatedTimestamp": alarm.since,
        "StateTransitionedTimestamp": alarm.since,
    });
    [json!(alarm.definition), condition, state]
        .iter()
        .filter_map(Value::as_object)
        .flat_map(Clone::clone)
        .collect()
}
