//! The rejections that only imitate AWS (docs/aws-compatibility.md#inputs-that-aws-rejects).

use crate::wire::Error;
use crate::{AWS_REJECTS, Context};

impl Context {
    /// Adds a warning to the log and to the response. It must not quote a value, which may be secret.
    pub(crate) fn warn(&self, warning: String) {
        self.warnings.add(warning);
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
}
