//! The host names of a quickstart's APIs: AWS's names with `.localhost` appended. Frameworks such as
//! Zappa put the stage in their links only if the host contains `amazonaws.com`.

const OF_APIS: &str = ".amazonaws.com.localhost";
/// The end of the host names of function URLs.
pub const OF_FUNCTIONS: &str = ".on.aws.localhost";

/// The host name of an API.
pub fn of_api(id: &str, region: &str) -> String {
    format!("{id}.execute-api.{region}{OF_APIS}")
}

/// The host name of a function URL.
pub fn of_function(id: &str, region: &str) -> String {
    format!("{id}.lambda-url.{region}{OF_FUNCTIONS}")
}

/// Replaces the URL of one of these hosts with a shorter one for the same port, without TLS.
pub fn without_tls(url: &str) -> Option<String> {
    let (host, port) = url.strip_prefix("https://")?.split_once(OF_APIS)?;
    Some(format!("http://{}.execute-api.localhost{port}", host.split('.').next()?))
}

/// Whether a host name, which has no port, is one of these.
pub fn contains(host: &str) -> bool {
    host.ends_with(OF_APIS) || host.ends_with(OF_FUNCTIONS)
}

/// Replaces the start of each URL of an API at AWS, up to its path. `address` gets the scheme, the
/// API's ID and the region, and returns `None` for a URL that must stay.
pub fn replace_urls(text: &str, address: impl Fn(&str, &str, &str) -> Option<String>) -> String {
    let (mut replaced, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("://") {
        let start = before.trim_end_matches(|it: char| it.is_ascii_lowercase());
        let path =
            after.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || "-.".contains(it));
        let labels: Vec<_> = after[..after.len() - path.len()].splitn(4, '.').collect();
        let new = match labels[..] {
            [id, "execute-api", region, "amazonaws.com" | "amazonaws.com.cn"] => {
                address(&before[start.len()..], id, region)
            }
            _ => None,
        };
        rest = if new.is_some() { path.strip_prefix(":443").unwrap_or(path) } else { after };
        replaced.extend(new.as_deref().map_or([before, "://"], |new| [start, new]));
    }
    replaced + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_urls_of_apis_at_aws_are_replaced() {
        for (text, expected) in [
            ("https://a.HOST/prod", Some("<https a r>/prod")),
            ("curl 'wss://a.HOST.cn:443/é' https://b.HOST", Some("curl '<wss a r>/é' <https b r>")),
            ("https://other.HOST/prod", None),
            ("https://a.HOST.localhost:4566/prod", None),
            ("https://a.HOST.example.com", None),
            ("a.HOST ://", None),
        ] {
            let text = text.replace("HOST", "execute-api.r.amazonaws.com");
            let replaced = replace_urls(&text, |scheme, id, region| {
                (id != "other").then(|| format!("<{scheme} {id} {region}>"))
            });
            assert_eq!(replaced, expected.unwrap_or(&text));
        }
    }
}
