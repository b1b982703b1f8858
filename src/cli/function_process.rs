//! `turnpike function-process`: the supervisor of one process of a function, which nodes start.

use std::process::ExitCode;

use clap::Args;

use turnpike_functions::User;
use turnpike_functions::supervisor::{self, Confinement};

/// Supervise a function process.
#[derive(Args)]
pub(super) struct Arguments {
    /// Memory limit, in MB.
    #[arg(long)]
    memory: u32,
    /// File size limit, in MB.
    #[arg(long)]
    file: u32,
    /// UID:GID to run the process as.
    #[arg(long, value_parser = User::find)]
    user: Option<User>,
}

pub(super) fn run(arguments: Arguments) -> ExitCode {
    supervisor::run(&Confinement {
        memory: arguments.memory,
        file: arguments.file,
        user: arguments.user.map(|user| (user.uid, user.gid)),
    })
}
