//! The archives of functions and layers.

use serde::{Deserialize, Serialize};

/// A function's package.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Code {
    /// The SHA-256 in hexadecimal, which is also the ID of the blob.
    pub sha256: String,
    /// Size, in bytes.
    pub size: u64,
}

/// The archive that a layer's ARN stands for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Content {
    /// The ARN of a layer version. A supplied layer's ARN may contain wildcards.
    pub arn: String,
    /// The ZIP archive.
    pub code: Code,
    /// Total size of the archive's files, in bytes.
    pub unpacked: u64,
}
