"""`python -m scripts.measurements` writes what a section's command printed into that section, and nowhere else."""

from scripts.measurements import PAGE, measured, results

SHOWN = """# Measurements

## Speed of one thing

Why.

```console
$ python -m benchmarks.one --short       # --long
```

| a |
|---|
| 1 |

## Speed of another

```console
$ python -m benchmarks.another
```

| b |
|---|
| 2 |
"""


def test_the_tables_of_a_section_are_replaced_and_its_text_and_the_others_stay() -> None:
    asked = []

    def run(command: str) -> str:
        asked.append(command)
        return "floor: 3 us\n| a |\n|---|\n| 7 |\n\n| c |\n|---|\n| 8 |\nall kept\n"

    page = measured(SHOWN, ["one thing"], run, "a machine")
    assert asked == ["python -m benchmarks.one --short"]
    new = "\nMeasured on a machine.\n\n| a |\n|---|\n| 7 |\n\n| c |\n|---|\n| 8 |\n"
    assert page == SHOWN.replace("\n| a |\n|---|\n| 1 |\n", new)


def test_what_has_no_table_is_shown_as_it_was_printed() -> None:
    assert results("direct 5/s\nproxied 4/s\n") == "```text\ndirect 5/s\nproxied 4/s\n```"


def test_goals_are_left_out() -> None:
    assert results("| a | bar | b |\n|---|---|---|\n| 1 | 2 ok | 3 |\n") == "| a | b |\n|---|---|\n| 1 | 3 |"


def test_a_page_without_a_section_of_that_name_stays() -> None:
    page = PAGE.read_text(encoding="utf-8")
    assert measured(page, ["no such section"], lambda _: "", "a machine") == page
