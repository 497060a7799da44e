"""`python -m swarmproof.fleet._startup.with_extension ...` is `python -m locust ...` with our extension.

So a locustfile that has never heard of swarmproof leaves records as any other.
"""

from locust.main import main

from swarmproof.fleet import extension  # noqa: F401  (attaches itself)
from swarmproof.redaction.streams import redact_streams

redact_streams("stderr")  # a locustfile may fail to import, before the extension redacts anything

if __name__ == "__main__":
    main()
