"""The package inside other people's programs: web servers, a task queue, and a type checker."""
import contextlib
import os
import signal
import socket
import subprocess
import sys
import urllib.request

import pytest
from markdown import blocks, section
from numbered import stored

from harness import patient, wait_for
from harness.base import need_program

pytestmark = pytest.mark.hosts
PAGE = "docs/using/python.md"
COUNT = 30

WEB = """
def application(environ, start_response):
    number = environ["QUERY_STRING"]
    future = orders().put(number)
    if int(number) % 7 == 0:
        orders().flush(20)
        future.result(20)
    start_response("200 OK", [("Content-Length", str(len(number)))])
    return [number.encode()]
"""
TASKS = """
import celery

folders = dict.fromkeys(["data_folder_in", "data_folder_out", "control_folder"], "queue")
app = celery.Celery(broker="filesystem://", broker_transport_options={**folders, "polling_interval": 0.05})

@app.task
def put(number):
    orders().put(str(number))
    with open("done", "a") as file:
        print(number, file=file)
"""


@pytest.fixture
def host(stream, tmp_path):
    """host(SOURCE, COMMAND...) runs a server with the module `app`, which begins with the manual's example.

    Its producer lingers, so only a flush stores a record."""
    @contextlib.contextmanager
    def start(source, *command, **options):
        example = section(PAGE, "Web servers and task queues")[0].text
        (tmp_path / "app.py").write_text(example.replace('producer("orders")', f"producer({stream!r}, linger=60)") + source)
        with open(tmp_path / "log", "w+") as log:
            process = subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True, **options)
            try:
                yield
                process.terminate()
                assert process.wait(patient(30)) == 0
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
                said = (tmp_path / "log").read_text()
                print(said)
        assert "Traceback" not in said and "may be lost" not in said

    return start


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as opened:
        yield opened


def request_all(listener):
    for number in range(COUNT):
        with urllib.request.urlopen(f"http://127.0.0.1:{listener.getsockname()[1]}/?{number}", timeout=patient(30)) as response:
            assert int(response.read()) == number


@pytest.mark.parametrize("before_the_fork", ["", "client.list_streams()\n"], ids=["unused", "used"])
@pytest.mark.parametrize("options", ["--max-requests 8", "--max-requests 8 --enable-threads", "--max-requests 8 --lazy-apps", "--threads 2"])
def test_uwsgi(host, listener, client, stream, options, before_the_fork):
    """Workers with several threads are not recycled here: uWSGI 2.0.21 often hangs in that, with any application.

    Debian's uWSGI embeds Debian's Python, which is older than the package requires. conda-forge has no build for ours."""
    with host(before_the_fork + WEB, need_program("uwsgi"), "--plugin", "python3", "--master", "--processes", "2", "--die-on-term", "--need-app",
              "--worker-reload-mercy", "20", "--min-worker-lifetime", "0", "--http-socket", f"fd://{listener.fileno()}", "--module", "app",
              *options.split(), pass_fds=[listener.fileno()]):
        request_all(listener)
    assert sorted(stored(client, stream)) == list(range(COUNT))


@pytest.mark.parametrize("options", ["", "--preload", "--preload --threads 2"])
def test_gunicorn(host, listener, client, stream, options):
    with host("client.list_streams()\n" + WEB, need_program("gunicorn"), "--workers", "2", "--max-requests", "8", "--bind", f"fd://{listener.fileno()}",
              *options.split(), "app", pass_fds=[listener.fileno()]):
        request_all(listener)
    assert sorted(stored(client, stream)) == list(range(COUNT))


@pytest.mark.parametrize("options", ["--pool prefork --max-tasks-per-child 8", "--pool threads"])
def test_celery(host, client, stream, tmp_path, options):
    (tmp_path / "queue").mkdir()
    (tmp_path / "done").touch()
    with host(TASKS, need_program("celery"), "--app", "app", "worker", "--concurrency", "2", "--prefetch-multiplier", "50", "--without-mingle",
              "--without-gossip", *options.split()):
        subprocess.run([sys.executable, "-c", f"import app; [app.put.delay(number) for number in range({COUNT})]"], cwd=tmp_path, check=True)
        wait_for("all tasks", 90, lambda: len((tmp_path / "done").read_text().split()) == COUNT)
    assert sorted(stored(client, stream)) == list(range(COUNT))


TYPED = """
import asyncio, boto3, weir, weir.aio

def connect() -> weir.Client:
    credentials = boto3.Session().get_credentials()
    assert credentials
    return weir.Client(credentials=credentials.get_frozen_credentials)

async def put(producer: weir.aio.Producer) -> int:
    done, _ = await asyncio.wait([await producer.put("1")])
    return done.pop().result().shard

weir.Record("1").shard.upper()
"""


def test_the_manuals_examples_pass_mypy(tmp_path):
    """With boto3's stubs. The one mistake shows that the package's types were found."""
    examples = {f"line_{block.line}.py": block.text for block in blocks(PAGE) if block.language == "python"}
    for name, text in {**examples, "more.py": TYPED}.items():
        (tmp_path / name).write_text(text)
    result = subprocess.run([need_program("mypy"), "--strict", "--python-executable", sys.executable, *examples, "more.py"], cwd=tmp_path,
                            capture_output=True, text=True, check=False)
    errors = [line for line in result.stdout.splitlines() if ": error:" in line]
    assert len(examples) > 10 and len(errors) == 1 and '"int" has no attribute "upper"' in errors[0], result.stdout + result.stderr
