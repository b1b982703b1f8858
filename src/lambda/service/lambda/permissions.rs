//! Who may call a function: AddPermission, GetPolicy, RemovePermission.

use super::{Target, errors, revisions};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_functions::policy::{self, principal_of};
use turnpike_functions::{INVOKE_URL, Reference};
use turnpike_model::function::{Alias, LATEST, Policy, Statement, Version};
use turnpike_model::id::ApiId;

/// Maximum size of a function's policy, in bytes: AWS's 20 KB.
const MAX_POLICY: usize = 20_480;
/// The endings of service principals.
const SERVICE_DOMAINS: &[&str] =
    &[".amazonaws.com", ".amazonaws.com.cn", ".amazon.com", ".aws.internal"];

impl Target<'_> {
    /// Each alias and each version has a policy of its own; `$LATEST` can't have one. The answer
    /// has the statement as a text of JSON.
    pub(super) async fn add_permission(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        if named.qualifier.as_deref() == Some(LATEST) {
            return Err(errors::invalid(
                "We currently do not support adding policies for $LATEST.",
            ));
        }
        let mut statement = self.statement()?;
        self.correct_source_region(&mut statement)?;
        let key = keys::function_policy(&named.name, named.qualifier.as_deref());
        let (found, revision, edit) = self.begin_change(&named, self.body.text("RevisionId")?)?;
        let mut policy = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        add_statement(&mut policy, &statement)?;
        let resource = self.arn(&named.name, named.qualifier.as_deref());
        let shown = policy::shown(&statement, &resource).to_string();
        self.warn_of_unreachable_source(&resource, &statement);
        policy.revision_id = revision;
        check_size(&policy, &resource)?;
        let edit = edit.upsert(&key, found.as_ref(), &policy);
        self.commit(edit).await?;
        Ok(Answer::json(201, Members::new().set("Statement", shown)))
    }

    /// Completes a permission that names one of the cluster's APIs by the caller's region, although the
    /// API has the cluster's. It would otherwise never apply.
    fn correct_source_region(&self, statement: &mut Statement) -> Result<(), Error> {
        let parts: Vec<_> =
            statement.source_arn.iter().flat_map(|it| it.split([':', '/'])).collect();
        let ["arn", _, "execute-api", region, _, api, ..] = parts[..] else { return Ok(()) };
        let (catalog, api) = (&self.control.catalog, ApiId::new(api));
        let rest = catalog.get(&keys::rest_api(&api))?.map(|found| found.value.region);
        let home = rest.or(catalog.get(&keys::api(&api))?.map(|found| found.value.region));
        if home != Some(None)
            || self.control.serves_region(region)
            || region != self.control.region_of(self.call)
        {
            return Ok(());
        }
        let own = &self.control.settings.region;
        self.control.warn(format!(
            "SourceArn names the API in {region}, but this cluster creates everything in {own}. \
             The permission applies anyway. For resources in {region}, start every node with \
             --follow-regions."
        ));
        statement.actual_source = statement
            .source_arn
            .as_ref()
            .map(|it| it.replacen(&format!(":{region}:"), &format!(":{own}:"), 1));
        Ok(())
    }

    /// 404 if nothing was ever permitted; there is no empty policy.
    pub(super) fn get_policy(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let key = keys::function_policy(&named.name, named.qualifier.as_deref());
        let found = self.control.catalog.get(&key)?;
        let policy = found.ok_or_else(errors::no_resource)?.value;
        let resource = self.arn(&named.name, named.qualifier.as_deref());
        let document = policy::document(&policy, &resource).to_string();
        Ok(Answer::json(
            200,
            Members::new().set("Policy", document).set("RevisionId", policy.revision_id),
        ))
    }

    /// Removes the policy with its last statement.
    pub(super) async fn remove_permission(&self, text: &str, sid: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let unknown = format!("No policy found for: {}", self.arn(&named.name, None));
        let function = self.stored(&named.name);
        function.map_err(errors::missing_as(&unknown))?;
        let (found, revision, edit) =
            self.begin_change(&named, self.call.parameter("RevisionId"))?;
        let found = found.ok_or_else(errors::no_policy)?;
        let mut policy = found.value.clone();
        remove_statement(&mut policy, sid)?;
        policy.revision_id = revision;
        let key = keys::function_policy(&named.name, named.qualifier.as_deref());
        let edit = match policy.statements.is_empty() {
            true => edit.delete(&key, &found),
            false => edit.update(&key, &found, &policy),
        };
        self.commit(edit).await?;
        Ok(Answer::empty(204))
    }

    /// Starts a change of a policy. The caller may give the revision ID of the policy or of its
    /// owner. Returns the policy, the next revision ID, and an edit that gives the owner that ID.
    fn begin_change(
        &self,
        named: &Reference,
        given: Option<String>,
    ) -> Result<(Option<Stored<Policy>>, String, Edit), Error> {
        let (key, next) =
            (keys::function_policy(&named.name, named.qualifier.as_deref()), revisions::new());
        let (found, (owners, edit)) = self.control.catalog.read(|documents| {
            Ok::<_, Error>((documents.get(&key)?, self.renew_owner(documents, named, &next)?))
        })?;
        let own = found.as_ref().map_or(owners.as_str(), |it| it.value.revision_id.as_str());
        revisions::check(given, &[own, owners.as_str()], "GetPolicy")?;
        Ok((found, next, edit))
    }

    /// The revision ID of a function, version or alias, and an edit that replaces it with `next`.
    fn renew_owner(
        &self,
        documents: &Documents<'_>,
        Reference { name, qualifier }: &Reference,
        next: &str,
    ) -> Result<(String, Edit), Error> {
        let function = self.find(documents, name)?;
        let Some(qualifier) = qualifier.as_deref().filter(|qualifier| *qualifier != LATEST) else {
            let mut renewed = function.value.clone();
            renewed.latest.renewed_id = Some(next.to_owned());
            let edit = Edit::new().update(&keys::function(name), &function, &renewed);
            return Ok((function.value.latest.revision().to_owned(), edit));
        };
        let arn = self.arn(name, Some(qualifier));
        if let Ok(number) = qualifier.parse() {
            let key = keys::function_version(name, number);
            let found = documents.get(&key)?.ok_or_else(|| errors::no_function(&arn))?;
            let renewed = Version { renewed_id: Some(next.to_owned()), ..found.value.clone() };
            return Ok((
                found.value.revision().to_owned(),
                Edit::new().update(&key, &found, &renewed),
            ));
        }
        let key = keys::function_alias(name, qualifier);
        let found = documents.get(&key)?.ok_or_else(|| errors::no_alias(&arn))?;
        let renewed = Alias { revision_id: next.to_owned(), ..found.value.clone() };
        Ok((found.value.revision_id.clone(), Edit::new().update(&key, &found, &renewed)))
    }

    /// An edit that relies on what a qualifier names being there.
    pub(super) fn relying_on(
        &self,
        documents: &Documents<'_>,
        named: &Reference,
    ) -> Result<Edit, Error> {
        self.find(documents, &named.name)?;
        let edit = Edit::new().require(&keys::function(&named.name));
        let Some(qualifier) = named.qualifier.as_deref().filter(|qualifier| *qualifier != LATEST)
        else {
            return Ok(edit);
        };
        let unknown = || errors::no_function(&self.arn(&named.name, Some(qualifier)));
        match qualifier.parse() {
            Ok(number) => {
                let key = keys::function_version(&named.name, number);
                if documents.exists(&key) { Ok(edit.require(&key)) } else { Err(unknown()) }
            }
            Err(_) => {
                let key = keys::function_alias(&named.name, qualifier);
                if documents.exists(&key) { Ok(edit.require(&key)) } else { Err(unknown()) }
            }
        }
    }

    /// The statement that a call gives.
    fn statement(&self) -> Result<Statement, Error> {
        let text = |name: &str| Ok::<_, Error>(self.body.text(name)?.unwrap_or_default());
        let statement = Statement {
            sid: text("StatementId")?,
            principal: text("Principal")?,
            action: text("Action")?,
            source_arn: self.body.text("SourceArn")?,
            source_account: self.body.text("SourceAccount")?,
            event_source_token: self.body.text("EventSourceToken")?,
            organization: self.body.text("PrincipalOrgID")?,
            url_authorization: self.body.text("FunctionUrlAuthType")?,
            actual_source: None,
            invoked_via_url: self.body.boolean("InvokedViaFunctionUrl")?.unwrap_or_default(),
        };
        if statement.url_authorization.is_some() && statement.action != INVOKE_URL {
            return Err(errors::invalid(format!(
                "FunctionUrlAuthType is only supported for {INVOKE_URL} action"
            )));
        }
        let is_of_aws = || SERVICE_DOMAINS.iter().any(|it| statement.principal.ends_with(it));
        let invalid = || {
            errors::invalid(
                "The provided principal was invalid. Please check the principal and try again.",
            )
        };
        let principal = principal_of(&statement.principal).ok_or_else(invalid)?;
        if principal.get("Service").is_some() && !is_of_aws() {
            self.context.tolerate("a service principal outside AWS's domains", invalid)?;
        }
        Ok(statement)
    }
}

/// Adds a statement to the policy of a function or a layer version, unless its ID is taken.
pub(super) fn add_statement(policy: &mut Policy, statement: &Statement) -> Result<(), Error> {
    if policy.statements.iter().any(|known| known.sid == statement.sid) {
        return Err(errors::conflict(format!(
            "The statement id ({}) provided already exists. Please provide a new statement id, or \
             remove the existing statement.",
            statement.sid
        )));
    }
    policy.statements.push(statement.clone());
    Ok(())
}

/// Removes a statement, which must exist.
pub(super) fn remove_statement(policy: &mut Policy, sid: &str) -> Result<(), Error> {
    let missing = || errors::not_found(format!("Statement {sid} is not found in resource policy."));
    let at = policy.statements.iter().position(|it| it.sid == sid).ok_or_else(missing)?;
    policy.statements.remove(at);
    Ok(())
}

/// Rejects a policy whose document for `resource` is too long.
pub(super) fn check_size(policy: &Policy, resource: &str) -> Result<(), Error> {
    let size = policy::document(policy, resource).to_string().len();
    if size > MAX_POLICY {
        return Err(errors::policy_too_long(size, MAX_POLICY));
    }
    Ok(())
}
