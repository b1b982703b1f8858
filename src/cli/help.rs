//! Makes the help easy to scan: commands are grouped by task, and `serve -h` has the usual flags.

use std::fmt::Write;

use clap::Command;

/// A heading of the help, and its commands.
struct Group {
    title: &'static str,
    commands: &'static [&'static str],
}

const GROUPS: [Group; 8] = [
    Group { title: "Get started", commands: &["quickstart", "env"] },
    Group {
        title: "Publish APIs",
        commands: &["apply", "diff", "delete", "import", "apis", "backends", "functions", "docs"],
    },
    Group { title: "Sell access", commands: &["keys", "usage", "portal"] },
    Group { title: "Roll out changes", commands: &["canary", "deployments", "rollback"] },
    Group {
        title: "Find out what is wrong",
        commands: &[
            "status",
            "failures",
            "explain",
            "logs",
            "top",
            "counted",
            "connections",
            "audit",
        ],
    },
    Group {
        title: "Run a cluster",
        commands: &["serve", "config", "doctor", "cluster", "users", "upgrade"],
    },
    Group { title: "Move APIs", commands: &["migrate", "export", "convert"] },
    Group { title: "Tools", commands: &["template", "completions", "man"] },
];

/// The flags of `serve` that most operators need.
const USUAL_FLAGS: [&str; 12] = [
    "config",
    "data",
    "gateway",
    "admin",
    "cluster",
    "public-url",
    "tls-gateway",
    "tls-certificates",
    "bootstrap",
    "join",
    "advertise",
    "cluster-secret-file",
];

/// Arranges the help of the root command. Clap has no headings for commands, so a template lists them.
pub(super) fn arranged(root: Command) -> Command {
    let styles = root.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for Group { title, commands } in &GROUPS {
        let _ = writeln!(template, "\n{header}{title}:{header:#}");
        for command in commands.iter().filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{:<11}{literal:#}  {about}", command.get_name());
        }
    }
    let _ = write!(
        template,
        "  {literal}help{literal:#}         Print this message, or the help of a command\n\n\
         {header}Options:{header:#}\n{{options}}"
    );
    root.help_template(template).mut_subcommand("serve", |serve| {
        let all = serve.get_arguments().count();
        let serve = serve.mut_args(|flag| {
            let is_usual = flag.get_long().is_some_and(|name| USUAL_FLAGS.contains(&name));
            flag.hide_short_help(!is_usual)
        });
        serve
            .after_help(format!(
                "These are the usual flags. `turnpike serve --help` shows all {all}."
            ))
            .after_long_help("Durations accept a unit, such as 500ms, 30s, 2m, 1h or 7d.")
    })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_command_is_in_one_group_and_fits_a_line() {
        let root = crate::Command::command();
        let mut grouped: Vec<_> = GROUPS.iter().flat_map(|it| it.commands).copied().collect();
        let visible = || root.get_subcommands().filter(|it| !it.is_hide_set());
        let mut names: Vec<_> = visible().map(Command::get_name).collect();
        grouped.sort_unstable();
        names.sort_unstable();
        assert_eq!(grouped, names);
        for command in visible() {
            let about = command.get_about().expect("a summary").to_string();
            assert!(about.len() <= 80, "{about}");
        }
    }

    #[test]
    fn only_the_long_help_of_serve_has_all_flags() {
        let mut root = arranged(crate::Command::command());
        let serve = root.find_subcommand_mut("serve").expect("the command");
        let flags = |help: String| help.lines().filter(|it| it.starts_with("      --")).count();
        let all = serve.get_arguments().count();
        assert_eq!(flags(serve.render_help().to_string()), USUAL_FLAGS.len());
        assert_eq!(flags(serve.render_long_help().to_string()), all);
    }
}
