"""A small OpenID Connect provider on loopback: discovery, keys and tokens. It has no sign-in page."""
import base64
import hashlib
import json
import pathlib
import ssl
import subprocess
import time

from .clients import ACCOUNT, unique
from .tls import TlsServer, new_certificate

AUDIENCE = "weir"
DISCOVERY = "/.well-known/openid-configuration"
CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}  # with the bytes of a coordinate


def encoded(data):
    """Bytes or a JSON value, in Base64 for URLs."""
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=").decode()


def openssl(*arguments, stdin=b""):
    return subprocess.run(["openssl", *map(str, arguments)], input=stdin, check=True, capture_output=True).stdout


class Key:
    """`public` is its JSON Web Key."""

    def __init__(self, folder, algorithm="ES256", bits=2048):
        self.algorithm, self.id = algorithm, unique("key")
        self.path = pathlib.Path(folder, f"{self.id}.pem")
        if algorithm in CURVES:
            curve, size = CURVES[algorithm]
            openssl("genpkey", "-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-out", self.path)
            point = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")[-2 * size:]
            members = {"kty": "EC", "crv": curve, "x": encoded(point[:size]), "y": encoded(point[size:])}
        else:
            openssl("genrsa", "-out", self.path, bits)
            modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().partition("=")[2]
            members = {"kty": "RSA", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
        self.public = {"kid": self.id, "use": "sig", "alg": algorithm, **members}

    def sign(self, claims, **header):
        text = f"{encoded({'alg': self.algorithm, 'kid': self.id, **header})}.{encoded(claims)}"
        signature = openssl("dgst", f"-sha{self.algorithm[2:]}", "-sign", self.path, stdin=text.encode())
        if self.algorithm in CURVES:  # from a sequence of two integers in DER to the two side by side
            pair = signature[3 if signature[1] == 0x81 else 2:]
            numbers = pair[2:2 + pair[1]], pair[4 + pair[1]:]
            signature = b"".join(int.from_bytes(number).to_bytes(CURVES[self.algorithm][1]) for number in numbers)
        return f"{text}.{encoded(signature)}"


class Provider(TlsServer):
    """with Provider(folder) as provider: provider.register(cluster); provider.token(sub="ann")

    It publishes `keys`, and signs with the last. Any path below `origin` is an issuer with these keys. While `outage` is an HTTP status, that
    is its response."""

    def __init__(self, folder, algorithm="ES256"):
        self.folder = pathlib.Path(folder, unique("provider"))
        self.folder.mkdir()
        self.ca = new_certificate(self.folder)
        self.thumbprint = hashlib.sha1(ssl.PEM_cert_to_DER_cert(self.ca.read_text())).hexdigest()
        self.keys, self.outage = [Key(self.folder, algorithm)], None
        super().__init__(self.ca, self.answer)
        self.origin = f"https://127.0.0.1:{self.server_port}"
        self.url = f"{self.origin}/realms/{self.folder.name}"
        self.name = self.url.removeprefix("https://")
        self.arn = f"arn:aws:iam::{ACCOUNT}:oidc-provider/{self.name}"

    def as_github(self):
        """Takes the name of GitHub's issuer. Register it with --keys, so that the cluster fetches nothing."""
        self.name = "token.actions.githubusercontent.com"
        self.url, self.arn = f"https://{self.name}", f"arn:aws:iam::{ACCOUNT}:oidc-provider/{self.name}"
        return self

    def answer(self, request):
        if self.outage:
            return self.outage
        if request.path.endswith(DISCOVERY):
            return 200, {"issuer": self.origin + request.path.removesuffix(DISCOVERY), "jwks_uri": f"{self.origin}/keys"}
        return (200, self.key_set()) if request.path == "/keys" else 404

    def key_set(self):
        return {"keys": [key.public for key in self.keys]}

    def key_file(self):
        path = self.folder / "jwks.json"
        path.write_text(json.dumps(self.key_set()))
        return str(path)

    def claims(self, **claims):
        """A claim that is None is left out."""
        now = int(time.time())
        usual = {"iss": self.url, "sub": "ann", "aud": AUDIENCE, "iat": now, "exp": now + 3600}
        return {name: value for name, value in (usual | claims).items() if value is not None}

    def token(self, **claims):
        return self.keys[-1].sign(self.claims(**claims))

    def register(self, cluster, *options):
        cluster.run("weirctl", "iam", "provider", "create", self.url, "--audience", AUDIENCE, *(options or ("--provider-ca", str(self.ca))))

    def trust(self, condition=None, action="sts:AssumeRoleWithWebIdentity"):
        """A trust policy. `condition` names claims without the provider: {"StringEquals": {"sub": "ann"}}."""
        statement = {"Effect": "Allow", "Action": action, "Principal": {"Federated": self.arn}}
        if condition:
            statement["Condition"] = {test: {f"{self.name}:{claim}": value for claim, value in keys.items()} for test, keys in condition.items()}
        return json.dumps({"Version": "2012-10-17", "Statement": [statement]})
