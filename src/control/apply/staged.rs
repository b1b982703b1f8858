//! A fork of the catalog on which an operation makes its changes before it commits them together.

use std::rc::Rc;

use serde_json::Value;

use turnpike_catalog::{Document, Edit, Key, Prefix, Stored, Witness};
use turnpike_control::Control;
use turnpike_control::wire::{Call, Error};
use turnpike_model::arn;

/// The control plane on a fork.
pub(crate) struct Staged<'a> {
    /// The cluster's own control plane.
    pub(crate) real: &'a Control,
    pub(crate) control: Control,
}

struct NoWitness;

impl Witness for NoWitness {
    fn record(&self, _: &Edit) -> Edit {
        Edit::new()
    }

    fn committed(&self) {}
}

impl<'a> Staged<'a> {
    pub(crate) async fn new(real: &'a Control) -> Result<Self, Error> {
        real.catalog.fresh().await?;
        Ok(Self { real, control: real.on_fork(&real.catalog.staged()) })
    }

    pub(crate) fn get<T: Document>(&self, key: &Key<T>) -> Result<Option<Stored<T>>, Error> {
        Ok(self.control.catalog.get(key)?)
    }

    pub(crate) fn value<T: Document>(&self, key: &Key<T>) -> Result<Option<T>, Error> {
        Ok(self.get(key)?.map(|found| found.value))
    }

    /// A document that a service's record names.
    pub(crate) fn require<T: Document>(&self, key: &Key<T>) -> Result<T, Error> {
        self.value(key)?.ok_or_else(|| Error::conflict(format!("The document {key:?} is missing.")))
    }

    pub(crate) async fn edit(&self, edit: Edit) -> Result<(), Error> {
        Ok(Box::pin(self.control.catalog.commit(edit)).await.map(drop)?)
    }

    /// Writes a document unless it has this value. The final commit depends on it in both cases.
    pub(crate) async fn write<T: Document + PartialEq>(
        &self,
        key: &Key<T>,
        value: &T,
    ) -> Result<(), Error> {
        match self.get(key)? {
            Some(found) if found.value == *value => {
                self.edit(Edit::new().rely_on(key, &found)).await
            }
            found => self.edit(Edit::new().upsert(key, found.as_ref(), value)).await,
        }
    }

    /// Removes a document if it exists.
    pub(crate) async fn remove<T>(&self, key: &Key<T>) -> Result<(), Error> {
        match self.control.catalog.read(|it| it.exists(key)) {
            true => self.edit(Edit::new().discard(key)).await,
            false => Ok(()),
        }
    }

    /// Makes the final commit fail if a document below a prefix changes meanwhile.
    pub(crate) async fn rely_on_all<T>(&self, prefix: &Prefix<T>) -> Result<(), Error> {
        self.edit(self.control.catalog.read(|it| Edit::new().unchanged(it, prefix))).await
    }

    /// Calls one of API Gateway's operations. The caller has been authorized for the whole service.
    pub(crate) async fn call(&self, method: &str, path: &str, body: Value) -> Result<Value, Error> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let call = Call {
            method: method.to_owned(),
            path: path.to_owned(),
            body: body.into(),
            ..Call::default()
        };
        as_root(&self.control, call).await
    }

    /// The ARN of a resource in the cluster's account.
    pub(crate) fn arn(&self, service: &str, resource: &str) -> String {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        format!("arn:{}:{service}:{region}:{account}:{resource}", arn::partition(region))
    }

    /// Commits all changes, and waits until every live node serves them.
    pub(crate) async fn commit(&self) -> Result<(), Error> {
        if let Some(edit) = self.control.catalog.take_staged() {
            let committed = self.real.catalog.commit_in_parts(edit, self.real.clock.seconds());
            self.real.settle(Box::pin(committed).await?).await;
        }
        Ok(())
    }
}

/// Calls an operation of a service with a JSON protocol, such as `CertificateManager.DeleteCertificate`.
pub(crate) async fn call_json(
    control: &Control,
    target: &str,
    input: Value,
) -> Result<Value, Error> {
    let headers = [("x-amz-target", target), ("content-type", "application/x-amz-json-1.0")];
    let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let call = Call {
        method: "POST".into(),
        path: "/".into(),
        headers,
        body: input.to_string().into(),
        ..Call::default()
    };
    as_root(control, call).await
}

async fn as_root(control: &Control, call: Call) -> Result<Value, Error> {
    let response = control.serve_for(&call, control.iam.root(), Rc::new(NoWitness)).await?;
    Ok(serde_json::from_slice(&response.body).unwrap_or_default())
}

/// The name of a file without its folders, which differ between those who apply it.
pub(crate) fn base_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
