//! Repair of a data directory whose store is damaged: the store is moved aside and the node's
//! identity is discarded.
//!
//! A member that has lost part of its log or its vote must never take part again under its old id:
//! it could vote twice, or acknowledge something else in place of what is committed already. It
//! rejoins as a new learner, with a new id and no data.

use std::io;
use std::path::{Path, PathBuf};

use crate::NodeId;
use crate::disk::{self, Directory, Disk};
use crate::identity::{self, Identity};

/// File that marks a directory as repaired, so that repeating a bootstrap command does not start a
/// new cluster in it.
const MARKER_FILE: &str = "repaired";
/// The files of a node. The store comes first and the identity late: until a repair has moved them
/// all, a start still finds the store damaged.
pub(crate) fn files() -> Vec<&'static str> {
    [&disk::STORES[..], &["snapshot", "vote", "identity", "reach"]].concat()
}

/// The result of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repaired {
    /// Where the damaged store was moved.
    pub aside: PathBuf,
    /// The id of the node that was discarded, if it could still be read.
    pub node: Option<NodeId>,
    /// Whether the directory still holds the cluster's secret.
    pub has_secret: bool,
}

/// A repair failed.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The directory can't be used; another process may be using it.
    #[error("can't repair the data directory {}", path.display())]
    Directory {
        /// The data directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The directory holds no node.
    #[error("{} contains no node data", path.display())]
    NoNode {
        /// The data directory.
        path: PathBuf,
    },
}

/// Moves the store in a data directory aside and discards the node's identity, so that the next
/// start can join as a new node. The cluster's secret stays.
pub fn repair(data: &Path) -> Result<Repaired, RepairError> {
    let failed = |source| RepairError::Directory { path: data.to_owned(), source };
    // Checked first, because opening a directory creates it.
    if !files().iter().any(|name| data.join(name).exists()) {
        return Err(RepairError::NoNode { path: data.to_owned() });
    }
    let directory = Directory::open(data).map_err(failed)?;
    // The identity itself may be damaged.
    let identity = Identity::read(&directory).ok().flatten();
    let node = identity.map(|identity| identity.node).filter(|node| *node != 0);
    disk::write(&directory, MARKER_FILE, &node).map_err(failed)?;
    let aside = directory.set_aside(&files()).map_err(failed)?;
    let has_secret = matches!(identity::secret(&directory), Ok(Some(_)));
    Ok(Repaired { aside: data.join(aside), node, has_secret })
}

/// Whether a directory was repaired.
pub(crate) fn was_made(disk: &dyn Disk) -> io::Result<bool> {
    Ok(disk.open(MARKER_FILE)?.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(data: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(data).expect("a directory");
        let mut names: Vec<_> = entries
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn the_damaged_store_is_moved_aside_and_the_secret_stays() {
        let data = tempfile::tempdir().expect("a directory");
        let path = data.path();
        {
            let directory = Directory::open(path).expect("free");
            Identity { node: 7, member: true, ..Identity::anew(false) }
                .write(&directory)
                .expect("written");
            identity::make_secret(&directory).expect("made");
            disk::write(&directory, "vote", &1_u64).expect("written");
            directory.engine().expect("an engine");
            assert!(repair(path).is_err(), "it is in use");
        }
        let repaired = repair(path).expect("repaired");
        assert_eq!(
            repaired,
            Repaired { aside: path.join("damaged-1"), node: Some(7), has_secret: true }
        );
        assert_eq!(holds(path), ["cluster.secret", "damaged-1", "lock", "repaired"]);
        assert_eq!(holds(&path.join("damaged-1")), ["identity", "store", "vote"]);
        assert!(was_made(&Directory::open(path).expect("free")).expect("read"));
        assert!(matches!(repair(path), Err(RepairError::NoNode { .. })), "there is nothing more");
    }

    #[test]
    fn a_second_repair_keeps_what_the_first_has_moved_and_an_unreadable_identity_does_not_matter() {
        let data = tempfile::tempdir().expect("a directory");
        for count in ["damaged-1", "damaged-2"] {
            std::fs::write(data.path().join("identity"), "nonsense").expect("written");
            let repaired = repair(data.path()).expect("repaired");
            assert_eq!(repaired.aside, data.path().join(count));
            assert_eq!(repaired.node, None);
        }
    }

    #[test]
    fn where_there_is_no_node_nothing_is_made() {
        let data = tempfile::tempdir().expect("a directory");
        let nowhere = data.path().join("nowhere");
        assert!(matches!(repair(&nowhere), Err(RepairError::NoNode { .. })));
        assert!(!nowhere.exists());
    }
}
