//! Tests that the generated parts of the manual, such as `docs/settings.md`, say what the code
//! says.

use std::fs;
use std::path::Path;

use clap::builder::StyledStr;
use clap::{Arg, Command, CommandFactory};

use turnpike_model::tags::{TAGS, Tag};
use turnpike_observe::metrics;

/// Everything below this line of a page is generated; what stands above is written by hand.
const MARK: &str = "<!-- generated from here on; see internals/contributing.md -->\n";

#[test]
fn the_page_of_settings_is_complete() {
    let mut page = String::new();
    settings("turnpike", &super::Command::command(), &mut page);
    compare("settings.md", &page);
}

#[test]
fn the_page_of_metrics_is_complete() {
    let mut page =
        "| metric | kind | labels | description |\n| --- | --- | --- | --- |\n".to_owned();
    for metric in metrics::ALL {
        let kind = format!("{:?}", metric.kind).to_lowercase();
        let labels: Vec<String> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
        let (name, labels, help) = (metric.name, labels.join(", "), cell(metric.help));
        page += &format!("| `{name}` | {kind} | {labels} | {help} |\n");
    }
    compare("metrics.md", &page);
}

#[test]
fn the_page_of_tags_is_complete() {
    let mut page = "| tag | resources | values | purpose |\n| --- | --- | --- | --- |\n".to_owned();
    for tag @ Tag { name, expected, purpose, section, .. } in TAGS {
        let (resources, values) = (tag.holders_in_words(), expected.replace('*', "`*`"));
        page += &format!("| [`{name}`]({section}) | {resources} | {values} | {purpose} |\n");
    }
    compare("tags.md", &page);
}

/// Compares the generated part of a page; rewrites it first where the environment asks for that.
fn compare(page: &str, generated: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(page);
    let text = fs::read_to_string(&path).expect("the page can be read");
    let (written, committed) = text.split_once(MARK).expect("the page has the mark");
    if std::env::var_os("TURNPIKE_WRITE_EXPECTED").is_some() {
        let page = format!("{written}{MARK}\n{}\n", generated.trim());
        fs::write(&path, page).expect("the page can be written");
        return;
    }
    assert!(
        committed.trim() == generated.trim(),
        "docs/{page} is out of date: `TURNPIKE_WRITE_EXPECTED=1 tests/cargo test -p turnpike-cli \
         manual` regenerates it"
    );
}

/// A section for each command below this one, with its arguments.
fn settings(name: &str, command: &Command, page: &mut String) {
    for command in command.get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = format!("{name} {}", command.get_name());
        let about = text(command.get_long_about().or_else(|| command.get_about()));
        *page += &format!("## {name}\n\n{about}\n\n");
        let serve = super::settings::flags();
        let is_setting =
            |argument: &&Arg| serve.get_arguments().any(|it| it.get_id() == argument.get_id());
        // What takes a node's settings without being a node has no list of its own.
        let is_list = command.get_name() == "serve"
            || !command.get_arguments().any(|argument| argument.get_id() == "config");
        if !is_list {
            *page += "This command accepts all flags of [`turnpike serve`](#turnpike-serve), \
                      plus the following:\n\n";
        }
        let arguments = command.get_arguments().filter(|argument| is_list || !is_setting(argument));
        *page += &tables(&arguments.collect::<Vec<_>>());
        settings(&name, command, page);
    }
}

/// A table for each heading of the help, in the order in which the help shows them.
fn tables(arguments: &[&Arg]) -> String {
    const HEAD: &str =
        "| flag or argument | variable | default | description |\n| --- | --- | --- | --- |\n";
    let mut groups: Vec<(Option<&str>, String)> = vec![(None, String::new())];
    for argument in arguments {
        let heading = argument.get_help_heading();
        match groups.iter().position(|(known, _)| *known == heading) {
            Some(index) => groups[index].1.push_str(&row(argument)),
            None => groups.push((heading, row(argument))),
        }
    }
    let mut tables = String::new();
    for (heading, rows) in groups.into_iter().filter(|(_, rows)| !rows.is_empty()) {
        let title = heading.map(|heading| format!("### {heading}\n\n")).unwrap_or_default();
        tables += &format!("{title}{HEAD}{rows}\n");
    }
    tables
}

fn row(argument: &Arg) -> String {
    let name = match (argument.get_long(), argument.get_value_names()) {
        (Some(long), _) => format!("--{long}"),
        (None, names) => names.unwrap_or_default().join(" "),
    };
    let variable = argument.get_env().unwrap_or_default().to_string_lossy();
    let default = argument.get_default_values().first().map(|value| value.to_string_lossy());
    let mut help = text(argument.get_long_help().or_else(|| argument.get_help()));
    for value in argument.get_possible_values() {
        if let Some(meaning) = value.get_help() {
            help = format!("{}. `{}`: {meaning}", help.trim_end_matches('.'), value.get_name());
        }
    }
    let code = |text: &str| if text.is_empty() { String::new() } else { format!("`{text}`") };
    let [name, variable, default] = [&*name, &*variable, &*default.unwrap_or_default()].map(code);
    format!("| {name} | {variable} | {default} | {} |\n", cell(&help))
}

fn text(help: Option<&StyledStr>) -> String {
    help.map(ToString::to_string).unwrap_or_default()
}

/// A text in one line, as a cell of a table has it.
fn cell(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|")
}
