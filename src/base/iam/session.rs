//! Temporary credentials. Their session token says, encrypted, what every node needs to verify them
//! without a look-up of the session.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

use super::caller::{Permissions, is_over, unreadable};
use super::{Caller, Iam, LoginProfile, managed, new_access_key};
use turnpike_catalog::{Documents, keys};
use turnpike_identity::principal::{Kind, Principal};
use turnpike_identity::sigv4::{Credentials, Refusal};

/// A session, as it is requested and as its token keeps it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Session {
    /// Whose permissions it has.
    pub of: SessionOf,
    /// When it was issued, in seconds since 1970.
    pub issued: i64,
    /// When it ends, in seconds since 1970.
    pub expires: i64,
    /// Policies that limit it, as JSON text; `None` if nothing does.
    pub policies: Option<Vec<String>>,
    /// ARNs of managed policies that limit it.
    pub policy_arns: Vec<String>,
    /// Its tags.
    pub tags: BTreeMap<String, String>,
    /// The keys of those tags that the sessions get that it begins.
    pub transitive: Vec<String>,
    /// Who is behind it, as `SourceIdentity` said.
    pub source_identity: Option<String>,
    /// What the identity provider has said whose token began it, by the lowercase names of condition
    /// keys.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub federation: BTreeMap<String, String>,
}

/// Whose permissions a session has.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SessionOf {
    /// The root user's.
    Root,
    /// Those of the user with this name and ID.
    User(String, String),
    /// Those of the role with this name and ID, in a session with this name.
    Role(String, String, String),
    /// Those of the user with this name and ID, for a federated user with this name.
    Federated(String, String, String),
    /// The root user's, for a federated user with this name.
    FederatedRoot(String),
    /// Those of the user with this name and ID, in the console, for as long as its password has this
    /// salt. Only nodes see the credentials, so they count as the user's own and can call IAM.
    Password(String, String, String),
}

/// Temporary credentials.
#[derive(Clone, Debug)]
pub struct Issued {
    /// The access key.
    pub credentials: Credentials,
    /// The session token that goes with it.
    pub token: String,
    /// When they expire, in seconds since 1970.
    pub expires: i64,
}

/// What a session token contains.
#[derive(Serialize, Deserialize)]
struct Token {
    access_key_id: String,
    secret_access_key: String,
    session: Session,
}

impl Iam {
    /// Issues the credentials of a session.
    pub fn issue(&self, session: Session) -> Issued {
        let credentials = new_access_key("ASIA");
        let expires = session.expires;
        let token = Token {
            access_key_id: credentials.access_key_id.clone(),
            secret_access_key: credentials.secret_access_key.clone(),
            session,
        };
        let content = serde_json::to_vec(&token).unwrap_or_default();
        let token = BASE64.encode(self.0.catalog.seal_token(&content));
        Issued { credentials, token, expires }
    }

    /// The caller with these temporary credentials, if they are valid at this time; at any time if
    /// there is none.
    pub(super) fn session_caller(
        &self,
        access_key: &str,
        token: &str,
        at: Option<i64>,
    ) -> Result<Caller, Refusal> {
        let (credentials, session) = self.open_session(access_key, token, at)?;
        let (principal, permissions) = self.of_session(&session)?;
        Ok(Caller::new(principal, credentials, permissions).until(Some(session.expires)))
    }

    /// Reads a session token, without a look-up of whose session it is.
    pub(super) fn open_session(
        &self,
        access_key: &str,
        token: &str,
        at: Option<i64>,
    ) -> Result<(Credentials, Session), Refusal> {
        let opened = BASE64.decode(token).ok().and_then(|bytes| self.0.catalog.open_token(&bytes));
        let token: Option<Token> = opened.and_then(|text| serde_json::from_slice(&text).ok());
        let token = token.filter(|token| token.access_key_id == access_key);
        let Token { access_key_id, secret_access_key, session } =
            token.ok_or(Refusal::UnknownKey)?;
        if is_over(Some(session.expires), at) {
            return Err(Refusal::ExpiredSession);
        }
        Ok((Credentials { access_key_id, secret_access_key }, session))
    }

