//! `turnpike env`: the endpoint and credentials of a cluster or the quickstart, for a shell or for
//! Terraform.

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use reqwest::Url;
use serde_json::Value;

use super::endpoint::{self, variable};
use super::remote::{Remote, STATUS};
use super::{default_data, output, quickstart};
use turnpike_identity::sigv4::Credentials;

/// The services that a node provides, by their names in AWS's variables and in Terraform.
const SERVICES: [(&str, &str); 12] = [
    ("ACM", "acm"),
    ("API_GATEWAY", "apigateway"),
    ("APIGATEWAYV2", "apigatewayv2"),
    ("CLOUDTRAIL", "cloudtrail"),
    ("CLOUDWATCH", "cloudwatch"),
    // Terraform calls EC2 after it deletes a load balancer, and ignores the node's rejection.
    ("EC2", "ec2"),
    ("ELASTIC_LOAD_BALANCING_V2", "elbv2"),
    ("IAM", "iam"),
    ("LAMBDA", "lambda"),
    ("CLOUDWATCH_LOGS", "logs"),
    ("STS", "sts"),
    ("XRAY", "xray"),
];
/// The services of deploy tools. They are opt-in, because many people use them at AWS in addition
/// to a cluster.
const OF_DEPLOY_TOOLS: [&str; 3] = ["CLOUDFORMATION", "S3", "SSM"];

/// Print the endpoint and credentials of the quickstart or a cluster, for a shell or Terraform.
///
/// After `eval "$(turnpike env)"`, the AWS CLI, the AWS SDKs and turnpike's own commands use that
/// endpoint. For a cluster, pass --admin-url and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
/// or the variables of the root credentials.
#[derive(Args)]
pub(super) struct Arguments {
    /// Data directory of the quickstart.
    #[arg(long, env = "TURNPIKE_DATA", default_value_os_t = default_data())]
    data: PathBuf,
    /// Admin address of any node of a cluster [default: the running quickstart, otherwise
    /// TURNPIKE_ADMIN_URL]
    // Not read from its variable by clap: an earlier `turnpike env` sets that variable, and it must
    // not hide a quickstart that was started since.
    #[arg(long)]
    admin_url: Option<String>,
    /// Region of the cluster. If given, the cluster is not contacted [default: the region in the
    /// cluster status]
    #[arg(long, requires = "admin_url")]
    region: Option<String>,
    /// Output syntax.
    #[arg(long, value_enum, default_value_t = Shell::Sh)]
    shell: Shell,
    /// Also set the CloudFormation, S3 and SSM endpoints, for CDK, SAM and other deploy tools.
    #[arg(long)]
    deploy_tools: bool,
}

/// An output syntax.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Shell {
    /// sh, bash, zsh
    Sh,
    /// fish
    Fish,
    /// PowerShell
    Powershell,
    /// A Terraform provider block
    Terraform,
}

impl Shell {
    /// Returns a string literal in which no character of `value` is interpreted.
    fn quote(self, value: &str) -> String {
        match self {
            Self::Sh => format!("'{}'", value.replace('\'', r"'\''")),
            Self::Fish => format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'")),
            Self::Powershell => {
                // PowerShell also ends a string at a typographic quote.
                let double = |text: String, quote: &str| text.replace(quote, &quote.repeat(2));
                format!("'{}'", ["'", "‘", "’", "‚", "‛"].into_iter().fold(value.into(), double))
            }
            Self::Terraform => {
                Value::from(value).to_string().replace("${", "$${").replace("%{", "%%{")
            }
        }
    }

    /// Returns the statement that sets a variable, or removes it if there is no value.
    fn assign(self, name: &str, value: Option<&str>) -> String {
        match (self, value.map(|value| self.quote(value))) {
            (Self::Fish, Some(value)) => format!("set -gx {name} {value}"),
            (Self::Fish, None) => format!("set -e {name}"),
            (Self::Powershell, Some(value)) => format!("$env:{name} = {value}"),
            (Self::Powershell, None) => format!("$env:{name} = $null"),
            (_, Some(value)) => format!("export {name}={value}"),
            (_, None) => format!("unset {name}"),
        }
    }
}

/// The settings that clients need to reach a cluster.
struct Target {
    admin: String,
    gateway: Option<String>,
    region: String,
    credentials: Credentials,
    token: Option<String>,
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let shell = arguments.shell;
    if shell == Shell::Terraform && arguments.deploy_tools {
        bail!("--deploy-tools applies only to shells; omit it with --shell terraform");
    }
    let target = target(arguments)?;
    output::say(match shell {
        Shell::Terraform => provider(&target),
        _ => variables(&target, shell, arguments.deploy_tools),
    });
    Ok(())
}

