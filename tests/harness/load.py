"""Threads that work while a test does something else. Whatever one of them raises fails the test."""
import itertools
import threading
import time

from .base import expect, patient, wait_for


class Load:
    """A thread for each client calls step(client, 0), step(client, 1) ..., each after `pause` seconds; until finish(), or `with` ends.
    `results` has what the steps returned, except None."""

    def __init__(self, step=None, clients=(), pause=0):
        self.threads, self.results, self.problems, self.over = [], [], [], threading.Event()
        for client in clients:
            self.repeat(pause, step, client)

    def spawn(self, function, *arguments):
        def run():
            try:
                function(*arguments)
            except Exception as problem:
                self.problems.append(repr(problem))
                raise

        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def repeat(self, pause, step, *arguments):
        def run():
            turns = itertools.count()
            while not self.over.wait(pause):
                if (result := step(*arguments, next(turns))) is not None:
                    self.results.append(result)

        self.spawn(run)

    def check_clients(self):
        expect(not self.problems, f"clients failed: {self.problems[:3]}")

    def wait_for_more(self, count=100):
        goal = len(self.results) + count
        wait_for(f"{count} more calls succeed", 60, lambda: self.problems or len(self.results) >= goal)
        self.check_clients()

    def stop(self, seconds=10):
        """Checks nothing: for cleaning up."""
        self.over.set()
        end = time.monotonic() + patient(seconds)
        for thread in self.threads:
            thread.join(end - time.monotonic())

    def finish(self, seconds=60):
        self.stop(seconds)
        expect(not any(thread.is_alive() for thread in self.threads), f"a call of {type(self).__name__} does not end")
        self.check_clients()

    def __enter__(self):
        return self

    def __exit__(self, failed, *_):
        (self.stop if failed else self.finish)()


class Tail(Load):
    """Creates a file, and gives take(lines, now) what others append to it. `gap`: the most seconds between two lines."""

    def __init__(self, path, take=lambda lines, now: None):
        super().__init__()
        self.path, self.count, self.gap = path, 0, 0.0
        self.spawn(self.follow, open(path, "w+", encoding="ascii"), take)

    def follow(self, file, take):
        rest, last, is_over = "", None, False
        with file:
            while not is_over:
                is_over = self.over.wait(0.003)
                *lines, rest = (rest + file.read()).split("\n")
                if lines:
                    now = time.monotonic()
                    take(lines, now)
                    self.count, self.gap, last = self.count + len(lines), max(self.gap, now - (last or now)), now
