//! Recognizes `@connections` calls by the host and path of a request.

use percent_encoding::percent_decode;

use super::super::messages::StageKey;
use crate::execute::domain_name;
use crate::message::Request;
use crate::stage::Directory;
use turnpike_model::connection::MANAGEMENT_HEADER;

/// Maximum number of segments in a path that names anything.
const MAX_SEGMENTS: usize = 4;

/// What a call refers to.
pub struct Target {
    /// The stage.
    pub(super) stage: StageKey,
    /// The connections of the stage.
    pub(super) subject: Subject,
    /// The path within the stage, decoded and without its leading slash.
    pub(super) path: String,
    /// Whether the request came to a disabled default endpoint, or to no WebSocket API.
    pub(super) is_disabled: bool,
    /// The API's region, unless it follows the cluster's.
    pub(super) region: Option<String>,
}

/// The connections that a path names.
#[derive(Debug, PartialEq)]
pub(super) enum Subject {
    /// `@connections/{id}`, which is AWS's.
    Connection(Box<str>),
    /// `@connections`.
    Connections,
    /// `@all`.
    All,
    /// `@groups/{group}`.
    Group(Box<str>),
    /// `@groups/{group}/connections/{id}`.
    Member(Box<str>, Box<str>),
    /// `@principals/{principal}`.
    Principal(Box<str>),
    /// Any other path that begins with an `@`.
    Unknown,
}

/// Finds the target of a request by its host and raw path. Returns early for nearly all requests,
/// which have none. A custom domain name lets in the same callers as it does to its APIs.
pub(super) fn find(directory: &Directory, request: &Request) -> Option<Target> {
    let path = request.uri.path();
    if request.uri.has_plain_path() || !has_segment_with_at(path.as_bytes()) {
        return None;
    }
    let mut base_paths = None;
    let address = domain_name::find(directory.names(), request, None, &mut base_paths).ok()?;
    let within = address.path.trim_start_matches('/');
    if !within.starts_with('@') && !within.starts_with("%40") {
        return None;
    }
    let stage = directory.find(&address.api, address.stage).filter(|it| it.base.routes.is_some());
    if stage.is_none() && request.headers.last_text(MANAGEMENT_HEADER).is_none() {
        return None;
    }
    let (subject, path) = read(within);
    Some(Target {
        stage: StageKey { api: (&*address.api).into(), stage: address.stage.into() },
        region: stage.as_ref().and_then(|it| it.base.region.clone()),
        subject,
        path,
        is_disabled: stage
            .is_none_or(|it| address.form.is_default_endpoint() && it.base.endpoint_disabled),
    })
}

/// Whether a segment of a path begins with an `@`, which may be escaped.
fn has_segment_with_at(path: &[u8]) -> bool {
    memchr::memchr2_iter(b'@', b'%', path).any(|at| {
        path[..at].ends_with(b"/") && matches!(path[at..], [b'@', ..] | [b'%', b'4', b'0', ..])
    })
}

/// What a path within a stage names, and the path decoded. An escaped slash ends no segment.
fn read(within: &str) -> (Subject, String) {
    let mut path = Vec::with_capacity(within.len());
    let mut ends = [0; MAX_SEGMENTS];
    let mut count = 0;
    for segment in within.as_bytes().split(|byte| *byte == b'/') {
        let (plain, rest) =
            segment.split_at(memchr::memchr(b'%', segment).unwrap_or(segment.len()));
        path.extend_from_slice(plain);
        path.extend(percent_decode(rest));
        ends[count.min(MAX_SEGMENTS - 1)] = path.len();
        count += 1;
        path.push(b'/');
    }
    path.pop();
    let path = match String::from_utf8(path) {
        Ok(path) => path,
        Err(error) => return (Subject::Unknown, String::from_utf8_lossy(error.as_bytes()).into()),
    };
    let (mut segments, mut start) = ([""; MAX_SEGMENTS], 0);
    for (segment, end) in segments.iter_mut().zip(ends).take(count) {
        (*segment, start) = (&path[start..end], end + 1);
    }
    (segments.get(..count).map_or(Subject::Unknown, subject), path)
}

fn subject(segments: &[&str]) -> Subject {
    match segments {
        ["@connections"] | ["@connections", ""] => Subject::Connections,
        ["@connections", id] => Subject::Connection(Box::from(*id)),
        ["@all"] => Subject::All,
        ["@groups", group] if !group.is_empty() => Subject::Group(Box::from(*group)),
        ["@groups", group, "connections", id] if !group.is_empty() => {
            Subject::Member(Box::from(*group), Box::from(*id))
        }
        ["@principals", principal] if !principal.is_empty() => {
            Subject::Principal(Box::from(*principal))
        }
        _ => Subject::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_connections_in_both_spellings() {
        let connection = |id: &str| Subject::Connection(Box::from(id));
        for (path, expected) in [
            ("@connections/R1kmxc2VNjMCFIA=", connection("R1kmxc2VNjMCFIA=")),
            ("%40connections/R1kmxc2VNjMCFIA%3D", connection("R1kmxc2VNjMCFIA=")),
            ("@connections/R1kmxc2VNjMCFIA%3d", connection("R1kmxc2VNjMCFIA=")),
            ("@connections", Subject::Connections),
            ("@connections/", Subject::Connections),
            ("@connections/a/b", Subject::Unknown),
            ("@all", Subject::All),
            ("@groups/the%20blue%2Froom", Subject::Group("the blue/room".into())),
            ("@groups/r/connections/x", Subject::Member("r".into(), "x".into())),
            ("@groups/r/others/x", Subject::Unknown),
            ("@groups/", Subject::Unknown),
            ("@groups", Subject::Unknown),
            ("@principals/ann%40example.com", Subject::Principal("ann@example.com".into())),
            ("@else", Subject::Unknown),
            ("@groups/%ff", Subject::Unknown),
            ("@groups/%C3/%A9", Subject::Unknown),
            ("@groups/r/connections/x/y", Subject::Unknown),
        ] {
            let decoded = percent_decode(path.as_bytes()).decode_utf8_lossy().into_owned();
            assert_eq!(read(path), (expected, decoded), "{path}");
            assert!(has_segment_with_at(format!("/a%20b/{path}").as_bytes()), "{path}");
        }
        assert!(!has_segment_with_at(b"/a@b/c%40/%41/%4"));
    }
}
