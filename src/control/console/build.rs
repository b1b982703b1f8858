//! Lists the pages of the manual for `pages/manual.rs`, so that no new page is left out.

use std::path::Path;
use std::{env, fs, io};

const MANUAL: &str = "../../../docs";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={MANUAL}");
    let mut entries = Vec::new();
    for folder in ["", "internals/"] {
        for file in fs::read_dir(format!("{MANUAL}/{folder}"))? {
            if let Some(name) = file?.file_name().to_str().and_then(|it| it.strip_suffix(".md")) {
                let path = format!(
                    r#"concat!(env!("CARGO_MANIFEST_DIR"), "/{MANUAL}/{folder}{name}.md")"#
                );
                let name = folder.replace('/', ".") + name;
                entries.push(format!("({name:?}, include_str!({path})),"));
            }
        }
    }
    entries.sort();
    let output = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    fs::write(Path::new(&output).join("manual.rs"), format!("&[{}]", entries.concat()))
}
