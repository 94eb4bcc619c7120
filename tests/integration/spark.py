#!/usr/bin/env python3
"""Spark reads a stream with both Kinesis connectors, set up as docs/using/spark.md describes, in a network that has only loopback.

usage: spark.py --bin DIR [--only NAME]"""
import os
import pathlib
import re
import urllib.parse

from cluster import TREE, Cluster, alone, arguments_of, expect, run_all
from maven import SOURCE, SPARK_OPENED, Program, prepare
from tools import run_main

COUNT = 500
PAGE = pathlib.Path(TREE, "docs/using/spark.md").read_text(encoding="utf-8")


def blocks(language):
    return re.findall(f"```{language}\n(.*?)```", PAGE, re.DOTALL)


def page_shows_the_tested_code():
    source = "".join(pathlib.Path(SOURCE, "Spark.java").read_text(encoding="utf-8").split())
    expect(["".join(block.split()) in source for block in blocks("java")] == [True, True], "the page differs from Spark.java")


def run_job(cluster, mode, expected):
    regions = pathlib.Path(cluster.dir, "regions.xml")
    address = urllib.parse.urlsplit(cluster.env["AWS_ENDPOINT_URL"]).netloc
    regions.write_text(blocks("xml")[0].replace("weir.example:7443", address), encoding="utf-8")
    settings = [*SPARK_OPENED, "-Dcom.amazonaws.sdk.disableEc2Metadata=true", f"-Dcom.amazonaws.regions.RegionUtils.fileOverride={regions}"]
    job = Program(cluster, "spark", "Spark", mode, os.path.join(cluster.dir, "checkpoints"), settings=settings,
                  env={"SPARK_LOCAL_IP": "127.0.0.1"})

    def read():
        return sorted(int(words[0]) for words in job.of(mode, "record"))
    try:
        job.wait("all records are read", lambda: set(read()) >= set(expected))
        job.end()
    finally:
        job.kill()
    expect(read() == list(expected), f"{len(read())} records were read, not {len(expected)}")


def reads_and_resumes(programs, mode):
    with Cluster(programs, controllers=1) as cluster:
        cluster.create("clicks", 2)
        for numbers in range(COUNT), range(COUNT, 2 * COUNT):
            cluster.run("weir", "put", "clicks", stdin="".join(f"{number}\n" for number in numbers))
            run_job(cluster, mode, numbers)


def main():
    options = arguments_of(__doc__, "--only")
    alone()
    prepare("spark", "Spark.java")
    return run_all([("the page shows the tested code", page_shows_the_tested_code),
                    ("Structured Streaming reads each record once, over two runs", lambda: reads_and_resumes(options.bin, "structured")),
                    ("DStreams read each record once, over two runs", lambda: reads_and_resumes(options.bin, "dstreams"))], options.only)


if __name__ == "__main__":
    run_main(main)
