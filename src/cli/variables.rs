//! Finds the environment variables that look like misspelled settings.

use std::collections::BTreeSet;

use clap::Command;

use super::unflagged::Unflagged;
use turnpike_apigateway::mistakes::Mistake;
use turnpike_model::spelling::likely;

const PREFIX: &str = "TURNPIKE_";
/// The variables that no flag declares.
const OTHERS: [&str; 5] =
    ["ADMIN_URL", "GATEWAY_URL", "PROXIED_HOSTS", "PROXIED_KEY", "PROXIED_S3"];
/// The last words of names, which are easily forgotten or confused.
const UNITS: [&str; 7] = ["_DAYS", "_FILE", "_KIB", "_MIB", "_MS", "_SECONDS", "_URL"];

/// The mistakes in this process's environment. `command` declares the variables of flags.
pub(super) fn mistakes(command: &Command) -> Vec<Mistake> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let mut known: BTreeSet<String> = OTHERS.iter().map(|name| format!("{PREFIX}{name}")).collect();
    known.extend(Unflagged::ALL.iter().map(Unflagged::variable));
    declared(command, &mut known);
    let mistake = |name: String| {
        let meant = meant(&name, &known)?;
        Some(Mistake {
            resource: "environment".to_owned(),
            problem: format!("the variable {name} is not a setting"),
            remedy: format!("did you mean {PREFIX}{meant}?"),
        })
    };
    names.filter_map(mistake).collect()
}

fn declared(command: &Command, found: &mut BTreeSet<String>) {
    let variables = command.get_arguments().filter_map(|argument| argument.get_env()?.to_str());
    found.extend(variables.map(str::to_owned));
    command.get_subcommands().for_each(|inner| declared(inner, found));
}

/// The setting that a variable resembles, without its prefix. Other unknown names are left alone:
/// Kubernetes sets `TURNPIKE_PORT` and others for a service named `turnpike`.
fn meant<'a>(name: &str, known: &'a BTreeSet<String>) -> Option<&'a str> {
    let (start, written) = name.split_once('_').filter(|_| !known.contains(name))?;
    if start != "TURNPIKE" && likely(start, ["TURNPIKE"]).is_none() {
        return None;
    }
    let settings = || known.iter().filter_map(|name| name.strip_prefix(PREFIX));
    let stem = |name: &'_ str| -> String {
        UNITS.iter().find_map(|unit| name.strip_suffix(unit)).unwrap_or(name).to_owned()
    };
    let exact = settings().find(|setting| *setting == written);
    exact
        .or_else(|| likely(written, settings()))
        .or_else(|| settings().find(|setting| stem(setting) == stem(written)))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn only_near_misses_are_reported() {
        let mut known = BTreeSet::from_iter(Unflagged::ALL.iter().map(Unflagged::variable));
        declared(&crate::Command::command(), &mut known);
        for (name, expected) in [
            ("TURNPIKE_TRUSTED_PROXY", Some("TRUSTED_PROXIES")),
            ("TURNPIKE_ENCRYPTON_KEY", Some("ENCRYPTION_KEY")),
            ("TURNPKE_WORKERS", Some("WORKERS")),
            ("turnpike_workers", Some("WORKERS")),
            ("TURNPIKE_MAX_REQUEST", Some("MAX_REQUEST_MIB")),
            ("TURNPIKE_DRAIN_MS", Some("DRAIN_SECONDS")),
            ("TURNPIKE_WORKERS", None),
            ("TURNPIKE_PORT", None),
            ("TURNPIKE_SERVICE_PORT", None),
            ("TURNPIKE_SERVICE_HOST", None),
            ("TURNPIKE_ADMIN_PORT", None),
            ("TURNPIKE_PORT_80_TCP", None),
            ("HOME", None),
        ] {
            assert_eq!(meant(name, &known), expected, "{name}");
        }
    }
}
