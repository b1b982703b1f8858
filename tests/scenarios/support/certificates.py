"""Certificates for the scenarios: signed by themselves, or by an authority that was made here."""

import datetime
import os
import shutil
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

OPENSSL = shutil.which("openssl")
CURVE = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]


def openssl(*words, **options):
    """Runs OpenSSL, which must do it."""
    if not OPENSSL:
        pytest.skip("openssl is not installed (Debian: openssl)")
    # Parsing the machine's authorities would take most of a command's time.
    options.setdefault("env", os.environ | {"SSL_CERT_FILE": os.devnull})
    return subprocess.run([OPENSSL, *words], check=True, capture_output=True, **options)


def self_signed(certificate, key, *hosts, newkey=CURVE):
    """Writes a certificate for these hosts, valid for a day, and its key."""
    names = ",".join(f"DNS:{host}" for host in hosts)
    command = ["req", "-x509", *newkey, "-keyout", key, "-out", certificate, "-subj"]
    command += ["/CN=elsewhere", "-days", "1", "-addext", f"subjectAltName={names}"]
    openssl(*command, "-addext", "basicConstraints=critical,CA:FALSE")


class Authority:
    """Signs certificates of clients and servers, which it writes as NAME.pem and NAME.key."""

    def __init__(self, directory, name="authority"):
        self.directory, self.name = directory, name
        command = ["req", "-x509", *CURVE, "-keyout", f"{name}.key", "-out", f"{name}.pem"]
        openssl(*command, "-subj", f"/O=Scenarios/CN={name}", "-days", "2", cwd=directory)

    @property
    def pem(self):
        return (self.directory / f"{self.name}.pem").read_text()

    def sign(self, name, *hosts):
        """Gives the paths of a new certificate and its key."""
        request = ["req", *CURVE, "-keyout", f"{name}.key", "-out", f"{name}.csr"]
        openssl(*request, "-subj", f"/C=US/O=Scenarios/CN={name}", cwd=self.directory)
        names = ",".join(f"DNS:{host}" for host in hosts or (name,))
        extensions = self.directory / f"{name}.ext"
        extensions.write_text(f"subjectAltName={names}\n")
        command = ["x509", "-req", "-in", f"{name}.csr", "-out", f"{name}.pem", "-days", "1"]
        command += ["-CA", f"{self.name}.pem", "-CAkey", f"{self.name}.key", "-CAcreateserial"]
        openssl(*command, "-extfile", extensions, cwd=self.directory)
        return self.directory / f"{name}.pem", self.directory / f"{name}.key"


class Issued:
    """A certificate that is made in this process. It is an authority if it has no `issuer`, or if
    `is_authority` is set. `days` is its validity, relative to now."""

    def __init__(self, name, issuer=None, extensions=(), days=(-1, 1), is_authority=False):
        self.key, self.issuer = ec.generate_private_key(ec.SECP256R1()), issuer
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        start, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(n) for n in days)
        signer = issuer or self
        builder = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), x509.random_serial_number(), start, end
        )
        for extension in x509.BasicConstraints(is_authority or not issuer, None), *extensions:
            builder = builder.add_extension(extension, critical=False)
        signed = builder.sign(signer.key, hashes.SHA256())
        self.pem = signed.public_bytes(serialization.Encoding.PEM).decode()

    def import_to(self, acm, **more):
        """Imports the certificate with its chain, and returns the ARN."""
        chain, link = "", self.issuer
        while link:
            chain, link = chain + link.pem, link.issuer
        key = self.key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )
        more |= {"CertificateChain": chain} if chain else {}
        made = acm.import_certificate(Certificate=self.pem, PrivateKey=key, **more)
        return made["CertificateArn"]
