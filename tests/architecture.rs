//! The structure of the project as tests: who may import whom, what stands at the root, that every
//! file says what it is, that comments cite evidence that readers have, and that public items are
//! documented.

mod workspace;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use workspace::Import;

/// All imports between the modules of the workspace.
static IMPORTS: LazyLock<Vec<Import>> = LazyLock::new(|| workspace::imports(workspace::sources()));

/// The files that Git tracks. `None` in a copy of the sources without a repository.
static TRACKED: LazyLock<Option<BTreeSet<PathBuf>>> = LazyLock::new(|| {
    let listed = Command::new("git").args(["ls-files", "-z"]).output().ok()?;
    let names = String::from_utf8(listed.stdout).ok().filter(|names| !names.is_empty())?;
    Some(names.split_terminator('\0').map(PathBuf::from).collect())
});

/// The children of a module, from the top down: each imports only from the lines below its own.
/// `self` stands for the items that the module itself defines.
const LAYERS: &[(&str, &[&str])] = &[
    (
        "turnpike_traffic",
        &[
            "ingress",
            "websocket",
            "execute",
            "stage",
            "usage",
            "balancers",
            "authorizer integration",
            "https_redirect",
            "message ids",
            "self",
        ],
    ),
    (
        "turnpike_traffic::execute",
        &[
            // Entry points.
            "dry_run invoke socket try_it tunnel",
            "self",
            // Phases.
            "cache caller_side mirror recording",
            "body_override long_lived",
            "access",
            "integration_request",
            "integration",
            "cors endpoint gateway_response host integration_response method_request method_response route web_acl",
            // Helpers of the phases.
            "backends monitoring rendering",
            "function_url",
            "function_response metering transform transparent validation",
            "ambiguity failures grpc mapped_address memory offload",
            // A request's state, and the header rules that it applies.
            "state",
            "cache_control headers method_override",
        ],
    ),
    (
        "turnpike_http",
        &[
            "server client",
            "websocket",
            "presence",
            "http2 grpc",
            "reply event_loop client_stream certificates",
            "memory splice",
            "body headers signal uri usage",
            "self",
        ],
    ),
    (
        "turnpike_cluster",
        &[
            // Start-up, and the public handle with its extensions.
            "start",
            "backup rpc_handlers",
            "admission blobs ephemeral fork messages rotation",
            "cluster",
            // Operations and tasks of a running node.
            "catching_up leaving",
            "membership",
            "announcements upgrade",
            "compaction proposal",
            "probes removal_check space whereabouts",
            "election groups health leadership metrics older_copy read replacement settled",
            "pace roster",
            // The state that they share.
            "node",
            // Its parts.
            "config member_records replica",
            "secrets store token view",
            "network repair state",
            "blob_store identity raft",
            "frames",
            "documents",
            "shelf",
            "disk",
            "clock codec feed level release samples secret start_error state_lock tasks transaction",
            "self",
        ],
    ),
];

/// Crates, and a crate that they must not depend on, directly or through others.
const INDEPENDENT: &[(&str, &str)] = &[
    ("turnpike-assets", "turnpike-traffic"),
    ("turnpike-cloudformation", "turnpike-traffic"),
    ("turnpike-control", "turnpike-traffic"),
    ("turnpike-exporters", "turnpike-traffic"),
    ("turnpike-lambda", "turnpike-traffic"),
    ("turnpike-portal", "turnpike-control"),
    ("turnpike-portal", "turnpike-traffic"),
    ("turnpike-services", "turnpike-traffic"),
    ("turnpike-traffic", "turnpike-control"),
];

/// Crates that know nothing about APIs, with all that they may use of other crates of ours.
const GENERAL: &[(&str, &[&str])] = &[
    ("turnpike-cluster", &[]),
    (
        "turnpike-http",
        &[
            "turnpike_identity::certificate",
            "turnpike_identity::pem",
            "turnpike_observe::clock",
            "turnpike_observe::per_thread",
        ],
    ),
];

/// The only module of the data plane that services may use: a test invocation is a request.
const INVOKE: &str = "turnpike_traffic::execute::invoke";

/// The public items of [`INVOKE`]: the two test invocations, with their input and results.
const TEST_INVOCATIONS: &str =
    "Invoker Sample Trial Invoked Permission Asked Malformed new method authorizer";

