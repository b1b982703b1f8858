//! Sessions over an in-memory socket: what a client sends and receives, and when its connection
//! ends.

use std::future::poll_fn;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, DuplexStream, duplex};
use tokio::time::Instant;

use super::ConnectionActor;
use super::session::{CloseStatus, MessageHandler, PollContext, Session};
use crate::websocket::handle::DeliveryError;
use crate::websocket::limits::Limits;
use turnpike_http::websocket::{self, Message};

/// Size in bytes of the in-memory socket's buffer, in each direction.
const SOCKET_BUFFER: usize = 1 << 16;

/// Echoes each message until its capacity is used up.
struct Echo {
    capacity: usize,
    is_idle: bool,
}

impl MessageHandler for Echo {
    fn has_capacity(&self) -> bool {
        self.capacity > 0
    }

    fn is_idle(&self) -> bool {
        self.is_idle
    }

    fn handle(&mut self, message: Message, _: &mut Context<'_>, _: Instant) -> Option<Bytes> {
        self.capacity -= 1;
        Some(websocket::text(&message.bytes))
    }
}

/// A session that is polled as its actor would poll it.
struct Polled {
    session: Session<BufWriter<DuplexStream>>,
    limits: Limits,
    handler: Echo,
    buffer: Vec<u8>,
}

impl Polled {
    fn new(limits: Limits) -> (Self, DuplexStream) {
        let (socket, client) = duplex(SOCKET_BUFFER);
        // As with TLS, the socket accepts a little that it sends only when it is flushed.
        let session = Session::new(
            BufWriter::with_capacity(16, socket),
            Bytes::new(),
            Vec::new(),
            Instant::now(),
        );
        (
            Self {
                session,
                limits,
                handler: Echo { capacity: usize::MAX, is_idle: true },
                buffer: vec![0; 4096],
            },
            client,
        )
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let mut cx = PollContext {
            task: context,
            limits: &self.limits,
            now: Instant::now(),
            handler: &mut self.handler,
            moved: 0,
        };
        self.session.poll(&mut cx, &mut self.buffer)
    }

    fn deliver(&mut self, frames: Bytes) -> Result<(), DeliveryError> {
        self.session.deliver(frames, &self.limits, Instant::now())
    }

    /// Polls until there is nothing left to do or the session has ended. Returns whether it has.
    async fn settle(&mut self) -> bool {
        for _ in 0..100 {
            if poll_fn(|context| Poll::Ready(self.poll(context))).await.is_ready() {
                return true;
            }
        }
        false
    }

    /// Polls at each deadline until the session has ended.
    async fn end(mut self) -> (CloseStatus, Duration) {
        let start = Instant::now();
        while !self.settle().await {
            let deadline = self.session.deadline(&self.limits, Instant::now());
            tokio::time::sleep_until(deadline + Duration::from_millis(1)).await;
        }
        (self.session.finish().1, start.elapsed())
    }
}

/// Encodes a client's frame.
fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
    let mut bytes = vec![first];
    match u16::try_from(payload.len()) {
        Ok(length) if length < 126 => bytes.push(0x80 | length as u8),
        Ok(length) => {
            bytes.push(0x80 | 126);
            bytes.extend_from_slice(&length.to_be_bytes());
        }
        Err(_) => panic!("no test sends a frame of this length"),
    }
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(payload);
    bytes
}

async fn receive(client: &mut DuplexStream, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    let reading = tokio::time::timeout(Duration::from_secs(60), client.read_exact(&mut bytes));
    reading.await.expect("the bytes arrive").expect("the socket is open");
    bytes
}

