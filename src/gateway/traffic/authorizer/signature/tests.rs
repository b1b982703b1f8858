//! Signatures of users and sessions, verified with the identities of a real catalog. Requests are
//! generated from seeds: what is signed is accepted, and what was changed since is refused.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use turnpike_catalog::{Catalog, ChangeListener, Edit, keys};
use turnpike_cluster::Cluster;
use turnpike_iam::{Iam, Session, SessionOf};
use turnpike_identity::policy::Decision;
use turnpike_identity::sigv4::{Credentials, Paths, Signer, SigningKey, hex_sha256, presign};
use turnpike_model::iam::{AccessKey, User};
use turnpike_observe::clock::Clock;
use uuid::Uuid;

use super::*;
use crate::authorizer::condition;
use crate::message::{Peer, Via};
use turnpike_http::{Headers, RequestUri};

const NOW: i64 = 1_767_225_600;
const REGION: &str = "eu-west-1";
const ACCOUNT: &str = "123456789012";
const ARN: &str = "arn:aws:execute-api:eu-west-1:123456789012:abc/prod/GET/pets";
/// Number of generated requests, each of which is changed in one way.
const SEEDS: u64 = 600;

/// An account with the user Ann, and a clock that tests set.
struct Account {
    iam: Iam,
    catalog: Catalog,
    now: Arc<AtomicU64>,
    cluster: Cluster,
}

fn credentials(id: &str, secret: &str) -> Credentials {
    Credentials { access_key_id: id.to_owned(), secret_access_key: secret.to_owned() }
}

fn ann() -> Credentials {
    credentials("AKIAANN", "the secret of Ann")
}

fn user(allowed: &str) -> User {
    let policy = format!(
        r#"{{"Version":"2012-10-17","Statement":{{"Effect":"Allow","Action":"{allowed}","Resource":"*"}}}}"#
    );
    let mut user =
        User { name: "ann".into(), path: "/".into(), id: "AIDAANN".into(), ..User::default() };
    user.policies.inline.insert("own".to_owned(), policy);
    user
}

impl Account {
    async fn new() -> Self {
        let cluster = Cluster::start_alone().await;
        let catalog = Catalog::new(cluster.clone());
        let now = Arc::new(AtomicU64::new(NOW.unsigned_abs()));
        let told = Arc::clone(&now);
        let clock = Clock::from_fn(move || {
            std::time::UNIX_EPOCH + Duration::from_secs(told.load(Ordering::Relaxed))
        });
        let root = credentials("AKIAROOT", "the secret of the root user");
        let iam = Iam::new(catalog.clone(), clock, ACCOUNT, REGION, root);
        let key = AccessKey {
            id: "AKIAANN".into(),
            user: "ann".into(),
            created: 0,
            is_active: true,
            expires: None,
        };
        let account = Self { iam, catalog, now, cluster };
        let secret = account.catalog.seal(ann().secret_access_key.as_bytes());
        let edit = Edit::new()
            .create(&keys::user("ann"), &user("execute-api:*"))
            .create(&keys::access_key("AKIAANN"), &key)
            .create(&keys::access_key_secret("AKIAANN"), &secret);
        account.commit(edit).await;
        account
    }

    async fn commit(&self, edit: Edit) {
        self.catalog.commit(edit).await.expect("committed");
        self.iam.reload();
    }

    /// Temporary credentials of Ann's that expire after a minute.
    fn session(&self) -> (Credentials, String) {
        let issued = self.iam.issue(Session {
            transitive: Vec::new(),
            of: SessionOf::User("ann".to_owned(), "AIDAANN".to_owned()),
            issued: NOW,
            expires: NOW + 60,
            policies: None,
            policy_arns: Vec::new(),
            tags: Default::default(),
            source_identity: None,
            federation: Default::default(),
        });
        (issued.credentials, issued.token)
    }
}

/// A request that is not sent.
#[derive(Clone, Debug)]
struct Sample {
    method: &'static str,
    path: String,
    query: String,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
}

impl Sample {
    fn plain() -> Self {
        let headers = vec![("host".to_owned(), "abc.execute-api.localhost".to_owned())];
        let (path, query, body) = ("/prod/pets".to_owned(), String::new(), Vec::new());
        Self { method: "GET", path, query, headers, body }
    }

    fn generated(random: &mut StdRng) -> Self {
        let mut text = |pieces: &[&str]| -> String {
            (0..random.random_range(1..6))
                .map(|_| pieces[random.random_range(0..pieces.len())])
                .collect()
        };
        let mut sample = Self::plain();
        sample.path = format!("/prod/{}", text(&["pets", "/a", "%20", "%2F", "@", "~", "é"]))
            .replace('é', "%C3%A9");
        sample.query = text(&["b=2&", "a=1&", "a=%2B&", "c&", "%C3%A9=%FF&", "x=a%3Bb&", "a=+&"]);
        sample.headers.push(("x-signed".to_owned(), text(&["a", " ", "  b", "é", ","]) + "."));
        sample.body = text(&["{}", "body", "\0", "ü"]).into_bytes();
        sample.method = ["GET", "POST", "DELETE"][random.random_range(0..3)];
        sample
    }