/// What a visitor sees at the root.
const ROOT: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "NOTICE",
    "README.md",
    "bench",
    "cluster",
    "docs",
    "helm",
    "src",
    "tests",
];

#[test]
fn imports_point_down() {
    let sources = workspace::sources();
    let mut wrong = Vec::new();
    for (parent, layers) in LAYERS {
        let listed: BTreeSet<&str> = layers.iter().flat_map(|line| line.split(' ')).collect();
        let children = sources.keys().filter_map(|module| child_of(parent, module)).collect();
        assert_eq!(listed, children, "LAYERS must list exactly the children of {parent}");
        wrong.extend(upward_imports(parent, layers, &IMPORTS));
    }
    assert!(wrong.is_empty(), "imports that point up or across:\n{}", wrong.join("\n"));
}

#[test]
fn upward_imports_are_found() {
    for (from, text, expected) in [
        ("x::top", "use super::{Own, left::A};", 0),
        ("x::left::inner", "use crate::bottom::A;", 0),
        ("x::left", "use super::right::A;", 1),
        ("x::left::inner", "fn f() { crate::top::g() }", 1),
        ("x::bottom", "use super::Exported;", 1),
        ("x::bottom", "use super::Own;", 1),
    ] {
        let root = ("x", "pub use left::Exported;");
        let children = ["x::top", "x::left", "x::right", "x::bottom"].map(|child| (child, ""));
        let imports = workspace::imports(children.into_iter().chain([root, (from, text)]));
        let found = upward_imports("x", &["top", "self", "left right", "bottom"], &imports);
        assert_eq!(found.len(), expected, "{from}: {text}");
    }
}

/// The imports by children of `parent` that do not point to a lower layer.
fn upward_imports(parent: &str, layers: &[&str], imports: &[Import]) -> Vec<String> {
    let layer = |child| layers.iter().position(|line| line.split(' ').any(|name| name == child));
    let upward = imports.iter().filter(|(from, to)| {
        let children = child_of(parent, from).zip(child_of(parent, to));
        children.is_some_and(|(from, to)| from != "self" && from != to && layer(to) <= layer(from))
    });
    upward.map(|(from, to)| format!("{from} -> {to}")).collect()
}

/// The child of `parent` that contains a module, or `self` for `parent` itself.
fn child_of<'a>(parent: &str, module: &'a str) -> Option<&'a str> {
    match module.strip_prefix(parent)? {
        "" => Some("self"),
        rest => rest.strip_prefix("::")?.split("::").next(),
    }
}

#[test]
fn independent_crates_do_not_depend_on_each_other() {
    let dependencies = dependencies(workspace::manifests().values());
    for (package, forbidden) in INDEPENDENT {
        let all = workspace::reachable(&dependencies, package);
        assert!(!all.is_empty(), "found no dependencies of {package}");
        assert!(!all.contains(forbidden), "{package} depends on {forbidden}: {all:?}");
    }
}

#[test]
fn base_depends_on_nothing_above_it() {
    let manifests = workspace::manifests();
    let is_low = |folder: &Path| folder.starts_with("src/base") || folder == Path::new("cluster");
    let low = manifests.iter().filter(|(folder, _)| is_low(folder)).map(|(_, manifest)| manifest);
    let names: BTreeSet<&str> = low.clone().map(|it| workspace::package_name(it)).collect();
    let dependencies = dependencies(low);
    assert!(!dependencies.is_empty(), "found no dependencies of src/base");
    for (package, dependency) in dependencies {
        assert!(names.contains(dependency.as_str()), "{package} depends on {dependency}");
    }
}

#[test]
fn general_crates_use_nothing_that_knows_apis() {
    let dependencies = dependencies(workspace::manifests().values());
    for (package, allowed) in GENERAL {
        for (_, dependency) in dependencies.iter().filter(|(from, _)| from == package) {
            let name = dependency.replace('-', "_");
            let is_allowed = allowed.iter().any(|module| child_of(&name, module).is_some());
            assert!(is_allowed, "{package} depends on {dependency}");
        }
        for (from, to) in imports_from_other_crates(&package.replace('-', "_"), &IMPORTS) {
            assert!(allowed.contains(&to.as_str()), "{from} imports {to}");
        }
    }
}

