"""Every change has an audit record, and the name of the changed resource finds it."""
import json
import re

import pytest

from harness import wait_until

from .calls import cases
from .resources import KINDS
from .site import WITH_KAFKA
from .trial import Trial

pytestmark = pytest.mark.cluster(**WITH_KAFKA)
# Calls that move data, or keep a consumer going. They have one record a day, which is no change.
USES = re.compile(r"_(Put|Update|Delete)(Record|Item|Metric)|WriteItem|SubscribeToShard|QueueRecords|(Send|Receive|Delete|Change)Message|[pP]ublish|"
                  r"^weir (put|consume|queue (send|receive|replay))|/(records|messages|replay) |^TRAFFIC|Kafka (Produce|\w+Group$|Heartbeat)")
# Changes of the whole cluster through an AWS API. Their action says what they have changed.
OF_THE_ACCOUNT = re.compile("UpdateAccountSettings")
# The queue that a cancelled move was filling has fewer messages, but nothing of it was changed.
SIDE_EFFECTS = re.compile("CancelMessageMoveTask|redrive.*--cancel|DELETE .*/redrive|DeleteChannel")
# A new mapping has no ID yet when it is authorized.
FOUND_BY = {"new_mapping": "function"}


def changes(site, *options):
    said = site.cluster.run("weirctl", "audit", "--changes", "--json", "--count", "50", "--name", "user", *options, check=False)
    return said.stdout.splitlines()


def is_change(call):
    return call.changes is not False and not call.then and (not USES.search(str(call)) or re.search("/topics/.*/replay|DeleteGroups", str(call)))


@cases(is_change, group=type)
def test_a_change_is_found_by_its_resource(site, call):
    with Trial(site, call) as trial:
        earlier, before = set(changes(site)), trial.state()
        trial.expect_success(trial.everything(), before)
        after = trial.state()
        new = wait_until(lambda: set(changes(site)) - earlier, 20, "the change has no record")
        named = {resource["ARN"] for line in new for resource in json.loads(line)["resources"]}
        assert named - {"*"} or OF_THE_ACCOUNT.search(str(call)), "its records name no resource"
        for name in before if not SIDE_EFFECTS.search(str(call)) else ():
            if before[name] != after[name] and not (name == "key" and "CreateKey" in call.what):
                resource = trial.scene[FOUND_BY.get(name, name)]
                wanted = resource.arn if KINDS[name] in ("KEY", "KMS", "CHANNEL", "MAPPING") else resource.name
                wait_until(lambda wanted=wanted: set(changes(site, "--resource", wanted)) - earlier, 20, f"no record names {wanted}, but {named}")
