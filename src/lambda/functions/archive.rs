//! A function's package, a ZIP archive: validated completely before any of it is stored, and
//! unpacked.
//!
//! Limits apply to the bytes that were actually inflated, not to the sizes that the archive
//! declares.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use zip::read::ZipFile;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use super::directory::create_all;

/// Maximum size of an unpacked package, in bytes: AWS's 250 MB.
pub const MAX_UNPACKED: u64 = 262_144_000;
/// Maximum number of files, links and directories in a package, including implied directories.
pub const MAX_ENTRIES: usize = 100_000;
/// Maximum ratio of unpacked to packed size. Deflate itself can't exceed 1032.
const MAX_RATIO: u64 = 1000;
/// Unpacked size, in bytes, below which the ratio is not enforced.
const RATIO_EXEMPT: u64 = 16 * 1024 * 1024;
/// Maximum length of a symbolic link's target, in bytes.
const MAX_LINK: u64 = 1024;
/// Maximum length of an entry's name, in bytes.
const MAX_NAME: usize = 1024;
/// Maximum length of one component of a name, in bytes: the limit of common file systems.
const MAX_COMPONENT: usize = 255;
/// Maximum number of components in a name. Each directory takes a disk block.
const MAX_DEPTH: usize = 100;

/// The prefix of the unpacked links that point outside their package. It is not a directory, so they
/// lead nowhere, and the node never follows one. `layers` gives them their real targets.
pub(super) const NOWHERE: &str = "/dev/null";
/// The file that marks an unpacked package with such links.
pub(super) const HAS_LINKS: &str = ".turnpike-links";

/// Why a package is refused.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It is not a ZIP archive, or a damaged one.
    #[error("Could not unzip uploaded file. Please check your file, then try to upload again.")]
    Malformed,
    /// It has no entries.
    #[error("Uploaded file must be a non-empty zip")]
    Empty,
    /// It exceeds [`MAX_UNPACKED`] when unpacked.
    #[error("Unzipped size must be smaller than {MAX_UNPACKED} bytes")]
    TooLarge,
    /// It has too many entries.
    #[error("The zip file has more than {MAX_ENTRIES} entries, counting all directories")]
    TooMany,
    /// Its compression ratio is suspicious.
    #[error("The zip file unpacks to more than {MAX_RATIO} times its size")]
    Bomb,
    /// An entry is encrypted.
    #[error("The zip file has an encrypted entry: {0}")]
    Encrypted(String),
    /// An entry would be written outside the target directory.
    #[error("The zip file has an entry that points outside the archive: {0}")]
    Outside(String),
    /// An entry's name is too deep, or has a component that is too long.
    #[error(
        "The zip file has a path that is more than {MAX_DEPTH} levels deep or contains a name \
         longer than {MAX_COMPONENT} bytes: {0}"
    )]
    LongPath(String),
    /// An entry needs a path that another entry uses in another way.
    #[error(
        "The zip file has conflicting entries (file, directory or link) for the same path: {0}"
    )]
    Conflict(String),
    /// The package could not be written to disk.
    #[error("can't unpack a function's package")]
    Io(#[from] io::Error),
}

/// Validates a package by inflating it without writing anything.
pub fn check(package: impl Read + Seek, packed: u64) -> Result<(), Error> {
    measure(package, packed).map(drop)
}

/// Validates a package, and returns the total size of its files in bytes.
pub fn measure(package: impl Read + Seek, packed: u64) -> Result<u64, Error> {
    walk(package, packed, None)
}

/// Packs the contents of a directory, with their modes and symbolic links.
pub fn pack(directory: &Path) -> io::Result<Vec<u8>> {
    let mut writer = ZipWriter::new(io::Cursor::new(Vec::new()));
    let (mut pending, mut size) = (vec![PathBuf::new()], 0);
    while let Some(name) = pending.pop() {
        let (path, text) = (directory.join(&name), name.to_string_lossy().into_owned());
        let found = fs::symlink_metadata(&path)?;
        let options = SimpleFileOptions::default().unix_permissions(found.permissions().mode());
        size += found.len();
        if size > MAX_UNPACKED {
            return Err(io::Error::other(Error::TooLarge));
        } else if found.is_dir() {
            for entry in fs::read_dir(&path)? {
                pending.push(name.join(entry?.file_name()));
            }
        } else if found.is_symlink() {
            let target = fs::read_link(&path)?.to_string_lossy().into_owned();
            writer.add_symlink(text, target, options)?;
        } else if found.is_file() {
            writer.start_file(text, options)?;
            io::copy(&mut File::open(&path)?, &mut writer)?;
        }
    }
    Ok(writer.finish()?.into_inner())
}

