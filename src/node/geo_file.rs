//! Loads the file of `--geo-database`, and loads it again when it changes.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::Options;
use turnpike_observe::tasks;
use turnpike_waf::{Geo, GeoStatus};

/// Maximum size of the file, in bytes. During a replacement, two files are in memory.
const MAX_BYTES: u64 = 512 << 20;
/// Interval between checks for a change.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The metadata that changes if a file is written, replaced or given other permissions.
type Stamp = Option<(u64, u64, i64, i64)>;

fn stamp(path: &Path) -> Stamp {
    path.metadata().ok().map(|it| (it.ino(), it.len(), it.ctime(), it.ctime_nsec()))
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    if path.metadata().is_ok_and(|it| !it.is_file() || it.len() > MAX_BYTES) {
        return Err(format!("expected a file of at most {} MiB", MAX_BYTES >> 20));
    }
    let (before, content) = (stamp(path), std::fs::read(path).map_err(|it| it.to_string())?);
    (before == stamp(path))
        .then_some(content)
        .ok_or_else(|| "it changed while it was read".to_owned())
}

/// Checks a file as a starting node does.
pub fn inspect(path: &Path) -> GeoStatus {
    let geo = Geo::default();
    _ = geo.replace(read(path));
    geo.status()
}

/// Loads the file, and follows it for as long as the result is in use.
pub(super) fn load(options: &Options) -> Result<Arc<Geo>, String> {
    let geo = Arc::<Geo>::default();
    if let Some(path) = &options.geo_database {
        let seen = stamp(path);
        geo.replace(read(path)).map_err(|error| format!("{}: {error}", path.display()))?;
        tasks::spawn(follow(Arc::downgrade(&geo), path.to_owned(), seen));
    }
    Ok(geo)
}

async fn follow(geo: Weak<Geo>, path: PathBuf, mut seen: Stamp) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let (Some(geo), path) = (geo.upgrade(), path.clone()) else { return };
        seen =
            tokio::task::spawn_blocking(move || refresh(&geo, &path, seen)).await.unwrap_or(seen);
    }
}

fn refresh(geo: &Geo, path: &Path, seen: Stamp) -> Stamp {
    let (now, file) = (stamp(path), path.display());
    if now != seen {
        match geo.replace(read(path)) {
            Ok(()) => tracing::info!(%file, "loaded a new geo database"),
            Err(error) => tracing::warn!(
                %file, %error,
                "failed to load the geo database; the previous one stays in use"
            ),
        }
    }
    now
}
