#!/usr/bin/env python3
"""What the compiler cannot see: sizes, layers, subjects, circles between folders, functions that nothing calls, banned words.

usage: scripts/tidy.py [FILE...]     all tracked and new files when none is named

Prints one line for each finding and exits with 1 if there is any."""
import glob
import os
import re
import subprocess
import sys
from collections.abc import Iterator

InFile = Iterator[tuple[int, str]]  # findings: line, sentence
InTree = Iterator[tuple[str, int, str]]  # path, line, sentence

FILE_LINES_MAX, FUNCTION_LINES_MAX, COLUMNS_MAX = 600, 70, 100

# The folders at the top of the tree, apart from hidden ones.
TOP = ("apps", "base", "broker", "client", "controller", "deploy", "docs", "lib", "proto", "scripts", "tests")
# A folder may include its own headers, those of base, and the public header of each folder named here.
# A/* stands for every folder directly in A.
LAYERS = {
    "base": "",
    "proto/wire": "",
    "proto/codec": "proto/wire",
    "proto/schema": "",
    "proto/rpc": "proto/wire",
    "proto/net": "proto/wire proto/rpc proto/schema",
    "proto/route": "proto/schema",
    "lib/aws": "lib/record",
    "lib/iam": "lib/aws",
    "lib/iam/rights": "lib/aws lib/iam proto/schema",
    "lib/access": "lib/iam lib/iam/rights proto/rpc proto/schema proto/wire",
    "lib/http": "proto/net",
    "lib/analytics": "lib/aws",
    "lib/archive": "proto/schema",
    "lib/archive_file": "lib/delivery/spec proto/schema",
    "lib/flow": "proto/schema",
    "lib/usage": "lib/record lib/record/file lib/team proto/schema",
    "lib/identity": "proto/schema",
    "lib/risk": "",
    "lib/setting": "lib/access lib/archive proto/schema",
    "lib/kafka_topic": "lib/archive proto/schema",
    "lib/team": "lib/iam/rights proto/schema",
    "lib/dynamodb": "",
    "lib/gzip": "",
    "lib/kafka_batch": "lib/gzip proto/wire",
    "lib/record": "lib/gzip proto/wire",
    "lib/record/file": "lib/gzip lib/record",
    "lib/serde": "lib/gzip lib/record",
    "lib/topics": "lib/aws proto/schema",
    "lib/delivery/name": "lib/record",
    "lib/delivery/spec": "lib/setting lib/delivery/name lib/record lib/record/file proto/wire",
    "lib/delivery/destination": "lib/aws lib/delivery/spec lib/record proto/schema",
    "lib/process": "lib/http proto/net proto/schema",
    "lib/objects": "lib/aws lib/delivery/spec",
    "lib/oidc": "lib/objects",
    "lib/delivery/filter": "lib/delivery/spec lib/record lib/topics",
    "lib/delivery/event": "lib/aws lib/record",
    "broker/replica": "",
    "broker/storage/disk": "",
    "broker/storage/crypt": "proto/wire proto/schema",
    "broker/storage/journal": "proto/wire broker/storage/disk broker/replica",
    "broker/storage/log": "proto/wire broker/storage/disk broker/storage/journal broker/replica",
    "broker/storage/disks": "lib/identity proto/schema broker/storage/disk broker/storage/log",
    "broker/stream/shard": "proto/route proto/wire lib/archive proto/codec broker/storage/crypt broker/storage/log broker/replica",
    "broker/stream/compaction": "lib/kafka_batch lib/kafka_topic proto/wire proto/codec",
    "broker/stream/api": "broker/stream/compaction lib/kafka_topic "
                         "lib/archive lib/kafka_batch lib/iam/rights proto/wire proto/codec proto/net proto/schema broker/storage/crypt broker/stream/history "
                         "proto/route broker/stream/quota broker/stream/route broker/stream/shard",
    "broker/stream/route": "broker/stream/shard proto/net proto/route proto/schema",
    "broker/stream/history": "lib/usage proto/schema",
    "broker/stream/quota": "lib/team proto/schema",
    "broker/queue/core": "proto/wire proto/schema",
    "broker/queue/catalog": "lib/iam lib/iam/rights proto/schema",
    "broker/queue/leader": "lib/access proto/* broker/stream/api broker/queue/catalog broker/storage/crypt broker/stream/history broker/storage/log "
                           "broker/queue/core broker/queue/router lib/team broker/stream/route broker/stream/shard",
    "broker/queue/relay": "proto/schema proto/wire broker/queue/catalog broker/queue/router",
    "broker/queue/router": "lib/aws proto/wire proto/net proto/route proto/schema broker/queue/catalog broker/queue/core broker/stream/history "
                           "broker/stream/route broker/stream/quota",
    "broker/gateway/keys": "lib/aws proto/schema",
    "broker/gateway": "lib/analytics lib/access lib/aws lib/http lib/iam lib/iam/rights proto/codec proto/net proto/route proto/schema proto/wire "
                      "broker/stream/api broker/queue/catalog broker/queue/router broker/stream/history broker/stream/shard broker/gateway/keys "
                      "broker/stream/route lib/delivery/spec",
    # The AWS services. None uses another.
    "broker/gateway/*": "lib/access lib/analytics lib/aws lib/topics lib/delivery/* lib/dynamodb lib/http lib/iam lib/iam/rights proto/* broker/stream/api "
                        "broker/queue/catalog broker/queue/router broker/gateway broker/stream/history broker/stream/shard broker/gateway/keys lib/gzip "
                        "lib/record broker/stream/quota",
    "broker/cluster/health": "",
    "broker/cluster/peers": "lib/risk proto/net proto/schema broker/stream/api broker/cluster/health proto/route broker/stream/shard broker/replica",
    "broker/cluster/controllers": "lib/iam/rights proto/net proto/schema broker/storage/crypt broker/cluster/health broker/gateway/keys "
                                  "broker/cluster/peers proto/route broker/queue/catalog broker/storage/disks broker/stream/shard",
    "broker/cluster/repair": "proto/net proto/schema broker/cluster/peers proto/route broker/stream/shard",
    "broker/server": "lib/usage lib/access lib/aws lib/http lib/iam/rights lib/process proto/net proto/schema broker/stream/api broker/cluster/controllers "
                     "broker/storage/crypt broker/cluster/health broker/gateway/keys broker/gateway broker/gateway/* broker/cluster/peers "
                     "lib/team broker/cluster/repair proto/route broker/stream/shard broker/replica broker/queue/catalog broker/storage/disks "
                     "broker/queue/router broker/stream/history broker/stream/quota broker/queue/leader broker/queue/relay broker/stream/route proto/wire "
                     "broker/kafka",
    "controller/core/election": "",
    "controller/core": "",
    "controller/core/coordinator": "proto/schema",
    "controller/core/lag": "",
    "controller/core/lease": "",
    "controller/core/balance": "controller/core/election",
    "controller/core/moves": "controller/core/election controller/core",
    "controller/core/scaling": "controller/core",
    "controller/core/site": "lib/archive proto/schema",
    "controller/raft": "proto/rpc proto/net proto/schema",
    "controller/state/secret": "lib/archive_file",
    "controller/state/db": "lib/access lib/team lib/usage lib/archive lib/dynamodb proto/schema",
    "controller/state": "lib/access controller/state/db controller/core/election controller/core/moves controller/core proto/schema",
    "controller/state/command": "lib/team lib/identity lib/flow lib/iam lib/access lib/archive lib/delivery/spec lib/dynamodb proto/wire proto/schema "
                                "lib/iam/rights controller/state/db controller/core/coordinator controller/core/lease controller/core/moves controller/core "
                                "controller/core/site controller/state lib/kafka_topic lib/setting lib/usage proto/route",
    "controller/state/watch": "proto/schema controller/state/db controller/core/moves",
    "controller/context": "lib/access lib/delivery/spec proto/net proto/schema controller/state/command controller/raft lib/iam lib/iam/rights proto/route "
                          "controller/state controller/state/db controller/core controller/core/scaling controller/state/watch lib/flow",
    "controller/active": "lib/archive_file "
                         "lib/identity lib/risk lib/access lib/delivery/spec lib/archive lib/iam lib/iam/rights lib/dynamodb proto/wire proto/net proto/schema "
                         "controller/core/balance controller/core/coordinator controller/core/site controller/state/command "
                         "controller/state/db lib/usage lib/analytics lib/team lib/oidc lib/kafka_topic proto/route "
                         "controller/context controller/core/election controller/core controller/core/lag controller/core/lease "
                         "controller/core/moves controller/state controller/core/scaling controller/state/secret lib/delivery/spec lib/flow",
    "controller/gateway/iam": "lib/oidc lib/access lib/aws lib/iam lib/iam/rights proto/rpc proto/schema",
    "controller/gateway/kms": "lib/access lib/aws lib/iam/rights controller/state controller/state/secret",
    "controller/gateway": "lib/oidc lib/access lib/aws lib/iam lib/iam/rights proto/net proto/schema controller/active controller/active/* controller/context "
                          "controller/gateway/iam controller/gateway/kms controller/state/db controller/state/secret lib/delivery/spec",
    "controller/rpc": "lib/setting lib/risk lib/team controller/core/coordinator lib/kafka_topic lib/topics controller/state/db "
                      "lib/access lib/iam lib/iam/rights lib/aws lib/delivery/spec lib/dynamodb lib/process proto/net proto/schema "
                      "controller/active controller/active/* "
                      "controller/gateway controller/raft controller/context controller/core controller/core/lease controller/state controller/state/secret",
    "controller/server": "lib/archive_file lib/process proto/rpc proto/net controller/raft controller/state/db controller/rpc controller/state/secret",
    "client/include/weir": "",
    "client/cluster": "proto/net proto/route proto/schema",
    "client/handle": "proto/wire proto/net client/cluster",
    "client/admin": "proto/wire proto/net proto/route proto/schema client/handle",
    "client/producer": "proto/wire proto/codec proto/route proto/schema client/handle",
    "client/reader": "proto/wire proto/codec proto/net proto/schema client/handle",
    "client/consumer": "proto/schema client/handle client/reader",
    "client/queue": "proto/net proto/route proto/schema client/cluster client/handle",
    "client/examples": "",
    "client/python/native": "",
    "lib/function": "lib/delivery/event lib/objects",
    "apps/status": "lib/archive lib/kafka_topic lib/risk client/admin lib/delivery/spec lib/flow proto/schema",
    "apps/worker": "client/admin lib/flow proto/schema client/handle lib/aws lib/delivery/spec lib/process",
    "apps/rejected": "client/admin client/handle lib/flow proto/schema proto/wire",
    "apps/registry": "client/admin lib/delivery/spec lib/record lib/serde proto/schema",
    "apps/topics/enqueue": "client/cluster proto/schema",
    "apps/topics/server": "apps/worker lib/access lib/objects client/consumer client/handle client/producer client/reader lib/delivery/spec lib/flow "
                          "lib/topics proto/schema",
}
# The subjects of the active controller, each a folder in ACTIVE. A subject may use what ACTIVE itself may use, and the public header of
# each subject before it.
ACTIVE = "controller/active"
SUBJECTS = ("cluster", "keys", "rights", "consumers", "queues", "archive", "site", "definitions", "teams", "streams", "health", "upgrade")
SUBJECT_FILES_MAX = 30
LAYERS |= {f"{ACTIVE}/{subject}": " ".join([LAYERS[ACTIVE], ACTIVE, *(f"{ACTIVE}/{earlier}" for earlier in SUBJECTS[:place])])
           for place, subject in enumerate(SUBJECTS)}
