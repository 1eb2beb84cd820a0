"""Runs a page of the manual as it is printed, apart from its ports.

A block "sh guide" is a script, and a "text guide" after it is its output. A script that is marked "soon" is repeated
until it gives that output.
"""
import re
from functools import partial
from pathlib import Path

from harness import Failure, run, until

BLOCKS = re.compile(r"```sh guide( soon)?\n(.*?)```\n(?:\n```text guide\n(.*?)```)?", re.DOTALL)


def read_guide(path: str, ports: dict[int, int]) -> str:
    """Returns a page with other ports."""
    return re.sub("|".join(map(str, ports)), lambda port: str(ports[int(port[0])]), Path(path).read_text())


def follow_guide(work: Path, page: str) -> None:
    """Raises a Failure at the first script that fails or prints something else."""
    exports = "".join(re.findall(r"^export .*\n", page, re.MULTILINE))

    blocks = BLOCKS.findall(page)
    if not blocks or len(blocks) != page.count("```sh"):
        raise Failure("the guide has scripts that are not marked")

    for soon, script, output in blocks:
        check = partial(check_script, work, exports + script, output)
        if soon:
            until(check)
        else:
            check()


def check_script(work: Path, script: str, want: str) -> None:
    """Ignores the space at the ends of lines."""
    got = re.sub(r" +\n", "\n", run("sh", "-ec", script, cwd=work))
    if got.rstrip() != want.rstrip():
        raise Failure(f"the guide prints {want!r}, and its script gives {got!r}")