/// Unpacks a package into an existing, empty directory.
pub(super) fn unpack(package: impl Read + Seek, packed: u64, into: &Path) -> Result<(), Error> {
    walk(package, packed, Some(into)).map(drop)
}

fn walk(package: impl Read + Seek, packed: u64, into: Option<&Path>) -> Result<u64, Error> {
    let mut archive = ZipArchive::new(package).map_err(|_| Error::Malformed)?;
    if archive.is_empty() {
        return Err(Error::Empty);
    }
    if archive.len() > MAX_ENTRIES {
        return Err(Error::TooMany);
    }
    let limit = MAX_UNPACKED.min((packed * MAX_RATIO).max(RATIO_EXEMPT));
    let over = if limit < MAX_UNPACKED { || Error::Bomb } else { || Error::TooLarge };
    let mut left = limit;
    let (mut tree, mut links) = (Tree::default(), HashMap::new());
    for at in 0..archive.len() {
        let entry = archive.by_index(at).map_err(|_| Error::Malformed)?;
        let name = entry.name().map_err(|_| Error::Malformed)?.into_owned();
        let path = inside(&name).ok_or_else(|| Error::Outside(shortened(&name)))?;
        if entry.encrypted() {
            return Err(Error::Encrypted(shortened(&name)));
        }
        let kind = match (entry.is_dir(), entry.is_symlink()) {
            (true, _) => Kind::Directory,
            (false, true) => Kind::Link,
            (false, false) => Kind::File,
        };
        tree.add(&path, kind)?;
        let place = into.map(|into| into.join(&path));
        if entry.is_dir() {
            if let Some(place) = place {
                create_all(&place)?;
            }
            continue;
        }
        if let Some(parent) = place.as_deref().and_then(Path::parent) {
            create_all(parent)?;
        }
        if entry.is_symlink() {
            let target = link_target(entry, &path)?;
            links.insert(path, target);
            continue;
        }
        let copied = copy(entry, place.as_deref(), left + 1)?;
        left = left.checked_sub(copied).ok_or_else(over)?;
    }
    // Links are created last, so that no entry is written through one.
    if let Some(into) = into {
        create_links(into, &links)?;
    }
    Ok(limit - left)
}

fn create_links(into: &Path, links: &HashMap<PathBuf, String>) -> io::Result<()> {
    links.iter().try_for_each(|(path, target)| symlink(target, into.join(path)))?;
    let marker = into.join(HAS_LINKS);
    if links.values().any(|it| it.starts_with(NOWHERE)) && marker.symlink_metadata().is_err() {
        create(&marker, 0o444)?;
    }
    Ok(())
}

/// The processor that a package's programs and libraries need, unless one of them is for this machine.
/// Portable packages have builds for several processors.
pub fn foreign_architecture(package: impl Read + Seek) -> Option<&'static str> {
    let (mut archive, mut foreign) = (ZipArchive::new(package).ok()?, None);
    for at in 0..archive.len() {
        let (mut entry, mut head) = (archive.by_index(at).ok()?, [0; 20]);
        let name = entry.name().ok()?;
        let may_be_binary = !name.contains('.') || name.ends_with(".so") || name.ends_with(".node");
        if !may_be_binary || entry.read_exact(&mut head).is_err() {
            continue;
        }
        // `e_machine` in the ELF header.
        let (is_native, architecture) = match head {
            [0x7f, b'E', b'L', b'F', .., 62, 0] => (cfg!(target_arch = "x86_64"), "x86_64"),
            [0x7f, b'E', b'L', b'F', .., 183, 0] => (cfg!(target_arch = "aarch64"), "arm64"),
            _ => continue,
        };
        if is_native {
            return None;
        }
        foreign = Some(architecture);
    }
    foreign
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Directory,
    File,
    Link,
}

