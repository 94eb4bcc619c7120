#!/usr/bin/env python3
"""A reader that is behind gets large batches from their leader's cache, and from the disk when there is none.

usage: behind.py --bin DIR"""
import sys

from cluster import Cluster, arguments_of, expect, run_all

TEXT = "".join(f"{number:06}" * 170 + "\n" for number in range(40000))


def share_read_from_files(cluster):
    """Reads the stream. Of its bytes, how many its leader has read meanwhile."""
    def bytes_read():
        with open(f"/proc/{leader}/io", encoding="ascii") as file:
            return int(file.readline().split()[1])

    leader = cluster.pid(cluster.shards("s")[0]["leader"])
    before = bytes_read()
    expect(cluster.run("weir", "get", "s", "--quiet").stdout == TEXT, "other records came")
    return (bytes_read() - before) / len(TEXT)


def reads(bin_dir, cache, least, most):
    with Cluster(bin_dir, controllers=1, settings=("ring-bytes=8MiB", "journal-file-bytes=8MiB", f"cache-bytes={cache}")) as cluster:
        cluster.create("s", 1)
        cluster.run("weir", "put", "s", "--key", "k", "--quiet", stdin=TEXT)
        share = share_read_from_files(cluster)
        expect(least <= share <= most, f"{share:.0%} came from files")
        cluster.wait_in_sync("s")
        cluster.local("kill", cluster.shards("s")[0]["leader"])
        expect(cluster.run("weir", "get", "s", "--quiet").stdout == TEXT, "the next leader has other records")
        return f"{share:.0%} from files"


def main():
    options = arguments_of(__doc__)
    return run_all([("with a cache", lambda: reads(options.bin, "64MiB", 0, 0.5)), ("without", lambda: reads(options.bin, "0", 0.7, 3))])


if __name__ == "__main__":
    sys.exit(main())
