//! Determines which functions the URI of an integration or an authorizer can invoke, before any
//! request is known.

use crate::client::{AwsUri, Callee};
use turnpike_model::rest::Strings;

/// The start of a stage variable.
const VARIABLE: &str = "${stageVariables.";
/// The end of the path of invocations whose response is not streamed.
const INVOCATION_PATH: &str = "/invocations";
/// The end of the path of invocations whose response is streamed.
pub const STREAMING_PATH: &str = "/response-streaming-invocations";

/// The functions that a URI can invoke.
#[derive(Clone, Debug, PartialEq)]
pub enum Reachable {
    /// One function.
    One {
        /// The function's name or ARN, which may have a qualifier.
        function: String,
        /// The region that is called.
        region: String,
    },
    /// Every function whose name or ARN starts with this prefix, which may be empty.
    Prefix(String),
}

impl Reachable {
    /// The functions that a URI can invoke with these stage variables.
    pub fn with(uri: &str, variables: &Strings) -> Option<Self> {
        let uri = AwsUri::compile(uri, variables)?;
        let (name, Callee::Constant(place)) = (uri.function()?, uri.callee) else { return None };
        Some(match name.constant() {
            Some(name) => Self::One { function: name.to_owned(), region: place.region },
            None => Self::Prefix(name.constant_start().to_owned()),
        })
    }

    /// The functions that a URI can invoke with any stage variables.
    pub fn with_any_variables(uri: &str) -> Option<Self> {
        // Variables become placeholders, whose values are unknown too.
        let (open, none) = (uri.replace(VARIABLE, "{"), Strings::new());
        match Self::with(&open, &none) {
            // After a literal `$`, the replacement is read as text.
            Some(Self::One { function, .. }) if function.contains('{') => {}
            Some(found) => return Some(found),
            None => {}
        }
        // Variables may still supply the service or the path, unless the text around them rules
        // that out.
        let (start, _) = uri.split_once(VARIABLE)?;
        if AwsUri::compile(start, &none).is_some_and(|start| !start.is_lambda()) {
            return None;
        }
        let (_, last) = uri.rsplit_once(VARIABLE)?;
        let end = last.split_once('}').map_or("", |(_, end)| end);
        let fits = |path: &&str| path.ends_with(end) || end.ends_with(*path);
        [INVOCATION_PATH, STREAMING_PATH].iter().any(fits).then(|| Self::Prefix(String::new()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_and_placeholders_widen_what_a_uri_can_invoke() {
        let prefix = |text: &str| Some(Reachable::Prefix(text.to_owned()));
        let one = Reachable::One { function: "f".to_owned(), region: "eu-west-1".to_owned() };
        for (rest, expected) in [
            ("eu-west-1:lambda:path/2015-03-31/functions/f/invocations", Some(one)),
            ("eu-west-1:lambda:path/2015-03-31/functions/f:$V/invocations", prefix("f:")),
            ("eu-west-1:lambda:path/2015-03-31/functions/a{b}/invocations", prefix("a")),
            ("eu-west-1:lambda:path/2015-03-31/functions/f:$$V/invocations", prefix("")),
            ("eu-west-1:lambda:path/2015-03-31/functions/f/$V", prefix("")),
            ("eu-west-1:lambda:path/$V/functions/f/invocations", prefix("")),
            ("eu-west-1:$V:path/2015-03-31/functions/f/invocations", prefix("")),
            ("$V:lambda:path/2021-11-15/functions/f/response-streaming-invocations", prefix("")),
            ("eu-west-1:lambda:path/2015-03-31/functions/$V/code", None),
            ("eu-west-1:s3:path/$V", None),
            ("eu-west-1:$V.s3:path/{key}", None),
            ("eu-west-1:sqs:action/SendMessage", None),
        ] {
            let uri = format!("arn:aws:apigateway:{rest}").replace("$V", "${stageVariables.v}");
            assert_eq!(Reachable::with_any_variables(&uri), expected, "{uri}");
        }
    }
}