#[test]
fn dependencies_are_found() {
    for (section, expected) in [
        ("[dependencies]\nturnpike-b.workspace = true", true),
        ("[dependencies]\nother = { package = \"turnpike-b\" }", true),
        ("[dependencies.turnpike-b]\nworkspace = true", true),
        ("[target.'cfg(unix)'.dependencies]\nturnpike-b.workspace = true", true),
        ("[dependencies]\n# turnpike-b.workspace = true", false),
        ("[dev-dependencies]\nturnpike-b.workspace = true", false),
        ("[workspace.dependencies]\nturnpike-b = { path = \"b\" }", false),
    ] {
        let dependencies = dependencies(&[
            format!("[package]\nname = \"turnpike-a\"\n\n{section}"),
            "[package]\nname = \"turnpike-b\"\n\n[dependencies]\nturnpike-c = \"1\"".to_owned(),
        ]);
        let all = workspace::reachable(&dependencies, "turnpike-a");
        assert_eq!(all.contains("turnpike-c"), expected, "{section}");
    }
}

/// Pairs of a package and a crate of ours that it depends on, other than for its tests.
fn dependencies<'a>(manifests: impl IntoIterator<Item = &'a String>) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for manifest in manifests {
        let sections = manifest.split("\n[").filter(|section| {
            let header = section.split(']').next().unwrap_or_default();
            let is_excluded = header.contains("dev-") || header.starts_with("workspace");
            header.contains("dependencies") && !is_excluded
        });
        let lines = sections.flat_map(str::lines).filter(|line| !line.starts_with('#'));
        let words = lines.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '-'));
        let ours = words.filter(|word| word.starts_with("turnpike-"));
        let package = workspace::package_name(manifest);
        found.extend(ours.map(|name| (package.to_owned(), name.to_owned())));
    }
    found
}

#[test]
fn services_use_the_data_plane_only_for_test_invocations() {
    let sources = workspace::sources();
    let wrong = uses_of_the_data_plane(&IMPORTS);
    assert!(wrong.is_empty(), "services that use the data plane:\n{}", wrong.join("\n"));
    assert_eq!(exports(&sources[INVOKE]).join(" "), TEST_INVOCATIONS);
    let mut extending = sources.iter().filter(|(_, text)| text.contains("impl Invoker {"));
    assert_eq!(extending.find(|(module, _)| *module != INVOKE).map(|(module, _)| module), None);
}

#[test]
fn back_doors_to_the_data_plane_are_found() {
    let invoke = "pub use crate::stage::Stage;\npub struct Invoker {\n    pub field: u8,\n}\n\
                  impl Invoker {\n    pub fn object() {}\n    pub(super) fn own() {}\n}";
    assert_eq!(exports(invoke), ["pub use crate::stage::Stage;", "Invoker", "object"]);
    for (module, path, expected) in [
        ("apigateway::test_invocations", "execute::invoke::Invoker", 0),
        ("apigateway::test_invocations", "execute::invoke::Stage", 1),
        ("apigateway::test_invocations", "stage::Stage", 1),
        ("sdk", "execute::invoke::Invoker", 1),
    ] {
        let module = format!("turnpike_apigateway::{module}");
        let text = format!("use turnpike_traffic::{path};");
        let others = ["turnpike_traffic", "turnpike_traffic::execute", "turnpike_traffic::stage"];
        let sources = others.map(|other| (other, "")).into_iter();
        let imports = workspace::imports(sources.chain([(INVOKE, invoke), (&module, &text)]));
        assert_eq!(uses_of_the_data_plane(&imports).len(), expected, "{module}: {text}");
    }
}

/// Lists the services' imports of the data plane, except [`INVOKE`] in API Gateway's test
/// invocations.
fn uses_of_the_data_plane(imports: &[Import]) -> Vec<String> {
    imports_from_other_crates("turnpike_apigateway", imports)
        .filter(|(_, to)| child_of("turnpike_traffic", to).is_some())
        .filter(|(from, to)| !(from.ends_with("::test_invocations") && to == INVOKE))
        .map(|(from, to)| format!("{from} -> {to}"))
        .collect()
}

/// The imports of other crates' modules by a crate.
fn imports_from_other_crates<'a>(
    name: &'a str,
    imports: &'a [Import],
) -> impl Iterator<Item = &'a Import> {
    imports
        .iter()
        .filter(|(from, to)| child_of(name, from).is_some() && child_of(name, to).is_none())
}

