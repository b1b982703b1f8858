//! Checks the files of trails, from the last digests that the cluster knows back to the first.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::chain::{Chain, Link, signed_text};
use crate::signer::{PublicKey, hash};
use turnpike_catalog::{Catalog, Error, keys};

/// Maximum size of a file that is unpacked, in bytes.
const MAX_FILE: u64 = 64 << 20;

/// What a cluster knows of the files in a bucket. It has no secret.
#[derive(Serialize, Deserialize)]
pub struct Expected {
    heads: Vec<Link>,
    /// The keys of the files that are being written.
    unwritten: Vec<String>,
    keys: Vec<PublicKey>,
}

impl Expected {
    /// Reads it from the catalog.
    pub fn of(catalog: &Catalog, bucket: &str) -> Result<Self, Error> {
        let (chains, keys) = catalog.read(|documents| {
            (documents.list(&keys::audit_chains::<Chain>()), documents.list(&keys::audit_keys()))
        });
        let mut expected = Self {
            heads: Vec::new(),
            unwritten: Vec::new(),
            keys: keys?.into_iter().map(|key| key.value).collect(),
        };
        for chain in chains?
            .into_iter()
            .map(|chain| chain.value)
            .filter(|chain| chain.destination.bucket == bucket)
        {
            expected.heads.extend(chain.head);
            expected.unwritten.extend(chain.unwritten.into_iter().map(|file| file.key));
        }
        Ok(expected)
    }

    /// Whether no file was ever written to the bucket.
    pub fn is_empty(&self) -> bool {
        self.heads.is_empty()
    }
}

/// What a verification has found.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// Number of digests that are as they were signed.
    pub digests: u64,
    /// Number of logs that are as their digests say.
    pub logs: u64,
    /// The files that are not, each with what is wrong.
    pub problems: Vec<(String, &'static str)>,
}

/// The paths of the compressed files below a directory. List them before the cluster is asked what
/// it expects, so that none is newer than its answer.
pub fn files_in(directory: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let (mut found, mut folders) = (BTreeSet::new(), vec![PathBuf::new()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(directory.join(&folder))? {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "gz") {
                found.insert(path);
            }
        }
    }
    Ok(found)
}

/// Checks a directory that has the `files` of a bucket; `progress` is told after each digest.
pub fn verify(
    directory: &Path,
    mut files: BTreeSet<PathBuf>,
    expected: Expected,
    progress: impl Fn(&Report),
) -> Report {
    let (mut report, mut links) = (Report::default(), expected.heads);
    let mut read = |key: &str, wanted: &str, report: &mut Report| {
        files.remove(Path::new(key));
        unchanged(&directory.join(key), wanted)
            .map_err(|problem| report.problems.push((key.to_owned(), problem)))
            .ok()
    };
    while let Some(Link { key, hash, signature }) = links.pop() {
        let Some(digest) = read(&key, &hash, &mut report) else { continue };
        let signer = expected
            .keys
            .iter()
            .find(|key| digest["digestPublicKeyFingerprint"] == *key.fingerprint);
        if !signer.is_some_and(|key| key.verifies(&signed_text(&digest, &hash), &signature)) {
            report.problems.push((key, "has an invalid signature"));
            continue;
        }
        report.digests += 1;
        for log in digest["logFiles"].as_array().into_iter().flatten() {
            let [key, hash] =
                ["s3Object", "hashValue"].map(|name| log[name].as_str().unwrap_or_default());
            report.logs += u64::from(read(key, hash, &mut report).is_some());
        }
        let before = ["S3Object", "HashValue", "Signature"]
            .map(|name| digest[format!("previousDigest{name}")].as_str().map(str::to_owned));
        if let [Some(key), Some(hash), Some(signature)] = before {
            links.push(Link { key, hash, signature });
        }
        progress(&report);
    }
    let others = files
        .iter()
        .map(|path| path.display().to_string())
        .filter(|key| !expected.unwritten.contains(key));
    report.problems.extend(others.map(|key| (key, "is not listed in any valid digest")));
    report
}

/// The content of a file, if it has this hash.
fn unchanged(path: &Path, wanted: &str) -> Result<Value, &'static str> {
    let file = fs::File::open(path).map_err(|error| {
        if error.kind() == io::ErrorKind::NotFound { "is missing" } else { "can't be read" }
    })?;
    let mut bytes = Vec::new();
    // Unlike the plain decoder, this one also reads what was appended.
    let is_whole = MultiGzDecoder::new(file).take(MAX_FILE).read_to_end(&mut bytes).is_ok();
    (is_whole && hash(&bytes) == wanted)
        .then(|| serde_json::from_slice(&bytes).unwrap_or_default())
        .ok_or("was changed")
}
