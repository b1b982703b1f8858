//! The confirmation of a change that can make callers' requests fail.

use std::io::{self, IsTerminal};

use clap::Args;

use crate::output;

/// Whether the operator has agreed in advance.
#[derive(Args)]
pub(super) struct Consent {
    /// Do not ask for confirmation if the change would make requests fail.
    #[arg(long)]
    yes: bool,
}

impl Consent {
    /// Prints a warning, and in a terminal asks whether to continue. A script always continues.
    pub(super) fn ask(&self, warning: Option<&str>) -> anyhow::Result<()> {
        let Some(warning) = warning else { return Ok(()) };
        output::mention(format!("warning: {warning}"));
        let asks = !self.yes && io::stdin().is_terminal() && io::stderr().is_terminal();
        anyhow::ensure!(!asks || output::confirm("Continue?")?, "canceled; nothing was changed");
        Ok(())
    }
}
