//! The warnings of a call, and the rejections that only imitate AWS
//! (docs/aws-compatibility.md#inputs-that-aws-rejects).

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::wire::{Answer, Error};
use crate::{Context, Control};

/// The start of a warning about an input that AWS rejects.
pub const AWS_REJECTS: &str = "AWS rejects ";
/// Maximum number of warnings of a call.
const MAX_WARNINGS: usize = 10;
/// Maximum number of inputs that a node logs as tolerated.
const MAX_LOGGED: usize = 1000;

impl Control {
    /// Whether new functions stop recursive loops, as at AWS. The scripts of a cluster that was
    /// upgraded from 0.2.0 may create functions that invoke themselves on purpose.
    pub fn stops_loops_by_default(&self) -> bool {
        self.aws_rejections || !self.catalog.origins().skipped_0_3
    }
}

impl Context {
    /// Adds a warning to the log and to the response. It must not quote a value, which may be secret.
    pub(crate) fn warn(&self, warning: String) {
        let mut warnings = self.warnings.lock();
        if warnings.len() < MAX_WARNINGS {
            warnings.insert(warning);
        }
    }

    /// Accepts a harmless input that AWS rejects, with a warning that names `what` it is. Under
    /// `--aws-rejections`, returns AWS's error instead.
    pub fn tolerate(&self, what: &str, error: impl FnOnce() -> Error) -> Result<(), Error> {
        if self.control.aws_rejections {
            return Err(error());
        }
        self.warn(format!(
            "{AWS_REJECTS}{what}. Turnpike accepts it unless --aws-rejections is set."
        ));
        Ok(())
    }

    /// Logs the warnings, and adds each to the response as a header.
    pub(crate) fn with_warnings(&self, mut response: Answer) -> Answer {
        for warning in self.warnings.lock().iter() {
            if !warning.starts_with(AWS_REJECTS) || is_first(self.operation(), warning) {
                let (operation, caller) = (self.operation(), &self.caller.principal.arn);
                tracing::warn!(operation, caller, "{warning}");
            }
            response.headers.push(("x-turnpike-warning", warning.clone()));
        }
        response
    }
}

/// A program may repeat a tolerated input in every call, as with the sequence token of log events.
fn is_first(operation: &'static str, warning: &str) -> bool {
    static LOGGED: Mutex<BTreeSet<(&str, String)>> = Mutex::new(BTreeSet::new());
    let mut logged = LOGGED.lock();
    logged.len() < MAX_LOGGED && logged.insert((operation, warning.to_owned()))
}
