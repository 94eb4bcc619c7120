"""Compacted and erased shards, open and closed, in the archive and after each way of bringing them back."""
import shutil

import pytest
from archive_restore import data_of, fetch_state, lose, no_problems, restore, wait_safe
from archived import Archive, Records, archived
from harness.base import wait_until
from harness.kafka_clients import Kafka
from harness.two_sites import two_sites
from kafka_topic import Topic, lines
from test_erasure import People

SETTINGS = ("limit-operations=off",)
BROKERS = "broker-1", "broker-2", "broker-3"
KEYS = 20


class Table(Topic):
    """A compact topic. `newest` is what it must shrink to: {key: (offset, value)}."""

    def __init__(self, archive, kafka, **storage):
        super().__init__(archive, kafka, "cleanup.policy=compact", "max.compaction.lag.ms=2000", **storage)
        self.files, self.newest, self.count = Records(archive, self.name), {}, 0

    def write(self, keys=range(KEYS)):
        records = [(f"k{key}", f"value-{offset}-end") for offset, key in enumerate([*keys] * 3, self.count)]
        self.kafka.kcat("-P", "-t", self.name, "-p", "0", "-K", " ", stdin=lines(records))
        self.newest |= {key: (offset, value) for offset, (key, value) in enumerate(records, self.count)}
        self.count += len(records)

    def split(self):
        self.ctl("shard", "split", self.name, str(self.cluster.json("weirctl", "stream", "describe", self.name)["kafka"]["partition_shards"][0]))
        self.kafka.wait_for_topic(self.name)

    def wait_compacted(self):
        """No read on the way may lack a key's newest value."""
        rows = sorted((offset, key, value) for key, (offset, value) in self.newest.items())

        def is_compacted():
            found = self.read_by_kcat()
            assert set(rows) <= set(found)
            return found == rows
        self.archive.wait("only the newest values are left", is_compacted)
        assert sorted(self.read_by_libweir()) == sorted(row[1:] for row in rows)

    def wait_freed(self):
        """Until each shard's logs and pieces begin at the cut of its newest pass, or above."""
        def is_freed():
            pieces = self.files.objects(".piece")
            stored = b"".join(self.archive.plaintext(name) for name in pieces)
            return pieces and b"value-0-end" not in stored and all(self.files.offsets_in(name)[0] > 0 for name in pieces if name.split("/")[4] == "0")
        self.archive.wait("the archive has dropped the replaced records", is_freed)

    def wait_only_archived(self):
        """The closed shard keeps only its BASE and SEAL, and each open one the segment with its newest BASE."""
        def has_dropped(broker):
            sizes = self.files.segments(broker)
            return sum(size for (shard, _), size in sizes.items() if shard == 0) < 500 and sorted(shard for shard, _ in sizes if shard) == [1, 2]
        wait_until(lambda: all(map(has_dropped, BROKERS)), 90,
                   lambda: f"brokers keep the chunks: {[self.files.segments(broker) for broker in BROKERS]}")

    def reconnect(self, archive, kafka):
        self.archive, self.cluster, self.kafka, self.files = archive, archive.cluster, kafka, Records(archive, self.name)
        kafka.wait_for_topic(self.name)


def compact_closed_link_twice(table):
    table.write()
    table.split()
    for keys in range(8), range(8, 16):
        table.write(keys)
        table.wait_compacted()


