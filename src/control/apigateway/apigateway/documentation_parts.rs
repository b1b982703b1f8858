//! Documentation parts: CreateDocumentationPart, GetDocumentationParts, GetDocumentationPart,
//! UpdateDocumentationPart, DeleteDocumentationPart.

use super::{Target, undocumented};
use crate::definition::documentation::{MAX_PARTS, check_properties};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members, Op, Page, any_of, operations};
use turnpike_model::id::{ApiId, DocumentationPartId};
use turnpike_model::rest::{DocumentationPart, Location, LocationType};

const MISSING: &str = "Invalid Documentation part identifier specified";

/// Which parts a list is to hold.
struct Filter {
    kind: Option<String>,
    name: Option<String>,
    path: Option<String>,
}

impl Target<'_> {
    /// A location has one part; a second is a conflict, also if it spells out defaults that the
    /// first left to AWS.
    pub(super) async fn create_documentation_part(&self, api: &ApiId) -> Result<Answer, Error> {
        let location = self.body.object("location")?;
        let location = read_location(&location.unwrap_or_default()).map_err(Error::bad_request)?;
        let properties = self.body.text("properties")?.unwrap_or_default();
        check_properties(&properties)?;
        let part = DocumentationPart {
            id: self.new_id(DocumentationPartId::random(), DocumentationPartId::new, |id| {
                keys::documentation_part(api, id)
            })?,
            location,
            properties,
        };
        let claim = keys::documentation_location(api, &part.location);
        self.read(|documents| {
            self.find_api(documents, api)?;
            if documents.exists(&claim) {
                return Err(Error::conflict(format!(
                    "Documentation part already exists for the specified location: {}",
                    printed(&part.location)
                )));
            }
            check_number(documents.count(&keys::documentation_parts(api)) + 1)
        })?;
        let edit = Edit::new().require(&keys::rest_api(api)).create(&claim, &part.id);
        let edit = edit.create(&keys::documentation_part(api, &part.id), &part);
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&part)))
    }

    /// With `locationStatus=UNDOCUMENTED` lists what has no part, which is found in the API as it
    /// is now.
    pub(super) fn get_documentation_parts(&self, api: &ApiId) -> Result<Answer, Error> {
        let status = self.call.non_empty("locationStatus");
        let parameter = |name| self.call.non_empty(name);
        let filter =
            Filter { kind: parameter("type"), name: parameter("name"), path: parameter("path") };
        let page = Page::read(self.call)?;
        if status.as_deref() == Some("UNDOCUMENTED") {
            let things = self.read(|documents| {
                self.find_api(documents, api)?;
                undocumented::locations(documents, api)
            })?;
            let things =
                things.into_iter().filter(|(_, location)| filter.takes(location)).collect();
            let shown = |(_, at): &(String, Location)| Members::new().set("location", spell(at));
            return Ok(page.list(things, |(spelled, _)| spelled, shown));
        }
        let parts = self.list_in(api, &keys::documentation_parts(api))?;
        let parts = parts.into_iter().filter(|found| filter.takes(&found.location)).collect();
        Ok(page.list(parts, |found| found.id.as_str(), members))
    }

    /// Shows the part as it is now; versions have copies.
    pub(super) fn get_documentation_part(&self, api: &ApiId, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Changes the properties alone: a part for another location is a new one.
    pub(super) async fn update_documentation_part(
        &self,
        api: &ApiId,
        id: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateDocumentationPartInput")?;
        let found = self.read(|documents| find(documents, api, id))?;
        let mut changed = found.value.clone();
        for operation in &operations {
            match (operation.op, operation.parts().as_slice()) {
                (Op::Replace, ["properties"]) => {
                    check_properties(operation.text())?;
                    operation.text().clone_into(&mut changed.properties);
                }
                _ => return Err(any_of(operation, &["/properties"])),
            }
        }
        self.save(Edit::new(), &keys::documentation_part(api, &changed.id), &found, &changed)
            .await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Frees the location for another part; versions keep their copies.
    pub(super) async fn delete_documentation_part(
        &self,
        api: &ApiId,
        id: &str,
    ) -> Result<Answer, Error> {
        // Unlike the other operations on a part, this one reports an unknown API.
        let found = self.read(|documents| {
            self.find_api(documents, api)?;
            find(documents, api, id)
        })?;
        let part = &found.value;
        let edit = Edit::new().delete(&keys::documentation_part(api, &part.id), &found);
        let edit = edit.discard(&keys::documentation_location(api, &part.location));
        self.commit(edit).await?;
        Ok(Answer::empty(202))
    }
}

impl Filter {
    fn takes(&self, location: &Location) -> bool {
        self.kind.as_deref().is_none_or(|kind| location.kind.as_str() == kind)
            && self.path.as_ref().is_none_or(|path| location.path.as_ref() == Some(path))
            && self
                .name
                .as_deref()
                .is_none_or(|name| location.name.as_deref().is_some_and(|own| own.contains(name)))
    }
}

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    id: &str,
) -> Result<Stored<DocumentationPart>, Error> {
    let found = documents.get(&keys::documentation_part(api, &DocumentationPartId::new(id)))?;
    found.ok_or_else(|| Error::not_found(MISSING))
}

/// Reads what a part is about, or says what is wrong with it.
pub(super) fn read_location(location: &Input) -> Result<Location, String> {
    let text = |name: &str| {
        location.text(name).map_err(|_| format!("The field '{name}' must be a string"))
    };
    let kind = text("type")?.unwrap_or_default();
    let kind = LocationType::parse(&kind)
        .ok_or_else(|| format!("Invalid documentation part type '{kind}'"))?;
    let (path, method) = (text("path")?, text("method")?);
    Location { kind, path, method, status_code: text("statusCode")?, name: text("name")? }.checked()
}

/// Refuses parts beyond [`MAX_PARTS`].
pub(super) fn check_number(count: u64) -> Result<(), Error> {
    match usize::try_from(count) {
        Ok(count) if count <= MAX_PARTS => Ok(()),
        _ => Err(Error::limit_exceeded(format!(
            "An API may have at most {MAX_PARTS} documentation parts"
        ))),
    }
}

/// A location in a sentence.
pub(super) fn printed(location: &Location) -> String {
    let parts = [
        ("path", &location.path),
        ("method", &location.method),
        ("statusCode", &location.status_code),
        ("name", &location.name),
    ];
    let parts = parts
        .into_iter()
        .filter_map(|(field, value)| Some(format!(", {field}: '{}'", value.as_ref()?)));
    format!("type: '{}'{}", location.kind, parts.collect::<String>())
}

fn spell(location: &Location) -> Members {
    Members::new()
        .set("type", location.kind.as_str())
        .some("path", location.path.clone())
        .some("method", location.method.clone())
        .some("statusCode", location.status_code.clone())
        .some("name", location.name.clone())
}

fn members(part: &DocumentationPart) -> Members {
    Members::new()
        .set("id", part.id.as_str())
        .set("location", spell(&part.location))
        .set("properties", part.properties.as_str())
}
