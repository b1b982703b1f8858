//! The request of a load and how it is sent, as options of `load`.

use std::path::PathBuf;

use anyhow::Context as _;
use tokio::process::Command;

use super::target::Target;

/// What the lines of [`Call::each`] replace.
pub(crate) const EACH: &str = "@EACH@";

/// A request that is repeated.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct Call {
    /// Where to send requests: an http or https URL whose host is this machine's loopback
    #[arg(long)]
    pub(crate) url: String,
    /// A header to send, as `Name: value`; may be repeated
    #[arg(long)]
    pub(crate) header: Vec<String>,
    /// The Host header, if it is not the URL's
    #[arg(long)]
    pub(crate) host: Option<String>,
    /// A JSON body to post with each request
    #[arg(long)]
    pub(crate) body: Option<String>,
    /// Post a generated body of this number of bytes with each request
    #[arg(long, value_name = "BYTES", conflicts_with = "body")]
    pub(crate) body_bytes: Option<usize>,
    /// For https: the server's certificate for the name localhost, in PEM
    #[arg(long, value_name = "FILE")]
    pub(crate) trust: Option<PathBuf>,
    /// Speak HTTP/2: each of --connections is a stream, and eight share a connection
    #[arg(long, requires = "trust", conflicts_with = "reconnect")]
    pub(crate) http2: bool,
    /// With --http2: the number of streams that share a connection, instead of eight
    #[arg(long, requires = "http2", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) streams: Option<u32>,
    /// Send the body as a unary gRPC call, which must return it with the status OK
    #[arg(long, requires = "http2")]
    pub(crate) grpc: bool,
    /// Open a connection for each request; with https, a session that is not resumed is a failure
    #[arg(long)]
    pub(crate) reconnect: bool,
    /// A file whose lines replace @EACH@ in URL and headers, one request after the other
    #[arg(long, value_name = "FILE")]
    pub(crate) each: Option<PathBuf>,
    /// A file with one header for each caller. Each request gets one at random, and the Nth line is
    /// chosen about 1/N times as often as the first
    #[arg(long, value_name = "FILE", conflicts_with_all = ["body", "body_bytes", "http2"])]
    pub(crate) callers: Option<PathBuf>,
    /// Choose the callers one after the other instead
    #[arg(long, requires = "callers")]
    pub(crate) in_turn: bool,
    /// With --rate: send requests at random times, not at equal intervals
    #[arg(long)]
    pub(crate) at_random: bool,
    /// Another port of the URL's host, which gets an equal part of the connections; may be repeated
    #[arg(long, value_name = "PORT", conflicts_with = "http2")]
    pub(crate) other_port: Vec<u16>,
}

impl Call {
    /// A GET request without headers.
    pub(crate) fn get(url: String) -> Call {
        Call { url, ..Call::default() }
    }

    /// The requests to send in turn: at least one, and all to the same address.
    pub(super) fn targets(&self) -> anyhow::Result<Vec<Target>> {
        anyhow::ensure!(
            self.url.starts_with("https:") == self.trust.is_some(),
            "an https URL needs --trust, and --trust an https URL"
        );
        let values = match &self.each {
            Some(file) => std::fs::read_to_string(file)
                .with_context(|| format!("cannot read {}", file.display()))?,
            None => EACH.to_owned(),
        };
        let body = self.body_bytes.map(|bytes| "1".repeat(bytes)).or_else(|| self.body.clone());
        let target = |value: &str| {
            let headers: Vec<_> = self.header.iter().map(|one| one.replace(EACH, value)).collect();
            let url = self.url.replace(EACH, value);
            let target = Target::parse(&url, self.host.as_deref(), &headers, body.as_deref())?;
            Ok(if self.grpc { target.into_grpc() } else { target })
        };
        let targets = values.lines().map(target).collect::<anyhow::Result<Vec<_>>>()?;
        let address = targets.first().context("the file of --each is empty")?.address;
        let is_one_server = targets.iter().all(|target| target.address == address);
        anyhow::ensure!(is_one_server, "--each must not change the address");
        Ok(targets)
    }

    /// Adds these options to a command that runs `load`.
    pub(super) fn pass_to(&self, command: &mut Command) {
        command.args(["--url", &self.url]);
        command.args(self.header.iter().flat_map(|header| ["--header", header]));
        command.args(self.host.iter().flat_map(|host| ["--host", host]));
        command.args(self.body.iter().flat_map(|body| ["--body", body]));
        command.args(self.body_bytes.map(|bytes| format!("--body-bytes={bytes}")));
        command.args(self.http2.then_some("--http2")).args(self.reconnect.then_some("--reconnect"));
        command
            .args(self.streams.map(|count| format!("--streams={count}")))
            .args(self.grpc.then_some("--grpc"));
        command.args(self.in_turn.then_some("--in-turn"));
        command.args(self.at_random.then_some("--at-random"));
        command.args(self.other_port.iter().map(|port| format!("--other-port={port}")));
        for (flag, file) in
            [("--trust", &self.trust), ("--each", &self.each), ("--callers", &self.callers)]
        {
            if let Some(file) = file {
                command.arg(flag).arg(file);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requests(url: &str, lines: &str) -> anyhow::Result<Vec<String>> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, lines)?;
        let (header, each) = (vec![format!("Key: {EACH}")], Some(file.path().to_owned()));
        let targets = Call { header, each, ..Call::get(url.to_owned()) }.targets()?;
        Ok(targets.iter().map(|one| String::from_utf8_lossy(&one.request).into_owned()).collect())
    }

    #[test]
    fn each_line_makes_a_request() {
        let expected = ["a", "b"]
            .map(|one| format!("GET /{one} HTTP/1.1\r\nHost: 127.0.0.1:80\r\nKey: {one}\r\n\r\n"));
        assert_eq!(requests("http://127.0.0.1/@EACH@", "a\nb\n").unwrap(), expected);
    }

    #[test]
    fn contradictions_are_refused() {
        for (url, lines, expected) in [
            ("http://127.0.0.1/", "", "empty"),
            ("http://127.0.0.1:@EACH@/", "1\n2", "must not change the address"),
            ("https://127.0.0.1/", "a", "needs --trust"),
        ] {
            let error = requests(url, lines).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
