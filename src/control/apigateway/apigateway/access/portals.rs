//! What calls about portals need: actions with the names of their operations, in the place of verbs
//! (docs/internals/aws/control-plane.md#portals).

use serde_json::Value;

use super::members::texts;
use turnpike_control::wire::Call;

/// The last segments of paths that do something to a portal or product, and name nothing.
pub(super) const DEEDS: [&str; 3] = ["publish", "preview", "sharingpolicy"];

/// The condition keys of portals, in the form of those of other resources.
pub(super) const VALUES: &[(&str, &[(&str, &str)])] = &[
    ("cognitouserpoolarn", &[("portals", "/authorization/cognitoConfig/userPoolArn")]),
    ("method", &[(ENDPOINTS, "/restEndpointIdentifier/identifierParts/method")]),
    ("portaldisplayname", &[("portals", "/portalContent/displayName")]),
    (
        "portaldomainname",
        &[
            ("portals", "/endpointConfiguration/acmManaged/domainName"),
            ("portals", "/endpointConfiguration/domainName"),
        ],
    ),
    ("portalproductdisplayname", &[("portalproducts", "/displayName")]),
    ("portalpublishstatus", &[("portals", "/publishStatus")]),
    ("productpagetitle", &[("productpages", "/displayContent/title")]),
    ("restapiid", &[(ENDPOINTS, "/restEndpointIdentifier/identifierParts/restApiId")]),
    ("stage", &[(ENDPOINTS, "/restEndpointIdentifier/identifierParts/stage")]),
];
const ENDPOINTS: &str = "productrestendpointpages";

/// The actions that a call needs, each with its resource; nothing if it is not about portals.
/// `path` is its operation's, and `resource` the ARN of the thing or collection that it names.
pub(super) fn needed(
    call: &Call,
    body: &Value,
    path: &str,
    resource: &str,
) -> Option<Vec<(String, String)>> {
    let last = path.rsplit('/').find(|part| *part != "{}")?;
    let noun = match last {
        "portals" | "publish" | "preview" => "Portal",
        "portalproducts" => "PortalProduct",
        "sharingpolicy" => "PortalProductSharingPolicy",
        "productpages" => "ProductPage",
        ENDPOINTS => "ProductRestEndpointPage",
        _ => return None,
    };
    let is_one = path.ends_with("{}") || DEEDS.contains(&last);
    let (verb, ending) = match (call.method.as_str(), last) {
        ("POST", "publish") => ("Publish", ""),
        (_, "publish") => ("Disable", ""),
        (_, "preview") => ("Preview", ""),
        ("POST", _) => ("Create", ""),
        ("PUT", _) => ("Put", ""),
        ("PATCH", _) => ("Update", ""),
        ("DELETE", _) => ("Delete", ""),
        _ if is_one => ("Get", ""),
        _ => ("List", "s"),
    };
    let resource = if is_one { resource.to_owned() } else { format!("{resource}/*") };
    let mut all = vec![(format!("apigateway:{verb}{noun}{ending}"), resource)];
    if last == "portals" {
        let products = texts(body, "/includedPortalProductArns").into_iter();
        all.extend(products.map(|arn| ("apigateway:GetPortalProduct".to_owned(), arn)));
    }
    Some(all)
}

/// The segments of a call's path up to the thing that it is about.
pub(super) fn without_deed(mut segments: Vec<String>) -> Vec<String> {
    if let [version, collection, _, last] = segments.as_slice()
        && version == "v2"
        && collection.starts_with("portal")
        && DEEDS.contains(&last.as_str())
    {
        segments.pop();
    }
    segments
}
