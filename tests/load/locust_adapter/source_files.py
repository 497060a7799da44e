"""The product's modules."""

from pathlib import Path

import swarmproof

#: The imported package, which may be an installed wheel. In a checkout three of its folders are links.
PACKAGE = Path(swarmproof.__file__).parent
MODULES = {path for top in ("", "users", "locustfiles") for path in (PACKAGE / top).rglob("*.py")}
