//! Actions of listeners and rules: forward, respond or redirect.

use serde::{Deserialize, Serialize};

use super::condition::Request;

/// The action that a listener takes for a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Sends the request to a target group.
    Forward(Forward),
    /// Responds without a backend.
    FixedResponse(FixedResponse),
    /// Responds with a redirect.
    Redirect(Redirect),
}

impl Action {
    /// The target groups that the action forwards to.
    pub fn groups(&self) -> &[WeightedGroup] {
        match self {
            Self::Forward(forward) => &forward.groups,
            Self::FixedResponse(_) | Self::Redirect(_) => &[],
        }
    }
}

/// The settings of a `forward` action.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Forward {
    /// One to five different groups, of which at least one has a weight above zero.
    pub groups: Vec<WeightedGroup>,
    /// The duration of stickiness, which is never enabled. It is only reported back.
    pub stickiness_seconds: Option<u32>,
}

/// A target group with its share of the requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WeightedGroup {
    /// The target group's ARN.
    pub arn: String,
    /// The weight, from 0 to 999.
    pub weight: u32,
}

/// The settings of a `fixed-response` action.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FixedResponse {
    /// The status: 2xx, 4xx or 5xx.
    pub status: u16,
    /// The value of `Content-Type`.
    pub content_type: Option<String>,
    /// The body.
    pub body: Option<String>,
}

/// The settings of a `redirect` action. The parts of the URL are printable ASCII, and may contain
/// `#{protocol}`, `#{host}`, `#{port}`, `#{path}` and `#{query}`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Redirect {
    /// The status: 301 or 302.
    pub status: u16,
    /// `HTTP`, `HTTPS` or `#{protocol}`.
    pub protocol: String,
    /// The host name.
    pub host: String,
    /// A port number or `#{port}`.
    pub port: String,
    /// The path, with its leading slash.
    pub path: String,
    /// The query, without the question mark.
    pub query: String,
}

impl Redirect {
    /// Renders the `Location` for a request to a listener with this port, which has TLS if
    /// `is_secure`.
    pub fn location(&self, request: &Request<'_>, is_secure: bool, port: u16) -> String {
        let port = port.to_string();
        let keywords = [
            ("#{protocol}", if is_secure { "https" } else { "http" }),
            ("#{host}", request.host_name()),
            ("#{port}", &port),
            ("#{path}", request.path.strip_prefix('/').unwrap_or(request.path)),
            ("#{query}", request.query),
        ];
        let fill = |template: &str| filled(template, &keywords);
        let (protocol, query) = (fill(&self.protocol).to_ascii_lowercase(), fill(&self.query));
        let (host, port, path) = (fill(&self.host), fill(&self.port), fill(&self.path));
        let mark = if query.is_empty() { "" } else { "?" };
        format!("{protocol}://{host}:{port}{path}{mark}{query}")
    }
}

/// Replaces keywords in one pass, so that a keyword in the request's own values stays as it is.
fn filled(mut template: &str, keywords: &[(&str, &str)]) -> String {
    let mut text = String::new();
    while let Some(at) = template.find('#') {
        let (before, rest) = template.split_at(at);
        let found = keywords.iter().find(|(keyword, _)| rest.starts_with(keyword));
        let (keyword, value) = found.unwrap_or(&("#", "#"));
        text.extend([before, value]);
        template = &rest[keyword.len()..];
    }
    text + template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_reuse_parts_of_the_request() {
        let same = ["#{protocol}", "#{host}", "#{port}", "/#{path}", "#{query}"];
        let moved = ["HTTPS", "new.#{host}", "443", "/v2/#{path}", "#{query}&from=#{port}#top"];
        for (parts, [host, path, query], expected) in [
            (same, ["a.test:81", "/x/y", ""], "http://a.test:80/x/y"),
            (same, ["[::1]", "/#{query}", "q"], "http://[::1]:80/#{query}?q"),
            (moved, ["a.test", "/x", "q=1"], "https://new.a.test:443/v2/x?q=1&from=80#top"),
        ] {
            let has_header = &|_: &str, _: &_| false;
            let request = Request { method: "GET", host, path, query, source: None, has_header };
            let [protocol, host, port, path, query] = parts.map(str::to_owned);
            let redirect = Redirect { status: 301, protocol, host, port, path, query };
            assert_eq!(redirect.location(&request, false, 80), expected);
        }
    }
}
