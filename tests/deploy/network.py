"""Hosts of a test's own: namespaces with an address each on one bridge. They reach each other and nothing else, and are gone
when the test ends."""
import contextlib
import os
import shlex
import sys
import tempfile

from debian import need_namespaces, run
from cluster import Failed, wait_until

INSIDE = "WEIR_TEST_INSIDE"
NAMESPACES = "--mount", "--propagation", "private", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"


def must_prepare():
    """Whether this is the run before enter(), which has the machine's network. Raises Skipped where enter() cannot work."""
    if os.environ.get(INSIDE):
        return False
    need_namespaces(*NAMESPACES)
    return True


def enter():
    """Runs this program again in namespaces of its own (mounts, network, processes), once. What has to be downloaded must be
    there before."""
    if os.environ.get(INSIDE):
        return
    os.environ[INSIDE] = "1"
    sys.stdout.flush()
    os.execvp("unshare", ["unshare", *NAMESPACES, sys.executable, *sys.argv])


def shield(scratch, *directories):
    """Shell commands after which whatever this mount namespace writes to the machine's `directories` stays in memory.
    `scratch` is a new directory to mount that memory on."""
    commands = [["mkdir", scratch], ["mount", "-t", "tmpfs", "shield", scratch]]
    for number, directory in enumerate(directories):
        if os.path.isdir(directory) and not tempfile.gettempdir().startswith(directory + "/"):
            changes, work = f"{scratch}/{number}", f"{scratch}/{number}.work"
            commands += [["mkdir", changes, work],
                         ["mount", "-t", "overlay", "overlay", "-o", f"lowerdir={directory},upperdir={changes},workdir={work}", directory]]
    return " && ".join(map(shlex.join, commands))


class Network:
    """Network("10.0.0"): a bridge; add() gives a host's network namespace, as /run/netns/NAME."""

    def __init__(self, prefix):
        self.prefix = prefix
        run("mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run")
        run("sh", "-c", f"ip link set lo up && ip link add br0 type bridge && ip addr add {prefix}.254/24 dev br0 && ip link set br0 up")

    def add(self, number):
        """The host with the address PREFIX.number. Returns its name."""
        name = f"host-{number}"
        run("sh", "-ec", f"""ip netns add {name}
ip link add port{number} type veth peer name eth0 netns {name}
ip link set port{number} master br0 up
ip -n {name} link set lo up
ip -n {name} addr add {self.prefix}.{number}/24 dev eth0
ip -n {name} link set eth0 up""")
        return name


def control_groups(name):
    """Folders of this name in all hierarchies of control groups: what is started there cannot touch another host's."""
    top = "/sys/fs/cgroup"
    version_2 = os.path.exists(os.path.join(top, "cgroup.procs"))
    return [os.path.join(top, name)] if version_2 else [os.path.join(top, each, name) for each in os.listdir(top)
                                                         if os.path.exists(os.path.join(top, each, "cgroup.procs"))]


def remove_groups(groups):
    """Waits for the kernel to end their last processes. A group that stays is no fault of Weir, and fails no test."""
    with contextlib.suppress(Failed):
        wait_until(lambda: try_to_remove(groups), 20, "control groups are left")


def try_to_remove(groups):
    """Whether nothing of them is left."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:  # the first process of a namespace gets all orphans
            pass
    except ChildProcessError:
        pass
    for group in groups:
        for folder, _, _ in os.walk(group, topdown=False):
            try:
                os.rmdir(folder)
            except OSError:
                return False
    return True
