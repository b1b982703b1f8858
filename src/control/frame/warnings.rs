//! The warnings of a call.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::Control;
use crate::wire::Answer;
use turnpike_catalog::usage::INCOMPLETE;
use turnpike_iam::Caller;

/// The start of a warning about an input that AWS rejects.
pub const AWS_REJECTS: &str = "AWS rejects ";
/// The start of a warning about a change that is not in effect everywhere yet.
pub const WAS_SAVED: &str = "The change was saved, but ";
/// The start of a warning about a package that the node cannot run.
pub const FOREIGN_PACKAGE: &str = "The package's native code is built for ";
/// The start of a warning about a web ACL's override that names no rule.
pub const NO_EFFECT: &str = "An override has no effect: ";
/// The start of a warning about a setting that probably does not do what the caller meant.
pub const MISTAKE: &str = "Check this setting: ";
/// The start of a warning about a rollout that the call has ended.
pub const ROLLOUT_ENDED: &str = "This change ends the rollout of deployment ";
/// The start of a warning about a deployment whose requests will fail.
pub const FAULTY_DEPLOYMENT: &str = "The deployment has settings that cannot work: ";
/// Maximum length of a warning about a mistake, in characters.
const MAX_MISTAKE: usize = 600;
/// Maximum number of warnings of a call.
const MAX_WARNINGS: usize = 10;
/// Maximum number of inputs that a node logs as tolerated.
const MAX_LOGGED: usize = 1000;

/// The warnings of one call. Clones share them.
#[derive(Clone, Default)]
pub struct Warnings(Arc<Mutex<BTreeSet<String>>>);

impl Warnings {
    pub(crate) fn add(&self, warning: String) {
        let mut warnings = self.0.lock();
        if warnings.len() < MAX_WARNINGS {
            warnings.insert(warning);
        }
    }

    /// Logs the warnings, and adds each to the response as a header.
    pub fn attach(&self, mut response: Answer, operation: &'static str, caller: &Caller) -> Answer {
        for warning in self.0.lock().iter() {
            let is_recurring = warning.starts_with(AWS_REJECTS) || warning.starts_with(INCOMPLETE);
            if !is_recurring || is_first(operation, warning) {
                tracing::warn!(operation, caller = caller.principal.arn, "{warning}");
            }
            response.headers.push(("x-turnpike-warning", warning.clone()));
        }
        response
    }
}

impl Control {
    /// A handle for one call, which collects its warnings.
    pub fn with_warnings(&self, warnings: &Warnings) -> Self {
        Self { warnings: Some(warnings.clone()), ..self.clone() }
    }

    /// Adds a warning to the current call, or logs it if there is none. It becomes a header value.
    pub fn warn(&self, warning: String) {
        match &self.warnings {
            Some(warnings) => warnings.add(warning),
            None => tracing::warn!("{warning}"),
        }
    }

    /// Warns about a setting that probably does not do what the caller meant. Both arguments may
    /// quote the caller's text.
    pub fn warn_of_mistake(&self, problem: &str, remedy: &str) {
        let printable =
            |sign: char| if sign == ' ' || sign.is_ascii_graphic() { sign } else { '?' };
        let warning = format!("{MISTAKE}{problem}; {remedy}");
        self.warn(warning.chars().take(MAX_MISTAKE).map(printable).collect());
    }
}

/// A program may repeat a tolerated input in every call, as with the sequence token of log events.
fn is_first(operation: &'static str, warning: &str) -> bool {
    static LOGGED: Mutex<BTreeSet<(&str, String)>> = Mutex::new(BTreeSet::new());
    let mut logged = LOGGED.lock();
    logged.len() < MAX_LOGGED && logged.insert((operation, warning.to_owned()))
}
