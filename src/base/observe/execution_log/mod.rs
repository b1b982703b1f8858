//! The execution log of a request: what happened to it, step by step, in AWS's words, which are all
//! in this folder.
//!
//! Sources: logs of test invocations and execution logs that users published
//! (docs/internals/aws/logs.md#execution-logs).

mod access;
mod connection;
mod line;
mod secrets;

use std::borrow::Cow;
use std::fmt::{self, Display, Formatter, Write};

use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use super::clock::Clock;
use turnpike_model::java;

pub use access::AccessLine;
pub use connection::ConnectionLine;
pub use line::Line;
pub use secrets::{Secrets, is_secret, mask};

const TIME: &[BorrowedFormatItem<'_>] = format_description!(
    "[weekday repr:short] [month repr:short] [day] [hour]:[minute]:[second] UTC [year]"
);

/// A line that can be written to the log.
pub trait Entry: Display {
    /// Whether the line contains data of callers or endpoints, which [`ExecutionLog::hide_data`]
    /// leaves out.
    fn is_data(&self) -> bool;

    /// Whether a log group gets the line only with data trace.
    fn needs_data_trace(&self) -> bool {
        self.is_data()
    }

    /// Whether the line contains text into which a secret may have been copied.
    fn may_quote_secrets(&self) -> bool {
        self.needs_data_trace()
    }
}

/// The execution log of one request.
pub struct ExecutionLog {
    request: String,
    clock: Clock,
    /// The time of each in seconds, its text, and whether it needs data trace.
    lines: Vec<(i64, String, bool)>,
    hides_data: bool,
    secrets: Secrets,
}

/// Names and values, shown as `{name=value, name=value}`; secrets among them are masked.
#[derive(Debug, Default, PartialEq)]
pub struct Pairs<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Pairs<'a> {
    /// Adds a value; several values of a name are joined with commas.
    pub fn add(&mut self, name: impl Into<Cow<'a, str>>, value: impl Into<Cow<'a, str>>) {
        let (name, value) = (name.into(), value.into());
        match self.0.iter_mut().find(|(known, _)| *known == name) {
            Some((_, values)) => {
                let values = values.to_mut();
                values.push(',');
                values.push_str(&value);
            }
            None => self.0.push((name, value)),
        }
    }

    /// The same in the order in which AWS prints maps.
    pub fn sorted(mut self) -> Self {
        java::sort(&mut self.0);
        self
    }
}

impl ExecutionLog {
    /// An empty log.
    pub fn new(request: impl Into<String>, clock: Clock) -> Self {
        Self {
            request: request.into(),
            clock,
            lines: Vec::new(),
            hides_data: false,
            secrets: Secrets::default(),
        }
    }

    /// From now on leaves out lines with data of callers and endpoints.
    pub fn hide_data(&mut self) {
        self.hides_data = true;
    }

    /// The values that later lines mask.
    pub fn secrets(&self) -> &Secrets {
        &self.secrets
    }

    /// Returns `true` if lines with data of callers and endpoints are written.
    pub fn shows_data(&self) -> bool {
        !self.hides_data
    }

    /// The ID of the request.
    pub fn request(&self) -> &str {
        &self.request
    }

    /// Adds a line.
    pub fn write(&mut self, line: &impl Entry) {
        if self.hides_data && line.is_data() {
            return;
        }
        // Callers choose their secrets, and must not be able to blank out the gateway's own lines.
        let secrets = if line.may_quote_secrets() { &self.secrets } else { &Secrets::default() };
        self.lines.push((self.clock.seconds(), secrets.conceal(line), line.needs_data_trace()));
    }

    /// The lines, without timestamps.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().map(|(_, line, _)| line.as_str())
    }

    /// The lines for a log group.
    pub fn published(&self, has_data_trace: bool) -> impl Iterator<Item = &str> {
        let lines = self.lines.iter().filter(move |(.., needs_it)| has_data_trace || !needs_it);
        lines.map(|(_, line, _)| line.as_str())
    }

    /// The whole log, in the format of test invocations.
    pub fn render(&self) -> String {
        let mut out = format!("Execution log for request {}\n", self.request);
        for (at, line, _) in &self.lines {
            let time =
                OffsetDateTime::from_unix_timestamp(*at).unwrap_or(OffsetDateTime::UNIX_EPOCH);
            let time = time.format(TIME).unwrap_or_default();
            let _ = writeln!(out, "{time} : {line}");
        }
        out
    }
}

