//! Resolves what a caller named to the version that runs, and checks that the caller may invoke it.

use super::error::InvokeError;
use super::pool::Key;
use super::{Caller, Inner, Invocation, tenants};
use turnpike_catalog::{Documents, keys};
use turnpike_model::function::{Alias, Function, FunctionName, LATEST, Version};
use turnpike_model::rest::Strings;

/// The version that an invocation runs.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) name: FunctionName,
    pub(super) version: Version,
    /// Reserved concurrency: the maximum number of concurrent invocations of the function.
    pub(super) reserved: Option<u32>,
    /// Whether recursive invocation loops are stopped.
    pub(super) stops_loops: bool,
    /// The ARN that the caller used, with its qualifier.
    pub(super) arn: String,
    /// The region of the function.
    pub(super) region: String,
    /// The tenant ID, if the function is in tenant isolation mode.
    pub(super) tenant: Option<String>,
}

impl Target {
    pub(super) fn key(&self) -> Key {
        Key {
            name: self.name.clone(),
            label: self.version.label(),
            revision: self.version.revision_id.clone(),
            tenant: self.tenant.clone(),
        }
    }
}

impl Inner {
    /// The version that an invocation runs.
    pub(super) async fn target(
        &self,
        invocation: &Invocation,
        tenant: Option<&str>,
    ) -> Result<Target, InvokeError> {
        match self.resolve(invocation, tenant) {
            // Another node may have created it a moment ago.
            Err(error) if error.status == 404 => {
                self.catalog.fresh().await?;
                self.resolve(invocation, tenant)
            }
            resolved => resolved,
        }
    }

    /// Finds the version that an invocation names, and checks the caller's permission and tenant.
    pub(super) fn resolve(
        &self,
        invocation: &Invocation,
        tenant: Option<&str>,
    ) -> Result<Target, InvokeError> {
        let called = self.arn_scope.parse(&invocation.function, invocation.qualifier.as_deref())?;
        let qualifier = called.qualifier.as_deref();
        self.catalog.read(|documents| {
            let function = documents.get(&keys::function(&called.name))?.map(|found| found.value);
            let function = function.ok_or_else(|| {
                InvokeError::not_found(
                    &self.arn_scope.arn(&called.name, qualifier.or(Some(LATEST))),
                )
            })?;
            let scope = self.arn_scope.of(&function);
            let arn = scope.arn(&called.name, qualifier);
            let (reserved, stops_loops) = (function.reserved, function.stops_loops);
            let version = find(documents, function, qualifier)?
                .ok_or_else(|| InvokeError::not_found(&arn))?;
            if let Some(caller) = &invocation.caller {
                // The function's own policy covers invocations without a qualifier; versions and
                // aliases have their own.
                let qualifier = qualifier.filter(|qualifier| *qualifier != LATEST);
                let policy = documents.pick(&keys::function_policy(&called.name, qualifier));
                let allows = |caller: &Caller| {
                    policy.as_ref().map_or(Ok(false), |it| self.policies.allow(it, &arn, caller))
                };
                let alias = || caller.api_in(&self.arn_scope.region);
                if !allows(caller)? && !alias().map_or(Ok(false), |it| allows(&it))? {
                    return Err(InvokeError::denied(&caller.principal, &arn));
                }
            }
            tenants::check(&version, tenant)?;
            let (name, tenant) = (called.name.clone(), tenant.map(str::to_owned));
            Ok(Target { name, version, reserved, stops_loops, arn, region: scope.region, tenant })
        })
    }

    /// The environment variables that were configured for a version.
    pub(super) fn variables(&self, target: &Target) -> Result<Strings, InvokeError> {
        if target.version.environment.is_none() {
            return Ok(Strings::new());
        }
        let key = keys::function_environment(&target.name, &target.version.label());
        let sealed = self.catalog.read(|documents| documents.get(&key))?;
        let opened = sealed.and_then(|sealed| self.catalog.unseal(&sealed.value));
        let read = opened.and_then(|text| serde_json::from_slice(&text).ok());
        read.ok_or_else(|| {
            InvokeError::service(
                "The function's environment variables can't be decrypted: they were encrypted \
                 with a different cluster secret or encryption key. Set them again.",
            )
        })
    }

    /// Whether this is still the revision in the catalog, so that its environments may be reused.
    pub(super) fn is_current(&self, key: &Key) -> bool {
        self.catalog.read(|documents| {
            let revision = match key.label.parse() {
                Ok(number) => {
                    documents.get(&keys::function_version(&key.name, number)).ok().flatten()
                }
                Err(_) => documents.get(&keys::function(&key.name)).ok().flatten().map(|found| {
                    turnpike_catalog::Stored { revision: found.revision, value: found.value.latest }
                }),
            };
            revision.is_some_and(|version| version.value.revision_id == key.revision)
        })
    }
}

/// The version that a qualifier names.
fn find(
    documents: &Documents<'_>,
    function: Function,
    qualifier: Option<&str>,
) -> Result<Option<Version>, turnpike_catalog::Error> {
    let label = match qualifier {
        None | Some(LATEST) => return Ok(Some(function.latest)),
        Some(qualifier) if qualifier.bytes().all(|byte| byte.is_ascii_digit()) => {
            qualifier.to_owned()
        }
        Some(alias) => match documents.get(&keys::function_alias(&function.name, alias))? {
            Some(alias) => route(&alias.value, rand::random()).to_owned(),
            None => return Ok(None),
        },
    };
    if label == LATEST {
        return Ok(Some(function.latest));
    }
    let Ok(number) = label.parse() else { return Ok(None) };
    Ok(documents.get(&keys::function_version(&function.name, number))?.map(|found| found.value))
}

/// The version that an alias routes to, for a random number between 0 and 1.
fn route(alias: &Alias, draw: f64) -> &str {
    let mut passed = 0.0;
    for (version, weight) in &alias.weights {
        passed += weight;
        if draw < passed {
            return version;
        }
    }
    &alias.version
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn an_alias_routes_by_weight() {
        let alias = Alias {
            name: "live".to_owned(),
            version: "1".to_owned(),
            description: String::new(),
            weights: BTreeMap::from([("2".to_owned(), 0.25)]),
            revision_id: String::new(),
        };
        for (draw, expected) in [(0.0, "2"), (0.24, "2"), (0.25, "1"), (0.99, "1")] {
            assert_eq!(route(&alias, draw), expected, "{draw}");
        }
        assert_eq!(route(&Alias { weights: BTreeMap::new(), ..alias }, 0.0), "1");
    }
}
