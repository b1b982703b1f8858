//! Integrations with AWS services, compiled.

use super::call::CompiledCall;
use super::rights::Rights;
use turnpike_aws::client::AwsUri;
use turnpike_mapping::uri::Uri;
use turnpike_model::rest::{Integration, Strings};

/// A call of an AWS service.
pub struct CompiledAws {
    /// The operation. None if the URI names none.
    pub uri: Option<AwsUri>,
    /// The function, if the operation is an invocation. Its name may depend on the request.
    pub function: Option<Uri>,
    /// By whose rights the service is called.
    pub rights: Rights,
    /// How request and response are mapped.
    pub call: CompiledCall,
}

impl CompiledAws {
    pub(super) fn new(integration: &Integration, variables: &Strings) -> Self {
        let text = integration.uri.as_deref().unwrap_or_default();
        let rights = Rights::of(integration.credentials.as_deref().unwrap_or_default(), variables);
        let is_misled = rights == Rights::Node && is_misled(text, variables);
        let uri = AwsUri::compile(text, variables).filter(|_| !is_misled);
        Self {
            function: uri.as_ref().and_then(AwsUri::function),
            uri,
            rights,
            call: CompiledCall::new(integration, variables),
        }
    }

    /// Whether the operation is an invocation of a function.
    pub fn is_lambda(&self) -> bool {
        self.uri.as_ref().is_some_and(AwsUri::is_lambda)
    }
}

/// Whether stage variables make another operation of Lambda's out of an invocation, which would then
/// be called by the node's own rights.
fn is_misled(uri: &str, variables: &Strings) -> bool {
    let function = |variables: &Strings| AwsUri::compile(uri, variables)?.function();
    let is_name = |name: Uri| !name.render(|_| None).contains(['/', '?', '#']);
    function(&Strings::new()).is_some() && !function(variables).is_some_and(is_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stage_variables_lead_to_functions_alone() {
        let start = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions";
        for (path, value, expected) in [
            ("/${stageVariables.f}/invocations", "pay:live", false),
            ("/${stageVariables.f}/invocations", "pay/code?a=", true),
            ("/${stageVariables.f}/invocations", "pay/code?a=/invocations&b=", true),
            ("/{name}/invocations", "", false),
            // What earlier releases took is called as it was.
            ("/${stageVariables.f}", "pay", false),
        ] {
            let variables = Strings::from([("f".to_owned(), value.to_owned())]);
            assert_eq!(
                is_misled(&format!("{start}{path}"), &variables),
                expected,
                "{path} {value}"
            );
        }
    }
}
