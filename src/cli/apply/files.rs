//! Finds the API files that a command is about.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use walkdir::WalkDir;

use crate::output;
use turnpike_api_file::{ApiFile, DocumentSource, Environment, FileError, MAX_FILE};
use turnpike_control::text_file::decode;

/// The size in bytes above which it is cheaper to find out whether a file is named than to parse it.
const LARGE: u64 = 16 << 10;
/// Maximum depth of the folders in a folder.
const MAX_DEPTH: usize = 10;
/// Maximum number of entries in a folder and its subfolders.
const MAX_ENTRIES: usize = 100_000;

/// An API file whose keys and values are valid.
pub(super) struct Parsed {
    pub(super) path: PathBuf,
    pub(super) text: String,
    pub(super) file: ApiFile,
}

impl Parsed {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let (bytes, name) = (read(path, MAX_FILE)?, || path.display().to_string());
        let file = ApiFile::parse(&bytes).with_context(name)?;
        Ok(Self {
            path: path.to_owned(),
            text: decode(&bytes).with_context(name)?.into_owned(),
            file,
        })
    }

    pub(super) fn name(&self) -> String {
        self.path.display().to_string()
    }

    /// A path in the file is relative to the file.
    pub(super) fn beside(&self, path: &str) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }

    /// The settings of an environment that the file must have.
    pub(super) fn select(&self, label: Option<&str>) -> anyhow::Result<Environment> {
        let names = self.file.environments().collect::<Vec<_>>().join(" or ");
        ensure!(
            label.is_some() || self.file.has_backend(),
            "{}: only the file's environments have a backend; add --env with {names}",
            self.name()
        );
        self.file.select(label).with_context(|| self.name())
    }

    /// The other files that any of the environments names.
    fn named_files(&self) -> BTreeSet<PathBuf> {
        let mut all = BTreeSet::new();
        for file in
            self.file.environments().map(Some).chain([None]).flat_map(|it| self.file.select(it))
        {
            if let Some(DocumentSource::Path(path)) = file.openapi() {
                all.insert(self.beside(path));
            }
            all.extend(
                file.inputs().iter().filter_map(|it| Some(self.beside(it.source.file.as_ref()?))),
            );
        }
        all
    }
}

/// Reads the API files among some files and folders, in the order of their paths.
pub(super) fn find(paths: &[PathBuf]) -> anyhow::Result<Vec<Parsed>> {
    if let [only] = paths
        && !only.is_dir()
    {
        return Ok(vec![Parsed::read(only)?]);
    }
    let mut candidates = Vec::new();
    for path in paths {
        list(path, &mut candidates)?;
    }
    candidates.sort();
    let (mut all, mut failures, mut seen) = (Vec::<Parsed>::new(), Vec::new(), HashSet::new());
    let (mut named, mut searched) = (HashSet::new(), 0);
    let mut search = |all: &[Parsed], named: &mut HashSet<_>| {
        let new = all[std::mem::replace(&mut searched, all.len())..].iter();
        named.extend(new.flat_map(Parsed::named_files).flat_map(|it| it.canonicalize()));
    };
    for (size, path) in candidates {
        // A large document comes after the file that names it, so that it is never parsed as one.
        if size > LARGE {
            search(&all, &mut named);
        }
        let real = path.canonicalize()?;
        if !named.contains(&real) && seen.insert(real.clone()) {
            match Parsed::read(&path) {
                Ok(parsed) => all.push(parsed),
                Err(error) => failures.push((real, path, error)),
            }
        }
    }
    if !failures.is_empty() {
        search(&all, &mut named);
    }
    failures.retain(|it| !named.contains(&it.0));
    let (others, mut failures): (Vec<_>, Vec<_>) = failures
        .into_iter()
        .partition(|it| it.2.downcast_ref().is_some_and(FileError::is_of_other_kind));
    failures.sort_by(|one, other| one.1.cmp(&other.1));
    if !failures.is_empty() {
        return Err(several(failures.iter().map(|it| format!("{:#}", it.2)).collect()));
    }
    others.iter().for_each(|it| {
        warn(&it.1.display().to_string(), "skipped, because it is no API file, and none names it")
    });
    all.sort_by(|one, other| one.path.cmp(&other.path));
    if all.is_empty() {
        bail!(
            "{} has no API file; expected a name that ends in .yaml, .yml or .json",
            paths[0].display()
        );
    }
    Ok(all)
}

/// Adds a file, or those in a folder that may be API files, each with its size.
fn list(path: &Path, all: &mut Vec<(u64, PathBuf)>) -> anyhow::Result<()> {
    let is_hidden = |it: &walkdir::DirEntry| {
        it.depth() > 0 && it.file_name().as_encoded_bytes().starts_with(b".")
    };
    let entries =
        WalkDir::new(path).follow_links(true).into_iter().filter_entry(|it| !is_hidden(it));
    for (count, entry) in entries.enumerate() {
        let entry = entry.with_context(|| format!("can't read {}", path.display()))?;
        ensure!(
            count < MAX_ENTRIES && entry.depth() <= MAX_DEPTH,
            "{} has more than {MAX_ENTRIES} entries or {MAX_DEPTH} levels; name the folder of the API files",
            path.display()
        );
        let extension = entry.path().extension().unwrap_or_default();
        let is_chosen = entry.depth() == 0
            || ["yaml", "yml", "json"].iter().any(|it| extension.eq_ignore_ascii_case(it));
        if is_chosen && !entry.file_type().is_dir() {
            all.push((entry.metadata()?.len(), entry.into_path()));
        }
    }
    Ok(())
}

pub(super) fn warn(file: &str, warning: &str) {
    output::mention(output::lines([format!("warning: {file}: {warning}")]));
}

pub(super) fn read(path: &Path, limit: usize) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(limit as u64 + 1).read_to_end(&mut bytes));
    read.with_context(|| format!("can't read {}", path.display()))?;
    ensure!(bytes.len() <= limit, "{} is larger than the limit of {limit} bytes", path.display());
    Ok(bytes)
}

/// One error for several problems, each on its own line.
pub(super) fn several(mut problems: Vec<String>) -> anyhow::Error {
    if problems.len() > 1 {
        let last = format!("found {} problems", problems.len());
        output::mention(output::lines(
            problems.iter().flat_map(|it| it.lines()).map(str::to_owned),
        ));
        return anyhow::Error::msg(last);
    }
    anyhow::Error::msg(problems.pop().unwrap_or_default())
}
