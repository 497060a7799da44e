"""Builds the manual as a site, for `make docs`.

pages    converts the repository's Markdown for Zensical, and derives the navigation from docs/README.md
entries  expands the outlines in api/ into the API reference
members  reads signatures and descriptions from the source
"""

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]
SITE: Final = ROOT / "build/docs/site"
