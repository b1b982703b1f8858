//! Load balancers: creation, description, network settings, attributes and deletion.

use serde_json::{Value, json};

use super::attributes::{DELETION_PROTECTION, Table};
use super::documents::{arns_of, new_id, not_found, save_balancer};
use super::input::{Parameters, invalid, missing, unsupported};
use super::{Output, Target, limits, tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::balancer::{
    BalancerType, LoadBalancer, Placement, ResourceKind, Subnet, dns_name,
};
use turnpike_model::rest::Strings;
use turnpike_observe::clock::rfc3339;

/// The scheme of a load balancer that is created without one.
pub(super) const DEFAULT_SCHEME: &str = "internet-facing";
/// A placeholder, because clients expect a hosted zone and there is none.
const HOSTED_ZONE: &str = "Z00000000000000";
const ADDRESS_TYPES: &[&str] = &["ipv4", "dualstack", "dualstack-without-public-ipv4"];
/// The parameters that are `on` or `off`.
const OPTIONS: [&str; 2] =
    ["EnablePrefixForIpv6SourceNat", "EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic"];
/// The members of a subnet mapping other than its ID.
const ADDRESSES: &str = "AllocationId PrivateIPv4Address IPv6Address";

impl Target<'_> {
    /// The ARN of the load balancer that the call creates.
    pub(super) fn balancer_arn(&self, id: &str) -> Result<String, Error> {
        let kind = if self.balancer_type()? == BalancerType::Network { "net" } else { "app" };
        Ok(self.context.arn(&format!("loadbalancer/{kind}/{}/{id}", self.form.name()?)))
    }

    fn balancer_type(&self) -> Result<BalancerType, Error> {
        if self.form.text("Type") == "gateway" {
            return Err(unsupported("gateway load balancers", "Use application or network."));
        }
        let kind = self.form.choice("Type", BalancerType::NAMES)?.and_then(BalancerType::parse);
        Ok(kind.unwrap_or(BalancerType::Application))
    }

    /// A repeated call with the same settings returns the existing load balancer.
    pub(super) async fn create_load_balancer(&self) -> Output {
        let name = self.form.name()?;
        if name.starts_with("internal-") {
            return Err(invalid("Name", name, "must not start with internal-"));
        }
        let scheme = self.form.choice("Scheme", &[DEFAULT_SCHEME, "internal"])?;
        let mut placement = Placement {
            scheme: scheme.unwrap_or(DEFAULT_SCHEME).to_owned(),
            ip_address_type: "ipv4".to_owned(),
            ..Placement::default()
        };
        place(self.form, &mut placement)?;
        let new = LoadBalancer {
            arn: self.balancer_arn(&new_id())?,
            name: name.to_owned(),
            dns_name: dns_name(name),
            kind: self.balancer_type()?,
            created: self.now(),
            listeners: Vec::new(),
            placement,
            attributes: Strings::new(),
        };
        let (key, output) = (keys::load_balancer(name), |it| json!({"LoadBalancers": [it]}));
        self.change(|| match self.catalog.get(&key)?.map(|found| found.value) {
            None => {
                limits::BALANCERS
                    .check(self.catalog.pick_all(&keys::load_balancers()).len() + 1)?;
                let edit = self.tag_new(&new.arn)?.create(&key, &new);
                Ok((edit, output(self.show_balancer(&new))))
            }
            Some(old)
                if (&old.name, old.kind, &old.placement)
                    == (&new.name, new.kind, &new.placement)
                    && self.has_given_tags(&old.arn)? =>
            {
                Ok((Edit::new(), output(self.show_balancer(&old))))
            }
            Some(old) => Err(told(
                "DuplicateLoadBalancerName",
                format!("A load balancer named '{}' exists with different settings.", old.name),
            )),
        })
        .await
    }

    pub(super) fn describe_load_balancers(&self) -> Output {
        self.form.exclusive(&["LoadBalancerArns", "Names"])?;
        let mut found = Vec::new();
        for arn in self.form.strings("LoadBalancerArns", limits::RESOURCES)? {
            found.push(self.balancer(&arn)?.value);
        }
        for name in self.form.strings("Names", limits::RESOURCES)? {
            let named = self.catalog.get(&keys::load_balancer(&name))?;
            found.push(named.ok_or_else(|| not_found(ResourceKind::LoadBalancer, &name))?.value);
        }
        let entry = |it: &LoadBalancer| (it.dns_name.clone(), self.show_balancer(it));
        let mut entries: Vec<_> = found.iter().map(entry).collect();
        if entries.is_empty() {
            for encoded in self.catalog.pick_all(&keys::load_balancers()) {
                entries.push(entry(&encoded.read()?));
            }
        }
        self.paged("LoadBalancers", entries)
    }

    /// Also deletes its listeners and rules. As at AWS, a missing load balancer is not an error.
    pub(super) async fn delete_load_balancer(&self) -> Output {
        self.change(|| {
            let Some(found) = if_found(self.balancer(self.form.text("LoadBalancerArn")))? else {
                return Ok((Edit::new(), json!({})));
            };
            let LoadBalancer { arn, name, listeners, attributes, .. } = &found.value;
            if attributes.get(DELETION_PROTECTION).is_some_and(|value| value == "true") {
                let message = format!(
                    "The load balancer '{name}' cannot be deleted because deletion protection is \
                     enabled. Set {DELETION_PROTECTION} to false first."
                );
                return Err(told("OperationNotPermitted", message));
            }
            let edit = tags::discard(listeners.iter().flat_map(arns_of).chain([arn.clone()]));
            Ok((edit.delete(&keys::load_balancer(name), &found), json!({})))
        })
        .await
    }

    /// `SetSubnets`, `SetSecurityGroups` and `SetIpAddressType`.
    pub(super) async fn set_placement(&self) -> Output {
        self.change_balancer(|balancer| {
            place(self.form, &mut balancer.placement)?;
            let shown = self.show_balancer(balancer);
            Ok(match self.context.operation() {
                "SetSubnets" => json!({
                    "AvailabilityZones": shown["AvailabilityZones"],
                    "IpAddressType": shown["IpAddressType"],
                    OPTIONS[0]: shown[OPTIONS[0]],
                }),
                "SetSecurityGroups" => json!({
                    "SecurityGroupIds": shown["SecurityGroups"],
                    OPTIONS[1]: shown[OPTIONS[1]],
                }),
                _ => json!({"IpAddressType": shown["IpAddressType"]}),
            })
        })
        .await
    }

    pub(super) fn describe_load_balancer_attributes(&self) -> Output {
        let balancer = self.balancer(self.form.text("LoadBalancerArn"))?.value;
        Ok(Table::of_balancer(balancer.kind).show(&balancer.attributes))
    }

    pub(super) async fn modify_load_balancer_attributes(&self) -> Output {
        self.change_balancer(|it| Table::of_balancer(it.kind).modify(self.form, &mut it.attributes))
            .await
    }

    /// No capacity is ever reserved.
    pub(super) fn describe_capacity_reservation(&self) -> Output {
        self.balancer(self.form.text("LoadBalancerArn"))?;
        Ok(json!({"CapacityReservationState": []}))
    }

    async fn change_balancer(&self, apply: impl FnOnce(&mut LoadBalancer) -> Output) -> Output {
        self.change(|| {
            let found = self.balancer(self.form.text("LoadBalancerArn"))?;
            let mut changed = found.value.clone();
            let output = apply(&mut changed)?;
            Ok((save_balancer(&found, &changed), output))
        })
        .await
    }

    fn show_balancer(&self, balancer: &LoadBalancer) -> Value {
        let (placement, region) = (&balancer.placement, &self.context.control.settings.region);
        let zone = |(subnet, letter): (&Subnet, char)| {
            json!({
                "SubnetId": subnet.id,
                "ZoneName": format!("{region}{letter}"),
                "LoadBalancerAddresses":
                    Vec::from_iter(Some(&subnet.addresses).filter(|it| !it.is_empty())),
            })
        };
        json!({
            "LoadBalancerArn": balancer.arn,
            "LoadBalancerName": balancer.name,
            "DNSName": balancer.dns_name,
            "CanonicalHostedZoneId": HOSTED_ZONE,
            "CreatedTime": rfc3339(balancer.created / 1000),
            "State": {"Code": "active"},
            "Type": balancer.kind,
            "Scheme": placement.scheme,
            "IpAddressType": placement.ip_address_type,
            "AvailabilityZones": placement.subnets.iter().zip('a'..='z').map(zone).collect::<Value>(),
            "SecurityGroups": placement.security_groups,
            OPTIONS[0]: placement.options.get(OPTIONS[0]),
            OPTIONS[1]: placement.options.get(OPTIONS[1]),
        })
    }
}

