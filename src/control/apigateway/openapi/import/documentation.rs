//! Documentation parts: of the descriptions all over a document, and of the extension that lists
//! them (docs/internals/aws/openapi.md#documentation-parts).

use serde_json::{Map, Value, json};

use super::super::extensions::DOCUMENTATION;
use super::{Node, Reader};
use crate::definition::documentation::{MAX_PARTS, check_properties};
use turnpike_model::rest::{Location, LocationType, Verb};
use turnpike_model::work;

/// Where something is, as far as it has such places.
pub(super) fn location(kind: LocationType, path: Option<&str>, verb: Option<Verb>) -> Location {
    work::charge(path.map_or(0, str::len));
    let method = verb.map(|verb| if verb == Verb::Any { "*".to_owned() } else { verb.to_string() });
    Location { kind, path: path.map(str::to_owned), method, status_code: None, name: None }
}

impl<'a> Reader<'a> {
    /// The parts of the extension, which win; then what the document says of the API, of its paths,
    /// whose descriptions are read already, of authorizers and models.
    pub(super) fn read_documentation(&mut self) {
        let of_paths = std::mem::take(&mut self.description.documentation);
        let parts = self.root.within(&[DOCUMENTATION, "documentationParts"]);
        for part in parts.map(|node| node.items()).unwrap_or_default() {
            self.read_part(&part);
        }
        let listed = std::mem::take(&mut self.description.documentation);
        if let Some(annotations) = &mut self.description.annotations {
            annotations.listed_parts = listed.clone().into_iter().collect();
        }
        if let Some(info) = self.root.get("info") {
            let said = picked(&info, &["description", "termsOfService", "contact", "license"]);
            if !said.is_empty() {
                self.add_part(location(LocationType::Api, None, None), json!({ "info": said }));
            }
        }
        self.description.documentation.extend(of_paths);
        self.document_names();
        let described = std::mem::replace(&mut self.description.documentation, listed);
        for (location, properties) in described {
            self.description.documentation.entry(location).or_insert(properties);
        }
    }

    /// What is said of authorizers and models.
    fn document_names(&mut self) {
        for (name, scheme) in self.schemes().map(|node| node.members()).unwrap_or_default() {
            if self.description.authorizers.contains_key(name) {
                self.document_named(location(LocationType::Authorizer, None, None), name, &scheme);
            }
        }
        for (name, schema) in self.schemas().map(|node| node.members()).unwrap_or_default() {
            if self.description.models.contains_key(name) {
                self.document_named(location(LocationType::Model, None, None), name, &schema);
            }
        }
    }

    fn read_part(&mut self, part: &Node<'a>) {
        let place = part.get("location");
        let kind = place.as_ref().and_then(|place| place.text_of("type"));
        let Some((place, kind)) = place.zip(kind.and_then(|kind| LocationType::parse(&kind)))
        else {
            return self.report.refuse(
                part.place("location"),
                "expected a location with a valid type, such as API, RESOURCE or METHOD",
            );
        };
        let location = Location {
            kind,
            path: place.text_of("path"),
            method: place.text_of("method"),
            status_code: place.text_of("statusCode"),
            name: place.text_of("name"),
        };
        let location = match location.checked() {
            Ok(location) => location.completed(),
            // ImportDocumentationParts skips such a part too.
            Err(error) => return self.report.warn_strictly(&place, format!("ignored: {error}")),
        };
        match part.get("properties") {
            Some(properties) if properties.object().is_some() => {
                self.add_part(location, properties.value.clone())
            }
            Some(properties) => {
                let parsed = properties.text().and_then(|text| serde_json::from_str(text).ok());
                match parsed.filter(Value::is_object) {
                    Some(parsed) => self.add_part(location, parsed),
                    None => self.report.refuse(&properties, "expected an object"),
                }
            }
            None => self.report.refuse(part, "Documentation part properties must be non-empty"),
        }
    }

    /// Makes a part of the texts that `node` has for this type of location.
    pub(super) fn document(&mut self, place: Location, node: &Node<'a>) {
        let keys: &[&str] = match place.kind {
            LocationType::Resource => &["summary", "description"],
            LocationType::Method => {
                &["tags", "summary", "description", "deprecated", "externalDocs"]
            }
            LocationType::Model => &["title", "description"],
            _ => &["description"],
        };
        let said = picked(node, keys);
        if !said.is_empty() {
            self.add_part(place, Value::Object(said));
        }
    }

    /// Makes the part of a parameter, a header, a model or an authorizer.
    pub(super) fn document_named(&mut self, place: Location, name: &str, node: &Node<'a>) {
        self.document(Location { name: Some(name.to_owned()), ..place }, node);
    }

    fn add_part(&mut self, place: Location, properties: Value) {
        if self.description.documentation.len() >= MAX_PARTS {
            return self.report.refuse(
                "documentation",
                format!("an API can have at most {MAX_PARTS} documentation parts"),
            );
        }
        let properties = properties.to_string();
        match check_properties(&properties) {
            Ok(()) => drop(self.description.documentation.insert(place, properties)),
            Err(error) => self.report.remark(place.spelled(), format!("ignored: {error}")),
        }
    }
}

/// Those of the members that are there and say something.
fn picked(node: &Node<'_>, keys: &[&str]) -> Map<String, Value> {
    let said = keys
        .iter()
        .filter_map(|key| node.get(key).map(|said| ((*key).to_owned(), said.value.clone())));
    said.filter(|(_, said)| said.as_str() != Some("")).collect()
}
