"""A certificate authority that speaks ACME (RFC 8555), on loopback. It validates host names at the
ports of the nodes that a scenario gives it, and nowhere else.

It covers what Debian's Pebble (see pebble.py) cannot: validation at several nodes, faults on
demand, rate limits, profiles and renewal information (RFC 9773)."""

import base64
import contextlib
import datetime
import hashlib
import http.client
import http.server
import itertools
import json
import secrets
import socket
import ssl
import threading

from cryptography import exceptions, x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.x509.oid import NameOID, ObjectIdentifier

ACME_IDENTIFIER = ObjectIdentifier("1.3.6.1.5.5.7.1.31")
PROBLEM = "urn:ietf:params:acme:error:"
DAYS = datetime.timedelta(days=90)


class Problem(Exception):
    """A request is refused, or a host name can't be validated."""

    def __init__(self, kind, detail, status=400, fields=None):
        super().__init__(detail)
        self.status, self.fields = status, fields or {}
        self.document = {"type": PROBLEM + kind, "detail": detail, "status": status}


def decoded(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def thumbprint(jwk):
    """RFC 7638."""
    members = {name: jwk[name] for name in ("crv", "kty", "x", "y")}
    text = json.dumps(members, sort_keys=True, separators=(",", ":"))
    return encoded(hashlib.sha256(text.encode()).digest())


class AcmeServer:
    """The authority. Scenarios change its attributes while it serves."""

    def __init__(self):
        self.places: list[tuple[int, int]] = []  # of the nodes: ports for HTTP and for TLS
        self.kinds = ["http-01", "tls-alpn-01"]  # what it offers
        self.refused = set()  # host names that get no certificate
        self.lifetimes = {}  # by host name: (before now, after now) of its next certificate
        self.before_validation = lambda name: None
        self.validated = []  # (host name, kind of challenge, port)
        self.contacts = []
        self.directory = {}  # further members of the directory
        self.before_order = lambda payload: None  # may raise a Problem
        self.requested = []  # the payloads of all new orders, including rejected ones
        self.identifiers = {}  # by host name: the ARI identifiers of its certificates
        self.renewal_info = lambda identifier: None  # gives header fields and body
        self.nonces, self.accounts, self.orders = set(), {}, {}
        self.authorizations, self.certificates = {}, {}
        self.numbers = itertools.count(1)
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.key_identifier = x509.AuthorityKeyIdentifier.from_issuer_public_key(
            self.key.public_key()
        )
        self.name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "acme")])
        self.root = self.sign(self.name, self.key.public_key(), (DAYS, DAYS), is_authority=True)
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), self.handler())
        self.server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    @property
    def pem(self):
        return self.root.public_bytes(serialization.Encoding.PEM).decode()

    def close(self):
        self.server.shutdown()

    def handler(authority):
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def answer(self):
                body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
                kind, fields = "application/json", {}
                try:
                    status, fields, result = authority.answer(self.command, self.path, body)
                except Problem as problem:
                    status, fields, result = problem.status, problem.fields, problem.document
                    kind = "application/problem+json"
                data = result.encode() if isinstance(result, str) else json.dumps(result).encode()
                nonce = secrets.token_urlsafe(16)
                authority.nonces.add(nonce)
                with contextlib.suppress(ConnectionError):
                    self.send_response(status)
                    for name, value in {**fields, "Content-Type": kind}.items():
                        self.send_header(name, value)
                    self.send_header("Replay-Nonce", nonce)
                    self.send_header("Content-Length", str(len(data)))
                    self.end_headers()
                    if self.command != "HEAD":
                        self.wfile.write(data)

            do_GET = do_HEAD = do_POST = answer

            def log_message(self, *_):
                pass

        return Handler

    def answer(self, method, path, body):
        """Gives status, header fields and body."""
        names = {"newNonce": "nonce", "newAccount": "account", "newOrder": "order"}
        if path == "/directory":
            urls = {name: f"{self.url}/{place}" for name, place in names.items()}
            return 200, {}, urls | self.directory
        if path.startswith("/renewal/") and (found := self.renewal_info(path.split("/")[2])):
            return 200, *found
        if path == "/nonce":
            return 200, {}, {}
        if method != "POST":
            raise Problem("malformed", "only POST is served here", 405)
        account, payload = self.verified(path, json.loads(body))
        _, what, *rest = path.split("/")
        return getattr(self, what)(account, payload, *rest)

    def verified(self, path, jws):
        """Checks the signature of a request, and gives its account and payload."""
        protected = json.loads(decoded(jws["protected"]))
        if protected["url"] != self.url + path or protected["alg"] != "ES256":
            raise Problem("malformed", "this is signed for something else")
        if protected["nonce"] not in self.nonces:
            raise Problem("badNonce", "this nonce is not known")
        self.nonces.remove(protected["nonce"])
        if path == "/account":
            account, jwk = None, protected["jwk"]
        else:
            account = protected["kid"]
            if account not in self.accounts:
                raise Problem("accountDoesNotExist", "there is no such account")
            jwk = self.accounts[account]
        numbers = [int.from_bytes(decoded(jwk[axis])) for axis in ("x", "y")]
        key = ec.EllipticCurvePublicNumbers(*numbers, ec.SECP256R1()).public_key()
        signature = decoded(jws["signature"])
        halves = (int.from_bytes(signature[:32]), int.from_bytes(signature[32:]))
        signed = f"{jws['protected']}.{jws['payload']}".encode()
        try:
            key.verify(utils.encode_dss_signature(*halves), signed, ec.ECDSA(hashes.SHA256()))
        except exceptions.InvalidSignature:
            raise Problem("malformed", "the signature is wrong") from None
        payload = json.loads(decoded(jws["payload"])) if jws["payload"] else None
        return account or jwk, payload

    def account(self, jwk, payload):
        if not payload["termsOfServiceAgreed"]:
            raise Problem("userActionRequired", "agree to the terms")
        self.contacts += payload.get("contact", [])
        account = f"{self.url}/account/{next(self.numbers)}"
        self.accounts[account] = jwk
        return 201, {"Location": account}, {"status": "valid"}

    def order(self, account, payload, number=None):
        if number is None:
            self.requested.append(payload)
            self.before_order(payload)
            number = str(next(self.numbers))
            names = [identifier["value"] for identifier in payload["identifiers"]]
            for name in names:
                if name in self.refused:
                    raise Problem("rejectedIdentifier", f"{name} is on our list")
            made = {name: str(next(self.numbers)) for name in names}
            for name, authorization in made.items():
                self.authorizations[authorization] = self.authorization_for(name, authorization)
            self.orders[number] = {
                "status": "pending",
                "identifiers": payload["identifiers"],
                "authorizations": [f"{self.url}/authorization/{one}" for one in made.values()],
                "finalize": f"{self.url}/finalize/{number}",
                **{key: payload[key] for key in ("replaces", "profile") if key in payload},
            }
        order = self.orders[number]
        if order["status"] == "pending":
            parts = [url.rpartition("/")[2] for url in order["authorizations"]]
            states = {self.authorizations[part]["status"] for part in parts}
            if "invalid" in states:
                order["status"] = "invalid"
            elif states == {"valid"}:
                order["status"] = "ready"
        return 201, {"Location": f"{self.url}/order/{number}"}, order

    def authorization_for(self, name, number):
        challenge = lambda kind: {
            "type": kind,
            "url": f"{self.url}/challenge/{number}/{kind}",
            "token": secrets.token_urlsafe(16),
            "status": "pending",
        }
        return {
            "identifier": {"type": "dns", "value": name},
            "status": "pending",
            "challenges": [challenge(kind) for kind in self.kinds],
        }

    def authorization(self, account, payload, number):
        return 200, {}, self.authorizations[number]

    def challenge(self, account, payload, number, kind):
        """Validates before it answers, at all places that there are."""
        authorization = self.authorizations[number]
        found = next(one for one in authorization["challenges"] if one["type"] == kind)
        name = authorization["identifier"]["value"]
        self.before_validation(name)
        expected = f"{found['token']}.{thumbprint(self.accounts[account])}"
        try:
            for plain, secure in self.places:
                if kind == "http-01":
                    self.ask(plain, name, found["token"], expected)
                else:
                    self.shake_hands(secure, name, expected)
                self.validated.append((name, kind, plain))
            authorization["status"] = found["status"] = "valid"
        except (Problem, OSError) as error:
            problem = error if isinstance(error, Problem) else Problem("connection", str(error))
            authorization["status"] = found["status"] = "invalid"
            found["error"] = problem.document
        # That it has failed is told when somebody asks for the authorization.
        return 200, {}, {key: value for key, value in found.items() if key != "error"}

    def ask(self, port, name, token, expected):
        """HTTP-01 (RFC 8555, 8.3)."""
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        with contextlib.closing(connection):
            path = f"/.well-known/acme-challenge/{token}"
            connection.request("GET", path, headers={"Host": name})
            answer = connection.getresponse()
            if (answer.status, answer.read().decode()) != (200, expected):
                raise Problem("unauthorized", f"{name} answered {answer.status}")

    def shake_hands(self, port, name, expected):
        """TLS-ALPN-01 (RFC 8737)."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(["acme-tls/1"])
        plain = socket.create_connection(("127.0.0.1", port), timeout=10)
        with plain, context.wrap_socket(plain, server_hostname=name) as secure:
            certificate = x509.load_der_x509_certificate(secure.getpeercert(binary_form=True))
            protocol, rest = secure.selected_alpn_protocol(), secure.recv(1)
        proof = certificate.extensions.get_extension_for_oid(ACME_IDENTIFIER)
        digest = b"\x04\x20" + hashlib.sha256(expected.encode()).digest()
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        if (protocol, rest, proof.critical) != ("acme-tls/1", b"", True):
            raise Problem("unauthorized", f"{name} has not kept to the protocol")
        if proof.value.value != digest or names.value.get_values_for_type(x509.DNSName) != [name]:
            raise Problem("unauthorized", f"{name} has shown another certificate")

    def finalize(self, account, payload, number):
        order = self.orders[number]
        if order["status"] != "ready":
            raise Problem("orderNotReady", "the host names are not validated", 403)
        request = x509.load_der_x509_csr(decoded(payload["csr"]))
        names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        wanted = {identifier["value"] for identifier in order["identifiers"]}
        if not request.is_signature_valid or set(names.get_values_for_type(x509.DNSName)) != wanted:
            raise Problem("badCSR", "the signing request is for other names")
        lifetime = self.lifetimes.pop(min(wanted), (datetime.timedelta(0), DAYS))
        leaf = self.sign(x509.Name([]), request.public_key(), lifetime, names)
        serial = leaf.serial_number.to_bytes(leaf.serial_number.bit_length() // 8 + 1)
        identifier = f"{encoded(self.key_identifier.key_identifier)}.{encoded(serial)}"
        self.identifiers.setdefault(min(wanted), []).append(identifier)
        self.certificates[number] = leaf.public_bytes(serialization.Encoding.PEM).decode()
        order |= {"status": "valid", "certificate": f"{self.url}/certificate/{number}"}
        return 200, {"Location": f"{self.url}/order/{number}"}, order

    def certificate(self, account, payload, number):
        return 200, {}, self.certificates[number] + self.pem

    def sign(self, subject, key, lifetime, names=None, is_authority=False):
        now = datetime.datetime.now(datetime.UTC)
        builder = (
            x509.CertificateBuilder(self.name, subject, key, x509.random_serial_number())
            .not_valid_before(now - lifetime[0])
            .not_valid_after(now + lifetime[1])
            .add_extension(x509.BasicConstraints(is_authority, None), critical=True)
        )
        if names:
            builder = builder.add_extension(names, critical=True)
            builder = builder.add_extension(self.key_identifier, critical=False)
        return builder.sign(self.key, hashes.SHA256())
