//! An alarm as the catalog has it, and the edits that change it.

use std::collections::HashSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::actions::{Action, Notification};
use super::history;
use super::rule::Rule;
use super::state::State;
use super::threshold::Threshold;
use crate::error::{Error, ensure};
use turnpike_catalog::{Catalog, Document, Edit, Key, Stored, keys};
use turnpike_model::rest::Strings;

/// Maximum number of alarms.
const MAX_ALARMS: u64 = 5000;
/// Maximum number of actions for one state.
const MAX_ACTIONS: usize = 5;
/// Maximum number of alarms in a rule.
const MAX_CHILDREN: usize = 100;

/// The members that alarms of both types have, as CloudWatch spells them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Definition {
    /// Its name.
    pub alarm_name: String,
    alarm_description: Option<String>,
    /// Whether actions are carried out; they are unless this is false.
    pub actions_enabled: Option<bool>,
    #[serde(rename = "OKActions")]
    ok_actions: Vec<String>,
    alarm_actions: Vec<String>,
    insufficient_data_actions: Vec<String>,
}

/// When an alarm rings.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Condition {
    /// By a metric.
    Metric(Box<Threshold>),
    /// By a rule over other alarms.
    Composite(String),
}

/// An alarm. Times are seconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Alarm {
    /// Its ARN.
    pub arn: String,
    /// Its name and its actions.
    pub definition: Definition,
    /// When it rings.
    pub condition: Condition,
    /// Its tags.
    pub tags: Strings,
    /// When it was last defined.
    pub configured: f64,
    /// Its state.
    pub state: State,
    /// Why it has that state.
    pub reason: String,
    /// The reason as JSON, from the evaluation of a metric or from `SetAlarmState`.
    pub reason_data: Option<String>,
    /// Since when it has that state.
    pub since: f64,
    /// The states of a composite alarm's children when it was last evaluated.
    pub(super) evaluated_with: Option<Vec<Option<State>>>,
}

impl Document for Alarm {}

impl Definition {
    /// The actions for all states.
    pub fn actions(&self) -> impl Iterator<Item = &String> {
        self.ok_actions.iter().chain(&self.alarm_actions).chain(&self.insufficient_data_actions)
    }

    fn check(&self) -> Result<(), Error> {
        let name = &self.alarm_name;
        ensure(
            (1..=255).contains(&name.len()) && !name.contains(char::is_control),
            "AlarmName must have 1 to 255 printable characters.",
        )?;
        ensure(
            self.alarm_description.as_ref().is_none_or(|text| text.chars().count() <= 1024),
            "AlarmDescription must have at most 1024 characters.",
        )?;
        let lists = [&self.ok_actions, &self.alarm_actions, &self.insufficient_data_actions];
        ensure(
            lists.iter().all(|list| list.len() <= MAX_ACTIONS),
            format_args!("An alarm can have at most {MAX_ACTIONS} actions per state."),
        )?;
        self.actions().try_for_each(|action| Action::parse(action).map(drop))
    }
}

impl Alarm {
    /// The key of the alarm with this name.
    pub fn key(name: &str) -> Key<Self> {
        keys::alarms().key(name)
    }

    /// The alarm with this name.
    pub fn find(catalog: &Catalog, name: &str) -> Result<Option<Stored<Self>>, Error> {
        Ok(catalog.get(&Self::key(name))?)
    }

    /// All alarms.
    pub fn all(catalog: &Catalog) -> Result<Vec<Self>, Error> {
        Ok(catalog.values(&keys::alarms())?)
    }

    /// An alarm that was never evaluated.
    pub fn new(
        arn: String,
        definition: Definition,
        condition: Condition,
        tags: Strings,
        now: Duration,
    ) -> Self {
        let (state, reason) =
            (State::InsufficientData, "Unchecked: Initial alarm creation".to_owned());
        let since = now.as_secs() as f64;
        Self {
            arn,
            definition,
            condition,
            tags,
            configured: since,
            state,
            reason,
            reason_data: None,
            since,
            evaluated_with: None,
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.definition.alarm_name
    }

    /// Its type, as CloudWatch spells it.
    pub fn kind(&self) -> &'static str {
        if let Condition::Metric(_) = self.condition { "MetricAlarm" } else { "CompositeAlarm" }
    }

    pub(super) fn rule(&self) -> Option<Rule> {
        if let Condition::Composite(rule) = &self.condition { Rule::parse(rule).ok() } else { None }
    }

    /// The names of the alarms in its rule.
    pub fn children(&self) -> Vec<String> {
        self.rule().map(|rule| rule.children()).unwrap_or_default()
    }

    /// Checks a new alarm and stores it. One that has its name keeps its state and its tags.
    pub fn put(self, catalog: &Catalog, now: Duration) -> Result<Edit, Error> {
        self.definition.check()?;
        let edit = match &self.condition {
            Condition::Metric(threshold) => {
                threshold.check(now.as_secs() as i64).map(|()| Edit::new())?
            }
            Condition::Composite(rule) => {
                self.check_children(Rule::parse(rule)?.children(), catalog)?
            }
        };
        let key = Self::key(self.name());
        let Some(found) = Self::find(catalog, self.name())? else {
            let count = catalog.read(|documents| documents.count(&keys::alarms::<Self>()));
            ensure(count < MAX_ALARMS, format_args!("There may be at most {MAX_ALARMS} alarms."))?;
            return Ok(edit.create(&key, &self).and(self.noted("Create", now)));
        };
        ensure(
            found.value.kind() == self.kind(),
            "An alarm with this name already exists and has a different type (metric or \
             composite).",
        )?;
        let Self { definition, condition, configured, .. } = self;
        let alarm =
            Self { definition, condition, configured, evaluated_with: None, ..found.value.clone() };
        Ok(edit.update(&key, &found, &alarm).and(alarm.noted("Update", now)))
    }

