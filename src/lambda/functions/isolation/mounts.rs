//! Hides paths below `/tmp` with mounts, where the host allows a mount namespace.
//!
//! Landlock can't let a function create `/tmp/x` and also deny `/tmp/data`. With the hidden paths
//! covered by mounts, Landlock can allow all of `/tmp`. It also keeps the function from unmounting.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use rustix::process::{getegid, geteuid, umask};
use rustix::thread::UnshareFlags;
use sys_mount::{Mount, MountFlags};

use super::layout::{Access, Layout, entries};

/// Maximum number of entries that are mounted one by one to leave out a secret file.
const MAX_SIBLINGS: usize = 64;
/// The mode of a hidden directory: a process can pass through it, but can't list it.
const PASSAGE: u32 = 0o111;

/// An operation on a path. Operations on the same path run in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// Makes the original visible again inside a covered directory.
    Restore(Access),
    /// Turns a directory into a mount point, so that a function can't rename it.
    Pin,
    /// Covers a file with one that can't be opened.
    Mask,
    /// Covers a directory with an empty one that can't be listed.
    Hide,
    /// Covers a directory with an empty one of the same mode, for its entries to be restored.
    Rebuild,
}

/// Moves this process into a mount namespace that hides the layout's paths in temporary
/// directories, and removes those paths from the layout. The process must have one thread.
pub(super) fn cover(layout: &mut Layout) -> io::Result<()> {
    let mut all = BTreeSet::new();
    for directory in layout.affected_temporary() {
        if let Some(steps) = steps(layout, &directory) {
            all.extend(steps);
            layout.paths.retain(|path, _| !path.starts_with(&directory));
        }
    }
    if all.is_empty() {
        return Ok(());
    }
    enter_namespace()?;
    let previous = umask(Mode::empty());
    let result = run(&all);
    umask(previous);
    result
}

/// The steps for one temporary directory, or `None` if mounts can't protect its paths.
fn steps(layout: &Layout, temporary: &Path) -> Option<BTreeSet<(PathBuf, Step)>> {
    let mut steps = BTreeSet::new();
    for (path, access) in layout.below(temporary) {
        let ancestors = path.ancestors().skip(1).take_while(|ancestor| *ancestor != temporary);
        steps.extend(ancestors.map(|ancestor| (ancestor.to_owned(), Step::Pin)));
        let (parent, is_link) = (path.parent()?, path.is_symlink());
        if access != Access::Hidden {
            steps.insert((path.to_owned(), Step::Restore(access)));
        } else if !is_link && !path.is_file() {
            steps.insert((path.to_owned(), Step::Hide));
        } else if let Some(siblings) = siblings(layout, path).filter(|_| parent != temporary) {
            // A mask would vanish when the file is replaced by a rename.
            let restore = Step::Restore(layout.access(parent));
            steps.insert((parent.to_owned(), Step::Rebuild));
            steps.extend(siblings.into_iter().map(|sibling| (sibling, restore)));
        } else if is_link {
            return None;
        } else {
            steps.insert((path.to_owned(), Step::Mask));
        }
    }
    Some(steps)
}

/// The entries next to a hidden file that stay visible, or `None` if the file is to be masked.
fn siblings(layout: &Layout, file: &Path) -> Option<Vec<PathBuf>> {
    if layout.output.as_deref() == Some(file) {
        return None;
    }
    let all = entries(file.parent()?).map(|entry| entry.path());
    let visible = all.filter(|path| !layout.paths.contains_key(path) || path.is_symlink());
    Some(visible.take(MAX_SIBLINGS + 1).collect::<Vec<_>>()).filter(|it| it.len() <= MAX_SIBLINGS)
}

