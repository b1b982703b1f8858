//! A node's identity. It is stored beside the engine, because losing or confusing it could let a
//! node vote twice.

use std::io::{self, Read, Write};

use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::disk::{self, Disk};
use crate::secret::Secret;

const IDENTITY: &str = "identity";
pub(crate) const SECRET: &str = "cluster.secret";

/// A node's identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// The node's id; 0 until it is allotted one.
    pub(crate) node: NodeId,
    /// The cluster's id; 0 until the cluster has admitted the node.
    pub(crate) cluster: u128,
    /// A random number that distinguishes two machines that claim the same node id.
    pub(crate) instance: u128,
    pub(crate) learner: bool,
    /// Whether bootstrap or joining was completed. Until then a restart resumes it.
    pub(crate) member: bool,
    /// Whether the cluster has removed the node.
    pub(crate) removed: bool,
}

impl Identity {
    /// The identity of a new node, before it has an id.
    pub(crate) fn anew(learner: bool) -> Self {
        Self {
            node: 0,
            cluster: 0,
            instance: rand::random(),
            learner,
            member: false,
            removed: false,
        }
    }

    /// The identity stored on this disk; `None` on an empty one.
    pub(crate) fn read(disk: &dyn Disk) -> io::Result<Option<Self>> {
        disk::read(disk, IDENTITY)
    }

    pub(crate) fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        disk::write(disk, IDENTITY, self)
    }
}

/// The secret stored on this disk, if it was generated here or received for a join token.
pub(crate) fn secret(disk: &dyn Disk) -> io::Result<Option<Secret>> {
    let Some(mut file) = disk.open(SECRET)? else { return Ok(None) };
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Secret::new(bytes).map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Generates a secret and stores it.
pub(crate) fn make_secret(disk: &dyn Disk) -> io::Result<Secret> {
    let text: String =
        rand::random::<[u8; 32]>().iter().map(|byte| format!("{byte:02x}")).collect();
    let secret =
        Secret::new(text).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    keep_secret(disk, &secret)?;
    Ok(secret)
}

/// Stores a secret for the next start. Like all files here it is readable by its owner only.
pub(crate) fn keep_secret(disk: &dyn Disk, secret: &Secret) -> io::Result<()> {
    let mut file = disk.create(SECRET)?;
    file.write_all(secret.bytes())?;
    disk.persist(file)
}
