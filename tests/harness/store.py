"""A mock S3 store for small objects. It checks no signature; tests/integration runs real stores."""
import threading
import urllib.parse
from xml.sax.saxutils import escape


class Store:
    """Subscriber(store.respond) serves it, with path-style addresses."""

    def __init__(self):
        self.objects = {}  # by "BUCKET/KEY", in the order of their first upload
        self.lock = threading.Lock()

    def named_bodies(self, bucket):
        with self.lock:
            return {name: body for name, body in self.objects.items() if name.startswith(bucket + "/")}

    def bodies(self, bucket):
        return list(self.named_bodies(bucket).values())

    def listing(self, bucket, query):
        prefix, entries = query.get("prefix", ""), {}
        start = f"{bucket}/{prefix}"
        for name, body in sorted(item for item in self.objects.copy().items() if item[0].startswith(start)):
            key = name.partition("/")[2]
            if "delimiter" in query and (end := key.find(query["delimiter"], len(prefix)) + 1):
                entries[key[:end]] = f"<CommonPrefixes><Prefix>{escape(key[:end])}</Prefix></CommonPrefixes>"
            else:
                entries[key] = f"<Contents><Key>{escape(key)}</Key><Size>{len(body)}</Size></Contents>"
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(entries.values())}</ListBucketResult>".encode()

    def respond(self, request):
        url = urllib.parse.urlsplit(request.path)
        name, query = urllib.parse.unquote(url.path[1:]), dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        with self.lock:
            if "list-type" in query:
                return 200, self.listing(name.rstrip("/"), query)
            if "uploads" in query:
                return (200, b"<ListMultipartUploadsResult/>") if request.method == "GET" else 501
            if request.method == "PUT":
                self.objects[name] = request.body
                return 200
            if request.method == "DELETE":
                self.objects.pop(name, None)
                return 204
            if name not in self.objects:
                return 404, b"<Error><Code>NoSuchKey</Code></Error>"
            if "Range" not in request.headers:
                return 200, self.objects[name]
            first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
            return (206, self.objects[name][first:last + 1]) if first < len(self.objects[name]) else 416
