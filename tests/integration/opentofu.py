#!/usr/bin/env python3
"""Terraform's provider for AWS, as it is, makes streams, queues, topics, keys, rights, a table of leases and delivery streams, finds nothing left to do,
changes, imports and destroys them, in a network that has only loopback.

usage: opentofu.py --bin DIR"""
import contextlib
import glob
import json
import os
import shutil
import subprocess

from cluster import TREE, Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules
from delivery import Folder
from iam import World, put
from tools import PREFIXES, run_main, tool

HOME = os.path.join(PREFIXES, "opentofu")
AT_ONCE = "-parallelism=50"  # the provider mostly waits for AWS to become consistent
# Where a resource is not imported by its id.
IMPORT_IDS = {"aws_kinesis_stream": "{name}", "aws_iam_user_policy_attachment": "{user}/{policy_arn}",
              "aws_kms_replica_key": "{id}@{region}", "aws_kms_replica_external_key": "{id}@{region}",
              "aws_iam_role_policy_attachment": "{role}/{policy_arn}", "aws_iam_user_group_membership": "{user}/{groups[0]}"}
# Secrets, and arguments that only the provider knows.
NEVER_READ = {"access_key", "hec_token", "force_destroy", "deletion_window_in_days", "bypass_policy_lockout_safety_check",
              "enforce_consumer_deletion", "confirmation_timeout_in_minutes", "endpoint_auto_confirms"}


def import_block(resource):
    values = resource["values"]
    name = IMPORT_IDS.get(resource["type"], "{id}").format(**values)
    if resource["type"].startswith("aws_sqs_"):
        name = f"https://sqs.{values['region']}.amazonaws.com/{name.split('/', 3)[3]}"
    return f'import {{\n  to = {resource["address"]}\n  id = "{name}"\n}}\n'


def readable(value):
    if isinstance(value, dict):
        return {name: readable(member) for name, member in value.items() if member and name not in NEVER_READ}
    return [readable(item) for item in value] if isinstance(value, list) else value


@contextlib.contextmanager
def running_provider(cluster):
    """Gives TF_REATTACH_PROVIDERS. Each command would otherwise start the provider several times, for seconds each."""
    program = next(path for path in glob.glob(f"{HOME}/**/terraform-provider-aws*", recursive=True) if os.access(path, os.X_OK))
    quiet = dict.fromkeys(["TF_LOG_SDK", "TF_LOG_PROVIDER_AWS"], "off")
    with subprocess.Popen([program, "-debug"], env=dict(cluster.env, TMPDIR=cluster.dir, **quiet), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            line = next(line for line in process.stdout if "TF_REATTACH_PROVIDERS='" in line)
            yield line.split("'")[1].replace("registry.terraform.io/", "")
        finally:
            process.kill()


def tests_of(cluster, program, provider):
    module, lake = os.path.join(cluster.dir, "module"), Folder(cluster)
    shutil.copytree(os.path.join(TREE, "tests", "integration", "terraform"), module)
    cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
    cluster.run("weirctl", "delivery", "target", "create", "catalog", "--iceberg", module)

    def tofu(command, *words, size=1):
        return cluster.run(program, f"-chdir={module}", command, "-no-color", *words, timeout=600,
                           env=dict(cluster.env, TF_REATTACH_PROVIDERS=provider, TF_VAR_size=str(size))).stdout

    def apply(size):
        tofu("apply", "-auto-approve", AT_ONCE, size=size)
        tofu("plan", "-detailed-exitcode", size=size)

    def import_all():
        resources = json.loads(tofu("show", "-json"))["values"]["root_module"]["resources"]
        with open(os.path.join(module, "imports.tf"), "w", encoding="utf-8") as file:
            file.writelines(import_block(resource) for resource in resources if resource["mode"] == "managed")
        tofu("plan", "-state=empty", "-out=imported", size=2)
        os.remove(file.name)
        for resource in json.loads(tofu("show", "-json", "imported"))["resource_changes"]:
            change = resource["change"]
            before, after = readable(change["before"]), readable(change["after"])
            waits = change["actions"] == ["read"] or (change["actions"] == ["update"] and change["after_unknown"].get("policy"))
            expect(before == after or waits, f"{resource['address']} is imported as {before}, not {after}")

    def use():
        put(World(cluster).client("kinesis", json.loads(tofu("output", "-json", "key"))), "orders")
        wait_until(lambda: [body for _, body in lake.objects("")] == [b"x"], 60, "the user's record is not delivered")

    return [("everything is made, and nothing is left to do", lambda: apply(1)), ("it is changed", lambda: apply(2)), ("it works", use),
            ("it is imported", import_all), ("it is destroyed", lambda: tofu("destroy", "-auto-approve", AT_ONCE, size=2).splitlines()[-1])]


def main():
    options = arguments_of(__doc__)
    with_modules(["boto3"], ["boto3"])
    alone()
    program = tool("tofu")
    with Cluster(options.bin) as cluster, running_provider(cluster) as provider:
        return run_all(tests_of(cluster, program, provider))


if __name__ == "__main__":
    run_main(main)
