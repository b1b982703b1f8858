//! The identities of a pool's users and guests, and their credentials.
//!
//! The digits of an identity's UUID are the pool's hash, then [`GUEST`] or [`USER`], and then random
//! digits or the hash of the user's login.

use serde_json::{Value, json};
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::roles::{HASH_DIGITS, Login, hash};
use super::{Target, region_of};
use crate::sts::open_id_token;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_iam::{Issued, Session, SessionOf, trust_policy};
use turnpike_identity::jwt::Unverified;
use turnpike_identity::policy::{AccessRequest, Asker, Decision};
use turnpike_identity::principal::{COGNITO, COGNITO_LOGIN};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::{items, text};
use turnpike_model::rest::Strings;

const GUEST: &str = "4";
const USER: &str = "c";
/// Duration of a session, in seconds: AWS's.
const SESSION_SECONDS: i64 = 3600;
/// The services to which guests are limited, whatever their role allows. AWS has a similar list.
const FOR_GUESTS: &str =
    "cloudwatch dynamodb execute-api firehose kinesis kms lambda logs s3 ses sns sqs";

/// The node's places for logins, which anybody can start.
static LOGINS: Semaphore = Semaphore::const_new(64);

fn denied(message: impl Into<String>) -> Error {
    told("NotAuthorizedException", message)
}

fn identity_id(pool: &str, login: Option<&Login>) -> Result<String, Error> {
    let (kind, own) = match login {
        Some(login) => (USER, hex_sha256(format!("{pool} {}", login.methods[1]).as_bytes())),
        None => (GUEST, hex_sha256(Uuid::new_v4().as_bytes())),
    };
    let uuid = Uuid::parse_str(&format!("{}{kind}{own}", hash(pool))[..32])
        .map_err(|_| Error::internal())?;
    Ok(format!("{}:{uuid}", region_of(pool)?))
}

