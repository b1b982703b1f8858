//! Reads a backup, and finds whatever may be wrong with it.

use std::collections::VecDeque;
use std::io::{BufReader, Read};
use std::sync::Arc;

use aws_lc_rs::digest::{Context, SHA256};

use super::{DOCUMENTS_ONLY, Error, MAGIC, MAX_FORMAT, Part, Summary, WITH_BLOBS, WITH_SHARED};
use crate::blob_store::{self, BlobId, MAX_BLOB};
use crate::blobs;
use crate::documents::{KeyedDocument, MAX_EQUALS};
use crate::frames::{FrameError, Frames, Shared, Stored};
use crate::transaction::{MAX_BYTES, MAX_KEY, RESTORE_MARKER};

/// Reads a backup to its end, checks all of it, and returns a summary.
pub fn verify(backup: impl Read) -> Result<Summary, Error> {
    inspect(backup, |_, _| {})
}

/// Verifies a backup, and calls `visit` with the key and value of each document. From format 3 on, the
/// documents that share a value come first. All others are in the order of their keys.
pub fn inspect(backup: impl Read, mut visit: impl FnMut(&str, &[u8])) -> Result<Summary, Error> {
    let mut reader = Reader::open(backup)?;
    while let Some(documents) = reader.group()? {
        documents.iter().for_each(|(key, document)| visit(key, &document.value));
    }
    Ok(reader.summary)
}

/// Reads a backup frame by frame.
pub(super) struct Reader<R> {
    frames: Frames<BufReader<R>>,
    has_shared: bool,
    /// The blob whose bytes come next.
    open: Option<Open>,
    /// The blobs that were read, until the documents come that register them.
    unregistered: VecDeque<BlobId>,
    last_blob: Option<BlobId>,
    last_key: Option<Arc<str>>,
    documents: u64,
    ended: bool,
    /// What was read so far.
    summary: Summary,
}

/// A blob that was begun.
struct Open {
    id: BlobId,
    left: u64,
    hash: Context,
}

impl<R: Read> Reader<R> {
    pub(super) fn open(backup: R) -> Result<Self, Error> {
        let mut frames = Frames::new(BufReader::new(backup));
        let [m0, m1, m2, m3, format @ ..] = frames.head()?;
        if [m0, m1, m2, m3] != *MAGIC {
            return Err(Error::NotABackup);
        }
        let format = u32::from_le_bytes(format);
        if !(DOCUMENTS_ONLY..=MAX_FORMAT).contains(&format) {
            return Err(Error::Format(format));
        }
        let header = frames.next()?;
        let bytes = frames.at();
        Ok(Self {
            frames,
            has_shared: false,
            open: None,
            unregistered: VecDeque::new(),
            last_blob: None,
            last_key: None,
            documents: 0,
            ended: false,
            summary: Summary {
                format,
                header,
                content: 0,
                blobs: 0,
                blob_bytes: 0,
                absent_blobs: 0,
                bytes,
            },
        })
    }

    /// Whether the file has the blobs that its documents register.
    pub(super) fn has_blobs(&self) -> bool {
        self.summary.format >= WITH_BLOBS
    }

    /// The documents of the next frame that has some; `None` after the end frame.
    pub(super) fn group(&mut self) -> Result<Option<Vec<KeyedDocument>>, Error> {
        while !self.ended {
            if let Some(documents) = self.part()?.into_documents() {
                return Ok(Some(documents));
            }
        }
        Ok(None)
    }

    /// The next part, which was checked. The end is followed by itself.
    pub(super) fn part(&mut self) -> Result<Part, Error> {
        if self.ended {
            return Ok(Part::End);
        }
        let start = self.frames.at();
        let part = self.frames.next()?;
        match &part {
            Part::Blob(id, size) => self.begin_blob(start, *id, *size)?,
            Part::Piece(piece) => self.check_piece(start, piece)?,
            // A blob ends before anything else begins.
            _ if self.open.is_some() => return Err(FrameError::Content(start).into()),
            Part::Documents(documents) => self.check_documents(start, documents)?,
            Part::Shared(shared) => self.check_shared(start, shared)?,
            // The format's number has no checksum, so the parts must agree with it.
            Part::End if self.summary.format == WITH_SHARED && !self.has_shared => {
                return Err(FrameError::Content(start).into());
            }
            Part::End => self.check_end()?,
        }
        self.summary.bytes = self.frames.at();
        Ok(part)
    }

