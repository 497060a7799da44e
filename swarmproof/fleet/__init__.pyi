# A documented path, for editors and type checkers. At run time, `swarmproof.compat` resolves it.
from swarmproof.load.fleet import extension as extension
