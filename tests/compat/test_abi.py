"""Programs that were built for the last release's libweir run with today's libweir.so.0."""
import os
import pathlib
import re
import subprocess

import pytest
from harness.base import TREE
from old_programs import commit_of, extract, releases



def output(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


@pytest.fixture(scope="module")
def released( tmp_path_factory):
    commit, why = commit_of(releases()[-1])
    if commit is None:
        pytest.skip(why)
    source = tmp_path_factory.mktemp("release") / "source"
    extract(commit, source)
    return source


def interface(tree):
    """The declarations of the public headers, without comments."""
    text = "".join(path.read_text() for path in sorted(tree.glob("client/include/weir/*.h")))
    return re.sub(r"/\*.*?\*/|^#.*?$", "", text, flags=re.S | re.M)


def structs_of(text):
    for name, body in re.findall(r"^(struct \w+) {(.*?)^};", text, re.S | re.M):
        body = re.sub(r"\(\*(\w+)\)[^;]*", r" \1", re.sub(r"\[.*?\]|{.*?}", "", body, flags=re.S))
        yield name, re.findall(r"(\w+)\s*[,;]", body)


def layout_of(text):
    """Expressions for the value of every enumerator, and the size and place of every struct and member."""
    for body in re.findall(r"\benum\s*\w*\s*{(.*?)}", text, re.S):
        yield from re.findall(r"\bWEIR_\w+", body)
    for name, members in structs_of(text):
        yield f"sizeof({name})"
        for member in members:
            yield from (f"offsetof({name}, {member})", f"sizeof((({name} *)0)->{member})")


def test_layouts_and_signatures_are_unchanged(released, bin_dir, tmp_path):
    text = interface(released)
    functions = re.findall(r"^(?!typedef|static)(\w[^;{}()]*\b(weir_\w+)\([^;{]*;)", text, re.M)
    facts = list(layout_of(text))
    assert len(functions) > 150 and len(facts) > 1000
    source = "\n".join(["#include <stdio.h>", "#include <weir/weir.h>", *(declaration for declaration, _ in functions), "int main(void) {",
                        *(f'printf("{fact} %ld\\n", (long){fact});' for fact in facts), "}"])
    printed = []
    for tree in released, TREE:
        output("cc", f"-I{tree}/client/include", "-o", tmp_path / "facts", "-xc", "-", input=source)
        printed.append(output(tmp_path / "facts").splitlines())
    assert printed[0] == printed[1]
    assert {name for _, name in functions} <= set(output("nm", "--dynamic", "--defined-only", f"{bin_dir}/../lib/libweir.so.0").split())


def test_new_members_follow_the_released_ones(released):
    """One in the padding between them keeps the layout, but shifts positional initializers."""
    today = dict(structs_of(interface(pathlib.Path(TREE))))
    assert not [name for name, members in structs_of(interface(released)) if today[name][:len(members)] != members]


def test_the_tests_of_the_release_pass(released, own_cluster, own_admin, bin_dir, tmp_path):
    """They call every public function, and are compiled with the release's headers only."""
    library, program = pathlib.Path(bin_dir).parent / "lib", tmp_path / "tests"
    sources = [path for path in released.glob("tests/library/*.c") if path.name != "host.c"]  # that is another program
    output("cc", "-w", "-D_GNU_SOURCE", "-I.", "-Iclient/include", "-o", program, *sources, "tests/support/test.c",
           "base/check.c", "base/status.c", library / "libweir.so.0", f"-Wl,-rpath,{library}", "-lcmocka", cwd=released)
    own_admin.sns.create_topic(Name="news")
    own_cluster.run("weirctl", "delivery", "target", "create", "store", "--folder", str(tmp_path))
    # A listed break: a new archive needs a recovery key, which the release's programs cannot give.
    own_cluster.run("weirctl", "archive", "key", "create", str(tmp_path / "recovery.key"))
    own_cluster.run("weirctl", "archive", "set", "--target", "store", "--no-all", "--recovery-key", str(tmp_path / "recovery.key"))
    own_cluster.run(os.fspath(program))
