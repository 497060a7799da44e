"""Synthetic records of a load by class and by stage."""

from swarmproof.records.loads.demand import segments
from swarmproof.records.loads.profile import TASKS, LoadGroup, LoadProfile, stored
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.rates import parse_stages
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.contents import Contents

S, MS = 10**9, 10**6


def group(name, rate, unit=TASKS):
    stages = parse_stages(rate)
    end_s = sum(stage.duration_s for stage in stages)
    return LoadGroup(name=name, classes=[name or "User"], rate=stored(stages), rate_counts=unit, end_s=end_s)


def due_by_tick(one):
    """Yield each hundredth of a second, and the arrivals that are due by its end."""
    due = 0.0
    for part in segments(one):
        for tick in range(round(part.begin_s * 100), round(part.end_s * 100)):
            due += part.level_at((tick + 0.5) / 100) / 100
            yield tick, due


def played(groups, respond, start_s=100.6, *, warm_up_s=0, has_senders=True):
    """Record one request for each arrival. `respond` maps its class and due time to its wait, time and outcome."""
    start_ns, length_s = round(start_s * S), max(one.end_s for one in groups)
    load = LoadInfo(start_ns=start_ns, end_ns=start_ns + round(length_s * S), profile=LoadProfile(groups=groups))
    store, warm, measured = LatencyStore(None, load.start_ns, load.end_ns), LatencyRecorder(), LatencyRecorder()
    for one in groups:
        (name,), arrivals = one.classes, 0
        account = store.evidence.load.classes[name]
        account.started = 1
        for tick, due in due_by_tick(one):
            while arrivals < due - 1e-6:
                arrivals, due_ns = arrivals + 1, start_ns + tick * 10 * MS
                wait_s, took_s, outcome = respond(name, tick / 100)
                sent_ns = due_ns + round(wait_s * S)
                account.task_starts[sent_ns // S] += 1
                account.count_request("GET /", outcome)
                times_ns = due_ns, sent_ns, sent_ns + round(took_s * S)
                sender = {"sender": name} if has_senders else {}
                (warm if tick < warm_up_s * 100 else measured).record("GET /", *times_ns, outcome, **sender)
    if warm_up_s:
        load |= LoadInfo(warm_up_end_ns=start_ns + warm_up_s * S)
        store.end_warm_up(load.warm_up_end_ns)
        store.add(warm.take() | {"warm_up": True})
    store.add(measured.take())
    return store, load


def quick(*_):
    return 0, 0.005, OK


def contents_of(folder, store, load):
    run = RunDirectory.create(folder, "steps")
    run.write_json(RUN_JSON, facts := {"load": load.to_json()})
    return Contents(run, facts, latency=store)
