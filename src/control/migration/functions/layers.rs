//! Layers. A version is identified by its content, because its number in the cluster may differ.

use anyhow::Result;
use serde_json::{Value, json};

use super::lambda::{LAMBDA, MAX_PACKAGE, download, list};
use crate::compare::is_same;
use crate::item::Item;
use crate::members::{Members, without};
use crate::report::Level;
use crate::run::Run;
use crate::side::found;
use turnpike_mapping::query::encoded;

const KIND: &str = "layer";
// botocore: lambda GetLayerVersionResponse
const GET_LAYER_VERSION_RESPONSE: Members = Members {
    moved: "Content Description CompatibleArchitectures CompatibleRuntimes LicenseInfo",
    computed: "LayerArn LayerVersionArn CreatedDate Version",
};

/// Copies a layer's version. The result is `true` if functions in the cluster can use it.
pub(super) async fn copy(run: &Run<'_>, arn: &str) -> Result<bool> {
    let own = arn.strip_prefix(&format!("{}:layer:", run.from.arn_start(LAMBDA)));
    let Some((name, number)) = own.and_then(|it| it.split_once(':')) else {
        return is_supplied(run, arn).await;
    };
    let (id, versions) =
        (format!("{name}:{number}"), format!("/2018-10-31/layers/{name}/versions"));
    let (about, path) = (Item::about(KIND, &id, ""), format!("{versions}/{number}"));
    let Some(source) = run.read(&about, found(run.source.get(LAMBDA, &path).await))? else {
        return Ok(false);
    };
    let fits = |it: &Value| it["Content"]["CodeSize"].as_u64() <= Some(MAX_PACKAGE as u64);
    let Some(source) = source.filter(fits) else {
        let message = format!(
            "The version is deleted at the source, or is larger than {} MiB.",
            MAX_PACKAGE >> 20
        );
        about.report(Level::Warning, message, "Give the functions another version of the layer.");
        run.add_findings(&about);
        return Ok(false);
    };
    let source = normalized(source);
    let Some(present) = run.read(&about, find(run, &versions, number, &source).await)? else {
        return Ok(false);
    };
    let mut copy = present.as_ref().map_or(number.to_owned(), |it| it["Version"].to_string());
    let mut item = Item::new(KIND, &id, "", source, present.map(normalized));
    item.is_atomic = true;
    let publish = async || {
        let mut body = without(&item.source, &["Content"]);
        let package = download(run.source, &path, &item.source["Content"]["CodeSha256"]).await?;
        body["Content"] = json!({"ZipFile": package});
        let published = run.target.call(LAMBDA, "POST", &versions, &body).await?;
        copy = published["Version"].to_string();
        Ok(normalized(published))
    };
    let has_moved = run.sync(&item, publish).await?;
    run.renames.add(arn, format!("{}:layer:{name}:{copy}", run.to.arn_start(LAMBDA)));
    if copy != number {
        let message = format!("The version has the number {copy} in the cluster.");
        about.report(Level::Note, message, "Update templates that name the number.");
        run.add_findings(&about);
    }
    Ok(has_moved)
}

fn normalized(version: Value) -> Value {
    let mut version = GET_LAYER_VERSION_RESPONSE.known(version);
    version["Content"] = json!({"CodeSha256": version["Content"]["CodeSha256"]});
    version
}

/// Finds the cluster's oldest copy of a version, or the copy with the same number.
async fn find(
    run: &Run<'_>,
    versions: &str,
    number: &str,
    wanted: &Value,
) -> Result<Option<Value>> {
    let mut all = list(run.target, versions, "LayerVersions").await?;
    all.sort_by_key(|it| (it["Version"].as_u64() != number.parse().ok(), it["Version"].as_u64()));
    let wanted = without(wanted, &["$unknown"]);
    for listed in all {
        let version = run.target.get(LAMBDA, &format!("{versions}/{}", listed["Version"])).await?;
        if is_same("", &wanted, &normalized(version.clone())) {
            return Ok(Some(version));
        }
    }
    Ok(None)
}

/// Whether an operator has supplied another account's layer. Its content runs in every function that
/// names the ARN, so that decision is not made here.
async fn is_supplied(run: &Run<'_>, arn: &str) -> Result<bool> {
    let (about, path) = (Item::about(KIND, arn, ""), "/2018-10-31/layers?find=LayerVersion&Arn=");
    let layer = found(run.target.get(LAMBDA, &format!("{path}{}", encoded(arn))).await);
    let layer = run.read(&about, layer)?.flatten();
    let is_supplied = layer.is_some();
    if !is_supplied {
        let advice = "Download it with `aws lambda get-layer-version-by-arn`, and provide it with `turnpike functions supply-layer`.";
        about.report(
            Level::Warning,
            "The layer belongs to another account, and the cluster does not have it.",
            advice,
        );
        run.add_findings(&about);
    }
    Ok(is_supplied)
}
