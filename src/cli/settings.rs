//! Where a node's settings come from: a flag, else its variable, else the settings file, else the
//! default.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command};

use super::serve;
use super::settings_file::{self, SettingsFile};
use super::unflagged::Unflagged;

/// What the names of flags have behind the name of a secret, which they say the place of.
const SUFFIXES: [&str; 2] = ["-file", "-command"];

/// A command line, completed by what a settings file says.
pub(super) struct Completed {
    pub(super) words: Vec<OsString>,
    pub(super) file: Option<SettingsFile>,
}

/// The command that defines the settings.
pub(super) fn flags() -> Command {
    serve::Arguments::augment_args(Command::new("serve"))
}

/// Adds the flags to a command line that neither it nor a variable has, and the settings file does.
///
/// So clap checks all settings together, and a setting has one definition.
pub(super) fn complete(command: &Command, mut words: Vec<OsString>) -> anyhow::Result<Completed> {
    // What is wrong here is told when the completed command line is parsed.
    let seen = command.clone().ignore_errors(true).try_get_matches_from(&words);
    let Some((matches, depth)) = seen.as_ref().ok().and_then(|matches| node(matches, &words))
    else {
        return Ok(Completed { words, file: None });
    };
    let Some(path) = matches.get_one::<PathBuf>("config") else {
        return Ok(Completed { words, file: None });
    };
    let flags = flags();
    let mut file = SettingsFile::read(path, &flags)?;
    file.entries.retain(|entry| !is_given(matches, &flags, &entry.key));
    let in_file = |(key, flag)| Some(settings_file::words(key, flag, &file.find(key)?.values));
    let added = settings_file::keys(&flags).filter_map(in_file).flatten().map(OsString::from);
    words.splice(depth..depth, added.collect::<Vec<_>>());
    Ok(Completed { words, file: Some(file) })
}

/// Whether a flag or a variable gives a setting, which then takes precedence over the file.
fn is_given(matches: &ArgMatches, flags: &Command, key: &str) -> bool {
    let by_flag = |key: &str| {
        let flag = settings_file::keys(flags).find(|(name, _)| *name == key);
        let source = flag.and_then(|(_, flag)| matches.value_source(flag.get_id().as_str()));
        matches!(source, Some(ValueSource::CommandLine | ValueSource::EnvVariable))
    };
    // A secret is given by itself, by the name of its file, or by a command.
    let name = SUFFIXES.iter().find_map(|suffix| key.strip_suffix(suffix)).unwrap_or(key);
    by_flag(key)
        || Unflagged::find(name).is_some_and(|secret| {
            secret.read_variable().is_some()
                || SUFFIXES.iter().any(|suffix| by_flag(&format!("{name}{suffix}")))
        })
}

/// The matches of the command that takes a node's settings, if this is one, and the number of words
/// up to the command's name.
fn node<'a>(mut matches: &'a ArgMatches, words: &[OsString]) -> Option<(&'a ArgMatches, usize)> {
    let mut depth = 1;
    while let Some((name, inner)) = matches.subcommand() {
        depth += words.get(depth..)?.iter().position(|word| word == name)? + 1;
        matches = inner;
    }
    matches.try_contains_id("config").is_ok().then_some((matches, depth))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn completed(text: &str, words: &[&str]) -> Vec<String> {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("turnpike.toml");
        std::fs::write(&path, text).expect("written");
        let path = path.to_str().expect("a name").to_owned();
        let words = ["turnpike"].iter().chain(words).map(|word| word.replace("FILE", &path));
        let words = words.map(OsString::from).collect();
        let completed = complete(&crate::Command::command(), words).expect("a right file");
        let words = completed.words.into_iter().skip(1);
        words.map(|word| word.to_string_lossy().replace(&path, "FILE")).collect()
    }

    #[test]
    fn a_file_says_what_the_command_line_does_not() {
        for (text, words, expected) in [
            ("workers = 3", &["serve"][..], &["serve"][..]),
            (
                "workers = 3",
                &["serve", "--config", "FILE"],
                &["serve", "--workers=3", "--config", "FILE"],
            ),
            (
                "workers = 3",
                &["serve", "--config=FILE", "--workers", "2"],
                &["serve", "--config=FILE", "--workers", "2"],
            ),
            (
                "bootstrap = true\nlearner = false",
                &["serve", "--config=FILE"],
                &["serve", "--bootstrap", "--config=FILE"],
            ),
            // Which needs what is only checked when all is known.
            (
                "functions = 'on'",
                &["serve", "--functions-user=root", "--config=FILE"],
                &["serve", "--functions=on", "--functions-user=root", "--config=FILE"],
            ),
            (
                "workers = 3",
                &["config", "print", "--config=FILE"],
                &["config", "print", "--workers=3", "--config=FILE"],
            ),
        ] {
            assert_eq!(completed(text, words), expected, "{text} {words:?}");
        }
    }
}
