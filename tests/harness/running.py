"""A command that runs beside a test, and the lines that it has printed."""
import subprocess
import threading

from .base import patient, wait_until


class Running(subprocess.Popen):
    """with Running(cluster.env, "weir", "consume", ...) as worker: worker.await_lines("order")

    Standard output and error are read together. Leaving the block kills it."""

    def __init__(self, env, *command):
        super().__init__(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, bufsize=1)
        self.printed = []
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def __exit__(self, *_):
        self.kill()
        self.wait()

    def read(self):
        for line in self.stdout:
            self.printed.append(line.rstrip("\n"))

    def lines(self, prefix=""):
        """Those that begin with `prefix`, without it."""
        return [line.removeprefix(prefix) for line in list(self.printed) if line.startswith(prefix)]

    def await_lines(self, prefix, count=1):
        wait_until(lambda: len(self.lines(prefix)) >= count, 40, lambda: f"no {count} of {prefix!r}: {self.printed[-8:]}", every=0.02)
        return self.lines(prefix)

    def stop(self):
        """Sends SIGTERM, and returns the exit code."""
        self.terminate()
        self.reader.join(patient(40))
        return self.wait(patient(40))
