"""All workloads on one Site, their checkers, and `weirctl health` compared with what the checkers see."""
import contextlib
import io
import json
import pathlib
import random
import shlex
import signal
import subprocess
import threading
import time
import traceback
from unittest import mock

from botocore.exceptions import BotoCoreError, ClientError

from .base import CommandFailed, Failed, expect, patient, wait_until
from .checkers import KEYS, Flow, Source
from .clients import Administrator, client
from .counts import Counts
from .network import HUB
from .retries import BUG, UNAVAILABLE_CODES, attempt, is_tolerated
from .store import Store
from .subscriber import Subscriber
from .workloads import DELIVERIES, WORKLOADS

PERIOD_S = 1  # between two calls of each producer and reader
NAMED_S = 60  # until health names a flow that stands still
RECOVERY_S = 90
STOP_S = 90  # until a thread ends its last call
# What a load goes on through at any time, beside unavailability: a frozen broker's time limit, a broker that has just started
# and has no metadata yet, and two of our own. An entry adds the errors that it causes to System.tolerated.
TOLERATED = "body came too slowly", "UnrecognizedClient", "InvalidClientTokenId", "entries of a batch failed", "the test is over"
# The last two: any pause may outlast a visibility timeout.
TOLERATED_IN_BATCH = (*UNAVAILABLE_CODES, "ServiceUnavailable", "InternalFailure", "ProvisionedThroughputExceeded",
                      "not available for visibility timeout change", "receipt handle has expired")


