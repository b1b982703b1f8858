//! Base path mappings: CreateBasePathMapping, GetBasePathMappings, GetBasePathMapping,
//! UpdateBasePathMapping, DeleteBasePathMapping.

use super::domain_name_lookup;
use super::{Target, mappings};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, Page, any_of, operations, patched,
};
use turnpike_model::id::{ApiId, StageName, lowercase_alphanumeric};
use turnpike_model::rest::BasePathMapping;

const MISSING: &str = "Invalid base path mapping identifier specified";
const TAKEN: &str = "Base path already exists for this domain name";
const PATHS: &[&str] = &["/basePath", "/restapiId", "/stage"];
/// How AWS writes the empty base path.
const NONE: &str = "(none)";

impl Target<'_> {
    /// API and stage must exist. Every node serves them at the domain name when the call is
    /// answered.
    pub(super) async fn create_base_path_mapping(
        &self,
        domain_name: &str,
    ) -> Result<Answer, Error> {
        let domain = self.label(domain_name);
        let mapping = BasePathMapping {
            id: Some(lowercase_alphanumeric(BasePathMapping::ID_LENGTH)),
            base_path: base_path(&self.body.text("basePath")?.unwrap_or_default())?,
            api: ApiId::new(self.body.required("restApiId", mappings::UNKNOWN_API)?),
            stage: self.body.non_empty("stage")?.map(StageName::new),
            domain,
        };
        let edit = self.read(|documents| mappings::create(documents, &mapping, TAKEN))?;
        self.publish(edit).await?;
        Ok(Answer::json(201, members(&mapping)))
    }

    /// Pages are in the order of base paths; the empty one is called `(none)`.
    pub(super) fn get_base_path_mappings(&self, domain_name: &str) -> Result<Answer, Error> {
        let page = Page::read(self.call)?;
        let domain = self.label(domain_name);
        let found = self.list_below(&keys::base_path_mappings(&domain), |documents| {
            domain_name_lookup::find(documents, &domain)
        })?;
        Ok(page.list(found, shown, members))
    }

    /// Finds the mapping by its base path, with `(none)` for the empty one.
    pub(super) fn get_base_path_mapping(
        &self,
        domain_name: &str,
        path: &str,
    ) -> Result<Answer, Error> {
        let domain = self.label(domain_name);
        let found = self.read(|documents| find(documents, &domain, path))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// A new base path moves the mapping, and is a conflict if another mapping has it. Every node
    /// serves the change when the call is answered.
    pub(super) async fn update_base_path_mapping(
        &self,
        domain_name: &str,
        path: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateBasePathMappingInput")?;
        let domain = self.label(domain_name);
        let (changed, edit) = self.read(|documents| {
            let found = find(documents, &domain, path)?;
            let changed = patched(&found.value, &operations, patch)?;
            let edit = match changed == found.value {
                true => None,
                false => Some(mappings::update(documents, &found, &changed, TAKEN)?),
            };
            Ok((changed, edit))
        })?;
        if let Some(edit) = edit {
            self.publish(edit).await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// No node serves the base path when the call is answered.
    pub(super) async fn delete_base_path_mapping(
        &self,
        domain_name: &str,
        path: &str,
    ) -> Result<Answer, Error> {
        let domain = self.label(domain_name);
        let found = self.read(|documents| find(documents, &domain, path))?;
        self.publish(mappings::delete(&found, Edit::new())).await?;
        Ok(Answer::empty(202))
    }
}

fn find(
    documents: &Documents<'_>,
    label: &str,
    path: &str,
) -> Result<Stored<BasePathMapping>, Error> {
    domain_name_lookup::find(documents, label)?;
    let path = if path == NONE { "" } else { path };
    documents.get(&keys::base_path_mapping(label, path))?.ok_or_else(|| Error::not_found(MISSING))
}

/// Reads a base path as clients write it.
fn base_path(text: &str) -> Result<String, Error> {
    if text == NONE {
        return Ok(String::new());
    }
    if text.contains('/') {
        return Err(Error::bad_request(
            "API Gateway V1 doesn't support the slash character (/) in base path mappings. To create a multi-level base path mapping, use API Gateway V2.",
        ));
    }
    if !mappings::is_path(text) {
        return Err(mappings::invalid_path());
    }
    Ok(text.to_owned())
}

fn shown(mapping: &BasePathMapping) -> &str {
    if mapping.base_path.is_empty() { NONE } else { &mapping.base_path }
}

fn members(mapping: &BasePathMapping) -> Members {
    Members::new()
        .set("basePath", shown(mapping))
        .set("restApiId", mapping.api.as_str())
        .some("stage", mapping.stage.as_ref().map(StageName::as_str))
}

/// What of a base path mapping can be patched, and how; clients spell two of the paths in two ways.
fn patch(mapping: &mut BasePathMapping, operation: &Operation) -> Result<(), Error> {
    match (operation.op, operation.parts().as_slice()) {
        (Op::Replace, ["basePath" | "basepath"]) => {
            mapping.base_path = base_path(operation.text())?
        }
        (Op::Replace, ["restapiId" | "restApiId"]) => mapping.api = ApiId::new(operation.text()),
        (Op::Replace, ["stage"]) => mapping.stage = operation.some_text().map(StageName::new),
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base_paths_are_one_segment() {
        for (text, expected) in [
            ("", Some("")),
            ("(none)", Some("")),
            ("v1", Some("v1")),
            ("a.b-c_d$+!*'()", Some("a.b-c_d$+!*'()")),
            ("a/b", None),
            ("a b", None),
            ("a?b", None),
        ] {
            assert_eq!(base_path(text).ok().as_deref(), expected, "{text}");
        }
        assert!(base_path(&"x".repeat(301)).is_err());
    }
}
