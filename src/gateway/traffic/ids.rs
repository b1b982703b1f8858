//! IDs of requests, and of events on WebSocket connections, in AWS's two forms.
//!
//! They are unique, but need not be unguessable, because knowing one grants nothing. So each thread
//! has a fast generator, seeded by the operating system.

use std::cell::RefCell;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use uuid::{Builder, Uuid};

use turnpike_model::connection::starts_like_a_flag;

thread_local! {
    static DICE: RefCell<SmallRng> = RefCell::new(rand::make_rng());
}

/// An array would be drawn byte by byte.
fn random() -> u128 {
    DICE.with_borrow_mut(RngExt::random)
}

/// A new ID in the long form.
pub fn long() -> Uuid {
    Builder::from_random_bytes(random().to_le_bytes()).into_uuid()
}

/// A new ID in the short form, not yet encoded.
pub fn short() -> [u8; 11] {
    let [mut bytes @ .., _, _, _, _, _] = random().to_le_bytes();
    if starts_like_a_flag(bytes[0]) {
        bytes[0] = 0;
    }
    bytes
}

/// A new ID of a span.
pub(crate) fn span() -> u64 {
    (random() as u64).max(1)
}

/// A new ID of a trace, which begins with the time as X-Ray wants it.
pub(crate) fn trace_number(arrived: Duration) -> u128 {
    (u128::from(arrived.as_secs()) << 96) | (random() >> 32)
}

/// A new X-Ray trace ID, for a request that arrived at this time since 1970.
pub fn trace(arrived: Duration) -> String {
    let number = Uuid::from_u128(trace_number(arrived));
    let mut digits = [0; uuid::fmt::Simple::LENGTH];
    let (time, random) = number.simple().encode_lower(&mut digits).split_at(8);
    let mut trace = String::with_capacity(40);
    // One by one, so that pieces of a constant length are copied without a call.
    trace.push_str("Root=1-");
    trace.push_str(time);
    trace.push('-');
    trace.push_str(random);
    trace
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::thread;

    use uuid::Version;

    use super::*;

    const EACH: usize = 10_000;

    #[test]
    fn no_two_ids_are_alike_whichever_threads_make_them() {
        let make = || (0..EACH).map(|_| (long(), short())).collect::<Vec<_>>();
        let threads = [thread::spawn(make), thread::spawn(make)];
        let made: Vec<_> =
            threads.into_iter().flat_map(|thread| thread.join().expect("ids")).collect();
        let (long, short): (HashSet<_>, HashSet<_>) = made.iter().copied().unzip();
        assert_eq!((long.len(), short.len()), (2 * EACH, 2 * EACH));
    }

    #[test]
    fn ids_have_awss_forms() {
        for _ in 0..EACH {
            assert_eq!(long().get_version(), Some(Version::Random));
            assert!(!starts_like_a_flag(short()[0]));
            let trace = trace(Duration::from_secs(0x5759_e988));
            assert_eq!(trace.strip_prefix("Root=1-5759e988-").map(str::len), Some(24));
        }
    }
}
