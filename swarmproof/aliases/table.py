"""Each old name, and what it is called now. Keys are today's modules, without `swarmproof.`."""

from typing import Final

Renamed = dict[str, str]


def _in(module: str, names: str) -> Renamed:
    return dict.fromkeys(names.split(), module)


def _engine(protocol: str) -> Renamed:
    return {f"{protocol}Exchange": f":{protocol}EngineConnection", f"{protocol}Express": f":{protocol}FastPath"}


_ADAPTERS: Final = "aliases.adapters"
_WIRE: Final = _in("protocols.hostile_wire", "CONNECT_TIMEOUT_S RECEIVE_BYTES")

#: Names of a module. "module" has moved, ":name" was renamed, "module:name" is both.
NAMES: Final[dict[str, Renamed]] = {
    "acceptance.hostile_clients": _WIRE,
    "cli": {
        **_in("commands.acceptance", "BAD_CLIENTS CodecName"),
        **_in("commands.options", "Out Quiet RUNS Run"),
        **_in("commands.results", "check compare export report trend"),
        **_in("commands.targets", "down fault heal status up"),
        "election_test_command": "commands.acceptance:election_test",
        "integration_test_command": "commands.acceptance:integration_test",
    },
    "faults.proxy.link": {"ACCEPTS_PER_TURN": "faults.proxy.listener"},
    "faults.proxy.listener": {"Door": ":Listener"},
    "faults.proxy.pipeline": {
        "BANDWIDTH_STEP_S": "faults.proxy.toxics.bandwidth:STEP_S",
        "EXCHANGE_WITHIN_S": "faults.proxy.toxics.swap:WITHIN_S",
        "PIECE_BYTES": "faults.proxy.toxics.corrupt",
    },
    "faults.proxy.toxics": {
        "MAX_BYTES": "faults.proxy.toxics.values",
        "MAX_LATENCY_S": "faults.proxy.toxics.latency",
        "MID_REPLY": "faults.proxy.toxics.reset",
    },
    "faults.storage": _in(
        "faults.damage",
        "BitFlip DEFAULT_CUT_BYTES FLIP_AT_SHARE LogTruncate MAX_CUT_BYTES REFUSED_WITHIN_S SAVED_SUFFIX "
        "SETTLED_AFTER_S read_cut_bytes",
    ),
    "fleet.console": {"format_duration": "report.numbers:duration"},
    "fleet.health": {"LAG_LIMIT_S": ":LAGGED_S"},
    "fleet.last_reports": {"hear_out": ":wait_for_last_reports"},
    "fleet.load_facts": {"errors_of": "report.failures"},
    "fleet.lost_workers": {"Roll": ":LostWorkers"},
    "fleet.metrics": {"MetricsDoor": ":MetricsServer"},
    "fleet.run_extension": _in("fleet.shipping", "HELLO REPORT_KEY RESEND"),
    "fleet.web.view": {"WORKERS_LAG_S": "fleet.abort"},
    "judge.checks.liveness": {"FAIR_CHANCE_NS": "judge.checks.write_liveness"},
    "judge.counterexamples.explain": {
        **_in("judge.counterexamples.sentences", "MAX_VALUE_CHARS shown"),
        "sentence_of": _ADAPTERS,
    },
    "judge.models.counter": {"in_all": f"{_ADAPTERS}:increments_in_all"},
    "judge.models.sets": {"in_all": f"{_ADAPTERS}:elements_in_all"},
    "judge.order.lineage": _in("judge.findings", "APPLIED_TWICE DISAGREEING Finding"),
    "judge.remaining": {
        "FAIR_CHANCE_NS": "judge.checks.write_liveness",
        "MAX_HUB_LAG_S": "judge.checks.generator",
        "RECOVERY_BOUND_S": "outages.impact",
    },
    "judge.transactions.version_orders": {"smallest_proof": "judge.transactions.order_search"},
    "load.connections.base": {"ConnectionLife": ":BaseConnection", "Sender": ":BaseConnection"},
    "load.engine.connection": {"Exchange": ":EngineConnection"},
    "load.engine.fast_path": {"Express": ":FastPath"},
    "load.engine.lifecycle": {"ExchangeLife": ":Lifecycle", **_in(_ADAPTERS, "live new_exchange")},
    "load.engine.stream": {"StreamExchange": ":StreamConnection"},
    "load.payloads": {"Place": ":Cursor", "shared_place": ":shared_cursor"},
    "load.recording.breaker": {"forget_the_last_run": "load.recording.breakers"},
    "plan": {
        **_in("plan.target_tables", "Duration Port"),
        **_in("plan.fault_table", "FAULT_OPTIONS Text"),
        **_in("plan.load_tables", "Option Rate"),
    },
    "report.comparing": {"RECOVERY": "outages.recovery:WORDS"},
    "running.run": {
        **_in("running.read_back", "ALL_BACK_WITHIN_S LAST_WRITE_WITHIN_S REPLICATED_WITHIN_S"),
        "RECOVERY_WORDS": "outages.recovery:WORDS",
        "TOLD_WITH_THE_FAULT": "outages.recovery:_TOLD_WITH_THE_FAULT",
        "recovery_lines": "outages.recovery",
    },
    "servers.metrics": {"metrics_door": ":serve_metrics_port"},
    "servers.worker_metrics": {"WorkersDoor": ":WorkersMetrics"},
    "targets.etcd": {"VERSION_WITHIN_S": "targets.versions:ANSWER_WITHIN_S"},
    "targets.links": {"LinkBoard": ":LinkControl"},
    "users.envelope.engine": _engine("Envelope"),
    "users.f00d.engine": _engine("F00D"),
    "users.framed": {"FramedExchange": ":FramedEngineConnection"},
    "users.hostile": {**_WIRE, "GeventWire": f"{_ADAPTERS}:gevent_wire"},
    "users.http.chunks": {"Chunks": "aliases.http"},
    "users.http.heads": _in("aliases.http", "MAX_KNOWN MAX_KNOWN_BYTES known_head"),
    "users.http.reader": {"ID_PLACE": "aliases.http"},
    "users.http.reports": {"Report": "aliases.http"},
    "users.store.first_contact": {"LISTENS_WITHIN_S": "stores.housekeeping"},
    "users.store.workloads.queue": {
        **_in("users.store.draining", "EMPTY_FOR_S EMPTY_WITHIN_S RECEIVERS"),
        "LOOK_AGAIN_S": "users.kv.final_reads",
    },
    "users.websocket.echo": {"CompressedEchoExchange": ":CompressedEchoEngineConnection"},
    "users.websocket.echo_engine": _engine("WebSocketEcho"),
    "users.websocket.rpc": {"CompressedRpcExchange": ":CompressedRpcEngineConnection"},
    "users.websocket.rpc_engine": _engine("WebSocketRpc"),
}

