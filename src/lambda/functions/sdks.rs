//! The locations of the AWS SDKs in the functions directory, where all functions find them.

/// The directory of the SDK for Python, which is on `PYTHONPATH`.
pub const PYTHON: &str = "sdks/python";
/// The npm prefix of version 2 of the SDK for JavaScript, which is on the `NODE_PATH` of old
/// runtimes. Version 3 is in the functions directory itself, because ES modules search only the
/// ancestors of their own directory.
pub const JAVASCRIPT_V2: &str = "sdks/nodejs16";
/// The last major version of Node.js whose runtime includes version 2.
pub(super) const LAST_WITH_V2: u32 = 16;
