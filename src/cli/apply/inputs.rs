//! Reads an API file, and the files and variables that it names.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use clap::Args;

use crate::endpoint::variable;
use crate::output;
use turnpike_api_file::{
    ApiFile, CREDENTIAL_PARAMETER, CertificateChain, Environment, KEY_PARAMETER, MAX_FILE, Source,
    WantedApi,
};
use turnpike_control::wire::MAX_BODY;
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
    Unread,
}

/// A file with everything that it names.
pub(super) struct ApiInput {
    pub(super) api: WantedApi,
    /// The value of the backend's credential.
    pub(super) credential: Option<String>,
    /// The private key of the certificate, in PEM.
    key: Option<String>,
}

impl ApiInput {
    /// The values of the template's parameters.
    pub(super) fn parameters(&self) -> impl Iterator<Item = (&str, &String)> {
        let all = [(CREDENTIAL_PARAMETER, &self.credential), (KEY_PARAMETER, &self.key)];
        all.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)))
    }
}

impl FileChoice {
    fn path(&self) -> &Path {
        self.file.as_deref().unwrap_or(Path::new(""))
    }

    /// Adds the file's name to an error.
    fn named<T, E: Into<anyhow::Error>>(&self, result: Result<T, E>) -> anyhow::Result<T> {
        result.map_err(|error| error.into().context(self.path().display().to_string()))
    }

    fn parse(&self) -> anyhow::Result<ApiFile> {
        let bytes = read(self.path(), MAX_FILE)?;
        self.named(ApiFile::parse(&bytes))
    }

    /// The settings of the chosen environment.
    pub(super) fn select(&self) -> anyhow::Result<Environment> {
        let file = self.parse()?;
        let names = file.environments().collect::<Vec<_>>().join(" or ");
        ensure!(
            self.env.is_some() || file.has_backend() || names.is_empty(),
            "only the file's environments have a backend; add --env with {names}"
        );
        self.named(file.select(self.env.as_deref()))
    }

    /// Checks the chosen environment, or else all. Returns the names of their APIs.
    pub(super) fn check(&self) -> anyhow::Result<Vec<String>> {
        let file = self.parse()?;
        let mut labels: Vec<_> = file.environments().map(Some).collect();
        if self.env.is_some() {
            labels = vec![self.env.as_deref()];
        } else if file.has_backend() || labels.is_empty() {
            labels.insert(0, None);
        }
        let (mut names, mut warnings, mut domains) = (Vec::new(), Vec::new(), BTreeSet::new());
        for label in labels {
            let api = file.select(label).map_err(Into::into).and_then(|it| self.wanted(it));
            let api = self.named(api.and_then(|api| Ok(api.check_document().map(|()| api)?)));
            let api = api.with_context(|| {
                label.map_or("invalid file".into(), |it| format!("invalid environment {it}"))
            })?;
            let new = api.warnings.iter().chain(&api.repairs).filter(|it| !warnings.contains(*it));
            warnings.extend(new.cloned().collect::<Vec<_>>());
            if api.file().domain().is_some_and(|it| !domains.insert(it.to_owned())) {
                let problem = "another environment has this name; they cannot share a cluster";
                warnings.push(api.file().error(&["domain"], problem).to_string());
            }
            names.push(api.file().name());
        }
        warnings.iter().for_each(|it| self.warn(it));
        Ok(names)
    }

    fn warn(&self, warning: &str) {
        output::mention(output::lines([format!("warning: {}: {warning}", self.path().display())]));
    }

    pub(super) fn read(&self, secrecy: Secrecy) -> anyhow::Result<ApiInput> {
        let mut api = self.named(self.wanted(self.select()?))?;
        api.warnings.iter().for_each(|it| self.warn(it));
        let (file, mut credential, mut key) = (api.file(), None, None);
        let about = |keys: &[&str], error: anyhow::Error| file.error(keys, format!("{error:#}"));
        if let Some((source, header)) = file.credential().filter(|_| secrecy != Secrecy::Unread) {
            match self.credential(&source, header).map_err(|it| about(&["backend-credential"], it))
            {
                Err(error) if secrecy == Secrecy::Optional => {
                    self.warn(&format!("{error}; the credential is not compared"));
                }
                read => credential = Some(self.named(read)?),
            }
        }
        if let Some((certificate, own_key)) = file.certificate() {
            let own_key = Some(own_key).filter(|_| secrecy == Secrecy::Required);
            let read = self.certificate(certificate, own_key, file.domain().unwrap_or_default());
            let (chain, read_key) = self.named(read.map_err(|it| about(&["domain"], it)))?;
            (api.certificate, key) = (Some(chain), read_key);
        }
        Ok(ApiInput { api, credential, key })
    }

    fn wanted(&self, file: Environment) -> anyhow::Result<WantedApi> {
        let document = file.openapi().map(|path| match path.contains("://") {
            // The same file must give the same API, whatever the service runs at that moment.
            true => bail!("expected a path; download the document, and keep it beside this file"),
            false => read(&self.beside(path), MAX_BODY),
        });
        let document =
            document.transpose().map_err(|it| file.error(&["openapi"], format!("{it:#}")))?;
        Ok(WantedApi::new(file, document.as_deref())?)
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

    fn credential(&self, source: &Source, header: &str) -> anyhow::Result<String> {
        let bytes = self.secret(source)?;
        let text = turnpike_control::text_file::decode(&bytes)?;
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

    /// Reads a certificate, and checks its key. The stack would hide these errors, because they may
    /// quote a secret.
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
