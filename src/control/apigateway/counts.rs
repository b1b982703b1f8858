//! Limits on how many things a resource of API Gateway may have.

use std::fmt::Display;

use turnpike_control::wire::Error;

/// Rejects one more of `what` if `whole` has `most` of them already.
pub(crate) fn check_room<N: PartialOrd + Display>(
    whole: &str,
    count: N,
    most: N,
    what: &str,
) -> Result<(), Error> {
    if count < most { Ok(()) } else { Err(Error::limit_exceeded(message(whole, most, what))) }
}

/// Rejects a change that leaves `whole` with more than `most` of `what`, as an exceeded limit.
pub(crate) fn check_quota(whole: &str, count: usize, most: usize, what: &str) -> Result<(), Error> {
    if count <= most { Ok(()) } else { Err(Error::limit_exceeded(message(whole, most, what))) }
}

/// Rejects an input that gives `whole` more than `most` of `what`, as a bad request.
pub(crate) fn check_count(whole: &str, count: usize, most: usize, what: &str) -> Result<(), Error> {
    if count <= most { Ok(()) } else { Err(Error::bad_request(message(whole, most, what))) }
}

fn message(whole: &str, most: impl Display, what: &str) -> String {
    format!("{whole} may have at most {most} {what}")
}

/// Refuses texts and names over a limit, in characters.
pub(crate) fn bounded(
    text: Option<String>,
    what: &str,
    limit: usize,
) -> Result<Option<String>, Error> {
    check_length(what, text.as_ref(), limit).map(|()| text)
}

/// Rejects a string of more than `limit` characters.
pub(crate) fn check_length(what: &str, text: Option<&String>, limit: usize) -> Result<(), Error> {
    if text.is_some_and(|text| text.chars().count() > limit) {
        let message = format!("Invalid {what}, can be at most {limit} characters.");
        return Err(Error::bad_request(message));
    }
    Ok(())
}
