//! Loads the certificate authorities that this machine trusts.

use std::path::Path;
use std::{env, fs};

use rustls::pki_types::CertificateDer;
use turnpike_identity::pem;

/// The certificates of the trusted authorities.
#[derive(Debug, Default)]
pub struct Authorities {
    /// The certificates that were read.
    pub certs: Vec<CertificateDer<'static>>,
    /// One message for each file or certificate that could not be read.
    pub errors: Vec<String>,
}

impl Authorities {
    /// Reads `SSL_CERT_FILE` and `SSL_CERT_DIR`, or the system's store if neither is set.
    pub fn load() -> Self {
        let file = env::var_os("SSL_CERT_FILE");
        let list = env::var_os("SSL_CERT_DIR").unwrap_or_default();
        let directories = env::split_paths(&list).filter(|path| !path.as_os_str().is_empty());
        let directories: Vec<_> = directories.collect();
        if file.is_none() && directories.is_empty() {
            let found = rustls_native_certs::load_native_certs();
            let errors = found.errors.iter().map(ToString::to_string).collect();
            return Self { certs: found.certs, errors };
        }
        let mut all = Self::default();
        if let Some(file) = file {
            all.add_file(Path::new(&file), true);
        }
        for directory in directories {
            match fs::read_dir(&directory) {
                Ok(entries) => {
                    let files = entries.flatten().map(|it| it.path()).filter(|it| it.is_file());
                    files.for_each(|file| all.add_file(&file, false));
                }
                Err(error) => all.errors.push(format!("{}: {error}", directory.display())),
            }
        }
        all.certs.sort_unstable_by(|one, other| one[..].cmp(other));
        all.certs.dedup();
        all
    }

    /// A directory may hold files without certificates, so only a required file must have one.
    fn add_file(&mut self, path: &Path, is_required: bool) {
        let mut fail = |why: String| self.errors.push(format!("{}: {why}", path.display()));
        match fs::read(path).map(|bytes| pem::entries(&bytes)) {
            Err(error) => fail(error.to_string()),
            Ok(Err(problem)) if is_required => fail(problem.to_string()),
            Ok(entries) => {
                for entry in entries.unwrap_or_default() {
                    match entry {
                        Ok(certificate) => self.certs.push(certificate),
                        Err(problem) => fail(problem.to_string()),
                    }
                }
            }
        }
    }
}
