//! TLS for connections to backends: the trusted certificate authorities, and the gateway's client
//! certificate.

mod authorities;
mod failure;
mod p521;
mod verifier;

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::{Arc, LazyLock, OnceLock};

use rustls::client::WantsClientCert;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ConfigBuilder, Error};
use turnpike_identity::{certificate, pem};

use verifier::{Trust, Verifier};

pub use authorities::Authorities;
pub use failure::describe_tls_failure;
pub(super) use verifier::Roots;

/// The TLS settings for backends. Cheap to clone.
#[derive(Clone)]
pub struct Upstream {
    roots: Arc<Roots>,
    plain: Arc<ClientConfig>,
}

/// The gateway's client certificate with its private key.
#[derive(Debug)]
pub struct Identity {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Identity {
    /// Reads a certificate with its chain in PEM, and its private key in PEM or DER.
    pub fn read(certificate: &str, key: &[u8]) -> Option<Self> {
        let chain = pem::certificates(certificate.as_bytes()).ok()?;
        let key = pem::private_key(key).ok().or_else(|| key.to_vec().try_into().ok())?;
        Some(Self { chain, key })
    }
}

/// The certificate authorities of this machine, read once.
pub(super) fn machine_roots() -> Arc<Roots> {
    static ROOTS: LazyLock<Arc<Roots>> = LazyLock::new(|| {
        let mut roots = Roots::empty();
        let found = Authorities::load();
        for error in &found.errors {
            tracing::warn!(%error, "failed to read some trusted certificate authorities");
        }
        let added = found.certs.into_iter().filter_map(|it| roots.add(it).ok()).count();
        if added == 0 {
            tracing::warn!(
                "no trusted certificate authorities were found, so no HTTPS backend can be \
                 verified; install ca-certificates or set SSL_CERT_FILE"
            );
        }
        Arc::new(roots)
    });
    Arc::clone(&ROOTS)
}

/// Starts to build settings that accept the servers that `trust` describes.
fn builder(trust: Trust) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, Error> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
        let mut provider = rustls::crypto::aws_lc_rs::default_provider();
        provider.kx_groups.push(&p521::Group);
        Arc::new(provider)
    });
    let verifier = Verifier { trust, algorithms: PROVIDER.signature_verification_algorithms };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)))
}

/// Completes settings with a client certificate. rustls's own method rejects X.509 version 1.
fn presenting(
    builder: ConfigBuilder<ClientConfig, WantsClientCert>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, Error> {
    let pair = certificate::pair(chain, key).map_err(|why| Error::General(why.to_string()))?;
    Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(pair))))
}

/// Settings that verify servers against `roots` and present no client certificate.
pub(super) fn config(roots: Arc<Roots>) -> ClientConfig {
    anonymous(Trust::Authorities(roots))
}

fn anonymous(trust: Trust) -> ClientConfig {
    builder(trust).expect("the provider supports the default versions").with_no_client_auth()
}

impl Upstream {
    /// Trusts the certificate authorities of this machine, which may have none.
    pub fn of_this_machine() -> Result<Self, Error> {
        let roots = machine_roots();
        let plain = builder(Trust::Authorities(Arc::clone(&roots)))?.with_no_client_auth();
        Ok(Self { roots, plain: Arc::new(plain) })
    }

    /// The settings for most endpoints: certificates are verified, and no client certificate is
    /// presented.
    pub fn plain(&self) -> &Arc<ClientConfig> {
        &self.plain
    }

    /// The settings for endpoints that are trusted in a `lax` way, or that get a client certificate.
    fn special(
        &self,
        lax: Option<Trust>,
        identity: Option<&Identity>,
    ) -> Result<ClientConfig, Error> {
        let builder = builder(lax.unwrap_or_else(|| Trust::Authorities(Arc::clone(&self.roots))))?;
        match identity {
            Some(identity) => presenting(builder, identity.chain.clone(), identity.key.clone_key()),
            None => Ok(builder.with_no_client_auth()),
        }
    }
}

/// The TLS settings of one endpoint, if they differ from the default.
#[derive(Debug)]
pub struct EndpointTls {
    /// The trusted authorities, and the client certificate.
    pub config: Arc<ClientConfig>,
    /// The name for SNI that the endpoint's certificate must have, if it is not the host's
    /// (`tlsConfig.serverNameToVerify`).
    pub server_name: Option<String>,
    http2: OnceLock<Arc<Self>>,
}

impl EndpointTls {
    fn new(config: Arc<ClientConfig>, server_name: Option<String>) -> Arc<Self> {
        Arc::new(Self { config, server_name, http2: OnceLock::new() })
    }

