//! `turnpike completions` and `turnpike man`: what shells and `man` know of the commands, from
//! their definitions.

use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Command, output};

/// Print the completions of a shell.
#[derive(Args)]
pub(super) struct Completions {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

/// Write the manual pages of all commands into a directory.
#[derive(Args)]
pub(super) struct Manual {
    /// The directory; it is made if it does not exist.
    directory: PathBuf,
}

impl Completions {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Command::command(), "turnpike", &mut script);
        output::document(&String::from_utf8(script)?);
        Ok(())
    }
}

impl Manual {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.directory)
            .and_then(|()| clap_mangen::generate_to(Command::command(), &self.directory))
            .with_context(|| format!("can't write pages into {}", self.directory.display()))
    }
}
