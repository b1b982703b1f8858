"""The profiles that people use. A local server plays SSO, STS and a container's credentials."""

import hashlib
import json
import subprocess
import sys
from urllib.parse import parse_qsl

import pytest

from conftest import KEY, SECRET
from migrations import PROFILE, SOURCE_ACCOUNT, invocation, pair
from source_relay import Handler, Relay

START = "https://example.awsapps.com/start"
ROLE = f"sso_account_id = {SOURCE_ACCOUNT}\nsso_role_name = Reader\n"
SSO = f"sso_start_url = {START}\nsso_region = us-east-1\n"
SESSION = f"{ROLE}sso_session = work\n[sso-session work]\n{SSO}"
MFA = f"""role_arn = arn:aws:iam::{SOURCE_ACCOUNT}:role/reader
mfa_serial = arn:aws:iam::{SOURCE_ACCOUNT}:mfa/ada
source_profile = base
[profile base]
aws_access_key_id = AKIABASE
aws_secret_access_key = base
"""
EXPIRATION = "2099-01-01T00:00:00Z"


class Identities(Handler):
    """Issues the reader's session, and forwards all other requests to the source."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        keys, form = self.server.keys, dict(parse_qsl(body.decode()))
        if self.path == "/machine":
            self.server.calls["machine"] += 1
            return self.say({name.removeprefix("Session"): it for name, it in keys.items()})
        if self.path.startswith("/federation/credentials?"):
            asked = dict(parse_qsl(self.path.partition("?")[2]))
            assert asked == {"account_id": SOURCE_ACCOUNT, "role_name": "Reader"}
            if self.headers["x-amz-sso_bearer_token"] != "valid":
                return self.reject(401, "UnauthorizedException")
            members = {name[0].lower() + name[1:]: value for name, value in keys.items()}
            return self.say({"roleCredentials": members | {"expiration": 4070908800000}})
        if form.get("Action") == "AssumeRole":
            assert form["TokenCode"] == "123456" and form["SerialNumber"].endswith("mfa/ada")
            xml = "".join(f"<{name}>{value}</{name}>" for name, value in keys.items())
            for name in ("Credentials", "AssumeRoleResult", "AssumeRoleResponse"):
                xml = f"<{name}>{xml}</{name}>"
            return self.respond(200, {}, xml.encode())
        if keys["AccessKeyId"] not in self.headers["Authorization"]:
            self.server.violations.append(f"another identity has signed {self.path}")
        self.respond(*self.forward(body))

    do_POST = do_GET

    def say(self, document):
        self.respond(200, {}, json.dumps(document).encode())


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    with pair(tmp_path_factory.mktemp("profiles")) as started:
        yield started


@pytest.fixture
def relay(both):
    with Relay(both[0].admin) as relay:
        session = both[0].client("sts").get_session_token()["Credentials"]
        relay.RequestHandlerClass, relay.keys = Identities, session | {"Expiration": EXPIRATION}
        yield relay


@pytest.fixture
def run(both, relay, tmp_path):
    def run(settings, typed=""):
        start = f"[profile {PROFILE}]\nregion = us-east-1\nendpoint_url = {relay.url}\n"
        (tmp_path / "config").write_text(start + settings)
        environment = {
            "HOME": str(tmp_path),
            "AWS_CONFIG_FILE": str(tmp_path / "config"),
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{relay.url}/machine",
            "AWS_ACCESS_KEY_ID": KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_ENDPOINT_URL": both[1].admin,
        }
        with invocation(relay.url, both[1], environment=environment) as (command, options):
            options |= {"stdin": None, "input": typed, "cwd": tmp_path, "timeout": 120}
            return subprocess.run(command, **options, check=False)

    return run


@pytest.mark.parametrize(("settings", "name"), [(SESSION, "work"), (ROLE + SSO, START)])
def test_sso(run, relay, tmp_path, settings, name):
    cache = tmp_path / f".aws/sso/cache/{hashlib.sha1(name.encode()).hexdigest()}.json"
    cache.parent.mkdir(parents=True)
    for token in ("revoked", "valid"):
        assert f"run `aws sso login --profile {PROFILE}`" in run(settings).stderr
        cache.write_text(json.dumps({"accessToken": token, "expiresAt": EXPIRATION}))
    done = run(settings)
    assert (done.returncode, relay.calls["machine"]) == (0, 0), done.stderr

    # AWS's own client must accept the same files and responses.
    environment = {"HOME": tmp_path, "AWS_CONFIG_FILE": tmp_path / "config"}
    environment |= {"AWS_PROFILE": PROFILE, "AWS_EC2_METADATA_DISABLED": "true"}
    command = [sys.executable, "-m", "awscli", "sts", "get-caller-identity"]
    assert SOURCE_ACCOUNT in subprocess.check_output(command, env=environment, text=True)


def test_the_machines_identity_is_used_only_if_the_profile_names_it(run, relay):
    assert "set its credential_source" in run("").stderr and not relay.calls["machine"]
    assert run("credential_source = EcsContainer").returncode == 0


def test_mfa(run):
    assert "had no MFA code" in run(MFA).stderr
    done = run(MFA, "123456\n")
    assert (done.returncode, done.stderr.count("Enter the MFA code")) == (0, 1), done.stderr


def test_a_credential_process_can_ask_and_sees_nothing_of_the_cluster(run, relay, both, tmp_path):
    (tmp_path / "keys").write_text(json.dumps({"Version": 1} | relay.keys))
    (tmp_path / "ask").write_text("env > seen; echo 'Your code?' >&2; read code && cat keys")
    for typed, status in [("", 1), ("123456\n", 0)]:
        done = run("credential_process = sh ask", typed)
        assert done.returncode == status and "Your code?" in done.stderr, done.stderr
    seen = (tmp_path / "seen").read_text()
    assert not [it for it in (KEY, SECRET, both[1].admin) if it in seen]
