//! Directories with certificates: what can be used, what is wrong with the rest, whom they are for,
//! and what follows when they change.

use std::fs;
use std::path::Path;

use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use time::{Duration, OffsetDateTime};

use super::certificates::{Certificate, Directory};
use super::chosen::Chosen;

/// A self-signed certificate for these hosts, and its key. Expires after this number of days.
pub(super) fn pair(hosts: &[&str], days: i64) -> (String, String) {
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut params = CertificateParams::new(hosts).expect("names");
    params.not_after = OffsetDateTime::now_utc() + Duration::days(days);
    let key = KeyPair::generate().expect("a key");
    (params.self_signed(&key).expect("a certificate").pem(), key.serialize_pem())
}

fn write(directory: &Path, name: &str, (certificate, key): &(String, String)) {
    for (kind, text) in [("pem", certificate), ("key", key)] {
        let new = directory.join("new");
        fs::write(&new, text).expect("written");
        fs::rename(new, directory.join(name).with_extension(kind)).expect("renamed");
    }
}

#[test]
fn what_is_wrong_with_a_certificate_is_said_with_what_to_do() {
    let ((good, key), (old, old_key)) = (pair(&["a.example"], 1), pair(&["a.example"], -1));
    let other = pair(&["a.example"], 1).1;
    for (files, expected) in [
        (&[("a.pem", &good), ("a.key", &key)][..], None),
        (&[("tls.crt", &good), ("tls.key", &key), ("ca.crt", &good)], None),
        (&[("a.pem", &good), ("a.key", &key), ("..data", &good), ("notes.txt", &good)], None),
        (&[], Some("has no certificates: add NAME.pem and NAME.key, or tls.crt and tls.key")),
        (&[("a.pem", &good)], Some("/a.pem has no private key: add a.key to the same directory")),
        (&[("a.key", &key)], Some("/a.key has no certificate: add a.pem to the same directory")),
        (
            &[("a.pem", &key), ("a.key", &key)],
            Some("/a.pem is not a valid PEM certificate: expected a certificate but"),
        ),
        (
            &[("a.pem", &good), ("a.key", &good)],
            Some("/a.key is not a usable PEM private key: expected a private key but"),
        ),
        (
            &[("a.pem", &good), ("a.key", &other)],
            Some("/a.key does not match the first certificate in a.pem"),
        ),
        (&[("a.pem", &old), ("a.key", &old_key)], Some(": renew it, or remove it and its key")),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        for (name, text) in files {
            fs::write(directory.path().join(name), text).expect("written");
        }
        let error = Chosen::read(directory.path()).err().map(|error| error.to_string());
        match (&error, expected) {
            (Some(error), Some(expected)) => assert!(error.contains(expected), "{error}"),
            _ => assert_eq!(error.as_deref(), expected),
        }
    }
}

#[test]
fn clients_get_the_certificate_of_the_host_that_they_ask_for() {
    let directory = tempfile::tempdir().expect("a directory");
    let chosen = |files: &[(&str, &[&str])]| {
        for (name, hosts) in files {
            write(directory.path(), name, &pair(hosts, 1));
        }
        Chosen::read(directory.path()).expect("certificates")
    };
    let first = chosen(&[("b", &["B.example"]), ("c", &["*.example", "c.test"])]);
    let with_default = chosen(&[("tls", &["d.test"])]);
    let certificate = |name: &str| {
        let path = directory.path().join(name).with_extension("pem");
        let read = CertificateDer::pem_file_iter(path).expect("a file");
        read.collect::<Result<Vec<_>, _>>().expect("a certificate")
    };
    for (host, expected) in [
        (Some("b.example"), "b"),
        (Some("other.example"), "c"),
        (Some("c.test"), "c"),
        (Some("a.b.example"), "default"),
        (Some("example"), "default"),
        (Some("*"), "default"),
        (None, "default"),
    ] {
        for (chosen, default) in [(&first, "b"), (&with_default, "tls")] {
            let expected = if expected == "default" { default } else { expected };
            let key = chosen.find(host).expect("a default");
            assert_eq!(key.cert, certificate(expected), "{host:?}");
        }
    }
}

#[test]
fn changed_certificates_are_used_unless_something_is_wrong_with_them() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    write(path, "a", &pair(&["a.example"], 1));
    write(path, "b", &pair(&["b.example"], 1));
    let chosen = Chosen::read(path).expect("certificates");
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let refreshed = || {
        chosen.refresh(now);
        [Some("a.example"), Some("b.example")].map(|host| chosen.find(host).expect("a default"))
    };
    let [a, b] = refreshed();

    let renewed = pair(&["a.example"], 2);
    write(path, "a", &renewed);
    fs::write(path.join("b.key"), "half a k").expect("written");
    let [new, kept] = refreshed();
    assert_ne!(a.cert, new.cert, "a new certificate is used");
    assert_eq!(b.cert, kept.cert, "an old one is kept where the new one is broken");

    for file in ["b.key", "b.pem"] {
        fs::remove_file(path.join(file)).expect("removed");
    }
    assert_eq!(refreshed().map(|key| key.cert.clone()), [new.cert.clone(), new.cert.clone()]);
    for file in ["a.key", "a.pem"] {
        fs::remove_file(path.join(file)).expect("removed");
    }
    assert_eq!(refreshed()[0].cert, new.cert, "an empty directory changes nothing");
}

#[test]
fn a_certificate_says_when_it_expires() {
    let directory = tempfile::tempdir().expect("a directory");
    write(directory.path(), "a", &pair(&["a.example", "*.a.example"], 3));
    let listed = Directory::list(directory.path()).expect("a certificate");
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let read: Vec<Certificate> = listed.read(now).filter_map(|(_, read)| read.ok()).collect();
    let [Certificate { names, expires, .. }] = read.as_slice() else { panic!("{read:?}") };
    assert_eq!(names, &["a.example", "*.a.example"]);
    assert_eq!((expires - now + 60) / (24 * 60 * 60), 3);
}
