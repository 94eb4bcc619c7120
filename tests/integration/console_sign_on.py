#!/usr/bin/env python3
"""People sign in to the console through a small OpenID Connect provider. tests/browser/sign_on.py has a real one, and a real browser.

usage: console_sign_on.py --bin DIR [--main] [--only TEXT]"""
import base64
import contextlib
import functools
import hashlib
import importlib
import json
import pathlib
import re
import secrets
import sys
import time
import urllib.parse

from cluster import arguments_of, expect, run_all, wait_for
from console_client import Browser, console, console_cluster, console_command, same
from harness.oidc import AUDIENCE as CLIENT, DISCOVERY, Provider
from harness.running import Running
from iam import World
from kinesis_api import with_boto3
from markdown import section

SECRET = "a secret+with/signs"
ROLES = "ops=admin, data team=reader, ops=reader, guests=admin"  # admin does not trust guests


def form_of(text):
    return dict(urllib.parse.parse_qsl(text))


class Site:
    """A cluster that trusts the provider, and the provider's token endpoint, which checks all that a real one does."""

    def __init__(self, cluster, provider):
        self.cluster, self.provider, self.codes = cluster, provider, {}
        self.user_info = None  # its response; None: the provider has no UserInfo
        self.secret_file = pathlib.Path(cluster.dir, "client-secret")
        self.secret_file.write_text(SECRET + "\r\n")
        self.clients_secret, self.method = SECRET, "client_secret_basic"
        provider.respond = self.answer
        provider.register(cluster)
        self.iam = World(cluster).client("iam")
        for role, groups in ("admin", ["ops"]), ("reader", ["data team", "ops"]):
            self.iam.create_role(RoleName=role, AssumeRolePolicyDocument=provider.trust({"ForAnyValue:StringEquals": {"groups": groups}}))
        cluster.run("weirctl", "iam", "attach", "role/admin", "AdministratorAccess")
        cluster.run("weirctl", "iam", "allow", "role/reader", "read", "orders")

    def answer(self, request):
        usual, url = self.provider.answer(request), self.provider.url
        if self.provider.outage or not f"{self.provider.origin}{request.path}".startswith(url):
            return usual if request.path == "/keys" else self.provider.outage or 404
        if request.path.endswith(DISCOVERY):
            return 200, usual[1] | {"authorization_endpoint": f"{url}/login?realm=a", "token_endpoint": f"{url}/token",
                                    "token_endpoint_auth_methods_supported": [self.method],
                                    **({"userinfo_endpoint": f"{url}/person"} if self.user_info else {})}
        if request.path.endswith("/person"):
            return self.user_info if request.headers["Authorization"].startswith("Bearer opaque-") else 401
        return self.redeem(request)

    def options(self, **changes):
        settings = {"issuer": self.provider.url, "client_id": CLIENT, "client_secret_file": self.secret_file,
                    "ca_file": self.provider.ca, "roles": ROLES} | changes
        return [f"--oidc-{name.replace('_', '-')}={value}" for name, value in settings.items() if value]

    def redeem(self, request):
        form = form_of(request.body.decode())
        client = form.get("client_id"), form.get("client_secret")
        if self.method == "client_secret_basic":
            basic = request.headers.get("Authorization", "Basic Og==")
            client = tuple(map(urllib.parse.unquote_plus, base64.b64decode(basic.split()[1]).decode().split(":")))
        asked, token = self.codes.pop(form["code"], ({}, None))
        challenge = base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).decode().rstrip("=")
        if client != (CLIENT, self.clients_secret):
            return 401, {"error": "invalid_client"}
        if (asked.get("code_challenge"), asked.get("redirect_uri"), "authorization_code") != (challenge, form["redirect_uri"], form["grant_type"]):
            return 400, {"error": "invalid_grant", "error_description": "no such code\nforged line"}
        return 200, {"id_token": token, "access_token": f"opaque-{form['code']}"}

    def visit(self, browser, name="ann", spoil=str, **claims):
        """Does what the page and the provider's form do. Returns the parameters of POST /session."""
        begun = browser("POST /sso")
        asked, code = form_of(urllib.parse.urlsplit(begun["url"]).query), secrets.token_hex()
        same([asked[key] for key in ("response_type", "client_id", "redirect_uri", "code_challenge_method")],
             ["code", CLIENT, f"{browser.url}/sign-in/callback", "S256"], "the request to the provider")
        usual = {"sub": f"id-{name}", "aud": CLIENT, "email": f"{name}@example.org", "nonce": asked["nonce"]}
        self.codes[code] = asked, spoil(self.provider.token(**usual | claims))
        return {"flow": begun["flow"], "state": asked["state"], "code": code}

    def person(self, process, name="ann", role="", **claims):
        browser = Browser(process.url)
        browser.session = browser.sign_in(**self.visit(browser, name, **claims), role=role)
        return browser

    def refused(self, process, status, says, role="", **claims):
        browser = Browser(process.url)
        has_message(browser("POST /session", status, **self.visit(browser, **claims), role=role), says)
        expect(not browser.response.getheader("Set-Cookie"), "a refusal sets a cookie")


