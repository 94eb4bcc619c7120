"""Policies of the last release still work: its programs require the same permissions as today's rules.

This also finds a permission that a rule has lost, which no test that is generated from the rules can."""

import pytest
from old_programs import programs_of, releases

from .calls import CALLS
from .site import CLUSTER
from .trial import Trial

pytestmark = pytest.mark.cluster(**CLUSTER)


@pytest.fixture(scope="module")
def bin_dir():
    return programs_of(releases()[-1])


@pytest.mark.parametrize("call", [call for call in CALLS if call.is_released], ids=str)
def test_the_release_required_the_same(site, call):
    with Trial(site, call, is_before_2_0=True) as trial:
        for permission in trial.required:
            trial.expect_denial(f"without {permission}", trial.exactly(without=[permission]))
        trial.expect_success(trial.exactly())
