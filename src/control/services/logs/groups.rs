//! Log groups, with their retention and their tags.

use serde_json::{Value, json};

use super::{Target, exists_already, input};
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::tags::TagRules;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, Members};
use turnpike_logs::{MAX_GROUPS, new_group};
use turnpike_model::logs::LogGroup;
use turnpike_model::rest::Strings;

const TAG_RULES: TagRules = TagRules {
    invalid: Error::bad_request,
    too_many: Some(|max| {
        told("TooManyTagsException", format!("A resource can have at most {max} tags."))
    }),
};

/// The retentions that AWS takes, in days.
const RETENTIONS: [u16; 22] = [
    1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922,
    3288, 3653,
];
/// The class of all groups.
const CLASS: &str = "STANDARD";

impl Target<'_> {
    /// Refuses settings whose promise would not be kept.
    pub(super) async fn create_group(&self) -> Result<Members, Error> {
        if self.has_other_class()? || self.body.boolean("deletionProtectionEnabled")? == Some(true)
        {
            return Err(Error::bad_request(
                "Turnpike supports only the log group class STANDARD. It does not support \
                 deletion protection for log groups.",
            ));
        }
        let edit = if self.body.has("kmsKeyId") { self.store_key()? } else { Edit::new() };
        if self.group().is_ok() {
            return Err(exists_already("group"));
        }
        if self.control.catalog.read(|it| it.has_at_least(&keys::log_groups(), MAX_GROUPS)) {
            return Err(Error::limit_exceeded(format!(
                "There can be at most {MAX_GROUPS} log groups."
            )));
        }
        let group = new_group(self.about.group.clone(), &self.control.clock);
        let tags = system_tags::added_to(self.changed_tags(Strings::new())?);
        let group = LogGroup { tags, ..group };
        self.commit(edit.create(&keys::log_group(&group.name), &group)).await
    }

    /// Each node removes the events when it learns of this.
    pub(super) async fn delete_group(&self) -> Result<Members, Error> {
        let key = keys::log_group(&self.about.group);
        let edit = Edit::new().discard(&keys::log_group_policy(&self.about.group));
        self.commit(edit.delete(&key, &self.group()?).discard_below(&key)).await
    }

    /// Lists groups in the order of their names.
    pub(super) async fn describe_groups(&self) -> Result<Members, Error> {
        input::exclusive(self.body, "logGroupNamePrefix", "logGroupNamePattern")?;
        let prefix = self.body.text("logGroupNamePrefix")?.unwrap_or_default();
        let part = self.body.text("logGroupNamePattern")?.unwrap_or_default();
        let names: Option<Vec<_>> = (self.body.texts("logGroupIdentifiers")?)
            .map(|all| all.iter().filter_map(|it| input::group_name(it, &self.arns)).collect());
        let is_wanted = |name: &String| {
            name.starts_with(&prefix)
                && name.contains(&part)
                && names.as_ref().is_none_or(|names| names.contains(name))
        };
        let (groups, next) = self.page_of_groups(|group| is_wanted(&group.name))?;
        let sizes = self.logs.sizes(&groups).await;
        let shown = groups.iter().zip(sizes).map(|(group, size)| self.shown(group, size));
        let shown = shown.collect::<Result<Vec<_>, _>>()?;
        Ok(Members::new().set("logGroups", shown).some("nextToken", next))
    }

    /// Lists the names and ARNs of groups, in the order of their names.
    pub(super) fn list_groups(&self) -> Result<Members, Error> {
        let pattern = self.body.text("logGroupNamePattern")?.unwrap_or_default();
        let mut filters = Vec::new();
        for filter in self.body.objects("logGroupTags")? {
            let key = filter.text("key")?.unwrap_or_default();
            filters.push((key, filter.texts("values")?.unwrap_or_default()));
        }
        let (groups, next) = self.page_of_groups(|LogGroup { name, tags, .. }| {
            let has_part = |part: &str| match part.strip_prefix('^') {
                Some(start) => name.starts_with(start),
                None => name.contains(part),
            };
            pattern.split('|').any(has_part)
                && filters.iter().all(|(key, wanted)| {
                    tags.get(key).is_some_and(|value| {
                        wanted.is_empty() || wanted.iter().any(|it| tag_matches(it, value))
                    })
                })
        })?;
        let shown = groups.iter().map(|LogGroup { name, .. }| {
            let arn = format!("{}{name}", self.arns);
            json!({"logGroupName": name, "logGroupArn": arn, "logGroupClass": CLASS})
        });
        Ok(Members::new().set("logGroups", shown.collect::<Vec<_>>()).some("nextToken", next))
    }

    /// The requested page of the groups that pass a filter, and the token of the next page.
    fn page_of_groups(
        &self,
        is_wanted: impl Fn(&LogGroup) -> bool,
    ) -> Result<(Vec<LogGroup>, Option<String>), Error> {
        let most = if self.has_other_class()? { 0 } else { usize::MAX };
        let all = self.control.catalog.read(|it| it.piece(&keys::log_groups(), None, most));
        let mut groups = all.iter().map(|it| it.read()).collect::<Result<Vec<_>, _>>()?;
        groups.retain(is_wanted);
        groups.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(input::page(self.body)?.take(groups, |group| &group.name))
    }

    fn has_other_class(&self) -> Result<bool, Error> {
        Ok(self
            .body
            .text("logGroupClass")?
            .is_some_and(|class| !class.is_empty() && class != CLASS))
    }

    fn shown(&self, group: &LogGroup, size: u64) -> Result<Value, Error> {
        Ok(Members::new()
            .set("logGroupName", &*group.name)
            .set("creationTime", group.created)
            .some("retentionInDays", group.retention_days)
            .set("metricFilterCount", 0)
            .set("arn", format!("{}{}:*", self.arns, group.name))
            .set("storedBytes", size)
            .set("logGroupClass", CLASS)
            .set("logGroupArn", format!("{}{}", self.arns, group.name))
            .set("deletionProtectionEnabled", false)
            .some("kmsKeyId", self.key_of(&group.name)?)
            .into())
    }

    /// The days that the call asks for.
    fn retention(&self) -> Result<u16, Error> {
        let given = self.body.integer("retentionInDays")?;
        let found = RETENTIONS.into_iter().find(|days| Some(i64::from(*days)) == given);
        found.ok_or_else(|| {
            Error::bad_request(format!("Invalid retention value. Valid values are: {RETENTIONS:?}"))
        })
    }

    /// Sets or removes the retention.
    pub(super) async fn set_retention(&self) -> Result<Members, Error> {
        let is_set = self.context.operation() == "PutRetentionPolicy";
        let retention_days = is_set.then(|| self.retention()).transpose()?;
        self.update(|group| Ok(LogGroup { retention_days, ..group })).await
    }

    /// Adds or removes tags.
    pub(super) async fn change_tags(&self) -> Result<Members, Error> {
        if let Some(subject) = &self.about.delivery {
            return self.commit(self.retag_delivery(subject)?).await;
        }
        self.update(|group| Ok(LogGroup { tags: self.changed_tags(group.tags)?, ..group })).await
    }

    /// Shows the tags.
    pub(super) fn list_tags(&self) -> Result<Members, Error> {
        let tags = match &self.about.delivery {
            Some(subject) => self.delivery_tags(subject)?,
            None => self.group()?.value.tags,
        };
        Ok(Members::new().set("tags", json!(tags)))
    }

    /// Applies the call's additions and removals, and validates the result.
    pub(super) fn changed_tags(&self, mut tags: Strings) -> Result<Strings, Error> {
        self.about.tags.apply(&mut tags, &TAG_RULES)?;
        Ok(tags)
    }

    async fn update(
        &self,
        change: impl FnOnce(LogGroup) -> Result<LogGroup, Error>,
    ) -> Result<Members, Error> {
        let found = self.group()?;
        let changed = change(found.value.clone())?;
        self.commit(Edit::new().update(&keys::log_group(&changed.name), &found, &changed)).await
    }
}

/// Matches a tag's value against a filter. A leading `!` negates the filter, and a `*` at either end
/// is a wildcard. Only filters with a wildcard ignore case.
fn tag_matches(filter: &str, value: &str) -> bool {
    let pattern = filter.strip_prefix('!').unwrap_or(filter);
    let folded = (value.to_lowercase(), pattern.trim_matches('*').to_lowercase());
    let matches = match (pattern.starts_with('*'), pattern.ends_with('*'), folded) {
        (false, false, _) => value == pattern,
        (true, false, (value, part)) => value.ends_with(&part),
        (false, true, (value, part)) => value.starts_with(&part),
        (true, true, (value, part)) => value.contains(&part),
    };
    matches != filter.starts_with('!')
}