def has_message(reply, says):
    expect(says in reply["message"], f"{says!r} is not in {reply}")


def groups_choose_the_role(site):
    for stream in "orders", "payroll":
        site.cluster.create(stream, 1)
        site.cluster.run("weir", "put", stream, stdin="hello\n")
    with console(site.cluster, *site.options(sign_out_url="https://login.example/logout")) as process:
        same(Browser(process.url)("GET /sso")["issuer"], site.provider.url, "the provider")
        ann, bob = site.person(process, "ann", groups=["data team", "ops"]), site.person(process, "bob", groups="data team")
        same([one.session["user"] for one in (ann, bob)], ["admin/ann@example.org", "reader/bob@example.org"], "who signed in")
        ann.until(lambda reply: reply["records"], "GET /streams/:stream/records", stream="payroll")
        bob.until(lambda reply: reply["records"], "GET /streams/:stream/records", stream="orders")
        bob("GET /streams/:stream/records", 403, stream="payroll")
        bob("DELETE /streams/:stream", 403, stream="orders")
        ann("DELETE /streams/:stream", stream="payroll")
        same(site.person(process, "ann", "reader", groups=["ops"]).session["user"], "reader/ann@example.org", "with a chosen role")
        site.refused(process, 403, "only among these roles: reader.", role="admin", groups=["data team"])
        site.refused(process, 403, "do not trust you, or do not exist: admin.", groups=["guests"])
        site.refused(process, 403, 'no role for your groups. Your groups are ["sales"]', groups=["sales"])
        site.refused(process, 403, "has no claim 'groups'")
        same(ann.session["sign_out_url"], "https://login.example/logout", "where signing out leads")
        ann("DELETE /session")
        ann("GET /streams", 401)
        wait_for("the audit trail names the person", 15, lambda: "bob@example.org" in site.cluster.run("weirctl", "audit", "--json").stdout)


def a_code_serves_only_its_own_sign_in(site):
    with console(site.cluster, *site.options()) as process:
        browser = Browser(process.url)
        mine, theirs = (site.visit(browser, groups=["ops"]) for _ in range(2))
        has_message(browser("POST /session", 401, **theirs | {"flow": mine["flow"]}), "did not begin in this tab")
        has_message(browser("POST /session", 401, **mine | {"code": theirs["code"]}), "invalid_grant")
        browser("POST /session", **mine)
        has_message(browser("POST /session", 401, **mine), "invalid_grant")
        for says, claims in ("nonce", {"nonce": "old"}), ("another client", {"aud": "other"}), ("another client", {"azp": "other"}), \
                            ("issuer", {"iss": "https://other.example"}):
            site.refused(process, 401, says, groups=["ops"], **claims)
        other_signature = site.provider.token(sub="x", aud=CLIENT).rpartition(".")[2]
        site.refused(process, 401, "has signed", groups=["ops"], spoil=lambda token: f"{token.rpartition('.')[0]}.{other_signature}")
        site.refused(process, 401, "expired", groups=["ops"], exp=int(time.time()) - 3600)
        log = process.log()
        expect(not any(text in log for text in (SECRET, mine["flow"], mine["code"], "\nforged line")), f"the log has a secret or a forged line: {log}")


def groups_may_be_only_in_user_info(site):
    """The roles' trust policies test the groups too."""
    with console(site.cluster, *site.options()) as process:
        site.user_info = 200, {"sub": "id-ann", "groups": ["data team"], "email": "ann@example.net"}
        same(site.person(process, email=None).session["user"], "reader/ann@example.net", "who signed in")
        same(site.person(process, groups=["ops"]).session["user"], "admin/ann@example.org", "with groups in the token")
        site.refused(process, 403, "not about the token's subject", name="bob")
        site.user_info = 503
        site.refused(process, 403, "UserInfo answers with HTTP 503")
    with console(site.cluster, *site.options(roles="admin, reader")) as process:
        site.refused(process, 403, "do not trust you")
        site.user_info = 200, {"sub": "id-ann", "groups": ["data team"]}
        same(site.person(process).session["user"], "reader/ann@example.org", "by the trust policies alone")
        site.refused(process, 403, "do not trust you", name="bob")
    site.user_info = None


