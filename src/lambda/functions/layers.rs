//! Builds the file tree of a function with layers: `opt` has the layers merged in order, and
//! `var/task` has the function's code.
//!
//! Files are hard links to the unpacked packages. Scripts that name Lambda's fixed paths are copies
//! with translated paths. Environments of the same code and layers share a tree.

use std::collections::HashMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use uuid::Uuid;

use super::archive::{HAS_LINKS, NOWHERE};
use super::directory::{create_all, restrict};
use super::error::InvokeError;
use super::packages::Packages;
use super::paths::Paths;
use super::runtimes::{Language, language};
use turnpike_catalog::{Catalog, Documents, Stored, keys};
use turnpike_model::function::Version;
use turnpike_model::layer::{Content, LayerArn};

/// The subdirectory of the functions directory that holds the trees.
const DIRECTORY: &str = "layers";
/// Maximum size of a script whose paths are translated, in bytes.
const MAX_SCRIPT: u64 = 256 * 1024;
/// The host's directories to which a package's absolute links may lead, as they do in Lambda.
const OF_HOST: [&str; 5] = ["bin", "lib", "lib64", "tmp", "usr"];
/// The variable that names a program which starts the runtime.
pub(super) const WRAPPER: &str = "AWS_LAMBDA_EXEC_WRAPPER";

/// Identifies a tree: the runtime, and the directories of the packages.
type Key = (String, Vec<PathBuf>);

/// The trees of a node.
pub(super) struct Trees {
    catalog: Catalog,
    /// The cluster's account. The layers of all other accounts are supplied.
    account: String,
    directory: PathBuf,
    known: Mutex<HashMap<Key, Arc<Tree>>>,
    /// The number of changes to supplied layers.
    changes: AtomicU64,
}

/// The files of a function with its layers. The tree stays on disk while an environment holds it.
pub(super) struct Tree {
    pub(super) root: PathBuf,
    has_supplied_layers: AtomicBool,
    is_outdated: AtomicBool,
    built: OnceCell<()>,
}

/// Finds the most specific supplied layer that matches an ARN.
pub fn supplied_layer(
    documents: &Documents<'_>,
    arn: &LayerArn<'_>,
) -> Result<Option<Stored<Content>>, turnpike_catalog::Error> {
    let found = |pattern: &String| documents.get(&keys::supplied_layer(pattern)).transpose();
    arn.patterns().iter().find_map(found).transpose()
}

impl Trees {
    /// Creates the directory of the trees, without those of an earlier run.
    pub(super) fn new(catalog: Catalog, account: String, functions: &Path) -> io::Result<Self> {
        let directory = functions.join(DIRECTORY);
        remove(&directory)?;
        create_all(&directory)?;
        restrict(&directory, 0o711);
        Ok(Self {
            catalog,
            account,
            directory,
            known: Mutex::default(),
            changes: AtomicU64::new(0),
        })
    }

    /// Returns the tree of a version, or `None` if the version can run directly from its package.
    pub(super) async fn get(
        &self,
        packages: &Packages,
        version: &Version,
        has_wrapper: bool,
    ) -> Result<Option<Arc<Tree>>, InvokeError> {
        let package = packages.get(&version.code.sha256).await?;
        let names_task = |text: String| text.contains("/var/task");
        let is_needed = !version.layers.is_empty()
            || has_wrapper
            || package.join(HAS_LINKS).exists()
            || script(&package.join("bootstrap")).is_some_and(names_task);
        if !is_needed {
            return Ok(None);
        }
        let changes = self.changes.load(Ordering::SeqCst);
        let (mut sources, mut has_supplied_layers) = (vec![package], false);
        for layer in &version.layers {
            let foreign = LayerArn::parse(&layer.arn).filter(|arn| arn.account != self.account);
            // A layer that was removed can be supplied again.
            has_supplied_layers |= foreign.is_some();
            // The operator's current content replaces what the function was configured with.
            let current =
                foreign.map_or(Ok(None), |arn| self.catalog.read(|it| supplied_layer(it, &arn)))?;
            let content = current.as_ref().map_or(layer, |current| &current.value);
            sources.push(packages.get(&content.code.sha256).await?);
        }
        let key = (version.runtime.clone(), sources);
        let new = || Arc::new(Tree::new(&self.directory));
        let tree = Arc::clone(self.known.lock().entry(key.clone()).or_insert_with(new));
        tree.has_supplied_layers.fetch_or(has_supplied_layers, Ordering::SeqCst);
        // A layer may have changed while the packages were fetched.
        if has_supplied_layers && self.changes.load(Ordering::SeqCst) != changes {
            self.retire();
        }
        let root = tree.root.clone();
        let work = async move {
            let work = tokio::task::spawn_blocking(move || build(&root, &key.0, &key.1));
            work.await.map_err(io::Error::other)?
        };
        tree.built.get_or_try_init(|| work).await.map_err(|error| {
            tracing::error!(%error, "failed to merge a function's layers");
            InvokeError::service("The function's layers could not be merged. See the node's log.")
        })?;
        Ok(Some(tree))
    }

