//! The options of an import that make a transparent API, and choose its settings (docs/services.md).

use anyhow::ensure;
use clap::builder::PossibleValuesParser;
use clap::{Args, value_parser};

use turnpike_control::text_file;
use turnpike_model::duration::{self, DurationUnit};
use turnpike_model::key_sources::{KEY_SOURCES_TAG, KeySource};
use turnpike_model::transparent::{
    BACKEND_HOST_TAG, BackendHost, CREDENTIAL_TAG, MAX_REQUEST_MIB, MAX_REQUEST_TAG,
    MAX_TIMEOUT_SECONDS, TIMEOUT_TAG, TRANSPARENT_TAG, is_credential_header,
};

/// The heading of these options in the command's help.
pub const SERVICE_HEADING: &str = "Transparent APIs";
/// Maximum length of a credential, in bytes: the limit of a standard parameter.
pub const MAX_CREDENTIAL: usize = 4096;

fn timeout(text: &str) -> Result<u32, String> {
    let seconds = duration::in_unit(text, DurationUnit::Seconds)?.parse().ok();
    let seconds = seconds.filter(|it| (1..=MAX_TIMEOUT_SECONDS).contains(it));
    seconds.ok_or_else(|| format!("expected 1 to {MAX_TIMEOUT_SECONDS} seconds"))
}

/// The options that become tags of an HTTP API. A later import without an option keeps its tag.
#[derive(Args)]
pub(crate) struct ServiceOptions {
    /// Pass messages on unchanged and stream them, without AWS's limits; implied by --backend alone.
    #[arg(long, help_heading = SERVICE_HEADING)]
    pub(crate) transparent: bool,
    /// Limit the size of a request's body [default: 10240].
    #[arg(long, help_heading = SERVICE_HEADING, value_name = "MIB",
        value_parser = value_parser!(u32).range(1..=MAX_REQUEST_MIB.into()))]
    max_request_mib: Option<u32>,
    /// End an exchange after this time without data [default: 3600].
    #[arg(long, help_heading = SERVICE_HEADING, value_name = "SECONDS", value_parser = timeout)]
    timeout_seconds: Option<u32>,
    /// The Host header for the backend [default: own if the backend needs it, otherwise public].
    #[arg(long, help_heading = SERVICE_HEADING, value_name = "HOST",
        value_parser = PossibleValuesParser::new(BackendHost::NAMES))]
    pub(crate) backend_host: Option<String>,
    /// How callers may send their API keys, separated by commas [default: all].
    #[arg(long, help_heading = SERVICE_HEADING, value_name = "SOURCES", value_delimiter = ',',
        value_parser = PossibleValuesParser::new(KeySource::NAMES))]
    pub(crate) key_sources: Vec<String>,
    /// Only the command sets this, because the console must not make a node read its files.
    #[arg(skip)]
    pub(crate) credential: Option<BackendCredential>,
}

/// The header that the gateway adds to each request for the backend.
#[derive(Clone)]
pub struct BackendCredential {
    /// The header's name.
    pub header: String,
    /// The header's value.
    pub value: String,
}

impl ServiceOptions {
    /// The name and the value of each tag that the options set.
    pub(crate) fn tags(&self) -> Vec<(&'static str, String)> {
        let all = [
            (TRANSPARENT_TAG, self.transparent.then(|| "on".to_owned())),
            (MAX_REQUEST_TAG, self.max_request_mib.map(|mib| mib.to_string())),
            (TIMEOUT_TAG, self.timeout_seconds.map(|seconds| seconds.to_string())),
            (BACKEND_HOST_TAG, self.backend_host.clone()),
            (KEY_SOURCES_TAG, Some(self.key_sources.join(" ")).filter(|it| !it.is_empty())),
            (CREDENTIAL_TAG, self.credential.as_ref().map(|it| it.header.clone())),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

impl BackendCredential {
    /// Reads a file with one line: a header such as `X-Token: abc`, a value of `Authorization` such as
    /// `Basic YTpi`, or a bare Bearer token. No error quotes the file.
    pub fn parse(bytes: &[u8]) -> anyhow::Result<Self> {
        let text = text_file::decode(bytes)?;
        let line = text.trim();
        let first_word = line.split(' ').next().unwrap_or_default();
        ensure!(
            !first_word.trim_end_matches(':').contains(':'),
            "expected a space after the header's colon, or `Bearer ` before a token with a colon"
        );
        let (header, value) = match line.split_once(": ") {
            Some((header, value)) => (header, value.trim().to_owned()),
            None if line.contains(' ') => ("Authorization", line.to_owned()),
            None => ("Authorization", format!("Bearer {line}")),
        };
        let is_ascii = line.chars().all(|c| c == ' ' || c.is_ascii_graphic());
        ensure!(
            !line.is_empty() && !line.ends_with(':') && is_ascii && is_credential_header(header),
            "expected one line of ASCII with a token, or with an end-to-end header such as \
             `Authorization: Bearer TOKEN`"
        );
        ensure!(value.len() <= MAX_CREDENTIAL, "it is longer than {MAX_CREDENTIAL} bytes");
        Ok(Self { header: header.to_owned(), value })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_one_header_however_its_file_was_saved() {
        for (file, expected) in [
            (&b"abc\n"[..], Some("Authorization: Bearer abc")),
            (b"\xef\xbb\xbfBearer a:b\r\n\r\n", Some("Authorization: Bearer a:b")),
            (b"X-Token:abc", None),
            (b"Authorization:Bearer abc", None),
            (b"\xff\xfea\0\r\0\n\0", Some("Authorization: Bearer a")),
            (b"Basic YTpi", Some("Authorization: Basic YTpi")),
            (b"X-Token:  a b \n", Some("X-Token: a b")),
            (b"\n", None),
            (b"X-Token: \n", None),
            (b"X-Token: a\nX-Other: b", None),
            (b"Host: a", None),
            ("“abc”".as_bytes(), None),
        ] {
            let parsed = BackendCredential::parse(file).ok();
            let line = parsed.map(|it| format!("{}: {}", it.header, it.value));
            assert_eq!(line.as_deref(), expected, "{}", file.escape_ascii());
        }
    }
}
