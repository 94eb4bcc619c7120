#!/usr/bin/env python3
"""Scripts for the last release still work. One cluster runs that release's programs, and another one runs today's.

Each example of that release's command reference is typed at both: by users with the common built-in policies, with --json, and in a
script on a terminal. Exit codes, JSON fields and the headings of tables are compared, and today's programs must not ask a question.
So are the options of all commands, and the actions that each built-in policy allows. What today's programs add is no difference.
The allowed differences are in the file `differences`, and what the examples take for granted is in scenes.py.

usage: command_lines.py --bin DIR [--only TEXT] [--verbose yes]"""
import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import pty
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "integration"))
from allowed import Allowed  # noqa: E402
from cluster import TREE, Cluster, Skipped, alone, arguments_of, expect, patient, run_all, skip_all, wait_until, with_modules  # noqa: E402
from harness.clients import client  # noqa: E402
from harness.oidc import Key  # noqa: E402
from harness.retries import attempt  # noqa: E402
from old_programs import programs_of, releases  # noqa: E402
from scenes import FILES, FURTHER_LINES, INDEPENDENT, WORLD, Scene, scene_of  # noqa: E402

T = TypeVar("T")
USERS = ("WeirViewer", "WeirOperator", "WeirFullAccess")  # by their policies
JSON, TERMINAL = "with --json", "on a terminal"  # both by an administrator
QUESTION = "[y/N]"
INVALID, DENIED = 2, 6  # exit codes
ATTEMPTS = 4  # two clusters are not always in the same state, but a broken promise is there every time


def git(*words: str) -> str:
    return subprocess.run(["git", "-C", TREE, *words], capture_output=True, text=True, check=True).stdout


@dataclasses.dataclass
class Outcome:
    code: int
    output: str
    errors: str = ""


