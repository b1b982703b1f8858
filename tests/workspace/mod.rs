//! Reads the workspace's manifests and the imports between its modules, for the architecture tests.
//!
//! The reader is lexical and relies on rustfmt's layout. Modules that are compiled only for tests
//! are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

/// Maximum number of `use` declarations through which a name is followed.
const MAX_RE_EXPORTS: usize = 12;

/// A module, and a module whose items it uses. Both are full paths, such as `turnpike::cli`.
pub(crate) type Import = (String, String);

/// The manifest of each package of the workspace, by the package's folder.
pub(crate) fn manifests() -> BTreeMap<PathBuf, String> {
    let read = |folder: PathBuf| {
        let manifest = fs::read_to_string(folder.join("Cargo.toml"));
        (folder, manifest.expect("a manifest"))
    };
    listed_folders("members").into_iter().chain([PathBuf::from(".")]).map(read).collect()
}

/// The folders that a list in the workspace's manifest names, such as `members`.
pub(crate) fn listed_folders(key: &str) -> BTreeSet<PathBuf> {
    let root = fs::read_to_string("Cargo.toml").expect("the workspace's manifest");
    let list = root.split_once(&format!("\n{key} = [")).and_then(|(_, rest)| rest.split_once(']'));
    let mut folders = BTreeSet::new();
    for entry in list.expect("the list").0.split('"').skip(1).step_by(2) {
        match entry.strip_suffix("/*") {
            Some(group) => {
                let children = fs::read_dir(group).expect("a group of crates");
                folders.extend(children.map(|child| child.expect("an entry").path()));
            }
            None => folders.extend([PathBuf::from(entry)]),
        }
    }
    folders.retain(|folder| folder.is_dir());
    folders
}

/// The name of a manifest's package.
pub(crate) fn package_name(manifest: &str) -> &str {
    let name = manifest.split_once("[package]\nname = \"").and_then(|(_, it)| it.split_once('"'));
    name.expect("a package's name").0
}

/// The source of each module of the workspace, by the module's full path.
pub(crate) fn sources() -> BTreeMap<String, String> {
    let mut pending = Vec::new();
    for (folder, manifest) in manifests() {
        let roots = ["lib.rs", "src/lib.rs", "src/main.rs"].map(|root| folder.join(root));
        let root = roots.into_iter().find(|root| root.exists()).expect("a crate root");
        pending.push((package_name(&manifest).replace('-', "_"), root.with_file_name(""), root));
    }
    let mut sources = BTreeMap::new();
    while let Some((module, folder, file)) = pending.pop() {
        let text = fs::read_to_string(&file).expect("a source file");
        for (line, previous) in text.lines().skip(1).zip(text.lines()) {
            let child = without_visibility(line).strip_prefix("mod ");
            if let Some(child) = child.and_then(|child| child.strip_suffix(';'))
                && previous != "#[cfg(test)]"
            {
                let folder = folder.join(child);
                let file = Some(folder.with_extension("rs")).filter(|file| file.exists());
                let file = file.unwrap_or_else(|| folder.join("mod.rs"));
                pending.push((format!("{module}::{child}"), folder, file));
            }
        }
        sources.insert(module, text);
    }
    sources
}

/// All imports between these modules. A name is followed through `use` declarations to the module
/// that defines it.
pub(crate) fn imports<S: AsRef<str>>(sources: impl IntoIterator<Item = (S, S)>) -> Vec<Import> {
    let parse = |(module, text): (S, S)| (module.as_ref().to_owned(), Source::parse(text.as_ref()));
    let modules = Modules(sources.into_iter().map(parse).collect());
    let mut imports = BTreeSet::new();
    for (module, source) in &modules.0 {
        let mut targets: Vec<_> =
            source.paths.iter().filter_map(|path| modules.resolve(module, path, 0)).collect();
        // A glob may use any name that its module has imported.
        for glob in source.globs.iter().filter_map(|glob| modules.resolve(module, glob, 0)) {
            let names = modules.0[&glob].names.values();
            targets.extend(names.filter_map(|path| modules.resolve(&glob, path, 0)));
        }
        imports.extend(targets.into_iter().map(|target| (module.clone(), target)));
    }
    imports.into_iter().filter(|(from, to)| from != to).collect()
}

/// All nodes of a graph that can be reached from `start`, which is among them only if it is in a
/// cycle.
pub(crate) fn reachable<'a>(edges: &'a [(String, String)], start: &str) -> BTreeSet<&'a str> {
    let (mut reached, mut pending) = (BTreeSet::new(), vec![start]);
    while let Some(node) = pending.pop() {
        let next = edges.iter().filter(|(from, _)| from == node).map(|(_, to)| to.as_str());
        pending.extend(next.filter(|to| reached.insert(*to)).map(|to| -> &str { to }));
    }
    reached
}

