#!/usr/bin/env python3
"""Holds api.def and errors.def against botocore's model of Kinesis: every operation, shape, member, constraint and rate.

usage: tests/unit/lib/aws/model_test.py [--newest | service-2.json.gz]

Without an argument it takes the pinned botocore of build/venv, whichever Python runs it. --newest downloads today's botocore. An
operation that is new in the model is a difference."""
import glob
import gzip
import json
import os
import re
import subprocess
import sys
import tempfile
import zipfile

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../..")
AWS = os.path.join(ROOT, "lib", "aws")
sys.path.insert(0, os.path.join(ROOT, "scripts"))
from kinesis_api import read_api, statements  # noqa: E402

# What api.def has otherwise, and why.
LOOSER = {("SubscribeToShardEvent", "ContinuationSequenceNumber"),  # absent at the end of a shard
          ("StopStreamEncryptionInput", "KeyId")}  # empty: Terraform
OURS = {"Nothing", "KeyIdOrNone"}
VENV = os.path.join(ROOT, "build", "venv")
MODEL = "botocore/data/kinesis/2013-12-02/service-2.json.gz"


def pinned():
    found = glob.glob(os.path.join(VENV, "lib", "python*", "site-packages", MODEL))
    if not found:
        sys.exit("botocore is not installed in build/venv: run scripts/setup --tests")
    return read(found[0])


def newest():
    with tempfile.TemporaryDirectory() as folder:
        python = os.path.join(VENV, "bin", "python")  # Debian's own has no pip
        subprocess.run([python if os.path.exists(python) else sys.executable, "-m", "pip", "download", "--quiet", "--no-deps",
                        "--dest", folder, "botocore"], check=True, timeout=600)
        with zipfile.ZipFile(glob.glob(os.path.join(folder, "*.whl"))[0]) as wheel:
            return json.loads(gzip.decompress(wheel.read(MODEL)))


def read(path):
    with (gzip.open if path.endswith(".gz") else open)(path) as f:
        return json.load(f)


def read_model():
    if len(sys.argv) == 1:
        return pinned()
    return newest() if sys.argv[1] == "--newest" else read(sys.argv[1])


def plain(value):
    """A pattern without the anchors that the model has around some: all of the text must match anyway."""
    found = re.fullmatch(r"\^\((.*)\)\$", value) if isinstance(value, str) else None
    return found.group(1) if found else value


def rate_of(operation):
    """(calls a second, whose) as the model's prose has it; None: it names none, or one by shard."""
    words = {"one": 1, "five": 5}
    text = re.sub(r"<[^>]+>", "", operation.get("documentation", ""))
    found = re.search(r"limit of (\w+) transactions? per second (?:\(TPS\) )?(?:per|for each) "
                      r"(account|Amazon Web Services account|stream|data stream)\b(?! per)", text)
    if not found:
        return None
    number, whose = found.groups()
    return words.get(number) or int(number), "STREAM" if "stream" in whose else "ACCOUNT"


def compare_shape(name, ours, theirs):
    for key in ("type", "min", "max", "pattern", "enum"):
        if plain(ours.get(key)) != plain(theirs.get(key)):
            yield "%s.%s: %r, the model has %r" % (name, key, ours.get(key), theirs.get(key))
    if ours["type"] == "list" and ours["member"] != theirs["member"]["shape"]:
        yield "%s: a list of %s, the model has %s" % (name, ours["member"], theirs["member"]["shape"])
    if ours["type"] == "map" and (ours["key"], ours["value"]) != (theirs["key"]["shape"], theirs["value"]["shape"]):
        yield "%s: another map" % name
    if ours["type"] == "structure":
        required = theirs.get("required", [])
        for member in sorted(set(ours["members"]) | set(theirs["members"])):
            mine = ours["members"].get(member)
            other = theirs["members"].get(member)
            want = other and (other["shape"], member in required)
            if mine != want and (name, member) not in LOOSER:
                yield "%s.%s: %r, the model has %r" % (name, member, mine, want)


def used(shapes, name, seen):
    if name not in seen:
        seen.add(name)
        shape = shapes[name]
        below = [m["shape"] for m in shape.get("members", {}).values()]
        below += [shape[k]["shape"] for k in ("member", "key", "value") if k in shape]
        for one in below:
            used(shapes, one, seen)
    return seen


def findings(model):
    shapes, operations = read_api()
    theirs, needed, exceptions = model["shapes"], set(), set()
    for name, op in model["operations"].items():
        mine = operations.pop(name, None)
        if not mine:
            yield "no operation " + name
            continue
        rate = rate_of(op)
        if rate and rate != (mine["rate"], mine["per"]):
            yield "%s: %d a second by %s, the model says %d by %s" % (name, mine["rate"], mine["per"], *rate)
        output = op.get("output", {}).get("shape", "Nothing")
        if mine["answer"] == "EVENTS":
            output = "SubscribeToShardEvent"
        if (mine["input"], mine["output"]) != (op["input"]["shape"], output):
            yield "%s: %s -> %s" % (name, mine["input"], mine["output"])
        if (mine["answer"] == "EMPTY") != (output == "Nothing"):
            yield "%s: the answer is %s" % (name, mine["answer"])
        if mine["handler"] != re.sub(r"(?<!^)([A-Z])", r"_\1", name).lower():
            yield "%s: the handler is %s" % (name, mine["handler"])
        used(theirs, op["input"]["shape"], needed)
        if output != "Nothing":
            used(theirs, output, needed)
        exceptions |= {e["shape"] for e in op.get("errors", [])}
    yield from ("no such operation: " + name for name in operations)
    for name in sorted(needed):
        if name in shapes:
            yield from compare_shape(name, shapes[name], theirs[name])
        else:
            yield "no shape " + name
    yield from ("no such shape: " + n for n in sorted(set(shapes) - needed - OURS))
    with open(os.path.join(AWS, "errors.def")) as f:
        known = {a[1].strip('"') for _, a in statements(f.read()) if len(a) == 3 and a[1].startswith('"')}
    yield from ("no exception " + n for n in sorted(exceptions - known))


def main():
    found = list(findings(read_model()))
    for line in found:
        print(line)
    print("%d differences" % len(found))
    sys.exit(1 if found else 0)


main()
