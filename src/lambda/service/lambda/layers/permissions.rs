//! The policies of layer versions: AddLayerVersionPermission, GetLayerVersionPolicy and
//! RemoveLayerVersionPermission.
//!
//! A policy shares a layer with other accounts. A cluster has one account, so the policy is stored
//! for deploy tools and grants nothing.

use serde_json::Value;

use super::super::permissions::{add_statement, check_size, remove_statement};
use super::super::{Target, errors, revisions};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_functions::policy;
use turnpike_model::function::{Policy, Statement};
use turnpike_model::layer::LayerVersion;

impl Target<'_> {
    /// Responds with the statement as a JSON string.
    pub(in crate::lambda) async fn add_layer_version_permission(
        &self,
        text: &str,
        number: &str,
    ) -> Result<Answer, Error> {
        let statement = self.layer_statement()?;
        let add = |policy: &mut Policy| add_statement(policy, &statement);
        let (arn, policy) = self.change_layer_policy(text, number, add).await?;
        let shown = policy::shown(&statement, &arn).to_string();
        let members = Members::new().set("Statement", shown).set("RevisionId", policy.revision_id);
        Ok(Answer::json(201, members))
    }

    /// Responds with 404 if the policy has no statement.
    pub(in crate::lambda) fn get_layer_version_policy(
        &self,
        text: &str,
        number: &str,
    ) -> Result<Answer, Error> {
        let version = self.find_shared(text, number)?.1.value;
        if version.policy.statements.is_empty() {
            return Err(errors::no_policy());
        }
        let document: Value = policy::document(&version.policy, &version.content.arn);
        let members = Members::new().set("Policy", document.to_string());
        Ok(Answer::json(200, members.set("RevisionId", version.policy.revision_id)))
    }

    /// Responds with 404 if the policy has no such statement.
    pub(in crate::lambda) async fn remove_layer_version_permission(
        &self,
        text: &str,
        number: &str,
        sid: &str,
    ) -> Result<Answer, Error> {
        self.change_layer_policy(text, number, |policy| remove_statement(policy, sid)).await?;
        Ok(Answer::empty(204))
    }

    /// Finds a version with its layer's name. Unlike other operations, these name a missing version.
    fn find_shared(
        &self,
        text: &str,
        number: &str,
    ) -> Result<(String, Stored<LayerVersion>), Error> {
        let unknown =
            format!("Layer version {}:{number} does not exist.", self.named_layer(text)?.arn);
        let found = self.control.catalog.read(|documents| self.find_layer(documents, text, number));
        found.map_err(errors::missing_as(&unknown))
    }

    /// Commits a change of the statements, and returns the version's ARN and its new policy.
    async fn change_layer_policy(
        &self,
        text: &str,
        number: &str,
        change: impl FnOnce(&mut Policy) -> Result<(), Error>,
    ) -> Result<(String, Policy), Error> {
        let (name, found) = self.find_shared(text, number)?;
        let mut version = found.value.clone();
        let given = self.call.parameter("RevisionId");
        revisions::check(given, &[version.policy.revision_id.as_str()], "GetLayerPolicy")?;
        change(&mut version.policy)?;
        version.policy.revision_id = revisions::new();
        check_size(&version.policy, &version.content.arn)?;
        let key = keys::layer_version(&name, version.number);
        self.commit(Edit::new().update(&key, &found, &version)).await?;
        Ok((version.content.arn, version.policy))
    }

    fn layer_statement(&self) -> Result<Statement, Error> {
        let text = |name: &str| Ok::<_, Error>(self.body.text(name)?.unwrap_or_default());
        let (sid, action, principal) = (text("StatementId")?, text("Action")?, text("Principal")?);
        let organization = self.body.non_empty("OrganizationId")?;
        Ok(Statement { sid, principal, action, organization, ..Statement::default() })
    }
}