    /// Who a session acts for, with the permissions that it has now. It ends with its user or role,
    /// and when that is renamed (docs/internals/aws/identities.md#sessions).
    fn of_session(&self, session: &Session) -> Result<(Principal, Permissions), Refusal> {
        let found = self.0.catalog.read(|documents| {
            let found = match &session.of {
                SessionOf::Root | SessionOf::FederatedRoot(_) => {
                    let root = Principal::root(self.0.partition, &self.0.account);
                    let everything = ("root".to_owned(), managed::EVERYTHING.to_owned());
                    Some((
                        root,
                        Permissions { identity: vec![everything], ..Permissions::default() },
                    ))
                }
                SessionOf::User(name, id)
                | SessionOf::Federated(name, id, _)
                | SessionOf::Password(name, id, _) => {
                    let user = documents.get(&keys::user(name))?.map(|found| found.value);
                    match user.filter(|user| user.id == *id && has_password(documents, session)) {
                        None => None,
                        Some(user) => {
                            let permissions = self.permissions_of_user(documents, &user)?;
                            Some((self.user_principal(&user), permissions))
                        }
                    }
                }
                SessionOf::Role(name, id, _) => {
                    let role = documents.get(&keys::role(name))?.map(|found| found.value);
                    match role.filter(|role| role.id == *id) {
                        None => None,
                        Some(role) => {
                            let permissions = self.permissions_of_role(documents, &role)?;
                            let source_arn = self.arn("role", &role.path, &role.name);
                            let tags = role.tags.into_iter().collect();
                            let root = Principal::root(self.0.partition, &self.0.account);
                            Some((Principal { source_arn, tags, ..root }, permissions))
                        }
                    }
                }
            };
            let Some((principal, mut permissions)) = found else { return Ok(None) };
            permissions.session = session.policies.as_ref().map(|texts| {
                texts.iter().map(|text| ("the session's policy".to_owned(), text.clone())).collect()
            });
            for arn in &session.policy_arns {
                let text = self.managed_document(documents, arn)?;
                let limits = permissions.session.get_or_insert_default();
                limits.extend(text.map(|text| (arn.clone(), text)));
            }
            Ok(Some((principal, permissions)))
        });
        let found = found.map_err(|error: turnpike_catalog::Error| unreadable(&error))?;
        let (principal, permissions) = found.ok_or(Refusal::UnknownKey)?;
        Ok((self.in_session(principal, session), permissions))
    }

    /// A user or role as it appears in a session.
    fn in_session(&self, source: Principal, session: &Session) -> Principal {
        let (partition, account) = (self.0.partition, &self.0.account);
        let sts = |resource: String| format!("arn:{partition}:sts::{account}:{resource}");
        let mut principal = Principal { issued: Some(session.issued), ..source };
        match &session.of {
            SessionOf::Root | SessionOf::User(..) => {}
            SessionOf::Password(..) => principal.issued = None,
            SessionOf::Role(role, id, name) => {
                principal.kind = Kind::AssumedRole;
                principal.arn = sts(format!("assumed-role/{role}/{name}"));
                principal.id = format!("{id}:{name}");
            }
            SessionOf::Federated(_, _, name) | SessionOf::FederatedRoot(name) => {
                principal.kind = Kind::FederatedUser;
                principal.arn = sts(format!("federated-user/{name}"));
                principal.source_arn = principal.arn.clone();
                principal.id = format!("{account}:{name}");
            }
        }
        principal.source_identity.clone_from(&session.source_identity);
        principal.federation.clone_from(&session.federation);
        let tags = session.tags.iter();
        let is_transitive = |key: &str| {
            session.transitive.iter().any(|transitive| transitive.eq_ignore_ascii_case(key))
        };
        let passed_on = tags.filter(|(key, _)| is_transitive(key));
        principal.transitive_tags =
            passed_on.map(|(key, value)| (key.clone(), value.clone())).collect();
        // A session's tag takes the place of the role's, in whichever case that is written.
        let is_replaced =
            |key: &str| session.tags.keys().any(|replacing| replacing.eq_ignore_ascii_case(key));
        principal.tags.retain(|key, _| !is_replaced(key));
        principal.tags.extend(session.tags.clone());
        principal
    }
}

/// Whether the password that has begun a session, if one has, is still the user's.
fn has_password(documents: &Documents<'_>, session: &Session) -> bool {
    let SessionOf::Password(_, id, salt) = &session.of else { return true };
    let profile = documents.get::<LoginProfile>(&keys::login_profile(id));
    matches!(profile, Ok(Some(found)) if found.value.password.salt == *salt)
}
