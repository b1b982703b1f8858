"""Certificates for the scenarios: signed by themselves, or by an authority that was made here."""

import shutil
import subprocess

import pytest

OPENSSL = shutil.which("openssl")
CURVE = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]


def openssl(*words, **options):
    """Runs OpenSSL, which must do it."""
    if not OPENSSL:
        pytest.skip("openssl is not installed (Debian: openssl)")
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
