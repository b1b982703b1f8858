//! Reads certificates and private keys in PEM, as people save and paste them.
//!
//! PEM is ASCII, so the reader drops NUL and non-ASCII bytes instead of guessing an encoding. That
//! covers UTF-16, byte-order marks, and concatenations of files with different encodings. Line
//! structure is ignored too. Whatever is stored must be written again with [`write_certificates`]
//! or [`write_key`], because clients have strict readers.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const DASHES: &str = "-----";
const BEGIN: &str = "-----BEGIN";
const END: &str = "-----END";
/// The start of a PEM file that was encoded in base64 once more, as in a Kubernetes Secret.
const ENCODED_BEGIN: &str = "LS0tLS1CRUdJT";
/// Number of bytes on one line of a block: 64 characters of base64.
const BYTES_PER_LINE: usize = 48;
const CERTIFICATE: &str = "a certificate";
const PRIVATE_KEY: &str = "a private key";

/// Why the input has no usable certificate or key. No message quotes the input: it may be secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The input has only whitespace.
    #[error("the input is empty")]
    Empty,
    /// The input has no block.
    #[error("no PEM block was found; expected a line that starts with -----BEGIN")]
    NoBlock,
    /// The input is binary DER.
    #[error(
        "the input is binary DER, not PEM; convert it with `openssl x509 -inform der` \
         (certificate) or `openssl pkey -inform der` (key)"
    )]
    Der,
    /// The input is a PKCS#12 archive.
    #[error(
        "the input is a PKCS#12 archive (.pfx or .p12), not PEM; extract the certificate and the \
         key with `openssl pkcs12 -nodes`"
    )]
    Pkcs12,
    /// The input is a PKCS#7 bundle.
    #[error("the input is a PKCS#7 bundle (.p7b); convert it with `openssl pkcs7 -print_certs`")]
    Pkcs7,
    /// The whole file is encoded in base64.
    #[error("the whole PEM file is base64-encoded; decode it with `base64 -d`")]
    EncodedTwice,
    /// The key needs a passphrase.
    #[error("the private key is encrypted; remove the passphrase with `openssl pkey`")]
    Encrypted,
    /// The input has a key in place of a certificate, or the reverse.
    #[error("expected {0} but found {1}; check whether the certificate and the key are swapped")]
    Swapped(&'static str, &'static str),
    /// The input has only blocks of another type.
    #[error("expected {0} but found {1}")]
    Unexpected(&'static str, &'static str),
    /// The block with this number, counted from 1, is incomplete.
    #[error("PEM block {0} is truncated: its -----END line or part of its content is missing")]
    Truncated(usize),
    /// The block with this number, counted from 1, cannot be decoded.
    #[error("PEM block {0} is not valid base64; copy it again from the original file")]
    Base64(usize),
    /// The block decodes to something other than a certificate.
    #[error("the PEM block does not contain a valid X.509 certificate")]
    InvalidCertificate,
    /// The block decodes to something other than a supported key.
    #[error(
        "the private key is damaged or of an unsupported type; expected RSA (2048 to 8192 bits), \
         ECDSA (P-256, P-384 or P-521) or Ed25519"
    )]
    UnsupportedKey,
}

/// One certificate of a bundle, or the reason why its block is unreadable.
pub type Entry = Result<CertificateDer<'static>, Problem>;

struct Block {
    /// The label without whitespace, which pasting may have changed.
    label: String,
    content: Result<Vec<u8>, Problem>,
}

/// Reads all certificates. Fails if there is none, or if any is unreadable.
pub fn certificates(input: &[u8]) -> Result<Vec<CertificateDer<'static>>, Problem> {
    entries(input)?.into_iter().collect()
}

/// Reads each certificate of a bundle separately. Fails if there is no certificate block.
pub fn entries(input: &[u8]) -> Result<Vec<Entry>, Problem> {
    let (found, others): (Vec<_>, Vec<_>) =
        blocks(input).into_iter().partition(|block| block.label == "CERTIFICATE");
    if found.is_empty() {
        return Err(diagnose(input, &others, CERTIFICATE));
    }
    Ok(found.into_iter().map(|block| block.content.map(CertificateDer::from)).collect())
}

/// Reads the first private key.
pub fn private_key(input: &[u8]) -> Result<PrivateKeyDer<'static>, Problem> {
    let blocks = blocks(input);
    for Block { label, content } in &blocks {
        return match label.as_str() {
            "PRIVATEKEY" => content.clone().map(|der| PrivateKeyDer::Pkcs8(der.into())),
            "RSAPRIVATEKEY" => content.clone().map(|der| PrivateKeyDer::Pkcs1(der.into())),
            "ECPRIVATEKEY" => content.clone().map(|der| PrivateKeyDer::Sec1(der.into())),
            _ => continue,
        };
    }
    Err(diagnose(input, &blocks, PRIVATE_KEY))
}

/// The size that counts against limits, so that a file is no larger in UTF-16 than in UTF-8.
pub fn size(input: &[u8]) -> usize {
    input.iter().filter(|byte| **byte != 0).count()
}

