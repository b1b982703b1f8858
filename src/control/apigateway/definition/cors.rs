//! The JSON and the checks of an HTTP API's CORS configuration.

use http::HeaderName;

use turnpike_control::wire::{Error, Input, Members};
use turnpike_model::http::Cors;
use turnpike_model::rest::Verb;

/// Maximum of `maxAge`, in seconds.
const MAX_AGE: i64 = 86_400;
/// Maximum size of the texts of one list, in bytes: most lists become one header.
const MAX_LIST: usize = 10_240;

/// Reads `corsConfiguration`, without checking its values.
pub(crate) fn read(input: &Input) -> Result<Cors, Error> {
    Ok(Cors {
        allow_origins: input.texts("allowOrigins")?,
        allow_methods: input.texts("allowMethods")?,
        allow_headers: input.texts("allowHeaders")?,
        expose_headers: input.texts("exposeHeaders")?,
        max_age: input.integer("maxAge")?,
        allow_credentials: input.boolean("allowCredentials")?,
    })
}

/// What must be true of a configuration, however it came to be so.
pub(crate) fn check(cors: &Cors) -> Result<(), Error> {
    let is_header = |name: &str| HeaderName::try_from(name).is_ok();
    let is_verb =
        |verb: &str| Verb::parse(&verb.to_ascii_uppercase()).is_some_and(|verb| verb != Verb::Any);
    check_list("allowOrigins", cors.allow_origins.as_deref(), Cors::is_origin)?;
    check_list("allowMethods", cors.allow_methods.as_deref(), is_verb)?;
    check_list("allowHeaders", cors.allow_headers.as_deref(), is_header)?;
    check_list("exposeHeaders", cors.expose_headers.as_deref(), is_header)?;
    if cors.max_age.is_some_and(|age| !(-1..=MAX_AGE).contains(&age)) {
        return Err(Error::bad_request(format!("MaxAge must be between -1 and {MAX_AGE}")));
    }
    let allows_all = cors.allow_origins.iter().flatten().any(|origin| origin == "*");
    if allows_all && cors.allow_credentials == Some(true) {
        return Err(Error::bad_request(
            "allow-credentials is not supported if 'allow-origin' is *",
        ));
    }
    Ok(())
}

fn check_list(
    name: &str,
    list: Option<&[String]>,
    is_valid: fn(&str) -> bool,
) -> Result<(), Error> {
    let list = list.unwrap_or_default();
    if list.iter().map(String::len).sum::<usize>() > MAX_LIST {
        return Err(Error::bad_request(format!(
            "Invalid {name}, can be at most {MAX_LIST} bytes."
        )));
    }
    match list.iter().find(|item| *item != "*" && !is_valid(item)) {
        Some(item) => Err(Error::bad_request(format!("Invalid {name} specified: {item:.200}"))),
        None => Ok(()),
    }
}

/// A configuration as answers have it.
pub(crate) fn members(cors: &Cors) -> Members {
    Members::new()
        .some("allowCredentials", cors.allow_credentials)
        .some("allowHeaders", cors.allow_headers.clone())
        .some("allowMethods", cors.allow_methods.clone())
        .some("allowOrigins", cors.allow_origins.clone())
        .some("exposeHeaders", cors.expose_headers.clone())
        .some("maxAge", cors.max_age)
}
