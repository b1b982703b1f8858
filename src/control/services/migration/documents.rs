//! The routes that carry pools, portals and reference details between clusters, as stored documents.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;

use super::batch;
use turnpike_catalog::{Edit, Feature};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Call, Error};

/// Lists the kinds of documents, with the names of the resources of the kinds in `names`.
pub async fn inventory(control: &Control, call: &Call) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    let named = call.parameter("names").unwrap_or_default();
    let kinds = control.catalog.inventory(&named.split(',').collect::<Vec<_>>());
    Ok(Answer::json(200, json!({"kinds": kinds})))
}

/// Lists one page of the documents with a prefix.
pub async fn export_documents(control: &Control, call: &Call) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    let [prefix, after] = ["prefix", "position"].map(|it| call.parameter(it).unwrap_or_default());
    let (found, position) = control.catalog.export_documents(&prefix, &after)?;
    let items = found.iter().map(|(key, bytes)| json!({"key": key, "value": BASE64.encode(bytes)}));
    Ok(Answer::json(200, json!({"item": items.collect::<Vec<_>>(), "position": position})))
}

/// Writes documents by key, in one commit. Null deletes a document. A call without documents only
/// checks that others would be accepted.
pub async fn import_documents(control: &Control, call: &Call) -> Result<Answer, Error> {
    let catalog = &control.catalog;
    if call.body.trim_ascii() == b"{}" {
        return Ok(Answer::json(200, json!({})));
    }
    let mut edit = Edit::new();
    for (key, value) in batch::<Option<String>>(call)? {
        let bytes = value.map(|value| BASE64.decode(value)).transpose();
        let bytes = bytes.map_err(|_| Error::bad_request("A document must be in Base64."))?;
        if bytes.as_ref().is_some_and(|bytes| turnpike_sales::is_unreadable(&key, bytes)) {
            return Err(Error::bad_request(format!(
                "The document {key:.200} is not valid. Import it as ExportDocuments has returned it."
            )));
        }
        if key.starts_with("services/") {
            catalog
                .require(Feature::SERVICES)
                .await
                .map_err(|it| Error::conflict(it.to_string()))?;
        }
        edit = edit.and(catalog.import_document(&key, bytes)?);
    }
    control.settle(catalog.commit(edit).await?).await;
    Ok(Answer::json(200, json!({})))
}