_BOARD: Final = {"board": "link_control"}
_HISTORY: Final = {"node_key": "version_key", "server": "node", "version": "named"}
_TURNS: Final = {"exchange": "connection", "places": "slots"}

#: Members of a class that programs read, set or call.
ATTRIBUTES: Final[dict[str, dict[str, Renamed]]] = {
    "faults.fault": {"Strike": {**_BOARD, "links_board": "required_links"}},
    "judge.history": {"History": _HISTORY},
    "judge.order.lineage": {"Lineage": {"add_nodes": "add_versions", "node_key": "version_key"}},
    "load.engine.state": {
        "Batch": {"places": "size"},
        "Columns": {"express_of": "fast_path_of", "expresses": "fast_paths", "places": "sizes"},
    },
    "load.engine.stream": {"StreamConnection": {"_express": "_fast_path", "settle_down": "move_to_pending"}},
    "targets.base": {"Surroundings": _BOARD},
    "users.websocket.rpc_engine": {"WebSocketRpcFastPath": {"learned": "_learn"}},
}

#: Removed methods, and the function of `adapters` that stands in for each.
METHODS: Final[dict[str, dict[str, Renamed]]] = {
    "users.http.urls": {"Base": {"below": "place_below"}},
    "users.websocket.rpc_engine": {"WebSocketRpcFastPath": {"forget": "forget_forms"}},
}

#: Members of a class that subclasses define.
OVERRIDABLE: Final[dict[str, dict[str, Renamed]]] = {
    "load.connections.session": {"Session": {"judge": "error_source"}},
    "load.user": {"ProtocolUser": {"exchange_class": "engine_connection_class"}},
}

#: Keyword arguments of a function or method.
ARGUMENTS: Final[dict[str, dict[str, Renamed]]] = {
    "faults.engine": {"FaultEngine.__init__": _BOARD},
    "faults.fault": {"Strike.__init__": _BOARD},
    "faults.preconditions": {"check_live": _BOARD},
    "judge.history": {"History.__init__": _HISTORY},
    "judge.order.lineage": {"Lineage.__init__": {"node_key": "version_key"}},
    "load.engine.state": {"Batch.__new__": {"places": "size"}},
    "load.engine.loop": {"Engine.add": {"exchange": "connection"}},
    "load.engine.turns": {
        f"{owner}.{method}": {"exchange": "connection"} if method == "stopped" else _TURNS
        for owner in ("ClosedTurns", "OpenTurns")
        for method in ("first", "freed", "stopped")
    },
    "targets.base": {"Surroundings.__new__": _BOARD},
}
