//! Describes which parts of the file system an environment may use.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The directories in which programs expect to be able to create files.
const TEMPORARY: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
/// The entries of the functions directory that are not shared by all functions.
const PRIVATE: [&str; 4] = ["code", "layers", "lock", "run"];
/// The files of the resolver, which network managers replace instead of rewriting them.
const RESOLVER: [&str; 2] = ["/etc/resolv.conf", "/etc/hosts"];
/// A link to the file that receives the node's standard output.
pub const OUTPUT: &str = "/proc/self/fd/1";
/// Maximum number of symbolic links in one path: the kernel's limit.
const MAX_LINKS: usize = 40;
/// Maximum number of entries that are read from one directory.
const MAX_ENTRIES: usize = 65_536;

/// The access to a path and to everything below it. File modes apply in addition.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Access {
    Hidden,
    Read,
    Full,
}

/// The paths at which access changes. The nearest listed ancestor of a path decides.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Layout {
    pub(super) paths: BTreeMap<PathBuf, Access>,
    /// The file that receives the node's standard output.
    pub(super) output: Option<PathBuf>,
}

impl Layout {
    /// The layout that all environments share. Links are resolved as they are now.
    pub(super) fn shared(hidden: &[PathBuf], functions: &Path) -> Self {
        // Files such as /proc/PID/oom_score_adj would let a function change other processes.
        let mut paths =
            BTreeMap::from([("/".into(), Access::Full), ("/proc".into(), Access::Read)]);
        let functions = resolve(functions, &mut Vec::new());
        for entry in entries(&functions) {
            if !PRIVATE.iter().any(|name| entry.file_name() == *name) {
                paths.insert(entry.path(), Access::Read);
            }
        }
        let temporary = temporary();
        let linked = hidden.iter().flat_map(|path| links_in(path, &functions));
        for path in hidden.iter().cloned().chain(linked) {
            let mut links = Vec::new();
            let target = volume_of(resolve(&path, &mut links));
            let is_hidden = match fs::metadata(&path) {
                // A setting may name a pipe or /dev/null.
                Ok(found) => found.is_file() || found.is_dir(),
                // No mount can cover a missing path. The stamp changes when the path appears.
                Err(_) => !temporary.iter().any(|directory| target.starts_with(directory)),
            };
            if is_hidden {
                // A function that replaced a link would redirect the protection.
                let hidden = links.into_iter().chain([target]).filter(|path| !is_virtual(path));
                paths.extend(hidden.map(|path| (path, Access::Hidden)));
            }
        }
        paths.insert(functions, Access::Hidden);
        let mut layout = Self { paths: BTreeMap::new(), output: fs::read_link(OUTPUT).ok() };
        for (path, access) in paths {
            if layout.access(&path) != access {
                layout.paths.insert(path, access);
            }
        }
        layout
    }

    /// Gives access to a directory of one environment.
    pub(super) fn grant(&mut self, path: &Path, access: Access) {
        self.paths.insert(resolve(path, &mut Vec::new()), access);
    }

    /// The access to a path without links.
    pub(super) fn access(&self, path: &Path) -> Access {
        let nearest = path.ancestors().find_map(|ancestor| self.paths.get(ancestor));
        nearest.copied().unwrap_or(Access::Hidden)
    }

