//! Receives the archive of a public layer that an operator supplies.

use actix_web::web::Payload;

use super::guard::Context;
use turnpike_control::listener;
use turnpike_control::wire::{Answer, Error};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_lambda::lambda::supplied_layers::{self, MAX_ARCHIVE};

/// Reads an archive, compares it with the `signed` SHA-256, and stores it.
pub(super) async fn supply(
    context: &Context,
    mut payload: Payload,
    signed: Option<String>,
) -> Result<Answer, Error> {
    let (control, arn) = (&context.shared.control, context.name("arn"));
    supplied_layers::check(control, arn)?;
    let length = context.call.header("content-length").and_then(|length| length.parse().ok());
    let _memory = control.bodies.reserve(length.unwrap_or(MAX_ARCHIVE).min(MAX_ARCHIVE)).await?;
    let mut archive = Vec::new();
    let take = |piece: &[u8]| {
        archive.extend_from_slice(piece);
        Ok(())
    };
    listener::stream(&mut payload, &context.call, MAX_ARCHIVE as u64, take).await?;
    if signed.is_some_and(|signed| signed != hex_sha256(&archive)) {
        return Err(Error::bad_request(
            "The uploaded archive does not match the signed SHA-256 hash. Nothing was changed.",
        ));
    }
    supplied_layers::put(control, arn, archive.into()).await
}
