//! `turnpike env`: endpoint and credentials of the quickstart, for a shell or for Terraform.

use std::path::PathBuf;

use anyhow::bail;
use clap::{Args, ValueEnum};

use super::{default_data, output, quickstart};

/// The services of deploy tools. They are named on request only: many people use those of AWS beside
/// a cluster.
const OF_DEPLOY_TOOLS: [&str; 3] =
    ["AWS_ENDPOINT_URL_CLOUDFORMATION", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_SSM"];

/// Print endpoint and credentials of the quickstart, for a shell or for Terraform.
#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the quickstart.
    #[arg(long, env = "TURNPIKE_DATA", default_value_os_t = default_data())]
    data: PathBuf,
    /// What to print it for.
    #[arg(long, value_enum, default_value_t = Shell::Sh)]
    shell: Shell,
    /// Also name the endpoints of CloudFormation, S3 and SSM, for CDK, SAM and other deploy tools.
    #[arg(long)]
    deploy_tools: bool,
}

#[derive(Clone, Copy, ValueEnum)]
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

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Some(left) = quickstart::read(&arguments.data)? else {
        bail!(
            "{} holds no quickstart; run `turnpike quickstart` first, or name its directory with --data",
            arguments.data.display()
        );
    };
    let variables = [
        ("AWS_ENDPOINT_URL_API_GATEWAY", &left.endpoint),
        ("AWS_ENDPOINT_URL_APIGATEWAYV2", &left.endpoint),
        ("AWS_ENDPOINT_URL_LAMBDA", &left.endpoint),
        ("AWS_ENDPOINT_URL_IAM", &left.endpoint),
        ("AWS_ENDPOINT_URL_STS", &left.endpoint),
        ("AWS_ENDPOINT_URL_ACM", &left.endpoint),
        ("AWS_ENDPOINT_URL_CLOUDTRAIL", &left.endpoint),
        ("AWS_ENDPOINT_URL_CLOUDWATCH", &left.endpoint),
        ("AWS_ENDPOINT_URL_CLOUDWATCH_LOGS", &left.endpoint),
        ("AWS_ENDPOINT_URL_XRAY", &left.endpoint),
        ("AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2", &left.endpoint),
        // Terraform calls EC2 after it deletes a load balancer, and ignores the node's rejection.
        ("AWS_ENDPOINT_URL_EC2", &left.endpoint),
        // For the commands of ours.
        ("TURNPIKE_ADMIN_URL", &left.endpoint),
        ("AWS_ACCESS_KEY_ID", &left.access_key_id),
        ("AWS_SECRET_ACCESS_KEY", &left.secret_access_key),
        ("AWS_DEFAULT_REGION", &left.region),
    ];
    let more = OF_DEPLOY_TOOLS.into_iter().filter(|_| arguments.deploy_tools);
    for (name, value) in variables.into_iter().chain(more.map(|name| (name, &left.endpoint))) {
        match arguments.shell {
            Shell::Sh => output::say(format!("export {name}='{value}'")),
            Shell::Fish => output::say(format!("set -gx {name} '{value}'")),
            Shell::Powershell => output::say(format!("$env:{name} = '{value}'")),
            Shell::Terraform => {}
        }
    }
    if let Shell::Terraform = arguments.shell {
        if arguments.deploy_tools {
            bail!("--deploy-tools is for shells; leave it out with --shell terraform");
        }
        output::say(provider(&left));
    }
    Ok(())
}

/// Terraform's provider block.
fn provider(left: &quickstart::Left) -> String {
    format!(
        "provider \"aws\" {{
  region                      = \"{}\"
  access_key                  = \"{}\"
  secret_key                  = \"{}\"
  skip_metadata_api_check     = true
  endpoints {{
    acm          = \"{endpoint}\"
    apigateway   = \"{endpoint}\"
    apigatewayv2 = \"{endpoint}\"
    cloudtrail   = \"{endpoint}\"
    cloudwatch   = \"{endpoint}\"
    ec2          = \"{endpoint}\"
    elbv2        = \"{endpoint}\"
    iam          = \"{endpoint}\"
    lambda       = \"{endpoint}\"
    logs         = \"{endpoint}\"
    sts          = \"{endpoint}\"
    xray         = \"{endpoint}\"
  }}
}}",
        left.region,
        left.access_key_id,
        left.secret_access_key,
        endpoint = left.endpoint
    )
}
