//! One order for a certificate: the authority validates the host names, and issues it.

use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, Challenge, ChallengeType, Identifier,
    NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{
    CertificateParams, DistinguishedName, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384,
    PKCS_RSA_SHA256, RsaKeySize,
};

use super::client::Http;
use super::failure::Failure;
use turnpike_catalog::{Catalog, Edit, keys};
use turnpike_identity::certificate::{Facts, read_chain, with_key};
use turnpike_model::certificate::{AcmeChallenge, CertificateRequest, KeyAlgorithm};

/// Timeout for all live nodes to know the challenges. One that doesn't may still not be asked.
const SETTLE: Duration = Duration::from_secs(5);
/// How the authority is asked whether it has finished.
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_secs(90));
/// The line that ends a certificate in PEM.
const END: &str = "-----END CERTIFICATE-----";

/// A certificate that was issued.
pub(super) struct Issued {
    /// The certificate, in PEM.
    pub(super) body: String,
    /// The certificates between it and its root, in PEM.
    pub(super) chain: Option<String>,
    /// Its private key, in PEM.
    pub(super) key: String,
    pub(super) facts: Facts,
}

/// Creates an order. `replaces` identifies the certificate that is being renewed, which exempts the
/// order from rate limits at some authorities.
pub(super) async fn create(
    account: &Account,
    http: &Http,
    names: &[String],
    profile: Option<&str>,
    replaces: Option<CertificateIdentifier<'static>>,
) -> Result<Order, Failure> {
    if let Some(profile) = profile {
        check_profile(account, profile)?;
    }
    let names: Vec<_> = names.iter().cloned().map(Identifier::Dns).collect();
    let new = || profile.into_iter().fold(NewOrder::new(&names), NewOrder::profile);
    if let Some(replaces) = replaces {
        match account.new_order(&new().replaces(replaces)).await {
            // The authority may lack ARI, not know the certificate, or hold an abandoned order
            // that replaces it. None of these may prevent the renewal.
            Err(error) if http.requested_delay().is_none() => {
                tracing::debug!(%error, "ordering again without naming the replaced certificate");
            }
            result => return Ok(result?),
        }
    }
    Ok(account.new_order(&new()).await?)
}

/// An authority without profiles would silently ignore the field.
fn check_profile(account: &Account, profile: &str) -> Result<(), Failure> {
    let mut offered: Vec<_> = account.profiles().map(|it| it.name).collect();
    if offered.contains(&profile) {
        return Ok(());
    }
    offered.sort_unstable();
    let advice = match offered.as_slice() {
        [] => "it offers no profiles, so remove --acme-profile".to_owned(),
        names => format!("set --acme-profile to one of: {}", names.join(", ")),
    };
    Err(Failure::told(format!("the certificate authority has no profile {profile}; {advice}")))
}

/// Completes an order, and returns when the certificate is there.
pub(super) async fn complete(
    mut order: Order,
    catalog: &Catalog,
    request: &CertificateRequest,
) -> Result<Issued, Failure> {
    publish(catalog, &mut order, request.attempts).await?;
    validate(&mut order, request.attempts).await?;
    let (names, kind) = (request.names.clone(), request.key);
    // A key of RSA takes the processor for a tenth of a second.
    let made = tokio::task::spawn_blocking(move || signing_request(names, kind)).await;
    let (signing_request, key) = made.map_err(Failure::of)?.map_err(Failure::of)?;
    order.finalize_csr(&signing_request).await?;
    let pem = order.poll_certificate(&POLLING).await?;
    read(&pem, key).ok_or_else(|| {
        Failure::told(
            "the certificate authority did not return a valid certificate for the requested key",
        )
    })
}

/// Has all nodes know what the authority is about to ask.
async fn publish(catalog: &Catalog, order: &mut Order, attempt: u32) -> Result<(), Failure> {
    let mut edit = None;
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let Identifier::Dns(host) = authorization.identifier().identifier.clone() else {
            continue;
        };
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let Some(kind) = choose(&authorization.challenges, attempt) else {
            return Err(Failure::told(format!(
                "{host}: the authority offers neither HTTP-01 nor TLS-ALPN-01"
            )));
        };
        let Some(challenge) = authorization.challenge(kind) else { continue };
        let document = AcmeChallenge {
            host: host.clone(),
            token: challenge.token.clone(),
            authorization: challenge.key_authorization().as_str().to_owned(),
        };
        let so_far: Edit = edit.take().unwrap_or_default();
        edit = Some(so_far.put(&keys::acme_challenge(&host), &document));
    }
    if let Some(edit) = edit {
        let index = catalog.commit(edit).await?;
        catalog.settled(index, SETTLE).await;
    }
    Ok(())
}

