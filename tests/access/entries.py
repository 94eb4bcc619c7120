"""A call through each kind of entry, and the permissions that the rules require for it."""
import contextlib
import dataclasses
import functools
import json
import re
import shlex
import urllib.parse

import botocore.session
from botocore import xform_name
from botocore.exceptions import ClientError
from console_client import ROUTES, Live
from wire import CALL, REPLY, STATUS, field, frame

from harness import patient

from .resources import KINDS, RECORD
from .rules import METHODS, RULES

OK, DENIED, ABSENT, FAILED = "ok", "denied", "absent", "failed"
TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED = 29, 30
TAGGING, UNTAGGING = {"aws:RequestTag/a": "b", "aws:TagKeys": "a"}, {"aws:TagKeys": "name"}
service_model = functools.cache(botocore.session.get_session().get_service_model)


def is_denied(steps, *arguments):
    try:
        steps(*arguments)
    except PermissionError:
        return True
    except ClientError as problem:
        if re.search("AccessDenied|AuthorizationError", problem.response["Error"]["Code"]):
            return True
        raise
    return False


@dataclasses.dataclass
class Call:
    """Subclasses have request(scene), which returns a JSON value, and send(site, request), which returns one of the outcomes and a text."""
    what: str
    rules: str  # "RULE resource ROLE=resource ...; RULE ...". The default role is OWN, and the cluster always has that
    given: tuple = ()  # what must come first: members of Scene, commands and calls
    changes: bool | None = True  # whether success shows in the state of its resources. False: it changes nothing. None: it may
    shows: str = ""  # it filters: a response that does not match this counts as a denial
    then: str = ""  # once allowed it fails with this text, because this cluster cannot do it
    lookups: str = ""  # actions with which the command reads before or after. These are always allowed
    any_action: bool = False  # other actions would do as well, so a Deny of this one alone does not hold
    context: dict = dataclasses.field(default_factory=dict)  # condition keys of its first permission
    is_released: bool = True  # the last release has it
    is_native = True

    def __str__(self):
        return re.sub("[{}]", "", self.what)

    def needs(self):
        """(need, the name of its resource)"""
        for rule, *words in (part.split() for part in self.rules.split(";") if part):
            for word in [*words, "cluster"]:
                role, _, name = word.rpartition("=")
                found = [need for need in RULES[rule] if (need.role, need.kind) == (role or "OWN", KINDS[name])]
                assert found or word == "cluster", f"{rule} requires nothing of {word}"
                yield from ((need, name) for need in found if "TAGS" not in need.how or self.context == TAGGING)

    def prepare(self, scene):
        for step in [self.given] if isinstance(self.given, (str, Call)) else self.given:
            if isinstance(step, Aws):
                step.method(scene.admin)(**step.prepare(scene))
            elif " " in step:
                scene.run(step)
            else:
                getattr(scene, step)
        return self.request(scene)


@dataclasses.dataclass
class Aws(Call):
    """`what` is service_Operation."""
    arguments: object = None
    is_native = False

    def __str__(self):
        return " ".join([self.what, *self.rules.split(";")[0].split()[1:], *["tags"] * (self.context == TAGGING)])

    def method(self, caller):
        service, operation = self.what.split("_")
        return getattr(getattr(caller, service), xform_name(operation))

    def request(self, scene):
        return scene.fill(self.arguments)

    def send(self, site, request):
        try:
            response = self.method(site.user)(**request)
        except ClientError as problem:
            return DENIED if re.search("AccessDenied|AuthorizationError", problem.response["Error"]["Code"]) else FAILED, str(problem)
        if "EventStream" in response:
            with contextlib.closing(response["EventStream"]) as events:
                response = next(event for event in events if event["SubscribeToShardEvent"]["Records"])
        return FAILED if any(value for name, value in response.items() if name.startswith("Failed")) else OK, str(response)


