//! Translates a layout into Landlock rules.
//!
//! Landlock has only allow rules, and a rule for a directory applies to everything below it. So a
//! directory with a hidden path below it gets no rule. Each of its other entries gets one instead.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use landlock::{
    ABI, Access as _, AccessFs, AccessNet, BitFlags, LandlockStatus, NetPort, PathBeneath, Ruleset,
    RulesetAttr, RulesetCreated, RulesetCreatedAttr, RulesetError, RulesetStatus, Scope,
};
use rustix::fs::{Mode, OFlags};

use super::layout::{Access, Layout, entries};

/// The newest Landlock version whose file rights are handled. The crate leaves out the rights that
/// the running kernel lacks.
const NEWEST: ABI = ABI::V9;

fn rights(access: Access) -> BitFlags<AccessFs> {
    match access {
        Access::Hidden => BitFlags::EMPTY,
        Access::Read => AccessFs::from_read(NEWEST),
        Access::Full => AccessFs::from_all(NEWEST),
    }
}

/// Creates the ruleset of an environment.
pub(super) fn create(
    layout: &Layout,
    blocked_ports: &[u16],
) -> Result<RulesetCreated, RulesetError> {
    let mut ruleset =
        Ruleset::default().handle_access(rights(Access::Full))?.scope(Scope::Signal)?;
    if !blocked_ports.is_empty() {
        ruleset = ruleset.handle_access(AccessNet::ConnectTcp)?;
    }
    let mut ruleset = ruleset.create()?;
    if !blocked_ports.is_empty() {
        for port in (0..=u16::MAX).filter(|port| !blocked_ports.contains(port)) {
            ruleset = ruleset.add_rule(NetPort::new(port, AccessNet::ConnectTcp))?;
        }
    }
    let hidden = layout.paths.iter().filter(|(_, access)| **access == Access::Hidden);
    let guarded = hidden.flat_map(|(path, _)| path.ancestors()).collect::<HashSet<_>>();
    let guarded = guarded.into_iter().filter_map(identity).collect();
    let mut builder = Builder { layout, guarded, ruleset };
    for (path, access) in layout.paths.iter().filter(|(_, access)| **access != Access::Hidden) {
        builder.allow(path, *access);
    }
    Ok(builder.ruleset)
}

/// Restricts the calling thread. Returns the kernel's Landlock version.
pub(super) fn enforce(ruleset: RulesetCreated) -> io::Result<u8> {
    let status = ruleset.restrict_self().map_err(io::Error::other)?;
    match status.landlock {
        LandlockStatus::Available { effective_abi, .. }
            if status.ruleset != RulesetStatus::NotEnforced =>
        {
            Ok(effective_abi as u8)
        }
        _ => Err(io::Error::other("Landlock is not available")),
    }
}

/// The device and inode of a path.
fn identity(path: &Path) -> Option<(u64, u64)> {
    fs::symlink_metadata(path).ok().map(|found| (found.dev(), found.ino()))
}

struct Builder<'a> {
    layout: &'a Layout,
    /// The hidden inodes and their ancestors. A rule for a hard link or bind mount of one of them
    /// would apply to the original too.
    guarded: HashSet<(u64, u64)>,
    ruleset: RulesetCreated,
}

impl Builder<'_> {
    /// Allows a path, except for the paths below it that have less access.
    fn allow(&mut self, path: &Path, access: Access) {
        let layout = self.layout;
        let less: Vec<_> = layout.below(path).filter(|(_, below)| *below < access).collect();
        let Some(least) = less.iter().map(|(_, access)| *access).min() else {
            return self.add(path, rights(access), true);
        };
        // The name of a secret file is not a secret, but the names in a hidden directory are.
        let is_file = |path: &Path| fs::symlink_metadata(path).is_ok_and(|found| !found.is_dir());
        if least == Access::Read {
            self.add(path, rights(least), false);
        } else if less.iter().all(|(path, access)| *access == Access::Read || is_file(path)) {
            self.add(path, AccessFs::ReadDir.into(), false);
        }
        for entry in entries(path).map(|entry| entry.path()) {
            if !layout.paths.contains_key(&entry) {
                self.allow(&entry, access);
            }
        }
    }

    /// Adds a rule. An entry that has vanished or can't have a rule stays denied.
    fn add(&mut self, path: &Path, rights: BitFlags<AccessFs>, may_be_alias: bool) {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let Ok(file) = rustix::fs::open(path, flags, Mode::empty()).map(fs::File::from) else {
            return;
        };
        let Ok(found) = file.metadata() else { return };
        let is_alias = may_be_alias && self.guarded.contains(&(found.dev(), found.ino()));
        // The kernel checks the target of a link, not the link.
        if !found.is_symlink() && !is_alias {
            let _ = (&mut self.ruleset).add_rule(PathBeneath::new(file, rights));
        }
    }
}
