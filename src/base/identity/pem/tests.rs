//! PEM files as people save them, and files that are mistaken for PEM.

use rcgen::{CertificateParams, KeyPair};

use super::*;

/// A certificate and its key, in the strict form.
fn pair() -> (String, String) {
    let key = KeyPair::generate().expect("a key");
    let parameters = CertificateParams::new(vec!["a.example".to_owned()]).expect("parameters");
    (parameters.self_signed(&key).expect("a certificate").pem(), key.serialize_pem())
}

fn variants(pem: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{pem}");
    let utf16 =
        |text: &str, order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect();
    vec![
        ("clean", pem.into()),
        ("byte-order mark", marked.clone().into()),
        ("UTF-16 LE", utf16(&marked, u16::to_le_bytes)),
        ("UTF-16 BE", utf16(&marked, u16::to_be_bytes)),
        ("UTF-16 LE without a mark", utf16(pem, u16::to_le_bytes)),
        ("UTF-16 BE without a mark", utf16(pem, u16::to_be_bytes)),
        ("CRLF", pem.replace('\n', "\r\n").into()),
        ("CR", pem.replace('\n', "\r").into()),
        ("indented", format!("tls: |\n  {}", pem.replace('\n', "\n \t")).into()),
        ("no-break spaces", pem.replace(' ', "\u{a0}").into()),
        ("one line", pem.replace('\n', "").into()),
        ("one line with spaces", pem.replace('\n', " ").into()),
        ("escaped", format!("\"{}\"", pem.replace('\n', r"\r\n").replace('/', r"\/")).into()),
        ("escaped twice", pem.replace('\n', r"\\n").into()),
        ("text around", format!("# Zürich\nBag Attributes\n{pem}Regards\n").into()),
    ]
}

#[test]
fn every_variant_reads_as_the_clean_file() {
    let (certificate, key) = pair();
    let read = |input: &[u8]| certificates(input).map(|all| write_certificates(&all));
    for (name, input) in variants(&certificate) {
        assert_eq!(read(&input).as_ref(), Ok(&certificate), "{name}");
        for (next, more) in variants(&certificate) {
            let both = [input.as_slice(), &more].concat();
            assert_eq!(read(&both), Ok(certificate.repeat(2)), "{name}, then {next}");
        }
    }
    for (name, input) in variants(&format!("{certificate}{key}")) {
        assert_eq!(private_key(&input).map(|key| write_key(&key)).as_ref(), Ok(&key), "{name}");
    }
}

#[test]
fn unusable_certificates_name_the_cause() {
    let (pem, key) = pair();
    let der = certificates(pem.as_bytes()).expect("a certificate").remove(0);
    let labeled = |label| write(label, &der).into_bytes();
    let unexpected = |found| Problem::Unexpected(CERTIFICATE, found);
    for (input, expected) in [
        ("\u{feff} \r\n".into(), Problem::Empty),
        ("cert.pem".into(), Problem::NoBlock),
        (format!("# {}", pem.replace('\n', "\n# ")).into(), Problem::NoBlock),
        (der.to_vec(), Problem::Der),
        (vec![0x30, 0x82, 4, 0, 2, 1, 3, 0x30], Problem::Pkcs12),
        (labeled("PKCS7"), Problem::Pkcs7),
        (BASE64.encode(&pem).into(), Problem::EncodedTwice),
        (key.into(), Problem::Swapped(CERTIFICATE, PRIVATE_KEY)),
        (labeled("NEW CERTIFICATE REQUEST"), unexpected("a certificate signing request (CSR)")),
        (labeled("PUBLIC KEY"), unexpected("a public key")),
        (format!("{pem}{}", &pem[..200]).into(), Problem::Truncated(2)),
        (format!("{}{pem}", &pem[..200]).into(), Problem::Truncated(1)),
        (write("CERTIFICATE", &der[..96]).into(), Problem::Truncated(1)),
        (pem.replacen("MII", "M*I", 1).into(), Problem::Base64(1)),
    ] {
        assert_eq!(certificates(&input), Err(expected));
    }
}

#[test]
fn unusable_keys_name_the_cause() {
    let (certificate, key) = pair();
    let headers = "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n";
    for (input, expected) in [
        (String::new(), Problem::Empty),
        (certificate, Problem::Swapped(PRIVATE_KEY, CERTIFICATE)),
        (key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY"), Problem::Encrypted),
        (key.replacen("-----\n", headers, 1), Problem::Encrypted),
        (key.replace("PRIVATE KEY", "DSA PRIVATE KEY"), Problem::UnsupportedKey),
        (write("PUBLIC KEY", b"a"), Problem::Unexpected(PRIVATE_KEY, "a public key")),
    ] {
        assert_eq!(private_key(input.as_bytes()).err(), Some(expected));
    }
}

proptest::proptest! {
    #[test]
    fn no_input_panics(input in r"(-----|BEGIN|END| CERTIFICATE|PRIVATE KEY|MIIB|[\\n#é0\n]){0,30}") {
        let _ = (certificates(input.as_bytes()), private_key(input.as_bytes()));
    }
}
