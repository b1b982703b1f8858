//! Reports where web ACLs are not enforced, for `turnpike doctor`.

use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use super::nodes::Nodes;
use super::{State, associations, documents};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Error};
use turnpike_model::waf::Kind;

/// Lists each web ACL with its unenforced rules, and what the members can evaluate.
pub fn status(control: &Control) -> LocalBoxFuture<'_, Result<Answer, Error>> {
    Box::pin(async move {
        let (catalog, state) =
            (&control.catalog, control.state::<State>().ok_or_else(Error::internal)?);
        let (associations, mut shown) = (catalog.read(associations::all)?, Vec::new());
        for document in documents::all(catalog, Kind::WebAcl) {
            let web_acl = document.read()?;
            let report = turnpike_waf::describe(
                &web_acl,
                &documents::referenced(catalog, &web_acl)?,
                &state.activity.geo,
            );
            let rules = report.iter().flat_map(|report| &report.unenforced);
            let rules: Vec<_> = rules
                .map(|it| json!({"rule": it.rule, "feature": it.feature, "counts": it.counts}))
                .collect();
            let own = associations.iter().filter(|(it, _)| it.web_acl == web_acl.arn);
            shown.push(json!({
                "name": web_acl.name,
                "arn": web_acl.arn,
                "stages": own.filter(|(_, stage)| stage.is_some()).count(),
                "unenforced": rules,
                "edition": web_acl.edition(),
                "hasGeoMatch": report.as_ref().is_ok_and(|it| it.has_geo_match),
                "error": report.err().map(|why| why.to_string()),
            }));
        }
        let nodes = Nodes::ask(catalog, &state.activity.geo).await;
        let databases = nodes
            .current
            .iter()
            .map(|(node, it)| json!({"node": node, "built": it.geo.built, "error": it.geo.error}));
        let status = json!({
            "webAcls": shown,
            "geoDatabases": Value::from_iter(databases),
        });
        Ok(Answer::json(200, status))
    })
}