# Parts of several folders: any folder in them may use these, <weir/...> and others of the same part.
PARTS = {
    "broker/kafka": "lib/access lib/aws lib/iam lib/iam/rights lib/kafka_batch lib/kafka_topic lib/oidc proto/* broker/gateway "
                    "broker/gateway/keys broker/stream/*",
    "lib/sql": "lib/delivery/name lib/record lib/record/file lib/gzip lib/serde proto/wire",
    "apps/topics": "lib/access lib/aws lib/delivery/* lib/function lib/objects lib/topics",
    "apps/analytics": "lib/flow apps/worker lib/sql/* lib/delivery/name lib/delivery/spec lib/analytics lib/aws lib/http lib/process client/reader "
                      "lib/kafka_batch "
                      "client/admin client/producer lib/record apps/registry apps/rejected proto/schema",
    "apps/archivist": "controller/state/secret lib/archive_file "
                      "apps/worker lib/objects client/admin client/cluster client/handle lib/archive lib/delivery/spec lib/process proto/*",
    "apps/delivery": "apps/worker lib/access lib/flow apps/topics/server lib/aws lib/topics lib/delivery/* lib/objects lib/http lib/process lib/gzip "
                     "apps/analytics/live lib/kafka_batch proto/codec proto/wire "
                     "apps/analytics/snapshots apps/analytics/stated apps/registry apps/rejected client/admin lib/function lib/record lib/serde proto/schema "
                     "client/consumer client/handle client/producer client/queue client/reader",
    "apps/console": "lib/setting apps/rejected lib/access lib/archive client/producer lib/kafka_batch proto/route "
                    "apps/analytics/definition apps/cli/common apps/cli/data apps/cli/stream apps/status lib/aws lib/delivery/* lib/http lib/iam "
                    "client/admin lib/objects lib/oidc lib/process lib/topics proto/net proto/schema lib/gzip lib/record",
    "apps/cli": "lib/archive_file lib/setting "
                "lib/flow lib/access lib/analytics lib/archive apps/status lib/topics lib/iam lib/iam/rights lib/delivery/name lib/delivery/spec "
                "lib/delivery/filter apps/analytics/definition apps/analytics/live lib/usage lib/record lib/record/file lib/gzip lib/sql/plan "
                "apps/registry apps/rejected lib/serde apps/analytics/prepare apps/analytics/stated apps/analytics/tables lib/sql/record lib/sql/task "
                "lib/aws lib/oidc client/cluster proto/net client/admin client/queue client/reader proto/schema proto/wire lib/kafka_topic",
}
# Folders whose headers are all public; and everywhere the list of what mutants leave out.
OPEN = ("lib/kafka_topic",
        "apps/analytics/definition", "apps/analytics/live", "apps/archivist/core", "apps/delivery/parquet", "apps/delivery/record",
        *(f"apps/delivery/{name}" for name in ("context", "database", "function", "transfer")),
        "apps/status", "base", "broker/cluster/health", "broker/cluster/peers", "broker/cluster/repair",
        "broker/gateway", "broker/gateway/keys", "broker/storage/crypt", "client/cluster", "client/handle", "client/reader",
        "controller/context", "controller/core", "controller/core/moves", "controller/state", "lib/analytics", "lib/archive", "lib/aws",
        "lib/access", "lib/delivery/name", "lib/delivery/spec", "lib/dynamodb", "lib/iam", "lib/iam/rights", "lib/objects", "lib/process",
        "lib/oidc", "lib/record", "lib/sql/operator", "lib/sql/store", "lib/topics", "proto/net", "proto/route", "proto/rpc", "proto/schema", "proto/wire")
