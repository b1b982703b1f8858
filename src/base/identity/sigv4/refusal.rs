//! Why signatures are refused, in AWS's words.

const MISMATCH: &str = "The request signature we calculated does not match the signature you provided. Check your AWS \
                        Secret Access Key and signing method. Consult the service documentation for details.";

/// Why a signature is refused. All refusals are responses with status 403.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// The request has no signature.
    #[error("Missing Authentication Token")]
    Missing,
    /// The signature is incomplete or malformed.
    #[error("{0}")]
    Incomplete(String),
    /// The access key ID is unknown.
    #[error("The security token included in the request is invalid.")]
    UnknownKey,
    /// The session has ended.
    #[error("The security token included in the request is expired")]
    ExpiredSession,
    /// The signature is expired, or for another service.
    #[error("{0}")]
    Invalid(String),
    /// The signature is not the one of the request.
    #[error("{MISMATCH}")]
    Mismatch(Box<Compared>),
}

/// What the signature of a request should have covered. Signed headers are in it, secret ones too.
#[derive(Clone, Debug, PartialEq)]
pub struct Compared {
    pub(super) canonical: String,
    pub(super) to_sign: String,
}

impl Refusal {
    /// AWS's error code.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Missing => "MissingAuthenticationTokenException",
            Self::Incomplete(_) => "IncompleteSignatureException",
            Self::UnknownKey => "UnrecognizedClientException",
            Self::ExpiredSession => "ExpiredTokenException",
            Self::Invalid(_) | Self::Mismatch(_) => "InvalidSignatureException",
        }
    }

    /// The message to callers of APIs, who are told what their signature should have covered
    /// (docs/internals/aws/authorization.md#signatures).
    pub fn explained(&self) -> String {
        let Self::Mismatch(compared) = self else { return self.to_string() };
        let Compared { canonical, to_sign } = &**compared;
        format!(
            "{self}\n\nThe Canonical String for this request should have been\n'{canonical}'\n\n\
             The String-to-Sign should have been\n'{to_sign}'\n"
        )
    }
}