/// The items of a file that other crates can use; a re-export as its whole line.
fn exports(text: &str) -> Vec<&str> {
    let public = text.lines().map(str::trim).filter(|line| line.starts_with("pub "));
    let is_re_export = |line: &&str| line.starts_with("pub use ") || line.starts_with("pub mod ");
    public.filter_map(|line| public_item(line).or(Some(line).filter(is_re_export))).collect()
}

#[test]
fn the_cluster_has_never_heard_of_an_api() {
    for file in rust_files("cluster") {
        let text = fs::read_to_string(&file).expect("a source file");
        let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        for word in ["turnpike::", "RestApi", "apigateway", "actix"] {
            assert!(
                !code.clone().any(|line| line.contains(word)),
                "{} speaks of {word}",
                file.display()
            );
        }
    }
}

/// Maximum length of a function, in lines: a screen.
const MAX_FUNCTION: usize = 60;

#[test]
fn functions_fit_a_screen() {
    let mut long = Vec::new();
    for folder in ["src", "cluster/src", "bench/src"] {
        for file in rust_files(folder) {
            let is_test = |part: &std::ffi::OsStr| {
                ["tests.rs", "fuzz.rs", "fuzz", "simulation"].iter().any(|test| part == *test)
            };
            if file.iter().any(is_test) {
                continue;
            }
            let text = fs::read_to_string(&file).expect("a source file");
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let long_ones = functions(code).filter(|(_, lines)| *lines > MAX_FUNCTION);
            long.extend(
                long_ones.map(|(head, lines)| format!("{}: {head} {lines}", file.display())),
            );
        }
    }
    assert!(long.is_empty(), "functions of more than {MAX_FUNCTION} lines:\n{}", long.join("\n"));
}

#[test]
fn functions_are_measured() {
    let text = "fn a() {}\n    pub(super) async fn b(\n        x: u8,\n    ) {\n        x;\n    }\nfn c();";
    let lengths: Vec<usize> = functions(text).map(|(_, lines)| lines).collect();
    assert_eq!(lengths, [1, 5, 1]);
}

/// The functions of formatted code, each with its first line and its length.
fn functions(code: &str) -> impl Iterator<Item = (&str, usize)> {
    let lines: Vec<&str> = code.lines().collect();
    let heads = (0..lines.len()).filter_map({
        let lines = lines.clone();
        move |at| {
            let head = lines[at].trim_start();
            let is_modifier = |word: &str| {
                word.starts_with("pub") || word.ends_with(')') || ["async", "const"].contains(&word)
            };
            let is_head = head
                .split_once("fn ")
                .is_some_and(|(before, _)| before.split_whitespace().all(is_modifier));
            is_head.then_some(at)
        }
    });
    heads.map(move |at| {
        let end = format!("{}}}", &lines[at][..lines[at].len() - lines[at].trim_start().len()]);
        let is_short = lines[at].ends_with(['}', ';']);
        let length = if is_short {
            1
        } else {
            lines[at..].iter().position(|line| *line == end).map_or(1, |last| last + 1)
        };
        (lines[at], length)
    })
}

#[test]
fn every_file_opens_with_a_sentence() {
    for folder in ["src", "cluster", "bench", "tests"] {
        for file in rust_files(folder) {
            let text = fs::read_to_string(&file).expect("a source file");
            let opens = text.starts_with("//! ") || text.starts_with("#![doc = include_str!");
            assert!(opens, "{} does not say what it is", file.display());
        }
    }
}

#[test]
fn the_root_holds_what_a_visitor_expects() {
    let known: BTreeSet<&str> = ROOT.iter().copied().collect();
    for file in TRACKED.iter().flatten() {
        let name = file.iter().next().unwrap_or_default().to_string_lossy();
        assert!(name.starts_with('.') || known.contains(&*name), "{name} has no place at the root");
    }
}

#[test]
fn plain_cargo_commands_cover_all_members() {
    let members: BTreeSet<_> = workspace::manifests().into_keys().collect();
    assert_eq!(workspace::listed_folders("default-members"), members);
}

#[test]
fn crates_without_a_test_program_have_no_tests() {
    for (folder, manifest) in workspace::manifests() {
        if !manifest.contains("path = \"lib.rs\"\ntest = false") {
            continue;
        }
        for file in rust_files(&folder.to_string_lossy()) {
            let text = fs::read_to_string(&file).expect("a source file");
            let has_tests = text.contains("test]") || text.contains("cfg(test)");
            assert!(!has_tests, "{} has tests; remove `test = false`", file.display());
        }
    }
}

