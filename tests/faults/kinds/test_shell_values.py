"""Values in scripts, compared with what real shells print when a plain word is in the value's place."""

import json
import random
import shutil
import subprocess
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.targets.references import Fields
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.shell import expand_for_shell

SHELLS = [["sh"], *([["bash", "--posix"]] if shutil.which("bash") else [])]
VALUE = "http://h/?a=1&b=2  'c\" $(echo d) `echo e` $HOME \\ \\\\ * ;|#)}\nEOF\nend"
WORD = "PLAINWORD"
NOISE = [
    "# don't \"say ` $( @",
    ": a#'b #' \\' \\\" $# ${#HOME} $(( (1 << 2) + 1 ))",
    ": \"it's\" 'a \"' case esac",
    ": <<'N'\ndon't \" ` $( \\\nN",
    ": <<-A <<B\n\tit's\n\tA\n\"\nB",
    ": \\\n # isn't",
    ": $(: a)#'\n'",
]


def word(rng: random.Random, depth: int) -> str:
    """`@` is the value. Nothing splits the output of a substitution."""
    if depth and rng.random() < 0.6:
        inner = script(rng, depth - 1)
        if rng.random() < 0.3:
            return '"`' + "".join(f"\\{char}" if char in '\\`$"' else char for char in inner) + '`"'
        return f'"it\'s $( {inner})"'
    forms = ["@", "a@b", "'\"@ $x'", '"\'@ \\""', "${unset:-@}", '"${unset:-@}"', "${unset:-'a @'}", '"\\\\@"', "@#@"]
    return rng.choice(forms)


def script(rng: random.Random, depth: int) -> str:
    show = f"printf '<%s>' {word(rng, depth)} {word(rng, 0)}"
    forms = [
        show,
        f"({show})",
        f"case a in b) ;; a) {show};; esac",
        f"if true; then case a in (a) {show}\nesac; fi",
        f"x=`printf %s @`; printf '<%s>' \"$x\"; {show}",
        f"cat <<EOF; {show}\nit's @ \"@\" '@' \\$x $(printf %s @) `printf %s '@'`\nEOF",
        f"cat <<'EOF'; {show}\nit's @ \"@\" $x `a` \\@ \\\nEOF",
        f"cat <<-\\EOF\n\t@\n\tEOF\n{show}",
        f"sh <<'END{depth}'\n{show}\nEND{depth}",
    ]
    return f"{rng.choice(NOISE)}\n{rng.choice(forms)}\n"


def from_plan(text: str) -> str:
    fault = f'[[fault]]\nkind = "command"\nat = 1\ncommand = {json.dumps(text)}'
    return str(parse_plan(f'[load]\nlocustfile = "envelope"\n{fault}', "p").fault[0].command)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("shell", SHELLS, ids=lambda shell: shell[0])
def test_a_value_arrives_like_a_plain_word(shell: list[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def output(text: str) -> str:
        return subprocess.check_output([*shell, "-c", text], text=True, cwd=tmp_path, stdin=subprocess.DEVNULL)

    monkeypatch.setenv("V", VALUE)
    (tmp_path / "matched-by-a-star").touch()
    rng = random.Random(42)
    for _ in range(60):
        text = script(rng, 2)
        expected = output(text.replace("@", WORD))
        assert WORD in expected
        written = from_plan("".join(rng.choice(["{env.V}", "{R}"]) if one == "@" else one for one in text))
        command = expand_for_shell(written.replace("{R}", "{db.url}"), {"db": Fields({"url": VALUE})})
        assert output(command) == expected.replace(WORD, VALUE), text


def test_a_number_is_neither_part_of_a_name_nor_a_descriptor() -> None:
    text = "a=x; echo $a{db.port} $(( {db.port} + 1 )) {db.port}>&1"
    command = expand_for_shell(text, {"db": Fields({"port": "5"})})
    assert subprocess.check_output(["sh", "-c", command], text=True) == "x5 6 5\n"


@pytest.mark.parametrize(
    "text", ["echo '@", 'echo "$(echo @"', "echo `@", "echo $'@'", "echo $'\\'' @", "cat <<@\n", "$(" * 2000 + "@"]
)
def test_a_script_that_is_not_understood_is_refused(text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("V", "v")
    with pytest.raises(TargetError):
        expand_for_shell(text.replace("@", "{db.url}"), {"db": Fields({"url": "v"})})
    with pytest.raises(PlanError):
        from_plan(text.replace("@", "{env.V}"))
