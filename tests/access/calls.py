"""All calls, as pytest's parameters."""
import pytest

from . import aws_calls, kafka_calls, native_calls

CALLS = [*aws_calls.all_calls(), *native_calls.all_calls(), *kafka_calls.all_calls()]


def cases(wanted=lambda call: True, group=None):
    """The first call of each group(call) is in the default tier."""
    calls = list(filter(wanted, CALLS))
    first = {group(call): id(call) for call in reversed(calls) if group}
    return pytest.mark.parametrize("call", [pytest.param(call, id=str(call), marks=[pytest.mark.main] * (id(call) in first.values())) for call in calls])
