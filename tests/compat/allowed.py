"""The differences from the last release that the changelog lists as breaks."""
import pathlib
import re

HERE = pathlib.Path(__file__).parent


def breaks():
    """The first column of the changelog's table."""
    section = (HERE.parent.parent / "CHANGELOG.md").read_text(encoding="utf-8").partition("\n### Breaks\n")[2].partition("\n#")[0]
    return re.findall(r"^\| (.*?) \|", section, re.MULTILINE)[1:]


class Allowed:
    """The lines of the file `differences` for one test, "commands" or "manual"."""

    def __init__(self, test):
        lines = (HERE / "differences").read_text(encoding="utf-8").splitlines()
        rows = [line.split(" | ") for line in lines if line and not line.startswith("#")]
        for name, pattern, listed in rows:
            if name not in ("commands", "manual") or not any(text.startswith(listed) for text in breaks()):
                raise ValueError(f"tests/compat/differences: {pattern} needs a test, and the beginning of a row under Breaks in CHANGELOG.md")
        self.patterns = [pattern for name, pattern, _ in rows if name == test]
        self.used = set()

    def forbidden(self, differences):
        self.used |= {pattern for pattern in self.patterns for text in differences if re.match(pattern, text)}
        return [text for text in differences if not any(re.match(pattern, text) for pattern in self.patterns)]

    def unused(self):
        return sorted(set(self.patterns) - self.used)