def the_audit_log_has_refused_people(site):
    with console(site.cluster, *site.options()) as process:
        site.refused(process, 403, "no role for your groups", name="no-role", groups=["sales"])
        site.refused(process, 403, "only among these roles", name="other-role", role="admin", groups=["data team"])
        site.refused(process, 403, "do not trust you", name="untrusted", groups=["guests"])
        site.refused(process, 401, "nonce", name="replayed", groups=["ops"], nonce="old")
        for name in "no-role", "other-role", "untrusted", "replayed":
            wait_for(f"the record of {name}", 15, lambda name=name: f"subject/id-{name}" in site.cluster.run("weirctl", "audit", "--refused").stdout)


def clients_of_every_kind(site):
    with console(site.cluster, *site.options(roles="ops=admin", groups_claim="cognito:groups")) as process:
        site.refused(process, 403, "no claim 'cognito:groups'", groups=["ops"])
        site.clients_secret, site.method = "renewed", "client_secret_post"
        site.refused(process, 401, "invalid_client")
        site.secret_file.write_text("renewed")
        site.person(process, groups=["ops"], **{"cognito:groups": ["ops"]})
    site.clients_secret = None
    with console(site.cluster, *site.options(client_secret_file="", roles="absent, admin, reader")) as process:
        same(site.person(process, groups=["data team"]).session["user"], "reader/ann@example.org", "by the trust policies alone")
    site.clients_secret = "renewed"


def a_session_lasts_as_long_as_its_role_allows(site):
    with console(site.cluster, *site.options(), "--session-life=10h") as process:
        for role_hours, hours in (8, 8), (12, 10), (1, 1):
            site.iam.update_role(RoleName="admin", MaxSessionDuration=role_hours * 3600)
            session = site.person(process, groups=["ops"]).session
            same(round((session["expires_ms"] / 1000 - time.time()) / 3600), hours, "the session's hours")


def the_longest_idle_person_makes_room(site):
    with console(site.cluster, *site.options()) as process:
        people = [site.person(process, f"person-{n}", groups=["ops"]) for n in range(64)]
        people[0]("GET /session")
        people.append(site.person(process, "late", groups=["ops"]))
        people.pop(1)("GET /session", 401)
        for person in people:
            person("GET /session")


def an_outage_ends_no_session(site):
    with console(site.cluster, *site.options()) as process:
        ann = site.person(process, groups=["ops"])
        site.provider.outage = 503
        try:
            has_message(Browser(process.url)("POST /sso", 409), site.provider.url)
            ann("POST /streams", name="during-the-outage")
            key = site.cluster.env["AWS_ACCESS_KEY_ID"], site.cluster.env["AWS_SECRET_ACCESS_KEY"]
            Browser(process.url, key)("GET /streams")
        finally:
            site.provider.outage = None


def wrong_settings_are_named(site):
    for changes, says in (({"roles": ""}, "together"), ({"roles": "ops admin"}, "neither GROUP=ROLE"), ({"issuer": "http://a.example"}, "https://"),
                          ({"client_secret_file": "absent"}, "first line"), ({"ca_file": "absent"}, "cannot read"), ({"scopes": "email"}, "openid"),
                          ({"groups_claim": "roles", "client_secret_file": ""}, "needs oidc-client-secret-file")):
        said = site.cluster.run(*console_command(site.cluster, *site.options(**changes)), check=False, timeout=20)
        expect(said.returncode != 0 and says in said.stderr, str(said))
    for changes, says in (({"ca_file": ""}, "oidc-ca-file"), ({"issuer": site.provider.url + "/"}, "calls itself"),
                          ({"issuer": site.provider.origin + "/absent"}, "no discovery document")):
        with console(site.cluster, *site.options(**changes)) as process:
            has_message(Browser(process.url)("POST /sso", 409), says)


