//! The operations below `/_turnpike/services`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::batch::Batch;
use crate::completion::{States, attach_issued, complete};
use crate::found::Found;
use crate::messages::{MISSING_FEATURE, Preview, Subject};
use crate::rights::Rights;
use crate::staged::Staged;
use crate::{handover, hosts, plans, portal, reading, removal, review};
use turnpike_api_file::{CertificateSource, WantedApi, write_file};
use turnpike_catalog::{Feature, keys};
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_control::{Control, retry_on_conflict};
use turnpike_iam::Caller;

/// The stage that is chosen among several if no file names one.
const USUAL_STAGE: &str = "live";

/// A call about services.
#[derive(Clone, Copy)]
pub struct ServiceCall<'a> {
    /// The control plane.
    pub control: &'a Control,
    /// The call.
    pub call: &'a Call,
    /// The caller.
    pub caller: &'a Caller,
    /// Whether this node has a listener for HTTPS.
    pub serves_tls: bool,
}

impl<'a> ServiceCall<'a> {
    fn rights(self, commits: bool) -> Rights<'a> {
        Rights { control: self.control, caller: self.caller, commits }
    }

    /// Makes the cluster match some files, unless a review has a refusal or needs a confirmation.
    pub async fn apply(self) -> Result<Answer, Error> {
        let mut preview = self.preview(true).await?;
        if preview.is_applied {
            let mut services = Vec::from_iter(
                preview.reviews.iter_mut().filter(|it| it.subject == Subject::Service),
            );
            // A failure is part of the state.
            complete(self.control, &Vec::from_iter(services.iter().map(|it| it.name.as_str())))
                .await;
            let _ = attach_issued(self.control).await;
            let mut states = States::new(Staged::new(self.control).await?);
            for review in &mut services {
                let record = states.staged.require(&keys::service(&review.name))?;
                review.applied = Some(states.of(&review.name, &record).await?);
            }
        }
        Ok(Answer::json(200, json!(preview)))
    }

    /// Responds with what an apply would do.
    pub async fn diff(self) -> Result<Answer, Error> {
        Ok(Answer::json(200, json!(self.preview(false).await?)))
    }

    async fn preview(self, commits: bool) -> Result<Preview, Error> {
        let (request, mut folder) =
            Box::pin(reading::read(self.rights(commits), self.call)).await?;
        if commits {
            self.require_services().await?;
        }
        let has_certificate = |it: &&mut WantedApi| {
            it.hosts()
                .any(|it| it.source != CertificateSource::Outside || it.needs_clients == Some(true))
        };
        if let Some(wanted) =
            folder.services.iter_mut().find(has_certificate).filter(|_| !self.serves_tls)
        {
            let problem =
                "this node has no listener for the certificate; start it with --tls-gateway";
            wanted.warnings.push(wanted.file.error(&["domain"], problem).to_string());
        }
        let batch = Batch {
            rights: self.rights(commits),
            request: &request,
            folder: &folder,
            by: &self.call.caller(),
        };
        Box::pin(retry_on_conflict(async || Box::pin(batch.run()).await)).await
    }

    /// Responds with a service's state, or with the service as a file if the format is `file`.
    pub async fn show(self, name: &str) -> Result<Answer, Error> {
        let (staged, stage) = (Staged::new(self.control).await?, self.call.non_empty("stage"));
        let found =
            Found::of_file(&staged, name, stage.as_deref().unwrap_or(USUAL_STAGE), None).await?;
        let found =
            found.ok_or_else(|| Error::not_found(format!("There is no service {name:.100}.")))?;
        self.rights(false).take_over(&found, "GET")?;
        let Found { record, stage: own, served, takeover, .. } = found;
        if self.call.parameter("format").as_deref() != Some("file") {
            return Ok(Answer::json(200, json!(States::new(staged).of(name, &record).await?)));
        } else if let Some(stage) = stage.filter(|it| it != own.name.as_str()) {
            return Err(Error::not_found(format!("The API {name} has no stage {stage:.128}.")));
        }
        let mut others = review::settings(&staged, &record, &own)?;
        others.extend(hosts::setting(&staged, &record)?.map(|it| ("domain".to_owned(), it)));
        let own = plans::current(&staged, &record)?.into_iter().map(|(name, _)| (name, json!({})));
        let shared = record.shared_plans.keys().map(|name| (name.as_str(), json!("shared")));
        others.extend(own.chain(shared).map(|(name, it)| (format!("plans.{name}"), it)));
        others.retain(|name, value| name != "owner" && (name != "stage" || value != USUAL_STAGE));
        let mut losses = takeover.map(|it| it.losses).unwrap_or_default();
        for plan in staged.control.catalog.values(&keys::shared_plans())? {
            if record.shared_plans.get(&plan.name) == Some(&plan.id) {
                others.extend(
                    (plan.portal.is_some() && record.portal.is_none())
                        .then(|| ("portal".to_owned(), json!("off"))),
                );
                losses.extend(plan.environment.map(|it| {
                    format!("the environment of its shared plans; apply it with --env {it}")
                }));
            }
        }
        Ok(Answer::json(
            200,
            json!({"file": write_file(name, &served, &others), "missing": losses}),
        ))
    }

    /// Deletes a service, and the hosts at which it was the last.
    pub async fn delete(self, name: &str) -> Result<Answer, Error> {
        self.require_services().await?;
        let base_name = self.call.non_empty("baseName");
        Box::pin(retry_on_conflict(async || {
            let (staged, mut portals) = (Staged::new(self.control).await?, BTreeSet::new());
            let Some(found) =
                Found::of_file(&staged, name, USUAL_STAGE, base_name.as_deref()).await?
            else {
                return Ok(Answer::json(200, json!({"api": null, "keptPlans": {}})));
            };
            self.rights(true).take_over(&found, "DELETE")?;
            let kept = Box::pin(removal::remove(&staged, name, &found, &mut portals)).await?;
            portal::publish(&staged, portals).await?;
            for address in &found.record.addresses {
                hosts::release(&staged, &address.host).await?;
            }
            if self.call.parameter("allowUnprotected").as_deref() != Some("true") {
                handover::check_deletion(&staged, name, &found.record)?;
            }
            staged.commit().await?;
            let ids: Value = kept.iter().map(|(name, it)| (name, json!(it.0))).collect();
            let names: Value = kept.iter().map(|(name, it)| (name, json!(it.1))).collect();
            Ok(Answer::json(
                200,
                json!({"api": found.record.api, "keptPlans": ids, "planNames": names}),
            ))
        }))
        .await
    }

    async fn require_services(self) -> Result<(), Error> {
        let lacking = self.control.catalog.require(Feature::SERVICES).await;
        lacking
            .map_err(|it| Error::told(409, MISSING_FEATURE, format!("{it} Nothing was changed.")))
    }
}
