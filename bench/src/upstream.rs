//! The backend of every measurement: a small keep-alive HTTP/1.1 server that responds with 1 KB of
//! JSON.
//!
//! The response is an object of exactly 1,024 bytes whose `path` is the requested path, so that a
//! test can see where a gateway sent its request.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};

use crate::cores;
use crate::output;
use crate::process::Process;

/// Size of a response's body, in bytes, unless the path alone is longer.
pub(crate) const BODY: usize = 1024;

/// The path whose response has [`LARGE_BODY`] bytes instead.
pub(crate) const LARGE_PATH: &str = "/large";
/// Size of that response's body, in bytes.
const LARGE_BODY: usize = 1024 * 1024;
static LARGE: LazyLock<Vec<u8>> = LazyLock::new(|| answer(LARGE_PATH));

/// The path whose response is expensive to compress: [`TEXT_BODY`] bytes of varied JSON.
pub(crate) const TEXT_PATH: &str = "/text";
/// Approximate size of that response's body, in bytes.
pub(crate) const TEXT_BODY: usize = 60_000;
static TEXT: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let item = |at: usize| format!("{{\"id\":1{:09}}}", at.pow(5) % 999_999_937);
    response(&format!("[{}]", (0..TEXT_BODY / 18).map(item).collect::<Vec<_>>().join(",")))
});

/// The path whose response reports the length of the request's body.
pub(crate) const UPLOAD_PATH: &str = "/upload";
/// The path whose response is delayed by [`DELAY`].
pub(crate) const SLOW_PATH: &str = "/slow";
const DELAY: Duration = Duration::from_millis(20);
/// The path whose response is a stream of [`EVENTS`] server-sent events, [`EVENT_PAUSE`] apart.
pub(crate) const EVENTS_PATH: &str = "/events";
const EVENTS: u32 = 5;
const EVENT_PAUSE: Duration = Duration::from_millis(2);
/// The start of the paths that go on with the size of their response's body, in bytes.
pub(crate) const SIZED_PATH: &str = "/sized/";
/// The start of the paths of Lambda's `Invoke`. The function's response contains the usual body.
pub(crate) const INVOKE_PATH: &str = "/2015-03-31/functions/";
static INVOKED: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let headers = json!({ "Content-Type": "application/json" });
    response(&json!({ "statusCode": 200, "headers": headers, "body": body("/") }).to_string())
});

/// Length of the queue of new connections: a gateway may open thousands at once.
const BACKLOG: u32 = 4096;

/// Initial size of a connection's buffer, in bytes.
const BUFFER: usize = 16 * 1024;
/// Maximum length of a request, in bytes: a batch of spans. A longer one closes its connection.
const MAX_REQUEST: usize = 4 << 20;

/// Options of `upstream`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Loopback address to listen on
    #[arg(long, default_value_t = Ipv4Addr::LOCALHOST)]
    host: Ipv4Addr,
    /// Loopback port to listen on; 0 takes a free one
    #[arg(long, default_value_t = 0)]
    port: u16,
}

/// Serves until the process is ended, after printing `listening ADDRESS`.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    let bound = socket.bind((options.host, options.port).into());
    let listener = bound.and_then(|()| socket.listen(BACKLOG));
    let listener = listener.with_context(|| format!("cannot listen on port {}", options.port))?;
    output::print(&format!("listening {}", listener.local_addr()?));
    loop {
        let (stream, _) = listener.accept().await.context("cannot accept a connection")?;
        tokio::spawn(async move {
            // An error affects only the connection on which it occurs.
            let _ = serve(stream).await;
        });
    }
}

/// An upstream in a process of its own.
pub(crate) struct Upstream {
    /// Where it listens.
    pub(crate) address: SocketAddr,
    _process: Process,
}

impl Upstream {
    /// Starts an upstream on these cores; its log goes into `directory`.
    pub(crate) async fn start(cores: &str, directory: &Path) -> anyhow::Result<Upstream> {
        Upstream::start_at((Ipv4Addr::LOCALHOST, 0).into(), cores, directory).await
    }

    /// Like [`start`](Self::start), at this address.
    pub(crate) async fn start_at(
        at: SocketAddr,
        cores: &str,
        directory: &Path,
    ) -> anyhow::Result<Upstream> {
        let program = std::env::current_exe().context("cannot find this program")?;
        let mut command = cores::pinned(&program, cores);
        command.args([
            "upstream",
            "--host",
            &at.ip().to_string(),
            "--port",
            &at.port().to_string(),
        ]);
        let mut process = Process::spawn(command, &directory.join("upstream.log"))?;
        let address =
            process.announced("listening ", Duration::from_secs(5)).await.context("upstream")?;
        let address =
            address.parse().with_context(|| format!("upstream listens on {address:?}"))?;
        Ok(Upstream { address, _process: process })
    }
}