class System(contextlib.ExitStack):
    def __init__(self, site, seed):
        super().__init__()
        self.site, self.ctl, self.rng, self.began = site, site.ctl, random.Random(seed), time.monotonic()
        self.sources, self.flows, self.servers = {}, {}, {}
        self.queues, self.keys, self.read_from = {}, {}, {}  # URLs by name; key IDs by use; options of `weir get` by stream
        self.failures = {}  # by the name of a mock server: a function of a request that returns a status to fail it with
        self.errors, self.bugs = {}, []  # the last error of each thread; exceptions that no fault explains
        self.threads, self.children, self.clients, self.paused = [], [], {}, set()
        self.lock, self.local, self.over, self.watched = threading.Lock(), threading.local(), threading.Event(), set()
        self.counts, self.kafka = Counts(self), None  # a KafkaLoad, if that workload runs
        self.may_report_gap = set()  # the names of flows that lose nothing, but cannot know that
        self.calling = set()  # the names of the threads that are in a call
        self.watched_from, self.tolerated = {}, set(TOLERATED)
        self.admin, self.store = Administrator(site), Store()
        self.serve("store", self.store.respond)

    @property
    def store_options(self):
        return "--s3", f"http://{HUB}:{self.servers['store'].server_port}", "--region", "us-east-1", "--path-style"

    def start(self, workloads=WORKLOADS):
        """More can be started later."""
        running = len(self.threads)
        with mock.patch.dict(self.site.env, PATH=f"{self.site.older or self.site.bin}:{self.site.env['PATH']}"):
            for workload in workloads:
                workload(self)
        self.callback(self.stop)
        for thread in self.threads[running:]:
            thread.start()
        self.settle()

    def stop(self):
        self.over.set()
        self.restart_clients()
        for thread in self.threads:
            thread.join(patient(STOP_S))
        expect(not self.calling, f"{self.calling} do not end")
        if self.kafka:
            self.kafka.close()

    def note(self, text):
        print(f"{time.monotonic() - self.began:6.1f} s  {text}", flush=True)

    # -- for workloads ----------------------------------------------------------------------------------

    def aws(self, service):
        """A client without retries. Each thread keeps to one broker until a call fails."""
        with self.lock:
            endpoints = self.site.env["WEIR_KINESIS_ENDPOINTS"].split(",")
            broker = self.local.broker % len(endpoints)
            if (key := (service, endpoints[broker])) not in self.clients:
                self.clients[key] = client(self.site, service, broker=broker, attempts=1, connect_timeout=2, read_timeout=5, parameter_validation=False)
                self.clients[key].meta.events.register("after-call", self.on_response)
            return self.clients[key]

    def on_response(self, parsed, **_):
        for entry in map(str, [*parsed.get("Failed", []), *(record for record in parsed.get("Records", []) if "ErrorCode" in record)]):
            if BUG.search(entry) or not any(text in entry for text in (*TOLERATED_IN_BATCH, *self.tolerated)):
                self.bugs.append(f"no fault explains this entry of a batch: {entry}")

    def is_explained(self, error):
        is_named = any(text in str(error) for text in tuple(self.tolerated))
        return not BUG.search(str(error)) and (is_named or is_tolerated(error) or isinstance(error, subprocess.TimeoutExpired))

    def repeat(self, name, call, only_when_watched=False):
        """Calls it in a thread of its own: once in a period, or at once if it returns true."""
        def run(broker):
            self.local.broker, has_more = broker, False
            while not self.over.wait(0 if has_more else PERIOD_S):
                has_more = False
                self.calling.add(name)
                try:
                    if not self.paused & {name, "all"} and (not only_when_watched or self.is_worth_reading(name)):
                        has_more = call()
                except (BotoCoreError, ClientError, Failed, subprocess.TimeoutExpired) as error:
                    self.errors[name] = f"at {time.monotonic() - self.began:.0f} s: {str(error)[-240:].strip()}"
                    self.local.broker += 1
                    if not self.is_explained(error):
                        self.bugs.append(traceback.format_exc())
                except Exception:
                    self.bugs.append(traceback.format_exc())
                self.calling.discard(name)
        self.threads.append(threading.Thread(target=run, args=(len(self.threads),), daemon=True))

    def is_worth_reading(self, name):
        """Reading a whole destination is costly: only while a checker waits for it, and there is something new."""
        return name in self.watched and max(self.flows[name].source.acknowledged.copy(), default=-1) >= self.watched_from[name]

    def source(self, name, send):
        """send({number: body}) gets one item of each key, and returns the numbers that were acknowledged."""
        def produce():
            source.sent += KEYS
            acknowledged = source.send({n: source.body(n) for n in range(source.sent - KEYS, source.sent)})
            source.acknowledged.update(acknowledged)
            expect(len(acknowledged) == KEYS, "entries of a batch failed")
        source = self.sources[name] = Source(name, send)
        self.repeat(f"to {name}", produce)
        return source

    def flow(self, name, *arguments):
        self.flows[name] = Flow(name, *arguments)
        return self.flows[name]

    def spawn(self, name, *command):
        """A client with unbuffered pipes, which restart_clients() kills."""
        with self.lock, open(f"{self.site.work}/{name}.log", "ab") as log:
            expect(not self.over.is_set(), "the test is over")
            self.children.append(subprocess.Popen(command, env=self.site.env, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log))
            return self.children[-1]

    def follow(self, flow, *command):
        """Keeps a command running that prints a flow's items."""
        def run():
            with self.spawn(flow.name, *command) as child:
                for line in io.BufferedReader(child.stdout):
                    flow.add([line[:-1]] if line.endswith(b"\n") else [])
            if child.returncode not in (0, -signal.SIGKILL):
                last_line = pathlib.Path(self.site.work, f"{flow.name}.log").read_text().rstrip().rpartition("\n")[2]
                raise CommandFailed(subprocess.CompletedProcess(command, child.returncode, "", last_line))
        self.repeat(flow.name, run)

    def serve(self, name, respond):
        self.servers[name] = self.enter_context(Subscriber(lambda request: self.failures.get(name, lambda _: None)(request) or respond(request), HUB))
        return self.servers[name]

    def new_key(self, use):
        self.keys[use] = self.site.json("weirctl", "keyring", "create")["id"]
        return self.keys[use]

    # -- for entries ------------------------------------------------------------------------------------

    def pick(self, kind):
        return self.rng.choice(self.site.names_of(kind))

    def restart_clients(self):
        with self.lock:
            self.clients.clear()
            while self.children:
                self.children.pop().kill()
        if self.kafka:
            self.kafka.renew()

    def pause_all(self):
        """Returns when no item is on its way to the cluster."""
        self.paused.add("all")
        wait_until(lambda: not any(name.startswith("to ") for name in self.calling.copy()), RECOVERY_S, "a source does not pause")

    def marks(self):
        """{flow: the number of items sent so far}"""
        return {name: flow.source.sent for name, flow in self.flows.items()}

    def since(self, marks, name):
        return range(marks[name], self.flows[name].source.sent)

    def deliveries(self):
        """Those of DELIVERIES that run."""
        return [name for name in DELIVERIES if name in self.flows]

    def may_deliver_again(self, marks):
        """The checkpoints since these marks may be lost."""
        for name in self.deliveries() + ["kafka-group"] * bool(self.kafka):
            self.flows[name].may_repeat.update(self.since(marks, name))

    def health(self):
        result = self.ctl("health", "--json", "--timeout", f"{patient(5):.0f}s", check=False)
        return json.loads(result.stdout) if result.stdout else {"healthy": False, "findings": [{"code": "no response", "what": result.stderr}]}

    def is_named(self, name, health):
        return not health["healthy"] and any(flow["id"].startswith(self.flows[name].health) for flow in health.get("flows", []))

    def describe(self, problem, details):
        """A failure's text, from {flow: what is wrong with it}."""
        health, lines = self.health(), [f"{problem}: {', '.join(details)}"]
        for name, detail in details.items():
            errors = [f"{thread} {self.errors[thread]}" for thread in (name, f"to {self.flows[name].source.name}") if thread in self.errors]
            lines.append(f"{name}: {str(detail):.300}; health {'names' if self.is_named(name, health) else 'DOES NOT name'} it; last errors: {errors}")
        return "\n  ".join([*lines, *(f"health: {finding['code']}: {finding['what']}" for finding in health["findings"])])

    def watch(self, names, problem_of, seconds, sentence):
        """Until problem_of(flow) has been false once for each of these flows."""
        def check():
            expect(not self.bugs, "\n".join(self.bugs[:1]))
            ended = [name for name in self.site.all_names if name not in self.site.held and not self.site.pid(name)]
            expect(not ended, f"{ended} ended by themselves")
            self.watched = {name for name in self.watched if problem_of(self.flows[name])}
            return not self.watched
        self.watched_from, self.watched = self.marks(), set(names)
        wait_until(check, seconds, lambda: self.describe(sentence, {name: problem_of(self.flows[name]) for name in sorted(self.watched)}), every=0.25)

    def goes_on(self, but=()):
        """Every other flow carries new items."""
        marks = self.marks()
        self.watch(self.flows.keys() - set(but), lambda flow: not flow.has_passed(marks[flow.name]) and "no new items", RECOVERY_S, "flows stand still")
        self.note("flows go on")

    def is_reported(self, *names, unless_moving=False):
        """These flows stand still or lose items. Health names each, and the commands that it advises for them are accepted."""
        unnamed, advice, marks = set(names), set(), self.marks()

        def check():
            health = self.health()
            unnamed.difference_update([name for name in unnamed
                                       if self.is_named(name, health) or (unless_moving and self.flows[name].has_passed(marks[name]))])
            advice.update(finding["command"] for finding in health["findings"] if (finding.get("command") or "").startswith(("weir ", "weirctl ")))
            return not unnamed
        wait_until(check, NAMED_S, lambda: self.describe("health is silent", {name: f"{len(self.since(marks, name))} sent" for name in unnamed}), every=2)
        for command in sorted(advice):
            self.note(f"advised: {command}")
            self.site.run(*shlex.split(command))

    def stands_still(self, *names):
        """Health names these flows, and all others go on."""
        self.is_reported(*names)
        self.goes_on(but=names)

    def is_down(self):
        """Too much has failed for health to know single flows. It must not be green."""
        wait_until(lambda: not self.health()["healthy"], NAMED_S, "health is green", every=1)

    def catch_up(self):
        """Until all that has been acknowledged has arrived, as guaranteed. Returns the marks up to which that holds."""
        def is_behind(flow):
            missing = flow.missing(marks[flow.name])
            return f"{len(missing)} missing: {missing}" if missing else not flow.has_passed(marks[flow.name]) and "no new items"
        marks = self.marks()
        self.watch(self.flows, is_behind, RECOVERY_S, "flows lose items or stand still")
        if found := {name: violations for name, flow in self.flows.items() if (violations := flow.violations(marks[name]))}:
            raise Failed(self.describe("guarantees are broken", found))
        if self.kafka and (found := self.kafka.violations()):
            raise Failed(self.describe("Kafka's guarantees are broken", {"kafka": {kind: (len(cases), cases[:3]) for kind, cases in found.items()}}))
        self.note("flows have caught up")
        return marks

    def settle(self):
        """Before and after every entry: all guarantees hold, and health is green."""
        def is_healthy():
            health = self.health()
            for finding in health["findings"]:
                if finding["code"] not in seen:
                    seen.add(finding["code"])
                    self.note(f"health: {finding['what']}")
            allows_loss = any(flow.may_lose for flow in self.flows.values())
            if allows_loss and any(finding["code"] in ("flow_dropping", "restored_empty") for finding in health["findings"]):
                attempt(lambda: self.ctl("acknowledge", "all"))  # the checkers have judged the loss
            for name in self.may_report_gap:
                if self.is_named(name, health) and any(finding["code"] == "flow_dropping" for finding in health["findings"]):
                    attempt(lambda name=name: self.ctl("acknowledge", *self.flows[name].health))
            return health["healthy"]
        seen = set()
        self.catch_up()
        wait_until(is_healthy, RECOVERY_S, lambda: self.describe("all flows, but health is not green", {}), every=3)
        with self.kafka.idle() if self.kafka else contextlib.nullcontext():
            self.counts.compare(RECOVERY_S)
        self.site.wait_safe()
        self.site.no_reports()
        self.note("healthy")
