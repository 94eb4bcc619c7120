"""The command line of tests/run, which has the help text and makes sure that Python is installed.

Exits with 0 if the run passed, 1 if it failed or had time for no test, 2 if the command line or tests/steps is wrong, and 130 if it was interrupted."""
import argparse
import math
import re
import signal
import sys
import time
from dataclasses import replace
from pathlib import Path

import entered
import selection
import table
from costs import Costs, Machine
from execution import Execution, Result, log_of
from history import PASSED, History
from inputs import Inputs
from recorded import Cost
from report import Report, print_list

TREE = Path(__file__).resolve().parents[2]


def duration(text: str) -> float:
    if not re.fullmatch(r"(\d+(\.\d+)?[smh])+", text):
        raise argparse.ArgumentTypeError("a time is written as 90s, 25m or 1h30m")
    return sum(float(number) * {"s": 1, "m": 60, "h": 3600}[unit] for number, unit in re.findall(r"([\d.]+)(.)", text))


def shard(text: str) -> tuple[int, int]:
    if not (found := re.fullmatch(r"(\d+)/(\d{1,3})", text)) or not 1 <= int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError("a shard is K/N, with K from 1 to N and N below 1000")
    return int(found[1]), int(found[2])


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", usage="tests/run [OPTION...] (try --help)", add_help=False, allow_abbrev=False)
    tiers = parser.add_mutually_exclusive_group()
    for tier in ("quick", "ci", "release", "full"):
        tiers.add_argument(f"--{tier}", dest="tier", action="store_const", const=tier)
    tiers.add_argument("--changed", nargs="?", const="")
    parser.add_argument("--only")
    parser.add_argument("--repeat", type=int, default=1)
    parser.add_argument("--one-lane", action="store_true")
    parser.add_argument("--resume", action="store_true")
    parser.add_argument("--for", dest="seconds", type=duration, default=math.inf)
    parser.add_argument("--shard", type=shard, default=(1, 1))
    modes = parser.add_mutually_exclusive_group()
    for mode in ("list", "status", "record", "coverage"):
        modes.add_argument(f"--{mode}", action="store_true")
    parser.add_argument("--since")
    parser.add_argument("--seconds-before", type=int, default=0)  # spent on installing Python
    options = parser.parse_args()
    if options.only == "":
        parser.error("--only needs a pattern")
    if options.repeat < 1:
        parser.error("--repeat needs a number from 1")
    if options.since is not None and not options.status:
        parser.error("--since needs --status")
    return options


def selected_steps(steps: list[table.Step], options: argparse.Namespace, history: History) -> list[table.Step]:
    """In the order in which they start."""
    files, before = ([], []) if options.changed is None else selection.changed_files(TREE, options.changed)
    affected = selection.affected(steps, history.inputs, files, before) if files else []
    chosen = selection.select(steps, options.tier if options.changed is None else "default", options.only, affected)
    chosen = entered.counted(chosen) if options.coverage else chosen
    tests = Costs(TREE).shard([step for step in chosen if not step.prepares], *options.shard)
    if options.status:
        return tests
    tests = [step for step in tests if not (options.resume and history.has_passed(step))]
    tests = Costs(TREE).in_order(tests) if options.seconds == math.inf else history.rotation(tests)
    tests.sort(key=lambda step: not any(map(step.concerns, files)))
    needed = selection.with_needs(chosen, tests) if options.shard[1] > 1 or options.resume or options.coverage else chosen
    return [step for step in needed if step.prepares] + [replace(one, seed=history.seed(one)) if "$NEW_SEED" in one.command else one for one in tests]


def known_costs(steps: list[table.Step], history: History) -> Costs:
    """A step that is not in tests/costs takes its cost from its last pass on this machine."""
    costs = Costs(TREE)
    costs.measured = {one.step: Cost(*one.cost) for one in map(history.status, steps) if one.verdict == PASSED and one.cost} | costs.measured
    return costs


def within_time(steps: list[table.Step], options: argparse.Namespace, costs: Costs) -> list[table.Step]:
    """For --for: the tests that are expected to fit, after the setup and builds that they need.

    The other tests that need no further preparation follow. They run only if time is left, so --list does not show them."""
    tests = [step for step in steps if not step.prepares]
    planned = costs.within(options.seconds - options.seconds_before, tests, steps, Machine.detect().cores, lambda step: log_of(TREE, step).exists())
    preparations = [step for step in selection.with_needs(steps, planned) if step.prepares]
    spare = [step for step in tests if step not in planned and set(step.needs) <= {one.key for one in preparations}]
    return preparations + planned + ([] if options.list else spare)


def run(steps: list[table.Step], known: list[table.Step], options: argparse.Namespace, history: History) -> int:
    begin = time.monotonic() - options.seconds_before
    report = Report(TREE / "build/test-logs/results")

    def on_result(result: Result) -> None:
        report.add(result)
        history.add(result, known if options.record else None)

    execution = Execution(TREE, on_result, options.one_lane, default_may_skip=options.tier == "full", deadline=begin + options.seconds)
    costs = execution.costs = known_costs(steps, history)
    tests = {step for step in steps if not step.prepares}
    if options.seconds < math.inf:
        steps = within_time(steps, options, costs)

    def on_signal(*_: object) -> None:
        execution.interrupted = True

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, on_signal)
    execution.run([step for step in steps if step.prepares])
    if options.coverage and not options.resume:
        entered.forget(TREE)
    for repetition in range(1, options.repeat + 1):
        execution.run([step for step in steps if not step.prepares], f".{repetition}" if options.repeat > 1 else "")
    if left := tests - {one.step for one in report.results}:
        print(f"\n{len(left)} steps are left for another run; the longest takes {max(costs.of(step).seconds for step in left):.0f} s")
    if options.coverage and not execution.interrupted:
        entered.report(TREE)
    passed = report.finish(time.monotonic() - begin, execution.interrupted)
    return 130 if execution.interrupted else 0 if passed and not (left and all(one.step.prepares for one in report.results)) else 1


def main() -> int:
    options = parse_arguments()
    known = table.load(TREE)
    history = History(TREE, Inputs(TREE, known), options.coverage)
    steps = selected_steps(known, options, history)
    if options.list or options.status:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    if options.status:
        return 0 if history.print_status(steps, options.since) else 1
    if options.list:
        print_list(steps if options.seconds == math.inf else within_time(steps, options, known_costs(steps, history)))
        return 0
    if not steps:
        print("no step is left to run: --status shows the results")
        return 0
    return run(steps, known, options, history)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except table.UsageError as problem:
        print(problem, file=sys.stderr)
        sys.exit(2)
