//! The cluster's account at an authority, which is made when it is first needed.

use instant_acme::{Account, AccountBuilder, AccountCredentials, NewAccount};

use super::authority::Authority;
use super::client::Http;
use super::failure::Failure;
use turnpike_catalog::{Catalog, Edit, keys};

/// Knows the cluster's account.
pub(super) struct Registrar {
    pub(super) authority: Authority,
    pub(super) catalog: Catalog,
}

impl Registrar {
    /// The account, with the credentials that the catalog has.
    pub(super) async fn account(&self) -> Result<Account, Failure> {
        let key = keys::acme_account(&self.authority.directory);
        let known = self.catalog.read(|documents| documents.get(&key))?;
        // Those of another cluster's backup can't be decrypted.
        let known = known.and_then(|sealed| self.catalog.unseal(&sealed.value));
        let known = known.and_then(|json| serde_json::from_slice::<AccountCredentials>(&json).ok());
        match known {
            Some(credentials) => Ok(self.builder()?.from_credentials(credentials).await?),
            None => self.register().await,
        }
    }

    async fn register(&self) -> Result<Account, Failure> {
        let contact: Vec<&str> = self.authority.contact.as_deref().into_iter().collect();
        let account = NewAccount {
            contact: &contact,
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let directory = self.authority.directory.clone();
        let (account, credentials) =
            self.builder()?.create(&account, directory.clone(), None).await?;
        let credentials = serde_json::to_vec(&credentials).map_err(Failure::of)?;
        let sealed = self.catalog.seal(&credentials);
        self.catalog.commit(Edit::new().put(&keys::acme_account(&directory), &sealed)).await?;
        tracing::info!(directory, "registered an account with the certificate authority");
        Ok(account)
    }

    /// Forgets the account, which the authority doesn't know any more.
    pub(super) async fn forget(&self) -> Result<(), turnpike_catalog::Error> {
        let key = keys::acme_account(&self.authority.directory);
        self.catalog.commit(Edit::new().discard(&key)).await.map(drop)
    }

    fn builder(&self) -> Result<AccountBuilder, Failure> {
        let http = Http::new(&self.authority.directory).map_err(Failure::of)?;
        Ok(Account::builder_with_http(Box::new(http)))
    }
}
