"""Debian's Glewlwyd as an OpenID Connect provider of a test's own, on https://localhost with a private certificate."""
import contextlib
import http.cookiejar
import json
import pathlib
import shutil
import socket
import sqlite3
import ssl
import subprocess
import tempfile
import urllib.request

from cluster import need_program, wait_until

SCHEMA = pathlib.Path("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3")
PAGES = pathlib.Path("/usr/share/glewlwyd")
PASSWORD = "password"  # the schema's for its administrator, and ours for everybody
CONFIG = """port = {port}
bind_address = "127.0.0.1"
external_url = "{url}"
login_url = "login.html"
api_prefix = "api"
static_files_path = "{home}/webapp/"
static_files_mime_types = ({{extension = ".html"; mime_type = "text/html"}}, {{extension = ".css"; mime_type = "text/css"}},
                           {{extension = ".js"; mime_type = "text/javascript"}}, {{extension = ".json"; mime_type = "application/json"}})
log_mode = "console"
log_level = "INFO"
cookie_secure = 1
admin_scope = "g_admin"
profile_scope = "g_profile"
user_module_path = "/usr/lib/glewlwyd/user"
user_middleware_module_path = "{home}/no-modules"
client_module_path = "/usr/lib/glewlwyd/client"
user_auth_scheme_module_path = "/usr/lib/glewlwyd/scheme"
plugin_module_path = "/usr/lib/glewlwyd/plugin"
use_secure_connection = true
secure_connection_key_file = "{home}/tls.key"
secure_connection_pem_file = "{home}/tls.crt"
hash_algorithm = "SHA512"
database = {{type = "sqlite3"; path = "{home}/database"}}
"""


def openssl(*arguments, stdin=None):
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True, text=True, input=stdin).stdout


class Glewlwyd:
    """with Glewlwyd() as provider: it has `issuer` and `ca_file`, requires PKCE, and puts `email` and `groups` into ID tokens."""

    def __enter__(self):
        program = need_program("glewlwyd")
        with contextlib.ExitStack() as stack:
            self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="weir-glewlwyd-")))
            with socket.create_server(("127.0.0.1", 0)) as free:
                port = free.getsockname()[1]
            self.url = f"https://localhost:{port}"
            self.issuer, self.ca_file = f"{self.url}/api/oidc", str(self.home / "tls.crt")
            self.write_files(port)
            log = stack.enter_context((self.home / "log").open("wb"))
            process = stack.enter_context(subprocess.Popen([program, f"--config-file={self.home}/config"], stdout=log, stderr=log))
            stack.callback(process.kill)
            self.opener = urllib.request.build_opener(
                urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()),
                urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca_file)))
            wait_until(self.sign_in_administrator, 30, lambda: f"Glewlwyd does not start: {(self.home / 'log').read_text()[-1500:]}")
            self.add_plugin()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def write_files(self, port):
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost",
                "-keyout", self.home / "tls.key", "-out", self.ca_file)
        # It serves no file through a symbolic link, and Debian's config.json is one to a directory.
        shutil.copytree(PAGES / "webapp", self.home / "webapp", ignore=shutil.ignore_patterns("config.json"))
        shutil.copy(PAGES / "templates" / "config.json", self.home / "webapp")
        (self.home / "no-modules").mkdir()
        (self.home / "config").write_text(CONFIG.format(port=port, url=self.url, home=self.home))
        groups = '"groups":{"multiple":true,"read":true,"write":true},'
        with contextlib.closing(sqlite3.connect(self.home / "database")) as database:
            database.executescript("BEGIN;" + SCHEMA.read_text().replace('"picture":{', groups + '"picture":{') + "COMMIT;")

    def post(self, path, body):
        request = urllib.request.Request(f"{self.url}/api/{path}/", json.dumps(body).encode(), {"Content-Type": "application/json"})
        self.opener.open(request, timeout=60).close()

    def sign_in_administrator(self):
        with contextlib.suppress(OSError):
            self.post("auth", {"username": "admin", "password": PASSWORD})
            return True

    def add_plugin(self):
        key = openssl("genrsa", "2048")
        self.post("scope", {"name": "email", "display_name": "Email", "password_required": True, "password_max_age": 0, "scheme": {}})
        self.post("mod/plugin", {"module": "oidc", "name": "oidc", "display_name": "OIDC", "parameters": {
            "iss": self.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "key": key, "cert": openssl("pkey", "-pubout", stdin=key),
            "jwks-show": True, "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600,
            "auth-type-code-enabled": True, "pkce-allowed": True, "pkce-required": True, "allowed-scope": ["openid", "email"],
            "secret-type": "public", "email-claim": "mandatory",
            "claims": [{"name": "groups", "user-property": "groups", "type": "string", "mandatory": True}]}})

    def add_client(self, client_id, secret, redirect_uri):
        self.post("client", {"client_id": client_id, "name": "Weir", "confidential": True, "client_secret": secret, "enabled": True, "scope": [],
                             "redirect_uri": [redirect_uri], "authorization_type": ["code"],
                             "token_endpoint_auth_method": ["client_secret_basic"]})

    def add_person(self, name, groups):
        self.post("user", {"username": name, "name": name, "email": f"{name}@example.org", "password": PASSWORD, "enabled": True,
                           "scope": ["openid", "email"], "groups": groups})
