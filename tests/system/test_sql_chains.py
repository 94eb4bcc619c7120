"""Random chains of SQL updates count every record once. WEIR_TEST_SEED chooses the texts and the records."""
import os
import random
import re
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from harness import Failed, wait_for
from harness.sql import lines, rows_of, stamp

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

SEED = int(os.environ.get("WEIR_TEST_SEED", 1))
Text = namedtuple("Text", "kind first second split keys delay has_starts")
CHOICES = Text(kind=["rows", "window", "chain", "union", "half", "having", "last"], first=[1, 2, 3, 6], second=[1, 2, 5], split=["w < 1", "w < 2", "w > 0"],
               keys=["k", "w", "k, w"], delay=[5, 20, 100], has_starts=[False, True])


def sql_of(text, name):
    """Each row has a count of records and the sum of their IDs. The records that end the input have n = 0."""
    def rows(where):
        return f"SELECT n, id FROM e WHERE {where}"

    def window(length, source="e", where="TRUE"):
        sums, interval = "SUM(n) AS n, SUM(id) AS id", f"INTERVAL '{length}' MINUTE"
        if not text.has_starts:
            return f"SELECT {sums} FROM {source} WHERE {where} GROUP BY {text.keys}, TUMBLE(ts, {interval})"
        step = f"STEP(s.ROWTIME BY {interval})"
        return f"SELECT {step} AS ROWTIME, {sums} FROM {source} s WHERE {where} GROUP BY {text.keys}, {step}"

    bounds = f"(ts, INTERVAL '{text.first}' MINUTE)"
    inner = f"(SELECT k, w, SUM(n) AS n, SUM(id) AS id, TUMBLE_ROWTIME{bounds} AS ts FROM e GROUP BY k, w, TUMBLE{bounds})"
    by_w = f"SELECT SUM(n) AS n, SUM(id) AS id FROM e GROUP BY k, w, TUMBLE(ts, INTERVAL '%d' MINUTE) HAVING %s ({text.split})"
    query = {"rows": rows("TRUE"), "window": window(text.first), "chain": window(text.second, inner),
             "frame": f"SELECT COUNT(*) OVER (PARTITION BY {text.keys} ORDER BY ts ROWS 1 PRECEDING) AS c, n, id FROM e",
             "range": f"SELECT COUNT(*) OVER (PARTITION BY {text.keys} ORDER BY ts RANGE INTERVAL '{text.first}' SECOND PRECEDING) AS c, n, id FROM e",
             "union": f"{window(text.first, where=text.split)} UNION ALL {window(text.second, where=f'NOT ({text.split})')}",
             "having": f"{by_w % (text.first, '')} UNION ALL {by_w % (text.second, 'NOT')}",
             "last": f"{rows(f'NOT ({text.split})')} UNION ALL {window(text.first, where=text.split)}",
             "sorted": "SELECT ts, n, id FROM e ORDER BY ts, id",
             "half": f"{window(text.first, where=text.split)} UNION ALL {rows(f'NOT ({text.split})')}"}[text.kind]
    return f"""CREATE TABLE e (id BIGINT, n BIGINT, k INT, w INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '{text.delay}' SECOND);
        CREATE STREAM o WITH ('stream' = '{name}') AS {query};"""


def refills(old, new):
    """Whether a new window is meant to include records that were already written: see docs/using/analytics.md."""
    return (old.kind == "rows" and new.kind in ("window", "chain", "union", "having")) or (old.kind == new.kind == "window" and old.first % new.first != 0)


def random_chain(rng):
    chain, length = [Text(*map(rng.choice, CHOICES))._replace(kind=rng.choice(CHOICES.kind[1:]))], rng.choice([3, 4])
    while len(chain) < length:
        old = chain[-1]
        new = old._replace(**{field: rng.choice(getattr(CHOICES, field)) for field in rng.sample(Text._fields, rng.choice([1, 2, 7]))})
        if sql_of(new, "") != sql_of(old, "") and not refills(old, new):
            chain.append(new)
    return chain


