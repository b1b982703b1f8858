//! The settings file of a node: TOML, whose keys are the flags of `turnpike serve` without their
//! dashes, and the settings that have no flag.

use std::any::TypeId;
use std::fs::File;
use std::io::Read;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command};
use serde_json::Value;
use toml::de::{DeTable, DeValue};

use super::durations;
use super::unflagged::Unflagged;
use turnpike_control::text_file;
use turnpike_model::duration;

/// Maximum size of a settings file, in bytes.
const MAX_SIZE: u64 = 1 << 20;
/// Minimum similarity of a key that is suggested in place of an unknown one.
const SIMILAR: f64 = 0.7;
/// The permission bit by which everybody on a machine can read a file.
pub(super) const READABLE_BY_ALL: u32 = 0o004;

/// What a settings file says, as far as neither a flag nor a variable says otherwise.
#[derive(Debug)]
pub(super) struct SettingsFile {
    pub(super) path: PathBuf,
    pub(super) entries: Vec<Entry>,
    /// Whether the file has secrets, and everybody on this machine can read it.
    pub(super) shows_secrets: bool,
}

/// One setting of a file.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Entry {
    pub(super) key: String,
    /// Counted from 1.
    pub(super) line: usize,
    /// As a flag would have them; a list has several, or none.
    pub(super) values: Vec<String>,
}

/// What a key takes, as its flag's definition says.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Boolean,
    Number,
    /// A number in the flag's unit, or a string with a unit.
    Duration,
    Text,
    List,
}

impl SettingsFile {
    /// Reads a file; `flags` is the command that defines its keys.
    pub(super) fn read(path: &Path, flags: &Command) -> anyhow::Result<Self> {
        let reading = || format!("can't read the settings file {}", path.display());
        let file = File::open(path).with_context(reading)?;
        let mode = file.metadata().with_context(reading)?.permissions().mode();
        let mut bytes = Vec::new();
        file.take(MAX_SIZE + 1).read_to_end(&mut bytes).with_context(reading)?;
        if bytes.len() as u64 > MAX_SIZE {
            bail!(
                "the settings file {} is larger than the limit of {MAX_SIZE} bytes",
                path.display()
            );
        }
        let text = text_file::decode(&bytes).with_context(reading)?;
        let entries = entries(&text, flags)
            .map_err(|problems| anyhow::anyhow!("{}: {}", path.display(), problems.join("; ")))?;
        let has_secret = entries.iter().any(|entry| is_secret(&entry.key));
        let shows_secrets = has_secret && mode & READABLE_BY_ALL != 0;
        Ok(Self { path: path.to_owned(), entries, shows_secrets })
    }

    /// The entry of a key.
    pub(super) fn find(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.key == key)
    }

    /// Where a key stands, if the file has it.
    pub(super) fn place(&self, key: &str) -> Option<String> {
        let entry = self.find(key)?;
        Some(format!("{}, line {}", self.path.display(), entry.line))
    }

    /// Where the flags stand in this file that an error of the completed command line names.
    pub(super) fn places_in(&self, error: &clap::Error) -> String {
        let text = error.to_string();
        let problem = text.split("Usage:").next().unwrap_or_default();
        // Where a flag is missing, only the usage names the one that asks for it.
        let places = self.places_of_flags(problem);
        if places.is_empty() { self.places_of_flags(&text) } else { places }
    }

    fn places_of_flags(&self, text: &str) -> String {
        let is_named = |entry: &&Entry| {
            text.split(['\'', ' ']).any(|word| word.strip_prefix("--") == Some(&entry.key))
        };
        let named = self.entries.iter().filter(is_named);
        let places = named.filter_map(|entry| Some((&entry.key, self.place(&entry.key)?)));
        places.map(|(key, place)| format!("; {key} is set in {place}")).collect()
    }

    /// What is wrong with who can read the file, if something is.
    pub(super) fn warning(&self) -> Option<String> {
        let path = self.path.display();
        self.shows_secrets
            .then(|| format!("{path} contains secrets and is world-readable; run chmod o-r {path}"))
    }
}

