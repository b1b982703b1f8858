//! The permissions of ACM's operations (docs/internals/aws/control-plane.md#permissions).

use super::{Target, tags};
use turnpike_control::access::{Need, Needs};
use turnpike_model::rest::Strings;

impl Target<'_> {
    pub(super) fn account(&self) -> Needs {
        Ok(vec![self.context.need("*")])
    }

    pub(super) fn certificate(&self) -> Needs {
        Ok(vec![self.need(self.given_arn()?, &Strings::new())])
    }

    /// The certificate, for an operation that has tags.
    pub(super) fn tagged(&self) -> Needs {
        Ok(vec![self.need(self.given_arn()?, &tags::unchecked(self.body)?)])
    }

    pub(super) fn new_request(&self) -> Needs {
        let (need, request) = (self.need(None, &tags::unchecked(self.body)?), self.requested()?);
        let need = need
            .with_key("acm:domainnames", request.names)
            .with_key("acm:keyalgorithm", [request.key.name().to_owned()])
            .with_key("acm:validationmethod", [request.validation]);
        Ok(vec![need])
    }

    fn need(&self, arn: Option<String>, given: &Strings) -> Need {
        let arn = arn.as_deref().unwrap_or("*");
        let found = self.control.catalog.read(|documents| self.find(documents, arn));
        let present = found.map(|found| found.value.tags).unwrap_or_default();
        self.context.need(arn).with_tags(&present, given, &[])
    }
}
