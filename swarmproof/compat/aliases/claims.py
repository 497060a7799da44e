"""The released tables of claims, which now depend on the installed workloads."""

from collections.abc import Iterator, Mapping
from typing import Final

from swarmproof.judge.claims import known_claims
from swarmproof.records.workloads import installed

ANY_CLAIMS = known_claims()


class _ClaimsByWorkload(Mapping[str, Mapping[str, tuple[str, ...]]]):
    """Lazy, because plugins may be loaded later."""

    def __getitem__(self, workload: str) -> Mapping[str, tuple[str, ...]]:
        return installed()[workload].claims

    def __iter__(self) -> Iterator[str]:
        return iter(installed())

    def __len__(self) -> int:
        return len(installed())


#: Workload -> claim -> the checks that establish it. The first claim of each workload is its default.
ESTABLISHED_BY: Final = _ClaimsByWorkload()
