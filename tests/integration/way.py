"""The way to a store on loopback, on which requests fail, dawdle, are garbled or repeated, or arrive when their sender has long given them up."""
import calendar
import collections
import http.client
import http.server
import random
import threading
import time

Exchange = collections.namedtuple("Exchange", "method path status sent received")  # the last two are the sizes of the bodies
PASSED_BACK = ("ETag", "Content-Range", "Last-Modified")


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
        is_late = len(body) == size and (way.holds(self.command, self.path) or random.random() < way.late)
        is_repeated = len(body) == size and self.command in ("PUT", "DELETE") and random.random() < way.repeated
        if is_late or is_repeated:
            way.held.append(request)
        if is_late or way.gone or len(body) < size:
            self.close_connection = True
            return
        time.sleep(way.delay)
        if abs(calendar.timegm(time.strptime(self.headers["x-amz-date"], "%Y%m%dT%H%M%SZ")) - time.time()) > 900:  # as S3 does
            status, headers, answer = 403, {}, b"<Error><Code>RequestTimeTooSkewed</Code></Error>"
        elif status := way.rejects(self.command, self.path, self.client_address[1]):
            headers, answer = {"Retry-After": "1"} if status == 429 else {}, b"<Error><Code>Rejected</Code></Error>"
        else:
            status, headers, answer = (503, {}, b"") if way.refuses(self.command, self.path) else way.ask(request)
        way.answered.append(Exchange(self.command, self.path, status, size, len(answer)))
        self.send_response(status)
        for name, value in {"Content-Length": str(len(answer)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer)

    do_PUT = do_POST = do_GET = do_HEAD = do_DELETE = pass_on

    def log_message(self, *_):
        pass


class Way(http.server.ThreadingHTTPServer):
    """with Way(store's port) as way: its own is way.port."""
    request_queue_size = 128

    def __init__(self, to):
        super().__init__(("127.0.0.1", 0), Handler)
        self.to, self.port = to, self.server_address[1]
        self.gone, self.delay, self.refuses = False, 0, lambda method, path: False
        self.rejects = lambda method, path, port: None  # or a status; the port is the sender's
        self.garbles, self.garbled = lambda path: False, 0  # the first byte of one body is changed
        self.late = 0  # this share of the requests is held back without an answer
        self.holds = lambda method, path: False  # and so are these
        self.repeated = 0  # this share of the PUTs and DELETEs is answered, and arrives once more with the late ones
        self.held, self.seen, self.answered = [], [], []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def ask(self, request):
        connection = http.client.HTTPConnection("127.0.0.1", self.to, timeout=60)
        try:
            connection.request(*request)
            answer = connection.getresponse()
            names = (*PASSED_BACK, "Content-Length") if request[0] == "HEAD" else PASSED_BACK
            return answer.status, {name: answer.getheader(name) for name in names if answer.getheader(name)}, answer.read()
        finally:
            connection.close()

    def let_late_ones_arrive(self):
        """The oldest last. Returns how many of them the store has taken."""
        self.late = self.repeated = 0
        held, self.held = self.held, []
        return sum(self.ask(request)[0] in (200, 204) for request in held[::-1])

    def handle_error(self, *_):
        pass  # senders are killed

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
