//! The issuers of user pools, and their keys at an emulator of Cognito, whose tokens still name AWS
//! as their issuer.

use crate::client::fetching::answer_once;
use crate::client::{Aws, is_name_byte};
use turnpike_identity::jwks::KeySet;
use turnpike_model::text::is_alphanumeric_or;

/// The path of a user pool's keys, below its issuer URL.
pub(super) const KEYS_PATH: &str = "/.well-known/jwks.json";

/// Fetches the keys of an issuer from the emulator. `None` if the issuer is not a user pool, or if
/// Cognito is not emulated.
pub(super) async fn keys(aws: Option<&Aws>, issuer: &str) -> Option<Result<KeySet, String>> {
    let (aws, (region, pool)) = aws.zip(pool_of(issuer))?;
    let endpoint = aws.endpoint("cognito-idp", region).ok().filter(|it| it.is_emulator())?;
    let fetch = async {
        let url = format!("{}/{pool}{KEYS_PATH}", endpoint.url());
        let (status, text) = answer_once(aws.0.fetcher.client()?.get(url)).await?;
        if !status.is_success() {
            return Err(format!("the server responded with status {status}"));
        }
        KeySet::parse(&text).map_err(|error| error.to_string())
    };
    Some(fetch.await.map_err(|why| format!("the node's Cognito endpoint failed: {why}")))
}

/// The issuer in the tokens of a user pool with the ARN
/// `arn:aws:cognito-idp:{region}:{account}:userpool/{pool}`.
pub fn user_pool_issuer(arn: &str) -> Option<String> {
    let parts: Vec<&str> = arn.splitn(6, ':').collect();
    let ["arn", partition, "cognito-idp", region, _, resource] = parts.as_slice() else {
        return None;
    };
    let pool = resource.strip_prefix("userpool/")?;
    // They become a part of the address that the keys come from.
    if !is_alphanumeric_or(region, "-_") || !is_alphanumeric_or(pool, "-_") {
        return None;
    }
    let domain = if *partition == "aws-cn" { "amazonaws.com.cn" } else { "amazonaws.com" };
    Some(format!("https://cognito-idp.{region}.{domain}/{pool}"))
}

/// The region and the pool ID in `https://cognito-idp.{region}.amazonaws.com/{pool}`.
fn pool_of(issuer: &str) -> Option<(&str, &str)> {
    let (host, pool) = issuer.strip_prefix("https://cognito-idp.")?.split_once('/')?;
    let (region, domain) = host.split_once('.')?;
    let is_id = !pool.is_empty()
        && pool.bytes().all(|byte| byte == b'_' || (byte != b'.' && is_name_byte(byte)));
    let is_aws = ["amazonaws.com", "amazonaws.com.cn", "amazonaws.eu"].contains(&domain);
    (is_id && is_aws).then_some((region, pool))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_issuers_of_user_pools_are_redirected() {
        for (rest, expected) in [
            ("eu-west-1.amazonaws.com/eu-west-1_Ab9", Some(("eu-west-1", "eu-west-1_Ab9"))),
            ("eu-west-1.amazonaws.com.example.com/p", None),
            ("eu-west-1.amazonaws.com/", None),
            ("eu-west-1.amazonaws.com/..", None),
            ("eu-west-1.amazonaws.com/bucket/key", None),
            ("eu-west-1.amazonaws.com/p?x", None),
        ] {
            assert_eq!(pool_of(&format!("https://cognito-idp.{rest}")), expected, "{rest}");
        }
    }

    #[test]
    fn pools_name_their_issuer() {
        for (arn, expected) in [
            (
                "arn:aws:cognito-idp:us-east-1:1:userpool/p",
                Some("https://cognito-idp.us-east-1.amazonaws.com/p"),
            ),
            (
                "arn:aws-cn:cognito-idp:cn-north-1:1:userpool/p",
                Some("https://cognito-idp.cn-north-1.amazonaws.com.cn/p"),
            ),
            ("arn:aws:lambda:us-east-1:1:userpool/p", None),
            ("arn:aws:cognito-idp:us-east-1:1:pool/p", None),
            ("", None),
        ] {
            assert_eq!(user_pool_issuer(arn).as_deref(), expected, "{arn}");
        }
    }
}
