#!/usr/bin/env python3
"""Terraform's provider for AWS, as it is, makes streams, queues, topics, keys, rights, a table of leases and delivery streams, finds nothing left to do,
changes and destroys them, in a network that has only loopback.

usage: opentofu.py --bin DIR"""
import glob
import json
import os
import shutil

from cluster import TREE, Cluster, alone, arguments_of, run_all, wait_until, with_modules
from delivery import Folder
from iam import World, put
from tools import PREFIXES, run_main, tool

HOME = os.path.join(PREFIXES, "opentofu")


def tests_of(cluster, program):
    module, lake = os.path.join(cluster.dir, "module"), Folder(cluster)
    shutil.copytree(os.path.join(TREE, "tests", "integration", "terraform"), module)
    provider = next(path for path in glob.glob(f"{HOME}/**/terraform-provider-aws*", recursive=True) if os.access(path, os.X_OK))
    with open(os.path.join(module, "settings"), "w", encoding="utf-8") as settings:
        settings.write(f'provider_installation {{ dev_overrides {{ "hashicorp/aws" = "{os.path.dirname(provider)}" }} }}\n')
    cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")

    def tofu(command, *words, size=1):
        return cluster.run(program, f"-chdir={module}", command, "-no-color", *words, timeout=600,
                           env=dict(cluster.env, TF_CLI_CONFIG_FILE=settings.name, TF_VAR_size=str(size))).stdout

    def apply(size):
        tofu("apply", "-auto-approve", size=size)
        tofu("plan", "-detailed-exitcode", size=size)

    def use():
        put(World(cluster).client("kinesis", json.loads(tofu("output", "-json", "key"))), "orders")
        wait_until(lambda: [body for _, body in lake.objects("")] == [b"x"], 60, "the user's record is not delivered")

    return [("everything is made, and nothing is left to do", lambda: apply(1)), ("it is changed", lambda: apply(2)), ("it works", use),
            ("it is destroyed", lambda: tofu("destroy", "-auto-approve", size=2).splitlines()[-1])]


def main():
    options = arguments_of(__doc__)
    with_modules(["boto3"], ["boto3"])
    alone()
    program = tool("tofu")
    with Cluster(options.bin) as cluster:
        return run_all(tests_of(cluster, program))


if __name__ == "__main__":
    run_main(main)
