"""Every entry requires what lib/access says, and no more."""
import collections
import json

import pytest

from .calls import cases
from .entries import DENIED, OK, Frame, Route
from .native_calls import ONLY_ADMINISTRATORS, change, frames
from .rules import METHODS, USER_METHODS
from .site import WITH_KAFKA, document
from .trial import ALLOW_ALL, Trial, is_shared

pytestmark = pytest.mark.cluster(**WITH_KAFKA)


def entry_and_service(call):
    return type(call), call.rules.split("_")[0]


def further_needs(call):
    """What a handler has to ask for beyond its operation's action. Most routes of the console run a command."""
    further = frozenset(need[1:] for need, _ in call.needs() if need.role != "OWN" or "KEY" in need.how)
    return type(call), further if further and not isinstance(call, Route) else entry_and_service(call)


@cases(group=further_needs)
def test_permissions(site, call):
    with Trial(site, call) as trial:
        with trial.unchanged() as before:
            for permission in trial.permissions:
                trial.expect_denial(f"without {permission}", trial.exactly(without=[permission]))
            for permission in trial.permissions:
                # Such a Deny applies only if the decision has all of these condition keys.
                condition = {"Condition": {"ForAnyValue:StringEquals": permission.context}} if permission.context else {}
                trial.expect_denial(f"with a Deny of {permission} {permission.context}", [*trial.everything(), permission.statement("Deny", **condition)])
        trial.expect_success(trial.exactly(), before)


def has_resource_policy(need, name):
    return is_shared(need) and not name.startswith(("new_", "all_"))


@cases(lambda call: any(has_resource_policy(*pair) for pair in call.needs()) and "RemovePermission" not in call.what, group=type)
def test_resource_policies(site, call):
    """A Deny in one holds, and an Allow in one is enough."""
    principal = {"Principal": {"AWS": site.user.arn}}
    with Trial(site, call, alone=True) as trial:
        shared = [permission for permission in trial.permissions if permission.is_shared and permission.resource.set_policy]
        allows = collections.defaultdict(list)
        for permission in shared:
            permission.resource.set_policy(document([permission.statement("Deny", **principal)]))
            with trial.unchanged():
                trial.expect_denial(f"with the resource's Deny of {permission}", trial.everything())
            allows[permission.arn].append(permission.statement(**principal))
            permission.resource.set_policy(document(allows[permission.arn]))
        trial.expect_success(trial.exactly(without=shared))


def names_stream(call):
    text = call.what + str(getattr(call, "arguments", ""))
    names = {name for _, name in call.needs()}
    return "stream" in names and (isinstance(call, Frame) or "{stream}" in text or "{stream.arn}" in text or "{sql_text}" in text or "{select}" in text
                                  or call.what in ("kinesis_CreateChannel", "firehose_CreateDeliveryStream", "kinesisanalytics_CreateApplication",
                                                   "kinesisanalytics_AddApplicationInput"))


@cases(lambda call: names_stream(call) and not call.shows and call.what != "weirctl archive skip {stream} 0 --dry-run", group=entry_and_service)
def test_hidden_streams(site, call):
    """The same request for a stream of queues or topics fails, whatever the policy allows. Its damage may be counted and skipped."""
    with Trial(site, call) as trial:
        request, stream = json.dumps(trial.request), trial.scene.stream
        for name, number in site.hidden_streams.items():
            changed = request.replace(stream.name, name).replace(str(stream.shard), str(number << 32))
            assert changed != request
            trial.request = json.loads(changed)
            outcome, text = trial.send([ALLOW_ALL])
            assert outcome != OK, f"{name}: {text}"


@cases(lambda call: (call.shows and "kinesis_ListShards" in call.rules) or call.what == "cloudwatch_ListMetrics", group=type)
def test_lists_omit_hidden_streams(site, call):
    hidden = site.hidden_streams
    with Trial(site, call) as trial:
        site.grant([ALLOW_ALL])
        outcome, text = call.send(site, json.loads(json.dumps(trial.request).replace(trial.scene.stream.name, "_weir")))
        assert outcome == OK, text
        assert not [name for name in hidden if name in text]


@pytest.mark.main
def test_no_policy_opens_the_other_methods(site):
    site.grant([ALLOW_ALL])
    calls = [call for name, method in METHODS.items() if name not in USER_METHODS and method.kind == "CALL" for call in frames(name, "")]
    outcomes = {str(call): call.send(site, call.request(site.shared)) for call in calls + change("", *ONLY_ADMINISTRATORS)}
    assert not {name: text for name, (outcome, text) in outcomes.items() if outcome != DENIED}
