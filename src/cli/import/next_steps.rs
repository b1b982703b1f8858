//! The advice after an import without `--stage`.

use serde_json::Value;

use crate::remote::Remote;
use turnpike_catalog::migrations::tag_in_response;
use turnpike_import::Client;
use turnpike_import::apis::ApiType;
use turnpike_model::json::{items, text};
use turnpike_model::rest::ROLLOUT_TAG;

/// Says how the changed API reaches its callers. `existed` is set if the import has updated it.
pub(super) async fn of(remote: &Remote, kind: ApiType, id: &str, existed: bool) -> Vec<String> {
    let mut found = Ok(Value::Null);
    if existed {
        found = remote.get(&format!("{}/stages", kind.path(id))).await;
    }
    let Ok(found) = found else {
        return vec!["to deploy it, import again with --stage NAME".to_owned()];
    };
    let stages = items(&found[if kind == ApiType::Rest { "item" } else { "items" }]);
    if stages.is_empty() {
        return first_steps(remote, kind, id).await.lines().map(str::to_owned).collect();
    }
    let line = |stage: &Value| {
        let name = text(&stage["stageName"]).replace('$', "\\$");
        match (stage["autoDeploy"] == true, kind) {
            (false, ApiType::Rest) => format!(
                "deploy it:  aws apigateway create-deployment --rest-api-id {id} --stage-name {name}"
            ),
            (false, ApiType::Http) => format!(
                "deploy it:  aws apigatewayv2 create-deployment --api-id {id} --stage-name {name}"
            ),
            (true, _) if tag_in_response(&stage["tags"], ROLLOUT_TAG).is_none() => {
                format!(
                    "the auto-deploy stage {} now serves the updated API",
                    text(&stage["stageName"])
                )
            }
            (true, _) => {
                format!("a rollout starts; follow it:  turnpike canary status {id} {name} --wait")
            }
        }
    };
    stages.iter().map(line).collect()
}

/// Two lines that say how an API without stages is deployed and called.
pub(crate) async fn first_steps(remote: &Remote, kind: ApiType, id: &str) -> String {
    let address = remote.address(id).await;
    let (deploy, stage) = match kind {
        ApiType::Rest => {
            (format!("apigateway create-deployment --rest-api-id {id} --stage-name dev"), "/dev")
        }
        ApiType::Http => (
            format!(
                "apigatewayv2 create-stage --api-id {id} --stage-name '$default' --auto-deploy"
            ),
            "",
        ),
    };
    trusting(remote, format!("deploy it:  aws {deploy}\ncall it:    curl {address}{stage}/PATH"))
        .await
}

/// Makes the `curl` command in a line trust the quickstart's authority, if the node has one.
pub(super) async fn trusting(remote: &Remote, line: String) -> String {
    let status = remote.status().await;
    match status["localAuthority"].as_str().map(shlex::try_quote) {
        Some(Ok(path)) if line.contains(" https://") => {
            line.replacen("  curl ", &format!("  curl --cacert {path} "), 1)
        }
        _ => line,
    }
}
