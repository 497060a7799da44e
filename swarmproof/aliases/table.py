"""Each old name, and what it is called now. Keys are today's modules, without `swarmproof.`."""

from typing import Final

Renamed = dict[str, str]


def _in(module: str, names: str) -> Renamed:
    return dict.fromkeys(names.split(), module)


def _engine(protocol: str) -> Renamed:
    return {f"{protocol}Exchange": f":{protocol}EngineConnection", f"{protocol}Express": f":{protocol}FastPath"}


_ADAPTERS: Final = "aliases.adapters"
_PROGRAMS: Final = "aliases.locust_programs"
_WIRE: Final = _in("protocols.hostile_wire", "CONNECT_TIMEOUT_S RECEIVE_BYTES")
_TABLES: Final = {
    "ServerTable": "systems.reference.config",
    "RaftTable": "targets.tables:QuorumTable",
    "EtcdTable": "systems.etcd.config",
    "PySyncObjTable": "targets.tables:QuorumTable",
    "PostgresTable": "targets.tables:QuorumStoreTable",
    "PatroniTable": "targets.tables:QuorumStoreTable",
    "RedisTable": "systems.redis.config",
    "RedisClusterTable": "systems.redis.config",
    "ZooKeeperTable": "targets.tables:QuorumStoreTable",
    "NatsTable": "targets.tables:QuorumStoreTable",
    "GaleraTable": "targets.tables:QuorumStoreTable",
    "RabbitMqTable": "targets.tables:QuorumStoreTable",
    "CommandTable": "systems.command.config",
}

