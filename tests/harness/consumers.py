"""`weir consume` in the background, and what its tests need."""
import contextlib
import json
import pathlib
import subprocess
import tempfile


class Consumer:
    def __init__(self, process, directory):
        self.process, self.directory = process, pathlib.Path(directory)

    def records(self):
        return (self.directory / "out").read_text().split()

    def errors(self):
        return (self.directory / "err").read_text()


@contextlib.contextmanager
def reading(cluster, *arguments):
    command = ["weir", *arguments]
    with tempfile.TemporaryDirectory() as directory, open(f"{directory}/out", "wb") as out, open(f"{directory}/err", "wb") as err, \
            subprocess.Popen(command, env=cluster.env, stdout=out, stderr=err) as process:
        try:
            yield Consumer(process, directory)
        finally:
            process.kill()


def consume(cluster, application, streams, *options):
    return reading(cluster, "consume", application, streams, *options)


def put(cluster, stream, lines, *options):
    cluster.run("weir", "put", stream, *options, stdin="".join(f"{line}\n" for line in lines))


def leases(cluster, application):
    """The owner of each lease that has one; none before the application exists."""
    result = cluster.run("weirctl", "app", "describe", application, "--json", check=False)
    assert result.returncode in (0, 3), result.stderr
    return [lease["owner"] for lease in json.loads(result.stdout)["leases"] if lease["owner"]] if result.returncode == 0 else []
