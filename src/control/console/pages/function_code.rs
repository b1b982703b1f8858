//! The code of a function: the files of its package, edited one at a time.

use std::io::{Cursor, Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use zip::result::ZipResult;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use super::prelude::*;
use crate::call::whole;

/// Maximum size of a package that is opened, in bytes.
const MAX_PACKAGE: u32 = 3 << 20;
/// Maximum size of a file that is edited, in bytes.
const MAX_FILE: usize = 256 << 10;
/// Maximum number of files that are offered.
const MAX_FILES: usize = 500;

const PACKAGE: &str =
    "turnpike GetFunctionCode GET /_turnpike/functions/{FunctionName}/code/%24LATEST";
const UPDATE: &str = "lambda UpdateFunctionCode PUT /2015-03-31/functions/{FunctionName}/code";
const PYTHON: &str = r#"def handler(event, context):
    return {"statusCode": 200, "body": "Hello"}
"#;
const NODE: &str = r#"exports.handler = async (event) => ({ statusCode: 200, body: "Hello" });
"#;

type Package = ZipArchive<Cursor<Bytes>>;

/// The form that creates a function, from a package or from a sample.
pub(super) fn creation(visit: &Visit) -> Form {
    let role = visit.host.site().arn("iam", "role/service-role/lambda");
    Form::new("create", "Create function", "lambda CreateFunction POST /2015-03-31/functions")
        .fields(vec![
            Line.of("FunctionName", "Name").required(),
            Choice
                .of("Runtime", "Runtime")
                .among("python3.12|python3.13|nodejs22.x|nodejs24.x|provided.al2023"),
            File.of("Code/ZipFile", "Package")
                .hint("A ZIP archive. Leave empty to start with sample code."),
            Line.of("Handler", "Handler").required().preset("index.handler"),
            Line.of("Role", "Execution role").required().preset(role),
        ])
        .plan(|mut call| {
            let (name, code) = match call.input.str("Runtime") {
                _ if call.input["Code"].is_object() => return Ok(vec![call]),
                runtime if runtime.starts_with("python") => ("index.py", PYTHON),
                runtime if runtime.starts_with("nodejs") => ("index.js", NODE),
                _ => {
                    return Err(Failure::invalid(
                        "This runtime has no sample code. Upload a package.",
                    ));
                }
            };
            call.input["Code"]["ZipFile"] =
                packed(None, name, code).map_err(Failure::invalid)?.into();
            Ok(vec![call])
        })
        .then("./{FunctionName}")
}

/// Adds the editor for the file that the parameter `file` names, or for the handler's.
pub(super) async fn add(page: &mut Page<'_>, function: &Value) {
    let upload = Form::new("upload", "Upload package", UPDATE);
    page.action(upload.fields(vec![File.of("ZipFile", "ZIP archive").required()]));
    if let Err(failure) = editor(page, function).await {
        page.plain(view::empty(&failure.message));
    }
}

async fn editor(page: &mut Page<'_>, function: &Value) -> Result<()> {
    if function.number("CodeSize") > f64::from(MAX_PACKAGE) {
        return Err(Failure::invalid(
            "Packages larger than 3 MiB cannot be edited here. Upload a new package instead.",
        ));
    }
    let bytes = whole(page.visit.fetch(Call::new(PACKAGE, Value::Null)).await?).await?;
    let mut package = ZipArchive::new(Cursor::new(bytes)).map_err(Failure::invalid)?;
    let names = package.file_names().flatten().filter(|name| !name.ends_with('/'));
    let mut names: Vec<String> = names.map(Into::into).collect();
    let stem = |name: &str| name.rsplit_once('.').map(|(stem, _)| stem.to_owned());
    names.sort_by_cached_key(|it| {
        (stem(it) != stem(function.str("Handler")), it.contains('/'), it.clone())
    });
    let choices: Vec<_> =
        names.iter().take(MAX_FILES).map(|it| (it.as_str(), it.as_str())).collect();
    if names.len() > 1 {
        page.parts.push(view::filters(page.visit, &[("file", "File", &choices)]));
    }
    let name = names.iter().find(|name| *name == page.visit.query("file")).or(names.first());
    let (name, mut code) = (name.cloned().unwrap_or_default(), String::new());
    let file = package.by_name(&name).map_err(Failure::invalid)?;
    if file.take(MAX_FILE as u64 + 1).read_to_string(&mut code).is_err() || code.len() > MAX_FILE {
        return Err(Failure::invalid("Only text files of up to 256 KiB can be edited here."));
    }
    let title = text::clipped(&name, view::SHORT);
    let form = Form::new("code", "Edit code", UPDATE)
        .with(json!({"RevisionId": function["RevisionId"]}))
        .fields(vec![Document.of("ZipFile", "Code").required().written_in(language(&name))])
        .editing(&json!({"ZipFile": code}))
        .plan(move |mut call| {
            let changed = packed(Some(package.clone()), &name, call.input.str("ZipFile"));
            call.input["ZipFile"] = changed.map_err(Failure::invalid)?.into();
            Ok(vec![call])
        });
    page.inline(&title, form);
    Ok(())
}

/// The editor's language for a file name.
fn language(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("py") => "python",
        Some("js" | "cjs" | "mjs") => "javascript",
        Some("json") => "json",
        Some("yaml" | "yml") => "yaml",
        _ => "text",
    }
}

/// A package with this text in one file, in base64. Other files are copied as they are.
fn packed(package: Option<Package>, name: &str, code: &str) -> ZipResult<String> {
    let (mut writer, mut mode) = (ZipWriter::new(Cursor::new(Vec::new())), 0o644);
    if let Some(mut package) = package {
        let edited = package.index_for_name(name);
        for number in 0..package.len() {
            let file = package.by_index_raw(number)?;
            match edited == Some(number) {
                true => mode = file.unix_mode().unwrap_or(mode),
                false => writer.raw_copy_file(file)?,
            }
        }
    }
    writer.start_file(name, SimpleFileOptions::default().unix_permissions(mode))?;
    writer.write_all(code.as_bytes())?;
    Ok(BASE64.encode(writer.finish()?.into_inner()))
}
