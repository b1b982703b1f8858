//! Reads the files of a request.

use std::collections::{BTreeSet, HashMap};

use crate::messages::ApplyRequest;
use crate::rights::Rights;
use turnpike_api_file::{Folder, InputKind, WantedApi};
use turnpike_catalog::keys;
use turnpike_control::Control;
use turnpike_control::wire::{Call, Error};
use turnpike_identity::pem;
use turnpike_model::rest::Strings;

/// Maximum length of the name of a file or an owner, in characters.
const MAX_NAME: usize = 300;

/// Authorizes the caller for all that the files describe, and reads them.
pub(crate) async fn read(rights: Rights<'_>, call: &Call) -> Result<(ApplyRequest, Folder), Error> {
    let body = call.body.clone();
    let request = blocking(move || serde_json::from_slice::<ApplyRequest>(&body)).await?;
    let mut resources = request.iter().flat_map(|it| &it.resources).map(String::as_str).peekable();
    let all = resources.peek().is_none().then_some("/services");
    resources.chain(all).try_for_each(|it| rights.apply(it))?;
    // The parser's message may quote a secret.
    let mut request = request.map_err(|it| {
        Error::bad_request(format!(
            "The body is invalid at line {}, column {}. Expected resources and files.",
            it.line(),
            it.column()
        ))
    })?;
    let is_name = |it: &String| {
        !it.is_empty() && it.chars().count() <= MAX_NAME && !it.contains(char::is_control)
    };
    if !request.files.iter().map(|it| &it.name).chain(&request.owner).all(is_name) {
        return Err(Error::bad_request(format!(
            "The name of a file or an owner needs 1 to {MAX_NAME} printable characters."
        )));
    }
    let (files, environment) = (std::mem::take(&mut request.files), request.environment.clone());
    let folder = blocking(move || Folder::new(files, environment.as_deref())).await?;
    let mut folder = folder.map_err(|it| Error::bad_request(it.to_string()))?;
    let problem = match () {
        () if request.resources
            != ApplyRequest::resources_of(&folder, request.environment.as_deref()) =>
        {
            "The member resources must name the files' services and shared plans."
        }
        () if request.prune && request.owner.is_none() => "The member prune needs an owner.",
        () if request.prune && folder.services.is_empty() => {
            "The files have no service, so nothing is pruned. Delete the last service by its name."
        }
        () => "",
    };
    if !problem.is_empty() {
        return Err(Error::bad_request(problem));
    }
    let mut issuers = HashMap::new();
    for wanted in &mut folder.services {
        check_inputs(wanted, rights.commits)?;
        find_issuers(rights.control, wanted, rights.commits.then_some(&mut issuers)).await?;
    }
    Ok((request, folder))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|_| Error::internal())
}

/// Fails unless the secrets and certificates are valid. A diff may lack them.
fn check_inputs(wanted: &WantedApi, needs_all: bool) -> Result<(), Error> {
    for input in wanted.file.inputs() {
        let is_valid =
            wanted.inputs.get(&input.setting()).map_or(!needs_all, |value| match input.kind {
                InputKind::Credential(_) => {
                    !value.is_empty() && value.bytes().all(|it| it == b' ' || it.is_ascii_graphic())
                }
                InputKind::Authorities | InputKind::Certificate => {
                    pem::certificates(value.as_bytes()).is_ok_and(|it| !it.is_empty())
                }
                InputKind::Key => pem::private_key(value.as_bytes()).is_ok(),
            });
        if !is_valid {
            return Err(Error::bad_request(
                wanted.error(&input.path(), "the member secrets lacks a valid value").to_string(),
            ));
        }
    }
    Ok(())
}

/// Finds the keys of a service's issuers. Only an apply asks an issuer, only a new one, and only once:
/// `asked` has the responses.
async fn find_issuers(
    control: &Control,
    wanted: &mut WantedApi,
    mut asked: Option<&mut HashMap<String, String>>,
) -> Result<(), Error> {
    let (catalog, mut known, service) = (&control.catalog, Strings::new(), &mut wanted.service);
    let issuers: BTreeSet<_> = service
        .routes
        .values()
        .filter_map(|it| Some(it.auth.token.as_ref()?.issuer.clone()))
        .collect();
    if let Some(record) =
        catalog.get(&keys::service(&wanted.file.name()))?.filter(|_| !issuers.is_empty())
    {
        let (api, stage) = (&record.value.api, &record.value.stage);
        let served = catalog.get(&keys::api_stage(api, stage))?.map(|it| it.value.served());
        for id in served.iter().flat_map(|it| it.deployments()) {
            known.extend(
                catalog
                    .get(&keys::service_deployment(api, id))?
                    .into_iter()
                    .flat_map(|it| it.value.service.issuer_keys),
            );
        }
    }
    for issuer in issuers {
        let address = match (known.remove(&issuer), &mut asked) {
            (Some(address), _) => address,
            (None, None) => continue,
            (None, Some(asked)) if asked.contains_key(&issuer) => asked[&issuer].clone(),
            (None, Some(asked)) => {
                let address = control.issuers.address_of_keys(&issuer).await.map_err(|why| {
                    Error::bad_request(format!(
                        "Unable to use the OpenID configuration of the issuer {issuer:.200}: {why}"
                    ))
                })?;
                asked.entry(issuer.clone()).or_insert(address).clone()
            }
        };
        service.issuer_keys.insert(issuer, address);
    }
    Ok(())
}
