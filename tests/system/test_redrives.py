"""A redrive follows one that was interrupted or still runs, and the function returns other results by then."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from test_late_keys import PARTITIONED, RECORDS, Delivery

from delivery_trouble import Rig
from harness import wait_for
from harness.base import expect_throughout
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=3, deliveries=2)

PLAIN = "--prefix", "data/"
MOVED = "--prefix", "data/moved/"
BROKEN, DENIED = (500, "InternalError"), (403, "AccessDenied")
QUIET, WARNED = (0, False), (2, True)


@pytest.fixture(scope="module")
def rig(cluster):
    cluster.local("term", "delivery-2")
    return Rig(cluster)


@pytest.fixture
def delivery(rig, subscribers):
    made = Delivery(rig, subscribers)
    yield made
    rig.ctl("delete", made.name)


def reject(delivery, *options):
    delivery.keys = {1: None, 2: None}
    delivery.rig.deliver(delivery.name, RECORDS, *delivery.options, *options)
    delivery.rig.wait(delivery.name, delivery.failed_ids, {1, 2})


def reject_for(delivery, has_function):
    """A redrive then accepts both records."""
    reject(delivery, *PLAIN)
    delivery.keys = {1: "a", 2: "b"}
    if not has_function:
        delivery.rig.ctl("update", delivery.name, "--through", "")


@contextlib.contextmanager
def reject_rows(delivery, rig):
    name, delivery.keys = delivery.name, {1: None, 2: None}
    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE t (id int)")
        rig.ctl("target", "create", f"{name}-db", "--postgres", database.url)
        rig.deliver(name, RECORDS, "--target", f"{name}-db", "--table", "t", "--columns", "id int", "--through", f"{name}-f",
                    "--backup", name, "--backup-bucket", "raw")
        rig.wait(name, delivery.failed_ids, {1, 2})
        yield database


def fail(delivery, text):
    def attempt():
        result = delivery.rig.ctl("redrive", delivery.name, check=False)
        assert result.returncode != 0, delivery.ids()
        return text in result.stderr
    wait_for(text, 60, attempt)


def markers(delivery):
    return [key for key in list(delivery.store.objects) if key.endswith(".results")]


def interrupt(delivery, keys):
    delivery.keys = keys
    fail(delivery, "InternalError")
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None


def data_keys(delivery):
    return [key for key in list(delivery.store.objects) if key.startswith("raw/data/")]


def expect_report(delivery, keys):
    """Nothing is deleted. The command names one of the objects, and the log all of them."""
    result = wait_for("the redrive", 60, lambda: (done := delivery.rig.ctl("redrive", delivery.name, check=False)).returncode == 0 and done)
    assert set(keys) <= set(delivery.store.objects)
    assert any(key.removeprefix("raw/") in result.stderr for key in keys)
    assert all(key.removeprefix("raw/") in delivery.rig.cluster.log("delivery-1") for key in keys)


def test_the_only_copy_stays(delivery, rig):
    """An error object is restored after its redrive, and a function has been added that drops its records."""
    reject(delivery, *PLAIN)
    errors, delivery.stuck = dict(delivery.store.objects), None
    rig.ctl("update", delivery.name, "--through", "")
    assert delivery.redrive() == QUIET
    for key in errors:
        delivery.store.objects[key] = delivery.store.objects.pop(f"{key}.redriven")
    delivery.failure = "Dropped"
    rig.ctl("update", delivery.name, *delivery.options)
    expect_report(delivery, data_keys(delivery))


def test_a_listing_that_fails(delivery):
    reject(delivery, *PLAIN)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    delivery.store.reply_to = lambda _, key: "prefix=data/" in key and DENIED
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


def test_a_large_prefix_is_not_listed_to_its_end(delivery):
    def page(_, key):
        if "prefix=data/" not in key or len(pages) == 100:
            return None
        pages.append("".join(f"<Contents><Key>data/{len(pages):03}/{n:03}</Key></Contents>" for n in range(1000)))
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{len(pages)}</NextContinuationToken>"
        return 200, f"<ListBucketResult>{more}{pages[-1]}</ListBucketResult>".encode()

    reject(delivery, *PARTITIONED)
    pages, delivery.keys, delivery.stuck, delivery.store.reply_to = [], {1: "a", 2: "b"}, None, page
    assert (delivery.redrive(), len(pages)) == (QUIET, 10)
    assert f"{delivery.name}: the search for a redrive without a marker" in delivery.rig.cluster.log("delivery-1")


def test_a_denied_deletion_repeats_nothing(delivery, rig):
    reject(delivery, *PARTITIONED)
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    delivery.store.reply_to = lambda method, _: method == "DELETE" and (403, "AccessDenied")
    assert delivery.redrive() == QUIET
    delivery.keys, delivery.store.reply_to = {1: "c", 2: "c"}, lambda *_: None
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


@pytest.mark.parametrize("had_function", [False, True])
@pytest.mark.parametrize("has_function", [False, True])
def test_an_update_in_between_repeats_nothing(delivery, rig, had_function, has_function):
    """Nor does an outage after the update make it give up the earlier version."""
    reject_for(delivery, had_function)
    interrupt(delivery, {1: "a", 2: "b"})
    rig.ctl("update", delivery.name, *MOVED, "--through", f"{delivery.name}-f" if has_function else "")
    delivery.stuck = "raw/data/2"
    fail(delivery, "InternalError")
    delivery.stuck = None
    assert (delivery.redrive(), delivery.ids(), markers(delivery)) == (QUIET, [1, 2], [])


@pytest.mark.parametrize("has_function", [False, True])
def test_new_errors_of_the_earlier_version_are_delivered_once(delivery, rig, has_function):
    reject_for(delivery, has_function)
    rig.ctl("update", delivery.name, "--partition", "p=.id | select(. == 1)", "--prefix", "data/!{partitionKeyFromQuery:p}/")
    delivery.store.reply_to = lambda method, key: method == "PUT" and key.endswith(".redriven") and BROKEN
    delivery.stuck = None
    fail(delivery, "InternalError")
    assert delivery.ids() == [1]
    delivery.store.reply_to = lambda *_: None
    rig.ctl("update", delivery.name, "--partition", "", *MOVED)
    assert (delivery.redrive(), delivery.redrive(), delivery.ids()) == (QUIET, QUIET, [1, 2])


@pytest.mark.parametrize("has_function", [False, True])
def test_a_redrive_that_stored_nothing_follows_the_update(delivery, rig, has_function):
    reject_for(delivery, has_function)
    delivery.store.code_of = lambda key: 403 if key.startswith("raw/data/") else 200
    fail(delivery, "AccessDenied")
    rig.ctl("update", delivery.name, *MOVED)
    delivery.store.code_of = lambda _: 200
    assert (delivery.redrive(), delivery.ids(), len(delivery.store.lines("raw/data/moved/"))) == (QUIET, [1, 2], 2)


@pytest.mark.parametrize("has_function", [False, True])
def test_a_version_that_cannot_finish_is_reported(delivery, rig, has_function):
    """Also by the redrive after the one that gave it up."""
    reject_for(delivery, has_function)
    interrupt(delivery, {1: "a", 2: "b"})
    rig.ctl("update", delivery.name, *MOVED)
    delivery.store.reply_to, delivery.stuck = lambda _, key: "data/2" in key and DENIED, "raw/data/moved/"
    interrupt(delivery, {1: "a", 2: "b"})
    assert (delivery.redrive(), delivery.ids(), markers(delivery)) == (WARNED, [1, 1, 2, 2], [])


def test_a_begun_object_is_finished_even_before_from(delivery, rig):
    """Or its new errors could be redriven first, and would then be stored again."""
    reject(delivery, *PLAIN)
    interrupt(delivery, {1: "a", 2: "b"})
    rig.ctl("redrive", delivery.name, "--from", "2100-01-01T00:00:00Z")
    assert (delivery.ids(), markers(delivery)) == ([1, 2], [])


def test_a_replaced_target_that_is_down_blocks_nothing(delivery, rig):
    name = delivery.name
    with reject_rows(delivery, rig):
        delivery.store.reply_to = lambda _, key: key.endswith(".redriven") and BROKEN
        interrupt(delivery, {1: "a", 2: "b"})
    delivery.store.reply_to = lambda *_: None
    rig.ctl("update", name, *delivery.options, *PLAIN, "--table", "", "--columns", "")
    assert (delivery.redrive(), len(data_keys(delivery)), markers(delivery)) == (WARNED, 1, [])


def test_a_replaced_endpoint_gets_nothing_more(delivery, rig, subscribers):
    name, endpoint, delivery.keys = delivery.name, subscribers(lambda _: 500), {1: None, 2: None}
    rig.ctl("target", "create", f"{name}-http", "--http", endpoint.url)
    rig.deliver(name, RECORDS, "--target", f"{name}-http", "--through", f"{name}-f", "--backup", name, "--backup-bucket", "raw")
    delivery.counted("rejected")
    delivery.keys, delivery.stuck = {1: "a", 2: "b"}, None
    fail(delivery, "500")
    rig.ctl("update", name, *delivery.options, *PLAIN)
    endpoint.respond = lambda request: (200, {"requestId": request.json()["requestId"], "timestamp": 1})
    delivery.redrive()
    assert (len(endpoint.accepted()), len(data_keys(delivery)), markers(delivery)) == (0, 1, [])


def test_a_marker_cannot_name_a_version_from_before_its_errors(delivery, rig):
    name, delivery.keys = delivery.name, {1: None, 2: None}
    rig.deliver(name, [], "--target", "lake", "--prefix", f"{name}-former/")
    rig.ctl("update", name, *delivery.options, *PLAIN)
    rig.cluster.local("restart", "delivery-1")
    rig.put(name, RECORDS)
    rig.wait(name, delivery.failed_ids, {1, 2})
    interrupt(delivery, {1: "a", 2: "b"})
    [key], objects = markers(delivery), delivery.store.objects
    objects[key] = objects[key][:8] + objects[key][8:12].replace(b"\2", b"\1")
    assert (delivery.redrive()[1], rig.lines(f"{name}-former"), delivery.ids()) == (True, [], [1, 2])


def test_committed_rows_do_not_become_errors_in_an_outage(delivery, rig):
    with reject_rows(delivery, rig) as database:
        rig.ctl("update", delivery.name, "--retry", "1s")
        delivery.store.reply_to = lambda _, key: key.endswith(".redriven") and BROKEN
        interrupt(delivery, {1: "a", 2: "b"})
        delivery.store.reply_to = lambda *_: None
        database.run("ALTER TABLE weir_delivery RENAME TO marks; CREATE TABLE weir_delivery ()")
        rig.ctl("redrive", delivery.name, check=False)
        database.run("DROP TABLE weir_delivery; ALTER TABLE marks RENAME TO weir_delivery")
        assert (delivery.redrive(), database.rows("TABLE t")) == (QUIET, RECORDS)


@contextlib.contextmanager
def crash_after_backup(delivery, rig, has_function=False):
    """The store takes the error object but fails the request, so the worker dies before its checkpoint."""
    name, delivery.stuck = delivery.name, "raw/"
    with contextlib.closing(Postgres()) as database:
        rig.ctl("target", "create", f"{name}-db", "--postgres", database.url)
        rig.deliver(name, RECORDS, "--target", f"{name}-db", "--table", "t", "--columns", "id int", "--retry", "1s",
                    "--backup", name, "--backup-bucket", "raw", *(["--through", f"{name}-f"] if has_function else []))
        wait_for("the error object", 60, lambda: delivery.store.objects)
        database.run("CREATE TABLE t (id int)")
        delivery.restart()
        yield database


@pytest.mark.parametrize("error", [BROKEN, DENIED], ids=["broken", "denied"])
def test_a_backup_that_cannot_be_read_gives_a_warning(delivery, rig, error):
    delivery.store.read_error = error
    with crash_after_backup(delivery, rig):
        delivery.health_says("backup cannot be read")


@pytest.mark.parametrize("has_function, failed_reads", [(False, 0), (True, 0), (False, 10)])
def test_a_batch_in_the_backup_stays_out_of_the_table(delivery, rig, has_function, failed_reads):
    errors = iter([BROKEN] * failed_reads)  # the S3 client itself gets past nine
    delivery.store.reply_to = lambda method, key: method == "GET" and key in delivery.store.objects and next(errors, None)
    with crash_after_backup(delivery, rig, has_function) as database:
        wait_for("the batch", 120, lambda: rig.cluster.json("weirctl", "delivery", "describe", delivery.name)["counts"]["rejected"]
                 or database.rows("TABLE t"))
        assert (delivery.redrive(), database.rows("TABLE t")) == (QUIET, RECORDS)


@pytest.mark.parametrize("table, failed", [("missing", {1, 2}), ("strict", {2})])
def test_an_update_warns_if_the_backup_may_have_the_batch(delivery, rig, table, failed):
    name, delivery.stuck = delivery.name, "raw/"
    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE t (id int); CREATE TABLE strict (id int CHECK (id < 2))")
        rig.ctl("target", "create", f"{name}-db", "--postgres", database.url)
        rig.deliver(name, RECORDS, "--target", f"{name}-db", "--table", table, "--columns", "id int", "--retry", "1s",
                    "--backup", name, "--backup-bucket", "raw")
        rig.waits(name, "InternalError")
        rig.ctl("update", name, "--table", "t")
        rig.wait(name, lambda: database.rows("TABLE t"), RECORDS)
        assert delivery.failed_ids() == failed and delivery.has_warned()


def test_a_table_is_finished_under_the_earlier_version(delivery, rig):
    """The first redrive finds no table. The second commits, and the third would use another mark."""
    name = delivery.name
    with reject_rows(delivery, rig) as database:
        rig.ctl("update", name, "--through", "", "--table", "missing")
        fail(delivery, "missing")
        rig.ctl("update", name, "--table", "t")
        delivery.store.reply_to = lambda _, key: key.endswith(".redriven") and BROKEN
        interrupt(delivery, {})
        delivery.store.reply_to = lambda *_: None
        rig.ctl("update", name, "--through", f"{name}-f")
        assert (delivery.redrive(), delivery.redrive(), database.rows("TABLE t")) == (QUIET, QUIET, RECORDS)


@pytest.mark.parametrize("request_part", [".results", "prefix=_"], ids=["write", "listing"])
@pytest.mark.parametrize("error", [BROKEN, DENIED], ids=["broken", "denied"])
def test_only_a_denial_excuses_the_marker(delivery, rig, request_part, error):
    """The error prefix has no slash, so markers need a listing of their own."""
    delivery.keys, delivery.stuck = {1: None, 2: None}, None
    rig.cluster.create(delivery.name, shards=1)
    rig.put(delivery.name, RECORDS)
    rig.ctl("create", delivery.name, "--stream", delivery.name, "--interval", "500ms", *delivery.options, *PLAIN,
            "--error-prefix", "e-!{firehose:error-output-type}-!{timestamp:yyyy}-")
    delivery.counted("rejected")
    rig.ctl("update", delivery.name, "--through", "")
    delivery.store.reply_to = lambda _, key: request_part in key and error
    if error == BROKEN:
        fail(delivery, "InternalError")
        assert not delivery.ids()
    else:
        assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


@pytest.mark.parametrize("is_still_denied", [False, True])
def test_a_repeat_after_a_denied_marker_is_reported(delivery, rig, is_still_denied):
    """The policy allows no search either."""
    reject_for(delivery, has_function=False)
    is_denied = True
    delivery.store.reply_to = lambda method, key: (is_denied if key.endswith(".results") else method == "GET" and "data/" in key) and DENIED
    interrupt(delivery, {})
    is_denied = is_still_denied
    rig.ctl("update", delivery.name, *MOVED)
    assert delivery.redrive() == WARNED


@pytest.mark.parametrize("has_function", [False, True])
def test_markers_of_836e2ef4_are_read(delivery, rig, has_function):
    reject_for(delivery, has_function)
    interrupt(delivery, {1: "a", 2: "b"})
    [key], objects = markers(delivery), delivery.store.objects
    start, order, version = key.removesuffix(".results").rsplit("-", 2)
    body = objects.pop(key)
    objects.update({f"{start}-{order}.results": body} if has_function else {f"{start}--{int(version, 16)}.results": b""})
    delivery.keys[1] = None
    rig.ctl("update", delivery.name, *MOVED)
    assert (delivery.redrive(), delivery.ids(), markers(delivery)) == (QUIET, [1, 2], [])


@pytest.mark.parametrize("earlier", ["none", "denied"])
@pytest.mark.parametrize("may_read", [False, True])
def test_a_large_prefix_hides_no_redrive_without_a_marker(delivery, rig, earlier, may_read):
    reject_for(delivery, has_function=False)
    rig.ctl("update", delivery.name, "--partition", "p=.id", "--prefix", "data/!{partitionKeyFromQuery:p}/")
    delivery.store.reply_to = lambda _, key: key.endswith(".results") and DENIED
    if earlier != "none":
        interrupt(delivery, {})
    delivery.store.objects.update({f"raw/data/0/{n}": b"" for n in range(10001)})
    delivery.store.reply_to = lambda method, key: not may_read and method == "GET" and key.startswith("raw/data/") and DENIED
    delivery.stuck = None
    rig.ctl("update", delivery.name, "--partition", "", *MOVED)
    assert delivery.redrive() == (QUIET if earlier == "none" else WARNED)


def test_two_redrives_at_once(delivery, rig, cluster):
    """The first one's results arrive after the second has sent some of its own."""
    def hold_first_results(key):
        if key.endswith(".results") and not is_held.is_set():
            is_held.set()
            may_arrive.wait(90)
        return code_of(key)

    reject(delivery, *PARTITIONED)
    is_held, may_arrive, code_of = threading.Event(), threading.Event(), delivery.store.code_of
    delivery.keys, delivery.store.code_of = {1: "c", 2: "c"}, hold_first_results
    with ThreadPoolExecutor() as pool:
        pool.submit(rig.ctl, "redrive", delivery.name, "--timeout", "3s", check=False)
        assert is_held.wait(60)
        cluster.local("stop", "delivery-1")
    try:
        cluster.local("start", "delivery-2")
        interrupt(delivery, {1: "a", 2: "b"})
        before = dict(delivery.store.objects)
        may_arrive.set()
        wait_for("the late results", 10, lambda: delivery.store.objects != before)
    finally:
        cluster.local("cont", "delivery-1")
        cluster.local("term", "delivery-2")
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])


def test_a_controller_without_a_majority_confirms_no_order(delivery, rig, cluster):
    def isolate(key):
        if key.endswith(".results") and not is_alone.is_set():
            for name in others:
                cluster.local("stop", name)
            is_alone.set()
        return 200

    reject(delivery, *PLAIN)
    is_alone, others = threading.Event(), {f"controller-{n}" for n in (1, 2, 3)} - {cluster.active_controller()}
    delivery.keys, delivery.store.code_of = {1: "a", 2: "b"}, isolate
    with ThreadPoolExecutor() as pool:
        pool.submit(rig.ctl, "redrive", delivery.name, check=False)
        try:
            assert is_alone.wait(60)
            expect_throughout(2, lambda: not delivery.ids(), "the results are sent")
        finally:
            for name in others:
                cluster.local("cont", name)
    assert (delivery.redrive(), delivery.ids()) == (QUIET, [1, 2])
