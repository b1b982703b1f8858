//! Code samples for a request, and for a WebSocket connection.
//!
//! Readers paste samples into terminals, so every value from the document is quoted.

use serde_json::Value;

use crate::document::{Credential, Encoding, Location, Operation};
use crate::highlight::Syntax;
use crate::request::{self, Request};
use crate::schema::{Direction, Schema};
use turnpike_model::json::{items, members};
use turnpike_model::key_sources::KeySource;
use turnpike_model::rest::Verb;

/// The largest integer that JavaScript represents exactly.
const MAX_SAFE_INTEGER: f64 = 9_007_199_254_740_991.0;

/// A language's name, its syntax and the code.
pub(crate) type Sample = (&'static str, Syntax, String);

/// An operation's example request, with placeholders for its credentials.
pub(crate) struct Call {
    url: String,
    request: Request,
    signed: bool,
    /// Whether the body is the content of a file.
    is_upload: bool,
    /// The multipart fields that are files.
    files: Vec<String>,
}

impl Call {
    pub(crate) fn new(operation: &Operation<'_>, base_url: &str) -> Result<Self, request::Error> {
        let values = operation.example_request();
        let mut request = request::build(operation, &values)?;
        if operation.path() == "/$default" {
            request.target = request.target.replacen("$default", "", 1);
        }
        let (mut is_upload, mut files) = (false, Vec::new());
        if let Some((body, media_type)) = operation.body().zip(values.media_type.as_deref()) {
            let schema = body.schema(media_type);
            let properties = schema.properties(Direction::Request).into_iter();
            files.extend(properties.filter(|it| is_file(&it.1)).map(|it| it.0.to_owned()));
            is_upload = Encoding::of(media_type) == Encoding::Text
                && (is_file(&schema) || media_type == "application/octet-stream");
            if is_upload {
                request.body.clear();
                request.add(Location::Header, "Content-Type", media_type)?;
            }
        }
        let mut signed = false;
        for scheme in operation.security().into_iter().next().unwrap_or_default() {
            signed |= scheme.credential == Credential::Signature;
            let (location, name, value) = match scheme.credential {
                Credential::ApiKey => (Location::Header, "x-api-key", "YOUR_API_KEY"),
                Credential::ApiKeyIn(KeySource::Basic) => {
                    (Location::Header, "Authorization", "Basic BASE64(key:YOUR_API_KEY)")
                }
                Credential::ApiKeyIn(_) => {
                    (Location::Header, "Authorization", "Bearer YOUR_API_KEY")
                }
                Credential::Token(location, name) => (location, name, "YOUR_TOKEN"),
                Credential::Bearer => (Location::Header, "Authorization", "Bearer YOUR_TOKEN"),
                Credential::Basic => (Location::Header, "Authorization", "Basic YOUR_CREDENTIALS"),
                Credential::Signature | Credential::Unspecified => continue,
            };
            request.add(location, name, value)?;
        }
        // Libraries cannot express every field name. The serialized body works for all names.
        let plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.[]".contains(letter);
        if !request.fields.iter().all(|(name, _)| !name.is_empty() && name.chars().all(plain)) {
            request.fields.clear();
        }
        if !request.fields.is_empty() {
            request.body.clear();
            request.headers.retain(|(name, _)| name != "Content-Type");
        }
        Ok(Self { url: format!("{base_url}{}", request.target), request, signed, is_upload, files })
    }

    /// The samples for an HTTP request.
    pub(crate) fn http(&self) -> Vec<Sample> {
        vec![
            ("curl", Syntax::Shell, self.curl()),
            ("JavaScript", Syntax::Code, self.javascript()),
            ("Python", Syntax::Code, self.python()),
        ]
    }

    /// The samples that open a WebSocket, send a message and print the messages that arrive.
    pub(crate) fn websocket(&self, message: &str) -> Vec<Sample> {
        let (url, headers, text) = (quote(&self.url), self.headers(), quote(message));
        let mut wscat = vec![format!("wscat --connect {}", shell(&self.url))];
        wscat.extend(self.header_flags());
        wscat.push(format!("--execute {}", shell(message)));
        let (import, options, keyword) = match self.request.headers.is_empty() {
            true => ("", String::new(), String::new()),
            // The WebSocket of browsers cannot send headers.
            false => (
                "import WebSocket from \"ws\";\n\n",
                format!(", {{\n  headers: {},\n}}", literal(&headers, Language::JavaScript, 1)),
                format!("    additional_headers={},\n", literal(&headers, Language::Python, 1)),
            ),
        };
        let javascript = format!(
            "{import}const socket = new WebSocket({url}{options});\n\
             socket.onopen = () => socket.send({text});\n\
             socket.onmessage = (event) => console.log(event.data);"
        );
        let python = format!(
            "from websockets.sync.client import connect\n\n\
             with connect(\n    {url},\n{keyword}) as socket:\n    \
             socket.send({text})\n    print(socket.recv())"
        );
        let note = |comment| match self.signed {
            true => format!("{comment} Presign the URL with AWS Signature Version 4 first.\n"),
            false => String::new(),
        };
        vec![
            ("wscat", Syntax::Shell, note("#") + &wscat.join(" \\\n  ")),
            ("JavaScript", Syntax::Code, note("//") + &javascript),
            ("Python", Syntax::Code, note("#") + &python),
        ]
    }

    fn header_flags(&self) -> impl Iterator<Item = String> {
        let lines = self.request.headers.iter().map(|(name, value)| format!("{name}: {value}"));
        lines.map(|line| format!("--header {}", shell(&line)))
    }

    fn headers(&self) -> Value {
        self.request.headers.iter().map(|(name, value)| (name, value.as_str())).collect()
    }

    /// The body, if it is a JSON object or array that a sample can show as a literal.
    fn json(&self) -> Option<Value> {
        let (_, media_type) = self.request.headers.iter().find(|it| it.0 == "Content-Type")?;
        let value: Value = serde_json::from_str(&self.request.body).ok()?;
        let structured = value.is_object() || value.is_array();
        (structured && Encoding::of(media_type) == Encoding::Json).then_some(value)
    }

    fn curl(&self) -> String {
        let request = &self.request;
        let mut lines = vec![match request.method {
            Verb::Head => "curl --head".to_owned(),
            method => format!("curl --request {}", method.as_str()),
        }];
        let globoff = if self.url.contains(['[', '{']) { "--globoff " } else { "" };
        lines.push(format!("{globoff}--url {}", shell(&self.url)));
        if self.signed {
            lines.push("--aws-sigv4 \"aws:amz:$AWS_REGION:execute-api\"".to_owned());
            lines.push("--user \"$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY\"".to_owned());
            // Some versions of curl sign an empty header. zsh does not split an expansion into words.
            lines.push(
                "${AWS_SESSION_TOKEN:+-H\"x-amz-security-token: $AWS_SESSION_TOKEN\"}".to_owned(),
            );
        }
        lines.extend(self.header_flags());
        for (name, value) in &request.fields {
            lines.push(match self.files.contains(name) {
                true => format!("--form {}", shell(&format!("{name}=@file"))),
                false => format!("--form-string {}", shell(&format!("{name}={value}"))),
            });
        }
        if self.is_upload {
            lines.push("--data-binary @file".to_owned());
        }
        if !request.body.is_empty() {
            lines.push(format!("--data-raw {}", shell(&request.body)));
        }
        lines.join(" \\\n  ")
    }

    fn javascript(&self) -> String {
        let request = &self.request;
        let mut code = String::new();
        if self.is_upload || request.fields.iter().any(|(name, _)| self.files.contains(name)) {
            code += "import { readFile } from \"node:fs/promises\";\n\n";
        }
        if self.signed {
            code += "import { AwsClient } from \"aws4fetch\";\n\nconst aws = new AwsClient({\n  \
                     accessKeyId: process.env.AWS_ACCESS_KEY_ID,\n  \
                     secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY,\n  \
                     sessionToken: process.env.AWS_SESSION_TOKEN,\n  \
                     region: process.env.AWS_REGION,\n  service: \"execute-api\",\n});\n";
        }
        if !request.fields.is_empty() {
            code += "const form = new FormData();\n";
        }
        for (name, value) in &request.fields {
            let value = match self.files.contains(name) {
                true => "new Blob([await readFile(\"file\")]), \"file\"".to_owned(),
                false => quote(value),
            };
            code += &format!("form.append({}, {value});\n", quote(name));
        }
        let fetch = if self.signed { "aws.fetch" } else { "fetch" };
        code += &format!("const response = await {fetch}({}, {{\n", quote(&self.url));
        code += &format!("  method: \"{}\",\n", request.method.as_str());
        if !request.headers.is_empty() {
            code += &format!("  headers: {},\n", literal(&self.headers(), Language::JavaScript, 1));
        }
        if let Some(json) = self.json().filter(survives_javascript) {
            let json = literal(&json, Language::JavaScript, 1);
            code += &format!("  body: JSON.stringify({json}),\n");
        } else if !request.body.is_empty() {
            code += &format!("  body: {},\n", quote(&request.body));
        } else if !request.fields.is_empty() {
            code += "  body: form,\n";
        } else if self.is_upload {
            code += "  body: await readFile(\"file\"),\n";
        }
        code + "});\nconsole.log(response.status, await response.text());"
    }

    fn python(&self) -> String {
        let request = &self.request;
        let mut code = String::from(match self.signed {
            true => "import os\n\nimport requests\nfrom requests_aws4auth import AWS4Auth\n\n",
            false => "import requests\n\n",
        });
        let method = request.method.as_str().to_ascii_lowercase();
        code += &format!("response = requests.{method}(\n    {},\n", quote(&self.url));
        if self.signed {
            code += "    auth=AWS4Auth(\n        os.environ[\"AWS_ACCESS_KEY_ID\"],\n        \
                     os.environ[\"AWS_SECRET_ACCESS_KEY\"],\n        \
                     os.environ[\"AWS_REGION\"],\n        \"execute-api\",\n        \
                     session_token=os.environ.get(\"AWS_SESSION_TOKEN\"),\n    ),\n";
        }
        if !request.headers.is_empty() {
            code += &format!("    headers={},\n", literal(&self.headers(), Language::Python, 1));
        }
        if let Some(json) = self.json() {
            code += &format!("    json={},\n", literal(&json, Language::Python, 1));
        } else if !request.body.is_empty() {
            code += &format!("    data={}.encode(),\n", quote(&request.body));
        } else if !request.fields.is_empty() {
            code += "    files=[\n";
            for (name, value) in &request.fields {
                let value = match self.files.contains(name) {
                    true => "open(\"file\", \"rb\")".to_owned(),
                    false => format!("(None, {})", quote(value)),
                };
                code += &format!("        ({}, {value}),\n", quote(name));
            }
            code += "    ],\n";
        } else if self.is_upload {
            code += "    data=open(\"file\", \"rb\").read(),\n";
        }
        code + ")\nprint(response.status_code, response.text)"
    }
}

/// Whether a schema describes a file or a list of files.
fn is_file(schema: &Schema<'_>) -> bool {
    schema.child("items").as_ref().unwrap_or(schema).get("format") == "binary"
}

/// Returns `false` if a JavaScript literal would round a number or set a prototype.
fn survives_javascript(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.as_f64().is_some_and(|it| it.abs() <= MAX_SAFE_INTEGER),
        Value::Array(_) => items(value).iter().all(survives_javascript),
        _ => members(value).all(|(name, value)| name != "__proto__" && survives_javascript(value)),
    }
}

