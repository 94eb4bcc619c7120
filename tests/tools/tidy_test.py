"""scripts/tidy.py keeps the subjects of the active controller in their order. Each case breaks a copy of controller/."""
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.fixture
def tidy(tmp_path):
    shutil.copytree(ROOT / "controller", tmp_path / "controller")
    (tmp_path / "scripts").mkdir()
    shutil.copy(ROOT / "scripts/tidy.py", tmp_path / "scripts")

    def run(additions):
        for path, text in additions.items():
            file = tmp_path / "controller" / path
            file.parent.mkdir(exist_ok=True)
            with file.open("a") as out:
                out.write(text + "\n")
        done = subprocess.run([sys.executable, "scripts/tidy.py", *(f"controller/{path}" for path in additions)],
                              cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.stderr == "" and done.returncode == (done.stdout != "")
        return [line.split(": ", 1)[1].replace("controller/active/", "") for line in done.stdout.splitlines()]

    return run


def calling(expression):
    return f"static void added(struct controller *c)\n{{\n    {expression};\n}}"


def test_a_later_subject_uses_a_public_header(tidy):
    assert tidy({"active/site/site.c": '#include "controller/active/keys/keys.h"\n' + calling("ring_look(c)")}) == []


@pytest.mark.parametrize(("path", "text", "finding"), [
    ("active/keys/ring.c", '#include "controller/active/site/site.h"', "keys may not depend on site"),
    ("active/site/site.c", '#include "controller/active/cluster/internal.h"', "cluster/internal.h is private to cluster"),
    ("rpc/status.c", '#include "controller/active/cluster/internal.h"', "cluster/internal.h is private to cluster"),
    ("active/duty.h", '#include "controller/active/site/site.h"', "controller/active may not depend on site"),
    # calls.h and duty.h declare these for every subject.
    ("active/archive/archive.c", calling("handle_archive_status(c, NULL, NULL)"), "archive may not use handle_archive_status of site"),
    ("active/keys/ring.c", calling("duty_now(c, DUTY_SITE)"), "keys may not use DUTY_SITE of site"),
    ("active/site/site.c", calling("duty_state(c, DUTY_RING)"), "DUTY_RING is private to keys"),
    ("active/duty.h", "bool site_loss_is_open(const struct controller *c);", "controller/active may not use site_loss_is_open of site"),
    ("context/context.h", "void ring_look(struct controller *c);", "controller/context may not use ring_look of keys"),
    ("active/site/site.c", "void drops_send(struct controller *c);", "drops_send is private to cluster"),
    ("active/keys/ring.c", calling("later(site_loss_is_open)"), "keys may not use site_loss_is_open of site"),
    ("active/loose.c", "", "a duty belongs in the folder of its subject"),
])
def test_a_use_against_the_order_is_found(tidy, path, text, finding):
    assert tidy({path: text}) == [finding]


def test_a_subject_has_at_most_30_files(tidy):
    present = len(list(ROOT.glob("controller/active/keys/*.c")))
    assert tidy({f"active/keys/added_{i}.c": "" for i in range(30 - present)}) == []
    assert tidy({"active/keys/one_more.c": ""}) == ["31 C files, at most 30: divide the subject"]
