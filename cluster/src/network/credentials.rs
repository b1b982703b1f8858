//! Peer credentials: how one side of a connection introduces itself, with a certificate for the
//! same name.
//!
//! A node's certificates are valid for a month and are replaced every day. A new connection uses
//! the current credentials; existing connections are not affected.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ServerConfig};

use super::frame::{Greeting, Hello, Ticket};
use super::tls::{self, Authority, Error, Leaf, Purpose, SKEW, Trust};
use crate::clock::Clock;
use crate::secret::Secret;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Validity of a node's certificate.
const VALIDITY: Duration = Duration::from_secs(30 * DAY.as_secs());
/// Age at which a node's certificate is replaced.
const RENEWAL_AGE: Duration = DAY;

/// What one side of a connection presents to the other.
pub(crate) struct Credentials {
    pub(super) greeting: Greeting,
    /// The name by which the other side is addressed in the handshake.
    pub(super) server_name: ServerName<'static>,
    pub(super) client: Arc<ClientConfig>,
    /// `None` for a join token: its holder only makes requests.
    pub(super) server: Option<Arc<ServerConfig>>,
}

impl Credentials {
    /// The credentials of a node.
    pub(super) fn of_node(hello: Hello, trust: &Trust, leaf: &Leaf) -> Result<Self, Error> {
        let (client, server) = (Arc::new(trust.client(leaf)?), Arc::new(trust.server(leaf)?));
        Ok(Self {
            greeting: Greeting::Node(hello),
            server_name: trust.server_name()?,
            client,
            server: Some(server),
        })
    }

    /// The credentials of a join token's holder.
    pub(crate) fn of_ticket(
        ticket: Ticket,
        authority: CertificateDer<'static>,
        leaf: &Leaf,
        clock: Clock,
    ) -> Result<Self, Error> {
        let trust = Trust::new(authority, clock)?;
        let (client, server_name) = (Arc::new(trust.client(leaf)?), trust.server_name()?);
        Ok(Self { greeting: Greeting::Ticket(ticket), server_name, client, server: None })
    }

    /// Checks the other side's introduction against the certificate that it presented in the
    /// handshake.
    pub(super) fn verify(
        &self,
        theirs: &Greeting,
        shown: Option<&[CertificateDer<'_>]>,
    ) -> io::Result<()> {
        let refuse = |what| Err(io::Error::new(io::ErrorKind::PermissionDenied, what));
        if !tls::is_for(shown, &theirs.name()) {
            return refuse(
                "the peer's certificate does not match the identity that the peer claims",
            );
        }
        match (&self.greeting, theirs) {
            (
                Greeting::Node(Hello { cluster: Some(mine), .. }),
                Greeting::Node(Hello { cluster: Some(theirs), .. }),
            ) if mine != theirs => refuse("the other node belongs to another cluster"),
            (Greeting::Node(_) | Greeting::Ticket(_), _) => Ok(()),
        }
    }
}

/// A node's credentials for each of its secrets.
pub(crate) struct Certificates {
    pub(super) first: Issuer,
    pub(super) next: Option<Issuer>,
    prefers_next: AtomicBool,
}

impl Certificates {
    pub(crate) fn new(secret: &Secret, clock: Clock) -> Result<Self, Error> {
        Ok(Self { first: Issuer::new(secret, clock)?, next: None, prefers_next: false.into() })
    }

    /// Adds the secret that is to replace the first one.
    pub(crate) fn with_next(self, next: Option<&Secret>) -> Result<Self, Error> {
        let next = next.map(|secret| Issuer::new(secret, self.first.clock.clone())).transpose()?;
        Ok(Self { next, ..self })
    }

    pub(super) fn prefer_next(&self) {
        self.prefers_next.store(true, Ordering::Relaxed);
    }

    /// The credentials of the node that `hello` describes, in the order in which a client tries them.
    pub(super) fn all(&self, hello: &Hello) -> Result<Vec<Arc<Credentials>>, Error> {
        let mut issuers: Vec<_> = std::iter::once(&self.first).chain(&self.next).collect();
        if self.prefers_next.load(Ordering::Relaxed) {
            issuers.reverse();
        }
        issuers.into_iter().map(|issuer| issuer.credentials(hello)).collect()
    }
}

/// Issues a node's credentials for its current identity and one secret, and caches them until they
/// have to be replaced.
pub(super) struct Issuer {
    pub(super) secret: Secret,
    authority: Authority,
    clock: Clock,
    current: Mutex<Option<(SystemTime, Arc<Credentials>)>>,
}

impl Issuer {
    fn new(secret: &Secret, clock: Clock) -> Result<Self, Error> {
        let authority = Authority::new(secret, clock.clone())?;
        Ok(Self { secret: secret.clone(), authority, clock, current: Mutex::default() })
    }

    /// Whether a client that sends this server name has the issuer's secret in mind.
    pub(super) fn has_name(&self, name: Option<&str>) -> bool {
        name == Some(&self.authority.trust.name)
    }

    /// The credentials of the node that `hello` describes.
    pub(super) fn credentials(&self, hello: &Hello) -> Result<Arc<Credentials>, Error> {
        let now = self.clock.now();
        let mut current = self.current.lock();
        if let Some((made, credentials)) = &*current
            && matches!(&credentials.greeting, Greeting::Node(shown) if shown == hello)
            // Also replaced after the clock was set back, as they may not be valid yet.
            && now.duration_since(*made).is_ok_and(|age| age < RENEWAL_AGE)
        {
            return Ok(Arc::clone(credentials));
        }
        let name = Greeting::Node(hello.clone()).name();
        let leaf = self.authority.issue(Purpose::Node, name, (now - SKEW, now + VALIDITY))?;
        let credentials =
            Arc::new(Credentials::of_node(hello.clone(), &self.authority.trust, &leaf)?);
        *current = Some((now, Arc::clone(&credentials)));
        Ok(credentials)
    }
}