def run_chains(c, rng, chains, layouts=("1", "1+2")):
    apps = {f"a{i}": (chain, rng.choice(layouts)) for i, chain in enumerate(chains)}
    count = 0

    def totals(name):
        rows = rows_of(c, name)
        return sum(row[-2] for row in rows), sum(row[-1] for row in rows)

    def put(records):
        nonlocal count
        c.run("weir", "put", "e", stdin=lines(records))
        count += len(records)
        for name in apps:
            wait_for(f"{name} to read {count} records", 90, lambda name=name: c.json("weirctl", "sql", "describe", name)["counts"]["read"] >= count)

    def deploy(name, step):
        def starts():
            return len(re.findall(f" {name}[:,].* resuming", c.log("analyst-1")))

        chain, tasks = apps[name]
        if step == 0:
            c.create(name, 1)
            c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql_of(chain[0], name))
        elif step < len(chain):
            before = starts()
            c.run("weirctl", "sql", "update", name, "-", stdin=sql_of(chain[step], name))
            wait_for(f"version {step + 1} of {name}", 90, lambda: starts() > before)

    print(f"WEIR_TEST_SEED={SEED}", *apps.items(), sep="\n")
    c.create("e", 1)
    for step in range(max(map(len, chains))):
        with ThreadPoolExecutor(len(apps)) as pool:
            list(pool.map(deploy, apps, [step] * len(apps)))
        size = rng.randrange(10, rng.choice([60, 900])) if step else rng.randrange(490, 530)
        put([{"id": i, "n": 1, "k": rng.randrange(8), "w": rng.randrange(3), "ts": stamp(i + rng.randrange(4))} for i in range(count, count + size)])
        print(f"version {step + 1} ends after {count} records")
    expected = count, sum(range(count))
    put([{"id": 0, "n": 0, "k": k, "w": w, "ts": stamp(9000 * i)} for i in range(1, 5) for k in range(8) for w in range(3)])
    with suppress(Failed):  # the assertion names the outputs that lack records
        wait_for("the last rows", 20, lambda: all(totals(name) >= expected and any(row[-2] == 0 for row in rows_of(c, name)) for name in apps))
    wrong = [f"{name}: {found} instead of {expected}: {apps[name]}" for name in apps if (found := totals(name)) != expected]
    assert not wrong, "\n".join(wrong)


def test_random_chains(own_cluster):
    rng = random.Random(SEED)
    run_chains(own_cluster, rng, [random_chain(rng) for _ in range(12)])


def test_results_move_to_other_windows(own_cluster):
    wide = Text("having", 6, 1, "w < 2", "k", 5, False)
    narrow, window = wide._replace(split="w < 1"), wide._replace(kind="window", first=1)
    run_chains(own_cluster, random.Random(1), [[wide, narrow], [narrow, wide, narrow], [wide, narrow],
                                               [wide._replace(kind="last"), narrow._replace(kind="last")],
                                               *([window._replace(first=n), window._replace(kind="sorted")] for n in (1, 6, 7))])


def test_a_window_equals_that_of_another_branch(own_cluster):
    equal = Text("having", 6, 6, "w < 2", "k", 5, False)
    others = equal._replace(first=1), equal._replace(second=1)
    run_chains(own_cluster, random.Random(1), [chain for other in others for chain in ([equal, other], [other, equal], [other, equal, other])])


def test_records_move_to_other_windows(own_cluster):
    union = Text("union", 6, 1, "w < 2", "k", 5, False)
    half, chain = union._replace(kind="half"), union._replace(kind="chain", first=1)
    shifted = chain._replace(has_starts=True)  # ROWTIME is 1 ms later than TUMBLE_ROWTIME
    run_chains(own_cluster, random.Random(1), [[union, union._replace(split="w < 1")], [half, half._replace(split="w < 1")],
                                               [half._replace(kind="window"), half], [half, half._replace(kind="window")], [shifted, chain], [chain, shifted]])


def test_rows_wait_for_their_peers_during_an_update(own_cluster):
    over = Text("range", 1, 1, "w < 2", "k", 5, False)
    rows, window, frame = (over._replace(kind=kind) for kind in ("rows", "window", "frame"))
    run_chains(own_cluster, random.Random(1), [[over, frame, over], [frame, over, rows], [window, over, window], [over, window, over],
                                               [over, over._replace(keys="w"), over._replace(first=2)], [over, over._replace(delay=20), over]])


def test_a_sort_comes_or_goes(own_cluster):
    ordered = Text("sorted", 6, 1, "w < 2", "k", 5, False)
    frame, window = ordered._replace(kind="frame"), ordered._replace(kind="window")
    run_chains(own_cluster, random.Random(1), [[ordered, frame, ordered._replace(delay=100)], [ordered, window],
                                               [frame, frame._replace(kind="range", delay=20)]])


def test_rows_begin_to_wait(own_cluster):
    rows = Text("rows", 6, 1, "w < 2", "k", 20, False)
    frame = rows._replace(kind="frame")
    run_chains(own_cluster, random.Random(1), [[frame, rows, frame], *([rows, rows._replace(kind=kind)] for kind in ("frame", "range", "sorted", "half"))])


def test_keys_change_after_a_drain_that_changed_the_delay(own_cluster):
    first = Text("having", 1, 2, "w > 0", "k", 20, False)
    seconds = [first._replace(second=1, split="w < 1", delay=delay) for delay in (5, 100)]
    run_chains(own_cluster, random.Random(1), [[first, second, second._replace(kind="window", keys="w")] for second in seconds], ["1+2"])
