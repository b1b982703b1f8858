//! The parts of a node, and which of them a function belongs to.

/// Each part with pieces of its functions' names, separated by spaces. The piece that comes first
/// in a name decides, and of several there the longest. Inlined code counts for its caller.
const PARTS: &[(&str, &str)] = &[
    (
        "server",
        "turnpike_traffic::ingress turnpike_http::server turnpike_http::client_stream turnpike_node",
    ),
    ("server: HTTP/1.1", "turnpike_http::server::http1"),
    ("server: HTTP/2", "turnpike_http::server::http2 h2:: hyper"),
    ("actix", "actix"),
    ("phases", "turnpike_traffic:: turnpike_model:: turnpike_catalog:: turnpike_cluster::"),
    ("client", "turnpike_http::client:: turnpike_aws:: turnpike_traffic::integration::"),
    ("WebSocket", "turnpike_traffic::websocket turnpike_http::websocket"),
    ("keys and limits", "turnpike_traffic::usage"),
    ("web ACLs", "turnpike_waf:: regex aho_corasick::"),
    ("identity", "turnpike_identity:: turnpike_iam:: turnpike_traffic::authorizer"),
    ("templates and JSON", "turnpike_mapping:: serde jsonschema::"),
    ("metrics and logs", "turnpike_observe:: metrics tracing"),
    ("HTTP types", "turnpike_traffic::message turnpike_http:: http::"),
    ("HTTP parser", "httparse::"),
    ("TLS and digests", "rustls tokio_rustls aws_lc aes gcm_ sha256_ sha512_"),
    ("event loop", "tokio mio:: futures std::sys std::net std::io epoll_ recv send writev"),
    ("allocator", "_rjem_ tikv_jemalloc __rust alloc::raw_vec malloc calloc realloc free rallocx"),
    ("copying and comparing", "__mem memcpy memmove memset memchr bcmp"),
    ("buffers", "bytes::"),
    ("hash maps", "hashbrown:: core::hash std::hash foldhash:: rapidhash:: indexmap:: quick_cache"),
    ("formatting", "core::fmt alloc::fmt core::net itoa:: hex:: base64:: percent_encoding::"),
    ("clocks", "time:: std::time std::sys::time std::sys::pal::unix::time clock_gettime"),
    ("random IDs", "turnpike_traffic::ids rand uuid:: chacha"),
    ("drops", "core::ptr::drop_in_place"),
    ("standard library", "core:: alloc:: std::"),
];

/// The part of functions that no piece matches.
const OTHER: &str = "other";

/// The names of all parts, in the order of reports.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    PARTS.iter().map(|(name, _)| *name).chain([OTHER])
}

/// The part that a function belongs to.
pub(super) fn of(function: &str) -> &'static str {
    let matches = PARTS.iter().flat_map(|(part, pieces)| {
        let rank = |piece: &str| Some((function.find(piece)?, std::cmp::Reverse(piece.len())));
        pieces.split(' ').filter_map(rank).map(move |rank| (rank, *part))
    });
    matches.min().map_or(OTHER, |(_, part)| part)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_first_and_longest_piece_decides() {
        for (function, part) in [
            ("turnpike_http::server::http1::serve::{{closure}}", "server: HTTP/1.1"),
            ("turnpike_traffic::execute::integration::send", "phases"),
            ("<actix_http::h1::Dispatcher<T> as core::future::Future>::poll", "actix"),
            ("core::ptr::drop_in_place<bytes::Bytes>", "drops"),
            ("<&T as core::fmt::Display>::fmt", "formatting"),
            ("0x0000000000401000", "other"),
        ] {
            assert_eq!(super::of(function), part, "{function}");
        }
    }
}
