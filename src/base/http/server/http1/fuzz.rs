//! Requests at random, in pieces of several sizes: which of them are passed on, and with which
//! bodies, depends on the bytes alone.

use super::tests::converse;
use turnpike_fuzz::{Dice, Target};

const WORDS: &[&str] = &[
    "\r\n",
    "\n",
    "\r",
    "\r\n\r\n",
    " ",
    "\t",
    "\0",
    ":",
    ";",
    "#",
    "0\r\n\r\n",
    "HTTP/1.0",
    "Host: h\r\n",
    "Content-Length: 5\r\n",
    "Transfer-Encoding: chunked\r\n",
    "Connection: close\r\n",
    "Upgrade: websocket\r\n",
    "Expect: 100-continue\r\n",
];

fn request(dice: &mut Dice) -> String {
    let data = "x".repeat(1 + dice.below(40));
    let rest = match dice.below(4) {
        0 => "\r\n".to_owned(),
        1 => format!("Content-Length: {}\r\n\r\n{data}", data.len()),
        2 => format!("Content-Length: {}\r\n\r\n{data}", dice.number()),
        _ => format!("Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{data}\r\n0\r\n\r\n", data.len()),
    };
    let odd = if dice.chance(4) { dice.word(WORDS) } else { "" };
    format!("{} / HTTP/1.1\r\nHost: h\r\n{odd}{rest}", dice.word(&["GET", "POST", "\r\nPUT"]))
}

fn check(bytes: &[u8]) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
    // A head that is malformed and never ends may be refused for either reason.
    let accepted = |room| {
        let received = runtime.block_on(converse(bytes, room));
        let refusal = ["HTTP/1.1 4", "HTTP/1.0 4"].iter().find_map(|line| received.find(line));
        received[..refusal.unwrap_or(received.len())].to_owned()
    };
    let whole = accepted(1 << 20);
    for room in [1 + bytes.len() / 300, 23] {
        assert_eq!(accepted(room), whole, "in pieces of {room}");
    }
}

#[test]
fn requests() {
    let grammar = |dice: &mut Dice| dice.several(4, "", request).into_bytes();
    Target { name: "requests", cases: 300, words: WORDS, grammar, check }.run();
}
