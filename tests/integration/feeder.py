"""Lines that are put at a steady rate while a test does something else."""
import subprocess
import threading
import time

from cluster import expect, patient


class Feeder(threading.Thread):
    """Puts line(0), line(1), ... with random keys, `rate` a second, those that are due after each pause; until end(), or `with` ends."""

    def __init__(self, cluster, stream, rate, line, *options, pause=0.002):
        super().__init__(daemon=True)
        self.put = subprocess.Popen(["weir", "put", stream, "--quiet", *options], stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                                    env=cluster.env, text=True)
        self.rate, self.line, self.pause = rate, line, pause
        self.count, self.over = 0, threading.Event()
        self.start()

    def run(self):
        begin = time.monotonic()
        while not self.over.wait(self.pause):
            due = min(int((time.monotonic() - begin) * self.rate), self.count + self.rate)
            self.put.stdin.write("".join(self.line(number) + "\n" for number in range(self.count, due)))
            self.put.stdin.flush()
            self.count = due

    def end(self):
        self.over.set()
        self.join(patient(150))
        said = self.put.communicate(timeout=patient(150))[1]
        expect(self.put.returncode == 0, f"weir put exited {self.put.returncode}: {said[-400:]}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()