/// Cases: what a client sends, what it receives, and the status that `$disconnect` receives.
#[tokio::test(start_paused = true)]
async fn frames_get_replies_and_close_frames_end_the_connection() {
    let both = |first: &[u8], second: &[u8]| [first, second].concat();
    let ping = frame(0x89, b"are you there");
    let cases = [
        ("a message", frame(0x81, b"hi"), &b"\x81\x02hi"[..], None),
        ("a ping", ping, b"\x8a\x0dare you there", None),
        ("a pong", frame(0x8a, b"x"), b"", None),
        ("a close", frame(0x88, b"\x03\xe8bye"), b"\x88\x05\x03\xe8bye", Some((1000, "bye"))),
        (
            "a close without a code",
            frame(0x88, b""),
            b"\x88\0",
            Some((1005, "Client-side close frame status not set")),
        ),
        (
            "a message and a close",
            both(&frame(0x81, b"hi"), &frame(0x88, b"\x0f\xa0")),
            b"\x81\x02hi\x88\x02\x0f\xa0",
            Some((4000, "")),
        ),
        (
            "a message behind the close",
            both(&frame(0x88, b""), &frame(0x81, b"hi")),
            b"\x88\0",
            Some((1005, "Client-side close frame status not set")),
        ),
        (
            "a protocol violation",
            frame(0xc1, b"hi"),
            b"\x88\x17\x03\xeaReserved bits are set",
            Some((1002, "Reserved bits are set")),
        ),
        (
            "invalid UTF-8",
            frame(0x81, b"\xff"),
            b"\x88\x19\x03\xefText is not valid UTF-8",
            Some((1007, "Text is not valid UTF-8")),
        ),
    ];
    for (what, sent, expected, end) in cases {
        let (mut polled, mut client) = Polled::new(Limits::default());
        client.write_all(&sent).await.expect("there is room");
        let is_over = polled.settle().await;
        assert_eq!(receive(&mut client, expected.len()).await, expected, "{what}");
        assert_eq!(is_over, end.is_some(), "{what}");
        if let Some((code, reason)) = end {
            let ended = polled.session.finish().1;
            assert_eq!((ended.code, &*ended.reason), (code, reason), "{what}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_breaks_ends_abnormally() {
    let (polled, client) = Polled::new(Limits::default());
    drop(client);
    let (end, _) = polled.end().await;
    assert_eq!((end.code, &*end.reason), (1006, "Connection Closed Abnormally"));
}

#[tokio::test(start_paused = true)]
async fn idle_and_old_connections_are_closed_with_1001() {
    let second = Duration::from_secs(1);
    let limits = Limits { idle: 10 * second, lifetime: 25 * second, ..Limits::default() };
    // The time of a ping, whether pings count as traffic, and when the connection is closed.
    for (pinged, pings_count, closed) in
        [(None, true, 10), (Some(6), true, 16), (Some(6), false, 10)]
    {
        let (mut polled, mut client) = Polled::new(Limits { pings_count, ..limits });
        let start = Instant::now();
        if let Some(pinged) = pinged {
            polled.settle().await;
            tokio::time::sleep(pinged * second).await;
            client.write_all(&frame(0x89, b"")).await.expect("there is room");
            polled.settle().await;
            receive(&mut client, 2).await;
        }
        let ending = tokio::join!(polled.end(), async {
            let said = receive(&mut client, 14).await;
            (said, start.elapsed(), client.write_all(&frame(0x88, b"\x03\xe9")).await)
        });
        let ((end, _), (frame, at, _)) = ending;
        assert_eq!(
            (&frame[..], end.code, &*end.reason),
            (&b"\x88\x0c\x03\xe9Going away"[..], 1001, "Going away")
        );
        assert_eq!(at.as_secs(), closed, "pinged {pinged:?}");
    }
    // A connection that is never idle is closed at the end of its lifetime.
    let (mut polled, mut client) = Polled::new(limits);
    for _ in 0..6 {
        tokio::time::sleep(4 * second).await;
        client.write_all(&frame(0x81, b"a")).await.expect("there is room");
        assert!(!polled.settle().await);
        receive(&mut client, 3).await;
    }
    tokio::time::sleep(2 * second).await;
    polled.settle().await;
    assert_eq!(receive(&mut client, 14).await, b"\x88\x0c\x03\xe9Going away");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_answer_a_close_frame_is_cut_off() {
    let (mut polled, _client) = Polled::new(Limits::default());
    polled.session.close(
        CloseStatus { code: 1000, reason: "Connection Closed Normally".into() },
        Instant::now(),
    );
    let (end, after) = polled.end().await;
    assert_eq!((end.code, after.as_secs()), (1000, 5));
}

#[tokio::test(start_paused = true)]
async fn a_slow_client_gets_every_accepted_message_and_a_full_queue_is_reported() {
    let (mut polled, mut client) = Polled::new(Limits { queue: 100_000, ..Limits::default() });
    let text = |number: usize| websocket::text(format!("{number:010000}").as_bytes());
    let mut accepted = 0;
    while polled.deliver(text(accepted)).is_ok() {
        accepted += 1;
        polled.settle().await;
        assert!(accepted < 100, "the queue is unlimited");
    }
    assert_eq!(polled.deliver(text(accepted)), Err(DeliveryError::QueueFull));
    assert!(accepted * 10_004 > SOCKET_BUFFER, "the socket's own buffer does not count");
    for number in 0..accepted {
        polled.settle().await;
        assert_eq!(receive(&mut client, 10_004).await, text(number), "in order, and once");
    }
    assert_eq!(polled.deliver(text(0)), Ok(()), "there is room again");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stops_reading_is_cut_off() {
    let (mut polled, mut client) = Polled::new(Limits { queue: 1 << 20, ..Limits::default() });
    assert_eq!(polled.deliver(Bytes::from(vec![0; SOCKET_BUFFER + 100])), Ok(()));
    polled.settle().await;
    tokio::time::sleep(Duration::from_secs(29)).await;
    // The client has read something, so the timeout starts again.
    receive(&mut client, 50).await;
    let (end, after) = polled.end().await;
    assert_eq!((end.code, after.as_secs()), (1006, 30));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_read_while_the_handler_has_no_capacity() {
    let (mut polled, mut client) = Polled::new(Limits::default());
    polled.handler.capacity = 2;
    let sent: Vec<u8> =
        [b"a", b"b", b"c", b"d"].iter().flat_map(|text| frame(0x81, *text)).collect();
    client.write_all(&sent).await.expect("there is room");
    polled.settle().await;
    assert_eq!(receive(&mut client, 6).await, b"\x81\x01a\x81\x01b");
    polled.handler.capacity = 1;
    polled.settle().await;
    assert_eq!(receive(&mut client, 3).await, b"\x81\x01c");
    polled.handler.capacity = 9;
    polled.settle().await;
    assert_eq!(receive(&mut client, 3).await, b"\x81\x01d");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_closes_gets_the_replies_to_its_earlier_messages() {
    for (replied_after, expected) in [(500, &b"\x81\x05later\x88\0"[..]), (1500, b"\x88\0")] {
        let (mut polled, mut client) = Polled::new(Limits::default());
        polled.handler.is_idle = false;
        client.write_all(&frame(0x88, b"")).await.expect("there is room");
        assert!(!polled.settle().await);
        tokio::time::sleep(Duration::from_millis(replied_after)).await;
        polled.settle().await;
        polled.session.reply(websocket::text(b"later"), Instant::now());
        polled.handler.is_idle = true;
        assert!(polled.settle().await);
        let (socket, end) = polled.session.finish();
        drop(socket);
        let mut all = Vec::new();
        client.read_to_end(&mut all).await.expect("the socket is open");
        assert_eq!((&all[..], end.code), (expected, 1005), "replied after {replied_after} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_pings_is_answered_at_a_limited_rate() {
    let (mut polled, mut client) = Polled::new(Limits::default());
    let flood = frame(0x89, b"").repeat(SOCKET_BUFFER / 6);
    client.write_all(&flood).await.expect("there is room");
    let mut pongs = 0;
    let mut piece = vec![0; SOCKET_BUFFER];
    let start = Instant::now();
    while pongs < SOCKET_BUFFER / 6 {
        polled.settle().await;
        let reading = tokio::time::timeout(Duration::from_millis(1), client.read(&mut piece));
        match reading.await {
            Ok(length) => pongs += length.expect("the socket is open") / 2,
            Err(_) => {
                let deadline = polled.session.deadline(&polled.limits, Instant::now());
                tokio::time::sleep_until(deadline).await;
            }
        }
    }
    assert!(start.elapsed() >= Duration::from_secs(1), "{pongs} pongs arrived at once");
}

#[tokio::test(start_paused = true)]
async fn messages_after_our_close_frame_are_ignored() {
    let (mut polled, mut client) = Polled::new(Limits::default());
    polled.session.close(CloseStatus { code: 1000, reason: "".into() }, Instant::now());
    assert_eq!(polled.deliver(websocket::text(b"late")), Err(DeliveryError::Gone));
    client.write_all(&frame(0x81, b"late")).await.expect("there is room");
    assert!(!polled.settle().await);
    client.write_all(&frame(0x88, b"\x03\xe8")).await.expect("there is room");
    assert!(polled.settle().await);
    assert_eq!(receive(&mut client, 4).await, b"\x88\x02\x03\xe8");
    assert_eq!(polled.session.activity().messages_in, 0);
}

#[test]
fn the_limits_are_awss() {
    let limits = Limits::default();
    let wire = limits.wire;
    assert_eq!((wire.frame, wire.message, wire.takes_binary), (32_768, 131_072, false));
    assert_eq!(
        (limits.idle.as_secs(), limits.lifetime.as_secs(), limits.pings_count),
        (600, 7200, true)
    );
}

/// tokio adds 104 bytes to a task and rounds up to a multiple of 128.
#[test]
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
fn the_task_of_a_connection_fits_in_896_bytes() {
    type Task = actix::dev::ContextFut<ConnectionActor, actix::Context<ConnectionActor>>;
    assert!(size_of::<Task>() <= 896 - 104, "it has {} bytes", size_of::<Task>());
}
