"""The commands of docs/operating/install.md, for the tests that type them."""
import concurrent.futures
import json
import os
import re
import shutil

from debian import TREE, run
from cluster import TOOLS, VENV, expect, need_program, wait_until
from markdown import section

PAGE = "docs/operating/install.md"
COMPOSE = "docker-compose" if shutil.which("docker-compose") else "docker compose"  # as the page says of Debian 12


def script(heading):
    """The block under this heading, without the build of the image."""
    block, = section(PAGE, heading)
    return re.sub(r"^docker build.*\n", "", block.text, flags=re.M).replace("docker compose", COMPOSE) + "\n"


def kafka_script(program):
    """The block with which this program switches Kafka's ports on."""
    block, = (block for block in section(PAGE, "Kafka's clients") if block.text.startswith(program))
    return block.text.replace("docker compose", COMPOSE)


def check_kafka(addresses, topic, authority=None, key=None):
    """kcat is told exactly these addresses, and writes and reads each partition. `key` is the JSON of `weirctl key create`."""
    settings = {"security.protocol": "SASL_SSL", "ssl.ca.location": authority, "ssl.endpoint.identification.algorithm": "https",
                "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": key["access_key_id"], "sasl.password": key["secret_access_key"]} if key else {}
    kcat = [need_program("kcat"), "-b", addresses[0], "-t", topic, *(f"-X{name}={value}" for name, value in settings.items())]
    listing = found = None

    def names_all():
        nonlocal listing, found
        listing = run(*kcat, "-L", "-J", check=False)
        found = listing.returncode == 0 and json.loads(listing.stdout)
        return found and sorted(broker["name"] for broker in found["brokers"]) == addresses and found["topics"][0]["partitions"]

    wait_until(names_all, 120, lambda: f"Metadata does not name {addresses}: {listing.stdout}{listing.stderr}")
    partitions = sorted(str(partition["partition"]) for partition in found["topics"][0]["partitions"])
    for partition in partitions:
        run(*kcat, "-P", "-p", partition, stdin=partition + "\n")
    read = run(*kcat, "-C", "-e", "-q").stdout.split()
    expect(sorted(read) == partitions, f"of {partitions}, kcat has read {read}")


def readers_environment(env, home):
    """With the AWS CLI, kubectl and helm, and without the AWS settings of whoever runs the test."""
    kept = {name: value for name, value in env.items() if not name.startswith("AWS_")}
    return dict(kept, HOME=home, AWS_EC2_METADATA_DISABLED="true", PATH=f"{home}/bin:{VENV}/bin:{TOOLS}:{env['PATH']}")


def check(output):
    """Every block shows metrics, and ends with the AWS CLI's list of streams."""
    expect(re.search(r'^# TYPE .*"StreamNames": \[[^]]*"first"', output, re.M | re.S), f"metrics or streams are missing: {output[-1500:]}")
    return output


def type_here(heading, env, home):
    """In one shell, in the new directory `home`. Returns the output."""
    os.mkdir(home)
    os.symlink(os.path.join(TREE, "deploy"), os.path.join(home, "deploy"))
    commands = "trap 'jobs -p | xargs -r kill' EXIT\n" + script(heading)
    return check(run("bash", "-ec", commands, cwd=home, env=readers_environment(env, home), timeout=900, stdin="").stdout)


def type_on(hosts, heading, logs):
    """Each part of the block on the hosts that its comment names. Returns the shell functions that the block defines."""
    functions = "".join(re.findall(r"^\w+\(\) \{.*\n", script(heading), re.M))
    for part in re.split(r"^# On ", script(heading), flags=re.M)[1:]:
        place, commands = part.split("\n", 1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(pool.map(lambda host, text=f"set -e\n{functions}{commands}": host.sh(text, check=False),
                                    hosts if "each" in place else hosts[:1]))
        for host, result in zip(hosts, results):
            expect(result.returncode == 0, result.returncode and f"host {host.number}: {commands}{result.stdout[-800:]}{result.stderr[-1500:]}{logs(host)}")
    expect("hello" in check(results[0].stdout).splitlines(), f"the record is not shown: {results[0].stdout}")
    for port in (9301, 9311, 9321, 9331, 9351):
        hosts[0].sh(f"curl -fsS --retry 10 --retry-connrefused http://127.0.0.1:{port}/metrics")  # the guide installs curl only there
        for host in hosts:
            hosts[0].sh(f"curl -fsS --retry 10 --retry-connrefused http://10.0.0.{host.number}:{port}/healthz")
            hosts[0].sh(f"curl -sS -w '%{{http_code}}' http://10.0.0.{host.number}:{port}/metrics | grep -x 403")
    return functions