/// Quotes a word for a shell. Control characters are escaped, because a terminal interprets them.
fn shell(word: &str) -> String {
    if !word.contains(|letter: char| letter.is_control() && letter != '\n') {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    let escaped = word.bytes().map(|byte| match byte {
        b' '..=b'~' if !b"'\\!".contains(&byte) => char::from(byte).to_string(),
        _ => format!("\\x{byte:02x}"),
    });
    format!("$'{}'", escaped.collect::<String>())
}

/// A string literal. JSON's escapes mean the same in JavaScript and in Python.
fn quote(text: &str) -> String {
    let json = Value::from(text).to_string();
    let escaped = json.chars().map(|letter| match letter.is_control() {
        true => format!("\\u{:04x}", u32::from(letter)),
        false => letter.to_string(),
    });
    escaped.collect()
}

#[derive(Clone, Copy, PartialEq)]
enum Language {
    JavaScript,
    Python,
}

/// A value as a literal that continues a line with `level` indentations.
fn literal(value: &Value, language: Language, level: usize) -> String {
    let python = language == Language::Python;
    let inner = |value| literal(value, language, level + 1);
    let (open, lines, close): (_, Vec<String>, _) = match value {
        Value::Array(items) => ('[', items.iter().map(inner).collect(), ']'),
        Value::Object(members) => {
            let lines = members.iter().map(|(name, it)| format!("{}: {}", quote(name), inner(it)));
            ('{', lines.collect(), '}')
        }
        Value::String(text) => return quote(text),
        Value::Null if python => return "None".to_owned(),
        Value::Bool(flag) if python => return if *flag { "True" } else { "False" }.to_owned(),
        other => return other.to_string(),
    };
    if lines.is_empty() {
        return format!("{open}{close}");
    }
    let unit = if python { "    " } else { "  " };
    let indent = unit.repeat(level);
    let lines: String = lines.iter().flat_map(|line| [&indent, unit, line, ",\n"]).collect();
    format!("{open}\n{lines}{indent}{close}")
}
