//! Keys of functions, with their versions, environment variables, aliases and policies, and of the
//! references to their packages.

use super::{Key, Prefix, keys, part};
use crate::Sealed;
use turnpike_model::function::{Alias, Function, FunctionName, Policy, Version};
use turnpike_model::function_url::FunctionUrl;

/// Prefix of the keys of functions.
const FUNCTIONS: &str = "functions/";

/// All functions.
pub fn functions() -> Prefix<Function> {
    Prefix::new(FUNCTIONS.to_owned())
}

keys! {
    /// A function.
    function(name: &FunctionName) -> Key<Function> = "functions/{name}";
    /// The published versions of a function, in the order of their numbers.
    function_versions(name: &FunctionName) -> Prefix<Version> = "functions/{name}/versions/";
    /// The environment variables of a version, by its label.
    function_environment(name: &FunctionName, label: &str) -> Key<Sealed>
        = "functions/{name}/environment/{label}";
    /// The aliases of a function.
    function_aliases(name: &FunctionName) -> Prefix<Alias> = "functions/{name}/aliases/";
    /// An alias of a function.
    function_alias(name: &FunctionName, alias: &str) -> Key<Alias>
        = "functions/{name}/aliases/{alias}";
    /// All function URLs, by ID.
    function_urls() -> Prefix<FunctionUrl> = "functionurls/";
    /// The URLs of a function, by alias or `$LATEST`.
    urls_of_function(name: &FunctionName) -> Prefix<FunctionUrl> = "functions/{name}/urls/";
    /// The versions that use a package, by the package's blob.
    function_code_users(code: &str) -> Prefix<FunctionName> = "functioncode/{code}/";
    /// Records that a version uses a package.
    function_code_user(code: &str, name: &FunctionName, label: &str) -> Key<FunctionName>
        = "functioncode/{code}/{name}:{label}";
}

/// Parses the name of the function that a key belongs to; `None` for every other key.
pub fn parse_function(key: &str) -> Option<FunctionName> {
    key.strip_prefix(FUNCTIONS)?.split('/').next().map(FunctionName::new)
}

/// A published version of a function.
pub fn function_version(name: &FunctionName, number: u64) -> Key<Version> {
    Key::new(format!("{FUNCTIONS}{}/versions/{number:010}", part(name)))
}

/// The resource policy of a function, or of one of its versions or aliases.
pub fn function_policy(name: &FunctionName, qualifier: Option<&str>) -> Key<Policy> {
    Key::new(format!(
        "{FUNCTIONS}{}/policies/{}",
        part(name),
        part(qualifier.unwrap_or("(function)"))
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_below_a_function_names_it_and_versions_are_in_order() {
        let name = FunctionName::new("echo");
        for key in [
            function(&name).as_str(),
            function_version(&name, 7).as_str(),
            function_alias(&name, "live").as_str(),
            function_environment(&name, "$LATEST").as_str(),
        ] {
            assert_eq!(parse_function(key), Some(name.clone()), "{key}");
        }
        assert_eq!(parse_function("functioncode/ab/echo:1"), None);
        assert!(function_version(&name, 9).as_str() < function_version(&name, 10).as_str());
    }
}