async fn serve(mut stream: TcpStream) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let usual = answer("/");
    let mut bytes = vec![0; BUFFER];
    let mut filled = 0;
    loop {
        while let Some(request) = request(&bytes[..filled])? {
            if request.path == "/" {
                stream.write_all(&usual).await?;
            } else if request.path == LARGE_PATH {
                stream.write_all(&LARGE).await?;
            } else if request.path == TEXT_PATH {
                stream.write_all(&TEXT).await?;
            } else if request.path == SLOW_PATH {
                tokio::time::sleep(DELAY).await;
                stream.write_all(&usual).await?;
            } else if request.path.starts_with(EVENTS_PATH) {
                send_events(&mut stream).await?;
            } else if request.path == UPLOAD_PATH {
                stream.write_all(&answer(&format!("{UPLOAD_PATH}/{}", request.body))).await?;
            } else if request.path.starts_with(INVOKE_PATH) {
                stream.write_all(&INVOKED).await?;
            } else {
                stream.write_all(&answer(request.path)).await?;
            }
            let length = request.length;
            bytes.copy_within(length..filled, 0);
            filled -= length;
        }
        anyhow::ensure!(filled < MAX_REQUEST, "the request is too long");
        if filled == bytes.len() {
            bytes.resize(2 * filled, 0);
        }
        let read = stream.read(&mut bytes[filled..]).await?;
        if read == 0 {
            return Ok(());
        }
        filled += read;
    }
}

async fn send_events(stream: &mut TcpStream) -> std::io::Result<()> {
    let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked";
    stream.write_all(format!("{head}\r\n\r\n").as_bytes()).await?;
    for number in 1..=EVENTS {
        tokio::time::sleep(EVENT_PAUSE).await;
        let event = format!("id: {number}\ndata: {{\"text\":\"{}\"}}\n\n", "x".repeat(180));
        let end = if number == EVENTS { "0\r\n\r\n" } else { "" };
        stream.write_all(format!("{:x}\r\n{event}\r\n{end}", event.len()).as_bytes()).await?;
    }
    Ok(())
}

struct Request<'a> {
    path: &'a str,
    /// Head and body together.
    length: usize,
    /// Length of the body.
    body: usize,
}

/// Parses one request from the start of `bytes`; returns nothing while it is incomplete.
fn request(bytes: &[u8]) -> anyhow::Result<Option<Request<'_>>> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut parsed = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(head) = parsed.parse(bytes)? else { return Ok(None) };
    let mut body = 0;
    for header in parsed.headers.iter() {
        if header.name.eq_ignore_ascii_case("content-length") {
            body = std::str::from_utf8(header.value)?.parse()?;
        }
        anyhow::ensure!(
            !header.name.eq_ignore_ascii_case("transfer-encoding"),
            "chunked requests are not served"
        );
    }
    let length = head.checked_add(body).context("the request is too long")?;
    let path = parsed.path.unwrap_or("/");
    Ok((length <= bytes.len()).then_some(Request { path, length, body }))
}

fn answer(path: &str) -> Vec<u8> {
    response(&body(path))
}

fn body(path: &str) -> String {
    let start = format!("{{\"path\":{},\"fill\":\"", serde_json::Value::from(path));
    let sized = path.strip_prefix(SIZED_PATH).and_then(|rest| rest.split(['/', '?']).next());
    let usual = if path == LARGE_PATH { LARGE_BODY } else { BODY };
    let size = sized.and_then(|size| size.parse().ok()).unwrap_or(usual).min(LARGE_BODY);
    let fill = "x".repeat(size.saturating_sub(start.len() + 2));
    format!("{start}{fill}\"}}")
}

fn response(body: &str) -> Vec<u8> {
    format!(
        "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_one_kilobyte_and_name_the_path() {
        for path in ["/", "/41", "/a?b=\"c\""] {
            let answer = String::from_utf8(answer(path)).expect("text");
            let (head, body) = answer.split_once("\r\n\r\n").expect("head and body");
            assert!(head.ends_with("Content-Length: 1024"), "{head}");
            assert_eq!(body.len(), BODY);
            let body: serde_json::Value = serde_json::from_str(body).expect("JSON");
            assert_eq!(body["path"], path);
        }
    }

    #[test]
    fn requests_are_cut_where_they_end() {
        let bytes = b"POST /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabcGET /";
        let request = request(bytes).expect("valid").expect("complete");
        assert_eq!((request.path, request.length), ("/a", bytes.len() - 5));
    }

    #[test]
    fn incomplete_and_unserved_requests() {
        assert!(request(b"GET / HTTP/1.1\r\nHos").expect("valid so far").is_none());
        assert!(
            request(b"GET / HTTP/1.1\r\nContent-Length: 3\r\n\r\nab")
                .expect("valid so far")
                .is_none()
        );
        assert!(request(b"GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n").is_err());
        assert!(request(b"GET / HTTP/1.1\r\nContent-Length: -1\r\n\r\n").is_err());
        assert!(request(b"\0\0").is_err());
    }
}