class Side:
    """A cluster, and a home directory from which commands are typed."""

    def __init__(self, programs: str, nobody: str, stack: contextlib.ExitStack) -> None:
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="weir-test-")))
        self.cluster = stack.enter_context(Cluster(programs, controllers=1))
        self.env = {name: value for name, value in self.cluster.env.items() if not name.startswith("XDG_")}
        self.env |= {"HOME": str(self.home), "TMPDIR": str(self.home), "NO_COLOR": "1", "NOBODY": nobody, "DEV_PORT": ""}
        for name, content in {**FILES, "jwks.json": json.dumps({"keys": [Key(self.home).public]})}.items():
            (self.home / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        self.envs = {JSON: self.env, TERMINAL: self.env} | {policy: self.user_with(policy) for policy in USERS}
        self.type(WORLD, JSON)

    def user_with(self, policy: str) -> dict[str, str]:
        key = self.cluster.json("weirctl", "key", "create", policy, "--no-policy")
        self.cluster.run("weirctl", "iam", "attach", policy, policy)
        env = {name: value for name, value in self.env.items() if name not in ("WEIR_CERT", "WEIR_KEY")}
        env |= {"AWS_ACCESS_KEY_ID": key["access_key_id"], "AWS_SECRET_ACCESS_KEY": key["secret_access_key"],
                "WEIR_ACCESS_KEY_ID": key["access_key_id"], "WEIR_SECRET_ACCESS_KEY": key["secret_access_key"]}
        wait_until(lambda: self.cluster.run("weirctl", "stream", "list", env=env, check=False).returncode == 0, 30, f"{policy} cannot list streams")
        return env

    @contextlib.contextmanager
    def running_dev(self) -> Iterator[None]:
        with subprocess.Popen(["weir", "dev", "--port", "0"], env=self.env, stdout=subprocess.PIPE, text=True) as dev:
            try:
                assert dev.stdout
                self.env["DEV_PORT"] = dev.stdout.readline().rpartition(":")[2].strip()
                yield
            finally:
                dev.terminate()

    def type(self, script: str, way: str, until: str = "") -> Outcome:
        """Runs a script to its end. It gets Ctrl-C when it has printed `until`, or has run for a minute. A question is answered with yes."""
        shown = [b"", b""]
        with contextlib.ExitStack() as stack:
            pairs = [pty.openpty()] if way == TERMINAL else [os.pipe(), os.pipe()]
            readers = [ours for ours, _ in pairs]
            for ours in readers:
                stack.callback(os.close, ours)
            process = subprocess.Popen(["setsid", *(["--ctty"] if way == TERMINAL else []), "sh", "-c", f"trap : INT\n{script}\nexit $?"],
                                       stdin=pairs[0][1] if way == TERMINAL else subprocess.DEVNULL, stdout=pairs[0][1], stderr=pairs[-1][1],
                                       cwd=self.home, env=self.envs[way])
            for _, theirs in pairs:
                os.close(theirs)
            waiting, signals, end = set(readers), [signal.SIGINT, signal.SIGKILL], time.monotonic() + patient(60)
            while waiting:
                for ours in select.select(list(waiting), [], [], 1)[0]:
                    try:
                        part = os.read(ours, 65536)
                    except OSError:  # the end of a terminal
                        part = b""
                    shown[readers.index(ours)] += part
                    if not part:
                        waiting.remove(ours)
                    elif way == TERMINAL and shown[0].rstrip().endswith(QUESTION.encode()) and part.strip():
                        os.write(ours, b"y\n")
                if time.monotonic() > end or (until and until.encode() in b"".join(shown)):
                    expect(signals, f"this cannot be ended: {script}")
                    os.killpg(process.pid, signals.pop(0))
                    until, end = "", time.monotonic() + patient(30)
            return Outcome(process.wait(), *(text.decode(errors="replace") for text in shown))


def confined(line: str) -> str:
    """The line with its hosts replaced by a port of the test that accepts no connection, and its paths moved into the home directory."""
    line = re.sub(r"(?<=://)[\w.-]+(:\d+)?|(?<=[ =])[a-z][\w.-]*:\d{4,5}\b", "$NOBODY", line)
    return re.sub(r"(?<= )/(?=\w)", "$PWD/", line)


# ---- comparing ----

def documents(text: str) -> list[Any]:
    """The JSON values at the start of the text."""
    found, decoder, text = [], json.JSONDecoder(), text.lstrip()
    with contextlib.suppress(ValueError):
        while text:
            value, end = decoder.raw_decode(text)
            found.append(value)
            text = text[end:].lstrip()
    return found


def lost_fields(old: list[Any], new: list[Any], path: str = "") -> Iterator[str]:
    """Compares all values at one path. Null and an empty list have no fields to compare."""
    def kinds(values: list[Any]) -> set[str]:
        return {"number" if type(value) in (int, float) else type(value).__name__ for value in values if value is not None}

    if not kinds(old) or not kinds(new):
        return
    if not kinds(old) & kinds(new):
        yield f"field {path or '.'} was {'/'.join(sorted(kinds(old)))} and is {'/'.join(sorted(kinds(new)))}"
        return
    if path == ".requestParameters":  # of audit events: they depend on which calls of other lines were the last
        return
    yield from lost_fields(*([item for value in values if isinstance(value, list) for item in value] for values in (old, new)), path=f"{path}[]")
    for name in sorted({name for value in old if isinstance(value, dict) for name in value}):
        before, after = ([value[name] for value in values if isinstance(value, dict) and name in value] for values in (old, new))
        yield from lost_fields(before, after, f"{path}.{name}") if after else [f"field {path}.{name} is missing"]


def headings(text: str) -> list[list[str]]:
    return [re.split(r" {2,}", line.strip()) for line in text.splitlines() if re.fullmatch(r" *[A-Z][A-Z /%-]* {2}[A-Z /%-]+", line)]


def compare(old: Outcome, new: Outcome, way: str) -> Iterator[str]:
    if QUESTION in new.output:
        yield "it asks a question"
    # A command may have learnt to do what it refused, and may then deny that to a user.
    is_added = old.code not in (0, DENIED) and (new.code == 0 or (old.code, new.code) == (INVALID, DENIED))
    if old.code != new.code:
        yield from [] if is_added else [f"exit code {old.code} became {new.code}"]
    elif way == JSON:
        before, after = documents(old.output), documents(new.output)
        yield from ["it prints no JSON"] if before and not after else lost_fields(before, after)
    elif way == TERMINAL:
        tables = headings(new.output)
        for columns in headings(old.output):
            if not any(table[:len(columns)] == columns for table in tables):  # columns may be added at the end
                yield f"no table begins with the columns {', '.join(columns)}"


def options_in(reference: str) -> set[str]:
    """Such as "weir get --follow", and "weir get" itself."""
    found = set()
    for section in reference.split("\n### ")[1:]:
        title = section.partition("\n")[0].replace("weirctl ", "weir ")  # both names have every command
        forms = re.findall(r"^\| `(-.*?)` \|", section, re.MULTILINE)
        forms += [line.replace("`", "") for line in re.findall(r"^(?:Options as in|\[Common options).*?\): (.*)", section, re.MULTILINE)]
        found |= {title, *(f"{title} {option}" for form in forms for option in re.findall(r"(?:^|, )(--?[\w-]+)", form))}
    return found


def allowed_actions(side: Side, actions: list[str]) -> dict[str, set[str]]:
    """By built-in policy, as the side's own programs evaluate it."""
    side.cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
    iam = client(side.cluster, "iam")
    wait_until(lambda: attempt(iam.list_policies), 30, "the policies cannot be listed")
    policies = {row["PolicyName"]: iam.get_policy_version(PolicyArn=row["Arn"], VersionId=row["DefaultVersionId"])["PolicyVersion"]["Document"]
                for page in iam.get_paginator("list_policies").paginate(Scope="AWS") for row in page["Policies"]}
    cases = [{"id": f"{name}/{action}", "principal": "user/ann", "identity": [name], "action": action, "on": "*"}
             for name in policies for action in actions]
    said = side.cluster.run("weirctl", "iam", "test", "-", stdin=json.dumps({"account": "000000000000", "policies": policies, "cases": cases})).stdout
    allowed: dict[str, set[str]] = {name: set() for name in policies}
    for name, action in re.findall(r"^(\S+)/(\S+) +allow\b", said, re.MULTILINE):
        allowed[name].add(action)
    expect(allowed["AdministratorAccess"] == set(actions) and not allowed["AWSDenyAll"], f"the decisions are not understood: {said[:300]}")
    return allowed


class Comparison:
    def __init__(self, release: str, sides: list[Side], pool: concurrent.futures.Executor, is_verbose: bool) -> None:
        self.release, self.sides, self.pool, self.is_verbose = release, sides, pool, is_verbose
        self.reference = git("show", f"{release}:docs/reference/cli.md")
        self.numbers = itertools.count(1)
        self.succeeded: set[str] = set()
        self.allowed = Allowed("commands")

    def on_both(self, action: Callable[[Side], T]) -> list[T]:
        return list(self.pool.map(action, self.sides))

    def lines(self) -> list[str]:
        examples = re.findall(r"^Example: `(.*)`$", self.reference, re.MULTILINE)
        expect(len(examples) > 200, f"the reference of {self.release} has only {len(examples)} examples")
        return [line for line in (*examples, *FURTHER_LINES)
                if not any(re.match(pattern, f"weir {' '.join(line.split()[1:4])} is gone") for pattern in self.allowed.patterns)]

    def prepared(self, line: str, scene: Scene) -> str:
        """Sets the scene, and returns the line as it is typed there."""
        before, line = scene.before, confined(line)
        for pattern, replacement in scene.edits:
            line = re.sub(pattern, replacement, line, count=1)
        if scene.fresh:
            name = f"{scene.fresh}{next(self.numbers)}"
            before, line = (re.sub(rf"\b{scene.fresh}\b", name, text) for text in (before, line))
        if before:
            self.on_both(lambda side: side.type(before, JSON))
        return line

    def try_line(self, line: str) -> list[str]:
        """Returns the differences that are not allowed."""
        scene, typed, wrong, codes = scene_of(line), "", [], []
        is_local = re.match(r"\w+ (dev|profile|completion|certificates)\b", line)
        for way in USERS[:1] if scene.is_only_refused else (JSON, TERMINAL) if is_local else (*USERS, JSON, TERMINAL):
            for failures in range(ATTEMPTS):
                time.sleep(patient(failures / 2))
                typed = typed or self.prepared(line, scene)
                script = re.sub(r"(^|; )(weir(ctl)?) ", r"\1\2 --json ", typed, count=1) if way == JSON and "--json" not in line else typed
                old, new = self.on_both(functools.partial(Side.type, script=script, way=way, until=scene.until))
                typed = typed if old.code == new.code == DENIED else ""  # a denied command has left the scene as it was
                label = f"as {way}" if way in USERS else way
                found = self.allowed.forbidden([f"{line}: {label}: {text}" for text in compare(old, new, way)])
                if not found:
                    break
            wrong += [f"{text}\n    then: {(old.errors or old.output)[-300:]!r}\n    now:  {(new.errors or new.output)[-300:]!r}" for text in found]
            codes.append(old.code)
        if 0 in codes:
            self.succeeded.add(line)
        if self.is_verbose:
            print(f"        {codes} {line}{'' if old.code == 0 else ': ' + (old.errors or old.output).strip()[-160:]}", flush=True)
        return wrong

    def try_group(self, lines: list[str]) -> str:
        with contextlib.ExitStack() as stack:
            for side in self.sides if lines[0].startswith("weir dev") else ():
                stack.enter_context(side.running_dev())
            wrong = [text for line in lines for text in self.try_line(line)]
        expect(not wrong, "\n".join(wrong))
        return f"{len(lines)} lines"

    def options_are_kept(self) -> str:
        today = subprocess.run([os.path.join(TREE, "docs/man/make-reference"), self.sides[1].cluster.bin], capture_output=True, text=True, check=True)
        before = options_in(self.reference)
        wrong = self.allowed.forbidden([f"{name} is gone" for name in sorted(before - options_in(today.stdout))])
        expect(not wrong, "\n".join(wrong))
        return f"{len(before)} commands and options"

    def policies_allow_the_same(self) -> str:
        actions = sorted(set(re.findall(r'"([a-z-]+:[A-Z]\w+)"', git("grep", "-h", ":", self.release, "--", "lib/access/rules"))))
        old, new = self.on_both(lambda side: allowed_actions(side, actions))
        wrong = self.allowed.forbidden([f"policy {name}: {action} is {'no longer' if action in old[name] else 'now'} allowed"
                                for name in old for action in sorted(old[name] ^ new.get(name, set()))]
                               + [f"policy {name} is gone" for name in old if name not in new])
        expect(not wrong, "\n".join(wrong))
        return f"{len(old)} policies, {len(actions)} actions"

    def the_comparison_was_whole(self) -> str:
        """Two clusters that fail alike would also have no difference."""
        lines = set(self.lines())
        expect(len(self.succeeded) > len(lines) * 2 / 3, f"only {len(self.succeeded)} of {len(lines)} lines succeed with {self.release}")
        expect(not self.allowed.unused(), f"these allowed differences do not occur: {self.allowed.unused()}")
        return f"{len(self.succeeded)} of {len(lines)} lines succeed with {self.release}, and the others fail alike"


def main() -> int:
    arguments = arguments_of(__doc__, "--only", "--verbose")
    with_modules(["boto3"], ["boto3"])
    alone()
    release = releases()[-1]
    try:
        programs = [programs_of(release), arguments.bin]
    except Skipped as why:
        return skip_all(f"the command lines of {release}", str(why))
    with (contextlib.ExitStack() as old, contextlib.ExitStack() as new, socket.socket() as nobody,
          concurrent.futures.ThreadPoolExecutor(3 * len(INDEPENDENT)) as pool):  # each group waits for its two sides
        nobody.bind(("127.0.0.1", 0))
        sides = list(pool.map(Side, programs, [f"127.0.0.1:{nobody.getsockname()[1]}"] * 2, (old, new)))
        comparison = Comparison(release, sides, pool, bool(arguments.verbose))
        groups: dict[str, list[str]] = {}
        for line in dict.fromkeys(comparison.lines()):
            groups.setdefault(line.split()[1], []).append(line)
        started = {name: pool.submit(comparison.try_group, groups.pop(name)).result
                   for name in INDEPENDENT if name in groups and arguments.only in name}
        return run_all([("commands and options are kept", comparison.options_are_kept), *started.items(),
                        *((name, functools.partial(comparison.try_group, lines)) for name, lines in groups.items()),
                        ("built-in policies allow the same", comparison.policies_allow_the_same),
                        ("the comparison was whole", comparison.the_comparison_was_whole)], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
