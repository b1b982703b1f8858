//! Listeners, with their attributes and certificates.

use serde_json::{Value, json};

use super::attributes::Table;
use super::documents::{arns_of, child_arn, new_id, save_balancer};
use super::input::{Parameters, missing, unsupported};
use super::{Output, Target, actions, limits, tags};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_model::balancer::{BalancerType, Listener, ListenerTls, LoadBalancer, ResourceKind};
use turnpike_model::rest::Strings;

/// The security policy of a listener that is created without one.
const DEFAULT_POLICY: &str = "ELBSecurityPolicy-2016-08";

impl Target<'_> {
    /// A repeated call with the same settings returns the existing listener.
    pub(super) async fn create_listener(&self) -> Output {
        let (default_action, action_order) =
            actions::read(self.form, "DefaultActions")?.ok_or_else(|| missing("DefaultActions"))?;
        let mut new = Listener {
            arn: child_arn(self.form.text("LoadBalancerArn"), &new_id()),
            port: self.form.port("Port")?.ok_or_else(|| missing("Port"))?,
            protocol: self.form.protocol()?.ok_or_else(|| missing("Protocol"))?,
            default_action,
            action_order,
            rules: Vec::new(),
            tls: ListenerTls::default(),
            attributes: Strings::new(),
        };
        apply_tls(self.form, &mut new)?;
        self.change(|| {
            let found = self.balancer(self.form.text("LoadBalancerArn"))?;
            let output = |it| json!({"Listeners": [show(&found.value, it)]});
            let is_same = |old: &&Listener| {
                let settings = |it: &Listener| {
                    let tls = ListenerTls { other_certificates: Vec::new(), ..it.tls.clone() };
                    (it.port, it.protocol, it.default_action.clone(), tls)
                };
                settings(old) == settings(&new)
            };
            if let Some(old) = found.value.listeners.iter().find(is_same)
                && self.has_given_tags(&old.arn)?
            {
                return Ok((Edit::new(), output(old)));
            }
            let mut changed = found.value.clone();
            changed.listeners.push(new.clone());
            limits::LISTENERS.check(changed.listeners.len())?;
            let edit = self.check_listener(&changed, &new)?.and(self.tag_new(&new.arn)?);
            Ok((edit.and(save_balancer(&found, &changed)), output(&new)))
        })
        .await
    }

    pub(super) fn describe_listeners(&self) -> Output {
        self.form.exclusive(&["LoadBalancerArn", "ListenerArns"])?;
        let entry = |owner: &LoadBalancer, it: &Listener| (it.arn.clone(), show(owner, it));
        let mut entries = Vec::new();
        for arn in self.form.strings("ListenerArns", limits::RESOURCES)? {
            let (owner, at) = self.owner(&arn, ResourceKind::Listener)?;
            entries.push(entry(&owner.value, &owner.value.listeners[at]));
        }
        if entries.is_empty() {
            let arn = self.form.given("LoadBalancerArn");
            let owner =
                self.balancer(arn.ok_or_else(|| missing("LoadBalancerArn or ListenerArns"))?)?;
            entries.extend(owner.value.listeners.iter().map(|it| entry(&owner.value, it)));
        }
        self.paged("Listeners", entries)
    }

    /// Settings that the call lacks keep their values.
    pub(super) async fn modify_listener(&self) -> Output {
        self.change_listener(|balancer, at| {
            let listener = &mut balancer.listeners[at];
            listener.port = self.form.port("Port")?.unwrap_or(listener.port);
            listener.protocol = self.form.protocol()?.unwrap_or(listener.protocol);
            if let Some(action) = actions::read(self.form, "DefaultActions")? {
                (listener.default_action, listener.action_order) = action;
            }
            apply_tls(self.form, listener)?;
            let listener = &balancer.listeners[at];
            let edit = self.check_listener(balancer, listener)?;
            Ok((edit, json!({"Listeners": [show(balancer, listener)]})))
        })
        .await
    }

    /// Also deletes its rules.
    pub(super) async fn delete_listener(&self) -> Output {
        self.change_listener(|balancer, at| {
            Ok((tags::discard(arns_of(&balancer.listeners.remove(at))), json!({})))
        })
        .await
    }

    pub(super) fn describe_listener_attributes(&self) -> Output {
        let listener = self.listener()?;
        Ok(Table::of_listener(listener.protocol).show(&listener.attributes))
    }

    pub(super) async fn modify_listener_attributes(&self) -> Output {
        self.change_listener(|balancer, at| {
            let Listener { protocol, attributes, .. } = &mut balancer.listeners[at];
            Ok((Edit::new(), Table::of_listener(*protocol).modify(self.form, attributes)?))
        })
        .await
    }

    pub(super) fn describe_listener_certificates(&self) -> Output {
        let tls = self.listener()?.tls;
        let entry = |arn: &String, is_default: bool| {
            (format!("{is_default} {arn}"), json!({"CertificateArn": arn, "IsDefault": is_default}))
        };
        let others = tls.other_certificates.iter().map(|arn| entry(arn, false));
        let all = tls.certificate.iter().map(|arn| entry(arn, true)).chain(others);
        self.paged("Certificates", all.collect())
    }

    pub(super) async fn add_listener_certificates(&self) -> Output {
        let added = certificates(self.form, limits::CERTIFICATES.max)?;
        self.change_listener(|balancer, at| {
            let Listener { protocol, tls, .. } = &mut balancer.listeners[at];
            if !protocol.is_secure() {
                return Err(without_tls());
            }
            tls.other_certificates.extend(added.iter().cloned());
            tls.other_certificates.sort();
            tls.other_certificates.dedup();
            let counts = balancer.listeners.iter().map(|it| it.tls.other_certificates.len());
            limits::CERTIFICATES.check(counts.sum())?;
            let shown = added.iter().map(|arn| json!({"CertificateArn": arn, "IsDefault": false}));
            Ok((Edit::new(), json!({"Certificates": shown.collect::<Value>()})))
        })
        .await
    }

    pub(super) async fn remove_listener_certificates(&self) -> Output {
        let removed = certificates(self.form, limits::CERTIFICATES.max)?;
        self.change_listener(|balancer, at| {
            let ListenerTls { certificate, other_certificates, .. } =
                &mut balancer.listeners[at].tls;
            let is_only_default = |arn| removed.contains(arn) && !other_certificates.contains(arn);
            if certificate.as_ref().is_some_and(is_only_default) {
                let message =
                    "The default certificate cannot be removed. Use ModifyListener to replace it.";
                return Err(told("OperationNotPermitted", message));
            }
            other_certificates.retain(|arn| !removed.contains(arn));
            Ok((Edit::new(), json!({})))
        })
        .await
    }

    /// The listener in `ListenerArn`.
    pub(super) fn listener(&self) -> Result<Listener, Error> {
        let (mut owner, at) = self.owner(self.form.text("ListenerArn"), ResourceKind::Listener)?;
        Ok(owner.value.listeners.swap_remove(at))
    }

    /// Changes the load balancer of the listener in `ListenerArn`, whose position `apply` gets.
    pub(super) async fn change_listener(
        &self,
        apply: impl FnOnce(&mut LoadBalancer, usize) -> Result<(Edit, Value), Error>,
    ) -> Output {
        self.change(|| {
            let (found, at) = self.owner(self.form.text("ListenerArn"), ResourceKind::Listener)?;
            let mut changed = found.value.clone();
            let (edit, output) = apply(&mut changed, at)?;
            Ok((edit.and(save_balancer(&found, &changed)), output))
        })
        .await
    }

    /// Checks a new or changed listener of a load balancer. The edit relies on its target groups.
    fn check_listener(&self, balancer: &LoadBalancer, listener: &Listener) -> Result<Edit, Error> {
        let Listener { arn, port, protocol, .. } = listener;
        if protocol.is_http() != (balancer.kind == BalancerType::Application) {
            let expected = if protocol.is_http() { "TCP or TLS" } else { "HTTP or HTTPS" };
            let message = format!(
                "A load balancer of type {} cannot have a {protocol} listener. Use {expected}.",
                balancer.kind
            );
            return Err(told("UnsupportedProtocol", message));
        }
        if balancer.listeners.iter().any(|other| other.port == *port && other.arn != *arn) {
            let message = format!("The load balancer already has a listener on port {port}.");
            return Err(told("DuplicateListener", message));
        }
        // Redirects of rules depend on the listener's port and protocol.
        listener.actions().try_for_each(|action| actions::check(action, listener))?;
        self.rely_on_groups(&listener.default_action, listener)
    }
}

