//! The style sheets and scripts, which are a part of the binary.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::LazyLock;

use actix_web::HttpResponse;

use crate::ROOT;

const SCRIPT: &str = "text/javascript; charset=utf-8";
const STYLE: &str = concat!(
    include_str!("vendor/uplot.min.css"),
    include_str!("layout.css"),
    include_str!("parts.css"),
    include_str!("charts.css"),
);

/// Name, type and content of each.
const ALL: &[(&str, &str, &str)] = &[
    ("charts.js", SCRIPT, include_str!("charts.js")),
    ("codemirror.js", SCRIPT, include_str!("vendor/codemirror.min.js")),
    ("console.css", "text/css; charset=utf-8", STYLE),
    ("console.js", SCRIPT, include_str!("console.js")),
    ("editor.js", SCRIPT, include_str!("editor.js")),
    ("fields.js", SCRIPT, include_str!("fields.js")),
    ("forms.js", SCRIPT, include_str!("forms.js")),
    ("icon.svg", "image/svg+xml", include_str!("icon.svg")),
    ("languages.js", SCRIPT, include_str!("languages.js")),
    ("licenses.txt", "text/plain; charset=utf-8", include_str!("vendor/licenses.txt")),
    ("live.js", SCRIPT, include_str!("live.js")),
    ("modules.js", SCRIPT, include_str!("modules.js")),
    ("search.js", SCRIPT, include_str!("search.js")),
    ("socket.js", SCRIPT, include_str!("socket.js")),
    ("uplot.js", SCRIPT, include_str!("vendor/uplot.min.js")),
];

/// Changes with their content, so that browsers can keep them for ever.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ALL.hash(&mut hasher);
    format!("{:x}", hasher.finish())
});

/// The address of one.
pub(crate) fn href(name: &str) -> String {
    format!("{ROOT}/assets/{}/{name}", *VERSION)
}

/// Answers a path below the root, if it is that of an asset. A page may be from another release.
pub(crate) fn answer(path: &str) -> Option<HttpResponse> {
    let (version, name) = path.strip_prefix("/assets/")?.split_once('/')?;
    let (_, kind, content) = *ALL.iter().find(|(known, ..)| *known == name)?;
    let cache = if version == *VERSION { "max-age=31536000, immutable" } else { "no-store" };
    Some(
        HttpResponse::Ok().content_type(kind).insert_header(("cache-control", cache)).body(content),
    )
}