def test_closed_and_open_shards_are_freed_and_restored(bin_dir):
    with archived(bin_dir, settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        tables = [Table(archive, kafka, is_archived=True, encrypted=encrypted) for encrypted in (False, True)]
        for table in tables:
            compact_closed_link_twice(table)
        for table in tables:
            table.wait_freed()
            table.wait_only_archived()
            table.wait_compacted()
        wait_safe(archive)
        lose(archive.cluster)()
        fetch_state(archive)
        restore(archive)
        kafka = kafka.enter_context(Kafka.of(archive.cluster))
        for table in tables:
            table.reconnect(archive, kafka)
            table.wait_compacted()
        no_problems(archive)


def test_a_shard_stays_closed_when_its_first_seal_is_trimmed(bin_dir):
    with archived(bin_dir, settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        cluster, table = archive.cluster, Table(archive, kafka)
        compact_closed_link_twice(table)
        archive.wait("the first SEAL is gone", lambda: all(table.files.log_starts(broker)[0] > 3 * KEYS + 8 for broker in BROKERS))
        for broker in BROKERS:
            cluster.local("kill", broker)
        shutil.rmtree(cluster.groups("broker-3")[0])
        cluster.local("up")
        archive.wait("the new replica leads", lambda: table.ctl("leader", "move", table.name, "0", "broker-3", check=False).returncode == 0, 90)
        table.wait_compacted()
        table.get_records()  # it ends only where the shard does
        table.write(range(16, 19))
        table.wait_compacted()

        table.ctl("stream", "archive", table.name, "--local", "5s", "--allow-clear")
        table.wait_only_archived()
        table.wait_compacted()
        no_problems(archive)


def test_a_survivor_behind_the_archive_keeps_the_table_and_compacts_on(bin_dir):
    with archived(bin_dir, settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        cluster, table = archive.cluster, Table(archive, kafka, is_archived=True)
        table.write()
        table.wait_compacted()
        table.wait_freed()
        table.ctl("leader", "move", table.name, "0", "broker-2")
        cluster.wait_in_sync(table.name)
        cluster.local("kill", "broker-1")
        cluster.run("weir", "put", table.name, "--key", "k0", stdin="newer\n")
        table.newest["k0"] = table.count, "newer"
        archive.wait("a pass that the survivor lacks", lambda: len(table.read_by_libweir()) == KEYS)
        archive.wait("it is in a piece", lambda: table.files.log_starts("broker-2")[0] > table.files.log_starts("broker-1")[0])
        wait_safe(archive)
        for broker in "broker-2", "broker-3":
            cluster.local("kill", broker)
            shutil.rmtree(data_of(cluster, broker))
        cluster.local("up")
        archive.wait("the recovery is accepted", lambda: table.ctl("shard", "force-recover", table.name, "0", "--survivor", "broker-1", "--accept-loss"),
                     through=("may come back", "is not there", "needs no forced recovery"))
        cluster.run("weir", "put", table.name, "--key", "k1", stdin="newest\n")
        wanted = sorted(({key: value for key, (_, value) in table.newest.items()} | {"k1": "newest"}).items())

        def is_compacted():
            found = [tuple(line.split()) for line in cluster.run("weir", "get", table.name, "--format", r"%k %v\n", check=False).stdout.splitlines()]
            return sorted(found) == wanted
        archive.wait("the table is whole, and compacted again", is_compacted, 90)


def test_a_deleted_topic_comes_back_compacted(bin_dir):
    with archived(bin_dir, keep="24h", covers_all=True, settings=SETTINGS, kafka=True) as archive, Kafka.of(archive.cluster) as kafka:
        table = Table(archive, kafka)
        compact_closed_link_twice(table)
        wait_safe(archive)
        table.ctl("stream", "delete", table.name, "--yes")
        archive.wait("the undo", lambda: table.ctl("archive", "undo", table.name, check=False).returncode == 0)
        kafka.wait_for_topic(table.name)
        table.wait_compacted()


@pytest.mark.parametrize("way", ["switch", "takeover"])
def test_the_other_site_has_the_table(bin_dir, way):
    with two_sites(bin_dir, kafka=True, settings=SETTINGS) as sites, Kafka.of(sites.a) as kafka:
        table = Table(Archive(sites.a, None, None), kafka)
        compact_closed_link_twice(table)
        for broker in "broker-1", "broker-2":  # an epoch that begins behind the SEAL
            table.ctl("leader", "move", table.name, "0", broker)
        sites.wait_saved(sites.a)
        if way == "switch":
            sites.wait(sites.a, "the switch", lambda: sites.ctl(sites.a, "site switch b", check=False).returncode == 0, 120)
        else:
            sites.ctl(sites.b, "site drill")
            sites.cut_power(sites.a)
            sites.ctl(sites.b, "site takeover --accept-loss")
        sites.wait_role(sites.b, "primary")
        sites.wait(sites.b, "it serves", lambda: sites.b.run("weir", "get", table.name, "--count", "1").stdout)
        table.reconnect(Archive(sites.b, None, None), kafka.enter_context(Kafka.of(sites.b, kafka.key)))
        table.wait_compacted()


def test_erased_records_of_closed_shards_reach_no_drill_and_no_takeover(bin_dir):
    with two_sites(bin_dir, settings=SETTINGS) as sites:
        people = People(sites.a)
        people.put()
        sites.ctl(sites.a, f"stream reshard {people.name} 1")
        people.put()
        rest = people.without(people.read(), "ann")
        people.erase("ann", wait="unreadable")
        sites.ctl(sites.b, "site drill")
        people.cluster = sites.b
        assert people.read() == rest
        sites.cut_power(sites.a)
        sites.ctl(sites.b, "site takeover --accept-loss")

        def read():  # the open shard has a LINEAGE now
            return sorted(sites.b.run("weir", "get", people.name, "--json", check=False).stdout.splitlines())
        assert read() == rest
        assert people.erase("bob", wait="unreadable")["records"] == 40  # from chunks that only the archive has
        assert read() == people.without(rest, "bob")


def test_an_erasure_of_a_closed_shard_waits_for_the_store(bin_dir):
    with archived(bin_dir, covers_all=True, settings=SETTINGS) as archive:
        people = People(archive.cluster)
        people.put()
        archive.cluster.run("weirctl", "stream", "reshard", people.name, "1")
        wait_safe(archive)
        rest = people.without(people.read(), "ann")
        with archive.away():
            people.erase("ann")
            assert people.waits_for("the archive")["status"] == "running"
            assert people.read() == rest
        people.wait("unreadable")
        lose(archive.cluster)()
        fetch_state(archive)
        restore(archive)
        assert sorted(archive.cluster.run("weir", "get", people.name, "--json", check=False).stdout.splitlines()) == rest
