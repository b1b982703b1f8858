//! ARNs and host names of load balancers and their parts.

/// The suffix of every load balancer's host name. `.internal` is reserved for private use, so no
/// public name has it.
pub const DNS_SUFFIX: &str = ".elb.turnpike.internal";

/// Returns the host name of the load balancer with this name.
pub fn dns_name(name: &str) -> String {
    format!("{}{DNS_SUFFIX}", name.to_ascii_lowercase())
}

/// Returns the part of `host` before [`DNS_SUFFIX`], or `None` if it has another suffix. Case and a
/// trailing dot are ignored; `host` must not include a port.
pub fn name_in_host(host: &str) -> Option<&str> {
    let host = host.strip_suffix('.').unwrap_or(host);
    let (name, suffix) = host.split_at_checked(host.len().checked_sub(DNS_SUFFIX.len())?)?;
    suffix.eq_ignore_ascii_case(DNS_SUFFIX).then_some(name)
}

/// The kind of resource that an ARN identifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceKind {
    /// `loadbalancer/{type}/{name}/{id}`.
    LoadBalancer,
    /// `listener/{type}/{name}/{id}/{listener}`.
    Listener,
    /// `listener-rule/{type}/{name}/{id}/{listener}/{rule}`.
    Rule,
    /// `targetgroup/{name}/{id}`.
    TargetGroup,
}

/// The parts of an ARN that locate a resource's document. A name can be reused after a deletion,
/// so compare the whole ARN with the one in the document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceName<'a> {
    /// The kind of resource.
    pub kind: ResourceKind,
    /// The name of the target group, or of the load balancer that the resource belongs to.
    pub name: &'a str,
}

impl<'a> ResourceName<'a> {
    /// Parses an ARN of Elastic Load Balancing in any region and account.
    pub fn parse(arn: &'a str) -> Option<Self> {
        if crate::arn::service(arn) != Some("elasticloadbalancing") {
            return None;
        }
        let parts: Vec<&str> = arn.splitn(6, ':').nth(5)?.splitn(7, '/').collect();
        let (kind, name) = match parts[..] {
            _ if parts.contains(&"") => return None,
            ["loadbalancer", _, name, _] => (ResourceKind::LoadBalancer, name),
            ["listener", _, name, _, _] => (ResourceKind::Listener, name),
            ["listener-rule", _, name, _, _, _] => (ResourceKind::Rule, name),
            ["targetgroup", name, _] => (ResourceKind::TargetGroup, name),
            _ => return None,
        };
        Some(Self { kind, name })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_under_the_suffix_name_a_load_balancer() {
        for (host, expected) in [
            (dns_name("Shop").as_str(), Some("shop")),
            ("Shop.ELB.turnpike.internal.", Some("Shop")),
            ("shop.elb.turnpike.internal.example.com", None),
            ("elb.turnpike.internal", None),
            ("ééééééééééééé.", None),
        ] {
            assert_eq!(name_in_host(host), expected, "{host}");
        }
    }

    #[test]
    fn arns_locate_their_documents() {
        for (resource, expected) in [
            ("loadbalancer/app/a/1", Some(ResourceKind::LoadBalancer)),
            ("listener/net/a/1/2", Some(ResourceKind::Listener)),
            ("listener-rule/app/a/1/2/3", Some(ResourceKind::Rule)),
            ("targetgroup/a/1", Some(ResourceKind::TargetGroup)),
            ("loadbalancer/a", None),
            ("targetgroup//1", None),
            ("listener-rule/app/a/1/2/3/4", None),
        ] {
            let arn = format!("arn:aws:elasticloadbalancing:us-east-1:000000000000:{resource}");
            let expected = expected.map(|kind| ResourceName { kind, name: "a" });
            assert_eq!(ResourceName::parse(&arn), expected, "{resource}");
        }
    }
}
