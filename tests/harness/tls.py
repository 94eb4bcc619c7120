"""A mock HTTPS server, and its certificate."""
import ssl
import subprocess

from .subscriber import Subscriber


class TlsServer(Subscriber):
    def __init__(self, certificate, respond=lambda _: (200, {})):
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(certificate, certificate.with_suffix(".key"))
        super().__init__(respond)

    def get_request(self):
        connection, address = super().get_request()
        return self.context.wrap_socket(connection, server_side=True), address


def new_certificate(folder, names="IP:127.0.0.1"):
    """It is its own CA."""
    path = folder / "ca.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", path.with_suffix(".key"), "-out", path,
                    "-subj", f"/CN={folder.name}", "-addext", f"subjectAltName={names}"], check=True, capture_output=True)
    subprocess.run(["openssl", "rehash", folder], check=True)
    return path
