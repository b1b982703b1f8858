//! Reads certificates and their keys from a directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rustls::sign::CertifiedKey;
use time::OffsetDateTime;
use turnpike_identity::certificate::{Facts, Unusable, with_key};
use turnpike_identity::pem::{self, Problem};

/// How the names of files with certificates end.
const CERTIFICATE: [&str; 2] = ["crt", "pem"];
/// How the names of files with private keys end.
const KEY: &str = "key";
/// The name of a file with the authority's certificate, which cert-manager puts beside `tls.crt`.
const AUTHORITY: &str = "ca";
/// The names of the certificate for clients that ask for none of the others, or name no host.
const DEFAULT: [&str; 2] = ["default", "tls"];

/// A certificate with its chain and its private key.
#[derive(Clone, Debug)]
pub struct Certificate {
    /// The host names that it is for, in small letters. The first label may be `*`.
    pub names: Vec<String>,
    /// When it expires, in seconds since 1970.
    pub expires: i64,
    /// When its renewal is overdue, in seconds since 1970.
    pub(super) overdue: i64,
    /// What clients are shown, and signatures are made with.
    pub(super) key: Arc<CertifiedKey>,
}

/// Maximum time before its expiry at which a certificate's renewal is overdue, in seconds.
const MAX_NOTICE: i64 = 7 * 24 * 3600;

/// When a certificate's renewal is overdue and when it expires, in seconds since 1970.
#[derive(Clone, Copy)]
pub(crate) struct Deadlines {
    pub(crate) overdue: i64,
    pub(crate) expires: i64,
}

impl Deadlines {
    /// Automatic renewal usually starts when a third of the lifetime remains, so it has failed if
    /// only a quarter remains.
    pub(super) fn of(facts: &Facts) -> Self {
        let notice = ((facts.not_after - facts.not_before) / 4).clamp(0, MAX_NOTICE);
        Self { overdue: facts.not_after - notice, expires: facts.not_after }
    }

    /// The earlier time of each kind.
    pub(super) fn earliest(self, other: Self) -> Self {
        Self { overdue: self.overdue.min(other.overdue), expires: self.expires.min(other.expires) }
    }
}

/// Certificates can't be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file or the directory can't be read.
    #[error("cannot read {}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    /// There is none.
    #[error(
        "{} has no certificates: add NAME.pem and NAME.key, or tls.crt and tls.key",
        .0.display()
    )]
    Empty(PathBuf),
    /// A certificate without a private key.
    #[error(
        "{} has no private key: add {} to the same directory",
        .0.display(), file(&.0.with_extension(KEY))
    )]
    NoKey(PathBuf),
    /// A private key without a certificate.
    #[error(
        "{} has no certificate: add {} to the same directory",
        .0.display(), file(&.0.with_extension(CERTIFICATE[1]))
    )]
    NoCertificate(PathBuf),
    /// Not a certificate.
    #[error("{} is not a valid PEM certificate: {}", .0.display(), .1)]
    BadCertificate(PathBuf, Problem),
    /// Not a private key.
    #[error("{} is not a usable PEM private key: {}", .0.display(), .1)]
    BadKey(PathBuf, Problem),
    /// Two certificates for one key.
    #[error("{} and {} have the same name: remove one of them", .0.display(), .1.display())]
    Doubled(PathBuf, PathBuf),
    /// The key of another certificate.
    #[error(
        "{} does not match the first certificate in {}: use that certificate's key, and put the \
         server certificate before its chain",
        .0.display(), file(.1)
    )]
    OtherKey(PathBuf, PathBuf),
    /// Clients would refuse it.
    #[error("{} expired on {}: renew it, or remove it and its key", .0.display(), date(*.1))]
    Expired(PathBuf, i64),
    /// The library for TLS refuses its settings.
    #[error("cannot set up TLS")]
    Settings(#[from] rustls::Error),
}

/// A certificate's file and that of its key, if they are there.
type Pair = [Option<PathBuf>; 2];

/// What a directory has, by the files' names without their extensions.
#[derive(Debug, Default)]
pub struct Directory {
    pairs: BTreeMap<String, Pair>,
}

impl Directory {
    /// Lists a directory. Files that are neither certificates nor keys don't matter, and hidden
    /// ones are Kubernetes's own.
    pub fn list(directory: &Path) -> Result<Self, Error> {
        let failed = |error| Error::Read(directory.to_owned(), error);
        let mut pairs: BTreeMap<String, Pair> = BTreeMap::new();
        for entry in fs::read_dir(directory).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            let (Some(name), Some(kind)) = (path.file_stem(), path.extension()) else { continue };
            let name = name.to_string_lossy().into_owned();
            let is_key = kind == KEY;
            if name.starts_with('.') || !(is_key || CERTIFICATE.iter().any(|known| kind == *known))
            {
                continue;
            }
            let place = &mut pairs.entry(name).or_default()[usize::from(is_key)];
            if let Some(other) = place.replace(path.clone()) {
                return Err(Error::Doubled(other, path));
            }
        }
        pairs.retain(|name, [_, key]| name != AUTHORITY || key.is_some());
        if pairs.is_empty() {
            return Err(Error::Empty(directory.to_owned()));
        }
        Ok(Self { pairs })
    }

    /// All files.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.pairs.values().flatten().flatten().map(PathBuf::as_path)
    }

    /// The files with private keys.
    pub fn keys(&self) -> impl Iterator<Item = &Path> {
        self.pairs.values().filter_map(|[_, key]| key.as_deref())
    }

    /// Reads all certificates as of this time, each with its file's name.
    pub fn read(&self, now: i64) -> impl Iterator<Item = (&str, Result<Certificate, Error>)> {
        self.pairs.iter().map(move |(name, pair)| (name.as_str(), Certificate::read(pair, now)))
    }
}

impl Certificate {
    fn read(pair: &Pair, now: i64) -> Result<Self, Error> {
        let (certificate, key) = match pair {
            [Some(certificate), Some(key)] => (certificate, key),
            [Some(certificate), None] => return Err(Error::NoKey(certificate.clone())),
            [None, key] => return Err(Error::NoCertificate(key.clone().unwrap_or_default())),
        };
        let bytes =
            |path: &PathBuf| fs::read(path).map_err(|error| Error::Read(path.clone(), error));
        let bad = |problem| Error::BadCertificate(certificate.clone(), problem);
        let chain = pem::certificates(&bytes(certificate)?).map_err(bad)?;
        let facts = chain.first().and_then(|first| Facts::read(first));
        let facts = facts.ok_or_else(|| bad(Problem::InvalidCertificate))?;
        if facts.not_after <= now {
            return Err(Error::Expired(certificate.clone(), facts.not_after));
        }
        match with_key(chain, &bytes(key)?) {
            Ok(key) => {
                let Deadlines { overdue, expires } = Deadlines::of(&facts);
                Ok(Self { names: facts.names, expires, overdue, key: Arc::new(key) })
            }
            Err(Unusable::Certificate(problem)) => Err(bad(problem)),
            Err(Unusable::OtherKey) => Err(Error::OtherKey(key.clone(), certificate.clone())),
            Err(Unusable::Key(problem)) => Err(Error::BadKey(key.clone(), problem)),
        }
    }
}

/// Whether the certificate with this file name is the default.
pub(super) fn is_default(name: &str) -> bool {
    DEFAULT.contains(&name)
}

/// The name of a file without its directory.
fn file(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The day of a time.
pub fn date(seconds: i64) -> String {
    OffsetDateTime::from_unix_timestamp(seconds)
        .map_or_else(|_| "an unknown date".to_owned(), |time| time.date().to_string())
}
