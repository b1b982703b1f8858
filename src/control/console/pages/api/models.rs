//! The models of an API.

use turnpike_model::http::RestFeature;

use super::{Api, features};
use crate::pages::prelude::*;

const OF_REST: Collection<'_> = Collection {
    noun: "model",
    kind: "Model",
    path: "/restapis/{restApiId}/models/{modelName}",
    id: "name",
    name: ("Name", "name"),
    columns: &[Text("Content type", "contentType"), Text("Description", "description")],
    advice: "No models yet. A model is a JSON schema for a body. Create one to validate requests \
        and generate SDK types.",
};
const OF_V2: Collection<'_> =
    Collection { path: "/v2/apis/{apiId}/models/{modelId}", id: "modelId", ..OF_REST };

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Models");
    let sample = json!({"type": "object", "properties": {"name": {"type": "string"}}});
    let fields = vec![
        Line.of("name", "Name").required().fixed(),
        Line.of("contentType", "Content type").required().preset("application/json").fixed(),
        Line.of("description", "Description"),
        Document
            .of("schema", "Schema")
            .required()
            .hint("JSON Schema, draft 4.")
            .preset(format!("{sample:#}")),
    ];
    let models = if api.is_rest() { OF_REST } else { OF_V2 };
    if models.fill(&mut page, fields).await?.is_none() {
        let tag = features::enabling(visit, visit.name("api"), &api.shown, RestFeature::Validation);
        page.replan(move |call| Ok(tag.iter().cloned().chain([call]).collect()));
    }
    Ok(page)
}