fn is_secret(key: &str) -> bool {
    Unflagged::find(key).is_some_and(|setting| setting.is_secret)
}

/// The flags that are keys of a settings file: all but the one that names the file.
pub(super) fn keys(flags: &Command) -> impl Iterator<Item = (&str, &Arg)> {
    let named = flags.get_arguments().filter_map(|flag| Some((flag.get_long()?, flag)));
    named.filter(|(name, _)| *name != "config")
}

/// Reads all settings of a text, or everything that is wrong with them.
fn entries(text: &str, flags: &Command) -> Result<Vec<Entry>, Vec<String>> {
    let table = DeTable::parse(text).map_err(|error| vec![malformed(text, &error, flags)])?;
    let mut found: Vec<_> = table.get_ref().iter().collect();
    found.sort_by_key(|(key, _)| key.span().start);
    // Only what the file says is checked here, not the process's variables.
    let flags = flags.clone().mut_args(|flag| flag.env(None::<&'static str>));
    let (mut entries, mut problems) = (Vec::<Entry>::new(), Vec::new());
    for (key, value) in found {
        let (line, key) = (line(text, key.span()), key.get_ref().as_ref());
        match values(key, value.get_ref(), &flags) {
            Ok(values) => entries.push(Entry { key: key.to_owned(), line, values }),
            Err(problem) => problems.push(format!("line {line}: {problem}")),
        }
    }
    for Entry { key, line, .. } in &entries {
        let file = format!("{key}-file");
        if is_secret(key) && entries.iter().any(|other| other.key == file) {
            problems
                .push(format!("line {line}: {key} and {file} are both set; remove one of them"));
        }
    }
    if problems.is_empty() { Ok(entries) } else { Err(problems) }
}

/// Reads one value as its flag does.
fn values(key: &str, value: &DeValue<'_>, flags: &Command) -> Result<Vec<String>, String> {
    let flag = keys(flags).find(|(name, _)| *name == key).map(|(_, flag)| flag);
    let kind = match flag {
        Some(flag) => Kind::of(flag),
        None if Unflagged::find(key).is_some() => Kind::Text,
        None => return Err(unknown(key, flags)),
    };
    let values = kind.read(value).ok_or_else(|| {
        format!("{key} must be {}, but its type is {}", kind.words(), value.type_str())
    })?;
    match flag {
        Some(flag) => check(key, flag, &values, flags).map(|()| values),
        None => Ok(values),
    }
}

impl Kind {
    fn of(flag: &Arg) -> Self {
        let value = flag.get_value_parser().type_id();
        let numbers = [TypeId::of::<u32>(), TypeId::of::<u64>(), TypeId::of::<usize>()];
        if value == TypeId::of::<bool>() {
            Self::Boolean
        } else if durations::unit_of(flag).is_some() {
            Self::Duration
        } else if numbers.iter().any(|number| value == *number) {
            Self::Number
        } else if matches!(flag.get_action(), ArgAction::Append) {
            Self::List
        } else {
            Self::Text
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::Boolean => "true or false",
            Self::Number => "an unquoted integer",
            Self::Duration => "an unquoted integer, or a quoted duration such as \"30s\"",
            Self::Text => "a quoted string",
            Self::List => "a list of quoted strings",
        }
    }

    /// The values as a flag would have them; `None` if they are of another type.
    fn read(self, value: &DeValue<'_>) -> Option<Vec<String>> {
        let text = |value: &DeValue<'_>| value.as_str().map(str::to_owned);
        let number = |value: &DeValue<'_>| {
            let number = value.as_integer()?;
            Some(i128::from_str_radix(number.as_str(), number.radix()).ok()?.to_string())
        };
        // A list can have port numbers. The flag's own parser checks each value.
        let text_or_number = |value: &DeValue<'_>| text(value).or_else(|| number(value));
        let one = match (self, value) {
            (Self::List, DeValue::Array(values)) => {
                return values.iter().map(|value| text_or_number(value.get_ref())).collect();
            }
            (Self::Boolean, DeValue::Boolean(value)) => Some(value.to_string()),
            (Self::Number, _) => number(value),
            (Self::Text, _) => text(value),
            (Self::List | Self::Duration, _) => text_or_number(value),
            (Self::Boolean, _) => None,
        };
        Some(vec![one?])
    }
}

/// The flags, as a command line has them, that say what an entry says.
pub(super) fn words(key: &str, flag: &Arg, values: &[String]) -> Vec<String> {
    if matches!(flag.get_action(), ArgAction::SetTrue) {
        let set = values.iter().filter(|value| *value == "true");
        return set.map(|_| format!("--{key}")).collect();
    }
    values.iter().map(|value| format!("--{key}={value}")).collect()
}

/// The values of a flag as JSON has them; null if there is none.
pub(super) fn typed(flag: &Arg, values: Vec<String>) -> Value {
    let (kind, unit) = (Kind::of(flag), durations::unit_of(flag));
    let in_unit =
        |value: String| unit.and_then(|it| duration::in_unit(&value, it).ok()).unwrap_or(value);
    let mut values = values.into_iter().map(in_unit).map(|value| match kind {
        Kind::Boolean | Kind::Number | Kind::Duration => {
            serde_json::from_str(&value).unwrap_or(value.into())
        }
        Kind::Text | Kind::List => Value::from(value),
    });
    if kind == Kind::List { values.collect() } else { values.next().unwrap_or_default() }
}

/// Has the flag's own definition check its values.
fn check(key: &str, flag: &Arg, values: &[String], flags: &Command) -> Result<(), String> {
    let words = [vec!["turnpike".to_owned()], words(key, flag, values)].concat();
    let Err(error) = flags.clone().try_get_matches_from(words) else { return Ok(()) };
    // What one setting says of another is checked when all are known, with flags and variables.
    if matches!(error.kind(), ErrorKind::MissingRequiredArgument | ErrorKind::ArgumentConflict) {
        return Ok(());
    }
    let names = flag.get_value_names().unwrap_or_default();
    let shown = format!("'--{key} <{}>'", names.first().map_or("", |name| name.as_str()));
    let told = error.to_string().replace(&shown, key);
    let told = told.lines().map(str::trim).take_while(|line| !line.starts_with("For more"));
    let told = told.filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    Err(told.strip_prefix("error: ").unwrap_or(&told).to_owned())
}

fn unknown(key: &str, flags: &Command) -> String {
    let all = keys(flags).map(|(name, _)| name).chain(Unflagged::ALL.iter().map(|it| it.name));
    let asked = key.replace('_', "-").to_lowercase();
    let similar = all.map(|name| (strsim::jaro(&asked, name), name));
    let nearest = similar.max_by(|one, other| one.0.total_cmp(&other.0));
    match nearest.filter(|(similarity, _)| *similarity > SIMILAR) {
        Some((_, name)) => format!("unknown setting {key}; did you mean {name}?"),
        None => format!("unknown setting {key}; `turnpike config print` lists all settings"),
    }
}

/// What is wrong with a text that is not TOML, with the key of its line.
fn malformed(text: &str, error: &toml::de::Error, flags: &Command) -> String {
    let at = error.span().unwrap_or_default();
    let start = text[..at.start.min(text.len())].rfind('\n').map_or(0, |end| end + 1);
    let key = text[start..].lines().next().and_then(|line| line.split_once('='));
    // Only a setting's name is repeated: anything else may be a secret.
    let is_name =
        |key: &&str| keys(flags).any(|(name, _)| name == *key) || Unflagged::find(key).is_some();
    let key = key.map(|(key, _)| key.trim()).filter(is_name);
    let key = key.map(|key| format!("{key}: ")).unwrap_or_default();
    let message = error.message().lines().collect::<Vec<_>>().join(", ");
    format!("line {}: {key}{message}", line(text, at))
}

/// The number of the line that a part of a text begins in.
fn line(text: &str, part: Range<usize>) -> usize {
    1 + text.bytes().take(part.start).filter(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Args;

    use crate::serve;

    fn flags() -> Command {
        serve::Arguments::augment_args(Command::new("serve"))
    }

    #[test]
    fn values_are_as_flags_have_them() {
        for (text, key, expected) in [
            ("max-request-mib = 20", "max-request-mib", &["20"][..]),
            ("max-request-mib = 0x14\r\n", "max-request-mib", &["20"]),
            ("logs-days = 7", "logs-days", &["7"]),
            ("logs-days = '7'", "logs-days", &["7"]),
            ("bootstrap = false", "bootstrap", &["false"]),
            ("websocket-pings-count = false", "websocket-pings-count", &["false"]),
            ("gateway = '127.0.0.1:80'", "gateway", &["127.0.0.1:80"]),
            ("join = ['a:1', 'b:1']", "join", &["a:1", "b:1"]),
            ("join = 'a:1'", "join", &["a:1"]),
            ("functions-blocked-ports = 80", "functions-blocked-ports", &["80"]),
            ("functions-blocked-ports = [80, 81]", "functions-blocked-ports", &["80", "81"]),
            ("join = []", "join", &[]),
            // Whether functions are on is not known yet.
            ("functions-user = 'root'", "functions-user", &["root"]),
            ("join-token = 'x'", "join-token", &["x"]),
            ("admin-auth = 'off'", "admin-auth", &["off"]),
        ] {
            let values = expected.iter().map(|value| (*value).to_owned()).collect();
            let entry = Entry { key: key.to_owned(), line: 1, values };
            assert_eq!(entries(text, &flags()), Ok(vec![entry]), "{text}");
        }
    }

    #[test]
    fn problems_name_line_and_key() {
        for (text, expected) in [
            (
                "\nmax-reqest-mib = 1",
                "line 2: unknown setting max-reqest-mib; did you mean max-request-mib?",
            ),
            (
                "max_request_mib = 1",
                "line 1: unknown setting max_request_mib; did you mean max-request-mib?",
            ),
            (
                "[xyz]\na = 1",
                "line 1: unknown setting xyz; `turnpike config print` lists all settings",
            ),
            (
                "max-request-mib = '1'",
                "line 1: max-request-mib must be an unquoted integer, but its type is string",
            ),
            (
                "account = 123456789012",
                "line 1: account must be a quoted string, but its type is integer",
            ),
            (
                "max-request-mib = 0",
                "line 1: invalid value '0' for max-request-mib: 0 is not in 1..=1024",
            ),
            (
                "websocket-binary = 'x'",
                "line 1: invalid value 'x' for websocket-binary [possible values: refuse, base64]",
            ),
            ("workers = 1\n\nworkers = 2", "line 3: workers: duplicate key"),
            (
                "join-token = 'a'\njoin-token-file = 'b'",
                "line 1: join-token and join-token-file are both set; remove one of them",
            ),
        ] {
            assert_eq!(entries(text, &flags()), Err(vec![expected.to_owned()]), "{text}");
        }
        let unquoted = entries("region = us-east-1", &flags()).expect_err("refused");
        assert!(unquoted[0].starts_with("line 1: region: "), "{unquoted:?}");
        for text in ["cluster-secret: c2VjcmV0c2VjcmV0=", "cluster-secret = '\nc2VjcmV0c2VjcmV0="] {
            let told = entries(text, &flags()).expect_err("no TOML");
            assert!(!told.concat().contains("c2Vj"), "{told:?}");
        }
        let two = entries("a = 1\nb = 2", &flags()).expect_err("refused");
        assert_eq!(two.len(), 2);
    }
}
