//! Claims a portal's custom domain name, which no API and no other portal may have.

use super::Failure;
use crate::apigateway::domain_name_checks::is_name;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::access::Need;
use turnpike_control::{Context, Control};
use turnpike_model::arn;
use turnpike_model::portal_site::{PortalDomain, parse_default_host};
use turnpike_model::rest::{Strings, name_in_label};

/// Returns the name in `acmManaged`, and the edit that claims it for a portal.
pub(super) fn claim(
    context: &Context,
    portal: &str,
    wanted: &Strings,
    problems: &mut Vec<String>,
) -> Result<(String, Edit), Failure> {
    let member = |name: &str| wanted.get(name).cloned().unwrap_or_default();
    let (name, certificate_arn) = (member("domainName").to_lowercase(), member("certificateArn"));
    let (control, key) = (&context.control, keys::portal_domain(&name));
    let owner = control.catalog.get(&key)?;
    if owner.is_none_or(|found| found.value.portal != portal) {
        // The portal takes the name's requests from any API that a wildcard or a path serves there.
        let region = &control.settings.region;
        let all = format!("arn:{}:apigateway:{region}::/domainnames", arn::partition(region));
        Need::new("apigateway:POST", all).check(&context.caller).map_err(Failure::Call)?;
    }
    let edit = control.catalog.read(|documents| {
        let owner = documents.get(&key)?.map(|found| found.value.portal);
        let other = owner.filter(|id| id != portal && documents.exists(&keys::portal(id)));
        let conflict =
            other.map(|_| "another portal has it").or(conflict(control, documents, &name));
        if let Some(reason) = conflict {
            let message =
                format!("The domain name {name} cannot be used: {reason}. Choose another name.");
            return Err(Failure::Portal(message));
        }
        let edit = Edit::new()
            .unchanged(documents, &keys::portal_domains())
            .unchanged(documents, &keys::domain_names());
        let certificate = arn::certificate_id(&certificate_arn).map(keys::certificate);
        let Some(certificate) = certificate.filter(|key| documents.exists(key)) else {
            problems.push(format!(
                "The certificate {certificate_arn} is not in this cluster, so TLS for {name} \
                 needs a proxy or --tls-certificates."
            ));
            return Ok(edit);
        };
        Ok(edit.require(&certificate))
    })?;
    Ok((name, edit.put(&key, &PortalDomain { portal: portal.to_owned(), certificate_arn })))
}

/// The edit that frees a name.
pub(super) fn release(name: Option<&str>) -> Edit {
    name.map(|name| Edit::new().discard(&keys::portal_domain(name))).unwrap_or_default()
}

/// The reason why no portal can have a name. A portal would take over the name's requests.
fn conflict(control: &Control, documents: &Documents<'_>, name: &str) -> Option<&'static str> {
    if !is_name(name) || name.starts_with('*') {
        return Some("expected a host name such as docs.example.com");
    }
    let (first, rest) = name.split_once('.')?;
    let public = control.settings.public_url.as_ref();
    if public.is_some_and(|url| url.dns_target(first) == name)
        || rest.split('.').next() == Some("execute-api")
        || parse_default_host(name).is_some_and(|(id, _)| documents.exists(&keys::portal(id)))
    {
        return Some("it is a default name of APIs or of a portal");
    }
    let of_apis = documents.piece(&keys::domain_names(), None, usize::MAX);
    let is_taken = of_apis.iter().any(|domain| name_in_label(domain.name()) == name);
    is_taken.then_some("it is a custom domain name of APIs")
}