/// The start of the pointers by which comments and messages cite the manual.
const EVIDENCE: &str = "docs/";

#[test]
fn comments_point_to_evidence_that_is_there() {
    let mut wrong = Vec::new();
    for file in ["src", "cluster", "bench", "tests"].into_iter().flat_map(source_files) {
        let text = fs::read_to_string(&file).expect("a source file");
        for (at, _) in text.match_indices(EVIDENCE) {
            let pointer = text[at..]
                .split(|c: char| !(c.is_ascii_alphanumeric() || "/-_.#".contains(c)))
                .next()
                .map(|pointer| pointer.trim_end_matches('.'))
                .unwrap_or_default();
            let (page, heading) = pointer.split_once('#').unwrap_or((pointer, ""));
            if !page.ends_with(".md") {
                continue;
            }
            // Evidence of AWS's behavior is cited by its heading.
            let is_whole = heading.is_empty() && !page.contains("/aws/");
            let page = fs::read_to_string(page).unwrap_or_default();
            if !anchors(&page).any(|anchor| is_whole || anchor == heading) {
                wrong.push(format!("{}: no heading is at {pointer}", file.display()));
            }
        }
        if cites_by_number(&text) {
            wrong.push(format!("{}: cites a document by a number", file.display()));
        }
    }
    assert!(wrong.is_empty(), "evidence that nobody finds:\n{}", wrong.join("\n"));
}

#[test]
fn citations_by_number_are_found() {
    for (text, expected) in [
        ("// Source: the reference, 10.5.", true),
        ("/// As AWS has it (the\n    /// reference, A6).", true),
        ("# (the reference, part F)", true),
        ("// A reference, if one starts here.", false),
        ("let reference = (reference, 10);", false),
    ] {
        assert_eq!(cites_by_number(text), expected, "{text}");
    }
}

#[test]
fn links_between_pages_lead_somewhere() {
    let own = ["README.md", "src/README.md", "cluster/README.md", "bench/README.md"];
    let others = ["docs", ".github"].into_iter().flat_map(|folder| files_below(folder, &["md"]));
    let pages = own.into_iter().map(PathBuf::from).chain(others);
    let mut wrong = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).expect("a page");
        for rest in text.split("](").skip(1) {
            let link = rest.split([')', ' ', '\n']).next().unwrap_or_default();
            if link.contains("://") {
                continue;
            }
            let (path, heading) = link.split_once('#').unwrap_or((link, ""));
            let target =
                if path.is_empty() { page.clone() } else { page.with_file_name("").join(path) };
            let is_heading = || {
                let text = fs::read_to_string(&target).unwrap_or_default();
                anchors(&text).any(|anchor| anchor == heading)
            };
            if !target.exists() || !(heading.is_empty() || is_heading()) {
                wrong.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "links that lead nowhere:\n{}", wrong.join("\n"));
}

