"""Tests of the Python client, from an installed wheel. They run on any Python from 3.14 on that has pytest and boto3."""
import contextlib
import os
import subprocess
import sys
import tempfile
import textwrap

import pytest

from harness import Cluster, unique
from harness.wheel import install_wheel


def pytest_configure(config):
    folder = tempfile.TemporaryDirectory()
    config.add_cleanup(folder.cleanup)
    install_wheel(os.path.abspath(config.getoption("--bin")), folder.name)


@pytest.fixture(scope="session")
def cluster(bin_dir):
    """One for all modules. A test that stops servers starts them again."""
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=0) as running, pytest.MonkeyPatch.context() as patch:
        running.may_exit = set()
        for name, value in running.env.items():
            patch.setenv(name, value)
        yield running


@pytest.fixture
def client(cluster):
    import weir
    with weir.Client() as opened:
        yield opened


@pytest.fixture
def stream(client):
    """An empty stream with one shard."""
    name = unique("stream")
    client.create_stream(name)
    return name


@pytest.fixture
def program(cluster, tmp_path):
    """program(SOURCE, ARGUMENT...) starts Python, with pipes. The process ends with the test."""
    def start(source, *arguments):
        path = tmp_path / f"{unique('program')}.py"
        path.write_text(textwrap.dedent(source))
        process = stack.enter_context(subprocess.Popen([sys.executable, "-W", "default", "-u", path, *arguments], text=True, cwd=tmp_path,
                                                       env=dict(os.environ, PYTHONMALLOC="debug", PYTHONFAULTHANDLER="1"),
                                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        stack.callback(process.kill)
        return process

    with contextlib.ExitStack() as stack:
        yield start
