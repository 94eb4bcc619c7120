"""Profiles, `weir completion`, and the keys and whole files of `weir put`."""
import base64
import json
import os
import pty
import select
import shutil
import subprocess
from pathlib import Path

import pytest
from harness import patient, policy, unique, wait_for
from harness.base import TREE, need_program

pytestmark = pytest.mark.cluster(controllers=1)
main = pytest.mark.main


@pytest.fixture
def shell(cluster, tmp_path):
    """Runs bash in a new home directory, where no variable names a cluster. `. ./env` sets those of `cluster`."""
    def run(script, code=0):
        result = subprocess.run(["bash", "-ec", script], env=env, cwd=tmp_path, capture_output=True, text=True, timeout=patient(90))
        assert result.returncode == code, result
        return result.stderr if code else result.stdout

    env = run.env = {"PATH": cluster.env["PATH"], "HOME": str(tmp_path)}
    write_env(cluster, tmp_path / "env")
    return run


def write_env(cluster, path):
    path.write_text("".join(f"export {name}='{cluster.env[name]}'\n" for name in ("WEIR_BOOTSTRAP", "WEIR_CA", "WEIR_CERT", "WEIR_KEY")))


@pytest.fixture
def stream(cluster):
    name = unique("stream") + "-a"
    cluster.create(name, 1)
    return name


def records(cluster, stream):
    lines = map(json.loads, cluster.run("weir", "get", stream, "--json").stdout.splitlines())
    return [(line["partition_key"], line["data"].encode() if "data" in line else base64.b64decode(line["data_base64"])) for line in lines]


# ---- put ----

@main
def test_a_key_apart_from_the_data(cluster, stream):
    result = cluster.run("weir", "put", stream, "--key-separator", "::", stdin='a::1::2\n\nb c::\nnone\n::3\nä::{"x": 1}\r\n', check=False)
    assert result.returncode == 1 and "line 4: it has no key separator" in result.stderr and "line 5: its key is empty" in result.stderr
    cluster.run("weir", "put", stream, "--key-separator", "\\t", stdin="d\t 4\t5")
    assert records(cluster, stream) == [("a", b"1::2"), ("b c", b""), ("ä", b'{"x": 1}'), ("d", b" 4\t5")]


def test_a_file_as_one_record(cluster, stream, shell, tmp_path):
    data, document = b"\xef\xbb\xbf\r\n\0" + os.urandom(300_000) + b"\n", b'{\n  "user": {"id": "ann"}\n}\n'
    (tmp_path / "data").write_bytes(data)
    (tmp_path / "document").write_bytes(document)
    put = f". ./env; weir put {stream} --whole"
    shell(f"{put} --key a <data; {put} --key-field user.id <document; {put} --key empty </dev/null")
    assert "too large" in shell(f"head -c 11M /dev/zero | ({put})", 1)
    assert "not JSON" in shell(f"{put} --key-field id <data", 1)
    assert "cannot be read" in shell(f"{put} <.", 1)
    assert records(cluster, stream) == [("a", data), ("ann", document), ("empty", b"")]


@pytest.mark.parametrize("options", ["--whole --rows", "--whole --key-separator :", "--key-separator : --key a", "--key-separator : --rows",
                                     "--key-separator : --delimiter ,", "--key-separator ''"])
def test_options_that_contradict(shell, stream, options):
    assert "--" in shell(f". ./env; weir put {stream} {options} </dev/null", 2)


# ---- profiles ----

@main
def test_a_profile_replaces_the_variables(shell, stream, tmp_path):
    shell("(. ./env; weir profile create main)")
    assert "WEIR_BOOTSTRAP is not set" in shell("weir stream list", 2)
    for script in ("weir stream list --profile main", "WEIR_PROFILE=main weirctl stream list", 'eval "$(weir profile env main)"; weir stream list',
                   "weirctl profile use main; weir stream list"):
        assert stream in shell(script)
    assert json.loads(shell("weir profile env main --json"))["WEIR_CA"].endswith(".crt")
    assert (tmp_path / ".config/weir/profiles/main").stat().st_mode & 0o077 == 0
    assert "no profile 'other'" in shell("weir stream list --profile other", 2)
    assert "WEIR_BOOTSTRAP is not set" in shell("weir profile delete main; weir stream list", 2)


def test_two_clusters_never_mix(shell, stream, own_cluster, tmp_path):
    own_cluster.create("second", 1)
    write_env(own_cluster, tmp_path / "second")
    for name in "WEIR_CA", "WEIR_CERT", "WEIR_KEY":
        shutil.copy(own_cluster.env[name], tmp_path / f"it's {name}")
    shell(f""". ./env; weir profile create first; weir profile use first
        weir profile create second --bootstrap {own_cluster.env["WEIR_BOOTSTRAP"]} --ca "it's WEIR_CA" --cert "it's WEIR_CERT" --key-file "it's WEIR_KEY" """)
    for script, wanted in (("", stream), (". ./second;", "second"), ("cd /; WEIR_PROFILE=second", "second"), (". ./env; WEIR_PROFILE=first", stream),
                           ('. ./env; eval "$(weir profile env second)";', "second")):
        assert wanted in shell(f"{script} weir stream list"), script
    assert "second" in shell(". ./env; WEIR_ACCESS_KEY_ID=a WEIR_SECRET_ACCESS_KEY=b weir stream list --profile second")
    assert "different clusters" in shell(". ./env; WEIR_PROFILE=second weir stream list", 2)
    assert [(row["name"], row["in_use"]) for row in json.loads(shell("weir profile list --json"))["profiles"]] == [("first", True), ("second", False)]
    assert "--force" in shell(". ./second; weir profile create first", 5)
    assert "second" in shell("(. ./second; weir profile create first --force); weir stream list")
    assert "WEIR_BOOTSTRAP is not set" in shell("weir profile use none; weir stream list", 2)


