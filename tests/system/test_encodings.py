"""No file is decoded by a guess: it is UTF-8, unless its byte order mark or --encoding names another encoding."""
import json
import subprocess

import pytest
from harness import unique

CITIES = {"windows-1250": "Łódź", "macintosh": "Zürich", "koi8-r": "Москва", "utf-16le": "Lyon"}
MANY = 30_000  # rows before the first that shows the encoding, so that it comes in a later read


def weir(cluster, *words, **how):
    done = subprocess.run(["weir", *map(str, words)], env=cluster.env, capture_output=True, check=False, **how)
    return done.returncode, done.stdout.decode() + done.stderr.decode()


def cities(cluster, stream):
    return [json.loads(line)["city"] for line in cluster.run("weir", "get", stream).stdout.splitlines()]


@pytest.mark.parametrize("form", ["csv", "json"])
@pytest.mark.parametrize("encoding", [pytest.param(name, marks=[pytest.mark.main] * (name == "windows-1250")) for name in CITIES])
def test_a_file_is_refused_before_its_first_row_until_its_encoding_is_named(cluster, tmp_path, encoding, form):
    stream, names = unique("rows"), ["Saint-Etienne"] * MANY + [CITIES[encoding]]
    lines = ["city,n", *(f"{name},1" for name in names)] if form == "csv" else [f'{{"city": "{name}"}}' for name in names]
    (tmp_path / "in").write_text("\n".join(lines), encoding=encoding)
    cluster.create(stream, 1)
    with open(tmp_path / "in", "rb") as file:
        code, said = weir(cluster, "put", stream, "--rows", stdin=file)
    assert code == 1 and "--encoding" in said and f"line {1 if encoding == 'utf-16le' else len(lines)}:" in said
    assert cities(cluster, stream) == []
    with open(tmp_path / "in", "rb") as file:
        assert weir(cluster, "put", stream, "--rows", "--encoding", encoding, stdin=file)[0] == 0
    assert cities(cluster, stream) == names


@pytest.mark.main
def test_a_pipe_stops_at_the_line(cluster):
    stream = unique("rows")
    cluster.create(stream, 1)
    code, said = weir(cluster, "put", stream, "--rows", input="city,n\nLyon,1\nŁódź,2\nGent,3\n".encode("cp1250"))
    assert code == 1 and "line 3:" in said and "--encoding" in said
    assert weir(cluster, "put", stream, "--rows", input="city,n\nŁódź,2\n".encode("utf-16"))[0] == 0
    assert cities(cluster, stream) == ["Lyon", "Łódź"]
    for options in (["--rows", "--encoding", "klingon"], ["--rows", "--encoding", "latin1//IGNORE"], ["--encoding", "latin1"]):
        code, said = weir(cluster, "put", stream, *options, input=b"")
        assert code == 2 and "--encoding" in said


@pytest.mark.main
def test_other_files(cluster, tmp_path):
    topic, queue, path = unique("news"), unique("jobs"), tmp_path / "in"
    cluster.run("weir", "topic", "create", topic)
    cluster.run("weir", "queue", "create", queue)
    (tmp_path / "app.sql").write_text("CREATE TABLE s (city STRING) WITH ('format' = 'json'); SELECT city FROM s;")
    subscription = {"Protocol": "sqs", "Endpoint": f"arn:aws:sqs:us-east-1:000000000000:{queue}",
                    "Attributes": {"FilterPolicy": '{"city": ["Łódź"]}'}}
    for command, text in [(["sql", "check", path], "-- Łódź\n" + (tmp_path / "app.sql").read_text()),
                          (["sql", "replay", tmp_path / "app.sql", path],
                           json.dumps({"at": "2026-05-04 08:00:00.000", "key": "k", "data": '{"city": "Łódź"}'}, ensure_ascii=False)),
                          (["usage", "--prices", path], "shard_hour,0.015,Łódź\n"),
                          (["iam", "import", path], '{"UserDetailList": [], "Note": "Łódź"}'),
                          (["topic", "import", topic, path], json.dumps(subscription, ensure_ascii=False))]:
        path.write_text(text, encoding="cp1250")
        code, said = weir(cluster, *command)
        assert code == 2 and "line 1:" in said and "--encoding" in said, command
        for encoding, options in (("cp1250", ["--encoding", "cp1250"]), ("utf-16", [])):
            path.write_text(text, encoding=encoding)
            code, said = weir(cluster, *command, *options)
            assert code == 0 and ("replay" not in command or "Łódź" in said), (command, said)
    cluster.run("weir", "topic", "export", topic, str(tmp_path / "out"))
    assert "Łódź" in (tmp_path / "out").read_text(encoding="utf-8")
    path.write_text("-- Łódź", encoding="utf-8")
    assert "is valid UTF-8" in weir(cluster, "sql", "check", path, "--encoding", "cp1250")[1]
