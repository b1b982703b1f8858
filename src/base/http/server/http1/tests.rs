//! Whole conversations with the server, over a connection in memory.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio::time::Instant;

use super::*;
use crate::event_loop::outbox;
use crate::server::ReadTimeouts;
use crate::{Body, BodyError, Name};

const HEAD: u64 = 10;
const BODY: u64 = 15;
const IDLE: u64 = 300;

fn server() -> Server {
    let [head, idle, between] = [HEAD, BODY, IDLE].map(Duration::from_secs);
    let read = ReadTimeouts { head, idle, lag: Some(2 * idle) };
    Server::new(Timeouts { read, idle: between }, Clock::fixed(0))
}

/// Answers as the path says, and otherwise with the request's body.
#[derive(Default)]
struct Echo {
    kept: Cell<Option<Body>>,
}

impl Service for Echo {
    async fn answer(&self, request: Received, _: &Client) -> Answer {
        let mut reply = bare(StatusCode::OK);
        let pieces = || stream::iter(["ab", "", "c"]).map(|piece| Ok(Bytes::from(piece)));
        let streamed = |length| Body::Stream { length, bytes: Box::pin(pieces()) };
        match request.uri.path() {
            "/stream" => reply.body = streamed(request.uri.query().and_then(|it| it.parse().ok())),
            "/broken" => {
                let bytes = Box::pin(pieces().chain(stream::iter([Err(BodyError::Stalled)])));
                reply.body = Body::Stream { length: None, bytes };
            }
            "/status" => {
                reply.status = request.uri.query().unwrap_or_default().parse().expect("a status");
                for name in ["x-ID", "connection", "content-length", "transfer-encoding", "X-id"] {
                    reply.headers.append_text(Name::parsed(name.as_bytes()), "7");
                }
                reply.body = Body::Whole("body".into());
            }
            "/keep" => self.kept.set(Some(request.body)),
            _ => match self.kept.take().unwrap_or(request.body).whole(u64::MAX).await {
                Ok(bytes) => reply.body = Body::Whole(bytes),
                Err(BodyError::Stalled) => reply.status = StatusCode::REQUEST_TIMEOUT,
                Err(_) => reply.status = StatusCode::BAD_REQUEST,
            },
        }
        Answer::Reply(reply)
    }
}

/// What a client receives until the server closes, with `|` for the ends of lines and without
/// dates. At most `room` bytes are on their way at once.
pub(super) async fn converse(sent: &[u8], room: usize) -> String {
    let conversing = async {
        outbox::start_sender();
        converse_with(&server(), sent, room).await
    };
    tokio::task::LocalSet::new().run_until(conversing).await
}

async fn converse_with(server: &Server, sent: &[u8], room: usize) -> String {
    let (stream, client) = duplex(room);
    let ((mut reading, mut writing), mut received) = (tokio::io::split(client), Vec::new());
    let (client, service) = (Client::default(), Echo::default());
    let serving = server.serve(stream, &client, &service);
    let _ = tokio::join!(serving, writing.write_all(sent), reading.read_to_end(&mut received));
    let received = String::from_utf8_lossy(&received).replace("\r\n", "|");
    received.replace("Date: Thu, 01 Jan 1970 00:00:00 GMT|", "")
}

fn request(line: &str, rest: &str) -> String {
    format!("{line} HTTP/1.1|Host: h|{rest}").replace('|', "\r\n")
}

fn chunked(body: &str) -> String {
    request("POST /", &format!("Transfer-Encoding: Chunked||{body}"))
}

fn ok(body: &str) -> String {
    format!("HTTP/1.1 200 OK|Connection: keep-alive|Content-Length: {}||{body}", body.len())
}

fn last(status: &str) -> String {
    format!("HTTP/1.1 {status}|Content-Length: 0|Connection: close||")
}

