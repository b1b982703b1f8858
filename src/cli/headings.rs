//! The headings that group the flags of `turnpike serve` in the help and in the manual.
//!
//! Each flag names its own heading, because clap's `next_help_heading` would also apply to the
//! flags that `doctor` and `config print` add afterward.

/// Settings of the node as a whole.
pub(super) const NODE: &str = "Node";
/// Addresses, and the proxies in front of them.
pub(super) const LISTENERS: &str = "Listeners";
/// TLS listeners and their certificates.
pub(super) const TLS: &str = "TLS";
/// Membership and replication.
pub(super) const CLUSTER: &str = "Cluster";
/// Files and commands that provide secrets.
pub(super) const SECRETS: &str = "Secret sources";
/// Limits on sizes, time, memory and disk space.
pub(super) const LIMITS: &str = "Limits";
/// Outgoing connections.
pub(super) const BACKENDS: &str = "Backends";
/// Token issuers, private APIs and AWS callers.
pub(super) const AUTHORIZATION: &str = "Authorization";
/// The built-in Lambda runtime.
pub(super) const FUNCTIONS: &str = "Functions";
/// WebSocket connections.
pub(super) const WEBSOCKET: &str = "WebSocket";
/// Logs, traces, metrics and the audit trail.
pub(super) const TELEMETRY: &str = "Telemetry";
/// Sign-in to the web console.
pub(super) const CONSOLE: &str = "Console";
