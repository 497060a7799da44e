"""Sorts a run's redirects: usual or declared ones, those with a sign that the user was turned away, and the rest."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Final

from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import HIGHEST_US
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.run.observations import split_tolerance
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.diverted_samples import READING_METHODS, Diversion, RedirectKind
from swarmproof.records.service.routes import ANY_ID, NEW_PAGES, route_of

TOLERANCE: Final = "redirects"

#: By second: how many requests were diverted, and the longest of their response times in microseconds.
BySecond = Mapping[int, tuple[int, int]]


def recorded_diversions(evidence: Evidence) -> Iterator[tuple[Diversion, BySecond]]:
    if evidence.diverted_samples.seconds:
        yield from evidence.diverted_samples.seconds.items()
        return
    # Releases up to 0.5.0 recorded the route, but no class, status or time.
    at_start = {route_of(name) for account in evidence.load.classes.values() for name in account.start_requests}
    for (route, page), seconds in evidence.redirects.seconds.items():
        kind = RedirectKind.TEMPORARY if route.startswith(READING_METHODS) else RedirectKind.AFTER_FORM
        diversion = Diversion(
            "", route, page, RedirectKind.FROM_ROOT if route == "GET /" else kind, route not in at_start
        )
        yield diversion, {at_s: (count, HIGHEST_US) for at_s, count in seconds.items()}


def is_unusual(evidence: Evidence, info: RunInfo, diversion: Diversion, *, is_named: bool = False) -> bool:
    """Whether it is neither usual nor declared. `is_named`: whether the limit in question names its request."""
    return not (_is_declared(diversion, info) or _is_usual(evidence, diversion, is_named=is_named))


def turned_away(store: LatencyStore, unusual: Collection[Diversion]) -> set[Diversion]:
    """Return those of the `unusual` redirects for which the run shows a sign that the user was turned away."""
    return _with_sign(store, unusual, reached_routes(store, unusual))


def _with_sign(store: LatencyStore, unusual: Collection[Diversion], reached: Collection[str]) -> set[Diversion]:
    pages = _pages_by_route(unusual)
    ends = {(_without_query(one.operation), one.page) for one in unusual if one.operation.startswith("GET ")}
    reads = Counter(page for _, page in ends if _is_one_page(page))
    forms, replacing = _start_routes(store.evidence.load.classes.values()), _replacing(store.evidence, unusual)

    def has_sign(diversion: Diversion) -> bool:
        route = route_of(diversion.operation)
        # The own page of a download link is the file that it leads to when it does not lead to the login.
        has_other_page = f"POST {diversion.page}" in forms and len(pages[route]) > 1
        had_own_page = route in reached or has_other_page or diversion in replacing
        return had_own_page or diversion.kind is RedirectKind.DEFERRED or reads[diversion.page] > 1

    return set(filter(has_sign, unusual))


def sent_to_login(store: LatencyStore, info: RunInfo) -> set[tuple[str, str]]:
    """Return the routes and pages of the unusual redirects that evidently led to a login.

    Such a page gets the path to return to, or is a form of `on_start`. A logout leads to that form too, so the user
    must also have been turned away, or have reached no other page. Tasks that sign in themselves test the login.
    """
    unusual, classes = _unusual_counts(store.evidence, info), store.evidence.load.classes
    forms, reached, ends = _start_routes(classes.values()), reached_routes(store, unusual), Counter[tuple[str, str]]()
    successes = {name: _successes_after_start(account) for name, account in classes.items()}
    for diversion, count in unusual.items():
        ends[diversion.user_class, diversion.page] += count
    with_sign = _with_sign(store, unusual, reached)
    passed = _passed_by_forms(store.evidence, [one for one in unusual if route_of(one.operation) not in reached])

    def is_login(one: Diversion) -> bool:
        later = successes.get(one.user_class, Counter())
        if later[f"POST {one.page}"] or (one.user_class, one.page) in passed:
            return False
        is_all = 0 < later.total() <= ends[one.user_class, one.page]
        return one.kind is RedirectKind.DEFERRED or (f"POST {one.page}" in forms and (one in with_sign or is_all))

    return {(route_of(one.operation), one.page) for one in unusual if is_login(one)}


def _unusual_counts(evidence: Evidence, info: RunInfo) -> dict[Diversion, int]:
    recorded = recorded_diversions(evidence)
    return {one: total_of(seconds) for one, seconds in recorded if is_unusual(evidence, info, one)}


def _passed_by_forms(evidence: Evidence, unreached: Collection[Diversion]) -> set[tuple[str, str]]:
    """Return the classes and pages that stood before a route which only a form of the tasks reached."""
    forms = (one for one in evidence.diverted_samples.seconds if one.kind is RedirectKind.AFTER_FORM)
    results = {(one.user_class, _without_query(f"GET {one.page}")) for one in forms if one.is_in_task}
    return {
        (one.user_class, one.page) for one in unreached if (one.user_class, _without_query(one.operation)) in results
    }


def _successes_after_start(account: ClassAccount) -> Counter[str]:
    counts = Counter[str]()
    for name, outcomes in account.requests.items():
        counts[_without_query(name)] += max(outcomes[OK] - _sessions([account]) * (name in account.start_requests), 0)
    return counts


def _replacing(evidence: Evidence, unusual: Collection[Diversion]) -> set[Diversion]:
    """Return the redirects to a page that took the place of the only one to which their route had led until then."""
    recorded = dict(recorded_diversions(evidence))
    links = defaultdict[tuple[str, str], dict[str, Counter[int]]](lambda: defaultdict(Counter))
    for one in unusual:
        counts = {at_s: count for at_s, (count, _) in recorded[one].items()}
        links[one.user_class, route_of(one.operation)][one.page].update(counts)
    new_pages = {link: _page_that_took_over(pages) for link, pages in links.items()}
    return {one for one in unusual if new_pages[one.user_class, route_of(one.operation)] == one.page}


def _page_that_took_over(pages: Mapping[str, Counter[int]]) -> str | None:
    """`pages` has the requests of one link by page and second. One that varies all along has no such page."""
    first, *others = sorted(pages, key=lambda page: min(pages[page]))
    if not others:
        return None
    since_s, page = min(pages[others[0]]), max(others, key=lambda other: pages[other].total())
    earlier = sum(count for at_s, count in pages[first].items() if at_s < since_s)
    count, elsewhere = pages[page].total(), sum(pages[other].total() for other in others)
    # The probability that all of the earlier requests would miss that page by chance.
    chance = (1 - count / (elsewhere + pages[first].total())) ** earlier
    return page if _is_one_page(page) and 2 * count > elsewhere and chance < BY_CHANCE else None


def redirects_without_sign(store: LatencyStore, info: RunInfo) -> Counter[tuple[str, str]]:
    """Count the unusual redirects that raise no doubt, by route and page."""
    unusual = _unusual_counts(store.evidence, info)
    counts, doubtful = Counter[tuple[str, str]](), turned_away(store, unusual)
    for diversion, count in unusual.items():
        if diversion not in doubtful:
            counts[route_of(diversion.operation), diversion.page] += count
    return counts


def total_of(seconds: BySecond) -> int:
    return sum(count for count, _ in seconds.values())


def is_only_of_start(evidence: Evidence, name: str) -> bool:
    """Whether users sent this request before their first task, and not more often than once in a session."""
    accounts = [account for account in evidence.load.classes.values() if name in account.requests]
    return bool(accounts) and all(
        name in account.start_requests and account.requests[name][OK] <= _sessions([account]) for account in accounts
    )


def _is_one_page(page: str) -> bool:
    """`/files/#` stands for any number of pages."""
    return page != NEW_PAGES and ANY_ID not in page.partition("?")[0].rstrip("/").rpartition("/")[2]


def _pages_by_route(diversions: Collection[Diversion]) -> dict[str, set[str]]:
    pages = defaultdict(set)
    for diversion in diversions:
        pages[route_of(diversion.operation)].add(diversion.page)
    return pages


def reached_routes(store: LatencyStore, unusual: Collection[Diversion]) -> set[str]:
    """Return the routes of these redirects that also had a success which did not end on one of their pages."""
    pages = _pages_by_route(unusual)
    successes, diverted, without_user = Counter[str](), Counter[str](), set[str]()
    for account in store.evidence.load.classes.values() if pages else ():
        for name, outcomes in account.requests.items():
            successes[route_of(name)] += outcomes[OK]
    for diversion, seconds in recorded_diversions(store.evidence):
        if diversion.page in pages.get(route := route_of(diversion.operation), ()):
            diverted[route] += total_of(seconds)
            if not diversion.user_class:
                without_user.add(route)
    if without_user:  # no account has such requests
        run, of_run = store.whole_run, Counter[str]()
        for name in run.operations():
            if route_of(name) in without_user:
                of_run[route_of(name)] += run.outcomes(name)[OK]
        successes |= of_run
    return {route for route, count in diverted.items() if successes[route] > count}


def _start_routes(accounts: Collection[ClassAccount]) -> set[str]:
    return {_without_query(name) for account in accounts for name in account.start_requests}


def _without_query(name: str) -> str:
    return route_of(name.partition("?")[0])


def _sessions(accounts: Collection[ClassAccount]) -> int:
    return sum(account.visits or account.started for account in accounts)


def _is_declared(diversion: Diversion, info: RunInfo) -> bool:
    names = diversion.operation, route_of(diversion.operation)
    subjects = [subject for name, subject in map(split_tolerance, info.tolerate) if name == TOLERANCE]
    if any(subject is None or subject in names or covers(subject, diversion.operation) for subject in subjects):
        return True
    return any(fnmatchcase(diversion.page, pattern) for entry in info.invariants for pattern in entry.redirects)


def _is_usual(evidence: Evidence, diversion: Diversion, *, is_named: bool) -> bool:
    """Whether the other page is what the request is expected to lead to. `is_named`: by the limit."""
    if diversion.kind.is_answer:
        return True
    classes = evidence.load.classes
    accounts = [classes[diversion.user_class]] if diversion.user_class in classes else list(classes.values())
    count, sessions = total_of(evidence.diverted_samples.seconds.get(diversion, {})), _sessions(accounts)
    # A session often begins or ends with a redirect. More of them mean that `on_start` does the work.
    is_around_tasks = not diversion.is_in_task and (count <= sessions or not diversion.user_class)
    if diversion.kind not in (RedirectKind.AFTER_FORM, RedirectKind.FROM_ROOT):
        return is_around_tasks and not is_named
    # A form leads to its result and `/` to a start page, unless they lead back to a form that `on_start` submits.
    if is_around_tasks or f"POST {diversion.page}" not in _start_routes(accounts):
        return True
    # A logout leads there too: each time, and at most once in a session.
    sent = sum(one.requests[diversion.operation][OK] for one in accounts if diversion.operation in one.requests)
    return diversion.kind is RedirectKind.AFTER_FORM and 0 < sent <= count <= sessions