# Further public headers of other folders.
PUBLIC = ("lib/serde/framed.h", "lib/serde/resolve.h", "lib/serde/value.h", "lib/serde/history.h", "lib/serde/table.h",
          "lib/sql/record/resolved.h", "apps/registry/history.h", "apps/registry/units.h",
          "lib/setting/stream.h", "lib/setting/stream.def", "lib/http/proxy.h", "lib/sql/plan/diff.h", "lib/sql/value/rules.h",
          *(f"apps/delivery/iceberg/{name}.h" for name in ("cache", "create", "list", "metadata", "writer")),
          "apps/analytics/schedule/coordinator.h", "apps/analytics/schedule/shares.h", "apps/worker/turnstile.h",
          "apps/delivery/window/precedence.h", "controller/state/secret/archive_key.h",
          *(f"lib/archive_file/{name}.h" for name in ("cipher", "recovery_key", "state_bundle", "state_file")),
          "client/admin/stream_details.h", "client/queue/on_behalf.h", "client/producer/marks.h", "client/producer/strict.h",
          "client/producer/stall.h", "client/producer/transcode.h", "lib/kafka_batch/whole.h",
          "client/admin/app_group.h", "client/admin/stream_key.h", "client/admin/stream_history.h", "client/consumer/memo.h", "lib/function/attempt.h",
          "client/admin/audit.h", "client/admin/token.h", "client/admin/whole.h", "client/admin/kafka_groups.h", "lib/team/stream_limits.h",
          "broker/stream/api/ordered.h", "broker/stream/shard/ordinals.h",
          "broker/stream/shard/floor.h", "broker/stream/shard/base.h", "broker/stream/api/compactor.h",
          *(f"broker/stream/compaction/{name}.h" for name in ("base", "pass", "plan")), "client/admin/trim.h", "client/queue/by_id.h",
          "client/admin/empty_shard.h", "client/admin/undo.h", "controller/gateway/key_pairs.h",
          "controller/gateway/verifiers.h",
          "controller/core/election/backlog.h",
          "apps/topics/server/topics.h", "apps/worker/watch.h", "broker/queue/core/queue.h",
          "broker/queue/leader/ledgers.h", "broker/queue/router/front.h", "broker/replica/confirm_leader.h", "lib/sql/task/output.h",
          "lib/sql/task/scanner.h",
          "broker/stream/shard/archive.h", "broker/stream/shard/payload_cache.h", "controller/raft/backup.h", "lib/sql/plan/partition.h",
          "broker/queue/core/salvage.h", "lib/flow/tracker.h", "lib/flow/counts.h", "lib/flow/flaws.h",
          "lib/flow/extents.h", "lib/flow/totals.h", "apps/worker/counts.h",
          "controller/state/db/erasures.h", "controller/state/db/rejected.h", "controller/state/command/rejected.h",
          "controller/state/db/flows.h", "lib/sql/record/nested.h", "lib/sql/record/stated.h", "lib/record/file/objects.h",
          "lib/sql/record/discover.h", "lib/sql/record/spelling.h", "broker/stream/shard/due.h",
          "lib/usage/owner.h", "lib/usage/prices.h", "lib/record/file/text.h", "broker/stream/history/meter.h", "controller/state/db/usage.h",
          "controller/state/command/kafka_groups.h", "controller/state/db/kafka_groups.h",
          "controller/state/db/indexes.h", "controller/state/db/mentions.h", "controller/state/db/definition_tags.h",
          "controller/state/db/owner.h", "controller/state/db/shares.h", "client/admin/create_tagged.h", "proto/route/search.h",
          "broker/stream/api/partition.h", "broker/stream/shard/ordinals.h",
          "apps/delivery/destination/list.h", "apps/delivery/redrive/redrives.h", "apps/delivery/catalog/commit.h")
