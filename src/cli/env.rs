//! `turnpike env`: the endpoint and credentials of a cluster or the quickstart, for a shell or for
//! Terraform.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use reqwest::Url;
use serde_json::Value;

use super::endpoint::{self, variable};
use super::remote::{Remote, STATUS};
use super::{block_on, default_data, emulator, output, quickstart};
use turnpike_aws::client::CLUSTER_SERVICES;
use turnpike_identity::sigv4::Credentials;

/// The services of deploy tools. They are opt-in, because many people use them at AWS in addition
/// to a cluster.
const OF_DEPLOY_TOOLS: [&str; 3] = ["CLOUDFORMATION", "S3", "SSM"];
/// The services that a provider block sends to an emulator, by their names in Terraform. The block
/// has no setting for all other services.
const OF_EMULATOR: &str = "appautoscaling athena backup budgets cloudfront codedeploy \
    cognitoidentity cognitoidp dynamodb ec2 ecr firehose glue kinesis kms pipes resourcegroups \
    route53 s3 scheduler secretsmanager ses sesv2 sfn sns sqs";
/// The script that makes the Serverless Framework read endpoints from the environment.
const PRELOAD: &str = include_str!("../../docs/serverless-endpoint.cjs");

/// Print a node's endpoint and credentials, for a shell or Terraform.
///
/// After `eval "$(turnpike env)"`, the AWS CLI, the AWS SDKs and turnpike's own commands use that
/// endpoint. For a cluster, pass --admin-url and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,
/// or the variables of the root credentials. If the nodes have an --aws-endpoint, that one endpoint
/// serves all services.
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
    /// Send the calls for other services directly to this emulator, instead of through the cluster.
    #[arg(long, value_name = "URL", value_parser = emulator::parse)]
    aws_endpoint: Option<String>,
    /// Output syntax.
    #[arg(long, value_enum, default_value_t = Shell::Sh)]
    shell: Shell,
    /// Also set the CloudFormation, S3 and SSM endpoints, for CDK, SAM and other deploy tools. This is
    /// not needed if the nodes have an emulator.
    #[arg(long)]
    deploy_tools: bool,
    /// Make the quickstart the command's HTTPS proxy, so that URLs with AWS's host names lead to it,
    /// and its own host names need not resolve. Other hosts must be in NO_PROXY.
    #[arg(long, requires = "command", conflicts_with = "admin_url")]
    proxy: bool,
    /// Run this command with the variables, instead of printing them.
    #[arg(last = true, conflicts_with = "shell")]
    command: Vec<OsString>,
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
    /// The endpoint of the other services, which is `admin` if the cluster forwards their calls.
    emulator: Option<String>,
    /// Whether clients must trust the quickstart's authority.
    has_authority: bool,
}

impl Target {
    /// The endpoint of S3 Control. SDKs prepend the account ID to its host, which needs a name.
    fn s3_control(&self) -> String {
        self.admin.replacen("://127.0.0.1:", "://localhost:", 1)
    }

    /// The services that always go to the cluster, by their names in variables and in Terraform.
    fn own_services(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let names = CLUSTER_SERVICES.map(|service| (service.setting, service.terraform));
        // The cluster's ECR stores no images.
        let is_own = |(name, _): &(&str, &str)| !OF_DEPLOY_TOOLS.contains(name) && *name != "ECR";
        // Terraform calls EC2 after it deletes a load balancer, and ignores the node's rejection. An
        // emulator has more of EC2 than a node.
        let ec2 = self.emulator.is_none().then_some(("EC2", "ec2"));
        let mut own: Vec<_> = names.into_iter().filter(is_own).chain(ec2).collect();
        own.sort_by_key(|(_, terraform)| *terraform);
        own.into_iter()
    }
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let shell = arguments.shell;
    if shell == Shell::Terraform && arguments.deploy_tools {
        bail!("--deploy-tools applies only to shells; omit it with --shell terraform");
    }
    let mut target = target(arguments)?;
    target.emulator = arguments.aws_endpoint.clone().or(target.emulator);
    if shell == Shell::Terraform {
        output::say(provider(&target));
        return Ok(());
    }
    let mut variables = variables(&target, arguments.deploy_tools);
    let has_tools =
        target.emulator.as_ref().is_some_and(|url| arguments.deploy_tools || *url == target.admin);
    if has_tools && arguments.data.is_dir() {
        variables.push(("NODE_OPTIONS".to_owned(), Some(node_options(&arguments.data)?)));
    }
    if arguments.proxy && !target.has_authority {
        bail!("--proxy needs a quickstart that runs with --urls host, and without --public-url");
    } else if arguments.proxy {
        let exempt = variable("no_proxy").or_else(|| variable("NO_PROXY")).unwrap_or_default();
        if exempt.split(',').any(|it| it.trim() == "localhost") {
            output::mention("NO_PROXY has localhost, so the host names of APIs bypass the proxy");
        }
        let all = [
            ("HTTPS_PROXY", &*target.admin),
            ("https_proxy", &target.admin),
            ("NODE_USE_ENV_PROXY", "1"),
        ];
        variables.extend(all.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))));
    }
    if target.has_authority {
        let trust = quickstart::trust::variables(&arguments.data, arguments.proxy)?.into_iter();
        variables.extend(trust.map(|(name, path)| (name.to_owned(), Some(path))));
    }
    if let [program, words @ ..] = &arguments.command[..] {
        let mut command = Command::new(program);
        for (name, value) in &variables {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let error = command.args(words).exec();
        return Err(error).with_context(|| format!("can't run {}", program.display()));
    }
    let lines: Vec<_> =
        variables.iter().map(|(name, value)| shell.assign(name, value.as_deref())).collect();
    output::say(lines.join("\n"));
    Ok(())
}

