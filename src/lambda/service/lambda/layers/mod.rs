//! Layers: PublishLayerVersion, GetLayerVersion, GetLayerVersionByArn, ListLayers,
//! ListLayerVersions and DeleteLayerVersion.
//!
//! A layer's archive is a blob, like a function's package. The layer and each function version that
//! uses it have their own claims on the blob, so a deleted layer stays available to its functions.

pub(super) mod attachment;
mod permissions;
pub mod supplied;

use serde_json::{Value, json};

use super::errors::no_resource;
use super::show::time_of;
use super::{Target, code, errors, lists, unsupported};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::access::Needs;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_functions::supplied_layer;
use turnpike_mapping::query::encoded;
use turnpike_model::arn;
use turnpike_model::function::{FunctionName, Policy};
use turnpike_model::layer::{self, Content, Layer, LayerArn, LayerVersion};

/// Maximum number of layers and their versions together.
const MAX_DOCUMENTS: u64 = 100_000;

/// A layer that a path names, by its name or by its ARN.
struct Named {
    name: String,
    /// The layer's ARN, without a version.
    arn: String,
    /// Whether the layer belongs to the cluster's account.
    is_own: bool,
    /// Whether the path has an ARN, whose region must then match the layer's.
    is_arn: bool,
}

fn version_number(text: &str) -> Result<u64, Error> {
    text.parse()
        .ok()
        .filter(|number| *number > 0)
        .ok_or_else(|| errors::invalid("Layer Version Cannot be less than 1"))
}