PURE = ("apps/analytics/exchange/", "apps/analytics/schedule/", "apps/archivist/core/", "apps/delivery/window/", "apps/topics/fanout/",
        "apps/analytics/live/phase", "apps/delivery/iceberg/", "apps/worker/probes", "lib/identity/", "lib/risk/", "lib/usage/", "lib/team/",
        "broker/kafka/wire/", "broker/stream/compaction/", "broker/stream/quota/", "lib/kafka_topic/",
        "broker/cluster/health/", "broker/queue/core/", "broker/replica/", "broker/stream/history/", "broker/stream/shard/payload_cache",
        "controller/core/", "lib/access/", "lib/archive/", "lib/dynamodb/", "lib/flow/", "lib/iam/", "proto/rpc/", "proto/wire/")
# Who may ask the policies directly.
DECIDERS = ("controller/gateway/iam/simulate.c", "lib/access/", "lib/iam/", "tests/")
IMPURE = r'#\s*include (<(uv|sqlite3|liburing|openssl/.*|time|pthread|unistd|sys/.*)\.?h?>|"base/(clock|random).h")'
BANNED = {"strcpy": "bytes", "strcat": "bytes", "sprintf": "snprintf", "atoi": "a parser that can fail",
          "rand": "rng_next", "time": "the clock you were given", "gettimeofday": "the clock you were given",
          "strtok": "a reader", "alloca": "a bounded buffer"}