    /// Retires the trees that contain a supplied layer, after such a layer has changed.
    pub(super) fn retire_supplied(&self) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        self.retire();
    }

    fn retire(&self) {
        let mut known = self.known.lock();
        let is_affected = |tree: &Tree| tree.has_supplied_layers.load(Ordering::SeqCst);
        let retired: Vec<_> = known.extract_if(|_, tree| is_affected(tree)).collect();
        for (_, tree) in retired {
            tree.is_outdated.store(true, Ordering::Relaxed);
            // No function has this key, so the tree only waits for its removal.
            known.insert((String::new(), vec![tree.root.clone()]), tree);
        }
    }

    /// Removes the trees that no environment holds.
    pub(super) fn remove_unused(&self) {
        let unused: Vec<_> =
            self.known.lock().extract_if(|_, tree| Arc::strong_count(tree) == 1).collect();
        for (_, tree) in unused {
            if let Err(error) = remove(&tree.root) {
                tracing::warn!(%error, "failed to remove a function's merged layers");
            }
        }
    }
}

impl Tree {
    fn new(parent: &Path) -> Self {
        Self {
            root: parent.join(Uuid::new_v4().simple().to_string()),
            has_supplied_layers: AtomicBool::new(false),
            is_outdated: AtomicBool::new(false),
            built: OnceCell::new(),
        }
    }

    /// The function's code.
    pub(super) fn task(&self) -> PathBuf {
        self.root.join("var/task")
    }

    /// The merged layers.
    pub(super) fn opt(&self) -> PathBuf {
        self.root.join("opt")
    }

    /// Returns `true` if a supplied layer has changed since the tree was built.
    pub(super) fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Relaxed)
    }
}

/// Builds a tree from unpacked packages: first the function's, and then its layers.
fn build(root: &Path, runtime: &str, sources: &[PathBuf]) -> io::Result<()> {
    let (task, opt) = (root.join("var/task"), root.join("opt"));
    remove(root)?;
    for directory in [root, &root.join("var"), &task, &opt] {
        create_directory(directory)?;
    }
    let mut executables = Vec::new();
    for (at, source) in sources.iter().enumerate() {
        merge(root, source, if at == 0 { &task } else { &opt }, &mut executables)?;
    }
    let paths = Paths { task: &task, opt: Some(&opt) };
    executables.sort();
    executables.dedup();
    // A later layer may have replaced a parent directory by a link, which must not be followed.
    executables.retain(|path| path.canonicalize().is_ok_and(|real| real == *path));
    for path in executables {
        let Some(text) = script(&path) else { continue };
        let translated = paths.translate(&text);
        if translated != text {
            fs::remove_file(&path)?;
            fs::write(&path, translated)?;
            fs::set_permissions(&path, Permissions::from_mode(0o755))?;
        }
    }
    // ES modules ignore NODE_PATH, but search `node_modules` in every ancestor directory.
    if let Some(Language::Node(major)) = language(runtime) {
        symlink(format!("../opt/nodejs/node{major}/node_modules"), root.join("var/node_modules"))?;
        symlink("opt/nodejs/node_modules", root.join("node_modules"))?;
    }
    Ok(())
}

/// Links the entries of `from` into `into`, replacing what is there, and lists the executables.
/// The archive's limit on nesting bounds the recursion.
fn merge(root: &Path, from: &Path, into: &Path, executables: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target, found) =
            (entry.path(), into.join(entry.file_name()), entry.metadata()?);
        if found.is_dir() {
            if !target.symlink_metadata().is_ok_and(|present| present.is_dir()) {
                remove(&target)?;
                create_directory(&target)?;
            }
            merge(root, &source, &target, executables)?;
            continue;
        }
        remove(&target)?;
        if found.is_symlink() {
            symlink(destination(root, fs::read_link(&source)?), &target)?;
            continue;
        }
        // Some volumes have no hard links.
        fs::hard_link(&source, &target).or_else(|_| fs::copy(&source, &target).map(drop))?;
        if found.permissions().mode() & 0o111 != 0 {
            executables.push(target);
        }
    }
    Ok(())
}

/// The target of an unpacked link in the tree at `root`.
fn destination(root: &Path, target: PathBuf) -> PathBuf {
    match target.strip_prefix(NOWHERE) {
        Ok(path) if path.starts_with("opt") || path.starts_with("var/task") => root.join(path),
        Ok(path) if OF_HOST.iter().any(|it| path.starts_with(it)) => Path::new("/").join(path),
        _ => target,
    }
}

/// Creates a directory that the functions' user can read, whatever the node's umask is.
fn create_directory(path: &Path) -> io::Result<()> {
    create_all(path)?;
    restrict(path, 0o755);
    Ok(())
}

/// Removes a file, a link or a directory, if it exists.
fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// The content of a file that starts with `#!`.
fn script(path: &Path) -> Option<String> {
    let (mut file, mut start) = (File::open(path).ok()?, [0; 2]);
    file.read_exact(&mut start).ok()?;
    if start != *b"#!" || file.metadata().ok()?.len() > MAX_SCRIPT {
        return None;
    }
    let mut text = "#!".to_owned();
    file.read_to_string(&mut text).ok().map(|_| text)
}
