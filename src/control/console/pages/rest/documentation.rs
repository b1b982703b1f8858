//! The documentation of a REST API.

use crate::pages::api::Api;
use crate::pages::prelude::*;

const PARTS: Collection<'_> = Collection {
    noun: "part",
    kind: "DocumentationPart",
    path: "/restapis/{restApiId}/documentation/parts/{documentationPartId}",
    id: "id",
    name: ("Type", "location/type"),
    columns: &[
        Id("Path", "location/path"),
        Text("Method", "location/method"),
        Text("Name", "location/name"),
        Text("Properties", "properties"),
    ],
    advice: "No documentation parts yet. Create one for the API or a method. To view the \
        documentation, open a stage and choose “Export”.",
};
const VERSIONS: Collection<'_> = Collection {
    noun: "version",
    kind: "DocumentationVersion",
    path: "/restapis/{restApiId}/documentation/versions/{documentationVersion}",
    id: "version",
    name: ("Version", "version"),
    columns: &[Text("Description", "description"), Time("Created", "createdDate")],
    advice: "No versions yet. Create one to publish the current documentation parts to a stage.",
};

async fn page(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Api::of(visit).await?.page("Documentation");
    page.tabs("/restapis/{api}/documentation", &[("Parts", ""), ("Versions", "/versions")]);
    Ok(page)
}

/// All parts, or one.
pub(crate) async fn parts(visit: &Visit) -> Result<Page<'_>> {
    let mut page = page(visit).await?;
    let kinds = "API|RESOURCE|METHOD|PATH_PARAMETER|QUERY_PARAMETER|REQUEST_HEADER|REQUEST_BODY|\
                 RESPONSE|RESPONSE_HEADER|RESPONSE_BODY|MODEL|AUTHORIZER";
    let fields = vec![
        Choice.of("location/type", "Type").among(kinds).fixed(),
        Line.of("location/path", "Path").fixed(),
        Line.of("location/method", "Method").fixed(),
        Line.of("location/statusCode", "Status code").fixed(),
        Line.of("location/name", "Name").fixed(),
        Code.of("properties", "Properties").required().preset(r#"{"description": ""}"#),
    ];
    PARTS.fill(&mut page, fields).await?;
    Ok(page)
}

/// All versions, or one.
pub(crate) async fn versions(visit: &Visit) -> Result<Page<'_>> {
    let mut page = page(visit).await?;
    let mut fields = vec![Line.of("description", "Description")];
    if visit.name("id").is_empty() {
        fields.insert(0, Line.of("documentationVersion", "Version").required());
        fields.push(Line.of("stageName", "Publish to stage"));
    }
    VERSIONS.fill(&mut page, fields).await?;
    Ok(page)
}
