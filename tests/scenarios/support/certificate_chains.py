"""Usual and unusual certificates and their authorities, made by OpenSSL."""

import dataclasses

from certificates import openssl

P256, P521 = (f"ec -pkeyopt ec_paramgen_curve:P-{bits}" for bits in (256, 521))
CA, SAN = "basicConstraints=critical,CA:TRUE", "subjectAltName=DNS:localhost"
PSS = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest"
POLICIES = "certificatePolicies=critical,1.2.3"


@dataclasses.dataclass
class Certificate:
    """Without extensions it has version 1, unless OpenSSL is 3.2 or later."""

    issuer: str | None = "root"
    extensions: tuple[str, ...] = ()
    name: str = "localhost"
    key: str = P256
    options: str = "-days 1"


AUTHORITIES = {
    "root": Certificate(None, (CA,), "root"),
    "rsa-root": Certificate(None, (CA,), "rsa-root", "rsa:2048"),
    "narrow-root": Certificate(None, (CA, "nameConstraints=permitted;DNS:a.test"), "narrow-root"),
    "stranger": Certificate(None, (CA,), "stranger"),
    "impostor": Certificate(None, (CA,), "root"),
    "upper": Certificate("root", (CA,), "upper"),
    "lower": Certificate("upper", (CA,), "lower"),
    "last": Certificate("root", (f"{CA},pathlen:0",), "last"),
    "too-deep": Certificate("last", (CA,), "too-deep"),
    "narrow": Certificate("root", (CA, "nameConstraints=permitted;DNS:a.test"), "narrow"),
    "expired": Certificate("root", (CA,), "expired", options="-days -1"),
    "no-signer": Certificate("root", (CA, "keyUsage=digitalSignature"), "no-signer"),
    "policed": Certificate("root", (CA, POLICIES), "policed"),
    "leaf": Certificate("root", ("basicConstraints=CA:FALSE",), "leaf"),
    "pinned": Certificate(None, ("basicConstraints=CA:FALSE",), "pinned"),
    "pinned-signer": Certificate(None, ("keyUsage=digitalSignature",), "pinned-signer"),
    "old-leaf": Certificate("root", (), "old-leaf"),
}


def write(directory, file, certificate):
    """Writes FILE.pem and FILE.key."""
    key, request = f"{file}.key", f"{file}.csr"
    command = ["req", "-newkey", *certificate.key.split(), "-nodes", "-keyout", key]
    openssl(*command, "-subj", f"/CN={certificate.name}", "-out", request, cwd=directory)
    command = ["x509", "-req", "-in", request, "-out", f"{file}.pem", *certificate.options.split()]
    if issuer := certificate.issuer:
        command += ["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key", "-CAcreateserial"]
    else:
        command += ["-signkey", key]
    if certificate.extensions:
        (directory / "extensions").write_text("\n".join(certificate.extensions))
        command += ["-extfile", "extensions"]
    openssl(*command, cwd=directory)


def bundle(directory, names):
    return "".join((directory / f"{name}.pem").read_text() for name in names)