/// Applies the network settings that a call has.
fn place(form: &Form, placement: &mut Placement) -> Result<(), Error> {
    form.exclusive(&["Subnets", "SubnetMappings"])?;
    if form.has("Subnets") || form.has("SubnetMappings") {
        let plain = form.strings("Subnets", limits::NETWORK_IDS)?.into_iter();
        let plain = plain.map(|id| Ok(Subnet { id, addresses: Strings::new() }));
        let mappings = form.items("SubnetMappings", limits::NETWORK_IDS)?;
        placement.subnets = plain.chain(mappings.iter().map(subnet)).collect::<Result<_, _>>()?;
        // Both lists are sets: their order must not make a repeated creation differ.
        placement.subnets.sort_by(|a, b| a.id.cmp(&b.id));
    }
    if form.has("SecurityGroups") {
        placement.security_groups = form.strings("SecurityGroups", limits::NETWORK_IDS)?;
        placement.security_groups.sort();
    }
    if let Some(kind) = form.choice("IpAddressType", ADDRESS_TYPES)? {
        kind.clone_into(&mut placement.ip_address_type);
    }
    for name in OPTIONS {
        let value = form.choice(name, &["on", "off"])?;
        placement.options.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }
    Ok(())
}

fn subnet(mapping: &Form) -> Result<Subnet, Error> {
    mapping.allow_only(&format!("SubnetId {ADDRESSES}"))?;
    let id = mapping.bounded("SubnetId", limits::TEXT)?.ok_or_else(|| missing("SubnetId"))?;
    let mut addresses = Strings::new();
    for name in ADDRESSES.split(' ') {
        addresses.extend(mapping.bounded(name, limits::TEXT)?.map(|it| (name.to_owned(), it)));
    }
    Ok(Subnet { id, addresses })
}