    /// Signs the request, in its headers or in its query.
    fn sign(&mut self, by: &Credentials, token: Option<&str>, region: &str, in_query: bool) {
        let mut headers: Vec<(&str, &str)> =
            self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        headers.sort_unstable();
        // Signers that send `+` for a space sign it as one.
        let query = self.query.replace('+', "%20");
        let request = |query| sigv4::Request {
            method: self.method,
            path: &self.path,
            query,
            headers: &headers,
            body: b"",
        };
        if in_query {
            let token = token
                .map(|token| token.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D"));
            let token =
                token.map(|token| format!("&X-Amz-Security-Token={token}")).unwrap_or_default();
            let query = format!("{query}{token}");
            let query = presign(&request(&query), by, region, "execute-api", NOW, 300);
            self.body = Vec::new();
            self.query = query;
            return;
        }
        let key = SigningKey::new(&by.secret_access_key, NOW, region, "execute-api");
        let signer = Signer {
            access_key_id: &by.access_key_id,
            session_token: token,
            key: &key,
            paths: Paths::Normalized,
            sends_hash: false,
        };
        let added = signer.sign(&request(&query), &hex_sha256(&self.body), NOW);
        self.headers.extend(added.into_iter().map(|(name, value)| (name.to_owned(), value)));
    }

    fn head(&self, at: i64) -> Head {
        let mut headers = Headers::default();
        for (name, value) in &self.headers {
            let name = HeaderName::from_bytes(name.as_bytes()).expect("a name");
            headers.append(name, HeaderValue::from_bytes(value.as_bytes()).expect("a value"));
        }
        Head {
            id: Uuid::nil(),
            extended: [0; 11],
            arrived: Duration::from_secs(at.unsigned_abs()),
            method: self.method.parse::<Method>().expect("a verb"),
            uri: RequestUri::parse(&format!("{}?{}", self.path, self.query)).expect("a target"),
            host: "abc.execute-api.localhost".into(),
            headers,
            peer: Peer::Test,
            via: Via::Direct,
            port: 80,
            secure: false,
            client: None,
        }
    }

    /// Who has signed the request, which arrives at this time.
    fn signer(&self, callers: &CallerCache, at: i64) -> Result<Rc<KnownCaller>, Refusal> {
        let head = self.head(at);
        Claim::read(&head, Some(REGION), callers)?.verify(&hex_sha256(&self.body))
    }

    /// Changes the request in a way that its signature does not allow.
    fn tamper(&mut self, random: &mut StdRng) -> &'static str {
        let field = |sample: &mut Self, name: &str, change: &dyn Fn(&mut String)| {
            sample
                .headers
                .iter_mut()
                .filter(|(known, _)| known == name)
                .for_each(|(_, value)| change(value));
        };
        match random.random_range(0..11) {
            0 => {
                self.method = if self.method == "GET" { "PUT" } else { "GET" };
                "another verb"
            }
            1 => {
                self.path.push('x');
                "another path"
            }
            2 => {
                self.query.push_str("&admin=1");
                "another parameter"
            }
            3 => {
                field(self, "x-signed", &|value| value.push('x'));
                "another value of a signed header"
            }
            4 => {
                self.body.push(b'x');
                "another body"
            }
            5 => {
                self.headers.push(("x-amz-target".to_owned(), "x".to_owned()));
                "a header that must be signed"
            }
            6 => {
                self.headers.push(("x-signed".to_owned(), "second".to_owned()));
                "another field of a signed header"
            }
            7 => {
                self.query = format!("X-Amz-Signature=0&{}", self.query);
                "another signature"
            }
            8 => {
                field(self, "authorization", &|value| {
                    *value = value.replace("AKIAANN", "AKIAROOT")
                });
                self.query = self.query.replace("=AKIAANN", "=AKIAROOT");
                self.path.push('/');
                "another signer and path"
            }
            9 if self.query.contains("%2B") || self.query.contains("%3B") => {
                self.query = self.query.replace("%2B", "+").replace("%3B", ";");
                "a query with the same characters and another meaning"
            }
            _ => {
                field(self, "host", &|value| value.push_str(":81"));
                "another host"
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_signed_is_accepted_and_nothing_else() {
    let account = Account::new().await;
    let callers = CallerCache::new(account.iam.clone());
    let (temporary, token) = account.session();
    for seed in 0..SEEDS {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut sample = Sample::generated(random);
        let (by, token) = match random.random_range(0..2) {
            0 => (ann(), None),
            _ => (temporary.clone(), Some(token.as_str())),
        };
        let in_query = random.random_range(0..2) == 0;
        sample.sign(&by, token, REGION, in_query);
        let accepted = sample.signer(&callers, NOW);
        let accepted =
            accepted.unwrap_or_else(|error| panic!("{seed}: {}\n{sample:?}", error.explained()));
        assert_eq!(accepted.access_key_id(), by.access_key_id);
        for (at, is_valid) in [(299, true), (301, false), (-299, true), (-301, false)] {
            assert_eq!(sample.signer(&callers, NOW + at).is_ok(), is_valid, "{seed}, {at} s later");
        }
        let what = sample.tamper(random);
        assert!(sample.signer(&callers, NOW).is_err(), "{seed}: {what}\n{sample:?}");
    }
    account.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_has_its_own_words() {
    let account = Account::new().await;
    let callers = CallerCache::new(account.iam.clone());
    let (temporary, token) = account.session();
    let signed = |by: &Credentials, token: Option<&str>, region: &str| {
        let mut sample = Sample::plain();
        sample.sign(by, token, region, false);
        sample.signer(&callers, NOW).err()
    };
    let nobody = credentials("AKIANOBODY", "x");
    for (by, token, region, expected) in [
        (&ann(), None, REGION, None),
        (&temporary, Some(token.as_str()), REGION, None),
        (&nobody, None, REGION, Some("The security token included in the request is invalid.")),
        (&temporary, None, REGION, Some("The security token included in the request is invalid.")),
        (
            &ann(),
            Some(&*token),
            REGION,
            Some("The security token included in the request is invalid."),
        ),
        (&ann(), None, "us-east-1", Some("Credential should be scoped to a valid region. ")),
    ] {
        let found = signed(by, token, region).map(|refusal| refusal.to_string());
        assert_eq!(found.as_deref(), expected);
    }
    let wrong = signed(&credentials("AKIAANN", "x"), None, REGION).expect("a refusal").explained();
    let canonical =
        "\n\nThe Canonical String for this request should have been\n'GET\n/prod/pets\n\nhost:abc.";
    assert!(wrong.contains(canonical), "{wrong}");
    assert!(
        wrong.contains("\n\nThe String-to-Sign should have been\n'AWS4-HMAC-SHA256\n"),
        "{wrong}"
    );
    account.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_of_a_caller_count_at_once() {
    let account = Account::new().await;
    let callers = CallerCache::new(account.iam.clone());
    let (temporary, token) = account.session();
    let mut sample = Sample::plain();
    sample.sign(&temporary, Some(&token), REGION, false);
    let decision = |caller: &Rc<KnownCaller>| {
        decide(
            caller,
            &|key| condition(&sample.head(NOW), key),
            ("execute-api:Invoke", ARN, REGION),
            None,
        )
        .decision
    };
    let before = sample.signer(&callers, NOW).expect("Ann");
    assert_eq!(decision(&before), Decision::Allowed);
    assert!(Rc::ptr_eq(&before, &sample.signer(&callers, NOW).expect("Ann")), "looked up once");

    account.commit(Edit::new().put(&keys::user("ann"), &user("s3:*"))).await;
    let after = sample.signer(&callers, NOW).expect("Ann");
    assert_eq!(decision(&after), Decision::ImplicitDeny);
    let again = callers.again(&before).expect("Ann");
    assert_eq!(decision(&again), Decision::ImplicitDeny, "on connections that are open, too");

    let new = AccessKey {
        id: "AKIANEW".into(),
        user: "ann".into(),
        created: 0,
        is_active: true,
        expires: None,
    };
    let is_known = || callers.find("AKIANEW", None).is_ok();
    assert!(!is_known());
    let edit = Edit::new()
        .create(&keys::access_key("AKIANEW"), &new)
        .create(&keys::access_key_secret("AKIANEW"), &account.catalog.seal(b"a secret"));
    account.catalog.commit(edit).await.expect("committed");
    assert!(!is_known(), "a key that nobody has is looked up once");
    account.iam.reload();
    assert!(is_known());

    account.now.store(NOW.unsigned_abs() + 60, Ordering::Relaxed);
    assert_eq!(sample.signer(&callers, NOW).err(), Some(Refusal::ExpiredSession));
    account.commit(Edit::new().put(&keys::user("ann"), &user("*"))).await;
    let outlived = callers.again(&after).expect("a connection outlives the session that opened it");
    assert_eq!(decision(&outlived), Decision::Allowed, "with the permissions of today");
    account.cluster.stop().await;
}

#[tokio::test]
async fn a_regular_caller_stays_cached_while_many_guests_come_and_go() {
    let account = Account::new().await;
    let callers = CallerCache::new(account.iam.clone());
    let regular = || callers.find("AKIAANN", None).expect("Ann has a key");
    let (first, mut guests) = (regular(), Vec::new());
    for _ in 0..5000 {
        let (guest, token) = account.session();
        let found = callers.find(&guest.access_key_id, Some(&token)).expect("a valid session");
        guests.push(Rc::downgrade(&found));
        assert!(Rc::ptr_eq(&first, &regular()));
    }
    let kept = guests.iter().filter(|guest| guest.strong_count() > 0).count();
    assert!((4000..4096).contains(&kept), "{kept}");
}
