//! The operator's key: whether the node can read it.

use super::Finding;
use turnpike_node::Config;

const CHECK: &str = "encryption key";

/// Reads the key as the node does; nothing is found where there is none.
pub(super) async fn check(config: &Config) -> Option<Finding> {
    let source = config.encryption_key.as_ref()?;
    Some(match source.read().await {
        Ok(keys) => Finding::ok(
            CHECK,
            format!("the key is readable; its ID in `turnpike cluster status` is {}", keys.id()),
        ),
        Err(error) => {
            let error = anyhow::Error::from(error);
            let advice =
                "configure the same key as on the other nodes; otherwise the node will not start";
            Finding::error(CHECK, format!("{error:#}"), advice)
        }
    })
}
