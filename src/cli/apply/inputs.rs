//! Reads an API file, and the files and variables that it names.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use clap::Args;

use crate::endpoint::variable;
use crate::output;
use turnpike_api_file::{
    ApiFile, CredentialUse, DocumentSource, Environment, MAX_DOCUMENT, MAX_FILE, Source, WantedApi,
};
use turnpike_apply::{ApplyRequest, CertificateChain};
use turnpike_control::text_file::decode;
use turnpike_identity::certificate::{Facts, is_signed_by, with_key};
use turnpike_identity::pem;
use turnpike_import::BackendCredential;
use turnpike_observe::clock::Clock;

/// Maximum size of a file with a secret or a certificate, in bytes.
const MAX_SECRET_FILE: usize = 256 << 10;

/// The file and the environment that a command is about.
#[derive(Args)]
pub(super) struct FileChoice {
    /// The YAML file that describes the API.
    #[arg(required = true)]
    file: Option<PathBuf>,
    /// One of the file's environments [default: the settings at its top level].
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
}

/// Whether a command needs the secrets that a file names.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Secrecy {
    Required,
    /// A credential that cannot be read is not compared.
    Optional,
}

impl FileChoice {
    fn path(&self) -> &Path {
        self.file.as_deref().unwrap_or(Path::new(""))
    }

    /// Adds the file's name to an error.
    fn named<T, E: Into<anyhow::Error>>(&self, result: Result<T, E>) -> anyhow::Result<T> {
        result.map_err(|error| error.into().context(self.path().display().to_string()))
    }

    fn parse(&self) -> anyhow::Result<(ApiFile, Vec<u8>)> {
        let bytes = read(self.path(), MAX_FILE)?;
        Ok((self.named(ApiFile::parse(&bytes))?, bytes))
    }

    /// The name of a service, if that is given in the place of a file.
    pub(super) fn service_name(&self) -> Option<String> {
        let is_name = |it: &&str| !it.contains(['.', '/']) && !self.path().is_file();
        let name = self.path().to_str().filter(is_name)?;
        Some(self.env.as_ref().map_or(name.to_owned(), |it| format!("{name}-{it}")))
    }

    /// The settings of the chosen environment, and the file's bytes.
    pub(super) fn select(&self) -> anyhow::Result<(Environment, Vec<u8>)> {
        let (file, bytes) = self.parse()?;
        let names = file.environments().collect::<Vec<_>>().join(" or ");
        ensure!(
            self.env.is_some() || file.has_backend() || names.is_empty(),
            "only the file's environments have a backend; add --env with {names}"
        );
        Ok((self.named(file.select(self.env.as_deref()))?, bytes))
    }

    /// Checks the chosen environment, or else all. Returns the names of their APIs.
    pub(super) fn check(&self) -> anyhow::Result<Vec<String>> {
        let (file, _) = self.parse()?;
        let mut labels: Vec<_> = file.environments().map(Some).collect();
        if self.env.is_some() {
            labels = vec![self.env.as_deref()];
        } else if file.has_backend() || labels.is_empty() {
            labels.insert(0, None);
        }
        let (mut names, mut warnings, mut domains) = (Vec::new(), Vec::new(), BTreeSet::new());
        for label in labels {
            let api = file.select(label).map_err(Into::into).and_then(|it| self.wanted(it));
            let api = self.named(api).with_context(|| {
                label.map_or("invalid file".into(), |it| format!("invalid environment {it}"))
            })?;
            let new = api.warnings.iter().chain(&api.repairs).filter(|it| !warnings.contains(*it));
            warnings.extend(new.cloned().collect::<Vec<_>>());
            if api.file.domain().is_some_and(|it| !domains.insert(it.to_owned())) {
                let problem = "another environment has this name; they cannot share a cluster";
                warnings.push(api.file.error(&["domain"], problem).to_string());
            }
            names.push(api.file.name());
        }
        warnings.iter().for_each(|it| self.warn(it));
        Ok(names)
    }

    pub(super) fn warn(&self, warning: &str) {
        output::mention(output::lines([format!("warning: {}: {warning}", self.path().display())]));
    }

