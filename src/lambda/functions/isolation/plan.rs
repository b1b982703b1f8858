//! Applies the isolation inside a supervisor.
//!
//! Landlock, seccomp and capabilities apply to one thread and to the processes that it starts. So a
//! short-lived thread restricts itself and starts the function. The supervisor stays outside, and
//! no further `exec` is needed.

use std::io;

use landlock::RulesetCreated;
use rustix::thread::{CapabilitySet, capabilities, gettid, set_capabilities};
use serde::{Deserialize, Serialize};

use super::layout::Layout;
use super::support::{LANDLOCK_SIGNALS, LANDLOCK_TRUNCATION, Support};
use super::{mounts, rules, system_calls};

/// The capabilities that a function keeps if it runs as root: those for files, users and low ports.
/// Several others, such as `CAP_SYS_ADMIN`, can read other processes despite Landlock.
const KEPT: CapabilitySet = CapabilitySet::CHOWN
    .union(CapabilitySet::DAC_OVERRIDE)
    .union(CapabilitySet::DAC_READ_SEARCH)
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::FSETID)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::NET_BIND_SERVICE);

/// The first line that a supervisor reads. It contains nothing that a function's author controls.
#[derive(Default, Serialize, Deserialize)]
pub(crate) enum Plan {
    /// Run the function without isolation.
    #[default]
    Unconfined,
    /// Run the function with these restrictions. A feature in `support` that fails is an error.
    Confined { layout: Layout, support: Support, blocked_ports: Vec<u16> },
    /// Try the kernel's features, print a [`Support`] and exit.
    Probe { layout: Layout, tries_mounts: bool },
}

/// Restrictions that are ready to be applied to a thread.
pub(crate) struct Restrictions {
    ruleset: Option<RulesetCreated>,
    support: Support,
    blocks_ports: bool,
}

impl Restrictions {
    /// Prepares the restrictions. The process must have one thread and still be the node's user.
    pub(crate) fn prepare(plan: Plan) -> io::Result<Option<Self>> {
        let Plan::Confined { mut layout, support, blocked_ports } = plan else { return Ok(None) };
        if support.mounts {
            mounts::cover(&mut layout)?;
        }
        let ruleset = (support.landlock > 0).then(|| rules::create(&layout, &blocked_ports));
        let ruleset = ruleset.transpose().map_err(io::Error::other)?;
        Ok(Some(Self { ruleset, support, blocks_ports: !blocked_ports.is_empty() }))
    }

    /// Calls `spawn` on a restricted thread. The processes that it starts share one sandbox.
    pub(crate) fn run<T: Send>(
        self,
        spawn: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new();
            let thread = thread.spawn_scoped(scope, || self.enforce().and_then(|()| spawn()))?;
            thread.join().unwrap_or_else(|_| Err(io::Error::other("the thread panicked")))
        })
    }

    fn enforce(self) -> io::Result<()> {
        // Without this flag, `exec` would give root all capabilities again.
        rustix::thread::set_no_new_privs(true)?;
        let mut sets = capabilities(None)?;
        if !KEPT.contains(sets.permitted) {
            sets.effective &= KEPT;
            sets.permitted &= KEPT;
            sets.inheritable &= KEPT;
            set_capabilities(None, sets)?;
        }
        self.ruleset.map(rules::enforce).transpose()?;
        if !self.support.seccomp {
            return Ok(());
        }
        // This thread is inside the sandbox until it exits, so Landlock does not protect it.
        let mut protected = vec![gettid().as_raw_pid(), std::process::id().cast_signed()];
        if self.support.landlock < LANDLOCK_SIGNALS {
            protected.extend([std::os::unix::process::parent_id().cast_signed(), -1]);
        }
        system_calls::enforce(&system_calls::Options {
            protected,
            denies_truncation: (1..LANDLOCK_TRUNCATION).contains(&self.support.landlock),
            denies_fast_open: self.blocks_ports,
        })
    }
}

/// Restricts this process with each feature, and reports which features work.
pub(crate) fn probe(mut layout: Layout, tries_mounts: bool) -> Support {
    let affected = layout.affected_temporary();
    let mounts = tries_mounts && mounts::cover(&mut layout).is_ok();
    let frozen = if mounts { layout.affected_temporary() } else { affected };
    let ruleset = rules::create(&layout, &[]).ok();
    let landlock = ruleset.and_then(|ruleset| rules::enforce(ruleset).ok()).unwrap_or_default();
    let options = system_calls::Options {
        protected: Vec::new(),
        denies_truncation: false,
        denies_fast_open: false,
    };
    let seccomp = system_calls::enforce(&options).is_ok();
    let frozen = if landlock > 0 { frozen } else { Vec::new() };
    Support { landlock, seccomp, peers: false, mounts, frozen }
}
