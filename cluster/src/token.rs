//! Join tokens: a text with which one node that lacks the cluster's secret can join, once, for a
//! limited time.
//!
//! A token contains the certificate of the cluster's authority, by which its holder recognizes the
//! cluster's nodes, and a certificate with its key, by which the nodes recognize the holder. It
//! permits a single request, the one for the cluster's secret, which
//! [`admission`](crate::admission) answers.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::clock::Clock;
use crate::codec;
use crate::network::{Authority, Credentials, Leaf, Ticket, TlsError};
use crate::secret::Secret;

/// Maximum validity of a token.
pub const MAX_VALIDITY: Duration = Duration::from_secs(24 * 60 * 60);
/// Prefix of every token. Another format would have another number.
const PREFIX: &str = "tpj1.";
/// Maximum length of a token, in characters.
const MAX_TEXT: usize = 4096;

/// A token with which one node can join a cluster whose secret it lacks. Whoever has it can join:
/// it must be kept secret.
#[derive(Clone, PartialEq)]
pub struct JoinToken(Contents);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Contents {
    ticket: Ticket,
    authority: ByteBuf,
    certificate: ByteBuf,
    key: ByteBuf,
}

/// A join token can't be created or used.
#[derive(Debug, thiserror::Error)]
pub enum JoinTokenError {
    /// The text is not a join token.
    #[error(
        "invalid join token: expected a string that starts with {PREFIX} and contains no spaces"
    )]
    Malformed,
    /// The validity asked for is too long.
    #[error("the lifetime of a join token must not exceed {} hours", MAX_VALIDITY.as_secs() / 3600)]
    TooLong,
    /// The token's certificate can't be created or used.
    #[error("failed to create or use a join token's certificate")]
    Certificate(#[source] Box<dyn std::error::Error + Send + Sync>),
}

impl JoinToken {
    pub(crate) fn make(
        secret: &Secret,
        clock: &Clock,
        valid: Duration,
    ) -> Result<Self, JoinTokenError> {
        if valid > MAX_VALIDITY {
            return Err(JoinTokenError::TooLong);
        }
        let authority = Authority::new(secret, clock.clone())?;
        let ticket = Ticket { id: rand::random(), expires: clock.seconds() + valid.as_secs() };
        let Leaf { certificate, key } = authority.vouch_for(ticket)?;
        Ok(Self(Contents {
            ticket,
            authority: ByteBuf::from(authority.certificate().to_vec()),
            certificate: ByteBuf::from(certificate.to_vec()),
            key: ByteBuf::from(key.secret_pkcs8_der()),
        }))
    }

    /// The token as text, as it is given to the node that is to join.
    pub fn text(&self) -> String {
        let mut bytes = codec::encode(&self.0).unwrap_or_default();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// When the token expires, in seconds since 1970.
    pub fn expires(&self) -> u64 {
        self.0.ticket.expires
    }

    /// The credentials that its holder presents to the members.
    pub(crate) fn credentials(&self, clock: Clock) -> Result<Credentials, JoinTokenError> {
        let Contents { ticket, authority, certificate, key } = self.0.clone();
        let leaf = Leaf {
            certificate: CertificateDer::from(certificate.into_vec()),
            key: PrivatePkcs8KeyDer::from(key.into_vec()),
        };
        Ok(Credentials::of_ticket(
            ticket,
            CertificateDer::from(authority.into_vec()),
            &leaf,
            clock,
        )?)
    }
}

impl FromStr for JoinToken {
    type Err = JoinTokenError;

    fn from_str(text: &str) -> Result<Self, JoinTokenError> {
        let read = |text: &str| {
            let text = text.trim().strip_prefix(PREFIX).filter(|text| text.len() <= MAX_TEXT)?;
            let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
            let (contents, checksum) = bytes.split_last_chunk::<4>()?;
            if crc32fast::hash(contents).to_le_bytes() != *checksum {
                return None;
            }
            codec::decode(contents).ok()
        };
        read(text).map(Self).ok_or(JoinTokenError::Malformed)
    }
}

impl From<TlsError> for JoinTokenError {
    fn from(error: TlsError) -> Self {
        Self::Certificate(Box::new(error))
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinToken(…)")
    }
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    fn token() -> JoinToken {
        let secret = Secret::new("0123456789abcdef").expect("long enough");
        let clock = Clock::set_by(|| UNIX_EPOCH + Duration::from_secs(1_000_000_000));
        JoinToken::make(&secret, &clock, Duration::from_secs(60)).expect("a token")
    }

    #[test]
    fn a_token_is_read_as_it_was_written() {
        let token = token();
        assert_eq!(token.expires(), 1_000_000_060);
        let text = token.text();
        assert!(text.len() < 1500 && text.starts_with("tpj1."), "{}", text.len());
        assert!(format!("\n {text}\n").parse::<JoinToken>().is_ok_and(|read| read == token));
        assert!(token.credentials(Clock::system()).is_ok());
    }

    #[test]
    fn what_is_no_whole_token_is_none() {
        let text = token().text();
        let longer = format!("{text}A");
        let other = text.replace("tpj1.", "tpj2.");
        let huge = format!("tpj1.{}", "A".repeat(1_000_000));
        for text in
            ["", "tpj1.", "tpj1.AAAA", &text[..text.len() - 1], &text[1..], &longer, &other, &huge]
        {
            assert!(
                matches!(text.parse::<JoinToken>(), Err(JoinTokenError::Malformed)),
                "{text:.20}"
            );
        }
        for at in (5..text.len()).step_by(text.len() / 50) {
            let mut changed = text.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).expect("text");
            assert!(changed.parse::<JoinToken>().is_err(), "changed at {at}");
        }
    }

    #[test]
    fn a_token_is_not_told_by_chance_nor_made_for_ever() {
        assert_eq!(format!("{:?}", token()), "JoinToken(…)");
        let secret = Secret::new("0123456789abcdef").expect("long enough");
        let too_long =
            JoinToken::make(&secret, &Clock::system(), MAX_VALIDITY + Duration::from_secs(1));
        assert!(matches!(too_long, Err(JoinTokenError::TooLong)));
    }
}
