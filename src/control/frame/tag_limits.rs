//! What tags outside API Gateway may be: each service has an error of its own for others.

use turnpike_model::rest::Strings;

/// Maximum number of tags.
pub const MAX_TAGS: usize = 50;
/// Maximum length of a tag's key, in characters.
pub const MAX_KEY: usize = 128;
/// Maximum length of a tag's value, in characters.
pub const MAX_VALUE: usize = 256;
/// Keys that begin so are AWS's own.
pub const RESERVED: &str = "aws:";

/// Refuses tags that are too many, or one that can't be.
pub fn check(tags: &Strings) -> Result<(), String> {
    let too_many = (tags.len() > MAX_TAGS).then(|| format!("There may be at most {MAX_TAGS} tags"));
    too_many.or_else(|| fault(tags)).map_or(Ok(()), Err)
}

/// What is wrong with the first tag that can't be.
fn fault(tags: &Strings) -> Option<String> {
    let is_valid = |(key, value): &(&String, &String)| {
        let is_reserved =
            key.get(..RESERVED.len()).is_some_and(|start| start.eq_ignore_ascii_case(RESERVED));
        let (key, value) = (key.chars().count(), value.chars().count());
        !is_reserved && (1..=MAX_KEY).contains(&key) && value <= MAX_VALUE
    };
    let (key, _) = tags.iter().find(|tag| !is_valid(tag))?;
    Some(format!(
        "Invalid tag '{key}': keys must have 1 to {MAX_KEY} characters and must not start with \
         {RESERVED}; values must have at most {MAX_VALUE} characters"
    ))
}
