//! By whose rights a service or a function is called: the `credentials` of an integration or an
//! authorizer.

use turnpike_aws::client::As;
use turnpike_mapping::uri::Uri;
use turnpike_model::rest::Strings;

/// By whose rights a service is called (docs/internals/aws/integrations.md#credentials).
#[derive(Clone, Debug, PartialEq)]
pub enum Rights {
    /// The node's own. The default.
    Node,
    /// Those of a role, by its ARN.
    Role(String),
    /// The caller's.
    Caller,
    /// Nobody's: the setting is neither a role nor the caller.
    Nobody(String),
}

impl Rights {
    /// Reads a `credentials` setting, which may contain stage variables.
    pub fn of(credentials: &str, variables: &Strings) -> Self {
        if credentials.is_empty() {
            return Self::Node;
        }
        // Parameters are not supported here. Their placeholders stay, which makes the ARN invalid.
        let arn = Uri::compile(credentials, variables).render(|_| None);
        let parts: Vec<&str> = arn.splitn(6, ':').collect();
        match parts[..] {
            ["arn", _, "iam", "", "*", "user/*"] => Self::Caller,
            ["arn", _, "iam", "", _, role]
                if role.starts_with("role/") && !role.contains(['{', '}']) =>
            {
                Self::Role(arn)
            }
            _ => Self::Nobody(arn),
        }
    }

    /// The identity that the node takes. None if it is the caller's, or nobody's.
    pub fn identity(&self) -> Option<As<'_>> {
        match self {
            Self::Node => Some(As::Node),
            Self::Role(arn) => Some(As::Role(arn)),
            Self::Caller | Self::Nobody(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_say_by_whose_rights() {
        let variables = Strings::from([("role".to_owned(), "writer".to_owned())]);
        let role = |arn: &str| Rights::Role(arn.to_owned());
        for (credentials, expected) in [
            ("", Rights::Node),
            ("arn:aws:iam::000000000000:role/r", role("arn:aws:iam::000000000000:role/r")),
            (
                "arn:aws-cn:iam::1:role/a/${stageVariables.role}",
                role("arn:aws-cn:iam::1:role/a/writer"),
            ),
            ("arn:aws:iam::*:user/*", Rights::Caller),
            ("arn:aws:iam::1:role/{x}", Rights::Nobody("arn:aws:iam::1:role/{x}".to_owned())),
            ("arn:aws:iam::1:user/u", Rights::Nobody("arn:aws:iam::1:user/u".to_owned())),
            ("${stageVariables.none}", Rights::Nobody(String::new())),
        ] {
            assert_eq!(Rights::of(credentials, &variables), expected, "{credentials}");
        }
    }
}
