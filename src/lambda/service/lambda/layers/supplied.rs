//! Public layers of other accounts, whose content an operator supplies through the admin API.

use bytes::Bytes;
use serde_json::{Value, json};

use super::super::{code, errors};
use super::{claim, release};
use turnpike_catalog::{Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Error};
use turnpike_functions::supplied_layer;
use turnpike_model::function::Code;
use turnpike_model::layer::{Content, LayerArn};

/// Maximum size of a supplied archive, in bytes: the limit of a package in a bucket.
pub const MAX_ARCHIVE: usize = turnpike_assets::s3::MAX_OBJECT;
/// Maximum number of supplied layers.
const MAX_SUPPLIED: u64 = 1000;

/// The message for a layer of another account that has not been supplied.
pub(super) fn missing(arn: &LayerArn<'_>) -> String {
    let [exact, .., pattern] = arn.patterns();
    format!(
        "Layer version {exact} belongs to another account, and the cluster does not have its \
         content. To provide the content, run: turnpike functions supply-layer '{pattern}' \
         ZIP_OR_DIRECTORY"
    )
}

/// Rejects an ARN for which content cannot be supplied.
pub fn check(control: &Control, pattern: &str) -> Result<(), Error> {
    let arn = LayerArn::parse_pattern(pattern).ok_or_else(|| {
        Error::bad_request(
            "Expected the ARN of a layer version, such as \
             arn:aws:lambda:*:123456789012:layer:NAME:*. Only the region and the version can be *.",
        )
    })?;
    if arn.account == control.settings.account {
        return Err(Error::bad_request(
            "The ARN has the cluster's own account. Publish the layer with `aws lambda \
             publish-layer-version` instead.",
        ));
    }
    Ok(())
}

/// Stores the content for an ARN with wildcards, replacing any earlier content.
pub async fn put(control: &Control, pattern: &str, archive: Bytes) -> Result<Answer, Error> {
    check(control, pattern)?;
    let (catalog, key) = (&control.catalog, keys::supplied_layer(pattern));
    if catalog.read(|it| !it.exists(&key) && it.count(&keys::supplied_layers()) >= MAX_SUPPLIED) {
        let message = format!("The limit is {MAX_SUPPLIED} supplied layers. Remove unused ones.");
        return Err(Error::limit_exceeded(message));
    }
    let (size, unpacked) = (archive.len() as u64, code::measure(archive.clone()).await?);
    let id = catalog.keep_blob(archive).await.map_err(|error| errors::not_kept(&error))?;
    let code = Code { sha256: id.to_string(), size };
    let content = Content { arn: pattern.to_owned(), code, unpacked };
    let found = catalog.get(&key)?;
    let edit = match &found {
        Some(found) => release(Edit::new(), &found.value).update(&key, found, &content),
        None => Edit::new().create(&key, &content),
    };
    let committed = catalog.commit(claim(edit, &content)).await;
    for it in found.iter().map(|found| &found.value).chain([&content]) {
        code::settle(catalog, &it.code.sha256).await?;
    }
    control.settle(committed?).await;
    Ok(Answer::json(200, describe(&content)))
}

/// Lists the supplied layers.
pub async fn list(control: &Control) -> Result<Answer, Error> {
    let found = control.catalog.read(|documents| documents.list(&keys::supplied_layers()))?;
    let layers: Vec<Value> = found.iter().map(|found| describe(&found.value)).collect();
    Ok(Answer::json(200, json!({"layers": layers})))
}

/// Removes a supplied layer. Functions keep the content that they were configured with.
pub async fn remove(control: &Control, pattern: &str) -> Result<Answer, Error> {
    let (catalog, key) = (&control.catalog, keys::supplied_layer(pattern));
    let found = catalog.get(&key)?.ok_or_else(|| {
        Error::not_found(
            "No layer is supplied under this ARN. Run `turnpike functions supplied-layers` for the \
             list.",
        )
    })?;
    let index = catalog.commit(release(Edit::new(), &found.value).delete(&key, &found)).await?;
    code::settle(catalog, &found.value.code.sha256).await?;
    control.settle(index).await;
    Ok(Answer::empty(204))
}

/// Responds with the archive of a published or supplied layer version.
pub async fn archive(control: &Control, arn: &str) -> Result<Answer, Error> {
    let missing = || Error::not_found("The layer version does not exist.");
    let arn = LayerArn::parse(arn).ok_or_else(missing)?;
    let key = keys::layer_version(arn.name, arn.version.parse().unwrap_or_default());
    let content =
        control.catalog.read(|documents| match arn.account == control.settings.account {
            true => documents.get(&key).map(|found| found.map(|it| it.value.content)),
            false => supplied_layer(documents, &arn).map(|found| found.map(|it| it.value)),
        })?;
    code::download(control, &content.ok_or_else(missing)?.code).await
}

fn describe(Content { arn, code, unpacked }: &Content) -> Value {
    json!({"arn": arn, "sha256": code.sha256, "size": code.size, "unpackedSize": unpacked})
}
