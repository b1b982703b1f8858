//! Unpacked packages: each is fetched from the cluster's blob store and unpacked once, into a
//! directory named by its hash.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::io::Seek;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use turnpike_cluster::BlobId;

use super::archive;
use super::directory::{create_all, restrict};
use super::error::InvokeError;
use turnpike_catalog::Catalog;

/// The unpacked packages of a node.
pub(super) struct Packages {
    catalog: Catalog,
    directory: PathBuf,
    /// Locks of the packages that are being unpacked, so that each is unpacked once.
    unpacking: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

/// Whether other users than the owner may write to a file, or to anything in a directory.
fn is_shared(path: &Path) -> bool {
    let mut pending = vec![path.to_owned()];
    while let Some(path) = pending.pop() {
        let Ok(found) = fs::symlink_metadata(&path) else { continue };
        if !found.is_symlink() && found.permissions().mode() & 0o022 != 0 {
            return true;
        }
        if found.is_dir() {
            pending.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|it| it.path()));
        }
    }
    false
}

/// Lets the functions' user read a directory and those below it, whatever the node's umask is.
fn open_directories(root: &Path) -> std::io::Result<()> {
    let mut pending = vec![root.to_owned()];
    while let Some(directory) = pending.pop() {
        if fs::metadata(&directory)?.permissions().mode() & 0o055 != 0o055 {
            restrict(&directory, 0o755);
        }
        for entry in fs::read_dir(&directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                pending.push(entry.path());
            }
        }
    }
    Ok(())
}

impl Packages {
    pub(super) fn new(catalog: Catalog, directory: PathBuf) -> std::io::Result<Self> {
        // Directories of unpacking runs that were interrupted, and packages that functions could have
        // written to. Those are unpacked again when they are needed.
        for entry in fs::read_dir(&directory)?.flatten() {
            if entry.file_name().to_string_lossy().ends_with(".part")
                || entry.path().is_dir() && is_shared(&entry.path())
            {
                fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(Self { catalog, directory, unpacking: Mutex::default() })
    }

    /// Returns the directory of a package, fetching and unpacking it if necessary.
    pub(super) async fn get(&self, sha256: &str) -> Result<PathBuf, InvokeError> {
        let place = self.directory.join(sha256);
        if place.is_dir() {
            return Ok(place);
        }
        let turn = Arc::clone(self.unpacking.lock().entry(sha256.to_owned()).or_default());
        let _turn = turn.lock().await;
        let unpacked = if place.is_dir() { Ok(()) } else { self.fetch(sha256, &place).await };
        self.unpacking.lock().remove(sha256);
        unpacked.map(|()| place)
    }

    async fn fetch(&self, sha256: &str, place: &Path) -> Result<(), InvokeError> {
        let failed = |why: &dyn std::fmt::Display| {
            tracing::error!(sha256, %why, "failed to fetch a function's package");
            InvokeError::service(format!(
                "The function's package is not available on this node: {why}. If no node has it, \
                 upload the code again."
            ))
        };
        let id: BlobId = sha256.parse().map_err(|error| failed(&error))?;
        let mut blob = self.catalog.blob(id).await.map_err(|error| failed(&error))?;
        let part = self.directory.join(format!("{sha256}.part"));
        let place = place.to_owned();
        let work = tokio::task::spawn_blocking(move || {
            if part.exists() {
                fs::remove_dir_all(&part)?;
            }
            create_all(&part)?;
            // A ZIP archive needs random access, so the blob is copied into a file.
            let size = blob.size();
            let mut file = tempfile_in(&part)?;
            std::io::copy(&mut blob, &mut file)?;
            file.rewind()?;
            archive::unpack(file, size, &part)?;
            open_directories(&part)?;
            let bootstrap = part.join("bootstrap");
            if let Ok(found) = fs::metadata(&bootstrap) {
                let mode = found.permissions().mode() | 0o555;
                fs::set_permissions(&bootstrap, fs::Permissions::from_mode(mode))?;
            }
            fs::rename(&part, &place)?;
            Ok::<_, archive::Error>(())
        });
        match work.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(failed(&error)),
            Err(error) => Err(failed(&error)),
        }
    }

    /// Removes packages that are neither stored in the cluster nor in use.
    pub(super) fn remove_unused(&self, in_use: &HashSet<String>) {
        let stored: HashSet<String> =
            self.catalog.blobs().iter().map(ToString::to_string).collect();
        for entry in fs::read_dir(&self.directory).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_package = name.parse::<BlobId>().is_ok();
            let is_needed = stored.contains(&name) || in_use.contains(&name);
            if is_package
                && !is_needed
                && let Err(error) = fs::remove_dir_all(entry.path())
            {
                tracing::warn!(%error, "failed to remove a function's package");
            }
        }
    }
}

/// A file that disappears when it is closed.
fn tempfile_in(directory: &Path) -> std::io::Result<fs::File> {
    let path = directory.join(".package");
    let file =
        fs::OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}