# What the product has once: how a copy looks, the module to use, and other files that have a reason.
SHARED = (
    (r"\b(getrandom|getentropy|RAND_bytes)\(", "base/random", ()),
    (r"\bgmtime(_r)?\(", "base/date", ("lib/delivery/spec/path.c",)),  # for a user's strftime()
    (r"\binflateInit2?\(", "lib/gzip/gzip", ()),
    (r">>= 7\b", "base/varint", ("apps/delivery/orc/gather.c", "lib/sql/operator/reference.c")),  # over 64 bits
    (r"- '[aA]' \+ 10\b", "base/hex", ()),
)
# Pages that are wrapped at COLUMNS_MAX; only tables, links and code that is to be pasted as one line may be longer.
WRAPPED = ("CHANGELOG.md", "controller/raft/LIBRAFT.md", "docs/", "tests/")
GLOSSARY = {r"\bslave\b": "follower", r"\bmaster\b": "leader, or active controller"}


BANNED_CALL = re.compile(rf"(?<![\w.>])({'|'.join(BANNED)})\(")
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)
FUNCTION_HEAD = re.compile(r"^(?!static|typedef)\w[\w *]*[ *]([a-z]\w*)\(", re.M)
FUNCTION_DEFINITION = re.compile(FUNCTION_HEAD.pattern + r"(?=[^;{]*\{)", re.M)
WORDS = re.compile("|".join([r"\b(?:TODO|FIXME|XXX)\b", *GLOSSARY]), re.I)


