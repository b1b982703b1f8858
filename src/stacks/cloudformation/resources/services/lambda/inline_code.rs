//! The package of a function whose source is in its template.

use std::io::{Cursor, Write};

use base64::prelude::{BASE64_STANDARD, Engine};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

const FOR_PYTHON: &str = include_str!("cfnresponse.py");
const FOR_NODE: &str = include_str!("cfn-response.js");

/// A zip file in base64, with the module by which custom resources respond. The same source gives the
/// same bytes. `None` for runtimes other than Python and Node.js.
pub(super) fn package(runtime: &str, source: &str) -> Option<String> {
    let files: &[_] = if runtime.starts_with("python") {
        &[("index.py", source), ("cfnresponse.py", FOR_PYTHON)]
    } else if runtime.starts_with("nodejs") {
        // Templates require it with `./` and without.
        &[
            ("index.js", source),
            ("cfn-response.js", FOR_NODE),
            ("node_modules/cfn-response.js", FOR_NODE),
        ]
    } else {
        return None;
    };
    let options = SimpleFileOptions::default()
        .compression_method(CompressionMethod::Stored)
        .last_modified_time(DateTime::default());
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        zip.start_file(*name, options).ok()?;
        zip.write_all(content.as_bytes()).ok()?;
    }
    Some(BASE64_STANDARD.encode(zip.finish().ok()?.into_inner()))
}
