//! What the forms of integrations and authorizers share.

use super::prelude::*;

/// The verbs of methods.
pub(super) const VERBS: &str = "GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS|ANY";
/// The operation that lists functions.
pub(super) const FUNCTIONS: &str = "lambda ListFunctions GET /2015-03-31/functions";
/// The operation that lets somebody invoke a function.
pub(super) const PERMIT: &str =
    "lambda AddPermission POST /2015-03-31/functions/{FunctionName}/policy";
/// The request template with which a mock integration answers 200.
pub(super) const MOCK: &str = r#"{"statusCode": 200}"#;

/// The functions that the API of a page can call.
#[derive(Clone)]
pub(super) struct Functions {
    /// The names and ARNs of the cluster's own.
    own: Options,
    uri_start: String,
    source: String,
}

impl Functions {
    /// They are listed only while a form is open.
    pub(super) async fn of(visit: &Visit) -> Self {
        let site = visit.host.site();
        Self {
            own: match visit.query("do") {
                "" => Vec::new(),
                _ => visit.options(FUNCTIONS, "FunctionName", "FunctionArn").await,
            },
            uri_start: format!(
                "arn:{}:apigateway:{}:lambda:path/2015-03-31/functions",
                site.partition, site.region
            ),
            source: site.arn("execute-api", &format!("{}/*", visit.name("api"))),
        }
    }

    /// A field for one.
    pub(super) fn field(&self, name: &'static str) -> Field {
        let hint =
            "A function name or ARN. The API gets permission to invoke a function in this cluster.";
        Line.of(name, "Lambda function").required().options(self.own.clone()).hint(hint)
    }

    /// The field for an authorizer's function. Once there is an authorizer, it has the whole URI.
    pub(super) fn of_authorizer(&self, visit: &Visit) -> Field {
        match visit.name("id") {
            "" => self.field("authorizerUri"),
            _ => Line.of("authorizerUri", "Function URI").required(),
        }
    }

    /// Makes a URI of what such a field has; returns the call that permits the API to invoke it.
    pub(super) fn connect(&self, member: &mut Value) -> Result<Option<Call>> {
        let given = member.text("");
        let own = self.own.iter().find(|(name, arn)| *name == given || *arn == given);
        let arn = own.map_or(&given, |(_, arn)| arn);
        if !arn.starts_with("arn:") {
            return Err(Failure::invalid(format!(
                "Function “{given}” not found. Enter an existing function's name, or an ARN."
            )));
        }
        if !arn.contains(":apigateway:") {
            *member = format!("{}/{arn}/invocations", self.uri_start).into();
        }
        let input = json!({
            "FunctionName": own.map(|(name, _)| name),
            "StatementId": format!("console-{:08x}", rand::random::<u32>()),
            "Action": "lambda:InvokeFunction",
            "Principal": "apigateway.amazonaws.com",
            "SourceArn": self.source,
        });
        Ok(own.map(|_| Call::new(PERMIT, input)))
    }

    /// The calls that create an authorizer.
    pub(super) fn authorizer(&self, mut call: Call) -> Result<Vec<Call>> {
        let permit =
            call.input.get_mut("authorizerUri").map(|uri| self.connect(uri)).transpose()?;
        Ok([call].into_iter().chain(permit.flatten()).collect())
    }
}

/// The field for the conversion of bodies.
pub(super) fn content_handling(name: &'static str) -> Field {
    let ways = "=Passthrough|CONVERT_TO_TEXT=Convert to text|CONVERT_TO_BINARY=Convert to binary";
    Choice.of(name, "Content handling").among(ways)
}

/// The field `answer`, for what a mock integration answers.
pub(super) fn answer() -> Field {
    Code.of("answer", "Response body").written_in("vtl").preset(r#"{"message": "Hello"}"#)
}
