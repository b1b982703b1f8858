//! Finds the requests that go to another service after an apply, and the guards that they lose.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::messages::{ApplyRequest, Review};
use crate::staged::Staged;
use turnpike_api_file::{Folder, SettingDifference};
use turnpike_catalog::{Catalog, keys};
use turnpike_control::wire::Error;
use turnpike_model::access::{
    AccessTable, ApiOpening, Opening, RouteOpening, RoutePattern, refusal,
};
use turnpike_model::id::ApiId;
use turnpike_model::service::ServiceRecord;

/// A host before or after an apply.
struct Side<'a> {
    catalog: &'a Catalog,
    needs_clients: bool,
    /// The API at each prefix.
    apis: BTreeMap<String, ApiId>,
    holders: HashMap<ApiId, Option<Holder>>,
}

/// A service at a prefix.
struct Holder {
    name: String,
    access: AccessTable,
    /// The origins of its backends.
    origins: BTreeSet<String>,
}

impl<'a> Side<'a> {
    fn read(catalog: &'a Catalog, host: &str) -> Result<Self, Error> {
        let needs_clients =
            catalog.get(&keys::domain_name(host))?.is_some_and(|it| it.value.mutual_tls.is_some());
        let apis = catalog
            .values(&keys::base_path_mappings(host))?
            .into_iter()
            .map(|it| (it.base_path, it.api));
        Ok(Self { catalog, needs_clients, apis: apis.collect(), holders: HashMap::new() })
    }

    /// The prefixes that only one side has, or that lead to different APIs.
    fn prefixes_unlike(&self, other: &Self) -> BTreeSet<String> {
        let all = self.apis.keys().chain(other.apis.keys());
        all.filter(|it| self.apis.get(*it) != other.apis.get(*it)).cloned().collect()
    }

    /// The longest prefix that covers another one, and its API.
    fn above(&self, prefix: &str) -> Option<(String, ApiId)> {
        let ends = prefix.match_indices('/').map(|it| it.0).chain([prefix.len()]).rev().chain([0]);
        ends.filter_map(|end| self.apis.get_key_value(&prefix[..end]))
            .map(|it| (it.0.clone(), it.1.clone()))
            .next()
    }

    /// An API's newest deployment, if the API is a service.
    fn holder(&mut self, api: &ApiId) -> Result<Option<&Holder>, Error> {
        let place = match self.holders.entry(api.clone()) {
            Entry::Occupied(known) => return Ok(known.into_mut().as_ref()),
            Entry::Vacant(place) => place.insert(None),
        };
        let Some(found) = self.catalog.get(&keys::api(api))?.filter(|it| it.value.file.is_some())
        else {
            return Ok(None);
        };
        let stage = self.catalog.values(&keys::api_stages(api))?.pop();
        let Some(id) = stage.and_then(|it| it.canary.map(|it| it.deployment).or(it.deployment))
        else {
            return Ok(None);
        };
        *place = self.catalog.get(&keys::service_deployment(api, &id))?.map(|it| {
            let service = it.value.service;
            let backends: HashSet<_> =
                service.routes.values().map(|it| &it.backend).filter(|it| !it.is_empty()).collect();
            let origins = backends.into_iter().flat_map(|it| service.origins_of(it)).collect();
            Holder { name: found.value.name, access: service.access(), origins }
        });
        Ok(place.as_ref())
    }
}

impl Holder {
    /// The guards by the paths that callers of the host use.
    fn at(&self, prefix: &str) -> AccessTable {
        let moved = self.access.routes.iter().map(|(RoutePattern { verb, path }, route)| {
            let path = format!("/{}", format!("{prefix}{path}").trim_matches('/'));
            (RoutePattern { verb: *verb, path }, route.clone())
        });
        AccessTable {
            routes: moved.collect(),
            api: self.access.api.clone(),
            routing: self.access.routing,
        }
    }
}

/// Notes each prefix that changes hands at the files' hosts and at the `former` ones. Refuses the apply if the
/// same backend then gets its requests with fewer checks.
pub(crate) fn review(
    staged: &Staged<'_>,
    (request, folder): (&ApplyRequest, &Folder),
    former: &HashSet<String>,
    reviews: &mut [Review],
) -> Result<(), Error> {
    let hosts = folder.services.iter().flat_map(|it| it.file.addresses()).map(|it| &it.host);
    for host in hosts.chain(former).collect::<BTreeSet<_>>() {
        let (mut before, mut after) =
            (Side::read(&staged.real.catalog, host)?, Side::read(&staged.control.catalog, host)?);
        let loses_clients = before.needs_clients && !after.needs_clients;
        for prefix in before.prefixes_unlike(&after) {
            let Some((old, new)) =
                before.above(&prefix).zip(after.above(&prefix)).filter(|it| it.0.1 != it.1.1)
            else {
                continue;
            };
            let Some((from, to)) = before.holder(&old.1)?.zip(after.holder(&new.1)?) else {
                continue;
            };
            let (address, is_taken) =
                (format!("{host}/{prefix}").trim_end_matches('/').to_owned(), new.0 == prefix);
            let cause = if is_taken { &to.name } else { &from.name };
            let Some(review) = reviews.iter_mut().find(|it| it.name == *cause) else { continue };
            if !is_taken {
                review
                    .notes
                    .push(format!("the requests for {address} now go to the service {}", to.name));
            }
            let is_stated = is_taken
                && folder.services.iter().any(|it| it.file.name() == to.name && it.states_auth());
            let is_exposed = || {
                loses_clients
                    || to
                        .at(&new.0)
                        .openings(&from.at(&old.0))
                        .iter()
                        .any(|it| is_omitted(it, is_stated))
            };
            if !from.origins.is_disjoint(&to.origins) && is_exposed() {
                let difference = SettingDifference::new(
                    &address,
                    Some(from.name.clone()),
                    Some(to.name.clone()),
                );
                review
                    .differences
                    .insert(0, SettingDifference { opens_access: true, ..difference });
                let opening =
                    format!("serve {address} by {}, with fewer checks than {}", to.name, from.name);
                let command = if request.resources.is_empty() { "deletion" } else { "apply" };
                review.refuse((!request.allow_unprotected).then(|| refusal(command, &[opening])));
            }
        }
    }
    Ok(())
}

/// Fails if a deleted service's prefixes fall to a service that gives its backend fewer checks.
pub(crate) fn check_deletion(
    staged: &Staged<'_>,
    name: &str,
    record: &ServiceRecord,
) -> Result<(), Error> {
    let hosts = record.addresses.iter().map(|it| it.host.clone()).collect();
    let mut reviews = [Review { name: name.to_owned(), ..Review::default() }];
    review(staged, (&ApplyRequest::default(), &Folder::default()), &hosts, &mut reviews)?;
    reviews[0].refusal.take().map_or(Ok(()), |why| Err(Error::bad_request(why)))
}

/// Whether an opening lets strangers in, and the new service's `auth` does not say so.
fn is_omitted(opening: &Opening, states_auth: bool) -> bool {
    match opening {
        Opening::Api(what) => *what == ApiOpening::Allow,
        Opening::Route { what: RouteOpening::Allow | RouteOpening::Rejection, .. } => true,
        Opening::Route {
            what: RouteOpening::Rate(_) | RouteOpening::PerAddress | RouteOpening::Input(_),
            ..
        }
        | Opening::NewRoute(_) => false,
        Opening::Route { .. } => !states_auth,
    }
}