impl Target<'_> {
    /// The permission on the layer in the path, or on its version if the path has one.
    pub(super) fn layer(&self) -> Needs {
        let (arn, version) = (self.named_layer(self.context.first())?.arn, self.context.second());
        // Policies must see the number that the operation uses, however the path spells it.
        let version = version.parse::<u64>().map_or(version.to_owned(), |it| it.to_string());
        let arn = if version.is_empty() { arn } else { format!("{arn}:{version}") };
        Ok(vec![self.layer_need(self.context.route.operation.action, &arn)])
    }

    /// The permission on the layer version in the query.
    pub(super) fn layer_in_query(&self) -> Needs {
        let arn = self.call.parameter("Arn").unwrap_or_default();
        Ok(vec![self.layer_need("GetLayerVersion", &arn)])
    }

    fn named_layer(&self, text: &str) -> Result<Named, Error> {
        let (account, region) =
            (&self.control.settings.account, self.control.region_for(self.call));
        let partition = arn::partition(&region);
        let arn = match layer::is_name(text) {
            true => format!("arn:{partition}:lambda:{region}:{account}:layer:{text}"),
            false => text.to_owned(),
        };
        let version = format!("{arn}:1");
        let parsed = LayerArn::parse(&version).ok_or_else(no_resource)?;
        Ok(Named {
            name: parsed.name.to_owned(),
            is_own: parsed.account == account,
            is_arn: arn == text,
            arn,
        })
    }

    /// Each call publishes a new version, even if the content is unchanged.
    pub(super) async fn publish_layer_version(&self, text: &str) -> Result<Answer, Error> {
        let Named { name, arn, is_own, .. } = self.named_layer(text)?;
        unsupported::reject(self.body)?;
        if !is_own {
            return Err(errors::invalid(format!(
                "The layer {arn} belongs to another account. To provide its content, run \
                 `turnpike functions supply-layer`."
            )));
        }
        if !self.refers_to(&arn, &self.named_layer(&name)?.arn) {
            return Err(attachment::other_region(&self.control.region_for(self.call)));
        }
        let runtimes = self.body.texts("CompatibleRuntimes")?.unwrap_or_default();
        let architectures = self.body.texts("CompatibleArchitectures")?.unwrap_or_default();
        let description = self.body.text("Description")?.unwrap_or_default();
        let license = self.body.non_empty("LicenseInfo")?;
        let catalog = &self.control.catalog;
        if catalog.read(|documents| documents.count(&keys::layers())) >= MAX_DOCUMENTS {
            return Err(errors::invalid(
                "The cluster has reached its limit of layer versions. Delete unused ones first.",
            ));
        }
        let Some(package) = self.context.once(self.take_package()).await? else {
            return Err(errors::invalid("Please provide a source for layer content."));
        };
        let (key, code, unpacked) = (keys::layer(&name), package.code.clone(), package.unpacked);
        let found = catalog.get(&key)?;
        let number = found.as_ref().map_or(0, |found| found.value.published) + 1;
        let content = Content { arn: format!("{arn}:{number}"), code, unpacked };
        let (created, policy) = (self.now(), Policy::default());
        let version = LayerVersion {
            content,
            number,
            created,
            description,
            runtimes,
            architectures,
            license,
            policy,
        };
        let edit = claim(Edit::new(), &version.content)
            .create(&keys::layer_version(&name, number), &version);
        let layer = Layer { name, published: number };
        let edit = edit.upsert(&key, found.as_ref(), &layer);
        self.commit(edit).await?;
        code::settle(catalog, &version.content.code.sha256).await?;
        let mut members = self.with_content(summary(&version), &version.content);
        // The response repeats the lists of the request, even empty ones.
        for name in ["CompatibleRuntimes", "CompatibleArchitectures"] {
            members = members.some(name, self.body.texts(name)?);
        }
        Ok(Answer::json(201, members))
    }

    /// A public layer is found if an operator has supplied its content.
    pub(super) fn get_layer_version(&self, text: &str, number: &str) -> Result<Answer, Error> {
        let (named, version) = (self.named_layer(text)?, version_number(number)?);
        let catalog = &self.control.catalog;
        if named.is_own {
            let found = catalog.read(|documents| self.find_layer(documents, text, number))?.1.value;
            return Ok(Answer::json(200, self.with_content(summary(&found), &found.content)));
        }
        let arn = format!("{}:{version}", named.arn);
        let parsed = LayerArn::parse(&arn).ok_or_else(no_resource)?;
        let found = catalog.read(|documents| supplied_layer(documents, &parsed))?;
        let found = found.ok_or_else(|| errors::not_found(supplied::missing(&parsed)))?;
        let members = Members::new().set("LayerVersionArn", arn.as_str()).set("Version", version);
        Ok(Answer::json(200, self.with_content(members, &Content { arn, ..found.value })))
    }

    /// Responds like `GetLayerVersion`.
    pub(super) fn get_layer_version_by_arn(&self) -> Result<Answer, Error> {
        let arn = self.call.parameter("Arn").unwrap_or_default();
        let (layer, number) = arn.rsplit_once(':').unwrap_or_default();
        self.get_layer_version(layer, number)
    }

    /// Lists the newest version first. An unknown layer has no versions.
    pub(super) fn list_layer_versions(&self, text: &str) -> Result<Answer, Error> {
        let (named, page) = (self.named_layer(text)?, lists::Page::read(self.call)?);
        let mut found = self.control.catalog.read(|it| self.matching_versions(it, &named.name))?;
        found.retain(|version| self.is_version_of(&named, version));
        found.reverse();
        let (found, marker) = page.take(found, |it| format!("{:020}", u64::MAX - it.number));
        let versions: Vec<Value> = found.iter().map(|version| summary(version).into()).collect();
        let members = Members::new().some("NextMarker", marker).set("LayerVersions", versions);
        Ok(Answer::json(200, members))
    }

    /// Lists the layers that have a version which matches the filters.
    pub(super) fn list_layers(&self) -> Result<Answer, Error> {
        let (page, mut found) = (lists::Page::read(self.call)?, Vec::new());
        // Layers have no state of their own, because only their versions can be created.
        let states = self.call.parameters("States");
        if !states.is_empty() && !states.iter().any(|state| state == "None") {
            return Ok(Answer::json(200, json!({"Layers": []})));
        }
        self.control.catalog.read(|documents| {
            for Stored { value: Layer { name, .. }, .. } in documents.list(&keys::layers())? {
                found.extend(self.matching_versions(documents, &name)?.pop().map(|it| (name, it)));
            }
            Ok::<_, Error>(())
        })?;
        let (found, marker) = page.take(found, |(name, _)| name.clone());
        let show = |(name, version): &(String, LayerVersion)| {
            let (arn, latest) = (layer_of(&version.content.arn), Value::from(summary(version)));
            json!({"LayerName": name, "LayerArn": arn, "LatestMatchingVersion": latest})
        };
        let layers: Vec<Value> = found.iter().map(show).collect();
        Ok(Answer::json(200, Members::new().some("NextMarker", marker).set("Layers", layers)))
    }

    /// Succeeds if the version does not exist, as at AWS.
    pub(super) async fn delete_layer_version(
        &self,
        text: &str,
        number: &str,
    ) -> Result<Answer, Error> {
        let named = self.named_layer(text)?;
        let key = keys::layer_version(&named.name, version_number(number)?);
        let found = self.control.catalog.get(&key)?;
        if let Some(found) = found.filter(|it| self.is_version_of(&named, &it.value)) {
            let content = &found.value.content;
            self.commit(release(Edit::new(), content).delete(&key, &found)).await?;
            code::settle(&self.control.catalog, &content.code.sha256).await?;
        }
        Ok(Answer::empty(204))
    }

    /// Finds a version of one of the cluster's layers, with the layer's name.
    fn find_layer(
        &self,
        documents: &Documents<'_>,
        text: &str,
        number: &str,
    ) -> Result<(String, Stored<LayerVersion>), Error> {
        let named = self.named_layer(text)?;
        let found = documents.get(&keys::layer_version(&named.name, version_number(number)?))?;
        let found = found.filter(|it| self.is_version_of(&named, &it.value));
        Ok((named.name, found.ok_or_else(no_resource)?))
    }

    /// Compares the account and the region of a layer's ARN with those of a version of that name.
    fn is_version_of(&self, named: &Named, version: &LayerVersion) -> bool {
        !named.is_arn || self.refers_to(&named.arn, layer_of(&version.content.arn))
    }

    /// The versions that match the filters in the query, oldest first.
    fn matching_versions(
        &self,
        documents: &Documents<'_>,
        name: &str,
    ) -> Result<Vec<LayerVersion>, Error> {
        let runtime = self.call.non_empty("CompatibleRuntime");
        let architecture = self.call.non_empty("CompatibleArchitecture");
        let matches = |version: &LayerVersion| {
            runtime.as_ref().is_none_or(|it| version.runtimes.contains(it))
                && architecture.as_ref().is_none_or(|it| version.architectures.contains(it))
        };
        let versions = documents.list(&keys::layer_versions(name))?;
        Ok(versions.into_iter().map(|found| found.value).filter(matches).collect())
    }

    /// Adds the layer's ARN and the archive, with a link that is valid for ten minutes.
    fn with_content(&self, members: Members, content: &Content) -> Members {
        let path = format!("/_turnpike/layers/{}/code", encoded(&content.arn));
        let archive = Members::new()
            .some("Location", self.link(&path))
            .set("CodeSha256", code::shown(&content.code))
            .set("CodeSize", content.code.size);
        members.set("LayerArn", layer_of(&content.arn)).set("Content", archive)
    }
}

/// The members of a version in a list.
fn summary(version: &LayerVersion) -> Members {
    Members::new()
        .set("LayerVersionArn", version.content.arn.as_str())
        .set("Version", version.number)
        .set("Description", version.description.as_str())
        .set("CreatedDate", time_of(version.created))
        .unless_empty("CompatibleRuntimes", json!(version.runtimes))
        .unless_empty("CompatibleArchitectures", json!(version.architectures))
        .some("LicenseInfo", version.license.clone())
}

/// The ARN of a layer, given the ARN of one of its versions.
fn layer_of(version: &str) -> &str {
    version.rsplit_once(':').unwrap_or_default().0
}

/// Records that a layer has its archive, so that the blob is kept.
fn claim(edit: Edit, content: &Content) -> Edit {
    edit.put(
        &keys::blob_claim(&content.code.sha256, &content.arn),
        &FunctionName::new(&content.arn),
    )
}

fn release(edit: Edit, content: &Content) -> Edit {
    edit.discard(&keys::blob_claim(&content.code.sha256, &content.arn))
}