class Command(Call):
    def request(self, scene):
        return scene.fill(shlex.split(self.what))

    def send(self, site, request):
        result = site.user.run(*request, check=False, stdin=RECORD + "\n", timeout=20)
        text = result.stdout + result.stderr
        if result.returncode == 1 and "is not authorized to perform" in text:  # a record or a query has failed
            return DENIED, text
        return {0: OK, 3: ABSENT, 6: DENIED}.get(result.returncode, FAILED), text


class Route(Call):
    """`what` is "METHOD /path name=value ..."."""

    @property
    def route(self):
        return next(route for name, route in ROUTES.items() if re.fullmatch(re.sub(r":\w+", "[^/]+", name), " ".join(self.what.split()[:2])))

    def request(self, scene):
        _, path, *words = shlex.split(self.what)
        is_json = {member.name for member in self.route.parameters if not member.type.startswith(("string", "'"))}
        parameters = {name: json.loads(text) if name in is_json else scene.fill(text) for name, text in (word.split("=", 1) for word in words)}
        return [scene.fill(path.split("/")), parameters]

    def send(self, site, request):
        path, parameters = "/api/v1" + "/".join(urllib.parse.quote(part, safe="") for part in request[0]), request[1]
        with site.browser() as browser, Live(browser) if "LIVE" in path else contextlib.nullcontext() as live:
            if self.route.method == "GET":
                status, body = browser.raw("GET", f"{path}?{urllib.parse.urlencode(parameters)}")
            else:
                status, body = browser.raw(self.route.method, path.replace("LIVE", live.id) if live else path, json.dumps(parameters))
            if live and status == 200:
                site.wait(lambda: live.events("end", "w") or live.items("records", "w"))
                body = b"\n".join(live.lines)
        return {200: OK, 403: DENIED, 404: ABSENT}.get(status, FAILED), body.decode()


def encode(fields):
    return b"".join(field(int(number), encode(value) if isinstance(value, dict) else value) for number, value in fields.items())


@dataclasses.dataclass
class Frame(Call):
    """`what` is "METHOD at broker" or "METHOD at controller". The request may be incomplete, so any other error means allowed."""
    fields: dict | None = None  # by their protobuf numbers

    def request(self, scene):
        return scene.fill(self.fields or {})

    def send(self, site, request):
        method, _, process = self.what.split()
        with contextlib.closing(site.wire(process)) as wire:
            wire.socket.settimeout(patient(30))
            wire.send(frame(CALL, 2, METHODS[method].number, encode(request)))
            status, body, attachment = next(reply[3:] for reply in iter(wire.read_frame, None) if reply[:2] == (REPLY, 2))
        return DENIED if STATUS.get(status) == "DENIED" else OK, f"{STATUS.get(status, status)} {(body + attachment).decode('latin-1')}"


def error_codes(message):
    """Of a response of Kafka's protocol, as a dictionary, and of all its parts."""
    for name, item in message.items():
        if name == "error_code":
            yield item
        for part in item if isinstance(item, list) else []:
            yield from error_codes(part) if isinstance(part, dict) else []


@dataclasses.dataclass
class KafkaRequest(Call):
    """`what` begins with the request's name. It goes to the broker that is responsible for its group or topic."""
    fields: object = None
    is_native = False

    def __str__(self):
        return f"Kafka {self.what}"

    def request(self, scene):
        names = {name for _, name in self.needs()}
        fields = scene.fill(self.fields)
        broker = scene.kafka_group.broker if "kafka_group" in names else scene.kafka_topic.broker if "kafka_topic" in names else 1
        return [broker, fields]

    def send(self, site, request):
        with site.kafka_of(site.user) as kafka:
            response = kafka.connect(request[0]).call(self.what.split()[0], **request[1]).to_dict()
        codes = set(error_codes(response)) - {0}
        return DENIED if codes & {TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED} else FAILED if codes else OK, str(response)
