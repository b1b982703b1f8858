//! The roles of functions, integrations and authorizers, with their policies.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::{Value, json};

use super::iam::{self, call, document, list};
use crate::item::Item;
use crate::members::{Members, without};
use crate::report::Level;
use crate::run::Run;
use crate::side::{Side, found};
use turnpike_model::json::{items, members, take, text};

pub(super) const KIND: &str = "IAM role";
const TRUST: &str = "AssumeRolePolicyDocument";
const BOUNDARY: &str = "PermissionsBoundary";
// botocore: iam Role
const ROLE: Members = Members {
    moved: "Path RoleName AssumeRolePolicyDocument Description MaxSessionDuration \
            PermissionsBoundary Tags",
    computed: "RoleId Arn CreateDate RoleLastUsed MaxSigninSessionDuration SourceRoleTemplate",
};

/// The roles and managed policies that this run has handled, with whether the cluster has them.
#[derive(Default)]
pub(super) struct Roles(BTreeMap<String, bool>);

impl Roles {
    /// Copies a role once. The result is `false` if it exists at the source and did not move.
    pub(super) async fn copy(&mut self, run: &Run<'_>, arn: &str) -> Result<bool> {
        if let Some(known) = self.0.get(arn) {
            return Ok(*known);
        }
        let has_moved = self.copy_role(run, arn).await?;
        self.0.insert(arn.to_owned(), has_moved);
        Ok(has_moved)
    }

    async fn copy_role(&mut self, run: &Run<'_>, arn: &str) -> Result<bool> {
        let name = arn.rsplit('/').next().unwrap_or_default();
        let about = Item::about(KIND, name, "");
        let both = async {
            let source =
                if iam::is_own(run, arn) { found(read(run.source, name).await)? } else { None };
            Ok((source, found(read(run.target, name).await)?))
        };
        let Some((source, target)) = run.read(&about, both.await)? else { return Ok(false) };
        let Some(mut source) = source else {
            let advice = "Create the role in the cluster if its users call the cluster's services.";
            about.report(Level::Warning, "The source's account does not have this role.", advice);
            run.add_findings(&about);
            return Ok(true);
        };
        let mut policies = items(&source["Attached"]).to_vec();
        policies.extend(source.get(BOUNDARY).cloned());
        for policy in policies.iter().map(text) {
            if !self.copy_policy(run, &about, policy).await? {
                let message =
                    format!("The role did not move, because its policy {policy} did not.");
                about.report(Level::Error, message, "See the finding about the policy.");
                run.count(KIND, |counts| &mut counts.failed);
                run.add_findings(&about);
                return Ok(false);
            }
        }
        rename(run, &mut source);
        if text(&source[TRUST]).to_lowercase().contains("aws:sourcearn") {
            let message =
                "The trust policy tests aws:SourceArn, which the cluster's services do not set.";
            about.report(
                Level::Warning,
                message,
                "Use aws:SourceAccount instead, or they can't assume the role.",
            );
        }
        run.add_findings(&about);
        let item = Item::new(KIND, name, "", source, target);
        run.sync(&item, async || write(run, &item).await).await
    }

    async fn copy_policy(&mut self, run: &Run<'_>, role: &Item, arn: &str) -> Result<bool> {
        if !iam::is_own(run, arn) {
            let input = json!({"PolicyArn": iam::renamed(run, arn)});
            let policy = role.check("A policy", call(run.target, "GetPolicy", input).await)?;
            // The cluster describes only the policies whose documents it lacks.
            if policy.is_some_and(|it| it["Policy"]["Description"].is_string()) {
                let message = format!("The policy {arn} allows nothing in the cluster.");
                role.report(
                    Level::Warning,
                    message,
                    "Add a policy if the role needs it for the cluster's own services.",
                );
            }
            return Ok(true);
        }
        if !self.0.contains_key(arn) {
            self.0.insert(arn.to_owned(), iam::copy_policy(run, arn).await?);
        }
        Ok(self.0.get(arn) == Some(&true))
    }
}

