//! Tests the order in which uploads get memory, with a paused clock, and the estimates of costs.

use futures_util::future::join_all;
use futures_util::{FutureExt, stream};
use tokio::time::sleep;

use super::*;

const MIB: usize = 1 << 20;
/// A budget whose pool for large uploads has 15 MiB.
const BUDGET: u64 = 32 << 20;

/// What a client does after the start of its body.
#[derive(Clone, Copy)]
enum Then {
    Ends,
    Stalls,
    Trickles,
}

/// Declares `length` bytes, sends `sent` of them at 64 MiB/s, and returns the body or the status.
async fn upload(bodies: &Bodies, length: usize, sent: usize, then: Then) -> Result<Bytes, u16> {
    let pieces = stream::unfold(sent, move |left| async move {
        let (size, millis) = match (left, then) {
            (0, Then::Ends) => return None,
            (0, Then::Stalls) => (1, 1_000_000),
            (0, Then::Trickles) => (1, 10),
            _ => (left.min(SMALL_BODY), 1),
        };
        sleep(Duration::from_millis(millis)).await;
        Some((Ok::<_, ()>(Bytes::from(vec![0; size])), left.saturating_sub(size)))
    });
    let headers = vec![("content-length".to_owned(), length.to_string())];
    let head = Call { headers, ..Call::default() };
    let body = bodies.read(Box::pin(pieces), &head, Expected::new(Format::Opaque, 20 * MIB)).await;
    body.map_err(|error| error.parts().0)
}

async fn complete(bodies: &Bodies, length: usize) -> Result<usize, u16> {
    upload(bodies, length, length, Then::Ends).await.map(|body| body.len())
}

#[tokio::test(start_paused = true)]
async fn uploads_that_do_not_fit_together_take_turns() {
    let bodies = Bodies::new(BUDGET);
    let lengths = [10 * MIB, 12 * MIB, 20 * MIB, MIB, 14 * MIB, 9 * MIB];
    let results = join_all(lengths.map(|length| complete(&bodies, length))).await;
    assert_eq!(results, lengths.map(Ok));
}

#[tokio::test(start_paused = true)]
async fn unfinished_uploads_give_way() {
    for then in [Then::Stalls, Then::Trickles] {
        for (count, length, sent) in [(20, 10 * MIB, 9 * MIB), (100, SMALL_BODY, 40_000)] {
            let (bodies, started) = (Bodies::new(BUDGET), Instant::now());
            let unfinished = join_all((0..count).map(|_| upload(&bodies, length, sent, then)));
            let finished = async {
                sleep(Duration::from_millis(100)).await;
                assert_eq!(complete(&bodies, 100).await, Ok(100));
                assert!(started.elapsed() < STALL_CHECK, "a small call has waited");
                complete(&bodies, 10 * MIB).await
            };
            let (unfinished, finished) = tokio::join!(unfinished, finished);
            assert_eq!(finished, Ok(10 * MIB));
            assert!(unfinished.iter().all(|result| *result == Err(408)));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_upload_keeps_its_memory_while_nobody_waits() {
    let (bodies, started) = (Bodies::new(BUDGET), Instant::now());
    assert_eq!(upload(&bodies, 10 * MIB, 9 * MIB, Then::Stalls).await, Err(408));
    assert!(started.elapsed() >= BODY_DEADLINE);
}

#[tokio::test(start_paused = true)]
async fn memory_is_held_as_long_as_the_body() {
    let bodies = Bodies::new(BUDGET);
    let body = upload(&bodies, 10 * MIB, 10 * MIB, Then::Ends).await;
    assert_eq!(complete(&bodies, 10 * MIB).await, Err(503));
    drop(body);
    assert_eq!(complete(&bodies, 10 * MIB).await, Ok(10 * MIB));
}

#[tokio::test(start_paused = true)]
async fn small_bodies_are_decoded_while_large_ones_wait() {
    let bodies = Bodies::new(BUDGET);
    let _all = bodies.reserve(usize::MAX).await;
    assert!(matches!(bodies.reserve(SMALL_COST).now_or_never(), Some(Ok(Some(_)))));
    assert!(bodies.reserve(SMALL_COST + 1).await.is_err());
}

#[test]
fn bodies_with_too_many_values_are_rejected() {
    let maps = r#"{"":0},"#.repeat(200_000);
    let names = |name: fn(usize) -> String| (0..100_000).map(name).collect::<String>().into_bytes();
    for (case, (format, body, is_accepted)) in [
        (Format::Json, maps.clone().into_bytes(), false),
        (Format::Json, format!(r#"["\\",{maps}"#).into_bytes(), false),
        (Format::Json, serde_json::json!([maps]).to_string().into_bytes(), true),
        (Format::Json, b"0,".repeat(600_000), false),
        (Format::Opaque, maps.into_bytes(), true),
        (Format::Form, b"a;".repeat(300_000), false),
        (Format::CompressedForm, names(|at| format!("{at}%2Ea.b.c=1&")), false),
        (Format::CompressedForm, names(|at| format!("A.member.1.B.member.{at}=1&")), true),
        (Format::CompressedCbor, b"\xa1\x60\x00".repeat(200_000), false),
        (Format::CompressedCbor, [&b"\x7a\0\x10\0\0"[..], &[0x80; MIB]].concat(), true),
        (Format::CompressedCbor, [&b"\x5a\0\x10\0\0"[..], &[0; MIB]].concat(), false),
        (Format::CompressedCbor, b"\x7b\xff\xff\xff\xff\xff\xff\xff\xff".to_vec(), true),
    ]
    .into_iter()
    .enumerate()
    {
        assert_eq!(format.cost(&Call::default(), &body).is_ok(), is_accepted, "case {case}");
    }
}
