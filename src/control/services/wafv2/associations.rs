//! Associations of stages with web ACLs.
//!
//! An association applies only while its stage exists.

use serde_json::{Value, json};

use super::documents::{self, key};
use super::errors::{in_use, invalid, not_found};
use super::{Output, Target};
use turnpike_catalog::{Documents, Edit, Key, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_model::arn::{self, Taggable};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Strings;
use turnpike_model::waf::{Association, Kind, Resource};

/// A stage of an API of any type.
pub(super) struct Stage {
    is_rest: bool,
    api: ApiId,
    name: StageName,
}

impl Stage {
    /// The stage of an association, unless it was deleted.
    pub(super) fn of(documents: &Documents<'_>, association: &Association) -> Option<Self> {
        let (api, name) = (&association.api, &association.stage);
        let mut both = [true, false].into_iter().map(|is_rest| Self {
            is_rest,
            api: api.clone(),
            name: name.clone(),
        });
        both.find(|stage| stage.require(documents).is_some())
    }

    pub(super) fn arn(&self, region: &str) -> String {
        let (partition, apis) =
            (arn::partition(region), if self.is_rest { "restapis" } else { "apis" });
        format!("arn:{partition}:apigateway:{region}::/{apis}/{}/stages/{}", self.api, self.name)
    }

    /// The tags for policy conditions: the API's tags, overridden by the stage's.
    pub(super) fn tags(&self, documents: &Documents<'_>) -> Result<Strings, Error> {
        let Self { api, name, .. } = self;
        let both = match self.is_rest {
            true => [
                documents.get(&keys::rest_api(api))?.map(|found| found.value.tags),
                documents.get(&keys::stage(api, name))?.map(|found| found.value.tags),
            ],
            false => [
                documents.get(&keys::api(api))?.map(|found| found.value.tags),
                documents.get(&keys::api_stage(api, name))?.map(|found| found.value.tags),
            ],
        };
        Ok(both.into_iter().flatten().flatten().collect())
    }

    /// Returns an edit that requires the stage to exist, or `None` if the stage is absent.
    fn require(&self, documents: &Documents<'_>) -> Option<Edit> {
        let (rest, v2) =
            (keys::stage(&self.api, &self.name), keys::api_stage(&self.api, &self.name));
        match self.is_rest {
            true => documents.exists(&rest).then(|| Edit::new().require(&rest)),
            // The stage of a function URL has no API.
            false => (documents.exists(&v2) && documents.exists(&keys::api(&self.api)))
                .then(|| Edit::new().require(&v2)),
        }
    }

    fn association_key(&self) -> Key<Association> {
        keys::waf_association(&self.api, &self.name)
    }
}

/// The associations of all web ACLs, each with its stage if that exists.
pub(super) fn all(documents: &Documents<'_>) -> Result<Vec<(Association, Option<Stage>)>, Error> {
    let with_stage = |Stored { value, .. }| {
        let stage = Stage::of(documents, &value);
        (value, stage)
    };
    Ok(documents.list(&keys::waf_associations())?.into_iter().map(with_stage).collect())
}

impl Target<'_> {
    /// Returns the stage that `ResourceArn` names, which may not exist.
    pub(super) fn stage(&self) -> Result<Stage, Error> {
        let text: String = self.input.required("ResourceArn")?;
        let is_local = self.context.control.is_local(&self.context.call, &text);
        match Taggable::parse(&text).filter(|_| is_local) {
            Some(Taggable::Stage(api, name)) => Ok(Stage { is_rest: true, api, name }),
            Some(Taggable::ApiStage(api, name)) => Ok(Stage { is_rest: false, api, name }),
            _ => {
                let (api, name) = (ApiId::new("ID"), StageName::new("NAME"));
                Err(invalid(format!(
                    "Invalid ResourceArn '{text:.256}': Turnpike associates web ACLs only with its \
                     own stages. Expected {}, with /apis/ instead of /restapis/ for an HTTP or \
                     WebSocket API.",
                    Stage { is_rest: true, api, name }.arn(&self.region())
                )))
            }
        }
    }

    fn region(&self) -> String {
        self.context.control.region_for(&self.context.call)
    }

    /// An edit that requires the stage to exist, and the stage's association.
    fn association(&self, stage: &Stage) -> Result<(Edit, Option<Stored<Association>>), Error> {
        let missing = || not_found(&format!("The stage {}", stage.arn(&self.region())));
        self.catalog.read(|documents| {
            let edit = stage.require(documents).ok_or_else(missing)?;
            Ok((edit, documents.get(&stage.association_key())?))
        })
    }

    /// Replaces the stage's web ACL, if it has one.
    pub(super) async fn associate(&self) -> Output {
        let (stage, arn) = (self.stage()?, self.input.required::<String>("WebACLArn")?);
        let nodes = self.nodes().await;
        self.change(|| {
            let (found, (edit, _)) = (self.find(Kind::WebAcl, &arn)?, self.association(&stage)?);
            // The web ACL may come from a backup, or from a node with another setting.
            self.check_enforced(&found.value, &self.report(&found.value)?.unenforced, &nodes)?;
            let (api, name) = (stage.api.clone(), stage.name.clone());
            let association = Association { api, stage: name, web_acl: arn.clone() };
            let edit = edit.rely_on(&key(&found.value), &found);
            Ok((edit.put(&stage.association_key(), &association), json!({})))
        })
        .await
    }

    /// Succeeds for a stage without a web ACL, as at AWS.
    pub(super) async fn disassociate(&self) -> Output {
        let stage = self.stage()?;
        self.change(|| {
            let (edit, found) = self.association(&stage)?;
            let Some(found) = found else { return Ok((edit, json!({}))) };
            self.need(&found.value.web_acl)?.check(&self.context.caller)?;
            Ok((edit.delete(&stage.association_key(), &found), json!({})))
        })
        .await
    }

    pub(super) fn get_web_acl_for_resource(&self) -> Output {
        let (_, Some(found)) = self.association(&self.stage()?)? else { return Ok(json!({})) };
        self.need(&found.value.web_acl)?.check(&self.context.caller)?;
        let web_acl = documents::by_arn(self.catalog, &found.value.web_acl)?;
        web_acl.map_or(Ok(json!({})), |found| self.show(&found.value))
    }

    /// As at AWS, the default type is `APPLICATION_LOAD_BALANCER`, of which none is associated.
    pub(super) fn list_resources_for_web_acl(&self) -> Output {
        let arn = self.find(Kind::WebAcl, &self.input.required::<String>("WebACLArn")?)?.value.arn;
        let is_wanted =
            self.input.get::<String>("ResourceType")?.is_some_and(|it| it == "API_GATEWAY");
        let own =
            self.catalog.read(all)?.into_iter().filter(|(it, _)| is_wanted && it.web_acl == arn);
        let region = self.region();
        let arns: Value = own.filter_map(|(_, stage)| Some(stage?.arn(&region))).collect();
        Ok(json!({"ResourceArns": arns}))
    }

    /// Returns the edit that makes a web ACL's deletion conditional on having no stages.
    pub(super) fn release_associations(&self, web_acl: &Resource) -> Result<Edit, Error> {
        let (mut edit, found) = self.catalog.read(|documents| {
            (Edit::new().unchanged(documents, &keys::waf_associations()), all(documents))
        });
        for (association, stage) in found?.iter().filter(|(it, _)| it.web_acl == web_acl.arn) {
            if let Some(stage) = stage {
                return Err(in_use(format!(
                    "The web ACL {} is associated with the stage {}. Disassociate it first.",
                    web_acl.name,
                    stage.arn(&self.region())
                )));
            }
            edit = edit.discard(&keys::waf_association(&association.api, &association.stage));
        }
        Ok(edit)
    }
}
