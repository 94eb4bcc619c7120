"""A cluster whose brokers have a network namespace each. Controllers, workers and clients share the test's, which gets the bridge."""
import contextlib
import os
import re
import stat
import subprocess
import tempfile

from .base import need_program
from .cluster import Cluster
from .network import HUB, Network, number

BROKERS = (1, 2, 3)


def setting(cluster, name, key):
    with open(f"{cluster.dir}/{name}/config", encoding="utf-8") as file:
        return re.findall(rf"^{key} *= *(.*)$", file.read(), re.M)[-1]


def skip_reason():
    if os.geteuid() != 0:
        return "needs root to make network namespaces"
    for program in ("ip", "unshare", "nsenter"):
        need_program(program, "--tests")
    tried = subprocess.run(["unshare", "--net", "ip", "link", "add", "hub", "type", "bridge"], capture_output=True, text=True)
    return f"no bridges in network namespaces here: {tried.stderr.strip()}" if tried.returncode != 0 else None


def wrap_programs(directory, bin_dir, network):
    """Programs under their own names that start the real ones where they belong."""
    os.mkdir(directory)
    for name in os.listdir(bin_dir):
        if name not in ("weir-broker", "weir-controller"):
            os.symlink(os.path.join(bin_dir, name), os.path.join(directory, name))
    holders = " ".join(f"[{number(broker)}]={holder.pid}" for broker, holder in network.holders.items())
    scripts = {
        "weir-controller": f'exec "{bin_dir}/weir-controller" "$@" --listen-host 0.0.0.0\n',
        "weir-broker": f"""declare -A holder=({holders})
id=$(sed -n 's/^id = //p' "$2") # --config FILE
controllers=$(sed -n 's/^controllers = //p' "$2")
host={HUB[:-1]}$((10 + id))
exec nsenter --net=/proc/${{holder[$id]}}/ns/net "{bin_dir}/weir-broker" "$@" --listen-host "$host" \\
    --advertised-host "$host" --controllers "${{controllers//127.0.0.1/{HUB}}}"
""",
    }
    for name, text in scripts.items():
        path = os.path.join(directory, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write("#!/usr/bin/env bash\nset -eu\n" + text)
        os.chmod(path, os.stat(path).st_mode | stat.S_IXUSR)


@contextlib.contextmanager
def bridged_cluster(bin_dir, **options):
    """Yields the cluster and its network."""
    with tempfile.TemporaryDirectory(prefix="weir-bridged-") as directory, contextlib.closing(Network(BROKERS)) as network:
        programs = os.path.join(directory, "bin")
        wrap_programs(programs, os.path.abspath(bin_dir), network)
        with Cluster(programs, **options) as cluster:
            yield cluster, network
