//! The layers of function versions: their permissions, their limits, and the claims that keep their
//! archives.

use std::sync::Arc;

use serde_json::json;

use super::super::{Target, code, errors};
use super::supplied;
use turnpike_catalog::{Catalog, Documents, Edit, Key, keys};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_functions::archive::MAX_UNPACKED;
use turnpike_functions::supplied_layer;
use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::arn::is_account;
use turnpike_model::function::{FunctionName, Version};
use turnpike_model::layer::{Content, LayerArn};

/// Maximum number of layers of a function: AWS's limit.
const MAX_LAYERS: usize = 5;

/// The error for the ARN of one of the cluster's layers with another region than `expected`.
pub(super) fn other_region(expected: &str) -> Error {
    errors::invalid(format!(
        "Layers are not in the same region as the function. Layers are expected to be in region \
         {expected}."
    ))
}

impl Target<'_> {
    /// An action on a layer. Look-ups ignore the region of the cluster's own layers, so the ARN is
    /// also checked with the cluster's region.
    pub(super) fn layer_need(&self, action: &str, arn: &str) -> Need {
        let mut need = Need::new(format!("lambda:{action}"), arn);
        // Another account's resource needs a policy. For a layer of the cluster's own account, a
        // policy would replace the caller's permission.
        let account = arn.split(':').nth(4).filter(|account| is_account(account));
        if account.is_some_and(|account| account != self.control.settings.account) {
            let public = json!({"Version": "2012-10-17", "Statement": [
                {"Effect": "Allow", "Principal": "*", "Action": need.action, "Resource": "*"},
            ]});
            need.policy = ResourcePolicy::parse(&public).ok().map(Arc::new);
        }
        need.also_in(&self.control.settings.region)
    }

    /// Adds the permissions that a call needs to attach its `Layers`.
    pub(in crate::lambda) fn with_layer_needs(&self, mut needs: Vec<Need>) -> Needs {
        if matches!(self.context.operation(), "CreateFunction" | "UpdateFunctionConfiguration") {
            let arns = self.layer_arns()?.unwrap_or_default();
            needs = needs.into_iter().map(|it| it.with_key("lambda:layer", arns.clone())).collect();
            needs.extend(arns.iter().map(|arn| self.layer_need("GetLayerVersion", arn)));
        }
        Ok(needs)
    }

    fn layer_arns(&self) -> Result<Option<Vec<String>>, Error> {
        let arns = self.body.texts("Layers")?;
        if arns.as_ref().is_some_and(|arns| arns.len() > MAX_LAYERS) {
            return Err(errors::invalid(format!(
                "Cannot reference more than {MAX_LAYERS} layers."
            )));
        }
        Ok(arns)
    }

    /// Finds the `Layers` of a call, and returns them with an edit that relies on their existence.
    /// The `present` layers are returned if the call has none, and stay usable after their deletion.
    pub(in crate::lambda) fn find_layers(
        &self,
        present: &[Content],
    ) -> Result<(Vec<Content>, Edit), Error> {
        let Some(arns) = self.layer_arns()? else { return Ok((present.to_vec(), Edit::new())) };
        let (mut layers, mut edit) = (Vec::<Content>::new(), Edit::new());
        for text in &arns {
            let unknown = || errors::invalid(format!("Layer version {text} does not exist."));
            let arn = LayerArn::parse(text).ok_or_else(unknown)?;
            let is_same = |it: LayerArn<'_>| (it.account, it.name) == (arn.account, arn.name);
            if let Some(other) =
                layers.iter().find(|it| LayerArn::parse(&it.arn).is_some_and(is_same))
            {
                return Err(errors::invalid(format!(
                    "Two different versions of the same layer are not allowed to be referenced in \
                     the same function. {} and {text} are versions of the same layer.",
                    other.arn
                )));
            }
            let found =
                self.control.catalog.read(|documents| self.find_content(documents, &arn))?;
            let kept =
                || present.iter().find(|it| it.arn == *text).map(|it| (it.clone(), Edit::new()));
            let (content, condition) = found.or_else(kept).ok_or_else(|| {
                match arn.account == self.control.settings.account {
                    true => unknown(),
                    false => errors::invalid(supplied::missing(&arn)),
                }
            })?;
            let is_own = arn.account == self.control.settings.account;
            if is_own && kept().is_none() && !self.refers_to(text, &content.arn) {
                return Err(other_region(&self.control.region_for(self.call)));
            }
            layers.push(Content { arn: text.clone(), ..content });
            edit = edit.and(condition);
        }
        Ok((layers, edit))
    }

    fn find_content(
        &self,
        documents: &Documents<'_>,
        arn: &LayerArn<'_>,
    ) -> Result<Option<(Content, Edit)>, Error> {
        if arn.account != self.control.settings.account {
            return Ok(supplied_layer(documents, arn)?.map(|found| {
                let edit = Edit::new().rely_on(&keys::supplied_layer(&found.value.arn), &found);
                (found.value, edit)
            }));
        }
        let key = keys::layer_version(arn.name, arn.version.parse().unwrap_or_default());
        Ok(documents.get(&key)?.map(|found| (found.value.content, Edit::new().require(&key))))
    }
}

/// Rejects layers that exceed the size limit together with code of `unpacked` bytes.
pub(in crate::lambda) fn check_size(layers: &[Content], unpacked: u64) -> Result<(), Error> {
    let total = unpacked + layers.iter().map(|layer| layer.unpacked).sum::<u64>();
    if total <= MAX_UNPACKED {
        return Ok(());
    }
    Err(errors::invalid(format!(
        "Function code combined with layers exceeds the maximum allowed size of {MAX_UNPACKED} \
         bytes. The actual size is {total} bytes."
    )))
}

fn claims(name: &FunctionName, version: &Version) -> Vec<Key<FunctionName>> {
    let user = format!("{name}:{}:layer", version.label());
    version.layers.iter().map(|layer| keys::blob_claim(&layer.code.sha256, &user)).collect()
}

/// Records that a version uses the archives of its layers.
pub(in crate::lambda) fn claim(edit: Edit, name: &FunctionName, version: &Version) -> Edit {
    claims(name, version).iter().fold(edit, |edit, key| edit.put(key, name))
}

/// Removes the records of [`claim`].
pub(in crate::lambda) fn release(edit: Edit, name: &FunctionName, version: &Version) -> Edit {
    claims(name, version).iter().fold(edit, |edit, key| edit.discard(key))
}

/// Keeps or removes the archives of layers, after a commit has changed their claims.
pub(in crate::lambda) async fn settle(catalog: &Catalog, layers: &[Content]) -> Result<(), Error> {
    for layer in layers {
        code::settle(catalog, &layer.code.sha256).await?;
    }
    Ok(())
}
