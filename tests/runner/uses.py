"""Which scripts of tests/ a step uses, as far as their text shows: by imports and by names of files, outside comments."""
import os
import re

from table import Step

COMMENTS = re.compile(r'^ *#.*|  # .*|^ *"{3}(?s:.*?)"{3}|(?P<string>"{3}(?s:.*?)"{3})', re.M)
IMPORTS = re.compile(r"^\s*(?:from\s+([\w.]+)\s+)?import\s+(\([^)]*|.*)", re.M)
PYTEST_PLUGIN = "tests/harness/fixtures.py"


class Scripts:
    def __init__(self, texts: dict[str, str]) -> None:
        self.texts = {name: COMMENTS.sub(r"\g<string>", text) for name, text in texts.items()}
        self.by_ending: dict[str, set[str]] = {}
        for name in texts:
            parts = name.replace("/__init__", "").split("/")
            for start in range(len(parts)):
                self.by_ending.setdefault("/".join(parts[start:]), set()).add(name)
        self.mentioning: dict[str, set[str]] = {}
        self.uses = {name: self.used_by(name) for name in texts}

    def used_by(self, name: str) -> set[str]:
        """A name stands for the script beside this one, or else for every script that has it."""
        text = self.texts[name]
        words = set(re.findall(r"\b\w+\.py\b", text) + re.findall(r"\btests(?:/\w+)+", text.replace('", "', "/")))
        for package, members in IMPORTS.findall(text):
            modules = [package, *(f"{package}.{member}" for member in re.findall(r"[\w.]+", members))]
            words |= {module.strip(".").replace(".", "/") + ".py" for module in modules}
        return {script for word in words
                for script in self.by_ending.get(f"{os.path.dirname(name)}/{word}") or self.by_ending.get(word, ())}

    def of(self, step: Step) -> set[str]:
        """A folder in the command stands for its scripts, and so does the program `run` in it."""
        named = [word for word in step.command.split() if word.startswith("tests/")]
        folders = tuple(word.removesuffix("/run") + "/" for word in named)
        if "pytest" in step.command:
            named += [PYTEST_PLUGIN, *(f"{os.path.dirname(word)}/conftest.py" for word in named)]
        waiting = [name for name in self.texts if name in named or name.startswith(folders)]
        found: set[str] = set()
        while waiting:
            if (name := waiting.pop()) not in found:
                found.add(name)
                waiting += self.uses[name]
        return found

    def mention(self, names: set[str], pattern: str) -> bool:
        if pattern not in self.mentioning:
            self.mentioning[pattern] = {name for name, text in self.texts.items() if re.search(pattern, text)}
        return not names.isdisjoint(self.mentioning[pattern])