/// Stores the script for the Serverless Framework, and returns the options that preload it.
fn node_options(data: &Path) -> anyhow::Result<String> {
    let path = std::path::absolute(data.join("serverless-endpoint.cjs"))?;
    if std::fs::read_to_string(&path).ok().as_deref() != Some(PRELOAD) {
        std::fs::write(&path, PRELOAD)
            .with_context(|| format!("can't write {}", path.display()))?;
    }
    let option = format!("--require {}", Value::from(path.to_string_lossy()));
    Ok(match variable("NODE_OPTIONS") {
        Some(options) if options.contains(&option) => options,
        Some(options) => format!("{options} {option}"),
        None => option,
    })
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
            let emulator = left.aws_endpoint.and(gateway.clone());
            let (admin, region) = (left.endpoint, left.region);
            Ok(Target {
                admin,
                gateway,
                region,
                credentials,
                token: None,
                emulator,
                has_authority: left.has_hosts,
            })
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
    let remote = Remote::new(url, endpoint::signer(url)?, endpoint::REGION)?;
    let session = block_on(remote.session())?;
    let (access_key_id, secret_access_key) =
        (session.access_key_id.clone(), session.secret_access_key.clone());
    let (credentials, token) =
        (Credentials { access_key_id, secret_access_key }, session.token.clone());
    let status = match region {
        Some(_) => Value::Null,
        None => block_on(remote.get(STATUS))
            .context("can't read the region from the cluster status (--region avoids this call)")?,
    };
    let region =
        region.or(status["region"].as_str()).context("the status has no region; pass --region")?;
    let (admin, region) = (url.trim_end_matches('/').to_owned(), region.to_owned());
    let emulator = (status["forwards"] == true).then(|| admin.clone());
    Ok(Target {
        gateway: gateway(&admin, &status),
        admin,
        region,
        credentials,
        token,
        emulator,
        has_authority: false,
    })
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

/// The variables to set, and those to remove, which have no value.
fn variables(target: &Target, deploy_tools: bool) -> Vec<(String, Option<String>)> {
    let Target { admin, gateway, region, credentials, token, emulator, .. } = target;
    let endpoint = |service| (format!("AWS_ENDPOINT_URL_{service}"), Some(admin.clone()));
    let mut all: Vec<_> = target.own_services().map(|it| endpoint(it.0)).collect();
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
            all.push((name.to_owned(), value.cloned()));
        }
    }
    // Stacks and parameters are always the cluster's, but a stack's buckets are the emulator's.
    let is_own = |service: &&str| deploy_tools || (emulator.is_some() && *service != "S3");
    all.extend(OF_DEPLOY_TOOLS.into_iter().filter(is_own).map(endpoint));
    if let Some(url) = emulator {
        let names = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_EC2"].into_iter();
        let names = names.chain((!deploy_tools).then_some("AWS_ENDPOINT_URL_S3"));
        all.extend(names.map(|name| (name.to_owned(), Some(url.clone()))));
        // The cluster relays these calls, so that rules can have its functions as targets.
        all.push(endpoint("EVENTBRIDGE"));
        all.push(("AWS_ENDPOINT_URL_S3_CONTROL".to_owned(), Some(target.s3_control())));
    }
    all
}

/// Terraform's provider block.
fn provider(target: &Target) -> String {
    let Target { admin, region, credentials, token, emulator, .. } = target;
    let quote = |value: &str| Shell::Terraform.quote(value);
    let settings = [
        ("region", Some(quote(region))),
        ("access_key", Some(quote(&credentials.access_key_id))),
        ("secret_key", Some(quote(&credentials.secret_access_key))),
        ("token", token.as_deref().map(quote)),
        ("skip_metadata_api_check", Some("true".to_owned())),
        ("s3_use_path_style", emulator.as_ref().map(|_| "true".to_owned())),
    ];
    let settings = settings.map(|(name, value)| Some(format!("  {name:23} = {}\n", value?)));
    let settings: String = settings.into_iter().flatten().collect();
    let s3_control = target.s3_control();
    let mut endpoints: Vec<_> = target.own_services().map(|(_, name)| (name, admin)).collect();
    if let Some(url) = emulator {
        endpoints.extend([("cloudformation", admin), ("events", admin), ("ssm", admin)]);
        endpoints.push(("s3control", &s3_control));
        endpoints.extend(OF_EMULATOR.split(' ').map(|name| (name, url)));
    }
    let width = endpoints.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    let line = |(name, url): &(&str, &String)| format!("    {name:width$} = {}\n", quote(url));
    let endpoints: String = endpoints.iter().map(line).collect();
    format!("provider \"aws\" {{\n{settings}  endpoints {{\n{endpoints}  }}\n}}")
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
