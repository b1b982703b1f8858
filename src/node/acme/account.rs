//! The cluster's account at an authority, which is made when it is first needed.

use instant_acme::{Account, AccountCredentials, ExternalAccountKey, NewAccount};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::authority::Authority;
use super::client::Http;
use super::failure::Failure;
use turnpike_catalog::{Catalog, Edit, keys};

/// Knows the cluster's account.
pub(super) struct Registrar {
    pub(super) authority: Authority,
    catalog: Catalog,
    /// Concurrent orders must share one new account: many external account keys work only once.
    registering: Mutex<()>,
}

/// An account as the catalog stores it.
#[derive(Serialize, Deserialize)]
struct Registered {
    #[serde(flatten)]
    credentials: AccountCredentials,
    /// The key ID of the external account to which the account is bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    external_key_id: Option<String>,
}

impl Registrar {
    pub(super) fn new(authority: Authority, catalog: Catalog) -> Self {
        Self { authority, catalog, registering: Mutex::new(()) }
    }

    /// The account, with the credentials that the catalog has. Its requests use `http`.
    pub(super) async fn account(&self, http: &Http) -> Result<Account, Failure> {
        let registering = self.registering.lock().await;
        let key = keys::acme_account(&self.authority.directory);
        let known = self.catalog.get(&key)?;
        // Those of another cluster's backup can't be decrypted.
        let known = known.and_then(|sealed| self.catalog.unseal(&sealed.value));
        let known = known.and_then(|json| serde_json::from_slice::<Registered>(&json).ok());
        let wanted = self.authority.external_account.as_ref().map(|external| &external.key_id);
        let known = known.filter(|it| wanted.is_none() || it.external_key_id.as_ref() == wanted);
        let Some(known) = known else { return self.register(http).await };
        drop(registering);
        let builder = Account::builder_with_http(Box::new(http.clone()));
        Ok(builder.from_credentials(known.credentials).await?)
    }

    async fn register(&self, http: &Http) -> Result<Account, Failure> {
        let Authority { directory, contact, external_account, .. } = &self.authority;
        let contact: Vec<&str> = contact.as_deref().into_iter().collect();
        let account = NewAccount {
            contact: &contact,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let external = external_account.as_ref();
        let binding = external.map(|it| ExternalAccountKey::new(it.key_id.clone(), &it.key));
        let builder = Account::builder_with_http(Box::new(http.clone()));
        let (account, credentials) =
            builder.create(&account, directory.clone(), binding.as_ref()).await?;
        let external_key_id = external.map(|it| it.key_id.clone());
        let json = serde_json::to_vec(&Registered { credentials, external_key_id });
        let sealed = self.catalog.seal(&json.map_err(Failure::of)?);
        self.catalog.commit(Edit::new().put(&keys::acme_account(directory), &sealed)).await?;
        tracing::info!(directory, "registered an account with the certificate authority");
        Ok(account)
    }

    /// Forgets the account, which the authority doesn't know any more.
    pub(super) async fn forget(&self) -> Result<(), turnpike_catalog::Error> {
        let key = keys::acme_account(&self.authority.directory);
        self.catalog.commit(Edit::new().discard(&key)).await.map(drop)
    }
}
