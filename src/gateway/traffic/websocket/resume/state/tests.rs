//! Tests of a shard's limits and of its rules for links.

use super::queues::MAX_MESSAGES;
use super::*;

fn stage() -> StageKey {
    StageKey { api: "api".into(), stage: "live".into() }
}

/// A state with this many connections in the group `room`.
fn state_of(count: u64, queue: usize) -> (State, Vec<LinkId>) {
    let mut state = State::default();
    state.conditions.queue = queue;
    let links = (0..count).map(|serial| {
        let process = Process { node: 1, run: 1 };
        let link = LinkId { connection: ConnectionId::random(1), process, serial };
        let record = ResumeRecord::example(link.connection, [127, 0, 0, 1].into());
        let open = Operation::Open { link, token: 1, record, groups: vec!["room".into()] };
        assert!(state.run(&open).is_ok());
        link
    });
    let links = links.collect();
    (state, links)
}

#[test]
fn a_queue_is_limited_by_size_count_and_pressure() {
    let cases = [
        (Pressure::Low, 1000, 100, 10),
        (Pressure::Low, 1000, 5000, 1),
        (Pressure::Low, 1 << 20, 1, MAX_MESSAGES),
        (Pressure::High, 1 << 20, 1024, 32),
    ];
    for (pressure, limit, length, expected) in cases {
        let (mut state, links) = state_of(1, limit);
        state.conditions.pressure = pressure;
        let payload = "x".repeat(length).into();
        let mut results = std::iter::repeat_with(|| {
            state.post(&stage(), links[0].connection, &payload, None).err()
        });
        assert!(results.by_ref().take(expected).all(|error| error.is_none()));
        assert_eq!(results.next(), Some(Some(CommandError::QueueFull)), "{limit} {length}");
    }
}

#[test]
fn a_broadcast_is_stored_once_and_all_memory_is_returned() {
    let (mut state, links) = state_of(100, 1 << 20);
    let before = state.size();
    let ids: Vec<_> = links.iter().map(|link| link.connection).collect();
    assert_eq!(state.deliver_or_end(&ids, &"x".repeat(100_000).into()).delivered, 100);
    assert!((100_000..105_000).contains(&(state.size() - before)));
    for link in links {
        assert!(state.detach(link, Some(&Ending::new(DELETED))).is_ok());
    }
    assert!(
        matches!(state.run(&Operation::Collect(500)), Ok(Output::Ended(it)) if it.len() == 100)
    );
    assert_eq!((state.size(), state.stages()), (0, Vec::new()));
}

#[test]
fn a_new_socket_waits_for_the_message_of_the_old_one() {
    let (mut state, links) = state_of(1, 1000);
    let [old, new] = [0, 1].map(|serial| LinkId { serial, ..links[0] });
    assert!(matches!(state.begin(old, Some(1), 0), Ok(Output::Done)));
    assert!(state.attach(new, [127, 0, 0, 2].into()).is_ok());
    assert_eq!(state.begin(new, Some(1), 0).err(), Some(CommandError::Busy));
    assert!(state.complete(old, &Completion { ack: Some(1), ..Completion::default() }).is_ok());
    assert!(matches!(state.begin(new, Some(1), 0), Ok(Output::Duplicate)));
    assert_eq!(state.begin(old, Some(2), 0).err(), Some(CommandError::Gone));
    // The old socket's close does not end the connection.
    assert!(state.detach(old, Some(&Ending::new(DELETED))).is_err());
    assert!(matches!(state.begin(new, Some(2), 0), Ok(Output::Done)));
}