def a_person_leaves(site):
    """Types the manual's section. Ann and Bob each have every kind of access, and only hers ends."""
    cluster, folder = site.cluster, pathlib.Path(site.cluster.dir)
    cluster.create("cards", 1)
    cluster.run("weir", "put", "cards", stdin="hello\n")
    site.iam.create_role(RoleName="further", AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "*"}}}))
    cluster.run("weirctl", "iam", "attach", "role/further", "AdministratorAccess")
    bare = {name: value for name, value in cluster.env.items() if not re.search("_KEY|_CERT|SESSION_TOKEN", name)}

    def sts(env):
        return importlib.import_module("boto3").client(
            "sts", endpoint_url=cluster.env["AWS_ENDPOINT_URL"], verify=cluster.env["WEIR_CA"], region_name="us-east-1",
            **{name.lower(): env.get(name) for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")})

    def env_of(reply):
        given = reply["Credentials"]
        return bare | {"AWS_ACCESS_KEY_ID": given["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": given["SecretAccessKey"],
                       "AWS_SESSION_TOKEN": given["SessionToken"]}

    def access_of(name, process):
        cluster.run("weirctl", "certificate", "issue", name, "--role", "admin", "--ca-dir", f"{folder}/certs", "--out", f"{folder}/{name}")
        made = cluster.run("weirctl", "key", "create", name, "--policy", "AdministratorAccess", "--export").stdout
        key = bare | dict(re.findall(r"(AWS_\w*ACCESS_KEY\w*)='?([^'\s]+)", made))
        token = site.provider.token(sub=f"id-{name}", email=f"{name}@example.com", groups=["ops"])
        (folder / name / "token").write_text(token)
        roles = {role: {"RoleArn": site.iam.get_role(RoleName=role)["Role"]["Arn"], "RoleSessionName": "any"} for role in ("admin", "further")}
        session = env_of(sts(key).assume_role_with_web_identity(**roles["admin"], WebIdentityToken=token))
        browsers = [site.person(process, name, email=f"{name}@example.com", groups=["ops"]), Browser(process.url)]
        browsers[1].sign_in(access_key_id=key["AWS_ACCESS_KEY_ID"], secret_access_key=key["AWS_SECRET_ACCESS_KEY"])
        return browsers, {
            "certificate": bare | {"WEIR_CERT": f"{folder}/{name}/{name}.crt", "WEIR_KEY": f"{folder}/{name}/{name}.key"},
            "key": key, "temporary credentials": env_of(sts(key).get_session_token()),
            "role of the key": env_of(sts(key).assume_role(**roles["further"])),
            "role of the token": session, "role chain": env_of(sts(session).assume_role(**roles["further"])),
            "token": bare | {"AWS_WEB_IDENTITY_TOKEN_FILE": f"{folder}/{name}/token", "AWS_ROLE_ARN": roles["admin"]["RoleArn"]}}

    def working(ways):
        return [way for way, env in ways.items() if "hello" in cluster.run("weir", "get", "cards", env=env, check=False).stdout]

    with console(cluster, *site.options()) as process, contextlib.ExitStack() as stack:
        (her_browsers, hers), (his_browsers, his) = access_of("ann", process), access_of("bob", process)
        cluster.run("weirctl", "key", "create", "anns-other", env=hers["certificate"])
        readers = {way: stack.enter_context(Running(env, "weir", "get", "cards", "--follow")) for way, env in hers.items()}
        for reader in readers.values():
            reader.await_lines("hello")
        revoke, audit = section("docs/operating/single-sign-on.md", "When a person leaves")
        cluster.run("bash", "-ec", revoke.text)
        wait_for("her readers end", 30, lambda: all(reader.poll() is not None for reader in readers.values()))
        same((working(hers), working(his)), ([], list(his)), "the access that remains")
        for browser in her_browsers:
            for path in "streams/cards/records", "cluster":
                wait_for(f"the console refuses {path}", 30, lambda b=browser, p=path: b.raw("GET", f"/api/v1/{p}")[0] in (401, 403, 404))
        for browser in his_browsers:
            browser.until(lambda reply: reply["records"], "GET /streams/:stream/records", stream="cards")
            browser("GET /cluster")
        wait_for("the audit log has her changes", 20, lambda: "user/anns-other" in cluster.run("bash", "-ec", audit.text).stdout)


def main():
    cases = (groups_choose_the_role, a_code_serves_only_its_own_sign_in, groups_may_be_only_in_user_info, the_audit_log_has_refused_people,
             clients_of_every_kind, a_session_lasts_as_long_as_its_role_allows,
             the_longest_idle_person_makes_room, an_outage_ends_no_session, wrong_settings_are_named, a_person_leaves)
    arguments = arguments_of(__doc__, "--only", main=cases[:2])
    with_boto3()
    with console_cluster(arguments.bin, controllers=1) as cluster, Provider(pathlib.Path(cluster.dir)) as provider:
        site = Site(cluster, provider)
        return run_all([(case.__name__, functools.partial(case, site)) for case in cases], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
