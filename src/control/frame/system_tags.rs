//! The `aws:cloudformation:*` tags, which only a stack can set, when it creates a resource.
//!
//! They are not part of the call, so they need no permission and no policy sees them in
//! `aws:TagKeys`. They are stored with the other tags, but do not count toward any limit.

use turnpike_model::rest::Strings;

/// The start of their keys.
pub const PREFIX: &str = "aws:cloudformation:";

tokio::task_local! {
    static OF_NEW: Strings;
}

/// Runs `work`, and gives these system tags to the resources that its calls create.
pub async fn scope<T>(tags: Strings, work: impl Future<Output = T>) -> T {
    OF_NEW.scope(tags, work).await
}

/// The tags to store for a new resource: the validated tags of the call, and those of [`scope`].
pub fn added_to(mut tags: Strings) -> Strings {
    tags.extend(OF_NEW.try_with(Clone::clone).unwrap_or_default());
    tags
}

/// Separates stored tags into the system tags and the user's.
pub fn split(tags: &Strings) -> (Strings, Strings) {
    tags.clone().into_iter().partition(|(key, _)| key.starts_with(PREFIX))
}

/// Applies a caller's change to stored tags, and returns the user's tags for the service to
/// validate. Fails if the change adds, alters or removes a system tag.
pub fn change(tags: &mut Strings, change: impl FnOnce(&mut Strings)) -> Result<Strings, String> {
    let (before, _) = split(tags);
    change(tags);
    let (after, own) = split(tags);
    match before.keys().chain(after.keys()).find(|key| before.get(*key) != after.get(*key)) {
        Some(key) => Err(format!(
            "Invalid tag '{key:.128}': keys that start with aws: are reserved, and cannot be set \
             or removed"
        )),
        None => Ok(own),
    }
}
