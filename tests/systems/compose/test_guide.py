"""The opening example of docs/guides/compose.md, with a local image."""

import pytest

from tests.documents.commands import files_of
from tests.support.programs import swarmproof

pytestmark = pytest.mark.containers


@pytest.mark.usefixtures("nothing_left")
def test_the_stack_recovers_from_the_kill(tmp_path, busybox_image):
    for name, text in (files_of("docs/guides/services.md") | files_of("docs/guides/compose.md")).items():
        (tmp_path / name).write_text(text.replace("image: busybox", f"image: {busybox_image}"))
    done = swarmproof("run", "plan.toml", directory=tmp_path, timeout_s=200)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
