//! The locations of the AWS SDKs in the functions directory, where all functions find them.

use std::path::{Path, PathBuf};

/// The directory of the SDK for `python3`, and for interpreters that have none of their own.
pub const PYTHON: &str = "sdks/python";
/// The npm prefix of version 2 of the SDK for JavaScript, which is on the `NODE_PATH` of old
/// runtimes. Version 3 is in the functions directory itself, because ES modules search only the
/// ancestors of their own directory.
pub const JAVASCRIPT_V2: &str = "sdks/nodejs16";
/// The certificate authorities that functions trust instead of the system's, if the file exists.
pub const AUTHORITIES: &str = "sdks/authorities.pem";
/// The last major version of Node.js whose runtime includes version 2.
pub(super) const LAST_WITH_V2: u32 = 16;

/// The directory of the SDK for one version of Python, such as 3.9. New SDKs drop old versions.
pub fn of_python(functions: &Path, version: &str) -> PathBuf {
    functions.join(format!("{PYTHON}{version}"))
}

/// The commands on the `PATH` that functions may run with, such as `python3.9`, with their versions.
pub fn pythons() -> Vec<(String, String)> {
    super::runtimes::versioned_commands("python", "")
}
