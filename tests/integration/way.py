"""The way to a store on loopback, on which requests fail, dawdle, are garbled, or arrive when their sender has long given them up."""
import calendar
import http.client
import http.server
import random
import threading
import time


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def pass_on(self):
        way, size = self.server, int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        if self.command == "PUT" and body and way.garbles(self.path):
            body, way.garbles = b"!" + body[1:], lambda path: False
            way.garbled += 1
        request = self.command, self.path, body, dict(self.headers)
        way.seen.append((self.command, size))
        is_late = len(body) == size and random.random() < way.late
        if is_late:
            way.held.append(request)
        if is_late or way.gone or len(body) < size:
            self.close_connection = True
            return
        time.sleep(way.delay)
        if abs(calendar.timegm(time.strptime(self.headers["x-amz-date"], "%Y%m%dT%H%M%SZ")) - time.time()) > 900:  # as S3 does
            status, tag, answer = 403, "", b"<Error><Code>RequestTimeTooSkewed</Code></Error>"
        else:
            status, tag, answer = (503, "", b"") if way.refuses(self.command, self.path) else way.ask(request)
        self.send_response(status)
        self.send_header("ETag", tag)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_PUT = do_POST = do_GET = do_DELETE = pass_on

    def log_message(self, *_):
        pass


class Way(http.server.ThreadingHTTPServer):
    """with Way(store's port) as way: its own is way.port."""
    request_queue_size = 128

    def __init__(self, to):
        super().__init__(("127.0.0.1", 0), Handler)
        self.to, self.port = to, self.server_address[1]
        self.gone, self.delay, self.refuses = False, 0, lambda method, path: False
        self.garbles, self.garbled = lambda path: False, 0  # the first byte of one body is changed
        self.late = 0  # this share of the requests is held back without an answer
        self.held, self.seen = [], []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def ask(self, request):
        connection = http.client.HTTPConnection("127.0.0.1", self.to, timeout=60)
        try:
            connection.request(*request)
            answer = connection.getresponse()
            return answer.status, answer.getheader("ETag", ""), answer.read()
        finally:
            connection.close()

    def let_late_ones_arrive(self):
        """The oldest last. Returns how many of them the store has taken."""
        self.late = 0
        return sum(self.ask(request)[0] == 200 for request in self.held[::-1])

    def handle_error(self, *_):
        pass  # senders are killed

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
