//! Evaluates the JSONPath expressions of parameter mappings. A long body is parsed on another thread.

use std::cell::RefCell;

use crate::execute::offload;
use crate::execute::state::Context;
use crate::message::Refusal;
use turnpike_http::Body;
use turnpike_mapping::jsonpath::Path;
use turnpike_mapping::parameters::{self, BodyError};

/// Maximum length of a body in which even `..` and filters are quick, in bytes.
const MAX_SEARCHED: usize = 1024;

type Results = Vec<(Path, Result<Option<String>, BodyError>)>;

thread_local! {
    /// The results for the body whose mappings are being evaluated.
    static CURRENT: RefCell<Results> = const { RefCell::new(Vec::new()) };
}

/// Runs `evaluate`, which reads these paths of a body with [`in_body`].
pub(crate) async fn with_paths<'p, T>(
    body: &Body,
    paths: impl Iterator<Item = &'p Path>,
    context: &Context,
    evaluate: impl FnOnce() -> Result<T, Refusal>,
) -> Result<T, Refusal> {
    let Body::Whole(bytes) = body else { return evaluate() };
    let (bytes, paths) = (bytes.clone(), Vec::from_iter(paths.cloned()));
    if paths.is_empty() || (!offload::is_long(&bytes) && paths.iter().all(Path::is_plain)) {
        return evaluate();
    }
    let length = bytes.len();
    let search = move |path: Path| {
        let found = parameters::in_body(&bytes, Some(&path));
        (path, found)
    };
    let results =
        offload::parse(context, length, move || paths.into_iter().map(search).collect()).await?;
    /// Removes the results, also after a panic: they must not reach another request.
    struct Installed;
    impl Drop for Installed {
        fn drop(&mut self) {
            CURRENT.take();
        }
    }
    let _installed = (Installed, CURRENT.replace(results));
    evaluate()
}

/// Whether a body may be too long for some paths on a listener's thread.
#[inline]
pub(crate) fn is_long(body: &Body) -> bool {
    matches!(body, Body::Whole(bytes) if bytes.len() > MAX_SEARCHED)
}

/// See [`parameters::in_body`].
pub(crate) fn in_body(body: &[u8], path: Option<&Path>) -> Result<Option<String>, BodyError> {
    let found = CURRENT.with_borrow_mut(|results| {
        let at = results.iter().position(|(known, _)| Some(known) == path)?;
        Some(results.swap_remove(at).1)
    });
    found.unwrap_or_else(|| parameters::in_body(body, path))
}
