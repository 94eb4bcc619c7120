"""The checker of Kafka's clients finds each kind of wrong history."""
import pytest

from harness.kafka_history import LINEAGE, History

LOG = {(0, 0): "a", (0, 1): "b", (0, 2): "c", (1, 0): "d"}


def history_with(log=LOG, first=0, may_trim=0):
    """Each record but c was acknowledged, at a moment that is its offset. The group has read a and b, and committed after each."""
    history = History()
    history.sent, history.refused, history.may_trim = set("abcdxy"), {"x"}, {0: may_trim}
    history.acknowledged = [(place, value, place[1]) for place, value in LOG.items() if value != "c"]
    for offset in 0, 1:
        history.read.add(((0, offset), LOG[0, offset]))
        history.consumed.add((0, offset))
        history.begin_commit(0, offset + 1, offset).is_acknowledged = True
    history.set_log(log, {0: first, 1: 0}, len(history.acknowledged))
    return history


def without(*places):
    return {place: value for place, value in LOG.items() if place not in places}


@pytest.mark.parametrize("log, kinds", [
    (LOG, set()),
    (without((0, 2)), set()),
    (LOG | {(1, 1): "y"}, set()),
    (without((1, 0)), {"not at its offset"}),
    (LOG | {(0, 0): "b", (0, 1): "a"}, {"not at its offset", "two contents"}),
    (LOG | {(1, 1): "a"}, {"repeated"}),
    (LOG | {(1, 2): "y"}, {"gap"}),
    (LOG | {(1, LINEAGE): "y"}, {"gap"}),
    (LOG | {(1, 1): "x"}, {"refused and stored"}),
    (LOG | {(1, 1): "z"}, {"never sent"}),
])
def test_logs(log, kinds):
    assert history_with(log).violations().keys() == kinds


def test_what_one_reader_saw_must_not_change():
    history = history_with()
    history.read.add(((0, 2), "y"))
    assert history.violations(may_lose={0, 1, 2}) == {"two contents": [((0, 2), ["c", "y"])]}


def test_a_loss_covers_only_its_moments_and_must_skip_offsets():
    recovered = without((0, 1), (0, 2))
    assert history_with(recovered | {(0, LINEAGE + 1): "b"}).violations(may_lose={1}) == {}
    assert history_with(recovered | {(0, LINEAGE + 1): "y"}).violations(may_lose={2}).keys() == {"not at its offset"}
    assert history_with(recovered | {(0, 1): "y"}).violations(may_lose={1}).keys() == {"two contents"}
    assert history_with(recovered | {(0, 2): "y"}).violations(may_lose={1}).keys() == {"gap"}


def test_records_expire_only_where_they_may():
    assert history_with(without((0, 0)), first=1, may_trim=1).violations() == {}
    assert history_with(without((0, 0)), first=1).violations().keys() == {"not at its offset", "gap"}
    assert history_with(without((0, 0)) | {(0, 3): "a"}, first=1, may_trim=1).violations().keys() == {"repeated"}


@pytest.mark.parametrize("offset, may_undo, is_right", [(2, (), True), (3, (), True), (1, (), False), (-1, (), False), (4, (), False),
                                                        (1, {1}, True), (-1, {1}, False), (-1, {0, 1}, True)])
def test_commits(offset, may_undo, is_right):
    history = history_with()
    history.consumed.add((0, 2))
    history.begin_commit(0, 3, 2)
    history.positions.append((0, offset, history.acknowledged_commits(0)))
    assert history.violations(may_undo=may_undo).keys() == (set() if is_right else {"commit lost"})


def test_the_group_skips_nothing_and_no_producer_is_forgotten():
    history = history_with()
    history.consumed.remove((0, 0))
    history.forgotten.append((1, "out of order"))
    assert history.violations() == {"skipped by the group": [(0, 0)], "producer forgotten": ["out of order"]}
    assert history.violations(may_lose={1}).keys() == {"skipped by the group"}
