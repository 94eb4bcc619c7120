"""A mock outbound HTTP proxy. It alone knows the names below .example, which all lead to this machine."""
import base64
import contextlib
import http.client
import http.server
import select
import socket
import threading
import urllib.parse

USER, PASSWORD = "worker", "proxy/secret"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def admits(self, host):
        self.server.seen.append((self.command, host))
        is_known = self.headers["Proxy-Authorization"] == "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        if not is_known or host in self.server.denied or not host.endswith(".example"):
            self.send_error(403 if is_known else 407)
            return False
        return True

    def do_CONNECT(self):
        host, _, port = self.path.rpartition(":")
        if self.admits(host):
            self.close_connection = True
            with socket.create_connection(("127.0.0.1", port)) as server:
                self.wfile.write(b"HTTP/1.1 200 Connected\r\n\r\n")
                other = {server: self.connection, self.connection: server}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                    other[ready].sendall(data)

    def do_POST(self):
        url, body = urllib.parse.urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.admits(url.hostname):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", url.port)) as server:
                headers = {name: value for name, value in self.headers.items() if not name.startswith("Proxy-")}
                server.request(self.command, self.path.partition(url.netloc)[2], body, headers)
                response = server.getresponse()
                self.send_response_only(response.status)
                for header in response.getheaders():
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(response.read())

    do_GET = do_PUT = do_DELETE = do_POST

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, *_):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    """`seen` has the method and host of each request. Hosts in `denied` get 403."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.seen, self.denied = [], set()
        self.url = f"http://{USER}:{urllib.parse.quote(PASSWORD, safe='')}@127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
