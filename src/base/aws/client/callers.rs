//! Asks AWS's STS who has signed a proof. The node's settings alone say where STS is.

use std::sync::Arc;

use quick_cache::sync::Cache;
use reqwest::StatusCode;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::endpoints::Configured;
use super::sts::{BUSY, Sts};
use crate::client::fetching::answer_once;
use crate::protocol::xml;
use turnpike_identity::caller_proof::{AUDIENCE_HEADER, CallerProof};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_mapping::query;

/// Maximum number of answers of STS that are kept, refusals among them.
const MAX_ANSWERS: usize = 1024;
/// How long an answer is kept, in seconds: so long a key that was deleted at AWS may still count.
const MAX_AGE: i64 = 60;
/// Maximum number of calls of STS at a time: strangers can cause them.
const MAX_CALLS: usize = 32;
/// Maximum length of a member of an answer, in bytes: that of an ARN.
const MAX_MEMBER: usize = 2048;

/// Who somebody is at AWS.
#[derive(Clone, Debug)]
pub struct AwsCaller {
    /// The ID of the account.
    pub account: String,
    /// The ARN of the user or session.
    pub arn: String,
    /// The unique ID of the user or session.
    pub user_id: String,
}

/// Why a proof has proved nothing.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Unproved {
    /// It was signed for another endpoint than this one.
    #[error("The token must be signed for {0}.")]
    Elsewhere(String),
    /// STS has refused it with this code.
    #[error("AWS rejected the token, which may have been signed for another cluster: {0}.")]
    Refused(String),
    /// STS can't be asked, for this reason.
    #[error("{0}")]
    Unavailable(String),
}

/// Has proofs verified, and keeps the answers.
pub(super) struct Callers {
    sts: Sts,
    runtime: Handle,
    /// Answers with their times, by the hash of what was asked.
    answers: Cache<String, (i64, Result<AwsCaller, Unproved>)>,
    calls: Arc<Semaphore>,
}

impl Callers {
    /// Calls of STS run in `runtime`, which the client's connections belong to.
    pub(super) fn new(sts: Sts, runtime: Handle) -> Self {
        Self {
            sts,
            runtime,
            answers: Cache::new(MAX_ANSWERS),
            calls: Arc::new(Semaphore::new(MAX_CALLS)),
        }
    }

    /// Who has signed a proof for this audience.
    pub(super) async fn find(
        &self,
        proof: &CallerProof,
        audience: &str,
    ) -> Result<AwsCaller, Unproved> {
        let address = self.address()?;
        if proof.address != address {
            return Err(Unproved::Elsewhere(address));
        }
        // Written anew, so that STS reads exactly what was checked.
        let mut parameters = String::new();
        proof
            .parameters
            .iter()
            .for_each(|(name, value)| query::append(&mut parameters, name, value));
        let key = hex_sha256(format!("{audience} {parameters}").as_bytes());
        let now = self.sts.clock.seconds();
        if let Some((then, answer)) = self.answers.get(&key)
            && (0..MAX_AGE).contains(&(now - then))
        {
            return answer;
        }
        let asked = self.ask(format!("{address}?{parameters}"), audience).await;
        let answer =
            asked.map_err(Unproved::Unavailable).and_then(|(status, text)| read(status, &text));
        if !matches!(answer, Err(Unproved::Unavailable(_))) {
            self.answers.insert(key, (now, answer.clone()));
        }
        answer
    }

    /// An endpoint for all services doesn't count: that is usually an emulator, which takes any
    /// signature.
    fn address(&self) -> Result<String, Unproved> {
        let endpoint = self.sts.endpoints.find("sts", &self.sts.region, Configured::ByName);
        let endpoint = endpoint.map_err(|error| Unproved::Unavailable(error.to_string()))?;
        let scheme = if endpoint.origin.secure { "https" } else { "http" };
        Ok(format!("{scheme}://{}{}/", endpoint.origin.authority.as_str(), endpoint.base))
    }

    async fn ask(&self, url: String, audience: &str) -> Result<(StatusCode, String), String> {
        let turn = Arc::clone(&self.calls).try_acquire_owned();
        let turn = turn.map_err(|_| {
            format!("the limit of {MAX_CALLS} concurrent STS calls has been reached")
        })?;
        let request = self.sts.fetcher.client()?.get(url).header(AUDIENCE_HEADER, audience);
        let asked = self.runtime.spawn(async move {
            // Held by the call, which goes on if its caller leaves.
            let _turn = turn;
            answer_once(request.header("accept", "text/xml")).await
        });
        asked.await.unwrap_or_else(|_| Err("the node is stopping".to_owned()))
    }
}

fn read(status: StatusCode, text: &str) -> Result<AwsCaller, Unproved> {
    let code = xml::text(text, "Code")
        .filter(|code| status.is_client_error() && !BUSY.contains(&code.as_str()));
    if let Some(code) = code {
        // Not the message: it may quote the proof.
        return Err(Unproved::Refused(format!("{code:.64}")));
    }
    let root = xml::read(text.as_bytes()).filter(|_| status == StatusCode::OK);
    let result = root.as_ref().and_then(|root| root.find("GetCallerIdentityResult"));
    let member = |name: &str| {
        let found = result.and_then(|result| result.text_of(name)).map(str::trim);
        found.filter(|text| text.len() <= MAX_MEMBER).map(str::to_owned).ok_or_else(|| {
            Unproved::Unavailable(format!("the STS response (status {status}) has no {name}"))
        })
    };
    Ok(AwsCaller { account: member("Account")?, arn: member("Arn")?, user_id: member("UserId")? })
}
