//! OpenID Connect providers (docs/internals/aws/identities.md#web-identities).

use serde_json::json;

use super::entities::Entity;
use super::{Target, errors, limits, tags};
use turnpike_aws::client::issuers::check_url;
use turnpike_catalog::{Documents, Edit, Key, Prefix, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members, tag_list};
use turnpike_model::iam::OpenIdProvider;
use turnpike_observe::clock::rfc3339;

/// Length of a thumbprint, in hexadecimal digits.
const THUMBPRINT: usize = 40;

impl Target<'_> {
    /// The provider is not called before one of its tokens is presented.
    pub(super) async fn create_provider(&self) -> Output {
        let url = self.text("Url");
        let invalid =
            |why: &str| errors::invalid(format!("Invalid Open ID Connect Provider URL: {why}."));
        check_url(url).map_err(invalid)?;
        if !url.contains("://") || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("expected a URL such as https://issuer.example.com"));
        }
        let provider = OpenIdProvider {
            url: url.to_owned(),
            client_ids: self.form.list("ClientIDList"),
            thumbprints: self.form.list("ThumbprintList"),
            created: self.now(),
            tags: tags::read(self.form)?,
        };
        check(&provider)?;
        self.change_alone(|documents| {
            let key = OpenIdProvider::key(provider.name());
            if documents.exists(&key) {
                return Err(errors::exists(format!("Provider with url {url} already exists.")));
            }
            let count = documents.count(&OpenIdProvider::all());
            limits::check(count, limits::PROVIDERS, "OpenIdConnectProvidersPerAccount")?;
            Ok(Edit::new().create(&key, &provider))
        })
        .await?;
        let made = Members::new().set("OpenIDConnectProviderArn", self.arn(&provider));
        Ok(Some(made.unless_empty("Tags", tag_list(&provider.tags))))
    }

    /// Shows the URL without its scheme, as AWS does.
    pub(super) fn get_provider(&self) -> Output {
        let provider = self.read(|documents| OpenIdProvider::named(self, documents))?.value;
        Ok(Some(
            Members::new()
                .set("Url", provider.name())
                .set("ClientIDList", provider.client_ids)
                .set("ThumbprintList", provider.thumbprints)
                .set("CreateDate", rfc3339(provider.created))
                .set("Tags", tag_list(&provider.tags)),
        ))
    }

    pub(super) fn list_providers(&self) -> Output {
        let all = self.all::<OpenIdProvider>()?;
        let all: Vec<_> = all.iter().map(|provider| json!({"Arn": self.arn(provider)})).collect();
        Ok(Some(Members::new().set("OpenIDConnectProviderList", all)))
    }

    /// Sessions that its tokens have begun go on.
    pub(super) async fn delete_provider(&self) -> Output {
        self.change_alone(|documents| {
            let found = OpenIdProvider::named(self, documents)?;
            Ok(Edit::new().delete(&OpenIdProvider::key(found.value.name()), &found))
        })
        .await
    }

    /// One that is there already is no error.
    pub(super) async fn add_client_id(&self) -> Output {
        let id = self.text("ClientID").to_owned();
        self.change_provider(|provider| {
            if !provider.client_ids.contains(&id) {
                provider.client_ids.push(id);
            }
        })
        .await
    }

    /// One that is not there is no error.
    pub(super) async fn remove_client_id(&self) -> Output {
        let id = self.text("ClientID");
        self.change_provider(|provider| provider.client_ids.retain(|known| known != id)).await
    }

    pub(super) async fn update_thumbprints(&self) -> Output {
        self.change_provider(|it| it.thumbprints = self.form.list("ThumbprintList")).await
    }

    async fn change_provider(&self, change: impl FnOnce(&mut OpenIdProvider)) -> Output {
        self.change_entity(|provider| {
            change(provider);
            check(provider)
        })
        .await
    }
}

fn check(provider: &OpenIdProvider) -> Result<(), Error> {
    if provider.client_ids.len() > limits::CLIENT_IDS {
        return Err(errors::quota("ClientIdsPerOpenIdConnectProvider", limits::CLIENT_IDS));
    }
    if provider.client_ids.iter().any(String::is_empty) {
        return Err(errors::invalid("A client ID can't be empty."));
    }
    let (prints, most) = (&provider.thumbprints, limits::THUMBPRINTS);
    if prints.len() > most || prints.iter().any(|print| print.len() != THUMBPRINT) {
        return Err(errors::invalid(format!(
            "A provider must have at most {most} thumbprints, each {THUMBPRINT} characters long."
        )));
    }
    Ok(())
}

impl Entity for OpenIdProvider {
    const KIND: &'static str = OpenIdProvider::KIND;

    fn key(name: &str) -> Key<Self> {
        keys::open_id_provider(name)
    }

    fn all() -> Prefix<Self> {
        keys::open_id_providers()
    }

    fn name(&self) -> &str {
        Self::name_of(&self.url)
    }

    fn path(&self) -> &str {
        "/"
    }

    fn id(&self) -> &str {
        &self.url
    }

    fn named(target: &Target<'_>, documents: &Documents<'_>) -> Result<Stored<Self>, Error> {
        let arn = target.text("OpenIDConnectProviderArn");
        let (_, name) = arn.split_once('/').unwrap_or_default();
        let found = documents.get(&Self::key(name))?.filter(|it| target.arn(&it.value) == arn);
        found.ok_or_else(|| {
            errors::missing(format!("OpenIDConnect Provider not found for arn {arn}"))
        })
    }
}
