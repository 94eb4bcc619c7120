"""weirctl login and logout, and the commands that use the profile. The provider is a mock that checks what a real one does."""
import base64
import hashlib
import json
import re
import secrets
import socket
import time
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import patient, policy, unique, wait_for
from harness.oidc import AUDIENCE, DISCOVERY, Provider
from harness.running import Running

DENIED = 6
DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


def form_of(text):
    return dict(urllib.parse.parse_qsl(text))


def visit(url):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=patient(20)).status
    except urllib.error.HTTPError as error:
        return error.code


class Desk:
    """A person's machine, without a key or a certificate, and their provider. Each refresh token works once."""

    def __init__(self, cluster, admin, provider):
        self.cluster, self.provider, self.role = cluster, provider, unique("role")
        self.claims, self.user_info = {"email": "ann@example.org", "groups": ["shop"]}, {}
        self.grants, self.refresh_tokens, self.device_answers, self.refreshes = {}, set(), [], 0
        self.renewal_scopes, self.refuses_scopes, self.offline_refusal, self.padding = [], False, None, ""
        provider.respond = self.answer
        provider.register(cluster)
        admin.iam.create_role(RoleName=self.role, Path="/people/",
                              AssumeRolePolicyDocument=provider.trust({"ForAnyValue:StringEquals": {"groups": "shop"}}))
        admin.iam.put_role_policy(RoleName=self.role, PolicyName="p", PolicyDocument=policy("kinesis:*", "arn:aws:kinesis:*:*:stream/orders"))
        self.env = {name: value for name, value in cluster.env.items() if not name.startswith(("WEIR_", "AWS_", "BROWSER", "DISPLAY", "WAYLAND"))}
        self.env["XDG_CONFIG_HOME"] = str(provider.folder)
        self.profile = provider.folder / "weir" / "profiles" / "default"
        self.options = ("--bootstrap", cluster.env["WEIR_BOOTSTRAP"], "--ca", cluster.env["WEIR_CA"], "--issuer", provider.url,
                        "--client-id", AUDIENCE, "--provider-ca", str(provider.ca))

    def answer(self, request):
        usual, origin, form = self.provider.answer(request), self.provider.origin, form_of(request.body.decode())
        if self.provider.outage or request.path == "/keys":
            return usual
        if request.path.endswith(DISCOVERY):
            names = "authorization", "token", "device_authorization", "revocation", "userinfo"
            return 200, usual[1] | {f"{name}_endpoint": f"{origin}/{name}" for name in names} | {"scopes_supported": ["openid", "offline_access"]}
        if request.path == "/userinfo":
            return (200, {"sub": "ann"} | self.user_info) if request.headers["Authorization"] == "Bearer opaque" else 401
        if form["client_id"] != AUDIENCE:
            return 401, {"error": "invalid_client"}
        if request.path == "/revocation":
            self.refresh_tokens.remove(form["token"])
            return 200
        if request.path == "/device_authorization":
            if self.offline_refusal == "invalid_scope" and "offline_access" in form["scope"]:
                return 400, {"error": "invalid_scope"}
            self.grants["device"] = form
            return 200, {"device_code": "device", "user_code": "WXYZ", "verification_uri": f"{origin}/verify", "interval": 1, "expires_in": 600}
        return self.grant(form)

    def grant(self, form):
        if form["grant_type"] == "refresh_token":
            self.renewal_scopes.append(form.get("scope"))
            if self.refuses_scopes and "scope" in form:
                return 400, {"error": "invalid_scope"}
            if form["refresh_token"] not in self.refresh_tokens:
                return 400, {"error": "invalid_grant", "error_description": "Session not active"}
            self.refresh_tokens.remove(form["refresh_token"])
            self.refreshes += 1
            asked = {"scope": "offline_access"}
        elif form["grant_type"] == DEVICE_GRANT and self.device_answers:
            return 400, {"error": self.device_answers.pop(0)}
        else:
            asked = self.grants.pop(form.get("code") or form["device_code"])
            challenge = base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).decode().rstrip("=")
            if (asked["code_challenge"], asked.get("redirect_uri")) != (challenge, form.get("redirect_uri")):
                return 400, {"error": "invalid_grant"}
            if self.offline_refusal and "offline_access" in asked["scope"]:
                return 400, {"error": self.offline_refusal}
        tokens = {"id_token": self.provider.token(**{"nonce": asked.get("nonce")} | self.claims), "access_token": "opaque", "more": self.padding}
        if "offline_access" in asked["scope"] or self.offline_refusal:
            tokens["refresh_token"] = secrets.token_hex()
            self.refresh_tokens.add(tokens["refresh_token"])
        return 200, tokens

    def run(self, *command, env=None, **more):
        return self.cluster.run(*command, env=self.env | (env or {}), **more)

    def in_browser(self, *options, answer=None):
        """Returns the exit code and the output."""
        with Running(self.env, "weirctl", "login", *options) as login:
            asked = form_of(urllib.parse.urlsplit(login.await_lines("    ")[0]).query)
            self.grants["code"], back = asked, asked["redirect_uri"]
            with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(back).port)):  # browsers connect in advance
                assert visit(f"{back}?code=foreign&state=other") == visit(back.replace("callback", "favicon.ico")) == 404
                assert visit(f"{back}?{urllib.parse.urlencode((answer or {'code': 'code'}) | {'state': asked['state']})}") == 200
            login.reader.join(patient(40))
            return login.wait(patient(40)), "\n".join(login.printed)

    def sign_in(self, *options):
        code, said = self.in_browser(*self.options, *options)
        assert code == 0, said
        return said

    def saved(self, key):
        return re.search(f"^{key} = (.*)$", self.profile.read_text(), re.M)[1]

    def expire_in(self, seconds):
        new = self.profile.with_name(".new")
        new.write_text(re.sub(r"(?m)^expires = .*", f"expires = {int(time.time()) + seconds}", self.profile.read_text()))
        new.replace(self.profile)

    def refusal(self, *command, code=DENIED):
        result = self.run(*(command or ("weir", "get", "orders")), check=False)
        assert result.returncode == code, result
        return result.stderr


