//! Transfer of blobs between nodes: the node that lacks one requests it, piece by piece.

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use serde_bytes::ByteBuf;

use crate::NodeId;
use crate::blob_store::{BlobError, BlobId, MAX_BLOB};
use crate::disk;
use crate::network::{AskPiece, HaveBlob, NO_TIMEOUT, PART_SIZE, Piece, To, Window};
use crate::node::Inner;
use crate::{roster, space};

/// Size of the pieces in which blobs are sent, in bytes.
const PIECE_SIZE: u64 = PART_SIZE as u64;
/// Maximum number of pieces of one blob that are in flight or wait to be written.
const MAX_PIECES: usize = 32;
/// Time without a new piece after which a transfer fails.
const PIECE_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a member to fetch a new blob, in addition to its transfer at [`MIN_SPEED`].
const SPREAD_TIMEOUT: Duration = Duration::from_secs(120);
/// The lowest transfer speed that is waited for, in bytes per second.
const MIN_SPEED: u64 = 600_000;

/// Has the other voters fetch a blob from this node; returns when a majority of voters has it.
pub(crate) async fn spread(inner: &Arc<Inner>, id: BlobId) -> Result<(), BlobError> {
    let size = inner.blobs.open(id)?.map_or(0, |(_, size)| size);
    let within = SPREAD_TIMEOUT + Duration::from_secs(size / MIN_SPEED);
    let voters = inner.voters();
    let mut taken = usize::from(voters.contains(&inner.id()));
    let offer = |node| {
        let inner = Arc::clone(inner);
        async move {
            let Some(address) = inner.address_of(node) else { return false };
            let sent = inner.peers.send(To::node(node, &address), &HaveBlob(id), within).await;
            sent.unwrap_or(false)
        }
    };
    // Learners fetch the blob once it is registered, so they take no bandwidth from the voters.
    let others = voters.iter().copied().filter(|node| *node != inner.id());
    let mut asked: tokio::task::JoinSet<_> = others.map(offer).collect();
    while taken <= voters.len() / 2 {
        match asked.join_next().await {
            Some(has) => taken += usize::from(has.unwrap_or(false)),
            None => return Err(BlobError::NoMajority { taken, voters: voters.len() }),
        }
    }
    // The other voters continue to fetch it: they need it too.
    asked.detach_all();
    Ok(())
}

/// Fetches a blob from the member that offers it, and returns whether this node has it now.
pub(crate) async fn have(inner: &Arc<Inner>, from: NodeId, id: BlobId) -> bool {
    if inner.blobs.has(id) {
        return true;
    }
    let Some(address) = inner.address_of(from) else { return false };
    let fetched = fetch(inner, To::node(from, &address), id).await;
    if let Err(error) = &fetched {
        tracing::warn!(%id, from, %error, "can't fetch a blob");
    }
    fetched.is_ok()
}

/// Fetches a blob from the nearest member that has it.
pub(super) async fn fetch_from_any(inner: &Arc<Inner>, id: BlobId) -> Result<(), BlobError> {
    let mut members = inner.members();
    members.sort_by_cached_key(|(node, _)| {
        (!inner.is_live(*node), inner.peers.timeouts.round_trip(*node).unwrap_or(Duration::MAX))
    });
    members.retain(|(node, _)| *node != inner.id() && roster::address_if_up(inner, *node).is_ok());
    for (node, member) in members {
        if fetch(inner, To::node(node, &member.address), id).await.is_ok() {
            return Ok(());
        }
    }
    Err(BlobError::Unknown(id))
}

async fn fetch(inner: &Inner, from: To<'_>, id: BlobId) -> Result<(), BlobError> {
    let lock = inner.blobs.fetch_lock(id);
    let _fetching = lock.lock().await;
    if inner.blobs.has(id) {
        return Ok(());
    }
    let (window, within) = (&Window::default(), PIECE_TIMEOUT + inner.allowance());
    let ask = |offset| async move {
        let request = AskPiece((id, offset));
        let asked = window.send(within, || inner.peers.send(from, &request, NO_TIMEOUT)).await;
        let Some(Ok(Some(piece))) = asked else { return Err(BlobError::Unknown(id)) };
        if piece.size > MAX_BLOB || piece.bytes.len() as u64 > PIECE_SIZE {
            return Err(BlobError::TooLarge);
        }
        if piece.bytes.is_empty() && piece.size > 0 {
            return Err(disk::damaged("a blob on another node").into());
        }
        Ok(piece)
    };
    let Piece { size, bytes } = ask(0).await?;
    space::check_file(inner, size).map_err(io::Error::from)?;
    let mut file = inner.blobs.begin()?;
    file.write_all(&bytes)?;
    // The blob's hash shows if a piece had another size.
    let offsets = (PIECE_SIZE..size).step_by(PART_SIZE);
    let mut pieces = stream::iter(offsets).map(ask).buffered(MAX_PIECES);
    while let Some(piece) = pieces.next().await {
        file.write_all(&piece?.bytes)?;
    }
    Ok(inner.blobs.finish(file, id).await?)
}

/// A piece of a blob on this node, starting at an offset.
pub(crate) fn piece(inner: &Inner, id: BlobId, offset: u64) -> Option<Piece> {
    let (mut file, size) = inner.blobs.open(id).ok()??;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(offset)).ok()?;
    file.take(PIECE_SIZE).read_to_end(&mut bytes).ok()?;
    Some(Piece { size, bytes: ByteBuf::from(bytes) })
}