def part_of(folder: str) -> str:
    return "/".join(folder.split("/")[:2])


def names_of(folder: str) -> set[str]:
    """The entries of a list that stand for this folder."""
    return {folder, os.path.dirname(folder) + "/*"}


def allowed_of(folder: str) -> list[str] | None:
    """The folders that one may include from; None when nobody knows it."""
    allowed = LAYERS.get(folder, LAYERS.get(os.path.dirname(folder) + "/*", PARTS.get(part_of(folder))))
    return None if allowed is None else allowed.split()


def layer_findings(path: str, number: int, folder: str, name: str) -> InFile:
    home = os.path.dirname(path)
    allowed = allowed_of(home)
    if path.startswith("tests/") or allowed is None or folder in (home, "base"):
        return
    same_part = part_of(home) in PARTS and part_of(folder) == part_of(home)
    if names_of(folder).isdisjoint(allowed) and not same_part:
        yield number, f"{home} may not depend on {folder}"
    elif home.startswith(ACTIVE) and name == "engine.h":
        yield number, "a duty gets what context.h has, and not the engine"
    elif folder == ACTIVE == os.path.dirname(home):
        return
    elif (folder not in OPEN and f"{folder}/{name}" not in PUBLIC and part_of(folder) not in ("apps/cli", "apps/console", "broker/kafka")
          and name not in (folder.split("/")[-1] + ".h", "mutant.h")):
        yield number, f"{folder}/{name} is private to {folder}"


def unknown_folders(paths: list[str]) -> InTree:
    for folder in sorted({os.path.dirname(p) for p in paths if p.endswith((".c", ".h")) and not p.startswith("tests/")}):
        if allowed_of(folder) is None:
            yield folder, 1, "scripts/tidy.py does not know this folder: say in LAYERS what it may use"


def top_level(paths: list[str]) -> InTree:
    found = {path.split("/")[0] for path in paths if "/" in path and not path.startswith(".")}
    for folder in sorted(found - set(TOP)):
        yield folder, 1, f"the top level has only these folders: {' '.join(TOP)}"


def stale_entries(paths: list[str]) -> InTree:
    """Entries of this file's lists that match nothing: after a move, their rule would silently apply to no file."""
    sources = [path for path in paths if path.endswith((".c", ".h", ".def", ".proto"))]
    folders = {name for path in sources for name in names_of(os.path.dirname(path))}
    exact = {"LAYERS": [*LAYERS, *" ".join(LAYERS.values()).split()], "PARTS": " ".join(PARTS.values()).split(), "OPEN": list(OPEN)}
    stale = {(name, entry) for name, entries in exact.items() for entry in entries if entry not in folders}
    for name, prefixes, among in (("TOP", [top + "/" for top in TOP], paths), ("PARTS", [part + "/" for part in PARTS], sources),
                                  ("PURE", list(PURE), sources), ("WRAPPED", list(WRAPPED), [p for p in paths if p.endswith(".md")])):
        stale |= {(name, prefix) for prefix in prefixes if not any(path.startswith(prefix) for path in among)}
    for name, entry in sorted(stale):
        yield "scripts/tidy.py", 1, f"{name} names {entry}, which matches nothing"


def circles(paths: list[str]) -> InTree:
    """Folders that include one another, however long the way round."""
    uses: dict[str, set[str]] = {}
    for path in paths:
        if path.endswith((".c", ".h")) and not path.startswith("tests/"):
            with open(path, encoding="utf-8") as file:
                found = re.findall(r'^#\s*include "(.+)/[^/"]+"', file.read(), re.M)
            uses.setdefault(os.path.dirname(path), set()).update(set(found) - {os.path.dirname(path)})
    done: set[str] = set()
    way: list[str] = []

    def visit(folder: str) -> InTree:
        if folder in way:
            yield folder, 1, "a circle: " + " -> ".join(way[way.index(folder):] + [folder])
        elif folder not in done:
            way.append(folder)
            for other in sorted(uses.get(folder, ())):
                yield from visit(other)
            way.pop()
            done.add(folder)

    for folder in sorted(uses):
        yield from visit(folder)


