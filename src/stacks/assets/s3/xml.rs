//! The bodies of S3's requests and responses.

use serde_json::Value;

use turnpike_aws::protocol::xml::{self, Element, S3_NAMESPACE};
use turnpike_control::wire::{Answer, Error};

/// An answer with the status 200. Members that are null are left out.
pub(super) fn answer(root: &str, members: impl Into<Value>) -> Answer {
    xml::response(200, root, Some(S3_NAMESPACE), &members.into()).into()
}

/// Reads a body whose outer element must be `root`.
pub(super) fn parse<'b>(body: &'b [u8], root: &str) -> Result<Element<'b>, Error> {
    xml::read(body).filter(|element| element.name == root).ok_or_else(malformed)
}

pub(super) fn malformed() -> Error {
    let message =
        "The XML you provided was not well-formed or did not validate against our published schema";
    Error::told(400, "MalformedXML", message)
}