def test_a_profile_with_an_access_key(shell, admin, stream):
    key, secret = admin.user(policy("kinesis:List*")).key
    variables = f"WEIR_ACCESS_KEY_ID={key} WEIR_SECRET_ACCESS_KEY={secret}"
    shell(f". ./env; weir profile create admin; WEIR_CERT= WEIR_KEY= {variables} weir profile create reader")
    assert stream in shell("weir stream list --profile reader") and secret not in shell("weir profile list; weir profile list --json")
    shell(f". ./env; weir stream delete {stream} --profile reader", 6)
    shell(f"{variables} weir stream delete {stream} --profile admin", 6)


def test_a_profile_takes_an_exported_key(shell, stream):
    shell(f""". ./env; eval "$(weirctl key create {stream} --allow read:{stream} --export)"; WEIR_CERT= WEIR_KEY= weir profile create exported""")
    assert stream in shell("weir stream list --profile exported")
    assert "neither a certificate nor" in shell(". ./env; WEIR_CERT= WEIR_KEY= weir profile create nobody 2>&1")


def test_a_destructive_command_names_the_profiles_cluster(shell, cluster, stream):
    shell(". ./env; weir profile create main; weir profile use main")
    note = f"using the cluster of profile main ({cluster.env['WEIR_BOOTSTRAP']})"
    assert note not in shell(f"weir stream describe {stream} 2>&1; . ./env; weirctl stream retention {stream} 12h 2>&1")
    assert note in shell(f"weirctl shard skip {stream} 0 --accept-loss", 2)
    shown = shell(f"echo n | script --quiet --command 'exec weir stream delete {stream}' /dev/null")
    assert shown.index(note) < shown.index("[y/N]")
    assert note in shell(f"weir stream delete {stream} 2>&1")


# ---- questions ----

@main
def test_only_a_typed_command_asks(shell, stream, tmp_path):
    def asks(line):
        """Types the line into an interactive shell, and then answers with no."""
        (tmp_path / "typed").write_text(f"{line}\nn\nexit\n")
        return "[y/N]" in shell(". ./env; script --quiet --command 'bash --norc --noediting -i' /dev/null <typed")

    delete = f"weir stream delete {stream}"
    (tmp_path / "nightly.sh").write_text(f"weirctl stream retention {stream} 12h\n{delete}\n")
    assert asks(delete) and asks(f"{delete} | cat") and stream in shell(". ./env; weir stream list")
    assert not asks("sh nightly.sh") and stream not in shell(". ./env; weir stream list")


@pytest.mark.parametrize("script, text", [("weir profile create a", "give --bootstrap"), (". ./env; weir profile create ../a", "name has"),
                                          (". ./env; weir profile create a --ca missing", "missing: No such file"),
                                          (". ./env; WEIR_KEY= weir profile create a", "belong together"), ("weir completion fish", "bash or zsh")])
def test_bad_arguments(shell, script, text):
    assert text in shell(script, 2)


# ---- completion ----

def cases(stream):
    return ("weirctl shard sp", "split"), ("weir get x --ta", "--tail"), ("weir --profile ma", "main"), (f"weir get --profile main {stream[:-1]}", stream)


def test_completion_in_bash(shell, stream):
    shell(". ./env; weir profile create main")
    for typed, wanted in cases(stream):
        assert shell(f'source <(weir completion bash); COMP_WORDS=({typed}); COMP_CWORD={typed.count(" ")}; _weir "$COMP_WORDS" || :; '
                     'echo "${COMPREPLY[@]}"').split() == [wanted]


@pytest.mark.parametrize("loading", ["source <(weirctl completion zsh)", "fpath+=(~); autoload -Uz compinit; compinit -u"])
def test_completion_in_zsh(shell, stream, tmp_path, loading):
    """Types a line and a tab at a terminal. Ctrl-T then writes the line to a file."""
    def typed_lines():
        while select.select([terminal], [], [], 0)[0]:
            os.read(terminal, 65536)
        return (tmp_path / "lines").read_text().splitlines()

    shell(". ./env; weir profile create main; touch lines query.sql")
    shutil.copy(Path(TREE, "deploy/completion/weir.zsh"), tmp_path / "_weir")
    (tmp_path / ".zshrc").write_text(f"{loading}\nkeep() {{ print -r -- $BUFFER >>lines; BUFFER= }}\nzle -N keep; bindkey '^T' keep\n"
                                     "zle-line-init() { echo ready >>lines }; zle -N zle-line-init\n")
    terminal, other_end = pty.openpty()
    with subprocess.Popen([need_program("zsh"), "-i"], stdin=other_end, stdout=other_end, stderr=other_end, cwd=tmp_path, env=shell.env,
                          start_new_session=True) as zsh:
        try:
            wait_for("the prompt", 60, typed_lines)
            for count, (typed, wanted) in enumerate([*cases(stream), ("weir sql check que", "query.sql")], 1):
                os.write(terminal, f"{typed}\t\x14".encode())
                assert wait_for("the line", 60, lambda count=count: typed_lines()[count:])[0].split()[-1] == wanted
        finally:
            zsh.kill()
            os.close(terminal)
            os.close(other_end)