    fn begin_blob(&mut self, start: u64, id: BlobId, size: u64) -> Result<(), Error> {
        let in_order = self.last_blob.is_none_or(|last| last < id);
        let allowed = self.has_blobs() && self.documents == 0 && size <= MAX_BLOB;
        if !(in_order && allowed && self.open.is_none()) {
            return Err(FrameError::Content(start).into());
        }
        self.last_blob = Some(id);
        self.unregistered.push_back(id);
        self.summary.blobs += 1;
        self.summary.blob_bytes += size;
        self.open = Some(Open { id, left: size, hash: Context::new(&SHA256) });
        self.end_blob()
    }

    fn check_piece(&mut self, start: u64, piece: &[u8]) -> Result<(), Error> {
        let length = piece.len() as u64;
        let open = self.open.as_mut().filter(|open| length > 0 && length <= open.left);
        let open = open.ok_or(FrameError::Content(start))?;
        open.hash.update(piece);
        open.left -= length;
        self.end_blob()
    }

    /// Checks the hash of a blob once all of its bytes were read.
    fn end_blob(&mut self) -> Result<(), Error> {
        let Some(read) = self.open.take_if(|open| open.left == 0) else { return Ok(()) };
        if blob_store::finish(read.hash) == read.id { Ok(()) } else { Err(Error::Blob(read.id)) }
    }

    fn check_shared(
        &mut self,
        start: u64,
        Shared { value, documents }: &Shared,
    ) -> Result<(), Error> {
        let is_valid = self.summary.format >= WITH_SHARED
            && self.last_key.is_none()
            && (2..=MAX_EQUALS).contains(&documents.len())
            && documents.is_sorted_by(|(one, _), (next, _)| one < next)
            && documents.iter().all(|(key, _)| blobs::registration(key).is_none());
        if !is_valid {
            return Err(FrameError::Content(start).into());
        }
        self.has_shared = true;
        documents.iter().try_for_each(|(key, _)| self.count(start, key, value))
    }

    /// Counts a document, unless no transaction could have written it.
    fn count(&mut self, start: u64, key: &str, value: &[u8]) -> Result<(), Error> {
        let size = key.len() + value.len();
        if key.len() > MAX_KEY || size > MAX_BYTES || key == RESTORE_MARKER {
            return Err(FrameError::Content(start).into());
        }
        self.documents += 1;
        self.summary.content += size as u64;
        Ok(())
    }

    fn check_documents(&mut self, start: u64, documents: &[Stored]) -> Result<(), Error> {
        for document in documents {
            if self.last_key.as_ref().is_some_and(|last| *last >= document.key) {
                return Err(FrameError::Content(start).into());
            }
            self.count(start, &document.key, &document.value)?;
            if let Some(id) = blobs::registration(&document.key) {
                if !self.has_blobs() {
                    self.summary.absent_blobs += 1;
                } else if self.unregistered.pop_front() != Some(id) {
                    return Err(Error::NoBlob(id));
                }
            }
            self.last_key = Some(Arc::clone(&document.key));
        }
        Ok(())
    }

