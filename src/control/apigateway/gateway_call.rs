//! A call to either version of API Gateway, and how its operations read and change the catalog.

use turnpike_catalog::{Document, Documents, Edit, Key, Prefix, Stored, keys};
use turnpike_control::wire::{Call, Error, Input};
use turnpike_control::{Context, Control};
use turnpike_model::id::ApiId;

/// A call that has found its operation. Each `VERSION` of the API adds its operations as methods.
pub(crate) struct GatewayCall<'a, const VERSION: u8> {
    pub(crate) control: &'a Control,
    pub(crate) call: &'a Call,
    pub(crate) body: &'a Input,
}

impl<'a, const VERSION: u8> GatewayCall<'a, VERSION> {
    pub(crate) fn new(context: &'a Context) -> Result<Self, Error> {
        refuse_edit_of_service(&context.control, &context.call)?;
        Ok(Self { control: &context.control, call: &context.call, body: &context.input.members })
    }

    /// Runs `look` on one consistent view of the catalog.
    pub(crate) fn read<T>(
        &self,
        look: impl FnOnce(&Documents<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.control.catalog.read(look)
    }

    /// The documents directly under a prefix.
    pub(crate) fn list<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        self.list_below(prefix, |_| Ok(()))
    }

    /// The documents directly under a prefix, or the error of `parent` if their owner is missing.
    pub(crate) fn list_below<T: Document, P>(
        &self,
        prefix: &Prefix<T>,
        parent: impl FnOnce(&Documents<'_>) -> Result<P, Error>,
    ) -> Result<Vec<T>, Error> {
        self.read(|documents| {
            parent(documents)?;
            Ok(values(documents.list(prefix)?))
        })
    }

    /// Commits an edit and returns the index of the commit.
    pub(crate) async fn commit(&self, edit: Edit) -> Result<u64, Error> {
        Ok(self.control.catalog.commit(edit).await?)
    }

    /// Commits an edit and waits until every live node serves it.
    pub(crate) async fn publish(&self, edit: Edit) -> Result<(), Error> {
        self.control.settle(self.commit(edit).await?).await;
        Ok(())
    }

    /// Commits `edit` together with the update of a document, unless the document is unchanged.
    pub(crate) async fn save<T: Document + PartialEq>(
        &self,
        edit: Edit,
        key: &Key<T>,
        found: &Stored<T>,
        changed: &T,
    ) -> Result<(), Error> {
        if *changed != found.value {
            self.commit(edit.update(key, found, changed)).await?;
        }
        Ok(())
    }
}

/// Rejects a call that would change a service's API, stage or deployments.
fn refuse_edit_of_service(control: &Control, call: &Call) -> Result<(), Error> {
    if call.method == "GET" || control.catalog.is_staged() {
        return Ok(());
    }
    let api = match &call.segments().iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["v2", "apis", _, "stages", _, "cache", "authorizers"] => None,
        ["v2", "apis", api, ..] => control.catalog.get(&keys::api(&ApiId::new(*api)))?,
        _ => None,
    };
    api.and_then(|it| it.value.owner()).map_or(Ok(()), |it| Err(Error::bad_request(it.refusal())))
}

/// Documents without their revisions.
pub(crate) fn values<T>(found: Vec<Stored<T>>) -> Vec<T> {
    found.into_iter().map(|found| found.value).collect()
}

/// Adds the condition that a document exists until the commit. If the document is missing now, the
/// call is a bad request with the message `missing`.
pub(crate) fn require<T: Document>(
    documents: &Documents<'_>,
    edit: Edit,
    key: &Key<T>,
    missing: &str,
) -> Result<Edit, Error> {
    if documents.exists(key) { Ok(edit.require(key)) } else { Err(Error::bad_request(missing)) }
}

/// Fails with `taken` if a document under a prefix is a rival. Otherwise, the returned edit relies
/// on no rival appearing until the commit.
pub(crate) fn refuse_rivals<T: Document>(
    documents: &Documents<'_>,
    prefix: &Prefix<T>,
    is_rival: impl Fn(&T) -> bool,
    taken: Error,
) -> Result<Edit, Error> {
    if documents.list(prefix)?.iter().any(|other| is_rival(&other.value)) {
        return Err(taken);
    }
    Ok(Edit::new().unchanged(documents, prefix))
}
