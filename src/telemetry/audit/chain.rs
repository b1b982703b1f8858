//! The files of a trail: logs, and digests of which each has the hash and signature of the one before.
//!
//! Source: "CloudTrail digest file structure" in CloudTrail's user guide.

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::event::Event;
use crate::signer::{Failure, Signer, hash};
use turnpike_catalog::{Document, Key, keys};
use turnpike_observe::clock::rfc3339;

/// Where the files of a trail go.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Destination {
    /// The trail's name.
    pub trail: String,
    /// The bucket, or the folder of that name in the nodes' directory for trails.
    pub bucket: String,
    /// What the keys of files begin with, without a slash at its end.
    pub prefix: Option<String>,
}

impl Destination {
    pub(crate) fn id(&self) -> String {
        format!(
            "{:.32}",
            hash(json!([self.trail, self.bucket, self.prefix]).to_string().as_bytes())
        )
    }

    /// The key of its chain.
    pub fn key(&self) -> Key<Chain> {
        keys::audit_chains().key(&self.id())
    }
}

/// What the next digest says of one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Link {
    pub(crate) key: String,
    pub(crate) hash: String,
    pub(crate) signature: String,
}

/// A file that is to be written.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct File {
    /// Its key in the bucket.
    pub key: String,
    /// Its signature in hexadecimal, if it is a digest.
    pub signature: Option<String>,
    text: String,
}

impl File {
    /// Its content, in gzip.
    pub fn bytes(&self) -> io::Result<Vec<u8>> {
        let mut packing = GzEncoder::new(Vec::new(), Compression::default());
        packing.write_all(self.text.as_bytes())?;
        packing.finish()
    }
}

/// How far the files of a destination have come. It outlasts its trail, whose deletion it delivers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Chain {
    pub(crate) destination: Destination,
    /// The last digest that was written.
    pub(crate) head: Option<Link>,
    /// The end of the time that digests cover, in seconds since 1970.
    end: Option<i64>,
    /// A log and its digest. They are committed before they are written, so that the next leader
    /// writes the very same.
    pub(crate) unwritten: Vec<File>,
    /// When files were last written, in seconds since 1970.
    pub delivered: Option<i64>,
    /// Why the last attempt has failed, if it has.
    pub error: Option<String>,
}

impl Document for Chain {}

impl Chain {
    /// A chain without files.
    pub fn new(destination: Destination) -> Self {
        Self { destination, ..Self::default() }
    }

    /// Makes the next files, of events that are in the order of time.
    pub(crate) fn extend(
        &mut self,
        events: &[Event],
        (account, region): (&str, &str),
        signer: &Signer,
        now: i64,
    ) -> Result<(), Failure> {
        let Destination { trail, bucket, prefix } = &self.destination;
        let [oldest, newest] =
            [events.first(), events.last()].map(|event| event.map_or(now, Event::seconds));
        // The end is in the name of the digest, so no two have the same.
        let (start, end) =
            self.end.map_or((oldest.min(now), now), |start| (start, now.max(start + 1)));
        let (day, stamp) =
            (rfc3339(end)[..10].replace('-', "/"), rfc3339(end).replace(['-', ':'], ""));
        let prefix = prefix.as_ref().map(|prefix| format!("{prefix}/")).unwrap_or_default();
        let key = |kind: &str, rest: String| {
            format!(
                "{prefix}AWSLogs/{account}/{kind}/{region}/{day}/{account}_{kind}_{region}_{rest}.json.gz"
            )
        };
        let text = json!({"Records": events.iter().map(|event| &event.record).collect::<Vec<_>>()})
            .to_string();
        let of_log = hash(text.as_bytes());
        let log = File {
            key: key("CloudTrail", format!("{stamp:.13}Z_{of_log:.16}")),
            signature: None,
            text,
        };
        let (key, before) =
            (key("CloudTrail-Digest", format!("{trail}_{region}_{stamp}")), self.head.as_ref());
        let [oldest, newest] = [oldest, newest].map(rfc3339);
        let digest = json!({
            "awsAccountId": account,
            "digestStartTime": rfc3339(start),
            "digestEndTime": rfc3339(end),
            "digestS3Bucket": bucket,
            "digestS3Object": key,
            "digestPublicKeyFingerprint": signer.fingerprint(),
            "digestSignatureAlgorithm": "SHA256withRSA",
            "newestEventTime": newest,
            "oldestEventTime": oldest,
            "previousDigestS3Bucket": before.map(|_| bucket),
            "previousDigestS3Object": before.map(|link| &link.key),
            "previousDigestHashValue": before.map(|link| &link.hash),
            "previousDigestHashAlgorithm": before.map(|_| "SHA-256"),
            "previousDigestSignature": before.map(|link| &link.signature),
            "logFiles": [{
                "s3Bucket": bucket, "s3Object": log.key, "hashValue": of_log, "hashAlgorithm": "SHA-256",
                "newestEventTime": newest, "oldestEventTime": oldest,
            }],
        });
        let text = digest.to_string();
        let signature = Some(signer.sign(&signed_text(&digest, &hash(text.as_bytes())))?);
        (self.unwritten, self.end) = (vec![log, File { key, signature, text }], Some(end));
        Ok(())
    }

    /// Notes that the next files are written.
    pub(crate) fn written(&mut self, now: i64) {
        if let Some(File { key, signature: Some(signature), text }) =
            std::mem::take(&mut self.unwritten).pop()
        {
            self.head = Some(Link { key, hash: hash(text.as_bytes()), signature });
        }
        (self.delivered, self.error) = (Some(now), None);
    }
}

/// What the signature of a digest with this hash covers.
pub(crate) fn signed_text(digest: &Value, hash: &str) -> String {
    let [end, bucket, key, before] =
        ["digestEndTime", "digestS3Bucket", "digestS3Object", "previousDigestSignature"]
            .map(|name| digest[name].as_str().unwrap_or("null"));
    format!("{end}\n{bucket}/{key}\n{hash}\n{before}")
}
