//! Recognizes `@connections` calls by the host and path of a request.

use percent_encoding::percent_decode_str;

use super::super::messages::StageKey;
use crate::execute::domain_name;
use crate::message::Request;
use crate::stage::Directory;

/// What a call refers to.
pub struct Target {
    /// The stage.
    pub(super) stage: StageKey,
    /// The connections of the stage.
    pub(super) subject: Subject,
    /// The path within the stage, decoded and without its leading slash.
    pub(super) path: String,
    /// Whether the request came to the default endpoint of an API that has it disabled.
    pub(super) is_disabled: bool,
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
    if request.uri.has_plain_path() || !path.contains("/@") && !path.contains("/%40") {
        return None;
    }
    let mut base_paths = None;
    let address = domain_name::find(directory.names(), request, &mut base_paths).ok()?;
    let within = address.path.trim_start_matches('/');
    if !within.starts_with('@') && !within.starts_with("%40") {
        return None;
    }
    let stage = directory.find(&address.api, address.stage)?;
    stage.base.routes.as_ref()?;
    let segments: Option<Vec<Box<str>>> = within.split('/').map(decoded).collect();
    Some(Target {
        stage: StageKey { api: (&*address.api).into(), stage: address.stage.into() },
        subject: segments.as_deref().map_or(Subject::Unknown, subject),
        path: match &segments {
            Some(segments) => segments.join("/"),
            None => percent_decode_str(within).decode_utf8_lossy().into_owned(),
        },
        is_disabled: address.form.is_default_endpoint() && stage.base.endpoint_disabled,
    })
}

/// Decodes a segment of a path; `None` if it is not UTF-8.
fn decoded(segment: &str) -> Option<Box<str>> {
    let mut bytes = Vec::with_capacity(segment.len());
    bytes.extend(percent_decode_str(segment));
    str::from_utf8(&bytes).ok().map(Box::from)
}

fn subject(segments: &[Box<str>]) -> Subject {
    let named: Vec<&str> = segments.iter().map(|segment| &**segment).collect();
    match named.as_slice() {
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
        ] {
            let segments: Vec<Box<str>> = path.split('/').filter_map(decoded).collect();
            assert_eq!(subject(&segments), expected, "{path}");
        }
        assert_eq!(decoded("%ff"), None);
    }
}
