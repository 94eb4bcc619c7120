"""Code blocks of Markdown files: what a reader copies and types."""
import os
import re
import typing

from cluster import TREE


class Block(typing.NamedTuple):
    file: str
    line: int  # of its first line, from 1
    heading: str
    language: str  # "" for an indented block, and where a fence names none
    text: str


def blocks(path):
    """The fenced and the indented blocks of a file of the tree, in their order."""
    with open(os.path.join(TREE, path), encoding="utf-8") as file:
        lines = file.read().split("\n")
    found, heading, at = [], "", 0
    while at < len(lines):
        line = lines[at]
        fence = re.match(r"( *)```(\w*)$", line)
        if fence:
            end = next(i for i in range(at + 1, len(lines)) if lines[i].strip() == "```")
            text = [body.removeprefix(fence[1]) for body in lines[at + 1:end]]
            found.append(Block(path, at + 2, heading, fence[2], "\n".join(text) + "\n"))
            at = end + 1
        elif line.startswith("    ") and (at == 0 or not lines[at - 1].strip()) and not in_list(lines, at):
            end = at
            while end < len(lines) and (lines[end].startswith("    ") or not lines[end].strip()):
                end += 1
            text = "\n".join(body[4:] for body in lines[at:end]).rstrip("\n")
            found.append(Block(path, at + 1, heading, "", text + "\n"))
            at = end
        else:
            if re.match(r"#+ ", line):
                heading = line.lstrip("# ")
            at += 1
    return found


def in_list(lines, at):
    """Whether an indented line goes on with an item of a list."""
    while at > 0 and (lines[at].startswith(" ") or not lines[at].strip()):
        at -= 1
    return bool(re.match(r"([-*]|\d+\.) ", lines[at]))


def section(path, heading):
    """The blocks below one heading, without those that show an output."""
    return [block for block in blocks(path) if block.heading == heading and block.language != "output"]