/// Writes certificates in the strict form of RFC 7468.
pub fn write_certificates(certificates: &[CertificateDer<'_>]) -> String {
    certificates.iter().map(|der| write("CERTIFICATE", der)).collect()
}

/// Writes a private key in the strict form of RFC 7468.
pub fn write_key(key: &PrivateKeyDer<'_>) -> String {
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    write(label, key.secret_der())
}

fn write(label: &str, der: &[u8]) -> String {
    let lines: String = der.chunks(BYTES_PER_LINE).map(|line| BASE64.encode(line) + "\n").collect();
    format!("{BEGIN} {label}{DASHES}\n{lines}{END} {label}{DASHES}\n")
}

/// The ASCII characters of the input, with JSON's escapes for line breaks and slashes resolved.
fn ascii(input: &[u8]) -> String {
    let (mut text, mut is_escaped) = (String::with_capacity(input.len()), false);
    for byte in input.iter().filter(|byte| matches!(byte, 1..=127)) {
        match byte {
            b'\\' => {}
            b'n' | b'r' if is_escaped => text.push('\n'),
            b't' if is_escaped => text.push(' '),
            _ => text.push(char::from(*byte)),
        }
        is_escaped = *byte == b'\\';
    }
    text
}

fn blocks(input: &[u8]) -> Vec<Block> {
    let text = ascii(input);
    // A certificate that was commented out of a bundle must not be trusted.
    let is_comment = |before: &str| {
        before.rsplit(['\n', '\r']).next().is_some_and(|line| line.trim_start().starts_with('#'))
    };
    let parts = text.split(BEGIN).zip(text.split(BEGIN).skip(1));
    let parts = parts.filter(|(before, _)| !is_comment(before));
    parts.zip(1..).map(|((_, part), number)| block(part, number)).collect()
}

/// Reads the text that follows one `-----BEGIN`, up to the next.
fn block(text: &str, number: usize) -> Block {
    let (label, rest) = text.split_once(DASHES).unwrap_or((text, ""));
    let content = match rest.split_once(END) {
        None => Err(Problem::Truncated(number)),
        Some((body, _)) if body.contains("Proc-Type:") => Err(Problem::Encrypted),
        Some((body, _)) => match BASE64.decode(body.split_whitespace().collect::<String>()) {
            Err(_) => Err(Problem::Base64(number)),
            Ok(der) if der.is_empty() || sequence(&der).is_some_and(|(n, it)| it.len() < n) => {
                Err(Problem::Truncated(number))
            }
            Ok(der) => Ok(der),
        },
    };
    Block { label: label.split_whitespace().collect(), content }
}

/// The declared length of the ASN.1 sequence that starts `der`, and the bytes after its header.
fn sequence(der: &[u8]) -> Option<(usize, &[u8])> {
    match der {
        [0x30, length @ ..0x80, rest @ ..] | [0x30, 0x81, length, rest @ ..] => {
            Some((usize::from(*length), rest))
        }
        [0x30, 0x82, high, low, rest @ ..] => {
            Some((usize::from(u16::from_be_bytes([*high, *low])), rest))
        }
        // BER's indefinite length, which some tools use for PKCS#12.
        [0x30, 0x80, rest @ ..] => Some((rest.len(), rest)),
        _ => None,
    }
}

/// Names what the input contains instead of the `expected` block.
fn diagnose(input: &[u8], blocks: &[Block], expected: &'static str) -> Problem {
    let has = |label: &str| blocks.iter().any(|block| block.label.ends_with(label));
    let unexpected = |found| Problem::Unexpected(expected, found);
    match expected {
        _ if blocks.is_empty() => without_blocks(input),
        CERTIFICATE if has("REQUEST") => unexpected("a certificate signing request (CSR)"),
        CERTIFICATE if has("PRIVATEKEY") => Problem::Swapped(expected, PRIVATE_KEY),
        _ if has("ENCRYPTEDPRIVATEKEY") => Problem::Encrypted,
        _ if has("OPENSSHPRIVATEKEY") => unexpected("a key in OpenSSH format"),
        _ if has("PRIVATEKEY") => Problem::UnsupportedKey,
        _ if has("REQUEST") => unexpected("a certificate signing request (CSR)"),
        _ if has("PUBLICKEY") => unexpected("a public key"),
        _ if has("PKCS7") => Problem::Pkcs7,
        PRIVATE_KEY if has("CERTIFICATE") => Problem::Swapped(expected, CERTIFICATE),
        _ if has("TRUSTEDCERTIFICATE") => {
            unexpected("OpenSSL's TRUSTED CERTIFICATE format; convert it with `openssl x509`")
        }
        _ => unexpected("a PEM block of another type"),
    }
}

fn without_blocks(input: &[u8]) -> Problem {
    match sequence(input) {
        // PKCS#12 starts with its version, 3, and PKCS#7 with an object identifier.
        Some((_, [2, 1, 3, ..])) => Problem::Pkcs12,
        Some((_, [6, 9, ..])) => Problem::Pkcs7,
        Some((_, [2 | 0x30, ..])) if !input.is_ascii() => Problem::Der,
        _ => match ascii(input).trim() {
            "" => Problem::Empty,
            text if text.starts_with(ENCODED_BEGIN) => Problem::EncodedTwice,
            _ => Problem::NoBlock,
        },
    }
}

#[cfg(test)]
mod tests;
