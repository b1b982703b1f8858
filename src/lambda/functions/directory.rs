//! The directory in which a node keeps packages, runtime clients and the functions' own directories.
//!
//! Modes are set explicitly. They must not depend on the node's umask or on the release that created
//! an entry: a node that runs as root writes here, and the functions' user must not.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::settings::User;

/// The subdirectory with unpacked packages.
pub(super) const CODE: &str = "code";
/// The subdirectory with the runtime interface clients.
pub(super) const RUNTIME: &str = "runtime";
/// The subdirectory with one directory for each environment.
pub(super) const RUN: &str = "run";

/// Creates the directory and its subdirectories, and locks it against other nodes. Returns its
/// absolute path, because programs run in other directories, and the lock.
pub(super) fn prepare(path: &Path, user: Option<User>) -> io::Result<(PathBuf, File)> {
    create_all(path)?;
    let path = path.canonicalize()?;
    if let Some(user) = user {
        check_user(user, &path)?;
    }
    let mut options = File::options();
    options.create(true).truncate(true).write(true).mode(0o600);
    let lock = options.open(path.join("lock"))?;
    lock.try_lock()
        .map_err(|_| io::Error::other("another node is using this directory for its functions"))?;
    restrict(&path.join("lock"), 0o600);
    if let Err(error) = fs::remove_dir_all(path.join(RUN))
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    // The functions' user may enter the subdirectories, but not list them.
    let mode = if user.is_some() { 0o711 } else { 0o700 };
    for name in [CODE, RUNTIME, RUN] {
        create_all(&path.join(name))?;
        restrict(&path.join(name), mode);
    }
    end_package_scope(&path)?;
    Ok((path, lock))
}

/// Creates an empty `package.json`, unless npm has written one. Node.js takes the module type from
/// the nearest such file, which could otherwise be that of a project around the data directory.
fn end_package_scope(directory: &Path) -> io::Result<()> {
    let path = directory.join("package.json");
    if path.symlink_metadata().is_ok_and(|found| found.len() > 0) {
        return Ok(());
    }
    let mut options = File::options();
    options.create(true).truncate(true).write(true).mode(0o644);
    options.open(&path)?.write_all(b"{}\n")?;
    restrict(&path, 0o644);
    Ok(())
}

/// Creates a directory and its parents, writable by their owner only.
pub(super) fn create_all(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o755).create(path)
}

/// Sets a mode. A failure is not fatal: a volume may have another owner, or no file modes at all.
pub(super) fn restrict(path: &Path, mode: u32) {
    if let Err(error) = fs::set_permissions(path, Permissions::from_mode(mode)) {
        tracing::warn!(%error, path = %path.display(), "failed to set the mode to {mode:o}");
    }
}

/// Checks that functions can run as the configured user.
fn check_user(user: User, directory: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Err(io::Error::other("the node must run as root to run functions as another user"));
    }
    match user.first_inaccessible(directory)? {
        Some(place) => {
            let place = place.display();
            let why = format!(
                "the user that runs functions can't access {place}; run chmod o+x on that \
                 directory, or choose another one"
            );
            Err(io::Error::other(why))
        }
        None => Ok(()),
    }
}
