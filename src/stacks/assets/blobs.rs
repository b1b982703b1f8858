//! The lifetime of blobs, which packages of functions and objects of buckets share by their hashes.

use turnpike_cluster::{BlobError, BlobId, MAX_BLOB};

use turnpike_catalog::{Catalog, keys};
use turnpike_control::wire::Error;

/// Maximum number of looks at a blob whose users are changing.
const LOOKS: u32 = 5;

/// Keeps a blob as long as something uses it. After every change of who uses it this is called, so
/// that of two calls at the same time the later one sees what the other did.
pub async fn settle(
    catalog: &Catalog,
    hash: &str,
    failed: fn(BlobError) -> Error,
) -> Result<(), Error> {
    let Ok(id) = hash.parse::<BlobId>() else { return Ok(()) };
    if catalog.is_fork() {
        return Ok(());
    }
    for _ in 0..LOOKS {
        catalog.fresh().await?;
        let used = catalog.read(|documents| documents.count(&keys::function_code_users(hash))) > 0;
        match (used, catalog.blobs().contains(&id)) {
            (true, false) => {
                let bytes = catalog.read_blob(id, MAX_BLOB).await.map_err(failed)?;
                catalog.keep_blob(bytes).await.map_err(failed)?;
            }
            (false, true) => catalog.forget_blob(id).await.map_err(failed)?,
            _ => return Ok(()),
        }
    }
    Ok(())
}
