//! Reads the files and variables that an API file names.

use std::collections::{HashMap, HashSet};

use anyhow::{Context, anyhow, ensure};

use super::files::{Parsed, read, warn};
use crate::endpoint::variable;
use turnpike_api_file::{
    DocumentSource, Environment, FileInput, FileText, Folder, InputKind, MAX_DOCUMENT, Source,
};
use turnpike_control::text_file::decode;
use turnpike_identity::certificate::{Facts, with_key};
use turnpike_identity::pem;
use turnpike_import::BackendCredential;
use turnpike_observe::clock::Clock;

/// Maximum size of a file with a secret or a certificate, in bytes.
const MAX_SECRET_FILE: usize = 256 << 10;

/// Which of the values that a file names a command needs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Secrecy {
    Required,
    /// A value that cannot be read is not compared, and the key of a domain name is not read.
    Optional,
    /// Only certificates are read, so that the files can be compared.
    Public,
}

/// The reader of one command. It checks each key once, although many files may name it.
pub(super) struct Inputs {
    secrecy: Secrecy,
    keys: HashMap<(String, Vec<u8>), String>,
}

impl Inputs {
    pub(super) fn new(secrecy: Secrecy) -> Self {
        Self { secrecy, keys: HashMap::new() }
    }

    /// A file with everything that one of its environments names.
    pub(super) fn read(&mut self, parsed: &Parsed, file: &Environment) -> anyhow::Result<FileText> {
        let document = document(parsed, file).with_context(|| parsed.name())?;
        let mut text = FileText {
            name: parsed.name(),
            text: parsed.text.clone(),
            document,
            ..FileText::default()
        };
        let mut certificate = String::new();
        for input in file.inputs() {
            let is_secret = matches!(input.kind, InputKind::Key | InputKind::Credential(_));
            let is_skipped = match self.secrecy {
                Secrecy::Required => false,
                Secrecy::Optional => is_secret && input.keys[0] == "domain",
                Secrecy::Public => is_secret,
            };
            if is_skipped {
                continue;
            }
            let value = self
                .value(parsed, &input, &certificate)
                .map_err(|it| file.error(&input.path(), format!("{it:#}")));
            certificate = value
                .as_ref()
                .ok()
                .filter(|_| input.kind == InputKind::Certificate)
                .cloned()
                .unwrap_or_default();
            match (value, self.secrecy) {
                (Ok(value), _) => drop(text.secrets.insert(input.setting(), value)),
                (Err(error), Secrecy::Required) => {
                    return Err(error).with_context(|| parsed.name());
                }
                (Err(error), Secrecy::Optional) => {
                    warn(&text.name, &format!("{error}; the value is not compared"))
                }
                // Two files then agree if they name the same source.
                (Err(_), Secrecy::Public) => {
                    let source = (
                        &input.source.env,
                        input
                            .source
                            .file
                            .as_ref()
                            .and_then(|it| std::path::Path::new(it).file_name()),
                    );
                    text.secrets.insert(input.setting(), format!("{source:?}"));
                }
            }
        }
        Ok(text)
    }

    /// `certificate` is the value of the previous input, if that is a certificate.
    fn value(
        &mut self,
        parsed: &Parsed,
        input: &FileInput<'_>,
        certificate: &str,
    ) -> anyhow::Result<String> {
        let bytes = secret(parsed, &input.source)?;
        match input.kind {
            InputKind::Credential(header) => credential(&bytes, header),
            InputKind::Authorities | InputKind::Certificate => {
                let all =
                    pem::certificates(&bytes).map_err(|it| anyhow!("invalid certificate: {it}"))?;
                ensure!(!all.is_empty(), "the file has no certificate");
                Ok(pem::write_certificates(&all))
            }
            InputKind::Key => {
                let pair = (certificate.to_owned(), bytes);
                if !self.keys.contains_key(&pair) {
                    self.keys.insert(pair.clone(), key(&pair.1, certificate)?);
                }
                Ok(self.keys[&pair].clone())
            }
        }
    }
}

fn document(parsed: &Parsed, file: &Environment) -> anyhow::Result<Option<String>> {
    let Some(DocumentSource::Path(path)) = file.openapi() else { return Ok(None) };
    let text = match path.contains("://") {
        // The same file must give the same API, whatever the service runs at that moment.
        true => {
            Err(anyhow!("expected a path; download the document, and keep it beside this file"))
        }
        false => {
            read(&parsed.beside(path), MAX_DOCUMENT).and_then(|it| Ok(decode(&it)?.into_owned()))
        }
    };
    Ok(Some(text.map_err(|it| file.error(&["openapi"], format!("{it:#}")))?))
}

/// The errors do not quote a name that could be the secret itself.
fn secret(parsed: &Parsed, source: &Source) -> anyhow::Result<Vec<u8>> {
    let Some(name) = &source.env else {
        let path = parsed.beside(source.file.as_deref().unwrap_or_default());
        ensure!(path.exists(), "the file does not exist; its path is relative to the API file");
        return read(&path, MAX_SECRET_FILE);
    };
    let is_name = !name.contains(char::is_lowercase) && name.split('_').all(|it| it.len() < 16);
    let shown = if is_name { name } else { "that env names" };
    Ok(variable(name).with_context(|| format!("the variable {shown} is not set"))?.into())
}

fn credential(bytes: &[u8], header: &str) -> anyhow::Result<String> {
    let text = decode(bytes)?;
    let has_name = text.trim_start().to_ascii_lowercase().starts_with(&format!("{header}: "));
    let line = match has_name || header == "authorization" {
        true => text.into_owned(),
        false => format!("{header}: {}", text.trim()),
    };
    let credential = BackendCredential::parse(line.as_bytes())?;
    ensure!(
        credential.header.eq_ignore_ascii_case(header),
        "the secret starts with the name of another header; name that header in the key header"
    );
    Ok(credential.value)
}

/// Reads a key, and checks that it is that of a certificate, unless that is empty.
fn key(bytes: &[u8], certificate: &str) -> anyhow::Result<String> {
    let key = pem::write_key(&pem::private_key(bytes).map_err(|it| anyhow!("invalid key: {it}"))?);
    if let Some(leaf) = pem::certificates(certificate.as_bytes()).into_iter().flatten().next() {
        with_key(vec![leaf], key.as_bytes()).map_err(|it| anyhow!("invalid key: {it}"))?;
    }
    Ok(key)
}

/// Fails if the certificate of a host is for other names.
pub(super) fn check_certificates(folder: &Folder) -> anyhow::Result<()> {
    let mut seen = HashSet::new();
    for api in &folder.services {
        for host in api.hosts().filter(|it| seen.insert(it.name)) {
            let all = host.certificate.and_then(|it| pem::certificates(it.as_bytes()).ok());
            let Some(facts) = all.and_then(|it| Facts::read(it.first()?)) else { continue };
            let wildcard = host.name.split_once('.').map(|(_, parent)| format!("*.{parent}"));
            if !facts.names.iter().any(|it| it == host.name || Some(it) == wildcard.as_ref()) {
                let problem = format!(
                    "the certificate is for [{}], but expected one for {}",
                    facts.names.join(", "),
                    host.name
                );
                return Err(api.error(&["domain"], problem).into());
            }
            // An API whose certificate has expired must still be able to get other changes.
            if facts.not_after <= Clock::system().seconds() {
                warn(&api.file_name, "the domain name's certificate has expired");
            }
        }
    }
    Ok(())
}