    /// Builds settings from PEM: the authorities to trust instead of the machine's, and a client
    /// certificate with its private key.
    pub fn config_from_pem(
        authorities: Option<&[u8]>,
        identity: Option<(&[u8], &[u8])>,
    ) -> Result<Arc<ClientConfig>, String> {
        Self::of_pem(authorities, identity, true).map(|it| Arc::clone(&it.config))
    }

    /// Like [`config_from_pem`](Self::config_from_pem), for an endpoint that may have any certificate
    /// unless it `is_verified`.
    pub fn of_pem(
        authorities: Option<&[u8]>,
        identity: Option<(&[u8], &[u8])>,
        is_verified: bool,
    ) -> Result<Arc<Self>, String> {
        let invalid = |what: &str, error: &dyn Display| format!("invalid {what}: {error}");
        let mut roots = Roots::empty();
        let found = authorities.map(pem::certificates).transpose();
        for certificate in found.map_err(|it| invalid("CA file", &it))?.unwrap_or_default() {
            roots.add(certificate).map_err(|it| invalid("CA certificate", &it))?;
        }
        let roots = if authorities.is_some() { Arc::new(roots) } else { machine_roots() };
        let trust = if is_verified { Trust::Authorities(roots) } else { Trust::Anyone };
        let made = |config| Self::new(Arc::new(config), None);
        let Some((certificate, key)) = identity else { return Ok(made(anonymous(trust))) };
        let chain =
            pem::certificates(certificate).map_err(|it| invalid("client certificate", &it))?;
        let key = pem::private_key(key).map_err(|it| invalid("client key", &it))?;
        let config = builder(trust).and_then(|builder| presenting(builder, chain, key));
        config.map(made).map_err(|it| invalid("client certificate or key", &it))
    }

    /// The settings that accept any certificate for any name, as AWS's load balancers do with HTTPS
    /// targets. All callers share one instance, so that they can share connections.
    pub fn unverified() -> Arc<Self> {
        static SHARED: LazyLock<Arc<EndpointTls>> =
            LazyLock::new(|| EndpointTls::new(Arc::new(anonymous(Trust::Anyone)), None));
        Arc::clone(&SHARED)
    }

    /// The settings that accept no certificate.
    pub fn distrustful() -> Arc<Self> {
        Self::new(Arc::new(config(Arc::new(Roots::empty()))), None)
    }

    /// The variant of some settings, or of the default ones, that negotiates HTTP/2. It is made once,
    /// so that calls can share connections.
    pub fn for_http2(settings: Option<&Self>) -> Arc<Self> {
        static DEFAULT: LazyLock<Arc<EndpointTls>> =
            LazyLock::new(|| EndpointTls::new(Arc::new(config(machine_roots())), None));
        let settings = settings.unwrap_or(&DEFAULT);
        Arc::clone(settings.http2.get_or_init(|| {
            let mut config = ClientConfig::clone(&settings.config);
            config.alpn_protocols = vec![crate::client_stream::HTTP2.to_vec()];
            Self::new(Arc::new(config), settings.server_name.clone())
        }))
    }
}

/// The TLS settings that one compiled stage needs, each made once.
pub struct Kinds<'a> {
    upstream: &'a Upstream,
    identity: Option<&'a Identity>,
    made: HashMap<(bool, Option<String>), Arc<EndpointTls>>,
}

impl<'a> Kinds<'a> {
    /// For a stage with this client certificate, if it has one.
    pub fn new(upstream: &'a Upstream, identity: Option<&'a Identity>) -> Self {
        Self { upstream, identity, made: HashMap::new() }
    }

    /// The settings for an integration, whose endpoint may have a server name of its own. `None` if
    /// the default applies.
    pub fn get(&mut self, is_lax: bool, server_name: Option<&str>) -> Option<Arc<EndpointTls>> {
        if !is_lax && server_name.is_none() && self.identity.is_none() {
            return None;
        }
        let kind = (is_lax, server_name.map(str::to_owned));
        if let Some(made) = self.made.get(&kind) {
            return Some(Arc::clone(made));
        }
        let config = match self
            .upstream
            .special(is_lax.then_some(Trust::AnyAuthority), self.identity)
        {
            Ok(config) => Arc::new(config),
            Err(error) => {
                tracing::error!(%error, "invalid client certificate; calling backends without it");
                Arc::clone(self.upstream.plain())
            }
        };
        let made = EndpointTls::new(config, kind.1.clone());
        self.made.insert(kind, Arc::clone(&made));
        Some(made)
    }
}
