"""Writes the pages and the configuration, and runs the generator: `python -m scripts.site PATH_OF_ZENSICAL`."""

import json
import shutil
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path
from typing import Any, Final

from scripts.site import SITE, entries, pages

#: Unless a polyfill has "iframe-worker" in its name, Zensical's offline mode loads one from a CDN.
WORKER_SCRIPT: Final = "assets/iframe-worker-replacement.js"


def configuration(navigation: list[Any]) -> dict[str, Any]:
    return {
        "site_name": f"swarmproof {version('swarmproof')}",
        "docs_dir": "pages",
        "site_dir": SITE.name,
        "nav": navigation,
        "plugins": ["search", "offline"],
        "extra": {"polyfills": [WORKER_SCRIPT]},
        "extra_css": ["assets/manual.css"],
        "validation": {"invalid_links": True, "invalid_link_anchors": True},
        "theme": {
            "font": False,
            "features": ["navigation.tabs", "navigation.sections", "navigation.footer", "content.code.copy"],
            "palette": [
                {"media": "(prefers-color-scheme: light)", "scheme": "default"},
                {"media": "(prefers-color-scheme: dark)", "scheme": "slate"},
            ],
        },
        "markdown_extensions": [
            *("attr_list", "sane_lists", "tables", "pymdownx.highlight", "pymdownx.superfences"),
            {"toc": {"permalink": True, "toc_depth": 3}},
        ],
    }


def embed_search_worker() -> None:
    """Let pages start the search from memory, because browsers refuse to load a worker from a file:// URL."""
    (worker,) = SITE.glob("assets/javascripts/workers/search.*.js")
    script = f"""if (location.protocol === "file:") {{
  const source = new Blob([{json.dumps(worker.read_text("utf-8"))}], {{type: "text/javascript"}});
  window.Worker = class extends Worker {{ constructor() {{ super(URL.createObjectURL(source)); }} }};
}}
"""
    (SITE / WORKER_SCRIPT).write_text(script, "utf-8")


def main(zensical: str) -> None:
    shutil.rmtree(SITE.parent, ignore_errors=True)
    api = entries.api_pages()
    files = pages.manual() | {name: text.encode() for name, text in api.items()}
    files["assets/manual.css"] = Path(__file__).with_name("manual.css").read_bytes()
    for name, content in files.items():
        path = SITE.parent / "pages" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    navigation = pages.navigation()
    navigation.insert(-1, {"API": list(api)})
    settings = SITE.parent / "mkdocs.yml"
    settings.write_text(json.dumps(configuration(navigation), indent=2), "utf-8")
    if code := subprocess.call([zensical, "build", "--strict", "--config-file", settings]):
        sys.exit(code)
    embed_search_worker()
    print(f"open {(SITE / 'index.html').as_uri()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
