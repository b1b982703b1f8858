//! Compares the resources outside the deployment with a file, including their drift.

use serde_json::{Map, Value};

use crate::difference::{SettingDifference, SettingValues, words};
use crate::guards::StageGuards;
use crate::observed::Observed;
use crate::pools::digest;
use crate::record::{ApplyRecord, plan_id};
use crate::stage_guard::StageGuard;
use crate::tags;
use crate::template::{LOG_FORMAT, log_format_with_units};
use turnpike_model::json::{items, members, text};

/// The properties of resources, by their logical IDs.
type Properties = Map<String, Value>;

/// The changes that turn the observed resources into those of a template with this record.
pub(crate) fn changes(
    observed: &Observed,
    template: &Value,
    record: &ApplyRecord,
) -> Vec<SettingDifference> {
    let (applied, wanted) = (properties(&observed.template), properties(template));
    let before = &observed.record;
    let as_applied = values(&applied, before, &before.guards);
    let (mut actual, mut unnamed) = (applied.clone(), Vec::new());
    for (id, declared) in &applied {
        if observed.id_of(id).is_none() {
            actual.shift_remove(id);
            unnamed.extend(deletion(id, declared).filter(|_| wanted.contains_key(id)));
            continue;
        }
        let drift = &observed.drifts[id];
        let found = observed.actual(id);
        for difference in items(&drift["PropertyDifferences"]) {
            let name = text(&difference["PropertyPath"]).split('/').nth(1).unwrap_or_default();
            let mut alone = applied.clone();
            (alone[id][name], actual[id][name]) = (found[name].clone(), found[name].clone());
            // A change for which the file has no term is shown as the stack reports it.
            if wanted.contains_key(id) && values(&alone, before, &before.guards) == as_applied {
                unnamed.extend(modification(id, declared, difference, before));
            }
        }
    }
    let is_guarded = observed
        .drifts
        .get("Association")
        .is_some_and(|it| it["StackResourceDriftStatus"] == "IN_SYNC");
    let guards = if is_guarded { &before.guards } else { &StageGuards::default() };
    let actual = values(&actual, before, guards);
    let mut found = SettingDifference::between(&actual, &values(&wanted, record, &record.guards));
    let looser = record.guards.looser_than(&before.guards);
    for difference in &mut found {
        let setting = &difference.setting;
        difference.changed_by_hand = actual.get(setting) != as_applied.get(setting);
        difference.guard = StageGuard::of_setting(setting);
        let returns = setting.strip_prefix("plans.").and_then(|name| before.plans.get(name));
        // A rate that was set by hand may be lower than the file's.
        let was_guarded =
            difference.changed_by_hand && difference.guard.is_some() && difference.before.is_some();
        difference.opens_access = difference.guard.as_ref().is_some_and(|it| looser.contains(it))
            || was_guarded
            || (returns.is_some() && difference.before.is_none());
    }
    let own = wanted.get("WebAcl").map(|it| text(&it["Name"]));
    if let Some(other) = observed.web_acl.as_ref().filter(|_| !is_guarded) {
        let difference =
            SettingDifference::new("web ACL", Some(other.clone()), own.map(str::to_owned));
        unnamed.push(SettingDifference {
            opens_access: true,
            guard: Some(StageGuard::ForeignWebAcl),
            ..difference
        });
    }
    found.extend(unnamed.into_iter().map(|it| SettingDifference { changed_by_hand: true, ..it }));
    found
}

fn properties(template: &Value) -> Properties {
    let all = members(&template["Resources"]).map(|(id, resource)| {
        // The document is large, and is compared as a deployment.
        let own = members(&resource["Properties"]).filter(|(name, _)| *name != "Body");
        (id.clone(), own.map(|(name, value)| (name, value.clone())).collect())
    });
    all.collect()
}

/// The settings that resources stand for.
fn values(resources: &Properties, record: &ApplyRecord, guards: &StageGuards) -> SettingValues {
    let of = |id: &str| resources.get(id).unwrap_or(&Value::Null);
    let mut all = guards.describe();
    let mut set = |name: String, value: Option<String>| all.extend(value.map(|it| (name, it)));
    let stage = of("Stage");
    set("stage".into(), stage["StageName"].as_str().map(str::to_owned));
    set("limits.rate".into(), rate(&stage["DefaultRouteSettings"], "Throttling"));
    for (route, settings) in members(&stage["RouteSettings"]) {
        set(format!("routes.{route}.rate"), rate(settings, "Throttling"));
    }
    let format = stage["AccessLogSettings"]["Format"].as_str();
    let logs = format.map(|format| match format {
        LOG_FORMAT => "on",
        _ if format == log_format_with_units() => "on, with units",
        _ => format,
    });
    set("logs".into(), logs.map(str::to_owned));
    for (name, value) in members(&stage["Tags"]).map(|(key, it)| tags::describe(key, text(it))) {
        set(name, Some(value));
    }
    for name in record.plans.keys() {
        let plan = of(&plan_id(name));
        if items(&plan["ApiStages"]).is_empty() {
            continue;
        }
        set(format!("plans.{name}"), Some(format!("usage plan {}", text(&plan["UsagePlanName"]))));
        let period = plan["Quota"]["Period"].as_str().map(str::to_ascii_lowercase);
        set(
            format!("plans.{name}.quota"),
            period.map(|it| format!("{}/{it}", plan["Quota"]["Limit"])),
        );
        set(format!("plans.{name}.rate"), rate(&plan["Throttle"], ""));
        for tag in items(&plan["Tags"]) {
            let (key, value) = tags::describe(text(&tag["Key"]), text(&tag["Value"]));
            set(format!("plans.{name}.{key}"), Some(value));
        }
    }
    if resources.contains_key("Mapping") {
        set("domain".into(), of("Domain")["DomainName"].as_str().map(str::to_owned));
        let imported =
            resources.get("ImportedCertificate").map(|it| format!("file {}", digest(it, 8)));
        set(
            "domain.certificate".into(),
            imported.or_else(|| resources.get("Certificate").map(|_| "ACME".into())),
        );
    }
    all
}

