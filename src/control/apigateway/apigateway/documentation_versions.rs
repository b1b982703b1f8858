//! Documentation versions: CreateDocumentationVersion, GetDocumentationVersions,
//! GetDocumentationVersion, UpdateDocumentationVersion, DeleteDocumentationVersion.
//!
//! A version is all parts of an API as they were at one commit.

use super::{Target, bounded, patch_description};
use crate::counts::check_room;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Page, operations};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{DocumentationVersion, Stage};

const MISSING: &str = "Invalid Documentation version specified";
/// Maximum number of documentation versions of an API.
const MAX_VERSIONS: u64 = 500;
const MAX_NAME: usize = 64;
const MAX_DESCRIPTION: usize = 1024;

impl Target<'_> {
    /// Copies all parts as of one commit. With `stageName` that stage shows the version from then
    /// on.
    pub(super) async fn create_documentation_version(&self, api: &ApiId) -> Result<Answer, Error> {
        let body = self.body;
        let name =
            body.required("documentationVersion", "Documentation version must be specified")?;
        bounded(Some(name.clone()), "documentation version", MAX_NAME)?;
        let description = body.non_empty("description")?;
        let description = bounded(description, "description", MAX_DESCRIPTION)?;
        let stage = body.non_empty("stageName")?.map(StageName::new);
        let now = self.control.clock.seconds();
        let key = keys::documentation_version(api, &name);
        let (version, edit) = self.read(|documents| {
            self.find_api(documents, api)?;
            if documents.exists(&key) {
                return Err(Error::conflict(format!(
                    "Documentation version already exists: {name}"
                )));
            }
            let count = documents.count(&keys::documentation_versions(api));
            check_room("An API", count, MAX_VERSIONS, "documentation versions")?;
            let parts = documents.list(&keys::documentation_parts(api))?;
            let parts = parts.into_iter().map(|found| found.value).collect();
            let version =
                DocumentationVersion { version: name.clone(), description, created: now, parts };
            let edit = Edit::new().require(&keys::rest_api(api));
            let Some(stage) = &stage else { return Ok((version, edit)) };
            let key = keys::stage(api, stage);
            let found = documents
                .get(&key)?
                .ok_or_else(|| Error::not_found("Invalid stage identifier specified"))?;
            let changed = Stage {
                documentation_version: Some(name.clone()),
                updated: now,
                ..found.value.clone()
            };
            Ok((version, edit.update(&key, &found, &changed)))
        })?;
        let index = self.commit(edit.create(&key, &version)).await?;
        if stage.is_some() {
            self.control.settle(index).await;
        }
        Ok(Answer::json(201, members(&version)))
    }

    /// Pages are in the order of names.
    pub(super) fn get_documentation_versions(&self, api: &ApiId) -> Result<Answer, Error> {
        let mut versions = self.list_in(api, &keys::documentation_versions(api))?;
        // Keys spell a slash in another way: their order need not be that of the names, by which
        // pages go on.
        versions.sort_by(|one, other| one.version.cmp(&other.version));
        Ok(Page::read(self.call)?.list(versions, |found| found.version.as_str(), members))
    }

    /// Shows name and description; the copied parts are seen in exports only.
    pub(super) fn get_documentation_version(
        &self,
        api: &ApiId,
        name: &str,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| self.find_version(documents, api, name))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Changes the description alone: the parts of a version never change.
    pub(super) async fn update_documentation_version(
        &self,
        api: &ApiId,
        name: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateDocumentationVersionInput")?;
        let found = self.read(|documents| self.find_version(documents, api, name))?;
        let mut changed = found.value.clone();
        for operation in &operations {
            patch_description(&mut changed.description, operation, MAX_DESCRIPTION)?;
        }
        self.save(Edit::new(), &keys::documentation_version(api, name), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a stage shows the version.
    pub(super) async fn delete_documentation_version(
        &self,
        api: &ApiId,
        name: &str,
    ) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = self.find_version(documents, api, name)?;
            let stages = keys::stages(api);
            let stands =
                |stage: &Stored<Stage>| stage.value.documentation_version.as_deref() == Some(name);
            if documents.list(&stages)?.iter().any(stands) {
                return Err(Error::bad_request(
                    "Active stages pointing to this documentation version must be moved or deleted",
                )
                .in_use());
            }
            // No stage may come to point at it between this look and the commit.
            let edit = Edit::new().unchanged(documents, &stages);
            Ok(edit.delete(&keys::documentation_version(api, name), &found))
        })?;
        self.commit(edit).await?;
        Ok(Answer::empty(202))
    }

    fn find_version(
        &self,
        documents: &Documents<'_>,
        api: &ApiId,
        name: &str,
    ) -> Result<Stored<DocumentationVersion>, Error> {
        self.find_api(documents, api)?;
        documents
            .get(&keys::documentation_version(api, name))?
            .ok_or_else(|| Error::not_found(MISSING))
    }
}

fn members(version: &DocumentationVersion) -> Members {
    Members::new()
        .set("version", version.version.as_str())
        .set("createdDate", version.created)
        .some("description", version.description.clone())
}
