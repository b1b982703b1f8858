//! `turnpike users`: who may call a cluster beside the root user.

use anyhow::bail;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::output::{self, Output};
use super::remote::Remote;
use turnpike_model::duration;

/// Items that are asked for at a time.
const PAGE: &str = "1000";
/// Where AWS's own policies are.
const OF_AWS: &str = "arn:aws:iam::aws:policy/";

/// Manage users and access keys, to avoid sharing the root credentials.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Create a user with an access key. The secret key is shown only once.
    Create {
        /// Name of the user.
        name: String,
        /// Managed policy to attach: an ARN, or the name of an AWS-managed policy such as
        /// AdministratorAccess.
        #[arg(long)]
        policy: Vec<String>,
        /// Lifetime of the access key, such as 12h or 30d [default: no expiry].
        #[arg(long, value_name = "DURATION", value_parser = lifetime)]
        expires: Option<String>,
    },
    /// List all users and their access keys.
    List,
    /// Create another access key for a user. The secret key is shown only once.
    CreateKey {
        /// Name of the user.
        name: String,
        /// Lifetime of the access key, such as 12h or 30d [default: no expiry].
        #[arg(long, value_name = "DURATION", value_parser = lifetime)]
        expires: Option<String>,
    },
    /// List a user's access keys.
    Keys {
        /// Name of the user.
        name: String,
    },
    /// Delete a user and all of the user's access keys, or delete a single key.
    Delete {
        /// Name of the user.
        name: String,
        /// Delete only the access key with this ID.
        #[arg(long, value_name = "ID")]
        key: Option<String>,
    },
}

/// Checks a duration, and gives its seconds.
fn lifetime(text: &str) -> Result<String, String> {
    match duration::seconds(text) {
        Some(seconds) if seconds >= 60 => Ok(seconds.to_string()),
        _ => Err("expected a duration of at least one minute, such as 12h or 30d".to_owned()),
    }
}

impl Arguments {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let remote = self.admin.remote()?.of_service("iam");
        match &self.command {
            Command::Create { name, policy, expires } => {
                remote.iam("CreateUser", &[("UserName", name)]).await?;
                for policy in policy {
                    let start = if policy.starts_with("arn:") { "" } else { OF_AWS };
                    let arn = format!("{start}{policy}");
                    let parameters = [("UserName", name.as_str()), ("PolicyArn", &arn)];
                    remote.iam("AttachUserPolicy", &parameters).await?;
                }
                self.show_secret(&new_key(&remote, name, expires.as_deref()).await?)
            }
            Command::CreateKey { name, expires } => {
                self.show_secret(&new_key(&remote, name, expires.as_deref()).await?)
            }
            Command::List => {
                let mut keys = Vec::new();
                for user in all(&remote, "ListUsers", "Users", &[]).await? {
                    let name = text(&user, "UserName");
                    let found = keys_of(&remote, &name).await?;
                    let none = found.is_empty().then(|| json!({"UserName": name}));
                    keys.extend(found.into_iter().chain(none));
                }
                self.show_keys(&keys)
            }
            Command::Keys { name } => self.show_keys(&keys_of(&remote, name).await?),
            Command::Delete { name, key: Some(key) } => {
                let parameters = [("UserName", name.as_str()), ("AccessKeyId", key)];
                remote.iam("DeleteAccessKey", &parameters).await?;
                self.confirm(format!("deleted the access key {key} of {name}"))
            }
            Command::Delete { name, key: None } => {
                delete(&remote, name).await?;
                self.confirm(format!("deleted the user {name}"))
            }
        }
    }

    fn confirm(&self, done: String) -> anyhow::Result<()> {
        if self.output == Output::Table {
            output::say(done);
        }
        Ok(())
    }

    /// Shows a new key as a shell takes it.
    fn show_secret(&self, key: &Value) -> anyhow::Result<()> {
        let (id, secret) = (text(key, "AccessKeyId"), text(key, "SecretAccessKey"));
        let exports =
            format!("export AWS_ACCESS_KEY_ID='{id}'\nexport AWS_SECRET_ACCESS_KEY='{secret}'");
        self.output.print(&shown(key), exports)
    }

    fn show_keys(&self, keys: &[Value]) -> anyhow::Result<()> {
        let cells = ["UserName", "AccessKeyId", "Status", "CreateDate", "Expiration"];
        let rows: Vec<_> =
            keys.iter().map(|key| cells.map(|name| text(key, name)).to_vec()).collect();
        let table = output::table(&["USER", "ACCESS KEY", "STATUS", "CREATED", "EXPIRES"], &rows);
        self.output.print(&keys.iter().map(shown).collect::<Value>(), table)
    }
}

