//! Makes a panic in any task fail a simulation.
//!
//! A runtime catches the panics of its tasks, and reports them only to code that awaits the task.
//! A simulation runs all tasks on its own thread, so a count of that thread's panics finds them all.

use std::cell::Cell;
use std::panic::{set_hook, take_hook};
use std::sync::Once;

thread_local! {
    static PANICS: Cell<u64> = const { Cell::new(0) };
}

/// Panics when it is dropped, if any code on this thread has panicked since its creation.
#[must_use]
pub struct PanicGuard {
    before: u64,
}

impl PanicGuard {
    /// Starts to watch the current thread.
    pub fn start() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let report = take_hook();
            set_hook(Box::new(move |panic| {
                PANICS.set(PANICS.get() + 1);
                report(panic);
            }));
        });
        Self { before: PANICS.get() }
    }
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        let has_panicked = PANICS.get() > self.before;
        assert!(!has_panicked || std::thread::panicking(), "a task has panicked; see above");
    }
}