#[test]
fn tests_that_pages_name_are_there() {
    let mut wrong = Vec::new();
    for page in files_below("docs", &["md"]) {
        let text = fs::read_to_string(&page).expect("a page");
        // As in [`name`](file).
        for link in text.split("[`").skip(1) {
            let Some((name, rest)) = link.split_once("`](") else { continue };
            let file = rest.split(')').next().unwrap_or_default();
            if !matches!(file.rsplit_once('.'), Some((_, "rs" | "py"))) {
                continue;
            }
            let file = page.with_file_name("").join(file);
            let code = fs::read_to_string(file).unwrap_or_default();
            if !["fn", "def"].iter().any(|word| code.contains(&format!("{word} {name}("))) {
                wrong.push(format!("{}: {name}", page.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "tests that are not where pages say:\n{}", wrong.join("\n"));
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    let headings = page.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
    })
}

/// Whether a comment cites a section of some "reference" by its number: readers of the repository
/// don't have it.
fn cites_by_number(text: &str) -> bool {
    let comments = text.lines().map(str::trim_start).filter_map(|line| {
        let start = if line.starts_with('#') { '#' } else { '/' };
        let comment = line.trim_start_matches(start).trim_start_matches('!');
        (comment.len() < line.len()).then_some(comment.trim())
    });
    let comments = comments.collect::<Vec<_>>().join(" ");
    comments.split("reference, ").skip(1).any(|rest| {
        let section = rest.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();
        section == "part" || section.ends_with(|c: char| c.is_ascii_digit())
    })
}

/// Least share of public items that have a doc comment, in percent.
const DOCUMENTED: usize = 90;

#[test]
fn public_items_are_documented() {
    let files = ["src", "cluster"].into_iter().flat_map(rust_files);
    let files: Vec<(PathBuf, String)> =
        files.map(|file| (file.clone(), fs::read_to_string(file).expect("a file"))).collect();
    let tests: BTreeSet<PathBuf> =
        files.iter().flat_map(|(file, text)| test_modules(file, text)).collect();
    let is_test = |file: &Path| {
        file.with_extension("")
            .ancestors()
            .any(|module| tests.contains(module) || module.ends_with("tests"))
    };
    let (mut count, mut bare) = (0, Vec::new());
    for (file, text) in files.iter().filter(|(file, _)| !is_test(file)) {
        for (name, is_documented) in public_items(text) {
            count += 1;
            if !is_documented {
                bare.push(format!("{}: {name}", file.display()));
            }
        }
    }
    assert!(
        bare.len() * 100 <= count * (100 - DOCUMENTED),
        "{} of {count} public items have no doc comment:\n{}",
        bare.len(),
        bare.join("\n")
    );
}

#[test]
fn public_items_are_found_with_their_comments() {
    let text = "/// Has one.\n#[derive(\n    Debug,\n)]\npub struct A;\n\
                pub(in crate::b) const fn b() {}\n\
                /// Of a private one.\nfn c() {}\npub async fn d() {}\n    pub field: u8,\n\
                #[cfg(test)]\npub(super) fn e() {}\n/// Has one.\npub const F: u8 = 0;\n\
                #[cfg(test)]\nmod tests {\n    pub fn g() {}\n}\n";
    let found: Vec<(&str, bool)> = public_items(text).collect();
    assert_eq!(found, [("A", true), ("b", false), ("d", false), ("F", true)]);
}

/// The public functions, types, traits and constants of a file's text outside of its tests, and
/// whether each has a doc comment.
fn public_items(text: &str) -> impl Iterator<Item = (&str, bool)> {
    let text = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let (mut is_documented, mut is_test, mut in_attribute) = (false, false, false);
    text.lines().map(str::trim).filter_map(move |line| {
        if in_attribute || line.starts_with("#[") {
            in_attribute = !line.ends_with(']');
            is_test |= line == "#[cfg(test)]";
            return None;
        }
        if line.starts_with("///") {
            is_documented = true;
            return None;
        }
        let found = public_item(line).filter(|_| !is_test).map(|name| (name, is_documented));
        (is_documented, is_test) = (false, false);
        found
    })
}

/// The name of the public item that a line declares.
fn public_item(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("pub")?;
    let rest = if rest.starts_with('(') { rest.split_once(')')?.1 } else { rest };
    let words = rest.strip_prefix(' ')?.split(|c: char| c != '_' && !c.is_alphanumeric());
    let mut words = words.skip_while(|word| matches!(*word, "async" | "unsafe")).peekable();
    match words.next()? {
        "const" => words.find(|word| *word != "fn"),
        "fn" | "struct" | "enum" | "trait" | "type" | "static" => words.next(),
        _ => None,
    }
}

/// The modules of a file that are compiled for tests only, as paths without an extension.
fn test_modules(file: &Path, text: &str) -> Vec<PathBuf> {
    let is_root = ["mod", "lib", "main"].iter().any(|root| file.ends_with(format!("{root}.rs")));
    let folder = if is_root { file.with_file_name("") } else { file.with_extension("") };
    let modules = text.split("#[cfg(test)]\n").skip(1).filter_map(|rest| {
        let (name, _) = rest.lines().next()?.trim().split_once("mod ")?.1.split_once(';')?;
        Some(folder.join(name))
    });
    modules.collect()
}

fn rust_files(folder: &str) -> Vec<PathBuf> {
    files_below(folder, &["rs"])
}

/// Files of Rust and of Python.
fn source_files(folder: &str) -> Vec<PathBuf> {
    files_below(folder, &["rs", "py"])
}

fn files_below(folder: &str, extensions: &[&str]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![PathBuf::from(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if extensions.iter().any(|known| path.extension().is_some_and(|e| e == *known)) {
                files.push(path);
            }
        }
    }
    files.retain(|file| TRACKED.as_ref().is_none_or(|tracked| tracked.contains(file)));
    files.sort();
    files
}