struct Modules(BTreeMap<String, Source>);

#[derive(Default)]
struct Source {
    /// Every path in the code.
    paths: Vec<String>,
    /// The path behind each name that `use` declares.
    names: BTreeMap<String, String>,
    /// The paths of glob imports, without the `*`.
    globs: Vec<String>,
    /// The names of the items that the module defines.
    items: BTreeSet<String>,
}

impl Modules {
    /// The module that defines what `path` names in `from`; `None` if it is not in the workspace.
    fn resolve(&self, from: &str, path: &str, depth: usize) -> Option<String> {
        let mut module = from.to_owned();
        for (position, segment) in path.split("::").enumerate() {
            let child = format!("{module}::{segment}");
            module = match segment {
                "crate" => from.split("::").next()?.to_owned(),
                "super" => module.rsplit_once("::")?.0.to_owned(),
                "self" => module,
                _ if self.0.contains_key(&child) => child,
                _ if position == 0 && self.0.contains_key(segment) => segment.to_owned(),
                _ => {
                    let Some(origin) = self.origin(&module, segment, depth) else {
                        return (position > 0).then_some(module);
                    };
                    let path = path.split("::").skip(position + 1);
                    let path = path.fold(origin, |path, segment| format!("{path}::{segment}"));
                    return self.resolve(&module, &path, depth + 1);
                }
            };
        }
        Some(module)
    }

    /// The path by which a module has imported a name.
    fn origin(&self, module: &str, name: &str, depth: usize) -> Option<String> {
        let source = self.0.get(module).filter(|_| depth < MAX_RE_EXPORTS)?;
        source.names.get(name).cloned().or_else(|| {
            let mut globs = source.globs.iter().map(|glob| format!("{module}::{glob}"));
            let defines = |it: &String| self.0.get(it).is_some_and(|it| it.items.contains(name));
            globs.find(defines).map(|child| format!("{child}::{name}"))
        })
    }
}

impl Source {
    fn parse(text: &str) -> Self {
        let code = text.lines().take_while(|line| without_visibility(line) != "mod tests {");
        let mut lines = code.map(str::trim).filter(|line| !line.starts_with("//"));
        let mut source = Self::default();
        while let Some(line) = lines.next().map(without_visibility) {
            if let Some(start) = line.strip_prefix("use ") {
                let mut tree = start.to_owned();
                while !tree.contains(';')
                    && let Some(line) = lines.next()
                {
                    tree.push_str(line);
                }
                source.declare(tree.split(';').next().unwrap_or_default());
                continue;
            }
            let words = line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
            let words: Vec<&str> = words.map(|word| word.trim_matches(':')).collect();
            let keywords = ["const", "enum", "fn", "static", "struct", "trait", "type"];
            let items = words.windows(2).filter(|pair| keywords.contains(&pair[0]));
            source.items.extend(items.map(|pair| pair[1].to_owned()));
            let paths = words.into_iter().filter(|word| word.contains("::"));
            source.paths.extend(paths.map(str::to_owned));
        }
        source
    }

    /// Adds the paths of a `use` declaration, whose groups may be nested.
    fn declare(&mut self, tree: &str) {
        let mut prefixes = vec![String::new()];
        for piece in tree.split_inclusive(['{', ',', '}']) {
            let prefix = prefixes.last().map_or("", String::as_str);
            let member = piece.trim_end_matches(['{', ',', '}']).trim();
            let path = format!("{prefix}{member}");
            if piece.ends_with('{') {
                prefixes.push(path);
            } else if !member.is_empty() {
                let (path, alias) = path.split_once(" as ").unwrap_or((&path, ""));
                self.globs.extend(path.strip_suffix("::*").map(str::to_owned));
                let path = path.trim_end_matches("::self").trim_end_matches("::*");
                let name = if alias.is_empty() { path.rsplit(':').next() } else { Some(alias) };
                self.names.insert(name.unwrap_or_default().to_owned(), path.to_owned());
                self.paths.push(path.to_owned());
            }
            if piece.ends_with('}') {
                prefixes.pop();
            }
        }
    }
}

/// A line without its leading `pub` or `pub(…)`.
fn without_visibility(line: &str) -> &str {
    let restricted = line.strip_prefix("pub(").and_then(|rest| Some(rest.split_once(") ")?.1));
    restricted.or(line.strip_prefix("pub ")).unwrap_or(line)
}