impl Target<'_> {
    pub(super) async fn get_id(&self) -> Result<Value, Error> {
        let pool = self.pool_id()?;
        Ok(json!({"IdentityId": identity_id(&pool, self.login(&pool).await?.as_ref())?}))
    }

    pub(super) async fn get_credentials(&self) -> Result<Value, Error> {
        let given: String = self.input.required("IdentityId")?;
        let missing = || {
            told(
                "ResourceNotFoundException",
                "The identity does not exist, or its pool has no roles.",
            )
        };
        let uuid = given
            .split_once(':')
            .and_then(|(_, it)| Uuid::parse_str(it).ok())
            .ok_or_else(missing)?;
        let digits = uuid.simple().to_string();
        let roles = self.roles(&digits[..HASH_DIGITS])?.ok_or_else(missing)?;
        let (pool, is_guest) = (&roles.identity_pool_id, digits[HASH_DIGITS..].starts_with(GUEST));
        let login = self.login(pool).await?;
        // A guest who signs in gets the user's identity.
        let id = match &login {
            None if is_guest => format!("{}:{uuid}", region_of(pool)?),
            login => identity_id(pool, login.as_ref())?,
        };
        if !is_guest && id != given {
            return Err(denied(
                "Logins don't match. Please include at least one valid login for this identity.",
            ));
        }
        let custom: Option<String> = self.input.get("CustomRoleArn")?;
        let role = roles.choose(login.as_ref(), custom.as_deref());
        let role = role.ok_or_else(|| {
            denied("The identity pool's roles and role mappings give this identity no role.")
        })?;
        let Issued { credentials, token, expires } =
            self.assume(role, (pool, &id), login.as_ref())?;
        let credentials = json!({
            "AccessKeyId": credentials.access_key_id,
            "SecretKey": credentials.secret_access_key,
            "SessionToken": token,
            "Expiration": expires,
        });
        Ok(json!({"IdentityId": id, "Credentials": credentials}))
    }

    /// Verifies the call's login. Returns `None` for a guest, if the pool admits guests.
    async fn login(&self, pool: &str) -> Result<Option<Login>, Error> {
        let mut logins: Strings = self.input.get("Logins")?.unwrap_or_default();
        let busy =
            |_| told("TooManyRequestsException", "Too many logins are in progress. Try again.");
        let _place = LOGINS.try_acquire().map_err(busy)?;
        let pool = self.describe(pool).await?;
        match logins.pop_first() {
            None if pool["AllowUnauthenticatedIdentities"] == true => Ok(None),
            None => Err(denied("Unauthenticated access is not supported for this identity pool.")),
            Some(_) if !logins.is_empty() => {
                Err(told("InvalidParameterException", "Turnpike does not link logins. Send one."))
            }
            Some((provider, token)) => {
                let verified = self.verify(&pool, provider, &token).await;
                verified.map(Some).map_err(|error| denied(format!("Invalid login token. {error}")))
            }
        }
    }

    /// Verifies the ID token of one of the pool's user pools or OpenID Connect providers.
    async fn verify(&self, pool: &Value, provider: String, given: &str) -> Result<Login, Error> {
        let token = Unverified::parse(given).map_err(|_| denied("It is not a JWT."))?;
        let [issuer, subject] = ["iss", "sub"].map(|name| token.text(name).unwrap_or_default());
        if issuer.split_once("://").map(|it| it.1.trim_end_matches('/'))
            != Some(provider.trim_end_matches('/'))
        {
            return Err(denied("Issuer doesn't match providerName."));
        }
        let is_client = |it: &&Value| {
            it["ProviderName"] == *provider && token.audience().contains(&text(&it["ClientId"]))
        };
        let is_of_user_pool =
            issuer.starts_with("https://cognito-idp.") && token.text("token_use") == Some("id");
        let foreign = || denied("Token is not from a supported provider of this identity pool.");
        let (mapping, kind) = if is_of_user_pool {
            let client = items(&pool["CognitoIdentityProviders"])
                .iter()
                .find(is_client)
                .ok_or_else(foreign)?;
            open_id_token::check_algorithm(&token)?;
            open_id_token::check_signature(self.control, &token, false).await?;
            (format!("{provider}:{}", text(&client["ClientId"])), "CognitoSignIn")
        } else {
            let arn = open_id_token::verify(self.control, given).await?.provider;
            items(&pool["OpenIdConnectProviderARNs"])
                .iter()
                .find(|it| **it == *arn)
                .ok_or_else(foreign)?;
            (arn, "OIDC")
        };
        let user =
            format!("{}:{kind}:{subject}", if is_of_user_pool { &provider } else { &mapping });
        Ok(Login { mapping, methods: [provider, user], claims: token.claims().clone() })
    }

    /// Issues a session of a role that trusts the identity.
    fn assume(
        &self,
        arn: &str,
        (pool, id): (&str, &str),
        login: Option<&Login>,
    ) -> Result<Issued, Error> {
        let kind = login.map_or("unauthenticated", |_| "authenticated");
        let methods: Vec<_> = [kind.to_owned()]
            .into_iter()
            .chain(login.into_iter().flat_map(|it| it.methods.clone()))
            .collect();
        let claims = [("aud", pool), ("sub", id), ("amr", kind)]
            .map(|(name, it)| (format!("{COGNITO}:{name}"), it.to_owned()));
        let mut federation = Strings::from(claims);
        federation.insert("aws:federatedprovider".to_owned(), COGNITO.to_owned());
        federation.insert(COGNITO_LOGIN.to_owned(), methods.join(","));
        let circumstances = self.control.circumstances(&self.context.call);
        let context = |key: &str| match key.strip_prefix(COGNITO) {
            Some(":amr") => methods.clone(),
            _ => Vec::from_iter(federation.get(key).cloned().or_else(|| circumstances.value(key))),
        };
        let request = AccessRequest {
            action: "sts:AssumeRoleWithWebIdentity",
            resource: arn,
            also_in: None,
            context: &context,
        };
        let role = self.control.iam.role(arn)?.filter(|role| {
            trust_policy(role).is_ok_and(|it| {
                it.decide_for(Asker::Federated(COGNITO), &request) == Decision::Allowed
            })
        });
        let message =
            "The identity's role must exist in the cluster, and must trust this identity pool.";
        let role =
            role.ok_or_else(|| told("InvalidIdentityPoolConfigurationException", message))?;
        let actions: Vec<_> = FOR_GUESTS.split(' ').map(|service| format!("{service}:*")).collect();
        let of_guests =
            json!({"Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}});
        let issued = self.control.clock.seconds();
        Ok(self.control.iam.issue(Session {
            of: SessionOf::Role(role.name, role.id, "CognitoIdentityCredentials".to_owned()),
            issued,
            expires: issued + SESSION_SECONDS,
            policies: login.is_none().then(|| vec![of_guests.to_string()]),
            policy_arns: Vec::new(),
            tags: Strings::new(),
            transitive: Vec::new(),
            source_identity: None,
            federation,
        }))
    }
}