@pytest.fixture(scope="module", autouse=True)
def orders(cluster):
    cluster.create("orders", 1)


@pytest.fixture
def desk(cluster, admin, tmp_path):
    with Provider(tmp_path) as provider:
        yield Desk(cluster, admin, provider)
        cluster.run("weirctl", "iam", "provider", "delete", provider.url)


def test_a_person_signs_in_in_a_browser_and_signs_out(cluster, desk):
    assert f"{desk.role}/ann@example.org" in desk.sign_in("--role", desk.role)
    assert desk.profile.stat().st_mode & 0o077 == 0
    desk.run("weir", "put", "orders", stdin="by ann\n")
    assert "by ann" in desk.run("weir", "get", "orders", env={name: cluster.env[name] for name in ("WEIR_BOOTSTRAP", "WEIR_CA")}).stdout
    assert f"assumed-role/{desk.role}/ann@example.org" in desk.refusal("weirctl", "stream", "create", "other")
    assert desk.saved("session-token") in desk.run("weir", "profile", "env", "default").stdout
    assert desk.refreshes == 0
    desk.run("weirctl", "logout")
    assert not desk.refresh_tokens and not re.search("token|access-key", desk.profile.read_text())
    assert "signed out: run 'weirctl login" in desk.refusal()
    assert desk.in_browser()[0] == 0, "the profile remembers the options"
    desk.run("weir", "get", "orders")


def test_the_device_flow(cluster, desk):
    desk.device_answers = ["authorization_pending", "access_denied"]
    assert "access_denied" in desk.refusal("weirctl", "login", "--device", *desk.options)
    assert not desk.profile.exists()
    for number, controller in enumerate(cluster.env["WEIR_BOOTSTRAP"].split(",")):  # two of them are not the active one
        desk.device_answers = ["authorization_pending"]
        result = desk.run("weirctl", "login", "--device", "--json", "--profile", f"p{number}", "--bootstrap", controller, *desk.options[2:])
        assert "WXYZ" in result.stderr and "/verify" in result.stderr
        assert json.loads(result.stdout)["arn"].endswith(f"assumed-role/{desk.role}/ann@example.org")
        desk.run("weir", "get", "orders", "--profile", f"p{number}")


def test_credentials_are_renewed_once_by_many_commands(desk):
    desk.sign_in()
    old = desk.saved("access-key-id")
    desk.expire_in(-1)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: desk.run("weir", "get", "orders"), range(4)))
    assert desk.refreshes == 1 and desk.saved("access-key-id") != old


