//! Roles of services (docs/internals/aws/identities.md#service-linked-roles). Nothing here uses them:
//! they are there because configurations create them.

use serde_json::json;
use uuid::Uuid;

use super::entities::Entity;
use super::{Target, errors, limits};
use turnpike_catalog::keys;
use turnpike_control::wire::Members;
use turnpike_control::wire::query::{Form, Output};
use turnpike_iam::new_id;
use turnpike_model::iam::Role;
use turnpike_model::text::capitalized;

/// Where all of them are.
pub(super) const PATH: &str = "/aws-service-role/";

/// Services whose roles are not called as they are.
const NAMES: &[(&str, &str)] = &[
    ("ops.apigateway.amazonaws.com", "APIGateway"),
    ("lambda.amazonaws.com", "Lambda"),
    ("replicator.lambda.amazonaws.com", "LambdaReplicator"),
];

/// The role that a call asks for.
pub(super) fn role(form: &Form) -> Role {
    let service = form.text("AWSServiceName");
    let known = NAMES.iter().find(|(known, _)| *known == service).map(|(_, name)| *name);
    let suffix = form.get("CustomSuffix").filter(|suffix| !suffix.is_empty());
    let name = match known {
        Some(name) => name.to_owned(),
        None => capitalized(service.split('.').next().unwrap_or_default()),
    };
    let trust = json!({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"Service": [service]}, "Action": ["sts:AssumeRole"]},
    ]});
    Role {
        name: format!(
            "AWSServiceRoleFor{name}{}",
            suffix.map(|suffix| format!("_{suffix}")).unwrap_or_default()
        ),
        path: format!("{PATH}{service}/"),
        description: form.get("Description").map(str::to_owned),
        trust: trust.to_string(),
        max_session: limits::SESSION,
        ..Role::default()
    }
}

impl Target<'_> {
    pub(super) async fn create_service_linked_role(&self) -> Output {
        let role = Role { id: new_id("AROA"), created: self.now(), ..role(self.form) };
        self.change_alone(|documents| {
            if documents.exists(&keys::role(&role.name)) {
                return Err(errors::invalid(format!(
                    "Service role name {} has been taken in this account, please try a different suffix.",
                    role.name
                )));
            }
            self.create(documents, &role, limits::ROLES, "RolesPerAccount")
        })
        .await?;
        Ok(Some(Members::new().set("Role", self.show_role(&role, &role.trust))))
    }

    /// AWS deletes them in the background, and tells how it went by a task's ID.
    pub(super) async fn delete_service_linked_role(&self) -> Output {
        let task = self
            .change(|documents| {
                let found = Role::named(self, documents)?;
                let role = &found.value;
                if !role.path.starts_with(PATH) {
                    return Err(errors::no_such("service-linked role", &role.name));
                }
                let task = format!("task{}{}/{}", role.path, role.name, Uuid::new_v4());
                let record = self.control.iam.record_deletion(role);
                Ok((record.delete(&keys::role(&role.name), &found), task))
            })
            .await?;
        Ok(Some(Members::new().set("DeletionTaskId", task)))
    }

    /// Who has a task's ID has it because the role is deleted.
    pub(super) fn get_service_linked_role_deletion_status(&self) -> Output {
        if !self.text("DeletionTaskId").starts_with("task/") {
            return Err(errors::missing("The deletion task does not exist."));
        }
        Ok(Some(Members::new().set("Status", "SUCCEEDED")))
    }
}