    /// The listed paths below a directory, parents first.
    pub(super) fn below<'a>(
        &'a self,
        directory: &'a Path,
    ) -> impl Iterator<Item = (&'a Path, Access)> {
        let after = self.paths.range::<Path, _>((Bound::Excluded(directory), Bound::Unbounded));
        let after = after.map(|(path, access)| (path.as_path(), *access));
        after.take_while(move |(path, _)| path.starts_with(directory))
    }

    /// The temporary directories that contain hidden paths.
    pub(super) fn affected_temporary(&self) -> Vec<PathBuf> {
        let is_affected =
            |path: &PathBuf| self.access(path) == Access::Full && self.below(path).next().is_some();
        temporary().into_iter().filter(is_affected).collect()
    }

    /// A value that changes when running environments no longer match the file system. Landlock
    /// rules and mounts refer to inodes, so they don't follow a file that is replaced.
    pub(super) fn stamp(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.paths.hash(&mut hasher);
        let temporary = self.affected_temporary();
        let covered = temporary.iter().flat_map(|directory| self.below(directory));
        let shared = self.paths.iter().filter(|(_, access)| **access == Access::Read);
        let resolver = RESOLVER.iter().filter_map(|path| fs::canonicalize(path).ok());
        let resolver =
            resolver.filter(|path| path.parent().is_some_and(|it| self.below(it).next().is_some()));
        let covered = covered.map(|(path, _)| path.to_owned());
        for path in covered.chain(shared.map(|(path, _)| path.clone())).chain(resolver) {
            fs::symlink_metadata(path).ok().map(|found| found.ino()).hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// The entries of a directory; none if it can't be listed.
pub(super) fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().take(MAX_ENTRIES)
}

fn temporary() -> BTreeSet<PathBuf> {
    TEMPORARY.iter().filter_map(|path| fs::canonicalize(path).ok()).collect()
}

/// Returns `true` for the kernel's own paths, such as the links on the way from `/dev/stdin`.
fn is_virtual(path: &Path) -> bool {
    path.starts_with("/proc") || path.starts_with("/dev") && !path.starts_with("/dev/shm")
}

/// The links in a hidden directory whose targets are hidden too, such as the keys of certbot.
fn links_in(directory: &Path, functions: &Path) -> Vec<PathBuf> {
    let links = entries(directory).filter(|it| it.file_type().is_ok_and(|kind| kind.is_symlink()));
    // Certificates are public, and may be the host's own. So are the modules of functions.
    let is_public = |path: &Path| {
        path.extension().is_some_and(|extension| extension == "crt" || extension == "pem")
            || fs::canonicalize(directory).is_ok_and(|directory| directory == functions)
    };
    links.map(|entry| entry.path()).filter(|path| !is_public(path)).collect()
}

/// The Kubernetes volume that contains a path, or else the path. The kubelet writes each version of
/// a volume to a new directory named `..TIMESTAMP`, so two versions can exist at the same time.
fn volume_of(path: PathBuf) -> PathBuf {
    let is_version = |path: &&Path| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".."))
    };
    let volume = path.ancestors().find(is_version).and_then(Path::parent).map(Path::to_owned);
    volume.unwrap_or(path)
}

/// Returns an absolute path without links, and adds the links on the way to `links`. The path does
/// not have to exist.
fn resolve(path: &Path, links: &mut Vec<PathBuf>) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if component == Component::ParentDir {
            resolved.pop();
            continue;
        }
        resolved.push(component);
        if links.len() < MAX_LINKS
            && let Ok(target) = fs::read_link(&resolved)
        {
            links.push(resolved.clone());
            resolved.pop();
            resolved = resolve(&resolved.join(target), links);
        }
    }
    resolved
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// Creates files, and links for entries of the form `LINK>TARGET`.
    fn tree(entries: &[&str]) -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path().canonicalize().expect("a path");
        for entry in entries {
            let (name, target) = entry.split_once('>').unwrap_or((entry, ""));
            let path = root.join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            let created =
                if target.is_empty() { fs::write(path, "") } else { symlink(target, path) };
            created.expect("an entry");
        }
        (directory, root)
    }

    #[test]
    fn hidden_paths_include_their_links_and_volumes() {
        let (_directory, root) = tree(&[
            "data/store/db",
            "data/functions/code/other/app.py",
            "data/functions/node_modules/sdk.js",
            "archive/key1",
            "archive/chain1",
            "tls/site.key>../archive/key1",
            "tls/site.crt>../archive/chain1",
            "volume/..2026/secret",
            "volume/..data>..2026",
            "volume/secret>..data/secret",
            "alias>data",
            "loop>loop",
            "null>/dev/null",
        ]);
        let hidden = ["alias", "tls", "volume/secret", "loop", "null"].map(|it| root.join(it));
        let layout = Layout::shared(&hidden, &root.join("alias/functions"));
        for (path, expected) in [
            ("alias", Access::Hidden),
            ("data/store/db", Access::Hidden),
            ("data/functions/code/other/app.py", Access::Hidden),
            ("data/functions/node_modules/sdk.js", Access::Read),
            ("data2", Access::Full),
            ("archive/key1", Access::Hidden),
            ("archive/chain1", Access::Full),
            ("volume/..2027/secret", Access::Hidden),
            ("/dev/null", Access::Full),
            ("/proc/1/oom_score_adj", Access::Read),
        ] {
            assert_eq!(layout.access(&root.join(path)), expected, "{path}");
        }
    }

    #[test]
    fn the_stamp_follows_links_and_shared_entries_but_not_contents() {
        let (_directory, root) = tree(&["functions/code/a", "one", "two", "key>one", "next>two"]);
        let stamp = || Layout::shared(&[root.join("key")], &root.join("functions")).stamp();
        let first = stamp();
        for path in ["functions/code/b", "one", "unrelated"] {
            fs::write(root.join(path), "changed").expect("a file");
            assert_eq!(stamp(), first, "{path}");
        }
        fs::rename(root.join("next"), root.join("key")).expect("a new link");
        let second = stamp();
        fs::create_dir(root.join("functions/sdks")).expect("a directory");
        assert!(second != first && stamp() != second);
    }
}
