//! Every cell of `tests/rollouts/matrix.txt`, decided as the leader decides it.

mod responses;
mod stage;

use super::rollouts;
use crate::judgement::judge;
use crate::plan::Plan;
use crate::rollout::{Action, Rollout, StageRollouts, State};
use crate::tests::{canary, rollout};
use crate::turn::{self, Order};
use stage::Stage;

const MATRIX: &str = include_str!("../../../../../../tests/rollouts/matrix.txt");
/// A step that is undecided this many comparisons after the fault's start is held.
const MAX_LOOKS: u64 = 30;
/// The same for a rollout that is expected to end. Chance can hold a healthy one for long.
const MAX_LOOKS_TO_END: u64 = 600;

#[derive(Clone, Copy, Debug)]
struct Cell {
    state: &'static str,
    fault: &'static str,
    stage: &'static str,
    expected: &'static str,
}

fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for table in MATRIX.split("\n\n") {
        let lines = table.lines().filter(|line| !line.starts_with('#'));
        let rows: Vec<Vec<_>> = lines.map(|line| line.split_whitespace().collect()).collect();
        let Some((head, rows)) = rows.split_first() else { continue };
        for row in rows {
            assert_eq!(row.len(), head.len(), "{row:?}");
            let cell =
                |at| Cell { state: head[0], fault: row[0], stage: head[at], expected: row[at] };
            cells.extend((1..row.len()).map(cell).filter(|it| it.expected != "-"));
        }
    }
    cells
}

/// A rollout with the default criteria, and the share and the second at which its fault starts.
fn start(state: &str) -> (Rollout, f64, u64) {
    let (tag, share, second) = match state {
        "mirror" => ("mirror=2m steps=10/50", 0.0, 0),
        "first" => ("steps=10/50", 10.0, 0),
        "last" => ("steps=10/50", 50.0, 0),
        "late" => ("steps=50 hold=30m", 50.0, 27 * 60),
        "paused" => ("steps=25/50", 25.0, 60),
        "pausing" => ("steps=10/50 on-failure=pause", 10.0, 0),
        "full" => ("steps=10/50/100", 100.0, 0),
        "only" => ("steps=100", 100.0, 0),
        other => panic!("unknown state {other}"),
    };
    let plan = Plan::of_tag(tag).expect("a plan");
    let mut canary = canary("2", if plan.mirror.is_some() { 0.0 } else { plan.steps[0] }, 1);
    canary.trial.get_or_insert_default().mirror = plan.mirror.clone();
    (Rollout { plan, ..rollout(canary) }, share, second)
}

/// Returns the letter of the decision, and its reason. `None` is a false alarm before the fault.
fn run(cell: Cell, seed: u64) -> Option<(&'static str, String)> {
    let (rollout, share, second) = start(cell.state);
    let mut all = StageRollouts::default().with(rollout);
    if cell.state == "paused" {
        all = turn::obey(&all, Order::Pause, String::new(), 0).expect("a pause").rollouts;
    }
    let mut stage = Stage::new(cell.stage, seed);
    let looks = if matches!(cell.expected, "H" | "K") { MAX_LOOKS } else { MAX_LOOKS_TO_END };
    let mut left = looks;
    loop {
        let before = all.open().expect("an open rollout").percent();
        if before > share || before == share && stage.held().as_secs() >= second {
            stage.fault = Some(cell.fault);
            left -= 1;
        }
        let gathered = stage.serve(before);
        all = turn::decide(&all, &gathered, 0).map_or(all, |turn| turn.rollouts);
        let rollout = all.latest().expect("a rollout");
        let last = rollout.decisions.last().filter(|it| it.judgement.is_some());
        let letter = match last.map(|it| it.action) {
            Some(Action::Promoted) => "P",
            Some(Action::RolledBack) => "R",
            Some(Action::Paused) => "S",
            _ if rollout.percent() != before => {
                stage.next_step();
                left = looks;
                continue;
            }
            _ if left > 0 => continue,
            _ if rollout.state == State::Paused => return Some(("K", "paused".to_owned())),
            _ => return Some(("K", judge(rollout, &gathered).obstacle.unwrap_or_default())),
        };
        return stage.fault.map(|_| (letter, last.map(|it| it.reason.clone()).unwrap_or_default()));
    }
}

#[test]
#[expect(clippy::print_stdout, reason = "docs/internals/rollouts.md quotes the output")]
fn each_cell_of_the_matrix_gets_its_decision() {
    let mut wrong = Vec::new();
    let mut runs = 0;
    let mut healthy = 0;
    let mut false_alarms = 0;
    let mut delayed = 0;
    for cell in cells() {
        let is_healthy = matches!(cell.expected, "P" | "K");
        for _ in 0..rollouts() / 1000 * if is_healthy { 4 } else { 1 } {
            runs += 1;
            healthy += u64::from(is_healthy);
            let found = run(cell, runs);
            match (cell.expected, found.as_ref().map(|(letter, why)| (*letter, why.as_str()))) {
                ("P" | "K", None | Some(("R" | "S", _))) => false_alarms += 1,
                ("P" | "?", Some(("K", why))) if why.contains("not yet statistically") => {
                    delayed += 1
                }
                // Chance can make a canary look worse in a way that it is not.
                ("?", Some(("R" | "S", _))) => {}
                (_, Some((_, ""))) => wrong.push(format!("{cell:?}, seed {runs}: no reason")),
                (_, None) | ("H", Some(("K" | "R" | "S", _))) | ("?", Some(("P", _))) => {}
                (expected, Some((letter, _))) if letter == expected => {}
                _ => wrong.push(format!("{cell:?}, seed {runs}: {found:?}")),
            }
        }
    }
    println!(
        "{} cells, {runs} rollouts: {false_alarms} of {healthy} healthy ones stopped, {delayed} delayed",
        cells().len()
    );
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(10 * delayed <= healthy, "{delayed} of {healthy}");
    assert!(100 * false_alarms <= healthy, "{false_alarms} of {healthy}");
}
