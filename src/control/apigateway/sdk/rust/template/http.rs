//! Builds and sends requests, and decodes responses.

use std::fmt;
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::{HeaderMap, Request};

use super::parameter::Parameter;
use super::sign::{self, Credentials};

const MESSAGES: [&str; 7] = ["message", "Message", "detail", "errorMessage", "error_description", "error", "title"];
const REQUEST_IDS: [&str; 3] = ["apigw-requestid", "x-amzn-requestid", "x-request-id"];
/// The maximum number of characters that an error's text takes from a response's message.
const MAX_MESSAGE: usize = 500;

/// Client options. All are optional.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// Overrides the API's URL, including the stage.
    pub invoke_url: Option<String>,
    /// Sent as `x-api-key`.
    pub api_key: Option<String>,
    /// If given, requests are signed with AWS Signature Version 4.
    pub credentials: Option<Credentials>,
    /// The signing region. Defaults to `us-east-1`.
    pub region: Option<String>,
    /// Headers sent with every request.
    pub headers: Vec<(String, String)>,
}

/// A response from the API.
#[derive(Clone, Debug)]
pub struct Answer<T> {
    pub status: u16,
    pub headers: HeaderMap,
    pub data: T,
}

/// The body of a request that has no model.
#[derive(Clone, Debug, Default)]
pub enum Payload {
    #[default]
    None,
    Json(Value),
    Bytes(Vec<u8>),
}

impl From<Value> for Payload {
    fn from(value: Value) -> Self {
        Self::Json(value)
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bytes(bytes)
    }
}

impl Payload {
    pub(crate) fn bytes(self) -> Result<Option<Vec<u8>>, Error> {
        match self {
            Self::None => Ok(None),
            Self::Json(value) => Ok(Some(serde_json::to_vec(&value)?)),
            Self::Bytes(bytes) => Ok(Some(bytes)),
        }
    }
}

/// The reason a request failed.
#[derive(Debug)]
pub enum Error {
    /// The API could not be reached.
    Transport(Box<ureq::Error>),
    /// The API returned an error status.
    Status(Box<Answer<Vec<u8>>>),
    /// A body does not match the API's models.
    Json(serde_json::Error),
    /// A path parameter is empty, `.` or `..`, which would change the path.
    Path(&'static str),
}

impl Error {
    /// The status of the response, if the API returned an error status.
    pub fn status(&self) -> Option<u16> {
        Some(self.answer()?.status)
    }

    /// The message in the response's body.
    pub fn message(&self) -> Option<String> {
        message(&decode(&self.answer()?.data).ok()?)
    }

    /// The ID by which the API's operator can find the request.
    pub fn request_id(&self) -> Option<&str> {
        REQUEST_IDS.iter().find_map(|name| self.header(name))
    }

    /// The time to wait before the next attempt, from `Retry-After`.
    pub fn retry_after(&self) -> Option<Duration> {
        let value = self.header("retry-after")?;
        value.parse().map(Duration::from_secs).ok().or_else(|| {
            Some(httpdate::parse_http_date(value).ok()?.duration_since(SystemTime::now()).unwrap_or_default())
        })
    }

    fn answer(&self) -> Option<&Answer<Vec<u8>>> {
        match self {
            Self::Status(answer) => Some(answer),
            _ => None,
        }
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.answer()?.headers.get(name)?.to_str().ok()
    }
}

/// Finds the message in an error's body. An HTML page is not a message.
fn message(data: &Value) -> Option<String> {
    match data.as_str().map(str::trim) {
        Some(text) => (!text.is_empty() && !text.starts_with('<')).then(|| text.to_owned()),
        None => MESSAGES.iter().find_map(|name| message(data.get(name)?)),
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Transport(error) => error.fmt(f),
            Self::Status(answer) => {
                write!(f, "the API responded with status {}", answer.status)?;
                if let Some(message) = self.message() {
                    let message: String = message.chars().take(MAX_MESSAGE).collect();
                    write!(f, ": {}", message.replace(char::is_control, " "))?;
                }
                if let Some(id) = self.request_id() {
                    write!(f, " (request ID {id})")?;
                }
                self.retry_after().map_or(Ok(()), |wait| write!(f, " (retry after {} s)", wait.as_secs()))
            }
            Self::Json(error) => error.fmt(f),
            Self::Path(name) => write!(f, "the path parameter {name} must not be empty, `.` or `..`"),
        }
    }
}

