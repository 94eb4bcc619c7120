"""What the examples of the command reference take for granted, for command_lines.py: files, resources, and a scene for each example
that cannot simply be repeated. An example without a scene runs as it stands, so a new one needs nothing here. If it names something that
does not exist, only its failure is compared, and `command_lines.py --verbose` shows that."""
import dataclasses
import gzip
import json
import re

ORDER = '{"id": 1, "url": "a"}\n'
POLICY = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "kinesis:*", "Resource": "*"}]}
STREAM_ARN = "arn:aws:kinesis:us-east-1:000000000000:stream/"
FILES = {
    "orders.txt": ORDER, "jobs.txt": "invoice\n", "keys-and-values.txt": "a:1\n", "cat.jpg": b"\xff\xd8", "resize.py": "print('resized')\n",
    "trips.csv.gz": gzip.compress(b"id,km\n1,2.5\n"), "prices.csv": "currency,EUR\nshard_hour,0.01\n",
    "records.jsonl": '{"at": "2026-03-01 10:00:00.000", "key": "k", "data": {"id": 1}}\n',
    "app.sql": """CREATE INPUT clicks ("id" INTEGER) FROM STREAM 'clicks' FORMAT JSON;
CREATE STREAM trades ("id" INTEGER);
CREATE PUMP p AS INSERT INTO trades SELECT STREAM "id" FROM clicks;
CREATE OUTPUT FROM trades TO STREAM 'load' FORMAT JSON;""",
    "processor.py": """import json, sys
for line in filter(str.strip, sys.stdin):
    action = json.loads(line)["action"]
    print(action, file=sys.stderr, flush=True)
    print(json.dumps({"action": "status", "responseFor": action}), flush=True)""",
    "application.json": json.dumps({
        "ApplicationName": "imported", "ApplicationCode": "CREATE STREAM s (id INT); CREATE PUMP p AS INSERT INTO s SELECT STREAM id FROM in_001;",
        "Inputs": [{"NamePrefix": "IN", "KinesisStreamsInput": {"ResourceARN": STREAM_ARN + "clicks"}, "InputSchema": {
            "RecordFormat": {"RecordFormatType": "JSON"}, "RecordColumns": [{"Name": "ID", "SqlType": "INT", "Mapping": "$.id"}]}}],
        "Outputs": [{"Name": "S", "DestinationSchema": {"RecordFormatType": "JSON"}, "KinesisStreamsOutput": {"ResourceARN": STREAM_ARN + "load"}}]}),
    "subscribers.jsonl": '{"Protocol": "sqs", "Endpoint": "arn:aws:sqs:us-east-1:000000000000:billing"}\n',
    "policy.json": json.dumps({**POLICY, "Statement": [{**POLICY["Statement"][0], "Principal": "*"}]}),
    "roles.json": json.dumps({"RoleDetailList": [{"RoleName": "loader", "Path": "/", "AssumeRolePolicyDocument": {**POLICY, "Statement": [
        {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::000000000000:root"}}]}}]}),
    "cases.json": json.dumps({"account": "000000000000", "policies": {"All": POLICY}, "cases": [
        {"id": "put", "principal": "user/ann", "identity": ["All"], "action": "kinesis:PutRecords", "on": STREAM_ARN + "orders", "expect": "allow"}]}),
}

# Typed once. An earlier release may lack some of the commands.
WORLD = """
mkdir -p srv/lake srv/store; cp "$WEIR_CA" ca.crt
for name in orders clicks photos trips load; do weirctl stream create $name --shards 4 & done
for name in failed jobs billing load; do weir queue create $name & done
wait
yes "$(cat orders.txt)" | head -n 3000 | weir put orders
weir put clicks <orders.txt
weir consume billing orders --count 3000
weirctl consumer register orders billing
weir topic create orders; weir topic create news; weir topic subscribe orders billing --raw
weirctl delivery target create lake --folder "$PWD/srv/lake"
weirctl delivery target create store --folder "$PWD/srv/store"
weirctl delivery target create send-mail --function "http://$NOBODY/"
weirctl delivery create raw --stream clicks --target lake
weirctl delivery schema create web.clicks --columns 'id bigint'
weirctl sql create minutes app.sql --from trim-horizon
weirctl archive set --target store
weirctl keyring create --alias alias/payments
weirctl team set search --prefix search-
weirctl key create billing; weirctl key create mailer; weirctl iam import roles.json
weirctl iam provider create "https://$NOBODY" --audience weir --keys jwks.json
weir profile create staging
"""

# Scripts also have these forms, of which the reference has no example.
FURTHER_LINES = ("weir get orders --from 1", "weir consume billing orders --from 1", "weirctl events --from 1", "weirctl audit --from 1",
                 "weirctl delivery rewind raw --from 1", "weirctl app reset billing --from 1h", "weirctl stream retention orders 12h",
                 "weir queue update jobs --retention 1h")

# These groups of commands leave each other's resources alone, so they are tried at the same time. The others follow one by one.
INDEPENDENT = ("stream", "queue", "topic", "delivery", "sql", "app", "debug", "dev", "shard", "keyring", "consume-exec")


@dataclasses.dataclass(frozen=True)
class Scene:
    pattern: str  # matches the start of a line, after the program's name
    fresh: str = ""  # a word that gets a new number in each run, in the line and in `before`
    before: str = ""  # typed before each run
    edits: tuple[tuple[str, str], ...] = ()  # (regular expression, replacement) for the line
    until: str = ""  # the command runs until Ctrl-C, which is typed when it has printed this
    is_only_refused: bool = False  # it would wait for a machine that does not exist, so only a viewer tries it


def adding(options: str) -> tuple[tuple[str, str], ...]:
    return ((r"( --? .*| [<>].*)?$", rf" {options}\1"),)


STREAM = "weirctl stream create orders --shards 1"
WIDE_STREAM = "weirctl stream create orders --shards 4"
APPLICATION = "weir consume billing orders --count 1"
ANY_ID = r"[0-9a-f]{8}-[0-9a-f-]{27}"

# The first one that matches counts.
SCENES = (
    Scene("get .*--follow", edits=adding("--count 1")),
    Scene("consume ", "billing", edits=adding("--count 1")),
    Scene("consume-exec", "billing", until="processRecords"),
    Scene("bench", edits=((r"--duration \w+", "--duration 200ms"),)),
    Scene("top ", edits=((r"--interval \w+", "--interval 200ms"),)),
    Scene("sql app.sql", edits=adding("--until-now")),
    Scene("dev( --|$)", edits=adding("--port 0"), until="http://"),
    Scene("dev ", edits=((r"( --port \d+)?$", " --port $DEV_PORT"),)),
    Scene("profile create production", "production"),
    Scene("profile create", "staging"),
    Scene("profile delete", "staging", "weir profile create staging"),

    Scene("stream create", "orders"),
    Scene("stream (retention |kafka .* off)", "orders", f"{STREAM}; weirctl stream kafka orders on"),
    Scene("stream archive .*--off", "orders", f"{STREAM}; weirctl stream archive orders --allow-clear"),
    Scene("stream archive", "orders", f"{STREAM}; weirctl stream encrypt orders"),
    Scene("stream decrypt", "orders", f"{STREAM}; weirctl stream encrypt orders"),
    Scene("stream (delete|retention-size|kafka|mode|limits|encrypt)", "orders", STREAM),
    Scene("stream reshard|shard (split|merge)", "orders", WIDE_STREAM),
    Scene("consumer register", "billing"),
    Scene("consumer deregister", "billing", "weirctl consumer register orders billing"),
    Scene("app undo", before="weirctl app reset billing --from trim-horizon"),
    Scene("app skip", before="weirctl app reset billing --from trim-horizon"),
    Scene("app remove-stream", "billing", "weir consume billing orders,clicks --count 1", edits=(("orders-v1", "clicks"),)),
    Scene("app delete", "billing", APPLICATION),

    Scene("queue create jobs", "jobs"),
    Scene("queue create", "mailer"),
    Scene("queue (delete|purge|parts|update .*--retention)", "jobs", "weir queue create jobs"),
    Scene("queue receive", before="weir queue send jobs <jobs.txt"),
    Scene("queue work", before="weir queue send jobs <jobs.txt", until="resized"),
    Scene("queue show", before="weir queue send jobs <jobs.txt; weir queue peek jobs --json >peeked",
          edits=((ANY_ID, f"$(grep -Eo '{ANY_ID}' peeked | head -n 1)"),)),
    Scene("queue bench", edits=((r"--count \d+", "--count 20"),)),
    Scene("queue (trim|give-up)", edits=((r"_weir_ledger@\d+", "$(weirctl queue ledgers | grep -Eo '_weir_ledger@[0-9]+' | head -n 1)"),)),
    Scene("topic trim", edits=((r"_weir_topics@\d+", "$(weirctl topic streams | grep -Eo '_weir_topics@[0-9]+' | head -n 1)"),)),
    Scene("topic unsubscribe", "orders", "weir topic create orders; weir topic subscribe orders billing"),
    Scene("topic (delete|subscribe .*://)", "orders", "weir topic create orders"),
    Scene("topic replay", "orders", "weir topic create orders.fifo --archive-days 1; weir topic subscribe orders.fifo billing",
          edits=(("orders", "orders.fifo"),)),
    Scene("topic export", edits=((r"subscribers\.jsonl", "exported.jsonl"),)),

    Scene("delivery create raw", "raw"),
    Scene("delivery create .*--queue", "outbox", "weir queue create outbox", edits=(("mails", "outbox"),)),
    Scene("delivery delete", "raw", "weirctl delivery create raw --stream clicks --target lake"),
    Scene("delivery rewind", before="weirctl delivery pause raw"),
    Scene("delivery target create", "lake", 'mkdir "$PWD/srv/lake"'),
    Scene("delivery target (update|delete)", "lake", 'weirctl delivery target create lake --s3 "https://$NOBODY"'),
    Scene("delivery schema create", "clicks"),
    Scene("delivery schema delete", "clicks", "weirctl delivery schema create web.clicks --columns 'id bigint'"),
    Scene("sql create", "minutes"),
    Scene("sql import", "imported", edits=adding("--name imported")),
    Scene("sql delete", "minutes", "weirctl sql create minutes app.sql"),
    Scene("sql tail", edits=((r"--from \w+", "--from 1h"),), until="id"),

    Scene("broker ", edits=(("broker-4", "broker-3"), ("zone=b", "zone=c"))),
    Scene("controller (add|replace)", is_only_refused=True),
    Scene("controller activate", edits=(("controller-2", "controller-1"),)),
    Scene("controller backup", "metadata"),
    Scene("debug bundle", "report"),
    Scene("team delete", "search", "weirctl team set search --prefix search-"),
    Scene("archive undo", "orders", f"{STREAM}; weirctl stream archive orders --allow-clear; weirctl stream delete orders"),
    Scene("archive set .*--bucket", edits=((r" --bucket \S+ --prefix \S+", ""),)),

    Scene("key create", "orders-app"),
    Scene("key (disable|enable|delete)", "spare", "weirctl key create spare --export >key.env",
          edits=(("^", ". ./key.env; "),)),
    Scene("iam suggest", edits=(("billing", "WeirFullAccess"),)),
    Scene("iam revoke ", before="weirctl iam allow billing read orders"),
    Scene("iam (delete|detach)", "billing", "weirctl key create billing; weirctl iam attach billing WeirFullAccess"),
    Scene("iam provider create", "staff"),
    Scene("iam provider delete", "staff", 'weirctl iam provider create "https://$NOBODY/realms/staff" --audience weir --keys jwks.json'),
    Scene("iam import", before="weirctl iam export >iam.json"),
    Scene("keyring create", "payments"),
    Scene("keyring (delete|disable)", "payments", "weirctl keyring create --alias alias/payments"),
    Scene("keyring cancel-deletion", "payments", "weirctl keyring create --alias alias/payments; weirctl keyring delete alias/payments"),
    Scene("keyring alias", "billing"),
    Scene("keyring unalias", "billing", "weirctl keyring alias alias/payments alias/billing"),
)


def scene_of(line: str) -> Scene:
    return next((scene for scene in SCENES if re.match(scene.pattern, line.partition(" ")[2])), Scene(""))
