"""A distant consumer's reads grow with its backlog, however many idle shards it has. Round trips are counted, and not timed."""
import time

import pytest
from harness import Administrator
from harness.backlog import consume, fill_one_shard, native_calls


@pytest.mark.parametrize(("method", "options"), [("READ", ()), ("SUBSCRIBE_CREDIT", ("--push",))])
def test_a_busy_shard_among_idle_ones_needs_few_round_trips(site, method, options):
    fill_one_shard(site, Administrator(site), "wide", shards=40, records=4000)
    site.far_clients(40)
    before, began = native_calls(site, method), time.monotonic()
    consume(site, "wide", "reader", 4000, *options)
    of_idle_shards = 39 * (2 + int(time.monotonic() - began) // 5) if method == "READ" else 0  # a first read, and long polls
    assert 20 <= native_calls(site, method) - before < 100 + of_idle_shards  # 40 MB take 300 reads of a 40th of the memory
