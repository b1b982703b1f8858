//! Reports where web ACLs are not enforced, for `turnpike doctor`.

use futures_util::future::LocalBoxFuture;
use serde_json::json;

use super::{activity, associations, documents};
use turnpike_catalog::Catalog;
use turnpike_control::wire::{Answer, Error};
use turnpike_model::waf::Kind;

/// Lists each web ACL with its unenforced rules, and the members that ignore web ACLs.
pub fn status(catalog: &Catalog) -> LocalBoxFuture<'_, Result<Answer, Error>> {
    Box::pin(async move {
        let (associations, mut shown) = (catalog.read(associations::all)?, Vec::new());
        for document in documents::all(catalog, Kind::WebAcl) {
            let web_acl = document.read()?;
            let report =
                turnpike_waf::describe(&web_acl, &documents::referenced(catalog, &web_acl)?);
            let rules = report.iter().flat_map(|report| &report.unenforced);
            let rules: Vec<_> =
                rules.map(|it| json!({"rule": it.rule, "feature": it.feature})).collect();
            let own = associations.iter().filter(|(it, _)| it.web_acl == web_acl.arn);
            shown.push(json!({
                "name": web_acl.name,
                "arn": web_acl.arn,
                "stages": own.filter(|(_, stage)| stage.is_some()).count(),
                "unenforced": rules,
                "error": report.err().map(|why| why.to_string()),
            }));
        }
        let outdated = activity::outdated_nodes(catalog.cluster()).await;
        Ok(Answer::json(200, json!({"webAcls": shown, "outdatedNodes": outdated})))
    })
}
