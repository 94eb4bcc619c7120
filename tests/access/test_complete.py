"""Every need of a rule, AWS operation, native method, route and request of Kafka's has a call, or a reason here."""
import fnmatch

import pytest
from console_client import ROUTES

from .calls import CALLS
from .entries import Frame, KafkaRequest, Route, service_model
from .rules import RULES, USER_METHODS, aws_operations, find

pytestmark = pytest.mark.main

UNREACHED_NEEDS = {
    "* SOURCE STREAM_QUEUE": "no client creates a delivery from a queue over a stream",
    "iam_Re*Certificate *": "they also need an admin certificate, which tests/system/test_revocation.py shows",
    "kinesisanalytics_*InputProcessingConfiguration * STREAM": "these operations are always rejected",
    "kinesisanalytics_*ReferenceDataSource * STREAM": "the API cannot add a reference table",
    "sts_AssumeRoleWithWebIdentity *": "no user's policy counts, which test_effects.py shows",
    "weir_DecryptMessage OWN [ST]*": "tests/system/test_keys.py has the former keys of streams and topics",
}
ROUTES_OF_EVERY_USER = {"POST /session", "GET /session", "DELETE /session", "POST /links", "POST /may", "POST /sql/check", "GET /live",
                        "DELETE /live/:live/watches/:watch", "GET /sso", "POST /sso"}
METHODS_OF_EVERY_USER = {"HELLO", "ACT_AS", "ALLOCATE_PRODUCERS", "SUBSCRIBE_CREDIT", "GET_IDENTITY", "WEB_IDENTITY"}
KAFKA_REQUESTS_OF_EVERY_USER = {"DescribeAcls", "CreateAcls", "DeleteAcls",  # these are always refused
                                "ApiVersions", "SaslHandshake", "SaslAuthenticate", "DescribeCluster", "InitProducerId"}
# The methods without one fixed rule, and the start of a call that sends each.
SENDERS = {
    "EVENTS": "weirctl events", "LAG_HISTORY": "GET /history of=app",
    "HISTORY": "GET /history of=stream", "SHARD_STATUS": "weirctl shard list", "CREATE_STREAM": "weirctl stream create",
    "DELETE_STREAM": "weirctl stream delete", "CHANGE_RETENTION": "weirctl stream retention", "RESHARD": "weirctl stream reshard",
    "STREAM_CONTROL": "weirctl stream mode", "ARCHIVE_CONTROL": "weirctl archive set", "LEASE_SYNC": "weir consume", "APP_CONTROL": "weirctl app",
    "KEY_CONTROL": "weirctl key", "RIGHTS_CONTROL": "weirctl iam", "DEFINITION_CONTROL": "weirctl delivery", "TOPIC_CONTROL": "weirctl topic",
    "QUEUE_CONTROL": "weir queue create", "QUEUE_SEND": "weir queue send", "QUEUE_RECEIVE": "weir queue receive", "QUEUE_LOOK": "weir queue peek",
    "QUEUE_ORDER": "weir queue purge", "SNS_CALL": "weir topic create", "USAGE": "weirctl usage",
    "REJECTED_CONTROL": "weir rejected", "ERASE": "weirctl stream erase",
}


def test_every_need_has_a_call():
    missing = {need for needs in RULES.values() for need in needs} - {need for call in CALLS for need, _ in call.needs()}
    names = {f"{need.rule} {need.role} {need.kind}" for need in missing}
    excused = [fnmatch.filter(names, pattern) for pattern in UNREACHED_NEEDS]
    assert all(excused), "a pattern is no longer needed"
    assert not names.difference(*excused)


def test_every_aws_operation_has_a_call():
    for name in aws_operations() - {call.what for call in CALLS}:
        service, operation = name.split("_")
        assert service == "iam" and operation not in service_model(service).operation_names, name  # only weirctl sends these


def test_every_route_has_a_call():
    assert ROUTES.keys() - {call.route.name for call in CALLS if isinstance(call, Route)} == ROUTES_OF_EVERY_USER


def test_every_method_has_a_call():
    sent = {call.what.split()[0] for call in CALLS if isinstance(call, Frame)}
    sent |= {method for method, start in SENDERS.items() if any(call.what.startswith(start) for call in CALLS)}
    assert USER_METHODS.keys() - sent == METHODS_OF_EVERY_USER


def test_every_kafka_request_has_a_call():
    sent = {call.what.split()[0] for call in CALLS if isinstance(call, KafkaRequest)}
    assert set(find(r'API\(\w+, \w+, "(\w+)"', "broker/kafka/wire/messages.def")) - sent == KAFKA_REQUESTS_OF_EVERY_USER