/// The paths that unpacking creates: the number and kind of each, by its parent's number and its
/// own name. The root has the number 0.
#[derive(Default)]
struct Tree(HashMap<(usize, OsString), (usize, Kind)>);

impl Tree {
    /// Adds an entry and its parent directories, if a file system can hold them.
    fn add(&mut self, path: &Path, kind: Kind) -> Result<(), Error> {
        let shown = || shortened(&path.to_string_lossy());
        let depth = path.iter().count();
        if depth > MAX_DEPTH || path.iter().any(|name| name.len() > MAX_COMPONENT) {
            return Err(Error::LongPath(shown()));
        }
        let mut parent = 0;
        for (level, name) in (1..).zip(path) {
            let kind = if level == depth { kind } else { Kind::Directory };
            let new = (self.0.len() + 1, kind);
            let (number, known) = *self.0.entry((parent, name.to_owned())).or_insert(new);
            if known != kind {
                return Err(Error::Conflict(shown()));
            }
            parent = number;
        }
        if self.0.len() > MAX_ENTRIES { Err(Error::TooMany) } else { Ok(()) }
    }
}

/// Reads the target of a symbolic link at `path`. One outside the package is put below [`NOWHERE`].
fn link_target(link: ZipFile<'_, impl Read>, path: &Path) -> Result<String, Error> {
    let mut target = String::new();
    link.take(MAX_LINK).read_to_string(&mut target).map_err(|_| Error::Malformed)?;
    let depth = path.components().count() - 1;
    if stays_inside(&target, depth) {
        return Ok(target);
    }
    let absolute = target.strip_prefix('/').filter(|rest| stays_inside(rest, 0));
    Ok(format!("{NOWHERE}/{}", absolute.unwrap_or("outside")))
}

/// Inflates at most `limit` bytes of a file, into `place` or into nothing; returns how many it had.
fn copy(entry: ZipFile<'_, impl Read>, place: Option<&Path>, limit: u64) -> Result<u64, Error> {
    // Archives made on other systems carry no mode: then everybody may execute the file. Only
    // the owner may write it, or one function could change the code of another.
    let mode = entry.unix_mode().map_or(0o755, |mode| (mode & 0o755) | 0o444);
    let mut out: Box<dyn Write> = match place {
        Some(place) => Box::new(create(place, mode)?),
        None => Box::new(io::sink()),
    };
    io::copy(&mut entry.take(limit), &mut out).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput | io::ErrorKind::UnexpectedEof => {
            Error::Malformed
        }
        _ => Error::Io(error),
    })
}

fn create(place: &Path, mode: u32) -> io::Result<File> {
    // An earlier entry with the same path may be read-only.
    let _ = fs::remove_file(place);
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(place)?;
    // Set again regardless of the node's umask: another user may run the function.
    file.set_permissions(fs::Permissions::from_mode(mode))?;
    Ok(file)
}

