//! Generates client SDKs from the OpenAPI document that describes a stage to its callers.
//!
//! `document` reads the document into an `Interface`, and each language has a file that writes it.

mod archive;
mod comments;
mod document;
mod interface;
mod javascript;
mod names;
mod python;
mod readme;
mod rust;
#[cfg(test)]
mod tests;
mod types;
mod typescript;

use std::io;

use bytes::Bytes;
use serde_json::Value;
use time::OffsetDateTime;

pub(crate) use archive::{File, pack};
pub(crate) use interface::Interface;

/// A generated SDK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Download {
    /// The name of the archive. It contains only ASCII letters, digits, hyphens and `.zip`.
    pub file_name: String,
    /// The ZIP archive.
    pub archive: Bytes,
}

/// Generates an SDK for the operations of a described OpenAPI 3.0 document. The SDK calls the URL of
/// the document's first server.
///
/// The archive depends only on the arguments. The time is linear in the document's size, so call
/// this function on a thread that may block.
pub fn download(document: &Value, language: Language) -> io::Result<Download> {
    let interface = Interface::read(document);
    let archive = pack(&language.generate(&interface, None), OffsetDateTime::UNIX_EPOCH)?;
    let file_name = format!("{}-{}.zip", interface.package(None, names::kebab), language.id());
    Ok(Download { file_name, archive })
}

/// A language that clients are generated in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Language {
    /// Scripts for web pages, as AWS generates them.
    JavaScript,
    /// One file without dependencies.
    TypeScript,
    /// A package that needs nothing but Python's own library.
    Python,
    /// A crate.
    Rust,
}

impl Language {
    /// All languages, in the order in which a page lists them.
    pub const ALL: &[Self] = &[Self::Python, Self::TypeScript, Self::JavaScript, Self::Rust];

    /// Returns the language with this [ID](Self::id).
    pub fn parse(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|language| language.id() == id)
    }

    /// The ID for URLs and file names, which is also GetSdk's `sdkType`.
    pub fn id(self) -> &'static str {
        match self {
            Self::JavaScript => "javascript",
            Self::TypeScript => "typescript",
            Self::Python => "python",
            Self::Rust => "rust",
        }
    }

    /// The name to display.
    pub fn name(self) -> &'static str {
        match self {
            Self::JavaScript => "JavaScript",
            Self::TypeScript => "TypeScript",
            Self::Python => "Python",
            Self::Rust => "Rust",
        }
    }

    /// The files of a client. `package` is the name that its owner wants it to have; JavaScript's
    /// has none.
    pub(super) fn generate(self, interface: &Interface, package: Option<&str>) -> Vec<File> {
        match self {
            Self::JavaScript => javascript::files(interface),
            Self::TypeScript => typescript::files(interface, package),
            Self::Python => python::files(interface, package),
            Self::Rust => rust::files(interface, package),
        }
    }

    /// Whether the language's own tools take a package of this name.
    pub(super) fn takes_package(self, name: &str) -> bool {
        let mut bytes = name.bytes();
        let first = bytes.next().is_some_and(|byte| byte.is_ascii_lowercase());
        let rest = |other: &[u8]| {
            bytes.clone().all(|byte| {
                byte.is_ascii_lowercase() || byte.is_ascii_digit() || other.contains(&byte)
            })
        };
        first
            && name.len() <= 64
            && match self {
                Self::JavaScript => false,
                Self::TypeScript => rest(b"-._"),
                Self::Python => rest(b"_") && !python::is_keyword(name),
                Self::Rust => rest(b"-_") && !rust::is_reserved_crate(name),
            }
    }
}
