//! The request validators of a REST API.

use crate::pages::api::Api;
use crate::pages::prelude::*;

const VALIDATORS: Collection<'_> = Collection {
    noun: "validator",
    kind: "RequestValidator",
    path: "/restapis/{restApiId}/requestvalidators/{requestValidatorId}",
    id: "id",
    name: ("Name", "name"),
    columns: &[
        Text("Body", "validateRequestBody"),
        Text("Parameters", "validateRequestParameters"),
    ],
    advice: "No validators yet. Create one and select it in a method request to reject invalid \
        requests before they reach the backend.",
};

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Api::of(visit).await?.page("Request validators");
    let fields = vec![
        Line.of("name", "Name").required(),
        Flag.of("validateRequestBody", "Validate the body").preset(true),
        Flag.of("validateRequestParameters", "Validate parameters").preset(true),
    ];
    VALIDATORS.fill(&mut page, fields).await?;
    Ok(page)
}
