"""One call with its resources, sent under different policies."""
import contextlib
import dataclasses
import re

from harness import wait_until

from .entries import ABSENT, DENIED, OK
from .resources import Resource, Scene

ALLOW_ALL = {"Effect": "Allow", "Action": "*", "Resource": "*"}


@dataclasses.dataclass(frozen=True)
class Permission:
    action: str
    arn: str
    is_required: bool = dataclasses.field(compare=False)  # else it is a further action, which needed no Allow up to 1.3
    is_shared: bool = dataclasses.field(compare=False)  # the resource's policy counts
    resource: Resource = dataclasses.field(compare=False)
    context: dict = dataclasses.field(compare=False)  # condition keys that the decision must see

    def __str__(self):
        return f"{self.action} on {self.arn}"

    def statement(self, effect="Allow", **more):
        resource = {"NotResource": "arn:aws:*:*:*:*"} if self.arn == "*" else {"Resource": self.arn}
        return {"Effect": effect, "Action": self.action, **resource, **more}


def is_shared(need):
    return "SHARED" in need.how or (need.kind in ("QUEUE", "TOPIC") and "KEY" not in need.how)


def context_of(need, resource, scene):
    if "KEY" in need.how:
        service = resource.arn.split(":")[2]
        return {"kms:ViaService": f"{service}.us-east-1.amazonaws.com", "aws:ViaAWSService": "true", "aws:CalledVia": f"{service}.amazonaws.com",
                f"kms:EncryptionContext:aws:{service}:{'topicArn' if service == 'sns' else 'arn'}":
                    scene.stream.arn if need.kind in ("CONSUMER", "STREAM_QUEUE") else resource.arn}
    if need.kind == "ROLE":
        return {"iam:PassedToService": "firehose.amazonaws.com"}
    return {"aws:ResourceTag/name": resource.tag} if resource.tag else {}


def permissions_of(call, scene):
    for number, (need, name) in enumerate(call.needs()):
        is_required = {"NEED": True, "SHARED": True, "IF_TAGS": True, "KEY": True, "ALL_KEYS": True, "NOT_DENIED": False, "KEY_NOT_DENIED": False,
                       "SHARED_NOT_DENIED": False, "TAGS_NOT_DENIED": False, "NATIVE": call.is_native}[need.how]
        resource = scene[name]
        if need.how == "KEY_NOT_DENIED" and not resource.key:
            continue
        context = context_of(need, resource, scene) | (scene.fill(call.context) if number == 0 else {})
        yield Permission(need.action, resource.key if "KEY" in need.how else resource.arn, is_required, is_shared(need), resource, context)


class Trial(contextlib.ExitStack):
    def __init__(self, site, call, alone=False, is_before_2_0=False):
        super().__init__()
        self.site, self.call, self.is_before_2_0 = site, call, is_before_2_0
        self.scene = site.shared if call.changes is False and not alone else self.enter_context(Scene(site))
        self.request = call.prepare(self.scene)
        self.permissions = list(dict.fromkeys(permissions_of(call, self.scene)))
        self.required = [permission for permission in self.permissions if permission.is_required]
        self.lookups = [ALLOW_ALL | {"Action": action} for action in call.lookups.split()]

    def state(self):
        if self.call.changes is False:
            return None
        return {name: item.state() for name, item in list(vars(self.scene).items()) if isinstance(item, Resource)}

    def exactly(self, without=()):
        return [permission.statement() for permission in self.required if permission not in without] + self.lookups + self.further(without)

    def further(self, without):
        """Allows the further actions, as an upgrade does: only as part of another operation, and also on resources that a row does not name."""
        allow = {"Effect": "Allow", "Condition": {"Null": {"weir:Operation": "false"}}}
        lacking = [permission for permission in without if not permission.is_required]
        if self.is_before_2_0 or not lacking:
            return [] if self.is_before_2_0 else [ALLOW_ALL | allow]
        return [allow | {"NotAction": [permission.action for permission in lacking], "Resource": "*"},
                *(allow | {"Action": one.action, "NotResource": [other.arn for other in lacking if other.action == one.action]} for one in lacking)]

    def everything(self):
        return self.exactly() if self.call.any_action else [ALLOW_ALL]

    def send(self, statements):
        self.site.grant(statements)
        outcome, text = self.call.send(self.site, self.request)
        return ABSENT if outcome == OK and not re.search(self.scene.fill(self.call.shows), text) else outcome, text[:600]

    @contextlib.contextmanager
    def unchanged(self):
        before = self.state()
        yield before
        after = self.state()
        assert after == before, f"a denied call has changed {before} into {after}"

    def expect_denial(self, why, statements):
        outcome, text = self.send(statements)
        may_hide = self.call.shows or ALLOW_ALL not in statements
        assert outcome == DENIED or (outcome == ABSENT and may_hide), f"{outcome} {why}: {text}"

    def expect_success(self, statements, before=None):
        if self.call.changes is False and self.call.is_native:  # the console collects its figures at intervals
            self.site.wait(lambda: self.send(statements)[0] != ABSENT)
        outcome, text = self.send(statements)
        is_allowed = outcome not in (DENIED, ABSENT) and self.call.then in text if self.call.then else outcome == OK
        assert is_allowed, f"{outcome} with all that the rules require: {text}"
        if before is not None and self.call.changes and not self.call.then:
            wait_until(lambda: self.state() != before, 20, "the states of its resources do not show what this call changes")