def code_of(path: str) -> str:
    """Without comments and literals, but with the same lines."""
    with open(path, encoding="utf-8") as file:
        return COMMENT_OR_LITERAL.sub(lambda found: "\n" * found[0].count("\n"), file.read())


def subjects(paths: list[str]) -> InTree:
    """What the includes do not show: a subject's function may be declared anywhere, and duty.h leads to the state of every duty."""
    code = {path: code_of(path) for path in paths if path.startswith("controller/") and path.endswith((".c", ".h"))}
    folders = [f"{ACTIVE}/{subject}" for subject in SUBJECTS]
    homes: dict[str, str] = {}
    public: set[str] = set()
    for folder, subject in zip(folders, SUBJECTS, strict=True):
        sources = [text for path, text in code.items() if os.path.dirname(path) == folder and path.endswith(".c")]
        if len(sources) > SUBJECT_FILES_MAX:
            yield folder, 1, f"{len(sources)} C files, at most {SUBJECT_FILES_MAX}: divide the subject"
        text = "\n".join(sources)
        duties = re.findall(r"^const struct duty (\w+)_duty\b", text, re.M)
        names = {*FUNCTION_DEFINITION.findall(text), *(f"{duty}_duty" for duty in duties), *(f"DUTY_{duty.upper()}" for duty in duties)}
        homes |= dict.fromkeys(names, folder)
        public |= names.intersection(FUNCTION_HEAD.findall(code.get(f"{folder}/{subject}.h", "")))
    for path, text in code.items():
        here = os.path.dirname(path)
        if here == ACTIVE and path.endswith(".c") and path != f"{ACTIVE}/duties.c":
            yield path, 1, "a duty belongs in the folder of its subject"
        use = re.compile(r"(?<![\w.])(?<!->)(?<!struct )\w+" if path.startswith(ACTIVE) else r"\w+(?=\()")
        for number, line in enumerate(text.splitlines(), 1):
            for name in sorted(homes.keys() & use.findall(line)):
                if homes[name] == here:
                    continue
                if names_of(homes[name]).isdisjoint(allowed_of(here) or ()):
                    yield path, number, f"{here} may not use {name} of {homes[name]}"
                elif name not in public:
                    yield path, number, f"{name} is private to {homes[name]}"


def unknown_actions() -> InTree:
    """A statement about an action that no actions.def has is kept unread, and would deny nothing."""
    for path, actions in (("lib/aws/api.def", "broker/gateway/kinesis/actions.def"),
                          ("broker/gateway/firehose/api.def", "broker/gateway/firehose/actions.def"),
                          ("controller/gateway/iam/internal.h", "lib/iam/actions.def")):
        with open(actions, encoding="utf-8") as file:
            known = set(re.findall(r'"(\w+)"', file.read()))
        with open(path, encoding="utf-8") as file:
            for name in sorted(set(re.findall(r"\b(?:X|OPERATION)\(([A-Z][a-z]\w+),", file.read())) - known):
                yield path, 1, f"{actions} lacks the action {name}"


def copies(path: str, text: str) -> InFile:
    for pattern, module, others in SHARED:
        if not path.startswith(("tests/", "client/examples/", module + ".", *others)):
            for match in re.finditer(pattern, text):
                yield text.count("\n", 0, match.start()) + 1, f"{module}.h does this already"


def uncalled_functions(paths: list[str]) -> InTree:
    """External functions that are named only where they are declared and defined, and those of libweir that no test names.
    The compiler finds the static ones."""
    defined: dict[str, tuple[str, int]] = {}
    public: set[str] = set()
    used: set[str] = set()
    tested: set[str] = set()
    pasted: set[tuple[str, str]] = set()  # what macros put before and after an argument
    for path in (path for path in paths if path.endswith((".c", ".h", ".def"))):
        code = code_of(path)
        words = set(re.findall(r"\w+", FUNCTION_HEAD.sub("", code)))
        used |= words
        pasted |= {pair for left, right in re.findall(r"\b(\w+)##(\w+)", code) for pair in ((left, ""), ("", right))}
        if path.startswith("tests/"):
            tested |= words
        elif path.startswith("client/include/"):
            public.update(FUNCTION_HEAD.findall(code))
        elif path.endswith(".c"):
            defined |= {head[1]: (path, code.count("\n", 0, head.start()) + 1) for head in FUNCTION_HEAD.finditer(code)}
    for name, (path, number) in defined.items():
        if name in public and name not in tested:
            yield path, number, f"no test calls {name}(), which is public: see tests/library"
        elif name not in ("main", "PyInit__native") and not any(name.removeprefix(before).removesuffix(after) in used for before, after in [("", ""), *pasted]):
            yield path, number, f"nothing calls {name}()"


