#!/usr/bin/env python3
"""What people meet first: help, mistakes in commands, pipes, terminals, Ctrl-C, and a machine that installs something else.

usage: terminal.py --bin DIR [--only NAME | --main]"""
import contextlib
import json
import os
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import time

from cluster import TREE, Cluster, Failed, arguments_of, expect, patient, run_all, wait_for, wait_until

LINES = 20000


def read_until(terminal, text, count=1):
    """What a pseudo-terminal shows until `text` has come `count` times, or until the time is up: the caller has a process to end."""
    shown = bytearray()

    def has_come():
        if select.select([terminal], [], [], 0.1)[0]:
            shown.extend(os.read(terminal, 65536))
        return shown.count(text) >= count
    with contextlib.suppress(Failed):
        wait_until(has_come, 60, "", every=0)
    return bytes(shown)


class Tests:
    def __init__(self, cluster):
        self.c = cluster
        cluster.create("many", 40)
        cluster.create("lines", 2)
        cluster.run("weir", "put", "lines", "--key-field", "1", stdin="".join(f"k{i % 7} {i}\n" for i in range(LINES)))

    def shell(self, command):
        return subprocess.run(["bash", "-c", "set -o pipefail; " + command], capture_output=True, text=True, timeout=120, env=self.c.env)

    def help(self):
        whole = self.c.run("weirctl", "help", "all").stdout
        part = self.c.run("weirctl", "stream", "create", "--help").stdout
        expect(part.startswith("usage: weirctl stream create STREAM [OPTIONS]") and "--allow-fewer-zones place" in " ".join(part.split()),
               f"weirctl stream create --help: {part}")
        expect(len(part) < len(whole) / 4, "weirctl stream create --help tells of everything")
        group = self.c.run("weirctl", "shard", check=False)
        expect(group.returncode == 2 and "weirctl shard merge STREAM SHARD NEIGHBOUR" in group.stderr, f"weirctl shard: {group}")

    def reference(self):
        made = self.c.run(os.path.join(TREE, "docs/man/make-reference"), self.c.bin).stdout
        with open(os.path.join(TREE, "docs/reference/cli.md"), encoding="utf-8") as file:
            expect(file.read() == made, f"out of date: run docs/man/make-reference {self.c.bin} >docs/reference/cli.md")

    def completion(self):
        for typed, wanted in (("weirctl shard sp", "split"), ("weir get lines --ta", "--tail"),
                              ("weir get lines --from t", "trim-horizon")):
            got = self.shell(f". '{TREE}/deploy/completion/weir.bash'; COMP_WORDS=({typed}); COMP_CWORD={typed.count(' ')}; "
                             '_weir "$COMP_WORDS"; echo "${COMPREPLY[@]}"')
            expect(got.stdout.strip() == wanted, f"{typed}: {got}")

    def tail(self):
        def last(*options):
            return self.c.run("weir", "get", "tail", "--tail", *options).stdout.split()
        self.c.create("tail", 2)
        expect(last("3") == [], "an empty stream has a tail")
        lines = [str(i) for i in range(3000)]
        self.c.run("weir", "put", "tail", "--key", "old", stdin="\n".join(lines))
        self.c.run("weirctl", "stream", "reshard", "tail", "4")
        for key in "abcde":
            self.c.run("weir", "put", "tail", "--key", key, stdin=key)
        lines += "abcde"
        for options, wanted in ((["3"], lines[-3:]), (["700"], lines[-700:]), (["9999"], lines), (["0"], []),
                                (["2", "--key", "old"], ["2998", "2999"]), (["2", "--match", "^1.$"], ["18", "19"])):
            expect((got := last(*options)) == wanted, f"--tail {options}: {len(got)} records, {got[:9]}")
        with subprocess.Popen(["timeout", str(patient(60)), "weir", "get", "tail", "--tail", "1", "-f", "-n", "2"], env=self.c.env,
                              stdout=subprocess.PIPE, text=True) as follower:
            first = follower.stdout.readline()
            self.c.run("weir", "put", "tail", stdin="new")
            expect((got := first + follower.stdout.read()) == "e\nnew\n", f"--tail --follow: {got!r}")

    def spellings(self):
        self.c.create("spelt", 1)
        self.c.run("weir", "put", "spelt", "--gather", "0", stdin='{"a": 1}')
        self.c.run("weir", "sql", "-c", 'SELECT STREAM * FROM "spelt"', "--until-now", "--memory", "1GiB", "--disk", "2 GB")
        self.c.run("weir", "bench", "spelt", "--duration", "0.2s", "--rate", "10", "--record-bytes", "1KiB")
        self.c.run("weirctl", "stream", "third-copy", "spelt", "0s")
        wait_for("the audit log", 30, lambda: "spelt" in self.c.run("weirctl", "audit", "--since", "1h").stdout)
        expect(self.c.run("weirctl", "audit", "--since", "2100-01-01", "--json").stdout == "", "events of the future")

    def put_without_controllers(self):
        for name in self.c.names()[:3]:
            self.c.local("kill", name)
        try:
            said = self.c.run("weir", "put", "lines", "--timeout", "5s", stdin="x", check=False)
        finally:
            for name in self.c.names()[:3]:
                self.c.local("start", name)
        expect(said.returncode == 4 and "retrying for 3 s" in said.stderr, f"weir put: {said}")

    def stray_options(self):
        wrong = self.c.run("weirctl", "stream", "delete", "lines", "--shard", "1", check=False)
        expect(wrong.returncode == 2 and "stream delete takes no --shard" in wrong.stderr, f"an option that delete has not: {wrong}")
        expect(len(self.c.run("weir", "get", "lines", "--count", "5").stdout.splitlines()) == 5, "the stream is gone")
        huge = self.c.run("weirctl", "balance", "set", "leader-moves", "99999999999999999999", check=False)
        expect(huge.returncode == 2 and "neither a number nor default" in huge.stderr, f"a number that is too large: {huge}")

    def limits_as_json(self):
        """What was changed is told to programs, too."""
        said = self.c.json("weirctl", "stream", "limits", "many", "--write-records", "77")
        expect(said["stream"] == "many" and said["write_records"] == 77, f"stream limits --json after a change: {said}")

    def pipes(self):
        for command in ("weir get lines --json", "weir get lines --follow", "weirctl stream describe many", "weirctl shard list many --json"):
            result = self.shell(f"{command} | head -n 1")
            expect(result.returncode == 0 and result.stderr == "" and result.stdout, f"{command} | head: {result}")
        for command in ("weirctl stream list", "weirctl stream list --json", "weir get lines", "weir --help", "weir --version", "weirctl cluster status"):
            result = self.shell(f"{command} >/dev/full")
            expect(result.returncode == 1 and "standard output cannot be written" in result.stderr, f"{command} >/dev/full: {result}")

    def closed(self):
        """Started without a standard file: no socket gets its number, and nobody ends by a signal."""
        for command, code, said in (("weir get lines --count 1 <&-", 0, ""), ("weir get lines --count 1 2>&-", 0, ""),
                                    ("weirctl stream list >&-", 1, "standard output cannot be written"),
                                    ("weir get lines >&-", 1, "standard output cannot be written"),
                                    ("weir put lines <&-", 1, "standard input cannot be read")):
            result = self.shell(command)
            expect(result.returncode == code and said in result.stderr, f"{command}: {result}")

    def silence(self):
        """The brokers die while a stream is read: that is told, and ends the command."""
        self.c.create("cut-off", 1)
        self.c.run("weir", "put", "cut-off", "--quiet", stdin="".join(f"{i:100}\n" for i in range(100000)))
        with subprocess.Popen(["weir", "get", "cut-off", "--timeout", "1s"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              env=self.c.env) as get:
            get.stdout.readline()
            brokers = [name for name in self.c.names() if name.startswith("broker")]
            for name in brokers:
                self.c.local("stop", name)
            try:
                _, said = get.communicate(timeout=30)
            except subprocess.TimeoutExpired:
                get.kill()
                said = "nothing, and does not end"
            for name in brokers:
                self.c.local("cont", name)
        expect(get.returncode == 4 and "no broker has responded for 1 s" in said, f"weir get without brokers ({get.returncode}): {said}")

    def has_read_all(self, application):
        said = self.c.run("weirctl", "app", "describe", application, "--json", check=False).stdout
        return said and {lease["lag_records"] for lease in json.loads(said)["leases"]} == {0}

    def silence_of_lag(self):
        """They do at any moment of `app describe`, which asks 40 shards, one after the other."""
        self.c.run("weir", "put", "many", "--key-field", "1", stdin="".join(f"k{i} {i}\n" for i in range(2000)))
        with subprocess.Popen(["weir", "consume", "lagging", "many"], env=self.c.env, stdout=subprocess.DEVNULL) as worker:
            try:
                wait_for("every shard has a checkpoint", 60, lambda: self.has_read_all("lagging"))
            finally:
                worker.terminate()
        brokers = [name for name in self.c.names() if name.startswith("broker")]
        for moment in range(10):
            with subprocess.Popen(["weirctl", "app", "describe", "lagging", "--timeout", "1s"], stdout=subprocess.DEVNULL, env=self.c.env) as describe:
                time.sleep(moment * 0.015)
                for name in brokers:
                    self.c.local("stop", name)
                try:
                    describe.wait(timeout=patient(10))
                except subprocess.TimeoutExpired:
                    describe.kill()
                for name in brokers:
                    self.c.local("cont", name)
            expect(describe.returncode != -signal.SIGKILL, "weirctl app describe does not end")

    def long_line(self):
        """200 MB without an end are told, in the memory that 10 MiB need, and what follows is put."""
        self.c.create("long", 1)
        result = self.shell("(ulimit -v 1500000; (echo first; head -c 200000000 /dev/zero; echo; echo last) | weir put long --key k)")
        expect(result.returncode == 1 and "line 2: it is too large" in result.stderr, f"a line of 200 MB: {result}")
        expect(self.c.run("weir", "get", "long").stdout == "first\nlast\n", "the lines around it were not put")
        lines = ["" if n == 70 else "k" * 2000 if n in (3, 64, 65) else f"k {n}" for n in range(1, 200)]
        result = self.c.run("weir", "put", "long", "--key-field", "1", stdin="\n".join(lines), check=False)
        expect(sorted(map(int, re.findall(r"line (\d+):", result.stderr))) == [3, 64, 65], f"of lines that came together: {result}")
        expect("198 lines read" in result.stderr, f"the empty line is not skipped: {result}")
        expect(self.c.run("weir", "get", "long").stdout.splitlines()[2:] == [line for line in lines if line.startswith("k ")], "others lack")

    def interrupted(self):
        """Ctrl-C: what was put is waited for, and the log of acknowledgements is whole."""
        self.c.create("cut", 2)
        log = os.path.join(self.c.dir, "cut.log")
        source = subprocess.Popen(["seq", "1", "1000000000"], stdout=subprocess.PIPE)
        put = subprocess.Popen(["weir", "put", "cut", "--key-random", "--ack-log", log], stdin=source.stdout, stderr=subprocess.PIPE,
                               text=True, env=self.c.env)
        source.stdout.close()
        try:
            wait_for("records are acknowledged", 60, lambda: os.path.exists(log) and os.path.getsize(log) >= 100000)
        finally:
            put.send_signal(signal.SIGINT)
        said = put.communicate(timeout=60)[1]
        source.wait(timeout=60)
        expect(put.returncode == -signal.SIGINT, f"weir put ended with {put.returncode}: {said}")
        counts = re.search(r"(\d+) lines read, (\d+) records acknowledged, 0 failed", said)
        expect(counts and counts[1] == counts[2], f"after Ctrl-C weir put says: {said}")
        with open(log, encoding="ascii") as file:
            lines = file.read().splitlines()
        stored = len(self.c.run("weir", "get", "cut").stdout.splitlines())
        expect(len(lines) == stored == int(counts[2]), f"{counts[2]} told, {len(lines)} in the log, {stored} stored")

    def twice(self):
        """Ctrl-C ends a worker that nobody answers, and a second one what never stops by itself."""
        nowhere = dict(self.c.env, WEIR_BOOTSTRAP="127.0.0.1:1")
        for command, env, signals in ((["consume", "app", "lines"], nowhere, 1),
                                      (["consume-exec", "stuck", "lines", "--", "sh", "-c", "cat >/dev/null"], self.c.env, 2)):
            with subprocess.Popen(["weir", *command], env=env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as worker:
                time.sleep(2)
                for _ in range(signals):
                    worker.send_signal(signal.SIGINT)
                    time.sleep(0.5)
                try:
                    worker.wait(timeout=patient(10))
                except subprocess.TimeoutExpired:
                    worker.kill()
            expect(worker.returncode == -signal.SIGINT, f"weir {' '.join(command)} ended with {worker.returncode} after Ctrl-C")

    def top_without_controllers(self):
        """Ctrl-C ends the view also while no controller answers."""
        parent, terminal = pty.openpty()
        controllers = [name for name in self.c.names() if name.startswith("controller")]
        with subprocess.Popen(["weirctl", "top", "--interval", "200ms"], stdin=terminal, stdout=terminal, stderr=terminal, env=self.c.env) as top:
            os.close(terminal)
            shown = read_until(parent, b"BROKER")
            for name in controllers:
                self.c.local("stop", name)
            until = time.monotonic() + 1
            while time.monotonic() < until:
                if select.select([parent], [], [], 0.1)[0]:
                    os.read(parent, 65536)
            top.send_signal(signal.SIGINT)
            try:
                top.wait(timeout=patient(8))
            except subprocess.TimeoutExpired:
                top.kill()
            for name in controllers:
                self.c.local("cont", name)
        os.close(parent)
        expect(b"BROKER" in shown and top.returncode == 0, f"weirctl top ended with {top.returncode} after Ctrl-C: {shown}")

    def typed(self):
        """Somebody types lines: nothing is drawn over them, and it is told how to end."""
        self.c.create("typed", 1)
        parent, terminal = pty.openpty()
        with subprocess.Popen(["weir", "put", "typed"], stdin=terminal, stdout=terminal, stderr=terminal, env=self.c.env) as put:
            os.close(terminal)
            shown = read_until(parent, b"Ctrl-D")
            os.write(parent, b"a line\n")
            time.sleep(0.7)  # in which progress would be drawn three times
            os.write(parent, b"\x04")
            while True:
                try:
                    shown += os.read(parent, 4096)
                except OSError:
                    break
            expect(put.wait(timeout=60) == 0, f"weir put on a terminal: {shown}")
        os.close(parent)
        expect(b"Ctrl-D" in shown and b"\x1b[K" not in shown and b"1 record acknowledged" in shown, f"the terminal shows {shown}")

    def progress(self):
        """Records go into a file: the terminal shows how many, and an error does not stand behind that."""
        parent, terminal = pty.openpty()
        with subprocess.Popen(["weir", "get", "lines", "--follow"], stdout=subprocess.DEVNULL, stderr=terminal, env=self.c.env) as get:
            os.close(terminal)
            shown = read_until(parent, b" records, ")
            get.terminate()
        os.close(parent)
        expect(re.search(rb"\d+ records, \d+ per second", shown), f"the terminal shows {shown}")

    def progress_of_acks(self):
        """A log of acknowledgements, which come all the time, does not keep the terminal from showing how many."""
        self.c.create("logged", 1)
        parent, terminal = pty.openpty()
        with tempfile.TemporaryDirectory() as place:
            with subprocess.Popen(["weir", "put", "logged", "--ack-log", os.path.join(place, "acks")], stdin=subprocess.PIPE, stderr=terminal,
                                  stdout=subprocess.DEVNULL, env=self.c.env) as put:
                os.close(terminal)
                shown = b""
                for _ in range(300):
                    put.stdin.write(b"line\n")
                    put.stdin.flush()
                    if select.select([parent], [], [], 0.02)[0]:
                        shown = os.read(parent, 4096)
                        break
                put.stdin.close()
                put.wait(timeout=60)
        os.close(parent)
        expect(b" acknowledged, " in shown, f"the terminal shows {shown} while lines are put")

    def health_check(self, *listings):
        """A container's, with one stream whose shards are listed like this in turn. After that, the stream is gone."""
        with tempfile.TemporaryDirectory(prefix="weir-health-") as directory:
            with open(os.path.join(self.c.dir, "broker-1", "config"), encoding="utf-8") as file:
                lines = [line for line in file if not line.startswith("metrics-listen")]
            with open(os.path.join(directory, "broker.conf"), "w", encoding="utf-8") as file:
                file.writelines(lines)
            ctl = os.path.join(directory, "weirctl")
            with open(ctl + ".shards", "w", encoding="ascii") as file:
                file.writelines(json.dumps(listing) + "\n" for listing in listings)
            with open(ctl, "w", encoding="ascii") as file:
                file.write('#!/bin/sh\nif [ "$1 $2" = "stream list" ]; then echo \'{"streams": [{"name": "gone"}]}\'\n'
                           'elif [ "$1" = shard ] && [ -s "$0.shards" ]; then head -n 1 "$0.shards"; sed -i 1d "$0.shards"\n'
                           f'else exec {self.c.bin}/weirctl "$@"; fi\n')
            os.chmod(ctl, 0o755)
            return self.c.run(os.path.join(TREE, "deploy", "docker", "healthcheck"), "--ready", check=False,
                              env=dict(self.c.env, WEIR_RUN_DIR=directory, WEIR_BIN_DIR=directory))

    def deleted_meanwhile(self):
        result = self.health_check()
        expect(result.returncode == 0, f"the health check says: {result}")

    def busy_shard(self):
        def at(commit, match, slow=2, **more):
            replicas = [replica | ({"match": match, "in_sync": False} | more if n == slow else {"match": commit})
                        for n, replica in enumerate(shard["replicas"])]
            return {"shards": [shard | {"commit": commit, "replicas": replicas}]}

        self.c.create("busy", 1)
        self.c.wait_in_sync("busy")
        shard = self.c.shards("busy")[0]
        first = at(100, 90)
        for code, *listings in ((0, first, at(200, 100)), (0, first, at(200, 100, slow=1)), (0, first), (1, first, at(200, 99)),
                                (1, first, at(200, 199, alive=False)), (1, first, at(200, 199, connected=False)),
                                (1, first, at(200, 199, disk_gen=9)), (1, at(100, 100), at(100, 100))):
            result = self.health_check(*listings)
            expect(result.returncode == code and ("not in sync" in result.stdout) == bool(code), f"{result} for {listings}")

    def old_libraft(self):
        """A controller started with a libraft that is older than the one it was built with."""
        controller = os.path.join(self.c.bin, "weir-controller")
        symbols = subprocess.run(["nm", "-D", "--undefined-only", controller], check=True, capture_output=True, text=True).stdout
        names = set(re.findall(r"\b(?:[Uwv]) (raft_\w+)", symbols))
        with tempfile.TemporaryDirectory(prefix="weir-old-raft-") as directory:
            for version, missing in ((1500, {"raft_step", "raft_seed"}), (2100, set())):
                source = "".join(f"int {name}(void) {{ return 0; }}\n" for name in names - missing)
                source += f"int raft_version_number(void) {{ return {version}; }}\n"
                subprocess.run(["cc", "-shared", "-fPIC", "-Wl,-soname,libraft.so.0", "-o", os.path.join(directory, "libraft.so.0"), "-xc", "-"],
                               input=source, text=True, check=True, capture_output=True)
                result = self.c.run(controller, "--config", os.path.join(self.c.dir, "controller-1", "config"), check=False,
                                    env=dict(self.c.env, LD_LIBRARY_PATH=directory))
                expect(result.returncode == 1 and "older than 0.22" in result.stderr, f"with libraft {version}: {result}")


def another_apt():
    """scripts/setup waits while another apt is at work."""
    with tempfile.TemporaryDirectory(prefix="weir-apt-") as directory:
        count = os.path.join(directory, "count")
        for name, text in {
                "id": "echo 0", "sleep": "exit 0", "dpkg-query": "echo 'unknown'", "dpkg": "exit 1", "tee": "exit 0",
                "apt-get": f"echo x >>{count}; [ $(wc -l <{count}) -gt 2 ] || "
                           "{ echo 'E: Unable to lock directory /var/lib/apt/lists/' >&2; exit 100; }; "
                           "[ $(wc -l <" + count + ") -lt 4 ] || { echo 'E: no such package' >&2; exit 100; }"}.items():
            path = os.path.join(directory, name)
            with open(path, "w", encoding="ascii") as file:
                file.write(f"#!/bin/sh\n{text}\n")
            os.chmod(path, 0o755)
        result = subprocess.run([os.path.join(TREE, "scripts", "setup")], capture_output=True, text=True, timeout=60,
                                env=dict(os.environ, PATH=directory + ":" + os.environ["PATH"]), check=False)
        expect("another apt is at work" in result.stdout, f"setup does not say what it waits for: {result}")
        expect(result.returncode != 0 and "no such package" in result.stderr and "Unable to lock" not in result.stderr,
               f"setup, when a package is missing: {result}")


def main():
    options = arguments_of(__doc__, "--only", main=("the command reference is current", "shell completion", "weir get --tail"))
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell ignores it in background jobs, and children inherit that
    with Cluster(options.bin) as cluster:
        t = Tests(cluster)
        tests = [("help of one command", t.help),
                 ("the command reference is current", t.reference),
                 ("shell completion", t.completion),
                 ("weir get --tail", t.tail),
                 ("sizes and times in all spellings", t.spellings),
                 ("options that a command does not take are refused", t.stray_options),
                 ("limits that were changed, as JSON", t.limits_as_json),
                 ("pipes that end early, disks that are full", t.pipes),
                 ("standard files that are closed", t.closed),
                 ("a line without an end", t.long_line),
                 ("Ctrl-C ends the input of weir put", t.interrupted),
                 ("Ctrl-C ends workers", t.twice),
                 ("Ctrl-C ends weirctl top", t.top_without_controllers),
                 ("lines that are typed", t.typed),
                 ("progress while records go into a file", t.progress),
                 ("progress while acknowledgements are logged", t.progress_of_acks),
                 ("a stream is deleted during a health check", t.deleted_meanwhile),
                 ("a busy shard passes a health check", t.busy_shard),
                 ("an older libraft is refused", t.old_libraft),
                 ("brokers fall silent while a stream is read", t.silence),
                 ("brokers fall silent while lag is read", t.silence_of_lag),
                 ("weir put reports missing controllers", t.put_without_controllers),
                 ("setup waits for another apt", another_apt)]
        return run_all([(name, function) for name, function in tests if options.only in name])


if __name__ == "__main__":
    sys.exit(main())
