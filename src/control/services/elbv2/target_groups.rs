//! Target groups: creation, description, health check settings, attributes and deletion.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::attributes::Table;
use super::documents::{new_id, not_found};
use super::input::{Parameters, invalid, missing, unsupported};
use super::{Output, Target, health_checks, limits, tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::balancer::{
    Algorithm, ProtocolVersion, ResourceKind, Stickiness, TargetGroup, TargetTrust, TargetType,
    attribute,
};
use turnpike_model::rest::Strings;
use turnpike_model::text::is_alphanumeric_or;

impl Target<'_> {
    /// The ARN of the target group that the call creates.
    pub(super) fn group_arn(&self, id: &str) -> Result<String, Error> {
        Ok(self.context.arn(&format!("targetgroup/{}/{id}", self.form.name()?)))
    }

    /// A repeated call with the same settings returns the existing group.
    pub(super) async fn create_target_group(&self) -> Output {
        let new = self.read_group()?;
        self.check_pool_settings()?;
        if new.trust(&tags::changes(self.form)?.added) == TargetTrust::Verified {
            self.require_verification().await?;
        }
        let key = keys::target_group(&new.name);
        self.change(|| {
            let Some(old) = self.catalog.get(&key)?.map(|found| found.value) else {
                // The pools of services have limits of their own.
                let all = self.catalog.pick_all(&keys::target_groups());
                limits::GROUPS
                    .check(all.iter().filter(|it| !it.mentions("\"owner\":{")).count() + 1)?;
                return Ok((self.tag_new(&new.arn)?.create(&key, &new), self.show_one(&new)?));
            };
            let TargetGroup { arn, targets, attributes, verifies_by_default, .. } = old.clone();
            if old == (TargetGroup { arn, targets, attributes, verifies_by_default, ..new })
                && self.has_given_tags(&old.arn)?
            {
                return Ok((Edit::new(), self.show_one(&old)?));
            }
            let message =
                format!("A target group named '{}' exists with different settings.", old.name);
            Err(told("DuplicateTargetGroupName", message))
        })
        .await
    }

    fn read_group(&self) -> Result<TargetGroup, Error> {
        let form = self.form;
        if let kind @ ("lambda" | "alb") = form.text("TargetType") {
            return Err(unsupported(format!("targets of type {kind}"), "Use the type ip."));
        }
        let protocol = form.protocol()?.ok_or_else(|| missing("Protocol"))?;
        let version = form.given("ProtocolVersion").unwrap_or("HTTP1");
        let protocol_version = ProtocolVersion::parse(&version.to_ascii_uppercase())
            .filter(|it| it.is_default() || protocol.is_http())
            .ok_or_else(|| {
                invalid(
                    "ProtocolVersion",
                    version,
                    "expected HTTP1, or HTTP2 or GRPC in an HTTP or HTTPS group",
                )
            })?;
        let target_type = form.choice("TargetType", TargetType::NAMES)?.and_then(TargetType::parse);
        let address_type = form.choice("IpAddressType", &["ipv4", "ipv6"])?;
        Ok(TargetGroup {
            arn: self.group_arn(&new_id())?,
            name: form.name()?.to_owned(),
            protocol,
            protocol_version,
            port: form.port("Port")?.ok_or_else(|| missing("Port"))?,
            health_check: health_checks::read(form, protocol, protocol_version)?,
            targets: Vec::new(),
            attributes: Strings::new(),
            target_type: target_type.unwrap_or(TargetType::Instance),
            vpc_id: form.bounded("VpcId", limits::TEXT)?,
            ip_address_type: address_type.unwrap_or("ipv4").to_owned(),
            verifies_by_default: false,
            owner: None,
        })
    }

    pub(super) fn describe_target_groups(&self) -> Output {
        self.form.exclusive(&["LoadBalancerArn", "TargetGroupArns", "Names"])?;
        let mut names = BTreeSet::new();
        let balancer =
            self.form.given("LoadBalancerArn").map(|arn| self.balancer(arn)).transpose()?;
        let mut arns =
            BTreeSet::from_iter(self.form.strings("TargetGroupArns", limits::RESOURCES)?);
        arns.extend(balancer.iter().flat_map(|it| it.value.group_arns()).map(str::to_owned));
        for arn in arns {
            names.insert(self.group(&arn)?.value.name.to_ascii_lowercase());
        }
        for name in self.form.strings("Names", limits::RESOURCES)? {
            if !self.catalog.read(|documents| documents.exists(&keys::target_group(&name))) {
                return Err(not_found(ResourceKind::TargetGroup, &name));
            }
            names.insert(name.to_ascii_lowercase());
        }
        let mut all = self.catalog.pick_all(&keys::target_groups());
        if balancer.is_some() || !names.is_empty() {
            all.retain(|encoded| names.contains(encoded.name()));
        }
        let (page, marker) =
            self.page(all.into_iter().map(|it| (it.name().to_owned(), it)).collect())?;
        // With a single group, only the load balancers that mention it are decoded.
        let only = page.first().filter(|_| page.len() == 1).map(|it| it.read()).transpose()?;
        let users = self.users(only.as_ref().map_or("", |group| &group.arn))?;
        let shown = page.iter().map(|encoded| Ok(show(&encoded.read()?, &users)));
        Ok(json!({"TargetGroups": shown.collect::<Output>()?, "NextMarker": marker}))
    }

    pub(super) async fn modify_target_group(&self) -> Output {
        self.change_group(|group| {
            health_checks::apply(self.form, &mut group.health_check)?;
            self.show_one(group)
        })
        .await
    }

    /// As at AWS, a missing group is not an error.
    pub(super) async fn delete_target_group(&self) -> Output {
        self.change(|| {
            let arn = self.form.text("TargetGroupArn");
            let Some(found) = if_found(self.group(arn))? else {
                return Ok((Edit::new(), json!({})));
            };
            self.refuse_owned(&found.value)?;
            // Taken before the search, so that the commit fails if a listener starts using the group.
            let edit = self.catalog.read(|it| Edit::new().unchanged(it, &keys::load_balancers()));
            if let Some(user) = self.users(arn)?.get(arn).and_then(BTreeSet::first) {
                let message = format!(
                    "The target group '{}' is in use by a listener or a rule of {user}.",
                    found.value.name
                );
                return Err(told("ResourceInUse", message).in_use());
            }
            let edit = edit.delete(&keys::target_group(&found.value.name), &found);
            Ok((edit.and(tags::discard([arn.to_owned()])), json!({})))
        })
        .await
    }

    pub(super) fn describe_target_group_attributes(&self) -> Output {
        let group = self.group(self.form.text("TargetGroupArn"))?.value;
        Ok(Table::of_group(group.protocol).show(&group.attributes))
    }

    pub(super) async fn modify_target_group_attributes(&self) -> Output {
        self.change_group(|group| {
            let output =
                Table::of_group(group.protocol).modify(self.form, &mut group.attributes)?;
            if group.slow_start().is_some() && group.algorithm() != Algorithm::RoundRobin {
                let message = "Slow start requires the algorithm round_robin.";
                return Err(told("InvalidConfigurationRequest", message));
            }
            if let Some(Stickiness::Cookie { application: Some(name), .. }) = group.stickiness()
                && (name.is_empty()
                    || name.starts_with("AWSALB")
                    || !is_alphanumeric_or(&name, "!#$%&'*+-.^_`|~"))
            {
                let expected = "expected * or the name of a cookie that does not start with AWSALB";
                return Err(invalid(attribute::APP_COOKIE_NAME, &name, expected));
            }
            Ok(output)
        })
        .await
    }

    /// Changes the group in `TargetGroupArn`. Targets that have finished draining are removed
    /// first, so that a longer delay does not bring them back.
    pub(super) async fn change_group(
        &self,
        apply: impl FnOnce(&mut TargetGroup) -> Output,
    ) -> Output {
        self.change(|| {
            let found = self.group(self.form.text("TargetGroupArn"))?;
            let targets = found.value.targets_at(self.now()).cloned().collect();
            let mut changed = TargetGroup { targets, ..found.value.clone() };
            let output = apply(&mut changed)?;
            let edit = Edit::new().update(&keys::target_group(&changed.name), &found, &changed);
            Ok((edit.and(self.drain_in_service(&found.value, &changed)?), output))
        })
        .await
    }

    /// The users of target groups, among the load balancers that mention a string.
    pub(super) fn users(&self, mentioned: &str) -> Result<Users, Error> {
        let mut users = Users::new();
        for encoded in self
            .catalog
            .pick_all(&keys::load_balancers())
            .iter()
            .filter(|it| it.mentions(mentioned))
        {
            let balancer = encoded.read()?;
            for group in balancer.group_arns() {
                users.entry(group.to_owned()).or_default().insert(balancer.arn.clone());
            }
        }
        Ok(users)
    }

    fn show_one(&self, group: &TargetGroup) -> Output {
        Ok(json!({"TargetGroups": [show(group, &self.users(&group.arn)?)]}))
    }
}

