//! The operations below `/_turnpike/services/{name}`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::completion::{self, complete, owned_keys};
use crate::found::Found;
use crate::messages::{ApplyRequest, MISSING_FEATURE, Review};
use crate::review::{self, Attempt};
use crate::staged::Staged;
use crate::{deployment, domain, plans, portal};
use turnpike_api_file::{ApiFile, WantedApi, write_file};
use turnpike_apigateway::readers;
use turnpike_catalog::{Edit, Feature, keys};
use turnpike_control::access::Need;
use turnpike_control::wire::{Answer, Call, Error, Input};
use turnpike_control::{Control, retry_on_conflict};
use turnpike_iam::Caller;
use turnpike_model::arn;
use turnpike_model::rest::Strings;
use turnpike_model::service::Service;

/// Maximum length of the name of a file in messages.
const MAX_FILE_NAME: usize = 200;
/// The stage that is chosen among several if no file names one.
const USUAL_STAGE: &str = "live";

/// A call about the service with a name. The caller has the operation's permission for that name.
#[derive(Clone, Copy)]
pub struct ServiceCall<'a> {
    /// The control plane.
    pub control: &'a Control,
    /// The call.
    pub call: &'a Call,
    /// The caller.
    pub caller: &'a Caller,
    /// The service's name.
    pub name: &'a str,
    /// Whether this node has a listener for HTTPS.
    pub serves_tls: bool,
}