/// The relative path for an entry's name, or nothing if the name leads out of the package.
fn inside(name: &str) -> Option<PathBuf> {
    let odd = name.is_empty()
        || name.len() > MAX_NAME
        || name.contains(['\0', '\\'])
        || name.starts_with('/');
    let mut path = PathBuf::new();
    for component in Path::new(name).components() {
        match component {
            Component::Normal(part) => path.push(part),
            Component::CurDir => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    (!odd && path.components().next().is_some()).then_some(path)
}

/// Whether a link's target stays inside the package, seen from a directory `depth` levels deep.
/// `..` is allowed only at the beginning: behind a name, which may be a link itself, its
/// destination is unknown.
fn stays_inside(target: &str, depth: usize) -> bool {
    let (mut ups, mut downs) = (0, 0);
    for component in Path::new(target).components() {
        match component {
            Component::ParentDir if downs == 0 => ups += 1,
            Component::Normal(_) => downs += 1,
            Component::CurDir => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return false,
        }
    }
    !target.is_empty() && !target.contains('\0') && ups <= depth
}

fn shortened(text: &str) -> String {
    text.chars().take(100).collect()
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    /// An archive of the given entries; a name that ends with `@` is a symbolic link to the text.
    fn archive(entries: &[(&str, &str)]) -> Vec<u8> {
        let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
        for (name, text) in entries {
            match name.strip_suffix('@') {
                Some(name) => {
                    writer.add_symlink(name, *text, SimpleFileOptions::default()).expect("a link")
                }
                None => {
                    writer
                        .start_file(*name, SimpleFileOptions::default().unix_permissions(0o755))
                        .expect("an entry");
                    writer.write_all(text.as_bytes()).expect("written");
                }
            }
        }
        writer.finish().expect("finished").into_inner()
    }

    fn checked(bytes: &[u8]) -> Result<(), Error> {
        check(Cursor::new(bytes), bytes.len() as u64)
    }

    #[test]
    fn what_leads_out_is_refused_and_what_does_not_is_unpacked() {
        for (entries, fine) in [
            (&[("a.py", "1"), ("b/c.py", "2")][..], true),
            (&[("a.py", "1"), ("b/link@", "../a.py")], true),
            (&[("./a.py", "1")], true),
            (&[("../a.py", "1")], false),
            (&[("b/../../a.py", "1")], false),
            (&[("/etc/passwd", "1")], false),
            (&[("a\\..\\..\\b", "1")], false),
            (&[("link@", "/tmp"), ("link/x", "1")], false),
            (&[("link@", "b"), ("link/x", "1")], false),
        ] {
            let bytes = archive(entries);
            let place = tempfile::tempdir().expect("a directory");
            let unpacked = unpack(Cursor::new(&bytes), bytes.len() as u64, place.path());
            assert_eq!(unpacked.is_ok(), fine, "{entries:?}: {unpacked:?}");
        }
    }

    #[test]
    fn unpacked_links_out_of_the_package_lead_nowhere() {
        for target in ["/etc/passwd", "/", "/opt/../etc", "/../null", "../..", "../b/../..", ""] {
            let bytes = archive(&[("b/link@", target)]);
            let place = tempfile::tempdir().expect("a directory");
            unpack(Cursor::new(&bytes), bytes.len() as u64, place.path()).expect("unpacked");
            assert!(fs::metadata(place.path().join("b/link")).is_err(), "{target}");
        }
    }

    #[test]
    fn files_are_as_they_were_packed() {
        let bytes = archive(&[("bin/bootstrap", "#!/bin/sh\n"), ("run@", "bin/bootstrap")]);
        let place = tempfile::tempdir().expect("a directory");
        unpack(Cursor::new(&bytes), bytes.len() as u64, place.path()).expect("unpacked");
        assert_eq!(fs::read_to_string(place.path().join("run")).expect("read"), "#!/bin/sh\n");
        let mode =
            fs::metadata(place.path().join("bin/bootstrap")).expect("there").permissions().mode();
        assert_eq!(mode & 0o777, 0o755);
    }

    #[test]
    fn what_is_no_archive_or_a_bomb_is_refused() {
        let small = archive(&[("a.py", "1")]);
        assert!(checked(&small).is_ok());
        assert!(matches!(checked(b"hello"), Err(Error::Malformed)));
        assert!(matches!(checked(&small[..small.len() / 2]), Err(Error::Malformed)));
        assert!(matches!(checked(&archive(&[])), Err(Error::Empty)));
        let mut damaged = small;
        damaged[35] ^= 0xff;
        assert!(checked(&damaged).is_err());
        // Zeros compress to about a thousandth.
        let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
        for name in ["a", "b"] {
            writer.start_file(name, SimpleFileOptions::default()).expect("an entry");
            io::copy(&mut io::repeat(0).take(200_000_000), &mut writer).expect("written");
        }
        let bomb = writer.finish().expect("finished").into_inner();
        assert!(
            matches!(checked(&bomb), Err(Error::TooLarge | Error::Bomb)),
            "{:?}",
            checked(&bomb)
        );
    }
}
