"""A list of names as the value of an option. It is not in `checks`, because the web guard must not reach the judge."""


def split_names(text: str) -> list[str]:
    return [name for part in text.split(",") if (name := part.strip())]