/// A rate as a file would have it. `prefix` is the start of the names of the two limits.
fn rate(settings: &Value, prefix: &str) -> Option<String> {
    let burst = settings[format!("{prefix}BurstLimit")].as_f64();
    let Some(rate) = settings[format!("{prefix}RateLimit")].as_f64() else {
        return burst.map(|burst| format!("burst {burst}"));
    };
    let periods = [("second", 1.0), ("minute", 60.0), ("hour", 3600.0)];
    let counts = periods.map(|(name, seconds)| ((rate * seconds * 1e4).round() / 1e4, name));
    let usual = counts.iter().find(|(count, _)| Some(*count) == burst);
    let whole = counts.iter().find(|(count, _)| count.fract() == 0.0).unwrap_or(&counts[0]);
    Some(match usual {
        Some((count, period)) => format!("{count}/{period}"),
        None => format!(
            "{}/{}, burst {}",
            whole.0,
            whole.1,
            burst.map_or("unset".into(), |it| it.to_string())
        ),
    })
}

/// The setting to which a resource belongs, unless its changes are reported in another way.
fn setting_of(id: &str, declared: &Value, record: &ApplyRecord) -> Option<String> {
    let plan = record.plans.keys().find(|name| plan_id(name) == id);
    Some(match id {
        "Api" => "API".to_owned(),
        "Stage" => "stage".to_owned(),
        "WebAcl" => "web ACL".to_owned(),
        "Credential" => "backend-credential".to_owned(),
        "Domain" | "Mapping" | "Certificate" | "ImportedCertificate" => "domain".to_owned(),
        _ if id.starts_with("Allow") => "allow".to_owned(),
        _ if id.starts_with("Deny") => "deny".to_owned(),
        _ if id.starts_with("Pool") => {
            format!("backend pool {}", text(&declared["Name"])).trim_end().to_owned()
        }
        _ => format!("plans.{}", plan?),
    })
}

/// The deletion of a resource, unless it shows as a missing setting.
fn deletion(id: &str, declared: &Value) -> Option<SettingDifference> {
    let is_unnamed = ["Api", "WebAcl", "Credential"].contains(&id) || id.starts_with("Pool");
    let setting = setting_of(id, declared, &ApplyRecord::default()).filter(|_| is_unnamed)?;
    // A pool has three resources, and its listener has no name.
    let setting = if id.starts_with("Pool") { "backend pool".to_owned() } else { setting };
    let guard = StageGuard::of_setting(&setting);
    let [before, after] = ["deleted", "created again"].map(|it| Some(it.to_owned()));
    Some(SettingDifference { guard, ..SettingDifference::new(setting, before, after) })
}

/// One of a drift's `PropertyDifferences`.
fn modification(
    id: &str,
    declared: &Value,
    drift: &Value,
    record: &ApplyRecord,
) -> Option<SettingDifference> {
    let path = text(&drift["PropertyPath"]).trim_start_matches('/');
    let setting = setting_of(id, declared, record)?;
    let [before, after] = ["ActualValue", "ExpectedValue"].map(|side| {
        let value =
            serde_json::from_str(text(&drift[side])).unwrap_or_else(|_| drift[side].clone());
        let name = |rule: &Value| rule["Name"].clone();
        let target = |it: &Value| format!("{}:{}", words(&it["Id"]), words(&it["Port"]));
        match path {
            _ if value.is_null() => None,
            "Rules" => Some(words(&items(&value).iter().map(name).collect())),
            "Targets" => Some(words(&items(&value).iter().map(target).collect())),
            _ => Some(words(&value)),
        }
    });
    let before =
        if before == after { before.map(|it| it + " with other settings") } else { before };
    let loses_check = ["DisableExecuteApiEndpoint", "MutualTlsAuthentication"]
        .iter()
        .any(|it| path.starts_with(it));
    let guard = StageGuard::of_setting(&setting);
    let guard = guard.or(loses_check.then_some(StageGuard::Endpoint));
    let is_plain = ["Addresses", "Value"].contains(&path);
    let setting = if is_plain { setting } else { format!("{setting} {path}") };
    Some(SettingDifference {
        opens_access: guard.is_some(),
        guard,
        ..SettingDifference::new(setting, before, after)
    })
}
