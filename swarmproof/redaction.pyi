# A documented path, for editors and type checkers. At run time, `swarmproof.compat` resolves it.
from swarmproof.core.redaction import *  # noqa: F403
from swarmproof.core.redaction import remember_secret as remember_secret
