//! Runs a program that prints credentials, such as a profile's `credential_process`.

use std::process::Stdio;

use tokio::io::AsyncReadExt;
use tokio::process::Command;

use super::environment::Environment;
use super::metadata;
use super::session::Session;

/// Maximum length of the program's output, in bytes.
const MAX_OUTPUT: u64 = 64 * 1024;
/// The starts of the variables that a person's command has for the cluster. A program that prefers
/// them would return the cluster's keys, or send the source's keys to the cluster.
const OF_CLUSTER: [&str; 13] = [
    "AWS_ACCESS_KEY",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_DEFAULT_PROFILE",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_PROFILE",
    "AWS_REGION",
    "AWS_ROLE_",
    "AWS_SECRET_",
    "AWS_SECURITY_TOKEN",
    "AWS_SESSION_TOKEN",
    "AWS_WEB_IDENTITY_",
    "TURNPIKE_",
];

/// Runs a shell command with arguments. `name` is for messages. Dropping the future kills the shell.
pub(super) async fn run(
    environment: &Environment,
    name: &str,
    script: &str,
    arguments: &[&str],
) -> Result<Session, String> {
    let mut command = Command::new("sh");
    command.args(["-c", script, "sh"]).args(arguments).stdout(Stdio::piped()).kill_on_drop(true);
    if environment.is_personal {
        for (variable, _) in std::env::vars_os() {
            if OF_CLUSTER.iter().any(|start| variable.to_string_lossy().starts_with(start)) {
                command.env_remove(variable);
            }
        }
    } else {
        command.stdin(Stdio::null()).stderr(Stdio::null());
    }
    let failed = |error: std::io::Error| format!("failed to run {name}: {error}");
    let mut child = command.spawn().map_err(failed)?;
    let mut printed = String::new();
    if let Some(stdout) = child.stdout.take() {
        stdout.take(MAX_OUTPUT).read_to_string(&mut printed).await.map_err(failed)?;
    }
    let status = child.wait().await.map_err(failed)?;
    if !status.success() {
        return Err(format!("{name} failed with {status}"));
    }
    metadata::read(&printed)
}
