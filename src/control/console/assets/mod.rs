//! The style sheets and scripts, which are a part of the binary.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Read;
use std::sync::{LazyLock, OnceLock};

use actix_web::http::header::{AcceptEncoding, Encoding};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use flate2::{Compression, read::GzEncoder};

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
pub(crate) fn answer(request: &HttpRequest, path: &str) -> Option<HttpResponse> {
    let (version, name) = path.strip_prefix("/assets/")?.split_once('/')?;
    let index = ALL.iter().position(|(known, ..)| *known == name)?;
    let (_, kind, content) = ALL[index];
    let cache = if version == *VERSION { "max-age=31536000, immutable" } else { "no-store" };
    let mut response = HttpResponse::Ok();
    response.content_type(kind).insert_header(("cache-control", cache));
    response.insert_header(("vary", "accept-encoding"));
    let offered = [Encoding::gzip(), Encoding::identity()];
    let chosen = request.get_header::<AcceptEncoding>().and_then(|it| it.negotiate(offered.iter()));
    Some(if chosen == Some(Encoding::gzip()) {
        response.insert_header(("content-encoding", "gzip")).body(compressed(index))
    } else {
        response.body(content)
    })
}

/// An asset in gzip format. Each asset is compressed once, when it is first requested.
fn compressed(index: usize) -> &'static [u8] {
    static COMPRESSED: [OnceLock<Vec<u8>>; ALL.len()] = [const { OnceLock::new() }; ALL.len()];
    COMPRESSED[index].get_or_init(|| {
        let mut bytes = Vec::new();
        let mut encoder = GzEncoder::new(ALL[index].2.as_bytes(), Compression::default());
        encoder.read_to_end(&mut bytes).expect("reading from memory does not fail");
        bytes
    })
}
