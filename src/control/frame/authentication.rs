//! Who calls a management plane.

use super::wire::{Call, Error};
use super::{Authentication, Control, audit};
use turnpike_iam::Caller;
use turnpike_identity::circumstances::Circumstances;
use turnpike_identity::sigv4::{self, Credentials, ReceivedSignature, Refusal, Request, Service};

/// The reason for rejecting the URLs that boto3 presigns for S3 by default.
const VERSION_2: &str = "Turnpike does not support Signature Version 2. Sign the request with \
                         Signature Version 4. In boto3, set signature_version to s3v4.";

impl Control {
    /// A handle that authenticates calls for services outside the cluster. It serves no operation.
    #[must_use]
    pub fn for_forwarding(&self) -> Self {
        Self { is_forwarding: true, services: Default::default(), ..self.clone() }
    }

    /// A handle for a call whose head has just arrived. Its signature does not expire during its upload.
    #[must_use]
    pub fn for_arrival(&self) -> Self {
        Self { arrived: Some(self.clock.seconds()), ..self.clone() }
    }

    /// Learns all that the cluster has agreed on before a call, unless it is the root user's: a node
    /// that was cut off must not let in who was deleted meanwhile. To be called between
    /// [`Control::admit`], so that strangers cost the cluster nothing, and
    /// [`Control::authenticate`].
    pub async fn catch_up(&self, call: &Call) -> Result<(), Error> {
        if self.needs_identities(call) {
            self.catalog.fresh().await?;
        }
        Ok(())
    }

    /// Whether [`Control::catch_up`] waits for the cluster.
    pub fn needs_identities(&self, call: &Call) -> bool {
        if matches!(self.settings.authentication, Authentication::Off) {
            return false;
        }
        let headers = call.header_pairs();
        let claim = ReceivedSignature::parse(&call.signed(&headers));
        claim.is_ok_and(|claim| !self.iam.is_root(&claim.access_key_id))
    }

    /// Checks who calls. Where signatures are off, everybody is the root user.
    pub fn authenticate(&self, call: &Call) -> Result<Caller, Error> {
        let headers = call.header_pairs();
        let request = call.signed(&headers);
        let Some((claim, credentials)) = self.claim(call, &request)? else {
            return Ok(noted(self.iam.root()));
        };
        match claim.service == Service::S3.name {
            true => claim.check_s3(&request, &credentials.secret_access_key)?,
            false => claim.check(&request, &credentials.secret_access_key)?,
        }
        self.claimed_caller(call).map(noted)
    }

    /// Verifies the signature of a call whose body had this hash, and was not kept.
    pub(crate) fn verify(&self, head: &Call, hash: &str) -> Result<(), Error> {
        let headers = head.header_pairs();
        let request = head.signed(&headers);
        match self.claim(head, &request)? {
            Some((claim, credentials)) if claim.service != Service::S3.name => {
                let key = claim.signing_key(&credentials.secret_access_key);
                Ok(claim.check_with_hash(&request, hash, &key)?)
            }
            _ => self.admit(head),
        }
    }

    /// Checks who says that they call, before their body is read: a stranger is not worth its
    /// memory.
    pub fn admit(&self, head: &Call) -> Result<(), Error> {
        let headers = head.header_pairs();
        let request = head.signed(&headers);
        match self.claim(head, &request)? {
            Some((claim, credentials)) if claim.service == Service::S3.name => {
                Ok(claim.check_s3_head(&request, &credentials.secret_access_key)?)
            }
            _ => Ok(()),
        }
    }

    /// Checks who calls before their body is read; answers with the SHA-256 that it must have, in
    /// hexadecimal, where calls are signed.
    pub fn authenticate_ahead(&self, head: &Call) -> Result<(Caller, Option<String>), Error> {
        let headers = head.header_pairs();
        let request = head.signed(&headers);
        let Some((claim, credentials)) = self.claim(head, &request)? else {
            return Ok((noted(self.iam.root()), None));
        };
        let secret = &credentials.secret_access_key;
        let hash = claim.check_before_body(&request, secret)?.to_owned();
        Ok((noted(self.claimed_caller(head)?), Some(hash)))
    }

    /// The caller whose key a signature names, with its current permissions. The signature is not
    /// verified.
    pub(crate) fn claimed_caller(&self, call: &Call) -> Result<Caller, Error> {
        let headers = call.header_pairs();
        let request = call.signed(&headers);
        let (claim, token) = (ReceivedSignature::parse(&request)?, sigv4::session_token(&request));
        let caller = self.iam.caller(&claim.access_key_id, token.as_deref())?;
        Ok(caller.with_request(self.circumstances(call)))
    }

    /// What a call's signature claims, as far as it can be checked without the body, and the
    /// credentials that it claims to be made with. Nothing where signatures are off.
    fn claim(
        &self,
        call: &Call,
        request: &Request<'_>,
    ) -> Result<Option<(ReceivedSignature, Credentials)>, Error> {
        if matches!(self.settings.authentication, Authentication::Off) {
            return Ok(None);
        }
        let claim = ReceivedSignature::parse(request).map_err(|refusal| match refusal {
            Refusal::Missing if call.parameter("AWSAccessKeyId").is_some() => {
                Refusal::Incomplete(VERSION_2.to_owned())
            }
            other => other,
        })?;
        let arrived = self.arrived.unwrap_or_else(|| self.clock.seconds());
        if self.is_forwarding {
            claim.check_time(Service::S3.skew_minutes, arrived)?;
        } else {
            claim.check_scope(self.service_of(call)?.signature, arrived)?;
        }
        let token = sigv4::session_token(request);
        let credentials = self.iam.credentials(&claim.access_key_id, token.as_deref())?;
        Ok(Some((claim, credentials)))
    }

    /// What policies can ask about a call to any service.
    pub fn circumstances(&self, call: &Call) -> Circumstances<'static> {
        let header = |name| call.header(name).map(|value| value.to_owned().into());
        Circumstances {
            source_ip: call.source_ip,
            user_agent: header("user-agent"),
            referer: header("referer"),
            secure: call.secure,
            arrived: self.clock.seconds(),
            region: Some(self.settings.region.clone().into()),
        }
    }
}

/// Tells the audit trail who has called.
fn noted(caller: Caller) -> Caller {
    audit::signed_by(&caller);
    caller
}
