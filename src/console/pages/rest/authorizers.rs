//! The authorizers of a REST API, each with its test.

use crate::pages::api::Api;
use crate::pages::backend::Functions;
use crate::pages::prelude::*;

const AUTHORIZERS: Collection<'_> = Collection {
    noun: "authorizer",
    kind: "Authorizer",
    path: "/restapis/{restApiId}/authorizers/{authorizerId}",
    id: "id",
    name: ("Name", "name"),
    columns: &[Badge("Type", "type"), Id("Identity source", "identitySource")],
    advice: "No authorizers yet. Create one, then select it in the method request of each method \
        you want to protect.",
};

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let (mut page, functions) = (api.page("Authorizers"), Functions::of(visit).await);
    let kinds = "TOKEN=Lambda (token)|REQUEST=Lambda (request)|COGNITO_USER_POOLS=User pool";
    let fields = vec![
        Line.of("name", "Name").required(),
        Choice.of("type", "Type").among(kinds),
        functions.of_authorizer(visit).when("type", "TOKEN|REQUEST"),
        Line.of("authorizerCredentials", "Invoke role").when("type", "TOKEN|REQUEST"),
        Lines.of("providerARNs", "User pool ARNs").required().when("type", "COGNITO_USER_POOLS"),
        Line.of("identitySource", "Identity source").preset("method.request.header.Authorization"),
        Line.of("identityValidationExpression", "Token validation").hint("A regular expression."),
        Number.of("authorizerResultTtlInSeconds", "Cache TTL (s)").preset(300),
    ];
    let Some(authorizer) = AUTHORIZERS.fill(&mut page, fields).await? else {
        page.replan(move |call| functions.authorizer(call));
        return Ok(page);
    };
    let sources = authorizer.str("identitySource").split(',');
    let headers =
        sources.filter_map(|it| Some((it.trim().strip_prefix("method.request.header.")?, "")));
    let operation = api.operation("TestInvokeAuthorizer POST ~/authorizers/{authorizerId}");
    let test = Form::new("test", "Test authorizer", &operation).fields(vec![
        Pairs.of("headers", "Headers").preset(headers.collect::<Value>()),
        Line.of("pathWithQueryString", "Path and query"),
        Pairs.of("stageVariables", "Stage variables"),
    ]);
    page.inline("Test", test.with(json!({"authorizerId": authorizer["id"]})).show(result));
    Ok(page)
}

fn result(_: &Call, answer: &Value) -> Markup {
    let mut facts = vec![
        ("Status", view::badge(&answer.text("clientStatus"))),
        ("Principal", short(answer.str("principalId"))),
        ("Latency (ms)", short(&answer.text("latency"))),
    ];
    facts.extend(answer["policy"].as_str().map(|it| ("Policy", view::block(&text::pretty(it)))));
    facts.extend(answer.get("claims").map(|claims| ("Claims", view::pairs(claims))));
    facts.push(("Log", view::block(answer.str("log"))));
    view::facts(&facts)
}