#: Names of a module. "module" has moved, ":name" was renamed, "module:name" is both.
NAMES: Final[dict[str, Renamed]] = {
    "systems.command.target": _in(
        "systems.command.readiness", "HTTP_ANSWER_WITHIN_S HttpReady LogReady READY_FORMS Ready TcpReady"
    ),
    "acceptance.hostile_clients": _WIRE,
    "cli": {
        **_in("commands.acceptance", "BAD_CLIENTS CodecName"),
        **_in("commands.options", "Out Quiet RUNS Run"),
        **_in("commands.results", "check compare export report trend"),
        **_in("commands.targets", "down fault heal status up"),
        "election_test_command": "commands.acceptance:election_test",
        "integration_test_command": "commands.acceptance:integration_test",
    },
    "runtime.control": _in("runtime._unix_sockets", "MAX_PATH_BYTES bindable"),
    "network.proxy.link": {"ACCEPTS_PER_TURN": "network.proxy.listener"},
    "network.proxy.listener": {"Door": ":Listener"},
    "network.proxy.pipeline": {
        "BANDWIDTH_STEP_S": "network.proxy.toxics.bandwidth:STEP_S",
        "EXCHANGE_WITHIN_S": "network.proxy.toxics.swap:WITHIN_S",
        "PIECE_BYTES": "network.proxy.toxics.corrupt",
    },
    "network.proxy.toxics": {
        "MAX_BYTES": "network.proxy.toxics.values",
        "MAX_LATENCY_S": "network.proxy.toxics.latency",
        "MID_REPLY": "network.proxy.toxics.reset",
    },
    "faults.fault": {
        "Strike": ":Injection",
        **_in("aliases.faults", "CLUSTER_KINDS CLIENT_LINKS_FIRST default_links"),
        **_in("aliases.faults", "WITH_DATA WITH_PEER_LINKS WITH_FRAMES WITH_FRAMED_PEERS"),
    },
    "faults.preconditions": {
        "WITH_IN_FLIGHT": "aliases.faults",
        **_in("faults._applicability", "NODES_FOR check_fit"),
        **_in("faults._needs", "Victim needed_disk needed_links"),
    },
    "faults.processes": {"KillCompacting": "systems.pysyncobj.compaction"},
    "faults.storage": _in(
        "faults.damage",
        "BitFlip DEFAULT_CUT_BYTES FLIP_AT_SHARE LogTruncate MAX_CUT_BYTES REFUSED_WITHIN_S SAVED_SUFFIX "
        "SETTLED_AFTER_S read_cut_bytes",
    ),
    "fleet._conclusion.thresholds": _in("aliases.conclusions", "REQUESTS conclude decide_last lines logger tell"),
    "fleet.extension": {"logger": "fleet._attachment"},
    "fleet._conclusion.verdict": {"read_and_judge": "aliases.conclusions"},
    "report.outcome": _in("aliases.conclusions", "judge_and_report report_run"),
    "fleet._conclusion.summary": {"format_duration": "report.numbers:duration"},
    "fleet._recording.generator_health": {"LAG_LIMIT_S": ":LAGGED_S"},
    "fleet._distributed.last_reports": {
        "hear_out": ":wait_for_last_reports",
        **_in("records.step_progress:STALL_S", "AFTER_STOP_WITHIN_S WITHIN_S"),
    },
    "fleet._recording.load_info": {"errors_of": "report.failures"},
    "fleet._distributed.lost_workers": {"Roll": ":LostWorkers"},
    "fleet._monitoring.metrics": {"MetricsDoor": ":MetricsServer"},
    "fleet._processes.base": _in("fleet._distributed.record_transfer", "HELLO REPORT_KEY RESEND"),
    "fleet._monitoring.live_run": {"Second": "aliases.outages"},
    "fleet.web.view": {"WORKERS_LAG_S": "fleet._load.abort_thresholds", "MAX_POINTS": "fleet._monitoring.live_charts"},
    "judge.checks.liveness": {"impacts_in": _ADAPTERS},
    "judge.counterexamples.explain": {
        **_in("judge.counterexamples.sentences", "MAX_VALUE_CHARS shown"),
        "sentence_of": _ADAPTERS,
    },
    "workloads.counter.checker": {"in_all": f"{_ADAPTERS}:increments_in_all"},
    "workloads.sets.checker": {"in_all": f"{_ADAPTERS}:elements_in_all"},
    "judge.checks.beside_keys": _in("aliases.checkers", "Question QUESTIONS reads_that_count"),
    "judge.files": _in("aliases.checkers", "CLAIMS_OF JUDGES"),
    "records.operations": {
        **_in("records.jsonl", "HEADER GAP JsonLines from_json read_jsonl to_json write_gap write_jsonl"),
        "COMPLETION_BUFFER_BYTES": "records.streams",
        "MAX_LINE_BYTES": "records.json_maps",
    },
    "fleet._startup.settings": {
        "OWN": ":USER_SCRIPT",
        "MISTAKE": ":ERROR_PREFIX",
        "prepare": _PROGRAMS,
        "main": f"{_PROGRAMS}:load_main",
    },
    "fleet._startup.locustfile": {
        "Told": "fleet._startup.jobs:PlanContext",
        "suit": ":apply_plan",
        **_in("fleet._startup.plan_options", "OF_OUR_USERS UNRECOGNIZED why_unrecognized"),
    },
    "fleet._startup.node_roles": {"main": f"{_PROGRAMS}:roles_main"},
    "fleet._final_reads.stores": {"main": f"{_PROGRAMS}:read_main", "ANSWER_SUFFIX": "records._read_protocol"},
    "launcher.argument_check": {"main": f"{_PROGRAMS}:inspect_main"},
    "launcher.locust_process": _in(_PROGRAMS, "FINAL_READS PLANNED_LOCUST USERS_ROLES"),
    "judge.claims": {"ANY_CLAIMS": "aliases.claims"},
    "judge.foreign.models": {"KEYS": "records.workloads", "model_of": "judge.files"},
    "running._read_job": {"read_by_users": "aliases.final_reads", "STORE": "records.writers"},
    "running._read_phase": {"AuditWatch": "aliases.final_reads", "BLOCKED_S": "records.step_progress:STALL_S"},
    "running.web_session": {"WRITTEN_WITHIN_S": "records.step_progress:STALL_S"},
    "records._read_protocol": {
        "AuditStatus": ":ReadStatus",
        "healed_marker": ":task_file",
        **_in("records._invariants", "HELD INVARIANTS UNDECIDED VIOLATED"),
    },
    "fleet._final_reads.phase": {"AUDITORS": ":READERS", "Audit": ":FinalReadPhase", "Auditor": ":FinalReader"},
    "workloads.ledger.invariants": {"InvariantAuditor": ":InvariantFinalReader"},
    "workloads.ledger.reading": {"LedgerAuditor": ":LedgerFinalReader"},
    "running.read_back": _in(
        "aliases.final_reads", "READ_WITHIN_S REPLY_WITHIN_S RETRY_AFTER_S keys_of read_everything"
    ),
    "records.events": {
        **{name: f"workloads.{name.lower()}:NAME" for name in ("BANK", "COUNTER", "LOCK", "LONG_FORK", "QUEUE")},
        "RW_REGISTER": "workloads.registers:NAME",
        "SET": "workloads.sets:NAME",
    },
    "judge.order.lineage": _in("judge.findings", "APPLIED_TWICE DISAGREEING Finding"),
    "judge.remaining": {
        "FAIR_CHANCE_NS": "judge.checks.liveness",
        "MAX_HUB_LAG_S": "judge.checks.generator",
        "RECOVERY_BOUND_S": "outages.impact",
    },
    "judge.transactions.version_orders": {"smallest_proof": "judge.transactions.order_search"},
    "load.connections.base": {"ConnectionLife": ":BaseConnection", "Sender": ":BaseConnection"},
    "load.engine.connection": {"Exchange": ":EngineConnection"},
    "load.engine.fast_path": {"Express": ":FastPath"},
    "load.engine.lifecycle": {"ExchangeLife": ":Lifecycle", **_in(_ADAPTERS, "live new_exchange")},
    "load.engine.stream": {"StreamExchange": ":StreamConnection"},
    "load.timing.pace": {"never_thinks": "locust_adapter.users"},
    "load.payloads": {"Place": ":Cursor", "shared_place": ":shared_cursor"},
    "load.recording.breaker": {"forget_the_last_run": "load.recording.breakers"},
    "plan": {
        **_in("targets.tables", "Duration Port"),
        **_in("plan.fault_table", "FAULT_OPTIONS Text"),
        **_in("plan.load_tables", "Option Rate"),
    },
    "report.page": _in("aliases.pages", "PAGE SCRIPT STATIC_PAGE STYLE stacked_table"),
    "search.explore.recipes": _in("aliases.recipes", "RECIPES Recipe"),
    "report.comparing": {"RECOVERY": "outages.recovery:WORDS"},
    "running.run": {
        **_in("running._session", "FIRST_PROGRESS_WITHIN_S LOOK_AGAIN_S OVERTIME_S OVERTIME_SHARE"),
        **_in("running._resolved", "DEFAULT_WEB_PORT started_in"),
        **_in("running.read_back", "ALL_BACK_WITHIN_S LAST_WRITE_WITHIN_S REPLICATED_WITHIN_S"),
        "RECOVERY_WORDS": "outages.recovery:WORDS",
        "TOLD_WITH_THE_FAULT": "outages.recovery:_TOLD_WITH_THE_FAULT",
        "recovery_lines": "outages.recovery",
    },
    "servers.metrics": {"metrics_door": ":serve_metrics_port"},
    "servers.worker_metrics": {"WorkersDoor": ":WorkersMetrics"},
    "runtime.ending": _in(
        "exit_codes",
        "EXIT_HARNESS EXIT_INTERRUPTED EXIT_INVALID EXIT_TERMINATED EXIT_THRESHOLD EXIT_UNKNOWN EXIT_VALID",
    ),
    "plan.text": {"with_home": "targets.tables"},
    "targets.tables": {**_TABLES, "AnyClusterTable": ":ClusterTable"},
    "plan.schema": {**_TABLES, "ClusterTable": "targets.tables"},
    "outages.costs": {
        **_in("aliases.outages", "AROUND_NS Costs DELAYED_NS figures_of"),
        "MAX_PERIODS": "outages._charts",
    },
    "outages.impact": {
        **_in("outages._detection", "IN_FLIGHT_S LUCK MISSING_REQUESTS ON_START_REQUESTS RELAPSE_S"),
        "STEADY_PER_S": "outages._periods",
    },
    "outages.affected": {"PROTOCOLS": "aliases.protocols"},
    "targets.base": {**_in("running.services", "start_all stop_all"), "Surroundings": ":Context"},
    "targets.leader_watch": {"RaftWatch": ":ClusterWatch"},
    "stores.schemes": {"STORE_SCHEMES": "aliases.systems"},
    "targets.clocks": {"IN_GO": "aliases.systems"},
    "systems.compose.network.filters": {"marked": "network._interception"},
    "systems.etcd.target": {"VERSION_WITHIN_S": "runtime.versions:ANSWER_WITHIN_S"},
    "systems.redis.store": {"CONNECT_WITHIN_S": "systems.redis.connection", "SENTINELS": "systems.redis.sentinels"},
    "network.links": {"LinkBoard": ":LinkControl"},
    "users.envelope.engine": _engine("Envelope"),
    "users.f00d.engine": _engine("F00D"),
    "users.framed": {"FramedExchange": ":FramedEngineConnection"},
    "users.hostile": {**_WIRE, "GeventWire": f"{_ADAPTERS}:gevent_wire"},
    "users.http.chunks": {"Chunks": "aliases.http"},
    "users.http.heads": _in("aliases.http", "MAX_KNOWN MAX_KNOWN_BYTES known_head"),
    "users.http.reader": {"ID_PLACE": "aliases.http"},
    "users.http.reports": {"Report": "aliases.http"},
    "users.store.first_contact": {"LISTENS_WITHIN_S": "stores.housekeeping"},
    "workloads.queue.tasks": {
        **_in("workloads.queue.final_read", "EMPTY_FOR_S EMPTY_WITHIN_S RECEIVERS"),
        "LOOK_AGAIN_S": "users.kv.final_reads",
    },
    "users.websocket.echo": {"CompressedEchoExchange": ":CompressedEchoEngineConnection"},
    "users.websocket.echo_engine": _engine("WebSocketEcho"),
    "users.websocket.rpc": {"CompressedRpcExchange": ":CompressedRpcEngineConnection"},
    "users.websocket.rpc_engine": _engine("WebSocketRpc"),
}