def code_findings(path: str, lines: list[str]) -> InFile:
    yield from copies(path, "\n".join(lines))
    start = None
    for number, line in enumerate(lines, 1):
        if include := re.match(r'#\s*include "(.+)/([^/]+)"', line):
            yield from layer_findings(path, number, *include.groups())
        if path.startswith(PURE) and re.match(IMPURE, line):
            yield number, "this folder is pure: no I/O, no clock, no threads"
        if path.startswith("base/") and re.match(r"#\s*include <(uv|sqlite3|protobuf.*)\.h>", line):
            yield number, "base is C, libcrypto's digests and nothing else"
        if BANNED_CALL.search(line) and not line.lstrip().startswith(("*", "/*")):
            for word in BANNED_CALL.findall(re.sub(r'"(\\.|[^"\\])*"', '""', line)):
                yield number, f"{word}() is banned, use {BANNED[word]}"
        if "rights_decide(" in line and not path.startswith(DECIDERS):
            yield number, "give the operation a rule in lib/access, and call access_decide()"
        if path.startswith("tests/unit/") and re.search(r"(?<![\w.>])skip\(\)", line):
            yield number, "ctest counts a program with a skipped test as passed: fail, and name what is missing"
        if line == "{":
            start = number
        elif line == "}" and start:
            if number - start - 1 > FUNCTION_LINES_MAX:
                yield start, f"function of {number - start - 1} lines, at most {FUNCTION_LINES_MAX}"
            start = None


def findings(path: str, lines: list[str]) -> InFile:
    if path.endswith((".c", ".h")):
        if len(lines) > FILE_LINES_MAX:
            yield 1, f"{len(lines)} lines, at most {FILE_LINES_MAX}"
        yield from code_findings(path, lines)
    if path.endswith(".h") and not path.endswith(".def.h") and "#pragma once" not in lines:
        yield 1, "a header without #pragma once"
    for number, line in enumerate(lines, 1):
        if not WORDS.search(line):
            continue
        if re.search(r"\b(TODO|FIXME|XXX)\b", line) and not path.endswith("tidy.py"):
            yield number, "unfinished work belongs in an issue, not in the tree"
        for pattern, better in GLOSSARY.items():
            if path.endswith((".c", ".h", ".md", ".proto")) and re.search(pattern, line, re.I):
                yield number, f"the word is: {better}"


def long_lines(path: str, lines: list[str]) -> InFile:
    is_fenced = False
    for number, line in enumerate(lines, 1):
        is_fenced ^= line.startswith("```")
        if len(line) > COLUMNS_MAX and not is_fenced and not line.startswith(("|", "    ")) and "](" not in line:
            yield number, f"{len(line)} columns: wrap it at {COLUMNS_MAX}"


def main() -> int:
    if sys.argv[1:2] in (["-h"], ["--help"]):
        print(__doc__)
        return 0
    os.chdir(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    paths = sys.argv[1:] or subprocess.check_output("scripts/files", text=True).splitlines()
    found = []
    paths = [path for path in paths if os.path.isfile(path)]
    for path in paths:
        if not path.endswith((".c", ".h", ".def", ".py", ".md", ".proto", ".txt", ".cmake", ".sh")):
            continue
        with open(path, encoding="utf-8") as file:
            lines = file.read().splitlines()
        found += [(path, number, what) for number, what in findings(path, lines)]
        if path.endswith(".md") and path.startswith(WRAPPED):
            found += [(path, number, what) for number, what in long_lines(path, lines)]
    if any(path.startswith("controller/") for path in paths):
        found += subjects(sorted(glob.glob("controller/**/*.[ch]", recursive=True)))
    if not sys.argv[1:]:
        found += [*top_level(paths), *stale_entries(paths), *unknown_folders(paths), *circles(paths), *unknown_actions()]
        found += uncalled_functions(paths)
    for path, number, what in found:
        print(f"{path}:{number}: {what}")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