fn target(Arguments { data, admin_url, region, .. }: &Arguments) -> anyhow::Result<Target> {
    if let Some(url) = admin_url {
        return of_cluster(url, region.as_deref());
    }
    let inherited = variable("TURNPIKE_ADMIN_URL");
    let is_preferred =
        inherited.is_none() || *data != default_data() || quickstart::running(data).is_some();
    match (if is_preferred { quickstart::read(data)? } else { None }, inherited) {
        (Some(left), inherited) => {
            if inherited.is_some_and(|url| url != left.endpoint) {
                output::mention(format!(
                    "using the quickstart in {} instead of TURNPIKE_ADMIN_URL; pass --admin-url \
                     to use a cluster",
                    data.display()
                ));
            }
            let (credentials, gateway) = (left.credentials(), Some(left.endpoint.clone()));
            let (admin, region) = (left.endpoint, left.region);
            Ok(Target { admin, gateway, region, credentials, token: None })
        }
        (None, Some(url)) => of_cluster(&url, None),
        (None, None) => bail!(
            "no quickstart found in {}; run `turnpike quickstart` first, specify its directory \
             with --data, or specify a cluster with --admin-url",
            data.display()
        ),
    }
}

fn of_cluster(url: &str, region: Option<&str>) -> anyhow::Result<Target> {
    let (credentials, token) = endpoint::credentials()?;
    let remote = Remote::new(url, credentials.clone(), endpoint::REGION)?.in_session(token.clone());
    let status = match region {
        Some(_) => Value::Null,
        None => {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let status = runtime.block_on(remote.call("GET", STATUS, None));
            status.context(
                "can't read the region from the cluster status (--region avoids this call)",
            )?
        }
    };
    let region = region.or(status["region"].as_str()).context(
        "the node runs an earlier release that does not report its region; pass --admin-url and \
         --region",
    )?;
    let (admin, region) = (url.trim_end_matches('/').to_owned(), region.to_owned());
    Ok(Target { gateway: gateway(&admin, &status), admin, region, credentials, token })
}

/// The gateway address: the public URL if it is only an origin, otherwise the gateway port on the
/// admin address's host. That port has no TLS, so it is not used if the admin address has TLS.
fn gateway(admin: &str, status: &Value) -> Option<String> {
    let is_origin = |url: &&str| !url.contains('{') && url.matches('/').count() == 2;
    if let Some(public) = status["publicUrl"].as_str().filter(is_origin) {
        return Some(public.to_owned());
    }
    let admin = Url::parse(admin).ok().filter(|url| url.scheme() == "http")?;
    Some(format!("http://{}:{}", admin.host_str()?, status["gatewayPort"].as_u64()?))
}

fn variables(target: &Target, shell: Shell, deploy_tools: bool) -> String {
    let Target { admin, gateway, region, credentials, token } = target;
    let endpoint = |service| shell.assign(&format!("AWS_ENDPOINT_URL_{service}"), Some(admin));
    let mut lines: Vec<String> = SERVICES.iter().map(|(service, _)| endpoint(*service)).collect();
    let settings = [
        ("TURNPIKE_ADMIN_URL", Some(admin)),
        ("TURNPIKE_GATEWAY_URL", gateway.as_ref()),
        ("AWS_ACCESS_KEY_ID", Some(&credentials.access_key_id)),
        ("AWS_SECRET_ACCESS_KEY", Some(&credentials.secret_access_key)),
        ("AWS_SESSION_TOKEN", token.as_ref()),
        ("AWS_DEFAULT_REGION", Some(region)),
        ("AWS_REGION", Some(region)),
    ];
    for (name, value) in settings {
        // A value that is left over from another cluster or from AWS must be removed.
        if value.is_some() || variable(name).is_some() {
            lines.push(shell.assign(name, value.map(String::as_str)));
        }
    }
    lines.extend(OF_DEPLOY_TOOLS.into_iter().filter(|_| deploy_tools).map(endpoint));
    lines.join("\n")
}

/// Terraform's provider block.
fn provider(Target { admin, region, credentials, token, .. }: &Target) -> String {
    let quote = |value: &str| Shell::Terraform.quote(value);
    let settings = [
        ("region", Some(quote(region))),
        ("access_key", Some(quote(&credentials.access_key_id))),
        ("secret_key", Some(quote(&credentials.secret_access_key))),
        ("token", token.as_deref().map(quote)),
        ("skip_metadata_api_check", Some("true".to_owned())),
    ];
    let settings = settings.map(|(name, value)| Some(format!("  {name:23} = {}\n", value?)));
    let settings: String = settings.into_iter().flatten().collect();
    let endpoints = SERVICES.map(|(_, name)| format!("    {name:12} = {}\n", quote(admin)));
    format!("provider \"aws\" {{\n{settings}  endpoints {{\n{}  }}\n}}", endpoints.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_quoted() {
        for (shell, expected) in [
            (Shell::Sh, r#"'a'\''’\"${b}%{c}'"#),
            (Shell::Fish, r#"'a\'’\\"${b}%{c}'"#),
            (Shell::Powershell, r#"'a''’’\"${b}%{c}'"#),
            (Shell::Terraform, r#""a'’\\\"$${b}%%{c}""#),
        ] {
            assert_eq!(shell.quote(r#"a'’\"${b}%{c}"#), expected);
        }
    }
}
