//! Adds up the matches of a web ACL's `Count` rules on all nodes, for `turnpike counted`.

use std::cmp::Reverse;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{Cluster, Message};

use super::activity::RESPONSE_TIMEOUT;
use super::{State, documents};
use turnpike_catalog::keys;
use turnpike_control::Control;
use turnpike_control::access::Need;
use turnpike_control::wire::{Answer, Error};
use turnpike_iam::Caller;
use turnpike_model::service::Firewall;
use turnpike_model::waf::Kind;
use turnpike_waf::{Counted, Tally};

/// Requests a node's matches in the web ACL with this lock token. The reply is JSON.
#[derive(Serialize, Deserialize)]
struct GetCounted(String);

impl Message for GetCounted {
    const NAME: &'static str = "waf/counted/1";
    type Reply = String;
}

pub(super) fn serve(cluster: &Cluster, tally: Arc<Tally>) {
    cluster.receive(move |_, GetCounted(token)| {
        std::future::ready(json!(tally.of(&token)).to_string())
    });
}

/// The token of the firewall that the service with this name serves.
fn token_of_service(control: &Control, name: &str) -> Result<Option<String>, Error> {
    let Some(record) = control.catalog.get(&keys::service(name))?.map(|it| it.value) else {
        return Ok(None);
    };
    let stage = control.catalog.get(&keys::api_stage(&record.api, &record.stage))?;
    Ok(stage.and_then(|it| it.value.deployment).map(|it| Firewall::token(&record.api, &it)))
}

/// Lists the matches in the web ACL or the service with this name, the most frequent first.
pub fn counted<'c>(
    control: &'c Control,
    caller: &'c Caller,
    name: &'c str,
) -> LocalBoxFuture<'c, Result<Answer, Error>> {
    Box::pin(async move {
        let (cluster, state) =
            (control.catalog.cluster(), control.state::<State>().ok_or_else(Error::internal)?);
        let found = documents::by_name(&control.catalog, Kind::WebAcl, name)?;
        let (region, account) = (&control.settings.region, &control.settings.account);
        let (arn, tags) = match &found {
            Some(it) => (it.arn.clone(), it.tags.clone()),
            None => {
                (format!("arn:aws:wafv2:{region}:{account}:regional/webacl/{name}/*"), [].into())
            }
        };
        let need = Need::new("wafv2:GetSampledRequests", arn).also_in(region);
        need.with_tags(&tags, &[].into(), &[]).check(caller)?;
        let Some(token) = found.map(|it| it.lock_token).or(token_of_service(control, name)?) else {
            return Err(Error::not_found(format!(
                "No service or web ACL has the name {name:.128}. ListWebACLs lists the web ACLs."
            )));
        };
        let mut rows = state.activity.tally.of(&token);
        let replies =
            cluster.ask_each(&cluster.other_ids(), &GetCounted(token), RESPONSE_TIMEOUT).await;
        let replies = replies.read(|json| serde_json::from_str::<Vec<Counted>>(&json).ok());
        let missing = replies.silent();
        rows.extend(replies.into_values().flatten());
        rows.sort_by(|one, other| one.place.cmp(&other.place));
        rows.dedup_by(|next, kept| {
            if next.place == kept.place {
                (kept.requests, kept.last) =
                    (kept.requests + next.requests, kept.last.max(next.last));
            }
            next.place == kept.place
        });
        rows.sort_by_key(|row| Reverse(row.requests));
        Ok(Answer::json(200, json!({"counted": rows, "missingNodes": missing})))
    })
}