impl ServiceCall<'_> {
    /// Makes the service match a file, unless the review has a refusal or needs a confirmation.
    pub async fn apply(self) -> Result<Answer, Error> {
        self.require_services().await?;
        let mut review = self.review(true).await?;
        if review.applied.is_some() {
            // A failure is part of the state.
            let _ = complete(self.control, self.name).await;
            let staged = Staged::new(self.control).await?;
            let record = staged.require(&keys::service(self.name))?;
            review.applied = Some(completion::state(&staged, self.name, &record).await?);
        }
        Ok(Answer::json(200, json!(review)))
    }

    /// Responds with what an apply would do.
    pub async fn diff(self) -> Result<Answer, Error> {
        Ok(Answer::json(200, json!(self.review(false).await?)))
    }

    async fn review(self, commits: bool) -> Result<Review, Error> {
        let (mut wanted, request) = self.read_file(commits).await?;
        self.find_issuers(&mut wanted.service, commits).await?;
        let (file, by) = (&wanted.file, self.call.caller());
        let attempt = async || {
            let staged = Staged::new(self.control).await?;
            let found = self.find(&staged, file.stage(), Some(&file.base_name)).await?;
            match &found {
                Some(found) if commits => self.authorize_takeover(found, "PATCH")?,
                Some(found) => self.authorize_reading(found)?,
                None => {}
            }
            let known = found.as_ref().and_then(|it| it.record.domain.as_ref());
            if let Some(name) =
                file.domain().filter(|name| commits && known.is_none_or(|it| it.name != *name))
            {
                self.authorize_domain(&staged, name)?;
            }
            let attempt = Attempt { staged: &staged, wanted: &wanted, request: &request, by: &by };
            let mut review = Box::pin(attempt.run(found)).await?;
            // A new API replaces nothing, so it needs no confirmation.
            let is_confirmed = request.yes
                || request.confirms.as_ref().map_or(review.api.is_none(), |it| *it == review.token);
            if commits
                && review.refusal.is_none()
                && (is_confirmed || review.differences.is_empty())
            {
                if review.has_writes {
                    staged.commit().await?;
                }
                review.applied = Some(Default::default());
            }
            Ok(review)
        };
        let mut review = Box::pin(retry_on_conflict(attempt)).await?;
        review.warnings.clone_from(&wanted.warnings);
        if (file.uses_acme() || file.certificate().is_some()) && !self.serves_tls {
            let problem =
                "this node has no listener for the certificate; start it with --tls-gateway";
            review.warnings.push(file.error(&["domain"], problem).to_string());
        }
        Ok(review)
    }

    async fn read_file(self, needs_secrets: bool) -> Result<(WantedApi, ApplyRequest), Error> {
        let mut request: ApplyRequest = Input::read(&self.call.body)?.typed().whole()?;
        let printable = request.file_name.chars().filter(|it| !it.is_control());
        request.file_name = printable.take(MAX_FILE_NAME).collect();
        let read = move || {
            let file = ApiFile::parse(request.file.as_bytes())
                .and_then(|it| it.select(request.environment.as_deref()));
            (file.and_then(|it| WantedApi::new(it, request.document.as_deref())), request)
        };
        let (wanted, request) =
            tokio::task::spawn_blocking(read).await.map_err(|_| Error::internal())?;
        let wanted = wanted
            .map_err(|error| Error::bad_request(format!("{}: {error}", request.file_name)))?;
        let (file, secrets) = (&wanted.file, &request.secrets);
        let is_value = |it: &String| {
            !it.is_empty() && it.bytes().all(|it| it == b' ' || it.is_ascii_graphic())
        };
        let lacks_secret = file
            .credentials()
            .iter()
            .any(|it| !secrets.credentials.get(it.route).is_some_and(is_value))
            || (file.certificate().is_some() && secrets.certificate_key.is_none());
        let problem = match () {
            () if file.name() != self.name => format!(
                "The file describes the service {}, but the path names another.",
                file.name()
            ),
            () if request.file_name.is_empty() => "The member fileName is missing.".to_owned(),
            () if file.certificate().is_some() && request.certificate.is_none() => {
                "The member certificate is missing.".to_owned()
            }
            () if needs_secrets && lacks_secret => {
                "The member secrets lacks a valid value that the file names.".to_owned()
            }
            () => return Ok((wanted, request)),
        };
        Err(Error::bad_request(problem))
    }

    /// Finds the keys of the service's issuers. Only an apply asks an issuer, and only a new one.
    async fn find_issuers(self, service: &mut Service, may_ask: bool) -> Result<(), Error> {
        let (catalog, mut known) = (&self.control.catalog, Strings::new());
        let issuers = service
            .routes
            .values()
            .filter_map(|it| Some((it.auth.token.as_ref()?.issuer.clone(), ())));
        let issuers: BTreeMap<_, _> = issuers.collect();
        if let Some(record) =
            catalog.get(&keys::service(self.name))?.filter(|_| !issuers.is_empty())
        {
            let (api, stage) = (&record.value.api, &record.value.stage);
            let served = catalog.get(&keys::api_stage(api, stage))?.map(|it| it.value.served());
            for id in served.iter().flat_map(|it| it.deployments()) {
                known.extend(
                    catalog
                        .get(&keys::service_deployment(api, id))?
                        .into_iter()
                        .flat_map(|it| it.value.service.issuer_keys),
                );
            }
        }
        for issuer in issuers.into_keys() {
            let address = match known.remove(&issuer) {
                Some(address) => address,
                None if !may_ask => continue,
                None => self.control.issuers.address_of_keys(&issuer).await.map_err(|why| {
                    Error::bad_request(format!(
                        "Unable to use the OpenID configuration of the issuer {issuer:.200}: {why}"
                    ))
                })?,
            };
            service.issuer_keys.insert(issuer, address);
        }
        Ok(())
    }

    /// Responds with the service's state, or with the service as a file if the format is `file`.
    pub async fn show(self) -> Result<Answer, Error> {
        let staged = Staged::new(self.control).await?;
        let stage = self.call.non_empty("stage");
        let found = self.find(&staged, stage.as_deref().unwrap_or(USUAL_STAGE), None).await?;
        let missing = || Error::not_found(format!("There is no service {:.100}.", self.name));
        let found = found.ok_or_else(missing)?;
        self.authorize_reading(&found)?;
        let Found { record, stage: own, served, takeover, .. } = found;
        if self.call.parameter("format").as_deref() != Some("file") {
            return Ok(Answer::json(
                200,
                json!(completion::state(&staged, self.name, &record).await?),
            ));
        } else if let Some(stage) = stage.filter(|it| it != own.name.as_str()) {
            return Err(Error::not_found(format!(
                "The API {} has no stage {stage:.128}.",
                self.name
            )));
        }
        let mut others = review::settings(&staged, &record, &own)?;
        others.extend(
            record
                .domain
                .as_ref()
                .map(|it| domain::setting(&staged, it))
                .transpose()?
                .map(|it| ("domain".to_owned(), it)),
        );
        others.extend(
            plans::current(&staged, &record)?
                .iter()
                .map(|(name, _)| (format!("plans.{name}"), json!({}))),
        );
        others.retain(|name, value| name != "stage" || value != USUAL_STAGE);
        let losses = takeover.map(|it| it.losses).unwrap_or_default();
        Ok(Answer::json(
            200,
            json!({"file": write_file(self.name, &served, &others), "missing": losses}),
        ))
    }

    /// Deletes the service. Its keys stay, and so do the plans that have keys or usage.
    pub async fn delete(self) -> Result<Answer, Error> {
        self.require_services().await?;
        let base_name = self.call.non_empty("baseName");
        Box::pin(retry_on_conflict(async || {
            let staged = Staged::new(self.control).await?;
            let Some(found) = self.find(&staged, USUAL_STAGE, base_name.as_deref()).await? else {
                return Ok(Answer::json(200, json!({"api": null, "keptPlans": {}})));
            };
            self.authorize_takeover(&found, "DELETE")?;
            let result = Box::pin(self.remove(&staged, found)).await?;
            staged.commit().await?;
            Ok(Answer::json(200, result))
        }))
        .await
    }

    async fn remove(
        self,
        staged: &Staged<'_>,
        Found { mut record, served, takeover, .. }: Found,
    ) -> Result<Value, Error> {
        let owned = owned_keys(staged, &record)?;
        portal::write(staged, None, &mut record).await?;
        portal::leave_former(staged, &mut record).await?;
        domain::remove(staged, &mut record).await?;
        let (mut kept, mut renamed) = (json!({}), json!({}));
        for (name, id) in &record.plans {
            if let Some(plan) = staged.value(&keys::usage_plan(id))?
                && !plans::release(staged, &record, &plan).await?
            {
                (kept[name], renamed[name]) =
                    (json!(id), plans::retire(staged, &plan).await?.into());
            }
        }
        if let Some(takeover) = &takeover {
            deployment::clear(staged, &record.api, takeover).await?;
        }
        staged.call("DELETE", &format!("/v2/apis/{}", record.api), Value::Null).await?;
        let pools = record.pools().chain(served.pools.keys().map(String::as_str));
        let edit = pools.fold(Edit::new(), |edit, name| edit.discard(&keys::target_group(name)));
        let edit = owned.iter().fold(edit, |edit, key| edit.discard(&keys::file_owner(key)));
        let edit =
            edit.discard(&keys::service(self.name)).discard(&keys::unfinished_service(self.name));
        staged.edit(edit.discard(&keys::service_credentials(&record.api))).await?;
        Ok(json!({"api": record.api, "keptPlans": kept, "planNames": renamed}))
    }

    /// Fails if the service belongs to a file with another `name`, as with `shop-test` and the
    /// environment `test` of `shop`.
    async fn find(
        self,
        staged: &Staged<'_>,
        stage: &str,
        base_name: Option<&str>,
    ) -> Result<Option<Found>, Error> {
        let found = Box::pin(Found::read(staged, self.name, stage)).await?;
        let known =
            found.as_ref().map(|it| it.record.base_name.as_str()).filter(|it| !it.is_empty());
        match known.zip(base_name).filter(|(known, own)| known != own) {
            Some((known, _)) => Err(Error::conflict(format!(
                "The service {} belongs to a file with the name {known}. Give this file another name.",
                self.name
            ))),
            None => Ok(found),
        }
    }

    /// A preview or an export of an API that is not a service yet shows that API's settings.
    fn authorize_reading(self, Found { api, takeover, .. }: &Found) -> Result<(), Error> {
        takeover
            .iter()
            .try_for_each(|_| readers::authorize(self.control, self.caller, &api.id).map(drop))
    }

    /// A permission for a service name does not cover an existing API with the same name.
    fn authorize_takeover(
        self,
        Found { api, takeover, .. }: &Found,
        method: &str,
    ) -> Result<(), Error> {
        let Some(_) = takeover else { return Ok(()) };
        let need = self.need(method, &format!("/apis/{}", api.id), &api.tags);
        need.with_key("apigateway:resource/apiname", [api.name.clone()]).check(self.caller)
    }

    /// A new domain name takes its requests from a wildcard that covers it.
    fn authorize_domain(self, staged: &Staged<'_>, name: &str) -> Result<(), Error> {
        let wildcard = format!("*.{}", name.split_once('.').map_or("", |it| it.1));
        let Some(found) = staged.value(&keys::domain_name(&wildcard))? else { return Ok(()) };
        self.need("PATCH", &format!("/domainnames/{wildcard}"), &found.tags).check(self.caller)
    }

    fn need(self, method: &str, path: &str, tags: &Strings) -> Need {
        let region = &self.control.settings.region;
        let resource = format!("arn:{}:apigateway:{region}::{path}", arn::partition(region));
        Need::new(format!("apigateway:{method}"), resource).with_tags(tags, &Strings::new(), &[])
    }

    async fn require_services(self) -> Result<(), Error> {
        let lacking = self.control.catalog.require(Feature::SERVICES).await;
        lacking
            .map_err(|it| Error::told(409, MISSING_FEATURE, format!("{it} Nothing was changed.")))
    }
}
