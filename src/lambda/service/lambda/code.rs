//! Packages: taken in with a function, kept as blobs of the cluster, and let go when no version
//! uses them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use turnpike_cluster::BlobId;

use super::{Target, errors};
use turnpike_assets::{blobs, s3};
use turnpike_catalog::{Catalog, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input};
use turnpike_control::{Authentication, Control, FOREIGN_PACKAGE};
use turnpike_functions::archive;
use turnpike_identity::sigv4;
use turnpike_model::function::{Code, FunctionName, LATEST};

/// Maximum size of a package in a call, in bytes: AWS's 50 MB.
pub(super) const MAX_PACKAGE: usize = 52_428_800;
/// Validity of a package's URL, in seconds: AWS's ten minutes.
const READABLE_SECONDS: i64 = 600;

/// A package that was checked and is kept.
pub(super) struct Package {
    pub(super) code: Code,
    /// Total size of its files, in bytes.
    pub(super) unpacked: u64,
}

impl Target<'_> {
    /// Checks and stores the package of a call.
    pub(super) async fn take_package(&self) -> Result<Option<Package>, Error> {
        let is_new = self.context.operation() != "UpdateFunctionCode";
        let member = if self.context.operation() == "CreateFunction" { "Code" } else { "Content" };
        let source = if is_new { self.body.object(member)? } else { None };
        let source = source.as_ref().unwrap_or(self.body);
        let bytes = match (source.blob("ZipFile")?, source.has("S3Bucket") || source.has("S3Key")) {
            (None, false) => return Ok(None),
            (None, true) => self.read_object(source).await?,
            (Some(_), true) => {
                return Err(errors::invalid(
                    "Please do not provide other FunctionCode parameters when providing a ZipFile.",
                ));
            }
            (Some(bytes), false) if bytes.len() <= MAX_PACKAGE => Bytes::from(bytes),
            (Some(_), false) => {
                return Err(errors::too_large(format!(
                    "Zipped size must be smaller than {MAX_PACKAGE} bytes"
                )));
            }
        };
        let unpacked = measure(bytes.clone()).await?;
        let package = std::io::Cursor::new(bytes.clone());
        if let Ok(Some(foreign)) =
            tokio::task::spawn_blocking(|| archive::foreign_architecture(package)).await
        {
            let own = std::env::consts::ARCH;
            self.control.warn(format!(
                "{FOREIGN_PACKAGE}{foreign}, but this node has an {own} processor and cannot run \
                 it. Build the package for {own}."
            ));
        }
        // That it is enough of a package to be kept says nothing of a call that is only tried.
        if !is_new && self.body.boolean("DryRun")? == Some(true) {
            let sha256 = sigv4::hex_sha256(&bytes);
            return Ok(Some(Package { code: Code { sha256, size: bytes.len() as u64 }, unpacked }));
        }
        let size = bytes.len() as u64;
        let id = self
            .control
            .catalog
            .keep_blob(bytes)
            .await
            .map_err(|error| errors::not_kept(&error))?;
        Ok(Some(Package { code: Code { sha256: id.to_string(), size }, unpacked }))
    }

    /// Reads a package from one of the cluster's buckets, with the caller's permissions.
    async fn read_object(&self, source: &Input) -> Result<Bytes, Error> {
        let (Some(bucket), Some(key)) = (source.text("S3Bucket")?, source.text("S3Key")?) else {
            return Err(errors::invalid(
                "S3 Bucket and Key are required for uploading with S3 parameters.",
            ));
        };
        let address = s3::Address { bucket, key, version: source.text("S3ObjectVersion")? };
        s3::read(self.context, address).await.map_err(|error| match error.parts() {
            (400 | 404, code, message) => errors::invalid(format!(
                "Error occurred while GetObject. S3 Error Code: {code}. S3 Error Message: {message}"
            )),
            _ => error,
        })
    }

    /// Where a package can be had for ten minutes.
    pub(super) fn location(&self, name: &FunctionName, label: &str) -> Option<String> {
        self.link(&format!("/_turnpike/functions/{name}/code/{}", label.replace('$', "%24")))
    }

    /// A URL for a path of the admin API, which is valid for ten minutes without credentials.
    pub(super) fn link(&self, path: &str) -> Option<String> {
        let host = self.call.header("host")?;
        let scheme = if self.call.secure { "https" } else { "http" };
        Some(readable(self.control, scheme, host, path))
    }
}

/// The URL of something of this node's that whoever has it may read for ten minutes.
fn readable(control: &Control, scheme: &str, host: &str, path: &str) -> String {
    let Authentication::Root(root) = &control.settings.authentication else {
        return format!("{scheme}://{host}{path}");
    };
    let headers = [("host", host)];
    let request = sigv4::Request { method: "GET", path, query: "", headers: &headers, body: b"" };
    let (service, region) = (sigv4::Service::API_GATEWAY.name, &control.settings.region);
    let query =
        sigv4::presign(&request, root, region, service, control.clock.seconds(), READABLE_SECONDS);
    format!("{scheme}://{host}{path}?{query}")
}

/// The package of a version, as a file.
pub async fn package(control: &Control, name: &str, label: &str) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    let name = FunctionName::new(name);
    let code = control.catalog.read(|documents| {
        let version = match label.parse() {
            Ok(number) => documents.get(&keys::function_version(&name, number))?,
            Err(_) => documents
                .get(&keys::function(&name))?
                .filter(|_| label == LATEST)
                .map(|found| Stored { revision: found.revision, value: found.value.latest }),
        };
        Ok::<_, Error>(version.map(|version| version.value.code))
    })?;
    let code = code.ok_or_else(|| Error::not_found("The function version does not exist."))?;
    download(control, &code).await
}

/// Validates an archive, and returns the total size of its files in bytes.
pub(super) async fn measure(bytes: Bytes) -> Result<u64, Error> {
    let measure = move || archive::measure(std::io::Cursor::new(&bytes), bytes.len() as u64);
    let measured = tokio::task::spawn_blocking(measure).await.map_err(|_| Error::internal())?;
    measured.map_err(|error| errors::invalid(error.to_string()))
}

/// The total size of a stored archive's files, in bytes. A fork of the catalog keeps no new archives,
/// so it knows only their packed size.
pub(super) async fn unpacked(control: &Control, code: &Code) -> Result<u64, Error> {
    let is_stored = || code.sha256.parse().is_ok_and(|id| control.catalog.blobs().contains(&id));
    if control.catalog.is_fork() && !is_stored() {
        return Ok(code.size);
    }
    measure(download(control, code).await?.body).await
}

/// Responds with a stored archive.
pub(super) async fn download(control: &Control, code: &Code) -> Result<Answer, Error> {
    let id: BlobId = code.sha256.parse().map_err(|_| Error::internal())?;
    let limit = s3::MAX_OBJECT as u64;
    let _memory = control.bodies.reserve(code.size as usize).await?;
    let bytes = control
        .catalog
        .read_blob(id, limit)
        .await
        .map_err(|error| Error::unavailable(error.to_string()))?;
    Ok(Answer { content_type: "application/zip", body: bytes, ..Answer::empty(200) })
}

/// Keeps a package as long as something uses it.
pub(super) async fn settle(catalog: &Catalog, code: &str) -> Result<(), Error> {
    blobs::settle(catalog, code, |error| errors::not_kept(&error)).await
}

/// A package's hash as Lambda shows it.
pub(super) fn shown(code: &Code) -> String {
    BASE64.encode(hex::decode(&code.sha256).unwrap_or_default())
}