    /// Refuses a rule about alarms that don't exist, or that depend on this one.
    fn check_children(&self, mut left: Vec<String>, catalog: &Catalog) -> Result<Edit, Error> {
        ensure(
            left.len() <= MAX_CHILDREN,
            format_args!("An alarm rule can refer to at most {MAX_CHILDREN} alarms."),
        )?;
        let (mut seen, mut edit) = (HashSet::new(), Edit::new());
        while let Some(name) = left.pop() {
            ensure(name != self.name(), "The alarm would depend on itself.")?;
            if seen.insert(name.clone()) {
                let missing = || {
                    Error::Invalid(format!(
                        "Could not save the composite alarm as alarms [{name}] in the alarm rule do not exist."
                    ))
                };
                let found = Self::find(catalog, &name)?.ok_or_else(missing)?;
                left.extend(found.value.children());
                edit = edit.rely_on(&Self::key(&name), &found);
            }
        }
        Ok(edit)
    }

    /// Deletes those of the alarms that exist, unless another one's rule has one of them.
    pub fn delete(catalog: &Catalog, names: &[String], now: Duration) -> Result<Edit, Error> {
        let unchanged =
            catalog.read(|documents| Edit::new().unchanged(documents, &keys::alarms::<Self>()));
        let (going, staying): (Vec<_>, Vec<_>) = Self::all(catalog)?
            .into_iter()
            .partition(|alarm| names.contains(&alarm.definition.alarm_name));
        for parent in staying {
            let is_free = !parent.children().iter().any(|child| names.contains(child));
            ensure(
                is_free,
                format_args!(
                    "Cannot delete the alarms: the composite alarm {} depends on one of them.",
                    parent.name()
                ),
            )?;
        }
        Ok(going
            .iter()
            .map(|alarm| alarm.noted("Delete", now).discard(&Self::key(alarm.name())))
            .chain([unchanged])
            .collect())
    }

    fn noted(&self, change: &str, now: Duration) -> Edit {
        let summary = format!("Alarm \"{}\" {}d", self.name(), change.to_lowercase());
        history::add(
            (self.name(), self.kind()),
            "ConfigurationUpdate",
            summary,
            &json!({"version": "1.0", "type": change}),
            now,
        )
    }

    /// Stores it in the place of `found`. If its state is another, history and actions follow.
    pub fn replace(mut self, found: &Stored<Self>, now: Duration) -> Edit {
        let (key, before) = (Self::key(self.name()), &found.value);
        if self.state == before.state {
            return Edit::new().update(&key, found, &self);
        }
        self.since = now.as_secs() as f64;
        let state = |alarm: &Self| {
            let mut state = json!({"stateValue": alarm.state, "stateReason": alarm.reason});
            if let Some(Ok(data)) = alarm.reason_data.as_deref().map(serde_json::from_str) {
                state["stateReasonData"] = data;
            }
            state
        };
        let data = json!({"version": "1.0", "oldState": state(before), "newState": state(&self)});
        let summary =
            format!("Alarm updated from {} to {}", before.state.as_str(), self.state.as_str());
        let edit = history::add((self.name(), self.kind()), "StateUpdate", summary, &data, now)
            .update(&key, found, &self);
        let actions = match self.state {
            _ if self.definition.actions_enabled == Some(false) => return edit,
            State::Ok => &self.definition.ok_actions,
            State::Alarm => &self.definition.alarm_actions,
            State::InsufficientData => &self.definition.insufficient_data_actions,
        };
        actions.iter().fold(edit, |edit, action| {
            let waiting = Notification {
                id: history::new_id(now),
                action: action.clone(),
                alarm: self.name().to_owned(),
                alarm_type: self.kind().to_owned(),
                time: self.since as i64,
                message: self.message(before.state),
            };
            edit.put(&keys::alarm_actions().key(&waiting.id), &waiting)
        })
    }

    /// What receivers are told. Unlike AWS's it lists no actions, whose URLs may hold secrets.
    fn message(&self, before: State) -> Value {
        let mut message = json!({
            "AlarmName": self.name(),
            "AlarmDescription": self.definition.alarm_description,
            "AWSAccountId": self.arn.split(':').nth(4),
            "NewStateValue": self.state,
            "NewStateReason": self.reason,
            "StateChangeTime": super::reason::long(self.since as i64),
            "Region": self.arn.split(':').nth(3),
            "AlarmArn": self.arn,
            "OldStateValue": before,
        });
        match &self.condition {
            Condition::Composite(rule) => message["AlarmRule"] = json!(rule),
            Condition::Metric(threshold) => {
                let dimensions =
                    threshold.watched().into_iter().flat_map(|stat| stat.metric.dimensions);
                message["Trigger"] = json!(threshold);
                message["Trigger"]["Dimensions"] =
                    dimensions.map(|it| json!({"value": it.value, "name": it.name})).collect();
            }
        }
        message
    }
}
