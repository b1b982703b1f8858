//! What is imported comes back from an export: each document of `tests/openapi/import` that can be
//! imported is exported, and what is read of that is the same API.

use std::fs;
use std::path::Path;

use super::resources::with_ids;
use super::tests::{api, options};
use super::{Mode, api};
use crate::openapi::export::{
    self, Dialect, Documentation, Extensions, Options, Subject, document, json, yaml,
};
use crate::openapi::import::{self, BasePath, Description, Report};
use turnpike_control::ApiAddress;
use turnpike_model::id::{AuthorizerId, RequestValidatorId, ResourceId, StageName};
use turnpike_model::rest::{Snapshot, SnapshotResource};

/// A document as it is read, without what is random, and without documentation, which exports have
/// of a version alone.
fn read(text: &[u8]) -> Option<(Description, Report)> {
    let options =
        import::Options { documentation: false, annotate: false, ..options(BasePath::Ignore) };
    let (mut found, report) = import::read(text, &options).ok()?;
    found.models.values_mut().for_each(|model| model.id = model.name.clone());
    for (name, authorizer) in &mut found.authorizers {
        authorizer.id = AuthorizerId::new(name.as_str());
    }
    for (name, validator) in &mut found.request_validators {
        validator.id = RequestValidatorId::new(name.as_str());
    }
    report.problems().is_empty().then_some((found, report))
}

fn deployed(described: &Description, report: &mut Report) -> Snapshot {
    let resources = described.paths.iter().map(|(path, methods)| {
        let id = ResourceId::new(path.as_str());
        let methods = methods.values().map(|method| with_ids(method, &id, described)).collect();
        SnapshotResource { id, path: path.clone(), methods }
    });
    Snapshot {
        closures: Vec::new(),
        api: api::settings(&api(), described, Mode::Overwrite, report),
        resources: resources.collect(),
        models: described.models.values().cloned().collect(),
        authorizers: described.authorizers.values().cloned().collect(),
        request_validators: described.request_validators.values().cloned().collect(),
        gateway_responses: described.gateway_responses.values().cloned().collect(),
    }
}

#[test]
fn what_is_imported_comes_back_from_an_export() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/openapi/import");
    let mut count = 0;
    for entry in fs::read_dir(&folder).expect("the folder is there") {
        let path = entry.expect("its entries can be read").path();
        let Some((mut described, mut report)) = read(&fs::read(&path).expect("it can be read"))
        else {
            continue;
        };
        let snapshot = deployed(&described, &mut report);
        let exported = |dialect| {
            let subject = Subject {
                snapshot: &snapshot,
                stage: &StageName::new("live"),
                documentation: &Documentation::default(),
                endpoint: &ApiAddress::at_aws("abc", "us-east-1"),
            };
            let extensions = Extensions::parse("apigateway").expect("it is known");
            document(&subject, Options { dialect, extensions }).expect("a document")
        };
        // What an export always has.
        described.name = Some(snapshot.api.name.clone());
        described.version = Some(export::version(&snapshot));
        let openapi = exported(Dialect::OpenApi);
        for text in [json::print(&openapi), yaml::print(&openapi)] {
            let again = read(text.as_bytes()).map(|(again, _)| again);
            assert_eq!(again.as_ref(), Some(&described), "{path:?}");
        }
        // Swagger 2.0 can't say everything, but what it says can be imported.
        assert!(read(json::print(&exported(Dialect::Swagger)).as_bytes()).is_some(), "{path:?}");
        count += 1;
    }
    assert!(count > 10, "{count} documents");
}