_BOARD: Final = {"board": "link_control"}
_STRIKE: Final = {"strike": "injection"}
_HISTORY: Final = {"node_key": "version_key", "server": "node", "version": "named"}
_TURNS: Final = {"exchange": "connection", "places": "slots"}

#: Members of a class that programs read, set or call.
ATTRIBUTES: Final[dict[str, dict[str, Renamed]]] = {
    "faults.fault": {"Injection": {**_BOARD, "links_board": "required_links"}},
    "fleet._final_reads.phase": {"FinalReader": {"audit": "phase"}},
    "judge.run_events": {"RunEvents": {"appends": "packed"}},
    "judge.history": {"History": _HISTORY},
    "judge.order.lineage": {"Lineage": {"add_nodes": "add_versions", "node_key": "version_key"}},
    "load.engine.state": {
        "Batch": {"places": "size"},
        "Columns": {"express_of": "fast_path_of", "expresses": "fast_paths", "places": "sizes"},
    },
    "load.engine.stream": {"StreamConnection": {"_express": "_fast_path", "settle_down": "move_to_pending"}},
    "targets.base": {"Context": _BOARD},
    "targets.kv_client": {"NodeStatus": dict.fromkeys(("commit_index", "applied_index"), "position")},
    "users.websocket.rpc_engine": {"WebSocketRpcFastPath": {"learned": "_learn"}},
}

