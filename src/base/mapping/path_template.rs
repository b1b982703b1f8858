//! Fills the path of a rewrite or a redirect with the segments of a request, as the caller has sent them.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};

use crate::path::normalized_within_segments;
use crate::uri::Uri;
use turnpike_model::rest::{PathPart, Strings};

/// A path and a query with the variables of a route.
pub struct PathTemplate {
    path: Uri,
    query: Option<Uri>,
    /// The route's path.
    route: String,
}

impl PathTemplate {
    /// Compiles a template for a route with this path.
    pub fn new(template: &str, route: &str) -> Self {
        let compile = |text: &str| Uri::compile(text, &Strings::new());
        let (path, query) =
            template.split_once('?').map_or((template, None), |(path, it)| (path, Some(it)));
        Self { path: compile(path), query: query.map(compile), route: route.to_owned() }
    }

    /// The path and the query for a request that the route has matched. The path starts with exactly one
    /// slash, so that it cannot name a host.
    pub fn render(&self, sent: &str) -> (String, String) {
        let (mut rest, mut values) = (Some(sent.trim_start_matches('/')), Vec::new());
        for part in self.route.split('/').filter(|it| !it.is_empty()) {
            let all = rest.unwrap_or_default();
            let split = all.split_once('/').filter(|_| !part.ends_with("+}"));
            let segment = split.map_or(all, |it| it.0);
            rest = split.map(|it| it.1);
            let value = match PathPart::suffixed(part) {
                Some((_, suffix)) => {
                    let whole =
                        normalized_within_segments(segment).unwrap_or_else(|| segment.to_owned());
                    whole.strip_suffix(suffix).unwrap_or_default().to_owned()
                }
                None => segment.to_owned(),
            };
            values.extend(PathPart::name_in(part).map(|name| (name, value)));
        }
        let fill = |uri: &Uri, values: &[(&str, String)]| {
            uri.render(|name| Some(&values.iter().find(|it| it.0 == name)?.1))
        };
        let mut path = format!("/{}", fill(&self.path, &values).trim_start_matches('/'));
        // The route has also matched its path with a trailing slash.
        if rest == Some("") && self.route != "/" && !path.ends_with('/') {
            path.push('/');
        }
        let Some(query) = &self.query else { return (path, String::new()) };
        for (_, value) in &mut values {
            *value = percent_encode(&Vec::from_iter(percent_decode_str(value)), NON_ALPHANUMERIC)
                .to_string();
        }
        (path, fill(query, &values))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_their_spelling_and_their_place() {
        for (route, template, sent, path, query) in [
            ("/v1/{rest+}", "/api/{rest}", "/v1/a%2Fb%3B/c/", "/api/a%2Fb%3B/c/", ""),
            ("/v1/{rest+}", "/{rest}", "//v1//other.test", "/other.test", ""),
            ("/{a}/{b}", "/{b}/{a}", "/1/2/", "/2/1/", ""),
            ("/{a}:count", "/count/{a}", "/b%3acount", "/count/b", ""),
            ("/p/{a}", "/index.php?page={a}", "/p/b&c=%20", "/index.php", "page=b%26c%3D%20"),
            ("/", "/home", "/", "/home", ""),
        ] {
            let found = PathTemplate::new(template, route).render(sent);
            assert_eq!(found, (path.to_owned(), query.to_owned()), "{sent}");
        }
    }
}
