//! The callers that a worker has seen, each with the keys that verify its signatures. Each worker
//! has a cache of its own, so nothing is locked.

use std::cell::{OnceCell, RefCell};
use std::collections::HashSet;
use std::ops::Deref;
use std::rc::Rc;

use quick_cache::unsync::Cache;

use super::caller::is_over;
use super::{Caller, Iam};
use turnpike_identity::sigv4::{PublicKey, ReceivedSignature, Refusal, Request, SigningKey};

/// Maximum number of callers that a worker remembers.
const MAX_CALLERS: usize = 4096;
/// Maximum number of access keys that nobody has and a worker remembers.
const MAX_UNKNOWN: usize = 1024;
/// Maximum length of those, in bytes: AWS's limit for access keys.
const MAX_KEY_ID: usize = 128;
/// Maximum number of signing keys of a caller: those of two days, and of another region.
const MAX_SIGNING_KEYS: usize = 3;

/// One worker's cache of callers, by their access keys.
pub struct CallerCache {
    iam: Iam,
    known: RefCell<Cache<Box<str>, Rc<KnownCaller>>>,
    unknown: RefCell<UnknownKeys>,
}

/// Access keys that nobody had at a revision of all identities.
#[derive(Default)]
struct UnknownKeys {
    revision: u64,
    ids: HashSet<Box<str>>,
}

/// A caller that was looked up, as it was at that time.
pub struct KnownCaller {
    caller: Caller,
    token: Option<Box<str>>,
    /// The revision of all identities when it was looked up.
    revision: u64,
    /// Keys that have verified a signature, the latest first.
    keys: RefCell<Vec<Rc<SigningKey>>>,
    /// The key for SigV4a, once a request has needed it.
    public_key: OnceCell<Option<PublicKey>>,
}

impl Deref for KnownCaller {
    type Target = Caller;

    fn deref(&self) -> &Caller {
        &self.caller
    }
}

impl CallerCache {
    /// An empty cache.
    pub fn new(iam: Iam) -> Self {
        Self { iam, known: RefCell::new(Cache::new(MAX_CALLERS)), unknown: RefCell::default() }
    }

    /// The account's root user, without a signature.
    pub fn root(&self) -> Caller {
        self.iam.root()
    }

    /// The caller with this access key and, if it is a temporary one, this session token. Its
    /// signature is still to be verified.
    pub fn find(
        &self,
        access_key_id: &str,
        token: Option<&str>,
    ) -> Result<Rc<KnownCaller>, Refusal> {
        self.look_up(access_key_id, token, Some(self.iam.now()))
    }

    /// A caller that was let in before, with the permissions that it has now, even if its credentials
    /// have expired since.
    pub fn again(&self, known: &Rc<KnownCaller>) -> Result<Rc<KnownCaller>, Refusal> {
        if known.revision == self.iam.revision() {
            return Ok(Rc::clone(known));
        }
        self.restore(known.access_key_id(), known.token())
    }

    /// Like [`Self::again`], for a caller whose signature another node has verified.
    pub fn restore(
        &self,
        access_key_id: &str,
        token: Option<&str>,
    ) -> Result<Rc<KnownCaller>, Refusal> {
        self.look_up(access_key_id, token, None)
    }

    /// Finds who has valid credentials at this time; at any time if there is none.
    fn look_up(
        &self,
        access_key_id: &str,
        token: Option<&str>,
        at: Option<i64>,
    ) -> Result<Rc<KnownCaller>, Refusal> {
        // Read first: what changes during the look-up makes the result old at once.
        let revision = self.iam.revision();
        let is_same = |known: &&Rc<KnownCaller>| {
            known.token.as_deref() == token && known.is_current(revision, at)
        };
        if let Some(known) = self.known.borrow().get(access_key_id).filter(is_same) {
            return Ok(Rc::clone(known));
        } else if token.is_none() && self.is_unknown(access_key_id, revision) {
            return Err(Refusal::UnknownKey);
        }
        let caller = self.iam.caller_at(access_key_id, token, at)?;
        let (token, keys) = (token.map(Box::from), RefCell::default());
        let found =
            Rc::new(KnownCaller { caller, token, revision, keys, public_key: OnceCell::new() });
        self.known.borrow_mut().insert(Box::from(access_key_id), Rc::clone(&found));
        Ok(found)
    }

    /// Whether nobody has a long-term access key. Who makes keys up takes the catalog's lock only
    /// once for each.
    fn is_unknown(&self, id: &str, revision: u64) -> bool {
        let mut unknown = self.unknown.borrow_mut();
        if unknown.revision != revision || unknown.ids.len() >= MAX_UNKNOWN {
            *unknown = UnknownKeys { revision, ids: HashSet::new() };
        }
        if unknown.ids.contains(id) {
            return true;
        }
        let is_unknown = !self.iam.has_access_key(id);
        if is_unknown && id.len() <= MAX_KEY_ID {
            unknown.ids.insert(Box::from(id));
        }
        is_unknown
    }
}

impl KnownCaller {
    /// Its session token, if its credentials are temporary.
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    fn is_current(&self, revision: u64, at: Option<i64>) -> bool {
        self.revision == revision && !is_over(self.caller.expires(), at)
    }

    /// Verifies that this caller has signed a request whose body has this hash, in hexadecimal.
    pub fn verify(
        &self,
        claim: &ReceivedSignature,
        request: &Request<'_>,
        hash: &str,
    ) -> Result<(), Refusal> {
        if claim.is_asymmetric() {
            let derive = || PublicKey::derive(self.access_key_id(), self.secret_access_key());
            let key = self.public_key.get_or_init(derive).as_ref().ok_or(Refusal::UnknownKey)?;
            return claim.check_with_hash(request, hash, key);
        }
        let known = self.keys.borrow().iter().find(|key| claim.matches_key(key)).map(Rc::clone);
        if let Some(key) = known {
            return claim.check_with_hash(request, hash, &*key);
        }
        let key = claim.signing_key(self.caller.secret_access_key());
        claim.check_with_hash(request, hash, &key)?;
        // Only now: nobody else can have keys derived that take the place of the caller's.
        let mut keys = self.keys.borrow_mut();
        keys.insert(0, Rc::new(key));
        keys.truncate(MAX_SIGNING_KEYS);
        Ok(())
    }
}
