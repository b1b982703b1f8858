//! `turnpike config`: the settings of a node, and where each comes from.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Subcommand};
use serde_json::{Value, json};

use super::output::{self, Output};
use super::secrets::{Place, Secrets};
use super::settings_file::{self, SettingsFile};
use super::unflagged::Unflagged;
use super::{serve, settings};
use turnpike_model::json::written;

/// What is shown of a secret.
const MASK: &str = "********";

/// Inspect a node's settings.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Sub,
}

#[derive(Subcommand)]
enum Sub {
    /// Print the effective settings of `turnpike serve` and their sources, with secrets masked.
    Print {
        #[command(flatten)]
        serve: Box<serve::Arguments>,
        /// Output format.
        #[arg(long, value_enum, default_value_t = Output::Table)]
        output: Output,
    },
}

/// One setting that is in force.
struct Setting {
    name: String,
    /// None if it is not set.
    value: Value,
    /// The kind of place that it comes from.
    source: &'static str,
    /// The flag, the variable, or the file with the line.
    place: Option<String>,
}

/// Prints the settings; `matches` are those of the whole command line.
pub(super) fn run(
    arguments: &Arguments,
    matches: &ArgMatches,
    file: Option<&SettingsFile>,
) -> anyhow::Result<()> {
    let Sub::Print { serve, output } = &arguments.command;
    let mut matches = matches;
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    if let Some(warning) = file.and_then(SettingsFile::warning) {
        output::mention(format!("turnpike: {warning}"));
    }
    let mut settings = flagged(matches, file);
    settings.extend(unflagged(&serve.secrets(file), file)?);
    let members: Vec<Value> = settings.iter().map(Setting::members).collect();
    let rows: Vec<Vec<String>> = settings.iter().map(Setting::row).collect();
    let table = output::table(&["SETTING", "VALUE", "SOURCE"], &rows);
    output.print(&json!({ "settings": members }), table)
}

/// The settings that are flags.
fn flagged(matches: &ArgMatches, file: Option<&SettingsFile>) -> Vec<Setting> {
    let flags = settings::flags();
    let all = flags.get_arguments().filter_map(|flag| Some((flag.get_long()?, flag)));
    let setting = |(name, flag): (&str, &clap::Arg)| {
        let id = flag.get_id().as_str();
        let in_file = file.and_then(|file| file.place(name));
        let (source, place) = match matches.value_source(id) {
            // Its values were added to the command line.
            _ if in_file.is_some() => ("file", in_file),
            Some(ValueSource::CommandLine) => ("flag", Some(format!("--{name}"))),
            Some(ValueSource::EnvVariable) => {
                ("variable", flag.get_env().map(|name| name.to_string_lossy().into_owned()))
            }
            _ => ("default", None),
        };
        let raw = matches.get_raw(id).into_iter().flatten();
        let values: Vec<String> = raw.map(|value| value.to_string_lossy().into_owned()).collect();
        Setting { name: name.to_owned(), value: settings_file::typed(flag, values), source, place }
    };
    all.map(setting).collect()
}

/// The settings that have no flag.
fn unflagged(secrets: &Secrets, file: Option<&SettingsFile>) -> anyhow::Result<Vec<Setting>> {
    let setting = |setting: &Unflagged| {
        let shown = |text: Option<&String>| match setting.is_secret {
            true => Value::from(MASK),
            false => json!(text),
        };
        let (value, source, place) = match secrets.place(setting)? {
            Place::Variable(text) => (shown(Some(&text)), "variable", Some(setting.variable())),
            Place::File(path) => (shown(None), "file", Some(path.display().to_string())),
            Place::Settings(entry) => {
                let place = file.and_then(|file| file.place(setting.name));
                (shown(entry.values.first()), "file", place)
            }
            Place::Nowhere => (json!(setting.default), "default", None),
        };
        Ok(Setting { name: setting.name.to_owned(), value, source, place })
    };
    Unflagged::ALL.iter().map(setting).collect()
}

impl Setting {
    fn members(&self) -> Value {
        json!({"name": self.name, "value": self.value, "source": self.source, "place": self.place})
    }

    fn row(&self) -> Vec<String> {
        let value = match &self.value {
            Value::Null => "-".to_owned(),
            Value::Array(values) => values.iter().map(written).collect::<Vec<_>>().join(","),
            value => written(value),
        };
        let source = match &self.place {
            Some(place) => format!("{} {place}", self.source),
            None => self.source.to_owned(),
        };
        vec![self.name.clone(), value, source]
    }
}
