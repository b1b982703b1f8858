//! An issuer of tokens on loopback, which stands in for a Cognito user pool.

use anyhow::Context as _;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeyPair, KeySize};
use aws_lc_rs::signature::{KeyPair as _, RSA_PKCS1_SHA256};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use crate::system;

/// The pool that authorizers name.
pub(super) const POOL: &str = "arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_bench";
/// Where the modulus is in the DER of a public RSA key of 2,048 bits.
const MODULUS: std::ops::Range<usize> = 9..265;
/// Lifetime of the token, in seconds.
const LIFETIME: i64 = 24 * 3600;

/// An issuer that publishes its key until this process ends.
pub(super) struct Issuer {
    pub(super) url: String,
    /// An identity token, signed with RS256.
    pub(super) token: String,
    key: KeyPair,
}

impl Issuer {
    pub(super) async fn start() -> anyhow::Result<Issuer> {
        let listener = TcpListener::bind("127.0.0.1:0").await.context("cannot listen")?;
        let url = format!("http://{}/pool", listener.local_addr()?);
        let key = KeyPair::generate(KeySize::Rsa2048)?;
        let modulus = BASE64.encode(&key.public_key().as_ref()[MODULUS]);
        // One document serves as the provider's metadata and as its key set.
        let document = json!({
            "issuer": url,
            "jwks_uri": format!("{url}/.well-known/jwks.json"),
            "keys": [{ "kty": "RSA", "kid": "bench", "n": modulus, "e": "AQAB" }],
        });
        tokio::spawn(publish(listener, document.to_string()));
        Ok(Issuer { token: token(&key, &url, 0)?, url, key })
    }

    /// Signs a token for each of this number of users, on all cores.
    pub(super) fn tokens(&self, count: u32) -> anyhow::Result<Vec<String>> {
        let (users, cores) =
            (Vec::from_iter(0..count), std::thread::available_parallelism()?.get());
        let sign = |users: &[u32]| {
            Vec::from_iter(users.iter().map(|user| token(&self.key, &self.url, *user)))
        };
        std::thread::scope(|scope| {
            let parts = users.chunks(users.len().div_ceil(cores));
            let threads = Vec::from_iter(parts.map(|part| scope.spawn(move || sign(part))));
            threads
                .into_iter()
                .flat_map(|thread| thread.join().expect("signing does not panic"))
                .collect()
        })
    }
}

fn token(key: &KeyPair, issuer: &str, user: u32) -> anyhow::Result<String> {
    let now = system::unix_seconds()?;
    let claims = json!({
        "sub": format!("7d8ca528-4931-4254-9273-{user:012x}"), "cognito:username": "ann",
        "email": "ann@example.com", "iss": issuer, "aud": "bench", "token_use": "id",
        "iat": now, "exp": now + LIFETIME,
    });
    let parts = [json!({ "alg": "RS256", "kid": "bench" }), claims];
    let text = parts.map(|part| BASE64.encode(part.to_string())).join(".");
    let mut signature = vec![0; key.public_modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature)?;
    Ok(format!("{text}.{}", BASE64.encode(signature)))
}

async fn publish(listener: TcpListener, document: String) -> std::io::Result<()> {
    let head = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length";
    let answer = format!("{head}: {}\r\n\r\n{document}", document.len());
    loop {
        let (mut stream, _) = listener.accept().await?;
        let mut lines = BufReader::new(&mut stream).lines();
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        stream.write_all(answer.as_bytes()).await?;
    }
}