#[allow(deprecated, reason = "`unshare` is unsound only with the flag FILES")]
fn enter_namespace() -> io::Result<()> {
    let (uid, gid) = (geteuid(), getegid().as_raw());
    if uid.is_root() {
        rustix::thread::unshare(UnshareFlags::NEWNS)?;
    } else {
        rustix::thread::unshare(UnshareFlags::NEWUSER | UnshareFlags::NEWNS)?;
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("{0} {0} 1", uid.as_raw()))?;
        fs::write("/proc/self/gid_map", format!("{gid} {gid} 1"))?;
    }
    // The mounts that follow must not propagate to the host.
    let flags = MountFlags::from_bits_retain(libc::MS_SLAVE | libc::MS_REC);
    mount(Path::new("none"), Path::new("/"), flags, "")
}

fn run(steps: &BTreeSet<(PathBuf, Step)>) -> io::Result<()> {
    // The originals are opened first, because the steps make them unreachable.
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let open = |path: &PathBuf| rustix::fs::open(path, flags, Mode::empty()).ok().map(File::from);
    let originals: Vec<_> = steps.iter().map(|(path, _)| open(path)).collect();
    let mut covers = Vec::new();
    for ((path, step), original) in steps.iter().zip(originals) {
        let Some(original) = original else { continue };
        match step {
            Step::Restore(access) => match restore(&original, path, *access) {
                // Another process has removed the original in the meantime.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            },
            // The path is inside a covered directory.
            _ if !path.exists() => {}
            Step::Pin => mount(path, path, MountFlags::BIND | MountFlags::REC, "")?,
            Step::Mask => {
                mount(Path::new("/dev/null"), path, MountFlags::BIND, "")?;
                make_read_only(path, MountFlags::NODEV)?;
            }
            Step::Hide | Step::Rebuild => {
                let found = original.metadata()?;
                let mode = if *step == Step::Hide { PASSAGE } else { found.mode() & 0o777 };
                mount(Path::new("none"), path, MountFlags::empty(), &format!("mode={mode:o}"))?;
                // A user namespace has only one user, who then keeps the directory.
                let _ = chown(path, Some(found.uid()), Some(found.gid()));
                covers.push(path);
            }
        }
    }
    covers.into_iter().try_for_each(|path| make_read_only(path, MountFlags::empty()))
}

fn restore(original: &File, path: &Path, access: Access) -> io::Result<()> {
    let (found, mut directories) = (original.metadata()?, DirBuilder::new());
    directories.recursive(true).mode(PASSAGE);
    directories.create(if found.is_dir() { path } else { path.parent().unwrap_or(path) })?;
    if found.is_symlink() {
        let target = rustix::fs::readlinkat(original, "", Vec::new())?;
        return if path.is_symlink() { Ok(()) } else { symlink(&*target.to_string_lossy(), path) };
    }
    if !path.exists() {
        File::create_new(path)?;
    }
    let source = PathBuf::from(format!("/proc/self/fd/{}", original.as_raw_fd()));
    mount(&source, path, MountFlags::BIND | MountFlags::REC, "")?;
    if access == Access::Read { make_read_only(path, MountFlags::empty()) } else { Ok(()) }
}

fn make_read_only(path: &Path, more: MountFlags) -> io::Result<()> {
    // A user namespace must keep these flags. `statvfs` and `mount` use the same bits for them.
    let locked = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    let kept = MountFlags::from_bits_truncate(rustix::fs::statvfs(path)?.f_flag.bits()) & locked;
    let flags = MountFlags::REMOUNT | MountFlags::BIND | MountFlags::RDONLY;
    mount(Path::new("none"), path, flags | kept | more, "")
}

/// Calls `mount`. The file system type applies only to calls that create a file system.
fn mount(source: &Path, target: &Path, flags: MountFlags, options: &str) -> io::Result<()> {
    let mounted = Mount::builder().fstype("tmpfs").flags(flags).data(options).mount(source, target);
    mounted.map(drop).map_err(|error| {
        io::Error::new(error.kind(), format!("can't mount {}: {error}", target.display()))
    })
}
