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

const NOT_JWT: &str = "TOKEN|REQUEST|COGNITO_USER_POOLS";

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let (mut page, functions) = (api.page("Authorizers"), Functions::of(visit).await);
    let kinds = "TOKEN=Lambda (token)|REQUEST=Lambda (request)|COGNITO_USER_POOLS=User pool|JWT";
    let mut fields = vec![
        Line.of("name", "Name").required(),
        Choice.of("type", "Type").among(kinds),
        functions.of_authorizer(visit).when("type", "TOKEN|REQUEST"),
        Line.of("authorizerCredentials", "Invoke role").when("type", "TOKEN|REQUEST"),
        Lines.of("providerARNs", "User pool ARNs").required().when("type", "COGNITO_USER_POOLS"),
        Line.of("identitySource", "Identity source").preset("method.request.header.Authorization"),
        Line.of("identityValidationExpression", "Token validation")
            .hint("A regular expression.")
            .when("type", NOT_JWT),
        Number
            .of("authorizerResultTtlInSeconds", "Cache TTL (s)")
            .preset(300)
            .when("type", NOT_JWT),
    ];
    fields.extend(jwt_fields(visit).into_iter().map(|field| field.required().when("type", "JWT")));
    let Some(authorizer) = AUTHORIZERS.fill_adjusted(&mut page, fields, without_key_urls).await?
    else {
        page.replan(move |mut call| {
            if let Some(issuer) = call.input.get("issuer").cloned() {
                take(&mut call.input, "issuer");
                call.input["jwtConfiguration"]["issuers"] = json!([issuer]);
            }
            functions.authorizer(call)
        });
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

/// A new authorizer has one issuer. An existing one may have several, with rules for claims.
fn jwt_fields(visit: &Visit) -> Vec<Field> {
    if !visit.name("id").is_empty() {
        let hint = "A JSON object with issuers and defaultAlgorithms.";
        return vec![Object.of("jwtConfiguration", "JWT configuration").hint(hint)];
    }
    vec![
        Line.of("issuer/issuer", "Issuer URL").hint("You can add issuers and claim rules later."),
        Lines.of("issuer/audiences", "Audiences").hint("One per line."),
        Lines.of("jwtConfiguration/defaultAlgorithms", "Signing algorithms").preset(["RS256"]),
    ]
}

/// The node discovers each `jwksUri`, and rejects updates that specify one.
fn without_key_urls(authorizer: &mut Value) {
    let issuers = authorizer.pointer_mut("/jwtConfiguration/issuers").and_then(Value::as_array_mut);
    for issuer in issuers.into_iter().flatten() {
        take(issuer, "jwksUri");
    }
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