    /// The service's name, and the file with everything that it names.
    pub(super) fn read(&self, secrecy: Secrecy) -> anyhow::Result<(String, ApplyRequest)> {
        let (file, bytes) = self.select()?;
        let mut request = ApplyRequest {
            file_name: self.path().file_name().unwrap_or_default().to_string_lossy().into_owned(),
            file: self.named(decode(&bytes))?.into_owned(),
            environment: self.env.clone(),
            document: self.named(self.document(&file))?,
            ..ApplyRequest::default()
        };
        let about = |keys: &[&str], error: anyhow::Error| file.error(keys, format!("{error:#}"));
        for used in file.credentials() {
            match self.credential(&used).map_err(|it| about(&used.keys(), it)) {
                Err(error) if secrecy == Secrecy::Optional => {
                    self.warn(&format!("{error}; the credential is not compared"));
                }
                read => drop(
                    request.secrets.credentials.insert(used.route.to_owned(), self.named(read)?),
                ),
            }
        }
        if let Some((certificate, key)) = file.certificate() {
            let key = Some(key).filter(|_| secrecy == Secrecy::Required);
            let read = self.certificate(certificate, key, file.domain().unwrap_or_default());
            let (chain, key) = self.named(read.map_err(|it| about(&["domain"], it)))?;
            (request.certificate, request.secrets.certificate_key) = (Some(chain), key);
        }
        Ok((file.name(), request))
    }

    fn wanted(&self, file: Environment) -> anyhow::Result<WantedApi> {
        let document = self.document(&file)?;
        Ok(WantedApi::new(file, document.as_deref())?)
    }

    fn document(&self, file: &Environment) -> anyhow::Result<Option<String>> {
        let Some(DocumentSource::Path(path)) = file.openapi() else { return Ok(None) };
        let text = match path.contains("://") {
            // The same file must give the same API, whatever the service runs at that moment.
            true => {
                Err(anyhow!("expected a path; download the document, and keep it beside this file"))
            }
            false => {
                read(&self.beside(path), MAX_DOCUMENT).and_then(|it| Ok(decode(&it)?.into_owned()))
            }
        };
        Ok(Some(text.map_err(|it| file.error(&["openapi"], format!("{it:#}")))?))
    }

    /// A path in the file is relative to the file.
    fn beside(&self, path: &str) -> PathBuf {
        self.path().parent().unwrap_or(Path::new("")).join(path)
    }

    /// The errors do not quote a name that could be the secret itself.
    fn secret(&self, source: &Source) -> anyhow::Result<Vec<u8>> {
        let Some(name) = &source.env else {
            let path = self.beside(source.file.as_deref().unwrap_or_default());
            ensure!(path.exists(), "the file does not exist; its path is relative to the API file");
            return read(&path, MAX_SECRET_FILE);
        };
        let is_name = !name.contains(char::is_lowercase) && name.split('_').all(|it| it.len() < 16);
        let shown = if is_name { name } else { "that env names" };
        Ok(variable(name).with_context(|| format!("the variable {shown} is not set"))?.into())
    }

    fn credential(
        &self,
        CredentialUse { source, header, .. }: &CredentialUse<'_>,
    ) -> anyhow::Result<String> {
        let bytes = self.secret(source)?;
        let text = decode(&bytes)?;
        let has_name = text.trim_start().to_ascii_lowercase().starts_with(&format!("{header}: "));
        let line = match has_name || *header == "authorization" {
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

    /// Reads a certificate, and checks its key.
    fn certificate(
        &self,
        source: &Source,
        key: Option<&Source>,
        domain: &str,
    ) -> anyhow::Result<(CertificateChain, Option<String>)> {
        let all = pem::certificates(&self.secret(source).context("can't read the certificate")?)
            .map_err(|it| anyhow!("invalid certificate: {it}"))?;
        let (leaf, issuers) = all.split_first().context("the file has no certificate")?;
        let chain = CertificateChain {
            certificate: pem::write_certificates(std::slice::from_ref(leaf)),
            chain: pem::write_certificates(issuers),
        };
        let Some(key) = key else { return Ok((chain, None)) };
        let key = pem::private_key(&self.secret(key).context("can't read the key")?)
            .map_err(|it| anyhow!("invalid key: {it}"))?;
        let key = pem::write_key(&key);
        with_key(vec![leaf.clone()], key.as_bytes()).map_err(|it| anyhow!("invalid key: {it}"))?;
        ensure!(
            is_signed_by(leaf, issuers.first().unwrap_or(leaf)),
            "the certificate's issuer must follow it in the file; use the file with the full chain"
        );
        let facts = Facts::read(leaf).context("invalid certificate")?;
        let wildcard = domain.split_once('.').map(|(_, parent)| format!("*.{parent}"));
        ensure!(
            facts.names.iter().any(|it| it == domain || Some(it) == wildcard.as_ref()),
            "the certificate is for [{}], but expected one for {domain}",
            facts.names.join(", ")
        );
        // An API whose certificate has expired must still be able to get other changes.
        if facts.not_after <= Clock::system().seconds() {
            self.warn("the domain name's certificate has expired");
        }
        Ok((chain, Some(key)))
    }
}

fn read(path: &Path, limit: usize) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(limit as u64 + 1).read_to_end(&mut bytes));
    read.with_context(|| format!("can't read {}", path.display()))?;
    ensure!(bytes.len() <= limit, "{} is larger than the limit of {limit} bytes", path.display());
    Ok(bytes)
}