impl Display for Pairs<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('{')?;
        for (at, (name, value)) in self.0.iter().enumerate() {
            let separator = if at == 0 { "" } else { ", " };
            let value =
                if is_secret(name) { Cow::Owned(mask(value)) } else { Cow::Borrowed(&**value) };
            write!(f, "{separator}{name}={value}")?;
        }
        f.write_char('}')
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::secrets::{MAX_LINE, TRUNCATED};
    use super::*;

    fn pairs(given: &[(&'static str, &'static str)]) -> Pairs<'static> {
        let mut pairs = Pairs::default();
        given.iter().for_each(|(name, value)| pairs.add(*name, *value));
        pairs
    }

    #[test]
    fn lines_have_awss_words() {
        let id = "00000000-0000-0000-0000-000000000000";
        let request = id;
        let latency = Duration::from_micros(12_900);
        let lines: &[(&dyn Display, &str)] = &[
            (
                &AccessLine::StartingAuthorizer { authorizer: "abc123", request },
                &format!("Starting authorizer: abc123 for request: {id}"),
            ),
            (&AccessLine::IncomingIdentity("allow"), "Incoming identity: ***ow"),
            (&AccessLine::Unauthorized { request }, &format!("Unauthorized request: {id}")),
            (&AccessLine::AuthorizerAnswer("{}"), "Authorizer result body before parsing: {}"),
            (
                &AccessLine::AuthorizerPolicy("user-1"),
                "Using valid authorizer policy for principal: ***r-1",
            ),
            (
                &Line::InvocationFailed { status: 429, request: "r" },
                "Lambda invocation failed with status: 429. Lambda request id: r",
            ),
            (
                &AccessLine::VerifyingPlan { request, key: "", api: "a", stage: "s" },
                &format!("Verifying Usage Plan for request: {id}. API Key:  API Stage: a/s"),
            ),
            (
                &AccessLine::NoKeyWanted { key: "", target: "method 'POST /x'" },
                "API Key  authorized because method 'POST /x' does not require API Key. Request will not contribute to \
                 throttle or quota limits",
            ),
            (
                &AccessLine::KeyRefused {
                    key: "0123456789abcdef",
                    target: "method 'GET /'",
                    api: "a",
                    stage: "s",
                },
                "API Key **********abcdef not authorized because method 'GET /' requires API Key and API Key is not \
                 associated with a Usage Plan for API Stage a/s: No Usage Plan found for key and API Stage",
            ),
            (
                &AccessLine::PlanSuccessful { key: "", api: "a", stage: "s" },
                "Usage Plan check succeeded for API Key  and API Stage a/s",
            ),
            (&Line::Starting { request }, &format!("Starting execution for request: {id}")),
            (&Line::Route("$connect"), "WebSocket Request Route: [$connect]"),
            (
                &ConnectionLine::Connecting { agent: "null", source: "192.0.2.1", api: "a" },
                "Client [UserAgent: null, SourceIp: 192.0.2.1] is connecting to WebSocket API [a].",
            ),
            (
                &ConnectionLine::Connected { connection: "c", api: "a" },
                "Client [Connection Id: c] connected to API [a] successfully.",
            ),
            (
                &ConnectionLine::Sent { connection: "c", api: "a" },
                "Client [Connection Id: c] sent message to [a] WebSocket API.",
            ),
            (
                &ConnectionLine::Disconnected { connection: "c", api: "a" },
                "Client [Connection Id: c] disconnected from API [a].",
            ),
            (
                &Line::Method { verb: "GET", path: "/pets/1" },
                "HTTP Method: GET, Resource Path: /pets/1",
            ),
            (&Line::RequestPath(pairs(&[("petId", "1")])), "Method request path: {petId=1}"),
            (&Line::RequestQuery(pairs(&[])), "Method request query string: {}"),
            (
                &Line::RequestHeaders(pairs(&[("A", "1"), ("B", "2")])),
                "Method request headers: {A=1, B=2}",
            ),
            (&Line::RequestBody(""), "Method request body before transformations: "),
            (&Line::EndpointUri("http://h/"), "Endpoint request URI: http://h/"),
            (&Line::Sending("http://h/"), "Sending request to http://h/"),
            (
                &Line::Received { status: 200, latency },
                "Received response. Status: 200, Integration latency: 12 ms",
            ),
            (&Line::Successful, "Successfully completed execution"),
            (
                &Line::Failed("Execution failed due to a timeout error"),
                "Execution failed due to a timeout error",
            ),
            (&Line::Completed { status: 504 }, "Method completed with status: 504"),
        ];
        for (line, expected) in lines {
            assert_eq!(line.to_string(), *expected);
        }
    }

    #[test]
    fn hidden_data_is_left_out() {
        let mut log = ExecutionLog::new("r", Clock::fixed(0));
        log.hide_data();
        log.write(&Line::RequestBody("data"));
        log.write(&Line::EndpointResponseBody("data"));
        log.write(&Line::Successful);
        assert_eq!(log.lines().collect::<Vec<_>>(), ["Successfully completed execution"]);
    }

    #[test]
    fn only_the_end_of_a_secret_is_shown() {
        for (name, value, expected) in [
            ("Authorization", "Bearer abcdef123456", "{Authorization=*************123456}"),
            ("authorization", "user", "{authorization=**er}"),
            ("X-API-Key", "0123456789abcdef", "{X-API-Key=**********abcdef}"),
            ("X-Amz-Security-Token", "ééé", "{X-Amz-Security-Token=**é}"),
            ("Authorization", "x", "{Authorization=*}"),
            ("X-Other", "shown", "{X-Other=shown}"),
        ] {
            assert_eq!(pairs(&[(name, value)]).to_string(), expected);
        }
    }

    #[test]
    fn several_values_of_a_name_are_joined_with_commas() {
        assert_eq!(pairs(&[("a", "1"), ("b", "x"), ("a", "2")]).to_string(), "{a=1,2, b=x}");
    }

    #[test]
    fn long_lines_are_truncated() {
        let mut log = ExecutionLog::new("r", Clock::fixed(0));
        let prefix = "Method request body before transformations: ".len();
        for (body, kept) in [("x".repeat(MAX_LINE - prefix), true), ("é".repeat(5_000), false)] {
            log.write(&Line::RequestBody(&body));
            let line = &log.lines.last().expect("a line").1;
            assert!(line.len() <= MAX_LINE);
            assert_eq!(!line.ends_with(TRUNCATED), kept, "{line}");
        }
    }

    #[test]
    fn a_log_is_rendered_as_test_invocations_show_it() {
        let mut log = ExecutionLog::new("some-id", Clock::fixed(1_700_000_000));
        log.write(&Line::Successful);
        assert_eq!(
            log.render(),
            "Execution log for request some-id\n\
             Tue Nov 14 22:13:20 UTC 2023 : Successfully completed execution\n"
        );
    }
}
