//! The other files and the variables that a file names. Its reader sends their contents with it.

use crate::file::Environment;
use crate::forms::{AnyForm, OrOff, Several};
use crate::settings::{Backend, Credential, Source};
use crate::values::RouteKey;

/// Where a file's OpenAPI document is.
pub enum DocumentSource<'a> {
    /// In the file at this path.
    Path(&'a str),
    /// In the API file itself.
    Text(&'a str),
}

/// A setting whose value is in another file or in a variable.
pub struct FileInput<'a> {
    /// The keys that lead to the setting.
    pub keys: Vec<String>,
    /// Where its value is.
    pub source: Source,
    /// What the value is.
    pub kind: InputKind<'a>,
}

/// What the value of a [`FileInput`] is.
#[derive(Clone, Copy, PartialEq)]
pub enum InputKind<'a> {
    /// The value of this header.
    Credential(&'a str),
    /// The certificates of authorities.
    Authorities,
    /// A certificate with its chain.
    Certificate,
    /// The private key of the certificate that is the input before this one.
    Key,
}

impl FileInput<'_> {
    /// The name under which the value is sent.
    pub fn setting(&self) -> String {
        self.keys.join(".")
    }

    /// The key of the setting's entry of `routes`, which is empty at the top level.
    pub(crate) fn route(&self) -> &str {
        if self.keys[0] == "routes" { &self.keys[1] } else { "" }
    }

    /// The [`keys`](Self::keys), as errors take them.
    pub fn path(&self) -> Vec<&str> {
        self.keys.iter().map(String::as_str).collect()
    }
}

impl Environment {
    /// The OpenAPI document.
    pub fn openapi(&self) -> Option<DocumentSource<'_>> {
        let value = self.settings.openapi.as_ref()?.trim();
        Some(if value.contains('\n') || value.starts_with('{') {
            DocumentSource::Text(value)
        } else {
            DocumentSource::Path(value)
        })
    }

    /// All secrets and certificates.
    pub fn inputs(&self) -> Vec<FileInput<'_>> {
        let (settings, mut all) = (&self.settings, Vec::new());
        of_backend(&mut all, &[], &settings.backend, &settings.backend_credential);
        for key in &self.route_keys {
            let own =
                crate::pattern::parse(key).ok().and_then(|it| settings.routes.get(&RouteKey(it)));
            own.into_iter().for_each(|it| {
                of_backend(&mut all, &["routes", key], &it.backend, &it.backend_credential)
            });
        }
        for (index, domain) in Several::of(&settings.domain).iter().enumerate() {
            let keys = self.domain_keys(index);
            let parts = [
                ("clients", OrOff::of(&domain.clients)),
                ("certificate", domain.certificate.as_ref()),
                ("key", domain.key.as_ref()),
            ];
            add_pem(&mut all, &keys, parts);
        }
        all
    }

    /// The keys that lead to an item of `domain`.
    pub(crate) fn domain_keys(&self, index: usize) -> Vec<String> {
        let is_list = self.settings.domain.as_ref().is_some_and(|it| it.is_list);
        ["domain".to_owned()].into_iter().chain(is_list.then(|| index.to_string())).collect()
    }
}

fn of_backend<'a>(
    all: &mut Vec<FileInput<'a>>,
    start: &[&str],
    backend: &Option<AnyForm<Backend>>,
    credential: &'a Option<AnyForm<Credential>>,
) {
    let keys = |more: &[&str]| Vec::from_iter(start.iter().chain(more).map(|it| (*it).to_owned()));
    all.extend(credential.as_ref().map(|it| FileInput {
        keys: keys(&["backend-credential"]),
        source: it.source(),
        kind: InputKind::Credential(it.header()),
    }));
    if let Some(tls) = backend.as_ref().and_then(|it| it.tls.as_ref()) {
        let parts = [
            ("ca", tls.ca.as_ref()),
            ("certificate", tls.certificate.as_ref()),
            ("key", tls.key.as_ref()),
        ];
        add_pem(all, &keys(&["backend", "tls"]), parts);
    }
}

/// Adds authorities, a certificate and its key, each with the last of its keys.
fn add_pem(
    all: &mut Vec<FileInput<'_>>,
    start: &[String],
    parts: [(&str, Option<&AnyForm<Source>>); 3],
) {
    let kinds = [InputKind::Authorities, InputKind::Certificate, InputKind::Key];
    all.extend(parts.into_iter().zip(kinds).filter_map(|((key, source), kind)| {
        Some(FileInput {
            keys: [start, &[key.to_owned()]].concat(),
            source: source?.0.clone(),
            kind,
        })
    }));
}
