#!/usr/bin/env python3
"""A record processor in plain Python: prints the records of a shard, each with its key.

usage: weir consume-exec APP STREAM -- python3 client/examples/processor.py

Weir starts one for each shard. They speak the MultiLangDaemon protocol, a JSON object a line: what arrives on standard input is
answered on standard output when it is done. So records are printed on standard error here."""
import base64
import json
import sys


def answer(message: dict) -> None:
    print(json.dumps(message), flush=True)


def checkpoint() -> None:
    """All that was delivered is done: whoever takes the shard over continues after it."""
    answer({"action": "checkpoint", "sequenceNumber": None})
    error = json.loads(sys.stdin.readline()).get("error")
    if error:
        sys.exit(f"checkpoint: {error}")  # the shard starts again at its last checkpoint


for line in sys.stdin:
    message = json.loads(line)
    action = message["action"]
    if action == "processRecords":
        for record in message["records"]:
            text = base64.b64decode(record["data"]).decode(errors="replace")
            print(f"{record['partitionKey']}: {text}", file=sys.stderr)
    if action in ("processRecords", "shardEnded", "shutdownRequested"):
        checkpoint()
    answer({"action": "status", "responseFor": action})
