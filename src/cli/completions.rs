//! `turnpike completions` and `turnpike man`: what shells and `man` know of the commands, from
//! their definitions.

use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Command, output};

/// Print a shell completion script.
#[derive(Args)]
pub(super) struct Completions {
    /// Shell to generate the script for.
    #[arg(value_enum)]
    shell: Shell,
}

/// Write man pages for all commands to a directory.
#[derive(Args)]
pub(super) struct Manual {
    /// Output directory. It is created if it does not exist.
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
            .with_context(|| format!("can't write man pages to {}", self.directory.display()))
    }
}