/// The challenge to meet. Where one kind can't reach the cluster, the next attempt tries the other.
fn choose(offered: &[Challenge], attempt: u32) -> Option<ChallengeType> {
    let known = [ChallengeType::Http01, ChallengeType::TlsAlpn01];
    let is_offered = |kind: &ChallengeType| offered.iter().any(|one| one.r#type == *kind);
    let mut usable: Vec<_> = known.into_iter().filter(is_offered).collect();
    if usable.is_empty() {
        return None;
    }
    let index = attempt.saturating_sub(1) as usize % usable.len();
    Some(usable.swap_remove(index))
}

/// Has the authority validate the host names, and waits until it has.
async fn validate(order: &mut Order, attempt: u32) -> Result<(), Failure> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let Some(kind) = choose(&authorization.challenges, attempt) else { continue };
        if let Some(mut challenge) = authorization.challenge(kind) {
            challenge.set_ready().await?;
        }
    }
    match order.poll_ready(&POLLING).await {
        Ok(OrderStatus::Ready) => Ok(()),
        Ok(_) => Err(refusal(order).await?.unwrap_or_else(|| {
            Failure::told("the certificate authority rejected the order without giving a reason")
        })),
        Err(error) => Err(refusal(order).await.ok().flatten().unwrap_or_else(|| error.into())),
    }
}

/// What the authority says of the first host name that it could not validate.
async fn refusal(order: &mut Order) -> Result<Option<Failure>, Failure> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let name = authorization.identifier().to_string();
        let state = authorization.refresh().await?;
        if let Some(problem) = state.challenges.iter().find_map(|one| one.error.as_ref()) {
            return Ok(Some(Failure::refused(Some(&name), problem)));
        }
    }
    Ok(None)
}

/// A new private key in PEM, and the signing request for it in DER.
fn signing_request(
    names: Vec<String>,
    kind: KeyAlgorithm,
) -> Result<(Vec<u8>, String), rcgen::Error> {
    let key = match kind {
        KeyAlgorithm::Rsa2048 => KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_2048)?,
        KeyAlgorithm::P256 => KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?,
        KeyAlgorithm::P384 => KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384)?,
    };
    let mut parameters = CertificateParams::new(names)?;
    parameters.distinguished_name = DistinguishedName::new();
    let request = parameters.serialize_request(&key)?;
    Ok((request.der().to_vec(), key.serialize_pem()))
}

/// Takes the answer apart: the certificate, and those behind it. Nothing if it can't be used with
/// the key.
fn read(pem: &str, key: String) -> Option<Issued> {
    let chain = read_chain(pem.as_bytes()).ok()?;
    let facts = Facts::read(chain.first()?)?;
    with_key(chain, key.as_bytes()).ok()?;
    let (body, rest) = pem.split_once(END)?;
    let rest = rest.trim();
    Some(Issued {
        body: format!("{}{END}\n", body.trim_start()),
        chain: (!rest.is_empty()).then(|| format!("{rest}\n")),
        key,
        facts,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_take_turns_with_the_challenges_that_are_offered() {
        let offered = |kinds: &[&str]| -> Vec<Challenge> {
            let one = |kind: &&str| {
                let mut one = serde_json::json!({"url": "u", "token": "t", "status": "pending"});
                one["type"] = (*kind).into();
                one
            };
            let all: Vec<_> = kinds.iter().map(one).collect();
            serde_json::from_value(all.into()).expect("challenges")
        };
        let (http, tls) = (Some(ChallengeType::Http01), Some(ChallengeType::TlsAlpn01));
        for (kinds, expected) in [
            (&["dns-01", "tls-alpn-01", "http-01"][..], [&http, &tls, &http]),
            (&["tls-alpn-01"], [&tls, &tls, &tls]),
            (&["dns-01"], [&None, &None, &None]),
        ] {
            let chosen = [1, 2, 3].map(|attempt| choose(&offered(kinds), attempt));
            assert_eq!(chosen.each_ref(), expected, "{kinds:?}");
        }
    }

    #[test]
    fn an_answer_is_taken_apart() {
        let pair = || {
            let key = KeyPair::generate().expect("a key");
            let parameters = CertificateParams::new(vec!["a.example".to_owned()]);
            let certificate = parameters.expect("names").self_signed(&key).expect("signed");
            (certificate.pem().replace("\r\n", "\n"), key.serialize_pem())
        };
        let ((leaf, key), (other, other_key)) = (pair(), pair());
        let issued = read(&format!("\n{leaf}\n{other}"), key.clone()).expect("a certificate");
        assert_eq!((&issued.body, issued.chain.as_ref()), (&leaf, Some(&other)));
        assert_eq!(issued.facts.names, ["a.example"]);
        assert_eq!(read(&leaf, key.clone()).expect("a certificate").chain, None);
        for (pem, key) in [(leaf.as_str(), other_key), ("", key)] {
            assert!(read(pem, key).is_none());
        }
    }
}