#: Removed methods, and the function of `adapters` that stands in for each.
METHODS: Final[dict[str, dict[str, Renamed]]] = {
    "fleet._startup.jobs": {"PlanContext": {"from_text": "context_from_text"}},
    "fleet._monitoring.live_run": {"Live": {"seconds": "live_seconds"}},
    "users.http.urls": {"Base": {"below": "place_below"}},
    "users.websocket.rpc_engine": {"WebSocketRpcFastPath": {"forget": "forget_forms"}},
}

#: Classes that get released members from a function ("module:name"), as does each of their subclasses.
ADAPTED: Final[dict[str, Renamed]] = {"faults.fault": {"Fault": "aliases.faults:keep_released_interface"}}

#: Members of a class that subclasses define.
OVERRIDABLE: Final[dict[str, dict[str, Renamed]]] = {
    "faults.fault": {"Fault": {"begin": "inject", "strike": "inject_one", "heals_from_strike": "heals_from_injection"}},
    "fleet._recording.user_records": {"Loading": {"reckon": "tick", "hand_on": "flush"}},
    "load.connections.session": {"Session": {"judge": "error_source"}},
    "targets.store_connection": {"StoreConnection": {"status": "node_status"}},
    "load.user": {"ProtocolUser": {"exchange_class": "engine_connection_class"}},
}