impl std::error::Error for Error {}

impl From<ureq::Error> for Error {
    fn from(error: ureq::Error) -> Self {
        Self::Transport(Box::new(error))
    }
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self::Json(error)
    }
}

/// A request before its URL is built and it is signed.
pub(crate) struct Call<'a> {
    pub(crate) verb: &'a str,
    pub(crate) path: String,
    pub(crate) query: Vec<Parameter>,
    pub(crate) headers: Vec<Parameter>,
    pub(crate) content_type: &'a str,
    pub(crate) body: Option<Vec<u8>>,
}

/// Sends a client's requests.
#[derive(Clone, Debug)]
pub(crate) struct Http {
    agent: ureq::Agent,
    invoke_url: String,
    config: Config,
}

impl Http {
    pub(crate) fn new(invoke_url: &str, config: Config) -> Self {
        // Redirects are not followed, so keys and signatures never reach another host.
        let agent = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0).build().into();
        let invoke_url = config.invoke_url.as_deref().unwrap_or(invoke_url).trim_end_matches('/').to_owned();
        Self { agent, invoke_url, config }
    }

    pub(crate) fn send<T: DeserializeOwned>(&self, mut call: Call<'_>) -> Result<Answer<T>, Error> {
        call.query.sort_by_key(|parameter| parameter.name);
        let query = call.query.iter().filter_map(Parameter::query).collect::<Vec<_>>().join("&");
        let mut url = format!("{}{}", self.invoke_url, call.path);
        if !query.is_empty() {
            url.push('?');
            url.push_str(&query);
        }
        let mut headers = vec![("accept".to_owned(), "application/json".to_owned())];
        if call.body.is_some() {
            set(&mut headers, "content-type", call.content_type);
        }
        for (name, value) in &self.config.headers {
            set(&mut headers, name, value);
        }
        for parameter in &call.headers {
            if let Some(value) = parameter.header() {
                set(&mut headers, parameter.name, &value);
            }
        }
        if let Some(key) = &self.config.api_key {
            set(&mut headers, "x-api-key", key);
        }
        let body = call.body.unwrap_or_default();
        if let Some(credentials) = &self.config.credentials {
            let region = self.config.region.as_deref().unwrap_or("us-east-1");
            sign::sign(call.verb, &url, &mut headers, &body, credentials, region);
        }
        let mut request = Request::builder().method(call.verb).uri(url);
        for (name, value) in &headers {
            request = request.header(name, value);
        }
        let request = request.body(body).map_err(ureq::Error::from)?;
        let mut response = self.agent.run(request)?;
        let status = response.status();
        let body = response.body_mut().read_to_vec()?;
        let headers = response.headers().clone();
        if !status.is_success() {
            return Err(Error::Status(Box::new(Answer { status: status.as_u16(), headers, data: body })));
        }
        Ok(Answer { status: status.as_u16(), headers, data: decode(&body)? })
    }
}

/// Sets a header, replacing any earlier value.
fn set(headers: &mut Vec<(String, String)>, name: &str, value: &str) {
    let name = name.to_ascii_lowercase();
    headers.retain(|(known, _)| *known != name);
    headers.push((name, value.to_owned()));
}

/// Decodes a JSON body. An empty body is `null`, and invalid JSON is treated as a string.
fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    let body = if body.is_empty() { b"null" } else { body };
    let error = match serde_json::from_slice(body) {
        Ok(data) => return Ok(data),
        Err(error) => error,
    };
    if error.is_data() {
        return Err(error.into());
    }
    serde_json::from_value(Value::String(String::from_utf8_lossy(body).into_owned())).map_err(|_| error.into())
}