/// Sends a request and another behind it, in pieces of several sizes.
async fn check(sent: &str, expected: &str, goes_on: bool) {
    let sent = format!("{sent}{}", request("PUT /", "Content-Length: 4||next"));
    let expected = format!("{expected}{}", if goes_on { ok("next") } else { String::new() });
    for room in [1 + sent.len() / 500, 7 + sent.len() / 50, 1 << 20] {
        assert_eq!(converse(sent.as_bytes(), room).await, expected, "{sent:.200} in {room}s");
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_request_is_found() {
    let long = "x".repeat(100_000);
    for (sent, body) in [
        (request("GET /", "|"), ""),
        (request("||GET /", "Connection: keep-alive|Upgrade: h2c||"), ""),
        (request("POST /", "Content-Length:  4 ||abcd"), "abcd"),
        (request("POST /", "Content-Length: 0||"), ""),
        (request("POST /", &format!("Content-Length: 100000||{long}")), &long),
        (chunked("4|abcd|0||"), "abcd"),
        (chunked("a ;x=\"y\"|0123456789|00|A: b|C:||"), "0123456789"),
    ] {
        check(&sent, &ok(body), true).await;
    }
    let expecting = request("POST /", "Expect: 100-Continue|Content-Length: 1||a");
    check(&expecting, &format!("HTTP/1.1 100 Continue||{}", ok("a")), true).await;
}

#[tokio::test(start_paused = true)]
async fn ambiguous_requests_are_refused() {
    let heads = [
        "GET / HTTP/1.1\nHost: h\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: h\n\r\n",
        "GET / HTTP/1.1\r\nHost: h\r\n\n",
        "GET / HTTP/1.1\r\n\r\n",
        "POST / HTTP/1.0\r\n\r\n",
        "PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    ];
    let lines = ["GET /a#b", "|||||||||GET /", "\nGET /"];
    let fields = [
        "A: b| folded",
        "Host: h",
        "Content-Length: 4|Transfer-Encoding: chunked",
        "Transfer-Encoding: chunked|Content-Length: 4",
        "Transfer-Encoding: chunked|Transfer-Encoding: chunked",
        "Transfer-Encoding: chunked, identity",
        "Transfer-Encoding: xchunked",
        "Transfer-Encoding:\tchunked",
        "Content-Length: 4|Content-Length: 4",
        "Content-Length: +4",
        "Content-Length: 4\t",
        "Content-Length: 4,4",
        "Content-Length:",
        "Content-Length: 99999999999999999999",
        "Content-Length: 4|Upgrade: h2c, WebSocket",
        "Transfer-Encoding: chunked|Upgrade: websocket",
    ];
    let sent = heads.map(str::to_owned).into_iter().chain(lines.map(|line| request(line, "|")));
    for sent in sent.chain(fields.map(|fields| request("POST /", &format!("{fields}||0||")))) {
        check(&sent, &last("400 Bad Request"), false).await;
    }
}

#[tokio::test(start_paused = true)]
async fn ambiguous_chunks_are_refused() {
    for body in [
        "-1|a|0||",
        "0x1|a|0||",
        "0_1|a|0||",
        "||",
        "00000000000000001|a|0||",
        "100000001|",
        "4\nabcd|0||",
        "4|abcdX|0||",
        "1;\x01|a|0||",
        &format!("1;{}|a|0||", "x".repeat(16 * 1024)),
        &("1;x|a|".repeat(8 * 1024 + 1) + "0||"),
        &format!("0|A: {}||", "x".repeat(10_240)),
        "0| folded||",
        "0|A : b||",
        "0|A: b\n|",
        "0|\rX",
    ] {
        check(&chunked(body), &last("400 Bad Request"), false).await;
    }
}

#[tokio::test(start_paused = true)]
async fn some_requests_are_the_last_of_their_connection() {
    let (long, too_large) = ("x".repeat(140_000), "431 Request Header Fields Too Large");
    for (sent, status) in [
        (request("GET /", "Connection: x, Close||"), "200 OK"),
        (request("GET /", "Connection: upgrade||"), "200 OK"),
        (request("GET /", "Upgrade: h2c,websocket||"), "200 OK"),
        (request("CONNECT h:1", "|"), "200 OK"),
        (request("POST /keep", "Content-Length: 1000||"), "200 OK"),
        (request(&format!("GET /{long}"), "|"), "414 URI Too Long"),
        (request("GET /", &format!("A: {long}||")), too_large),
        (request("GET /", &("A: b|".repeat(96) + "|")), too_large),
    ] {
        check(&sent, &last(status), false).await;
    }
}

#[tokio::test(start_paused = true)]
async fn responses_are_framed_so_that_nothing_runs_into_the_next() {
    for (line, expected, goes_on) in [
        ("GET /stream", "200 OK|@|Transfer-Encoding: chunked||2|ab|1|c|0||", true),
        ("HEAD /stream", "200 OK|@|Transfer-Encoding: chunked||", true),
        ("GET /stream?3", "200 OK|@|Content-Length: 3||abc", true),
        ("GET /stream?4", "200 OK|@|Content-Length: 4||abc", false),
        ("GET /stream?1", "200 OK|@|Content-Length: 1||", false),
        ("GET /broken", "200 OK|@|Transfer-Encoding: chunked||2|ab|1|c|", false),
        ("GET /status?201", "201 Created|x-ID: 7|X-id: 7|@|Content-Length: 4||body", true),
        ("HEAD /status?201", "201 Created|x-ID: 7|X-id: 7|@|Content-Length: 4||", true),
        ("GET /status?204", "204 No Content|x-ID: 7|X-id: 7|@||", true),
        ("GET /status?304", "304 Not Modified|x-ID: 7|content-length: 7|X-id: 7|@||", true),
        ("GET /status?100", "100 Continue|x-ID: 7|X-id: 7|Connection: close||", false),
    ] {
        let expected = format!("HTTP/1.1 {expected}").replace('@', "Connection: keep-alive");
        check(&request(line, "|"), &expected, goes_on).await;
    }
    for (path, option, expected, goes_on) in [
        ("/", "x", "Content-Length: 0||", false),
        ("/", "keep-alive", "Connection: keep-alive|Content-Length: 0||", true),
        ("/stream", "keep-alive", "|abc", false),
    ] {
        let sent = format!("GET {path} HTTP/1.0\r\nConnection: {option}\r\n\r\n");
        check(&sent, &format!("HTTP/1.0 200 OK|{expected}"), goes_on).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_body_that_is_kept_beyond_its_response_gets_nothing_of_the_next() {
    let sent = request("POST /keep", "Transfer-Encoding: chunked||1|a|0||") + &chunked("1|b|0||");
    check(&sent, &(ok("") + &ok("").replace("200 OK", "400 Bad Request")), true).await;
}

#[tokio::test(start_paused = true)]
async fn no_client_is_waited_for_without_end() {
    let (whole, too_slow) = (request("GET /", "|"), last("408 Request Timeout"));
    let (closing, discarding) = (CLOSE_TIMEOUT.as_secs(), DISCARD_TIMEOUT.as_secs());
    for (sent, expected, seconds) in [
        (String::new(), &too_slow, HEAD),
        ("GET".to_owned(), &too_slow, HEAD + closing),
        (whole.clone(), &ok(""), IDLE),
        (whole.clone() + "GET", &ok(""), HEAD + closing),
        (chunked("4|a"), &too_slow, BODY + closing),
        (request("POST /keep", "Transfer-Encoding: chunked||"), &ok(""), discarding + closing),
    ] {
        let start = Instant::now();
        assert_eq!(&converse(sent.as_bytes(), 1024).await, expected, "{sent}");
        assert_eq!(start.elapsed().as_secs(), seconds, "{sent}");
    }
    // This one takes no response.
    let ((stream, mut client), start) = (duplex(whole.len()), Instant::now());
    client.write_all(whole.as_bytes()).await.expect("room");
    server().serve(stream, &Client::default(), &Echo::default()).await;
    assert_eq!(start.elapsed().as_secs(), IDLE);
}

#[tokio::test(start_paused = true)]
async fn the_idle_timeout_counts_from_the_last_response() {
    for pauses in [[1, 1], [IDLE - 1, 2], [IDLE - 1, IDLE - 1]] {
        let ((stream, mut client), start) = (duplex(4096), Instant::now());
        let asking = async {
            for pause in [0].into_iter().chain(pauses) {
                sleep(Duration::from_secs(pause)).await;
                client.write_all(request("GET /", "|").as_bytes()).await.expect("room");
            }
        };
        join(server().serve(stream, &Client::default(), &Echo::default()), asking).await;
        assert_eq!(start.elapsed().as_secs(), pauses.iter().sum::<u64>() + IDLE, "{pauses:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_stops_answers_what_has_arrived_and_closes_idle_connections() {
    let (server, sent, start) = (Rc::new(server()), request("GET /", "|"), Instant::now());
    let (local, stopped) = (tokio::task::LocalSet::new(), Rc::clone(&server));
    let (serving, first) = (Rc::clone(&server), sent.clone());
    let idle =
        local.spawn_local(async move { converse_with(&serving, first.as_bytes(), 99).await });
    local.spawn_local(sleep(Duration::from_secs(1)).map(move |()| stopped.stop()));
    assert_eq!(local.run_until(idle).await.expect("no panic"), ok(""));
    assert_eq!(start.elapsed().as_secs(), 1);

    let ((stream, mut client), mut received) = (duplex(1024), String::new());
    client.write_all(sent.repeat(2).as_bytes()).await.expect("room");
    server.serve(stream, &Client::default(), &Echo::default()).await;
    client.read_to_string(&mut received).await.expect("a response");
    assert!(received.contains("Connection: close") && received.matches("200 OK").count() == 1);
}