fn text(value: &Value, name: &str) -> String {
    value[name].as_str().unwrap_or_default().to_owned()
}

/// A key as scripts get it.
fn shown(key: &Value) -> Value {
    let names = [
        ("user", "UserName"),
        ("accessKeyId", "AccessKeyId"),
        ("secretAccessKey", "SecretAccessKey"),
        ("status", "Status"),
        ("created", "CreateDate"),
        ("expires", "Expiration"),
    ];
    let known = names.iter().filter(|(_, name)| !key[*name].is_null());
    known.map(|(shown, name)| ((*shown).to_owned(), key[*name].clone())).collect()
}

async fn new_key(remote: &Remote, user: &str, expires: Option<&str>) -> anyhow::Result<Value> {
    let mut parameters = vec![("UserName", user)];
    parameters.extend(expires.map(|seconds| ("ExpiresInSeconds", seconds)));
    Ok(remote.iam("CreateAccessKey", &parameters).await?["AccessKey"].clone())
}

async fn keys_of(remote: &Remote, user: &str) -> anyhow::Result<Vec<Value>> {
    all(remote, "ListAccessKeys", "AccessKeyMetadata", &[("UserName", user)]).await
}

/// All items of a list, page by page.
async fn all(
    remote: &Remote,
    action: &str,
    list: &str,
    parameters: &[(&str, &str)],
) -> anyhow::Result<Vec<Value>> {
    let mut items = Vec::new();
    let mut marker: Option<String> = None;
    loop {
        let mut parameters = parameters.to_vec();
        parameters.push(("MaxItems", PAGE));
        parameters.extend(marker.as_deref().map(|marker| ("Marker", marker)));
        let page = remote.iam(action, &parameters).await?;
        let Some(found) = page[list].as_array() else {
            bail!("the response to {action} does not contain {list}")
        };
        items.extend(found.iter().cloned());
        marker = page["Marker"].as_str().map(str::to_owned);
        if marker.is_none() {
            return Ok(items);
        }
    }
}

/// Deletes a user with everything that IAM wants to be gone first.
async fn delete(remote: &Remote, user: &str) -> anyhow::Result<()> {
    let of_user = [("UserName", user)];
    // `member` names an item in its list, and in the call that removes it.
    for (list, items, action, member) in [
        ("ListAccessKeys", "AccessKeyMetadata", "DeleteAccessKey", "AccessKeyId"),
        ("ListGroupsForUser", "Groups", "RemoveUserFromGroup", "GroupName"),
        ("ListAttachedUserPolicies", "AttachedPolicies", "DetachUserPolicy", "PolicyArn"),
        ("ListUserPolicies", "PolicyNames", "DeleteUserPolicy", "PolicyName"),
    ] {
        for item in all(remote, list, items, &of_user).await? {
            let name = item.as_str().map_or_else(|| text(&item, member), str::to_owned);
            remote.iam(action, &[("UserName", user), (member, &name)]).await?;
        }
    }
    // Most users have none. If one stays for another reason, the next call says so.
    if remote.iam("GetLoginProfile", &of_user).await.is_ok() {
        remote.iam("DeleteLoginProfile", &of_user).await?;
    }
    remote.iam("DeleteUser", &of_user).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifetimes_are_a_minute_or_more() {
        assert_eq!(lifetime("30d").as_deref(), Ok("2592000"));
        assert!(["59", "", "x"].into_iter().all(|text| lifetime(text).is_err()));
    }

    #[test]
    fn scripts_get_what_is_known_of_a_key() {
        let key = json!({"UserName": "ann", "AccessKeyId": "AKIA", "Status": "Active"});
        let expected = json!({"user": "ann", "accessKeyId": "AKIA", "status": "Active"});
        assert_eq!(shown(&key), expected);
    }
}
