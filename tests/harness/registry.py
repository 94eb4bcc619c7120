"""A stand-in for a schema registry, with Confluent's API and AWS Glue's, and just enough of Avro's encoding for records written by hand.

    with Registry() as registry:
        registry.define(cluster)                                  # the target `schemas`
        header = registry.add(avro_record("Order", id="long", note="string"))
        data = header + avro(7, "seven")
"""
import json
import os
import re
import struct
import urllib.parse
import uuid

from .subscriber import Subscriber


def avro(*values):
    """One after another, as in a record. An int is also a union's branch, an enum's symbol or an array's count; a float is a double."""
    data = b""
    for value in values:
        if isinstance(value, bool):
            data += bytes([value])
        elif isinstance(value, int):
            rest = value << 1 ^ value >> 63
            while rest > 0x7f:
                data, rest = data + bytes([rest & 0x7f | 0x80]), rest >> 7
            data += bytes([rest])
        elif isinstance(value, float):
            data += struct.pack("<d", value)
        else:
            text = value.encode() if isinstance(value, str) else value
            data += avro(len(text)) + text
    return data


def avro_record(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def confluent_header(number):
    return struct.pack(">bI", 0, number)


def guid_header(header):
    """The value of __value_schema_id or __key_schema_id for the schema whose records have this prefix."""
    return b"\1" + bytes(12) + header[1:]


class Registry:
    """While `outage` is a response for a Subscriber, such as 503, every request gets it. With `authorization`, requests need that header.
    `server` makes the Subscriber from its function."""

    def __init__(self, authorization=None, server=Subscriber):
        self.authorization, self.outage = authorization, None
        self.schemas, self.subjects, self.versions = [], {}, {}
        self.server = server(self.respond)
        self.url, self.requests = self.server.url.removesuffix("/hook"), self.server.requests

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.__exit__()

    def define(self, cluster, name="schemas", *options, secret=None, verb="create"):
        """With the options "--region", REGION it is Glue's registry."""
        env = {**cluster.env, "AWS_ACCESS_KEY_ID": "glue", "AWS_SECRET_ACCESS_KEY": "glue-secret", "AWS_SESSION_TOKEN": ""}
        cluster.run("weirctl", "delivery", "target", verb, name, "--registry", self.url, *options,
                    env=env | ({"WEIR_ENDPOINT_KEY": secret} if secret else {}))

    def add(self, schema, kind="AVRO", subject=None, references=None):
        """Returns the header of its records. `references` maps names to subjects. Protobuf's records also need their message's index."""
        entry = {"schema": schema if isinstance(schema, str) else json.dumps(schema), **({} if kind == "AVRO" else {"schemaType": kind})}
        if references:
            entry["references"] = [{"name": name, "subject": to, "version": len(self.subjects[to])} for name, to in references.items()]
        self.schemas.append(entry)
        self.subjects.setdefault(subject, []).append(entry)
        return confluent_header(len(self.schemas))

    def add_to_glue(self, schema, kind="AVRO", is_compressed=False):
        """Returns the header of its records."""
        version = uuid.UUID(bytes=os.urandom(16), version=4)
        self.versions[str(version)] = {"SchemaVersionId": str(version), "DataFormat": kind, "Status": "AVAILABLE",
                                       "SchemaDefinition": schema if isinstance(schema, str) else json.dumps(schema)}
        return bytes([3, 5 * is_compressed]) + version.bytes

    def respond(self, request):
        if self.outage is not None:
            return self.outage
        if "X-Amz-Target" in request.headers:
            return self.respond_as_glue(request)
        if self.authorization not in (None, request.headers["Authorization"]):
            return 401, {"error_code": 401, "message": "Unauthorized"}
        if found := re.fullmatch(r"/schemas/ids/(\d+)", request.path):
            entries, number, code = self.schemas, int(found[1]), 40403
        elif found := re.fullmatch(r"/schemas/guids/([-0-9a-f]{36})", request.path):
            entries, number, code = self.schemas, uuid.UUID(found[1]).int, 40403
        elif found := re.fullmatch(r"/subjects/([^/]+)/versions/(\d+)(\?.*)?", request.path):
            entries, number, code = self.subjects.get(urllib.parse.unquote(found[1]), []), int(found[2]), 40402
        else:
            return 404, {"error_code": 404, "message": "HTTP 404 Not Found"}
        return (200, entries[number - 1]) if 1 <= number <= len(entries) else (404, {"error_code": code, "message": "Not found"})

    def respond_as_glue(self, request):
        """Every definition that a serializer asks about is registered."""
        call, body = request.headers["X-Amz-Target"].removeprefix("AWSGlue."), request.json()
        if not re.match(r"AWS4-HMAC-SHA256 Credential=glue/\d+/[^/]+/glue/aws4_request", request.headers["Authorization"] or ""):
            return 400, {"__type": "UnrecognizedClientException", "message": "The security token included in the request is invalid."}
        if call == "GetSchemaByDefinition":
            text = body["SchemaDefinition"]
            header = self.add_to_glue(text, "PROTOBUF" if not text.startswith("{") else "JSON" if "properties" in json.loads(text) else "AVRO")
            body["SchemaVersionId"] = str(uuid.UUID(bytes=header[2:]))
        if body.get("SchemaVersionId") in self.versions:
            return 200, self.versions[body["SchemaVersionId"]]
        return 400, {"__type": "EntityNotFoundException", "Message": "Schema version is not found."}
