//! What a signed request costs beyond an open one: reading its signature, verifying it, and asking
//! its caller's policies. It should be less than 12 µs.

use std::time::Duration;

use divan::Bencher;
use http::{HeaderName, HeaderValue, Method};
use turnpike_catalog::{Catalog, Edit, keys};
use turnpike_cluster::Cluster;
use turnpike_http::{Headers, RequestUri};
use turnpike_iam::{CallerCache, Iam, Session, SessionOf};
use turnpike_identity::sigv4::{Credentials, Paths, Request, Signer, SigningKey, hex_sha256};
use turnpike_model::iam::{AccessKey, User};
use turnpike_observe::clock::Clock;
use turnpike_traffic::authorizer::{Claim, condition, decide, hash};
use turnpike_traffic::message::{Head, Peer, Via};

/// The same allocator as a node's.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const NOW: u64 = 1_767_225_600;
const REGION: &str = "us-east-1";
const ARN: &str = "arn:aws:execute-api:us-east-1:123456789012:abc/prod/POST/pets";
const POLICY: &str = r#"{"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": "execute-api:Invoke",
     "Resource": "arn:aws:execute-api:us-east-1:*:abc/prod/*/pets*"},
    {"Effect": "Deny", "Action": "*", "Resource": "*",
     "Condition": {"Bool": {"aws:SecureTransport": "maybe"}}}]}"#;

fn main() {
    divan::main();
}

/// A user's request, with a body of 1 KB.
#[divan::bench]
fn user(bencher: Bencher<'_, '_>) {
    verify(bencher, false);
}

/// The same in a session, whose token comes with each request.
#[divan::bench]
fn session(bencher: Bencher<'_, '_>) {
    verify(bencher, true);
}

fn verify(bencher: Bencher<'_, '_>, in_session: bool) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let iam = runtime.block_on(account());
    let (mut credentials, mut token) = (ann(), None);
    if in_session {
        let issued = iam.issue(Session {
            transitive: Vec::new(),
            of: SessionOf::User("ann".to_owned(), "AIDAANN".to_owned()),
            issued: 0,
            expires: i64::MAX,
            policies: None,
            policy_arns: Vec::new(),
            tags: Default::default(),
            source_identity: None,
            federation: Default::default(),
        });
        (credentials, token) = (issued.credentials, Some(issued.token));
    }
    let body = vec![b'x'; 1024];
    let head = signed(&credentials, token.as_deref(), &body);
    let callers = CallerCache::new(iam);
    let local =
        tokio::runtime::Builder::new_current_thread().build().expect("a runtime of one thread");
    bencher.bench_local(|| {
        let claim = Claim::read(&head, Some(REGION), &callers).expect("a signature");
        let caller = claim.verify(&local.block_on(hash(&body))).expect("a valid signature");
        let ruling = decide(
            &caller,
            &|key| condition(&head, key),
            ("execute-api:Invoke", ARN, REGION),
            None,
        );
        assert!(ruling.is_allowed());
        caller
    });
}

fn ann() -> Credentials {
    Credentials { access_key_id: "AKIAANN".to_owned(), secret_access_key: "secret".to_owned() }
}

/// An account with one user.
async fn account() -> Iam {
    let catalog = Catalog::new(Cluster::start_alone().await);
    let mut user =
        User { name: "ann".into(), path: "/".into(), id: "AIDAANN".into(), ..User::default() };
    user.policies.inline.insert("own".to_owned(), POLICY.to_owned());
    let key = AccessKey {
        id: "AKIAANN".into(),
        user: "ann".into(),
        is_active: true,
        ..Default::default()
    };
    let edit = Edit::new()
        .create(&keys::user("ann"), &user)
        .create(&keys::access_key("AKIAANN"), &key)
        .create(&keys::access_key_secret("AKIAANN"), &catalog.seal(b"secret"));
    catalog.commit(edit).await.expect("committed");
    let root = Credentials { access_key_id: "AKIAROOT".to_owned(), ..ann() };
    Iam::new(catalog, Clock::fixed(NOW), "123456789012", REGION, root)
}

/// The head of a request with the fields that browsers and SDKs send.
fn signed(by: &Credentials, token: Option<&str>, body: &[u8]) -> Head {
    let plain = [
        ("host", "abc.execute-api.us-east-1.amazonaws.com"),
        ("content-type", "application/json"),
        ("accept", "application/json"),
        ("user-agent", "aws-sdk-js/3.980.0"),
    ];
    let now = NOW.cast_signed();
    let key = SigningKey::new(&by.secret_access_key, now, REGION, "execute-api");
    let signer = Signer {
        access_key_id: &by.access_key_id,
        session_token: token,
        key: &key,
        paths: Paths::Normalized,
        sends_hash: false,
    };
    let (path, query) = ("/prod/pets", "type=dog&page=2");
    let request = Request { method: "POST", path, query, headers: &plain, body: b"" };
    let added = signer.sign(&request, &hex_sha256(body), now);
    let mut headers = Headers::with_capacity(8);
    let added = added.iter().map(|(name, value)| (*name, value.as_str()));
    for (name, value) in plain.into_iter().chain(added) {
        let value = HeaderValue::from_str(value).expect("a value");
        headers.append(HeaderName::from_bytes(name.as_bytes()).expect("a name"), value);
    }
    Head {
        client: None,
        id: Default::default(),
        extended: [0; 11],
        arrived: Duration::from_secs(NOW),
        method: Method::POST,
        uri: RequestUri::parse("/prod/pets?type=dog&page=2").expect("a URI"),
        host: "abc.execute-api.us-east-1.amazonaws.com".into(),
        headers,
        peer: Peer::Test,
        via: Via::Direct,
        port: 443,
        secure: true,
    }
}