#: Keyword arguments of a function or method.
ARGUMENTS: Final[dict[str, dict[str, Renamed]]] = {
    "faults.engine": {"FaultEngine.__init__": _BOARD},
    "faults.active": {"ActiveFault.__init__": _STRIKE},
    "faults.cuts": {"cut_off_first": _STRIKE},
    "faults.fault": {"Injection.__init__": _BOARD, "has_caught_up": _STRIKE},
    "faults.network": {"links_of": _STRIKE},
    "faults.sequences": {"wait_until_back": _STRIKE},
    "faults.preconditions": {"check_live": _BOARD},
    "running.building": {"build_targets": {"around": "context"}},
    "fleet._final_reads.phase": {"FinalReader.__init__": {"audit": "phase"}},
    "workloads.ledger.invariants": {"InvariantFinalReader.__init__": {"audit": "phase"}},
    "workloads.ledger.reading": {"LedgerFinalReader.__init__": {"audit": "phase"}},
    "workloads.ledger.proof": {"Proof.__init__": {"audit": "phase"}},
    "fleet._startup.locustfile": {"apply_plan": {"told": "context"}},
    "fleet._startup.settings": {"Settings.__init__": {"whose": "source"}},
    "judge.run_events": {"RunEvents.__init__": {"appends": "packed"}},
    "judge.history": {"History.__init__": _HISTORY},
    "judge.order.lineage": {"Lineage.__init__": {"node_key": "version_key"}},
    "load.engine.state": {"Batch.__new__": {"places": "size"}},
    "load.engine.loop": {"Engine.add": {"exchange": "connection"}},
    "load.engine.turns": {
        f"{owner}.{method}": {"exchange": "connection"} if method == "stopped" else _TURNS
        for owner in ("ClosedTurns", "OpenTurns")
        for method in ("first", "freed", "stopped")
    },
    "targets.base": {"Context.__new__": _BOARD},
}

#: Fields that 0.2.0 inserted between those of a released dataclass.
INSERTED_FIELDS: Final[dict[str, dict[str, tuple[str, ...]]]] = {
    "search.capacity.goal": {"Goal": ("unit",)},
    "search.capacity.step": {"Step": ("requests_per_s", "task_s", "partly_measured")},
    "users.kv.reading": {"Reading": ("_leaders",)},
    "workloads.ledger.read_trace": {"Trace": ("has_turned_page", "_url")},
}

#: Packages that were one module in 0.1.0, and the module that has its names now.
FORMER_MODULES: Final[Renamed] = {
    "outages": "outages.costs",
    "plan": "plan.schema",
}
