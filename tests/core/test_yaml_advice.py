"""Both readers of YAML name a mistake that cannot be seen."""

import pytest

from swarmproof.commands.new.api.documents.core_schema import load_yaml
from swarmproof.systems.kubernetes.sources.documents import parse_documents


@pytest.mark.parametrize("read", [load_yaml, parse_documents])
@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("```yaml\na: 1\n```\n", "line 1 is a fence"),
        ("a:\n\tb: 1\n", "line 2 is indented with a tab"),
        ("a:\xa01\nb: 2\n", "line 1 has a no-break space"),
        ("a: 1\nb:\xa02\nc: 3\n", "line 2 has a no-break space"),
        ('// exported\n{\n  "a": 1\n}', "line 1 is a comment"),
        ("a: [1\n", "^[^;]+$"),
    ],
)
def test_a_mistake_from_pasting_is_named(read, text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        read(text)
