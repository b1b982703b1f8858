//! Security policies of custom domain names: the versions of TLS and the cipher suites that AWS's
//! names stand for, as far as rustls has them
//! (docs/internals/aws/certificates.md#security-policies).

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, ResolvesServerCert};
use rustls::version::TLS13;
use rustls::{
    ALL_VERSIONS, CipherSuite, Error, NamedGroup, ServerConfig, SupportedProtocolVersion,
};

static ONLY_TLS13: &[&SupportedProtocolVersion] = &[&TLS13];

/// The suites that aren't made of algorithms approved by NIST.
const NOT_APPROVED: [CipherSuite; 3] = [
    CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
];

/// What a security policy asks of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Policy {
    /// Whether TLS 1.2 is refused.
    only_tls13: bool,
    /// Whether algorithms have to be approved by NIST.
    is_fips: bool,
}

impl Policy {
    /// The policy with a name. `TLS_1_0` and `TLS_1_2` are the same here: rustls has nothing older
    /// than TLS 1.2.
    pub(super) fn named(name: &str) -> Self {
        Self {
            only_tls13: name.starts_with("SecurityPolicy_TLS13_1_3_")
                || name == "SecurityPolicy_TLS13_2025_EDGE",
            is_fips: name.contains("_FIPS_"),
        }
    }

    fn versions(self) -> &'static [&'static SupportedProtocolVersion] {
        if self.only_tls13 { ONLY_TLS13 } else { ALL_VERSIONS }
    }

    fn provider(self) -> CryptoProvider {
        let mut provider = default_provider();
        if self.is_fips {
            provider.cipher_suites.retain(|suite| !NOT_APPROVED.contains(&suite.suite()));
            provider.kx_groups.retain(|group| group.name() != NamedGroup::X25519);
        }
        provider
    }

    /// Settings that present the resolver's certificates, and check those of clients if there is a
    /// verifier.
    pub(super) fn settings(
        self,
        resolver: Arc<dyn ResolvesServerCert>,
        verifier: Option<Arc<dyn ClientCertVerifier>>,
    ) -> Result<ServerConfig, Error> {
        let verifier = verifier.unwrap_or_else(|| Arc::new(NoClientAuth));
        Ok(ServerConfig::builder_with_provider(Arc::new(self.provider()))
            .with_protocol_versions(self.versions())?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(resolver))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_are_read_from_their_names() {
        for (name, only_tls13, is_fips) in [
            ("TLS_1_0", false, false),
            ("TLS_1_2", false, false),
            ("SecurityPolicy_TLS13_1_3_2025_09", true, false),
            ("SecurityPolicy_TLS13_1_3_FIPS_2025_09", true, true),
            ("SecurityPolicy_TLS13_1_2_PFS_PQ_2025_09", false, false),
            ("SecurityPolicy_TLS13_1_2_FIPS_PFS_PQ_2025_09", false, true),
            ("SecurityPolicy_TLS13_1_2_2021_06", false, false),
            ("SecurityPolicy_TLS13_2025_EDGE", true, false),
            ("SecurityPolicy_TLS12_2018_EDGE", false, false),
        ] {
            assert_eq!(Policy::named(name), Policy { only_tls13, is_fips }, "{name}");
        }
        let approved = Policy { only_tls13: false, is_fips: true }.provider();
        let names = approved.kx_groups.iter().map(|group| group.name());
        assert!(names.clone().any(|name| name == NamedGroup::secp256r1));
        assert!(!names.clone().any(|name| name == NamedGroup::X25519));
        assert!(approved.cipher_suites.len() < default_provider().cipher_suites.len());
    }
}