fn certificates(form: &Form, max: usize) -> Result<Vec<String>, Error> {
    let arn = |it: &Form| {
        it.bounded("CertificateArn", limits::TEXT)?.ok_or_else(|| missing("CertificateArn"))
    };
    form.items("Certificates", max)?.iter().map(arn).collect()
}

fn without_tls() -> Error {
    Error::validation("Certificates, SslPolicy and AlpnPolicy require the protocol HTTPS or TLS.")
}

/// Applies the call's TLS settings. A listener without TLS loses those that it had.
fn apply_tls(form: &Form, listener: &mut Listener) -> Result<(), Error> {
    if form.given("MutualAuthentication.Mode").is_some_and(|mode| mode != "off")
        || form.given("MutualAuthentication.TrustStoreArn").is_some()
    {
        let advice = "Configure mutual TLS on the API's custom domain name instead.";
        return Err(unsupported("mutual authentication on listeners", advice));
    }
    let (policy, certificate) =
        (form.bounded("SslPolicy", limits::TEXT)?, certificates(form, 1)?.pop());
    let (alpn_policy, tls) = (form.strings("AlpnPolicy", 1)?.pop(), &mut listener.tls);
    if listener.protocol.is_secure() {
        tls.policy = policy.or(tls.policy.take()).or_else(|| Some(DEFAULT_POLICY.to_owned()));
        tls.certificate = certificate.or(tls.certificate.take());
        tls.alpn_policy = alpn_policy.or(tls.alpn_policy.take());
    } else if policy.or(certificate).or(alpn_policy).is_some() {
        return Err(without_tls());
    } else {
        *tls = ListenerTls::default();
    }
    Ok(())
}

fn show(balancer: &LoadBalancer, listener: &Listener) -> Value {
    let Listener { protocol, tls, .. } = listener;
    let is_https = protocol.is_http() && protocol.is_secure();
    json!({
        "ListenerArn": listener.arn,
        "LoadBalancerArn": balancer.arn,
        "Port": listener.port,
        "Protocol": protocol,
        "DefaultActions": actions::show(&listener.default_action, listener.action_order),
        "SslPolicy": tls.policy,
        "Certificates": tls.certificate.as_ref().map(|arn| json!([{"CertificateArn": arn}])),
        "AlpnPolicy": tls.alpn_policy.as_ref().map(|policy| [policy]),
        "MutualAuthentication": is_https.then(|| json!({"Mode": "off"})),
    })
}
