//! The flags of `turnpike serve` that let in callers whose accounts live at AWS.

use clap::Args;

use crate::headings::AUTHORIZATION;
use turnpike_control::AwsCallers;
use turnpike_model::arn;
use turnpike_model::text::is_alphanumeric_or;

/// Maximum length of an audience, in bytes: that of a host name.
const MAX_AUDIENCE: usize = 253;

/// The AWS identities that can assume the cluster's roles.
#[derive(Args)]
pub(crate) struct CallersAtAws {
    /// AWS account whose users and roles can assume the cluster's roles.
    ///
    /// The role's trust policy must also allow the caller. The node verifies the caller's identity
    /// with AWS STS. This flag can be repeated. Use the same value on all nodes.
    #[arg(long, help_heading = AUTHORIZATION, env = "TURNPIKE_AWS_CALLER_ACCOUNT",
        value_name = "ACCOUNT", value_delimiter = ',', value_parser = account,
        requires = "aws_caller_audience")]
    aws_caller_account: Vec<String>,
    /// Host name that uniquely identifies this cluster to AWS callers.
    ///
    /// Callers with AWS credentials sign their tokens for this name. Use the same value on all
    /// nodes.
    #[arg(long, help_heading = AUTHORIZATION, env = "TURNPIKE_AWS_CALLER_AUDIENCE",
        value_name = "NAME", value_parser = audience, requires = "aws_caller_account")]
    aws_caller_audience: Option<String>,
}

impl CallersAtAws {
    /// The callers, if there are any.
    pub(crate) fn trusted(self) -> Option<AwsCallers> {
        Some(AwsCallers { accounts: self.aws_caller_account, audience: self.aws_caller_audience? })
    }
}

fn account(text: &str) -> Result<String, &'static str> {
    arn::is_account(text).then(|| text.to_owned()).ok_or("expected a twelve-digit account ID")
}

/// No cluster of EKS has a dot in its name, so tokens for one never count here, nor ours there.
fn audience(text: &str) -> Result<String, &'static str> {
    let is_plain = is_alphanumeric_or(text, "-.");
    match is_plain && text.contains('.') && text.len() <= MAX_AUDIENCE {
        true => Ok(text.to_owned()),
        false => Err("expected a fully qualified host name, such as turnpike.example.com"),
    }
}
