"""A mock HTTP server on loopback: a topic's subscriber, a delivery's endpoint or a function."""
from __future__ import annotations

import http.server
import json
import threading
from dataclasses import dataclass

from .base import expect, wait_until


@dataclass
class Request:
    sender: str  # its IP address
    port: int
    method: str
    path: str
    headers: object
    body: bytes
    status: int | None = None  # of the response

    def json(self):
        return json.loads(self.body)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        size = int(self.headers.get("Content-Length", 0))
        request = Request(*self.client_address[:2], self.command, self.path, self.headers, self.rfile.read(size))
        if len(request.body) < size:
            raise ConnectionResetError
        response = self.server.respond(request)
        request.status, body, *headers = response if isinstance(response, tuple) else (response, b"")
        self.server.requests.append(request)
        if request.status is None:
            raise ConnectionResetError
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response_only(request.status)
        for name, value in dict(*headers).items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_DELETE = do_POST

    def handle(self):
        try:
            super().handle()
        except ConnectionError:
            pass  # senders are killed


class Subscriber(http.server.ThreadingHTTPServer):
    """respond(request) returns a status, (status, bytes or JSON value[, headers]), or None to close the connection. It may be replaced."""
    request_queue_size = 128

    def __init__(self, respond=lambda request: 204, host="127.0.0.1"):
        super().__init__((host, 0), Handler)
        self.respond, self.requests, self.taken = respond, [], 0
        self.url = f"http://{host}:{self.server_port}/hook"
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def accepted(self):
        return [request for request in self.requests if request.status in range(200, 300)]

    def next(self, kind):
        """Waits for the next request, an SNS message of this Type, and returns its members and "headers"."""
        wait_until(lambda: len(self.requests) > self.taken, 30, f"no {kind} arrives")
        request = self.requests[self.taken]
        self.taken += 1
        expect(request.json()["Type"] == kind, f"{request.body} instead of a {kind}")
        return {**request.json(), "headers": request.headers}

    def subscribe(self, sns, topic_arn, **attributes):
        """Subscribes and confirms. Returns the subscription's ARN."""
        self.taken = len(self.requests)
        sns.subscribe(TopicArn=topic_arn, Protocol="http", Endpoint=self.url, Attributes=attributes)
        return sns.confirm_subscription(TopicArn=topic_arn, Token=self.next("SubscriptionConfirmation")["Token"])["SubscriptionArn"]
