//! Records what a REST API's document declares, and keeps the rest for `turnpike import`.

use super::{Before, Mode, outlines};
use crate::openapi::import::Description;
use crate::retention::{CommandParameters, Declared, Keeper, Keeping, Outline, Preview};
use turnpike_control::wire::Error;
use turnpike_model::access::AccessTable;
use turnpike_model::rest::RestApi;
use turnpike_model::tags::CORS_TAG;

/// Changes a description to the API after the import, and returns the new record. `settle` makes the
/// API's own document of a description.
pub(super) fn keep(
    before: &Before,
    description: &mut Description,
    (mode, command): (Mode, Option<&CommandParameters>),
    settle: impl FnOnce(&Description) -> RestApi,
) -> Result<(RestApi, Declared, Option<Preview>), Error> {
    let mut after = outlines::described(description);
    let mut record = Declared::by(&after);
    after.settings["cors"] = command.and_then(|command| command.cors.clone()).into();
    if mode == Mode::Overwrite && command.is_none() {
        return Ok((settle(description), record, None));
    }
    let annotations = before.annotations.value();
    let (current, mut declared) =
        (outlines::current(before), outlines::declared(before, annotations));
    let has_record = !annotations.declared.is_empty();
    if mode == Mode::Merge {
        // A merge adds to the API as other calls do. Only the command's routes count as declared.
        record = if command.is_some() {
            record.of_routes_in(&after, &after)
        } else {
            Declared::default()
        };
        record = record.and_remaining(&declared, &current);
    }
    if has_record && command.is_some_and(|command| command.keeping != Keeping::Nothing) {
        record = record.without_own(&declared, &current);
    }
    if mode == Mode::Merge {
        declared = declared.of_routes_in(&current, &after);
    }
    let Some(command) = command else { return Ok((settle(description), record, None)) };
    let described = command.is_previewed.then(|| after.clone());
    let mut inherited = Vec::new();
    if command.keeping != Keeping::Nothing {
        let keeper = Keeper { current: &current, declared: &declared, stated: &description.stated };
        inherited = keeper.keep(&mut after);
        outlines::restore(description, &after, before)?;
    }
    let mut api = settle(description);
    set_cors(&mut api, &after);
    let preview = described.map(|described| {
        let apis = [&before.api, &api].map(|it| Preview::api(it, &it.tags));
        let access = access(&api, description);
        Preview::new(
            [&current, &described, &after],
            "",
            apis,
            inherited,
            access,
            &description.stated,
        )
    });
    Ok((api, record, preview))
}

/// The table of a description that has all that the import keeps.
fn access(api: &RestApi, description: &Description) -> AccessTable {
    let paths = description.paths.iter();
    let methods = paths.flat_map(|(path, all)| all.values().map(|method| (path.as_str(), method)));
    AccessTable::of_methods(api, methods, |name| description.authorizers.get(name))
}

fn set_cors(api: &mut RestApi, outline: &Outline) {
    if let Some(origins) = outline.settings["cors"].as_str() {
        api.tags.insert(CORS_TAG.to_owned(), origins.to_owned());
    } else {
        api.tags.remove(CORS_TAG);
    }
}
