"""The comparison of tests/bench/run."""
import os

from streams import pairs


def turns(*rates):
    return [{"turn": turn, "records_per_s": rate} for turn, rate in enumerate(rates) if rate]


def test_a_drift_of_the_machine_is_not_in_the_ratio():
    assert pairs.ratio_text(turns(200, 100, 55), turns(100, 50, 25), "records_per_s") == "x2.00 (2.00-2.20)"


def test_a_failed_turn_has_no_ratio():
    assert pairs.ratios(turns(200, None, 60), turns(100, 50, None), "records_per_s") == [2]


def test_the_limit_is_what_is_used_up():
    idle = dict.fromkeys(("client_cores", "disk_busy", "cores", "other_cores", "stolen_cores"), 0)
    used = [{}, {"disk_busy": 0.95}, {"client_cores": 0.97}, {"cores": len(os.sched_getaffinity(0)), "disk_busy": 0.5}]
    assert [pairs.limit_of(idle | one) for one in used] == ["none", "disk", "generator", "cores"]
    assert pairs.limits([{"limit": name} for name in ("disk", "cores", "cores")]) == "cores, disk"