async fn read(side: &Side, name: &str) -> Result<Value> {
    let named = json!({"RoleName": name});
    let mut role = ROLE.known(take(&mut call(side, "GetRole", named.clone()).await?, "Role"));
    role[TRUST] = document(&role[TRUST]);
    if let Some(boundary) = role.get_mut(BOUNDARY) {
        *boundary = take(boundary, "PermissionsBoundaryArn");
    }
    iam::map_tags(&mut role);
    for policy in list(side, "ListRolePolicies", named.clone(), "PolicyNames").await? {
        let found =
            call(side, "GetRolePolicy", json!({"RoleName": name, "PolicyName": policy})).await?;
        role["Inline"][text(&policy)] = document(&found["PolicyDocument"]);
    }
    let attached = list(side, "ListAttachedRolePolicies", named, "AttachedPolicies").await?;
    let mut attached: Vec<_> = attached.iter().map(|it| text(&it["PolicyArn"])).collect();
    attached.sort_unstable();
    role["Attached"] = attached.into();
    Ok(role)
}

fn rename(run: &Run<'_>, role: &mut Value) {
    role.get_mut("Inline").into_iter().for_each(|policies| run.renames.apply(policies));
    let renamed = |arn: &Value| Value::from(iam::renamed(run, text(arn)));
    role["Attached"] = items(&role["Attached"]).iter().map(renamed).collect();
    role.get_mut(BOUNDARY).into_iter().for_each(|arn| *arn = renamed(arn));
    let root = format!("arn:{}:iam::{}:root", run.from.partition, run.from.id);
    let trust = text(&role[TRUST]).replace(&root, &iam::renamed(run, &root));
    role[TRUST] =
        trust.replace(&format!("\"{}\"", run.from.id), &format!("\"{}\"", run.to.id)).into();
}

async fn write(run: &Run<'_>, item: &Item) -> Result<Value> {
    let (wanted, none) = (&item.source, Value::Null);
    let present = item.target.as_ref().unwrap_or(&none);
    let mut calls = Vec::new();
    if present.is_null() {
        call(run.target, "CreateRole", without(wanted, &["Inline", "Attached", "Tags"])).await?;
    } else {
        let (description, duration) = (text(&wanted["Description"]), &wanted["MaxSessionDuration"]);
        calls.push((
            "UpdateRole",
            json!({"Description": description, "MaxSessionDuration": duration}),
        ));
        calls.push(("UpdateAssumeRolePolicy", json!({"PolicyDocument": wanted[TRUST]})));
        match (wanted.get(BOUNDARY), present.get(BOUNDARY)) {
            (Some(arn), _) => calls.push(("PutRolePermissionsBoundary", json!({BOUNDARY: arn}))),
            (None, Some(_)) => calls.push(("DeleteRolePermissionsBoundary", json!({}))),
            (None, None) => {}
        }
    }
    for (name, _) in
        members(&present["Inline"]).filter(|(name, _)| wanted["Inline"].get(name).is_none())
    {
        calls.push(("DeleteRolePolicy", json!({"PolicyName": name})));
    }
    for (name, policy) in
        members(&wanted["Inline"]).filter(|(name, it)| present["Inline"][name] != **it)
    {
        calls.push(("PutRolePolicy", json!({"PolicyName": name, "PolicyDocument": policy})));
    }
    for (action, one, other) in
        [("DetachRolePolicy", present, wanted), ("AttachRolePolicy", wanted, present)]
    {
        let only =
            items(&one["Attached"]).iter().filter(|it| !items(&other["Attached"]).contains(it));
        calls.extend(only.map(|arn| (action, json!({"PolicyArn": arn}))));
    }
    for (action, mut input) in calls {
        input["RoleName"] = item.id.as_str().into();
        item.check("A part of the role", call(run.target, action, input).await)?;
    }
    item.check("A tag", iam::copy_tags(run, item, "Role", &json!({"RoleName": item.id})).await)?;
    read(run.target, &item.id).await
}
