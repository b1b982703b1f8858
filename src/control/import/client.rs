//! The connection to a control plane.

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use turnpike_aws::protocol::Request;
use turnpike_http::client::Destinations;
use turnpike_mapping::query::encoded;
use turnpike_model::json::items;

/// Number of items on a page of a list.
const PAGE: usize = 500;

/// The JSON of a successful response.
type Reply<'a> = LocalBoxFuture<'a, anyhow::Result<Value>>;

/// Calls API Gateway's control plane and the admin API with one person's credentials.
pub trait Client {
    /// Sends a request, and returns the JSON of a successful response.
    fn request(&self, request: Request) -> Reply<'_>;

    /// The status of the response that caused an error of [`Client::request`].
    fn status_of(&self, error: &anyhow::Error) -> Option<u16>;

    /// The region that requests are signed for.
    fn region(&self) -> &str;

    /// An API's URL without the stage.
    fn address<'a>(&'a self, api: &'a str) -> LocalBoxFuture<'a, String>;

    /// Like [`Client::address`], but prefers a host name that begins with `label`.
    fn host_address<'a>(&'a self, label: &'a str) -> LocalBoxFuture<'a, String> {
        self.address(label)
    }

    /// The addresses to which this process may send a request of its own for the person.
    fn destinations(&self) -> Option<Destinations> {
        None
    }

    /// Calls an operation of the cluster's Parameter Store.
    fn parameter_store(&self, _operation: &'static str, _input: Value) -> Reply<'_> {
        Box::pin(async { anyhow::bail!("only `turnpike import` can store a credential") })
    }

    /// Sends a request with an optional JSON body.
    fn call(&self, method: &str, target: &str, body: Option<Value>) -> Reply<'_> {
        let request = Request::new(method, target).header("content-type", "application/json");
        self.request(request.body(body.map(|body| body.to_string()).unwrap_or_default()))
    }

    /// Sends a request whose body is an opaque document.
    fn send_document(&self, method: &str, target: &str, document: Vec<u8>) -> Reply<'_> {
        let request =
            Request::new(method, target).header("content-type", "application/octet-stream");
        self.request(request.body(document))
    }
}

/// The items in the member `list` of all pages. `target` ends with `?` or `&`.
pub async fn all(client: &dyn Client, target: &str, list: &str) -> anyhow::Result<Vec<Value>> {
    let [limit, token] = if target.starts_with("/v2/") {
        ["maxResults", "nextToken"]
    } else {
        ["limit", "position"]
    };
    let mut found = Vec::new();
    let mut position = String::new();
    loop {
        let page = client.call("GET", &format!("{target}{limit}={PAGE}{position}"), None).await?;
        found.extend_from_slice(items(&page[list]));
        let Some(next) = page[token].as_str() else { return Ok(found) };
        position = format!("&{token}={}", encoded(next));
    }
}
