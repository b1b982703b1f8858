//! `turnpike function-process`: the supervisor of one process of a function, which nodes start.

use std::process::ExitCode;

use clap::Args;

use turnpike_functions::User;
use turnpike_functions::supervisor::{self, Confinement};

/// Supervise one process of a function.
#[derive(Args)]
pub(super) struct Arguments {
    /// MB of memory that it may have.
    #[arg(long)]
    memory: u32,
    /// MB that a file of it may have.
    #[arg(long)]
    file: u32,
    /// UID:GID that it runs as.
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