/// The ARNs of the load balancers that forward to each target group, by the group's ARN.
type Users = BTreeMap<String, BTreeSet<String>>;

fn show(group: &TargetGroup, users: &Users) -> Value {
    let check = &group.health_check;
    let is_http = check.protocol.is_http();
    let matcher = match &check.grpc_codes {
        Some(codes) => json!({"GrpcCode": codes}),
        None => json!({"HttpCode": check.matcher}),
    };
    let port = check.port.map(|port| port.to_string());
    json!({
        "TargetGroupArn": group.arn,
        "TargetGroupName": group.name,
        "Protocol": group.protocol,
        "ProtocolVersion": group.protocol.is_http().then_some(group.protocol_version),
        "Port": group.port,
        "VpcId": group.vpc_id,
        "TargetType": group.target_type,
        "IpAddressType": group.ip_address_type,
        "LoadBalancerArns": Vec::from_iter(users.get(&group.arn).into_iter().flatten()),
        // AWS lacks this member.
        "ServiceApiId": group.owner.as_ref().map(|it| &it.api),
        "HealthCheckEnabled": true,
        "HealthCheckProtocol": check.protocol,
        "HealthCheckPort": port.as_deref().unwrap_or(health_checks::TRAFFIC_PORT),
        "HealthCheckPath": is_http.then_some(&check.path),
        "Matcher": is_http.then_some(matcher),
        "HealthCheckIntervalSeconds": check.interval_seconds,
        "HealthCheckTimeoutSeconds": check.timeout_seconds,
        "HealthyThresholdCount": check.healthy_threshold,
        "UnhealthyThresholdCount": check.unhealthy_threshold,
    })
}