    fn check_end(&mut self) -> Result<(), Error> {
        self.frames.end()?;
        self.ended = true;
        let (found, expected) = (self.documents, self.summary.header.documents);
        if found != expected {
            return Err(Error::Documents { found, expected });
        }
        // A blob that no document registers.
        self.unregistered.pop_front().map_or(Ok(()), |id| Err(Error::NoBlob(id)))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_bytes::ByteBuf;

    use super::super::blobs::BlobParts;
    use super::super::{Backup, Header};
    use super::*;
    use crate::blob_store::BlobStore;
    use crate::disk::memory::Platter;
    use crate::documents::tests::with_equal_values;
    use crate::frames;
    use crate::raft::Command;
    use crate::state::State;
    use crate::transaction::Transaction;

    /// A blob that takes several frames, an empty one, and one that takes a frame.
    const BLOBS: [&[u8]; 3] = [&[7; 600_000], b"", b"abc"];

    fn state(blobs: &[BlobId]) -> State {
        let registrations =
            blobs.iter().map(|id| Transaction::new().put(blobs::registered(*id), "1"));
        // Enough for several frames.
        let documents =
            (0..5_u8).map(|n| Transaction::new().put(format!("document/{n}"), vec![n; 200_000]));
        let mut state = State::default();
        for (since, transaction) in (0..).zip(documents.chain(registrations)) {
            let id = since.into();
            state.apply(since + 1, &Command::Transact { id, since, transaction });
        }
        state
    }

    fn header(documents: u64) -> Header {
        let release = "test".to_owned();
        Header { cluster: 7, index: 5, documents, made: 1_767_225_600, release }
    }

    fn store() -> Arc<BlobStore> {
        let disk = Platter::new(1, Duration::ZERO..Duration::ZERO).using();
        Arc::new(BlobStore::new(Arc::new(disk)))
    }

    fn concat(backup: Backup) -> Vec<u8> {
        backup.collect::<Result<Vec<_>, _>>().expect("written").concat()
    }

    /// A backup without blobs.
    fn backup() -> (Header, Vec<u8>) {
        (header(5), concat(Backup::new(header(5), state(&[]).documents().freeze())))
    }

    /// A backup with blobs, and their ids in order.
    async fn backup_with_blobs() -> (Vec<BlobId>, Vec<u8>) {
        let store = store();
        let mut ids = Vec::new();
        for bytes in BLOBS {
            ids.push(store.write(bytes).await.expect("written").0);
        }
        ids.sort_unstable();
        let backup = Backup::new(header(8), state(&ids).documents().freeze());
        (ids.clone(), concat(backup.with_blobs(BlobParts::new(&store, ids))))
    }

    fn backup_with_shared_values() -> Vec<u8> {
        concat(Backup::new(header(9), with_equal_values().freeze()).with_shared_values())
    }

    #[test]
    fn a_shared_value_is_stored_once_and_read_for_each_document() {
        let bytes = backup_with_shared_values();
        assert_eq!(bytes.len() / 10_000, 4);
        let mut reader = Reader::open(&bytes[..]).expect("whole");
        let mut found: Vec<_> =
            std::iter::from_fn(|| reader.group().expect("whole")).flatten().collect();
        found.sort_by(|(one, _), (other, _)| one.cmp(other));
        assert!(with_equal_values().freeze().eq(found));
        assert_eq!(reader.summary.content / 10_000, 9);

        let without_equals = Backup::new(header(5), state(&[]).documents().freeze());
        assert_eq!(concat(without_equals.with_shared_values()), backup().1);
    }

    #[test]
    fn what_was_written_is_read() {
        let (header, bytes) = backup();
        let content = 5 * (200_000 + "document/0".len() as u64);
        let (blobs, blob_bytes, absent_blobs) = (0, 0, 0);
        let expected = Summary {
            format: DOCUMENTS_ONLY,
            header,
            content,
            blobs,
            blob_bytes,
            absent_blobs,
            bytes: bytes.len() as u64,
        };
        assert_eq!(verify(&bytes[..]).expect("whole"), expected);
        let mut reader = Reader::open(&bytes[..]).expect("whole");
        let mut found = Vec::new();
        while let Some(group) = reader.group().expect("whole") {
            found.extend(
                group
                    .into_iter()
                    .map(|(key, it)| (key.to_string(), it.revision, it.value.to_vec())),
            );
        }
        let expected: Vec<_> =
            (0..5).map(|n| (format!("document/{n}"), n + 1, vec![n as u8; 200_000])).collect();
        assert_eq!(found, expected);
        assert!(reader.group().expect("still whole").is_none(), "the end stays the end");
    }

    #[tokio::test]
    async fn blobs_come_before_the_documents_in_pieces() {
        let (ids, bytes) = backup_with_blobs().await;
        let summary = verify(&bytes[..]).expect("whole");
        assert_eq!((summary.blobs, summary.blob_bytes, summary.absent_blobs), (3, 600_003, 0));
        assert_eq!(summary.bytes, bytes.len() as u64);
        let mut reader = Reader::open(&bytes[..]).expect("whole");
        let mut found = Vec::new();
        loop {
            match reader.part().expect("whole") {
                Part::Blob(id, _) => found.push((id, Vec::new())),
                Part::Piece(piece) => {
                    assert!(piece.len() <= frames::FRAME_SIZE);
                    found.last_mut().expect("begun").1.extend_from_slice(&piece);
                }
                Part::Documents(_) | Part::Shared(_) | Part::End => break,
            }
        }
        let mut expected = BLOBS.to_vec();
        expected.sort_by_key(|bytes| {
            let mut hash = Context::new(&SHA256);
            hash.update(bytes);
            blob_store::finish(hash)
        });
        assert_eq!(found.iter().map(|(id, _)| *id).collect::<Vec<_>>(), ids);
        assert!(found.iter().map(|(_, bytes)| bytes).eq(expected));
    }

    #[tokio::test]
    async fn a_blob_that_is_damaged_on_the_disk_ends_the_backup_and_is_fetched_again() {
        let store = store();
        let (id, _) = store.write(&b"abc"[..]).await.expect("written");
        let mut file = store.begin().expect("begun");
        std::io::Write::write_all(&mut file, b"abd").expect("written");
        store.keep(file, id).await.expect("stored without a check");
        let backup = Backup::new(header(6), state(&[id]).documents().freeze());
        let pieces: Vec<_> = backup.with_blobs(BlobParts::new(&store, vec![id])).collect();
        assert!(pieces.last().is_some_and(Result::is_err), "{} pieces", pieces.len());
        assert_eq!(pieces.iter().filter(|piece| piece.is_err()).count(), 1);
        assert!(!store.has(id));
    }

    #[test]
    fn a_backup_of_nothing_is_one_as_well() {
        let bytes = concat(Backup::new(header(0), State::default().documents().freeze()));
        assert_eq!(verify(&bytes[..]).expect("whole").header, header(0));
    }

    #[tokio::test]
    async fn a_flipped_bit_a_missing_end_and_a_longer_one_are_found() {
        for bytes in [backup().1, backup_with_blobs().await.1, backup_with_shared_values()] {
            let everywhere = (0..bytes.len())
                .step_by(bytes.len() / 97)
                .chain(0..200)
                .chain(bytes.len() - 20..bytes.len());
            for at in everywhere {
                for bit in [0x01, 0x10, 0x80] {
                    let mut damaged = bytes.clone();
                    damaged[at] ^= bit;
                    assert!(verify(&damaged[..]).is_err(), "a flipped bit at {at}");
                }
                let cut = verify(&bytes[..at]).expect_err("cut off");
                assert!(
                    matches!(cut, Error::Frame(FrameError::Cut(end)) if end == at as u64),
                    "cut off at {at}: {cut}"
                );
            }
            let longer = verify(&[&bytes[..], b"x"].concat()[..]).expect_err("longer");
            assert!(
                matches!(longer, Error::Frame(FrameError::Behind(end)) if end == bytes.len() as u64),
                "{longer}"
            );
        }
    }

    #[test]
    fn another_file_and_another_format_are_told_apart() {
        let (_, bytes) = backup();
        let with =
            |head: &[u8]| verify(&[head, &bytes[head.len()..]].concat()[..]).expect_err("refused");
        assert!(matches!(with(b"TPSN"), Error::NotABackup));
        assert!(matches!(with(b"TPBK\x05\0\0\0"), Error::Format(5)));
        assert!(matches!(verify(&b""[..]), Err(Error::Frame(FrameError::Cut(0)))));
    }

    /// Verifies a file of these parts.
    fn verify_parts(format: u32, documents: u64, parts: Vec<Part>) -> Result<Summary, Error> {
        let mut bytes = [&MAGIC[..], &format.to_le_bytes()].concat();
        frames::write(&mut bytes, &header(documents)).expect("written");
        for part in parts.into_iter().chain([Part::End]) {
            frames::write(&mut bytes, &part).expect("written");
        }
        verify(&bytes[..])
    }

    fn documents(keys: &[&str]) -> Part {
        let stored = |key: &&str| Stored { key: Arc::from(*key), revision: 1, value: b"x".into() };
        Part::Documents(keys.iter().map(stored).collect())
    }

    #[test]
    fn documents_out_of_order_twice_or_missing_are_found() {
        let file =
            |count, keys: &[&str]| verify_parts(DOCUMENTS_ONLY, count, vec![documents(keys)]);
        assert!(file(2, &["a", "b"]).is_ok());
        assert!(matches!(file(3, &["a", "b"]), Err(Error::Documents { found: 2, expected: 3 })));
        let long = "k".repeat(MAX_KEY + 1);
        for keys in [["b", "a"], ["a", "a"], ["a", RESTORE_MARKER], ["a", long.as_str()]] {
            assert!(
                matches!(file(2, &keys), Err(Error::Frame(FrameError::Content(_)))),
                "{keys:?}"
            );
        }
    }

    #[test]
    fn shared_values_that_are_invalid_or_out_of_place_are_found() {
        let shared = |keys: &[&str]| {
            let documents = keys.iter().map(|key| (Arc::from(*key), 1)).collect();
            Part::Shared(Shared { value: b"x".into(), documents })
        };
        let empty = blob_store::finish(Context::new(&SHA256));
        let registration = blobs::registered(empty);
        let whole = vec![Part::Blob(empty, 0), shared(&["x", "y"]), documents(&[&registration])];
        assert_eq!(verify_parts(WITH_SHARED, 3, whole).expect("whole").blobs, 1);

        let many: Vec<_> = (0..=MAX_EQUALS).map(|number| format!("{number:05}")).collect();
        for (format, parts) in [
            (WITH_BLOBS, vec![shared(&["a", "b"])]),
            (WITH_SHARED, vec![documents(&["a", "b"])]),
            (WITH_SHARED, vec![shared(&[])]),
            (WITH_SHARED, vec![shared(&["a", "a"])]),
            (WITH_SHARED, vec![shared(&["a", RESTORE_MARKER])]),
            (WITH_SHARED, vec![shared(&["a", &registration])]),
            (WITH_SHARED, vec![shared(&many.iter().map(String::as_str).collect::<Vec<_>>())]),
            (WITH_SHARED, vec![documents(&["a"]), shared(&["b", "c"])]),
            (WITH_SHARED, vec![shared(&["a", "b"]), Part::Blob(empty, 0)]),
        ] {
            let error = verify_parts(format, 2, parts).expect_err("rejected");
            assert!(matches!(error, Error::Frame(FrameError::Content(_))), "{error}");
        }
    }

    #[test]
    fn blobs_that_are_damaged_missing_or_out_of_place_are_found() {
        // FIPS 180-2, appendix B.1, and the hash of nothing.
        let abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        let nothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        let keys = [blobs::registered(id(abc)), blobs::registered(id(nothing))];
        fn id(text: &str) -> BlobId {
            text.parse().expect("an id")
        }
        let blob = |text: &str, size| Part::Blob(id(text), size);
        let piece = |bytes: &[u8]| Part::Piece(ByteBuf::from(bytes));
        let both = || documents(&[&keys[0], &keys[1]]);
        let first = || documents(&[&keys[0]]);
        let whole = vec![blob(abc, 3), piece(b"ab"), piece(b"c"), blob(nothing, 0), both()];
        assert_eq!(verify_parts(WITH_BLOBS, 2, whole).expect("whole").blobs, 2);
        // As the first release made it.
        let summary = verify_parts(DOCUMENTS_ONLY, 2, vec![both()]).expect("whole");
        assert_eq!((summary.blobs, summary.absent_blobs), (0, 2));

        let damaged = verify_parts(WITH_BLOBS, 1, vec![blob(abc, 3), piece(b"abd"), first()]);
        assert!(matches!(damaged, Err(Error::Blob(found)) if found == id(abc)));
        for (documents, missing, parts) in [
            (2, nothing, vec![blob(abc, 3), piece(b"abc"), both()]),
            (2, abc, vec![blob(nothing, 0), both()]),
            (1, nothing, vec![blob(abc, 3), piece(b"abc"), blob(nothing, 0), first()]),
        ] {
            let error = verify_parts(WITH_BLOBS, documents, parts).expect_err("refused");
            assert!(matches!(error, Error::NoBlob(found) if found == id(missing)), "{error}");
        }
        for (format, parts) in [
            (DOCUMENTS_ONLY, vec![blob(abc, 3), piece(b"abc"), first()]),
            (WITH_BLOBS, vec![blob(abc, 3), first()]),
            (WITH_BLOBS, vec![blob(abc, 3), piece(b""), piece(b"abc"), first()]),
            (WITH_BLOBS, vec![blob(abc, 3), piece(b"abcd"), first()]),
            (WITH_BLOBS, vec![piece(b"abc"), first()]),
            (WITH_BLOBS, vec![blob(abc, 3), blob(nothing, 0), first()]),
            (WITH_BLOBS, vec![blob(nothing, 0), blob(abc, 3), piece(b"abc"), both()]),
            (WITH_BLOBS, vec![documents(&["a"]), blob(nothing, 0)]),
            (WITH_BLOBS, vec![blob(abc, MAX_BLOB + 1)]),
        ] {
            let error = verify_parts(format, 1, parts).expect_err("refused");
            assert!(matches!(error, Error::Frame(FrameError::Content(_))), "{error}");
        }
    }
}
