"""Lists the licences and copyright notices of the third-party code in the binary.

The list depends only on Cargo.lock, the console's libraries, the target and the Rust toolchain.
Run this file to print it.
"""

import dataclasses
import html
import json
import pathlib
import re
import subprocess
import sys
import tomllib

TOP = pathlib.Path(__file__).resolve().parents[2]
# Names of the files and directories in which crates, and the C code they bundle, keep notices.
NOTICE_NAME = re.compile(r"(un)?licen[sc]e|copying|copyright|notice", re.IGNORECASE)
NOT_TEXT = {".rs", ".c", ".h", ".py", ".sh", ".toml", ".yml", ".yaml", ".json"}
# Bundled programs and tests that are not compiled, and have another licence than their library.
NOT_LINKED = re.compile(r"liblz4/(?!lib/)")
RULE = "=" * 80
INTRODUCTION = """Third-party licences

The turnpike binary contains the components below. Each entry has the component's licence
expression and its notices, including those of bundled C code. A text that several components
share is printed once. NOTICE credits embedded data.
"""


@dataclasses.dataclass(frozen=True)
class Crate:
    """A package as `cargo metadata` describes it."""

    name: str
    licence: str
    authors: list[str]
    directory: pathlib.Path


def run(*command: str) -> str:
    """Runs a Rust tool in the repository, and returns its output."""
    return subprocess.run(command, cwd=TOP, stdout=subprocess.PIPE, check=True, text=True).stdout


def linked_crates() -> list[Crate]:
    """The third-party crates in a release binary for this machine, sorted by name."""
    # `cargo metadata` also lists crates that only tests, macros or unused features need.
    edges = ["--package=turnpike", "--edges=normal,no-proc-macro"]
    tree = run("cargo", "tree", "--locked", "--quiet", "--color=never", "--prefix=none", *edges)
    linked = set(re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE))
    platform = "--filter-platform=" + run("rustc", "--print=host-tuple").strip()
    metadata = json.loads(run("cargo", "metadata", "--locked", "--format-version=1", platform))
    crates = [
        Crate(
            f"{package['name']} {package['version']}",
            package["license"] or "",
            package["authors"],
            pathlib.Path(package["manifest_path"]).parent,
        )
        for package in metadata["packages"]
        if package["source"] and (package["name"], package["version"]) in linked
    ]
    return sorted(crates, key=lambda crate: crate.name)


def satisfies(expression: str, licences: list[str]) -> bool:
    """Whether an SPDX expression can be met with these licences alone."""
    # Older crates write `MIT/Apache-2.0` for a choice.
    expression = expression.replace("/", " OR ")
    while group := re.search(r"\(([^()]*)\)", expression):
        expression = expression.replace(group[0], str(satisfies(group[1], licences)))
    return any(
        all(name.strip() in [*licences, "True"] for name in choice.split(" AND "))
        for choice in expression.split(" OR ")
    )


def read(path: pathlib.Path) -> str:
    """A text file, with Unix line ends and without surrounding blank lines."""
    return path.read_text(encoding="utf-8", errors="replace").strip("\n")


def notices(crate: Crate, standard_texts: pathlib.Path) -> dict[str, str]:
    """The notices of a crate, by file name. Exits if its licence is unknown."""
    allowed = tomllib.loads(read(TOP / ".deny.toml"))["licenses"]["allow"]
    if not satisfies(crate.licence, allowed):
        raise SystemExit(
            f"crate {crate.name} has no known licence (it declares {crate.licence or 'none'}): "
            "replace the crate, or review its licence and allow it in .deny.toml"
        )
    paths = sorted(path.relative_to(crate.directory) for path in crate.directory.rglob("*"))
    found = {
        path.as_posix(): read(crate.directory / path)
        for path in paths
        if any(map(NOTICE_NAME.match, path.parts))
        and path.suffix not in NOT_TEXT
        and not NOT_LINKED.match(path.as_posix())
        and (crate.directory / path).is_file()
    }
    if found:
        return found
    # Some crates are published without the licence file of their repository.
    if (copy := TOP / f"src/packages/notices/{crate.name.split()[0]}.txt").exists():
        return {"LICENSE (from the crate's repository)": read(copy)}
    for licence in ("Apache-2.0", "MIT"):
        if satisfies(crate.licence, [licence]):
            holders = ", ".join(crate.authors) or f"the authors of {crate.name.split()[0]}"
            text = read(standard_texts / f"{licence}.txt")
            text = text.replace("<year> <copyright holders>", holders)
            return {f"{licence} (standard text; the crate has no licence file)": text}
    raise SystemExit(f"crate {crate.name} has no licence file, and {crate.licence} requires one")


def standard_library(documents: pathlib.Path) -> dict[str, str]:
    """The notices of the Rust standard library, from the toolchain's documents."""
    page = documents / "COPYRIGHT-library.html"
    if not page.exists():
        raise SystemExit(f"{page} is missing: build releases with a toolchain from rustup")
    text = html.unescape(re.sub(r"<[^>]*>", "", read(page)))
    lines = [line.strip() for line in text.splitlines() if not line.strip().startswith("URL:")]
    names = ("Apache-2.0", "BSD-2-Clause", "MIT", "Unicode-3.0")
    texts = {name: read(documents / f"licenses/{name}.txt") for name in names}
    return {"COPYRIGHT": re.sub(r"\n{3,}", "\n\n", "\n".join(lines)).strip()} | texts


def console_libraries() -> list[tuple[str, str, str, dict[str, str]]]:
    """The name, licence, authors and notices of each npm package that the console includes."""
    text = read(TOP / "src/control/console/assets/vendor/licenses.txt")
    _, *parts = re.split(r"^=== (.+) \((.+)\)$", text, flags=re.MULTILINE)
    entries = zip(parts[::3], parts[1::3], parts[2::3], strict=True)
    return [(name, licence, "", {"LICENSE": text.strip()}) for name, licence, text in entries]


def render(crates: list[Crate]) -> str:
    """The contents of THIRD-PARTY-LICENSES."""
    documents = pathlib.Path(run("rustc", "--print=sysroot").strip(), "share/doc/rust")
    rust = ("Rust standard library", "MIT OR Apache-2.0", "", standard_library(documents))
    components = [
        (one.name, one.licence, ", ".join(one.authors), notices(one, documents / "licenses"))
        for one in crates
    ]
    parts = [INTRODUCTION]
    printed: dict[str, str] = {}
    for name, licence, authors, texts in [*components, *console_libraries(), rust]:
        credit = f"Authors: {authors}\n" if authors else ""
        parts.append(f"{RULE}\n{name}\nLicence: {licence}\n{credit}")
        for file, text in texts.items():
            place = f"{file} of {name}"
            first = printed.setdefault(" ".join(text.split()), place)
            parts.append(f"--- {file}\n\n{text if first == place else f'Same as {first}.'}\n")
    return "\n".join(parts)


if __name__ == "__main__":
    sys.stdout.buffer.write(render(linked_crates()).encode())