def test_a_long_command_renews_its_credentials(admin, desk):
    desk.sign_in()
    with Running(desk.env, "weir", "put", "orders") as producer:
        producer.stdin.write("first session\n")
        wait_for("the first record", 20, lambda: "first session" in desk.cluster.run("weir", "get", "orders").stdout)
        old, desk.claims["sub"] = desk.saved("access-key-id"), "renewed"
        desk.expire_in(60)
        wait_for("a renewal", 30, lambda: desk.saved("access-key-id") != old)
        admin.iam.put_role_policy(RoleName=desk.role, PolicyName="only", PolicyDocument=policy(
            "kinesis:Put*", effect="Deny", Condition={"StringNotEquals": {f"{desk.provider.name}:sub": "renewed"}}))
        producer.stdin.write("second session\n")
        producer.stdin.close()
        assert producer.wait(patient(40)) == 0, producer.printed


def test_an_expired_sign_in_says_what_to_do(desk):
    desk.sign_in()
    desk.provider.outage = 503
    desk.expire_in(200)
    desk.run("weir", "get", "orders")
    desk.expire_in(-1)
    assert "cannot be renewed now" in desk.refusal(code=4)
    desk.provider.outage, desk.claims["groups"] = None, ["sales"]
    assert "does not trust" in desk.refusal()
    desk.refresh_tokens.clear()
    assert re.search("expired: run 'weirctl login.*Session not active", desk.refusal())
    desk.claims["groups"] = ["shop"]
    assert "no refresh token" in desk.sign_in("--scopes", "openid")
    desk.expire_in(-1)
    assert "expired: run 'weirctl login" in desk.refusal()


def test_a_renewal_names_the_scopes_unless_the_provider_refuses_that(desk):
    scopes = "openid offline_access groups"
    desk.sign_in("--scopes", scopes)
    for desk.refuses_scopes in False, True:
        desk.expire_in(-1)
        desk.run("weir", "get", "orders")
    assert desk.renewal_scopes == [scopes, scopes, None]


@pytest.mark.parametrize("refusal", ["invalid_scope", "not_allowed"])
def test_a_provider_may_refuse_offline_access(desk, refusal):
    desk.offline_refusal = refusal
    said = desk.refusal("weirctl", "login", "--device", *desk.options, "--scopes", "openid offline_access")
    assert refusal in said and ("--scopes" in said) == (refusal == "invalid_scope")
    desk.run("weirctl", "login", "--device", *desk.options)
    desk.expire_in(-1)
    desk.run("weir", "get", "orders")
    assert desk.renewal_scopes == ["openid profile email"]


def test_a_large_reply_is_named(desk):
    desk.padding = "x" * 300_000
    result = desk.run("weirctl", "login", "--device", *desk.options, check=False)
    assert result.returncode != 0 and "more than 256 KiB" in result.stderr


def test_groups_may_be_only_in_user_info(desk):
    desk.user_info = {"groups": desk.claims.pop("groups")}
    desk.sign_in()


def test_a_refused_sign_in_saves_nothing(admin, desk):
    code, said = desk.in_browser(*desk.options, answer={"error": "access_denied", "error_description": "No.\x1b[2J"})
    assert code == DENIED and "access_denied: No." in said and "\x1b" not in said
    assert "15m" in desk.refusal("weirctl", "login", *desk.options, "--duration", "1m", code=2)
    assert "MaxSessionDuration" in desk.in_browser(*desk.options, "--duration", "2h")[1]
    admin.iam.create_role(RoleName=unique("role"), AssumeRolePolicyDocument=desk.provider.trust())
    assert "Several roles" in desk.in_browser(*desk.options)[1]
    for claims, why in ({"nonce": "old"}, "nonce"), ({"aud": "other"}, "another client"), ({"groups": ["sales"]}, "does not trust"):
        desk.claims = claims
        code, said = desk.in_browser(*desk.options, "--role", desk.role)
        assert code == DENIED and why in said
    assert "--provider-ca" in desk.refusal("weirctl", "login", *desk.options[:-2], code=4)
    assert "needs --issuer" in desk.refusal("weirctl", "login", *desk.options[:4], code=2)
    assert "in time" in desk.refusal("weirctl", "login", *desk.options, "--timeout", "1s", code=4)
    assert not desk.profile.exists()


def test_a_profile_with_another_identity_is_kept(cluster, desk):
    cluster.run("weir", "profile", "create", "default", env=cluster.env | {"XDG_CONFIG_HOME": desk.env["XDG_CONFIG_HOME"]})
    before = desk.profile.read_text()
    for command in ("login", *desk.options), ("logout",):
        assert "has a certificate or an access key" in desk.refusal("weirctl", *command, code=2)
    assert desk.profile.read_text() == before
