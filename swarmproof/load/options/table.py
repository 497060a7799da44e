"""Every option of the load, one row each. `option.Option` describes the columns.

Locust's command line, the start form, `swarmproof run` and the plan's `[load.options]` take their options from here.
Workers get the value of every row from their master, with each spawn message. A feature only reads a value: with
`options.value` if a user class offers it, and otherwise with `own.own_option`.

A row with `run` is also a parameter of `commands.plans.run` and of `RunOptions`, and one with `is_load_key` a field of
`LoadTable`, because those are typed. A test compares them with the rows.

The supervisor and every command import this module, so it must import little, and nothing of Locust.
"""

from typing import Final

from swarmproof.load.options import checks
from swarmproof.load.options.mix import DEFAULT_MIX
from swarmproof.load.options.name_lists import split_names
from swarmproof.load.options.option import (
    ForeignOption,
    FormField,
    FormGroup,
    HelpSection,
    Option,
    Output,
    RunFlag,
    Scope,
)
from swarmproof.load.options.run_settings import ChoosesReads
from swarmproof.load.options.timeouts import BREAKER_RESET_S, CONNECT_DEADLINE_S, METRICS_WAIT_S, REPLY_TIMEOUT_S
from swarmproof.records.measurements.request_names import MAX_NAMES
from swarmproof.records.workloads import KEYS

#: Above this the pending map, not the wire, is what is measured; a server's own limits are far below.
MAX_DEPTH: Final = 10_000
#: As long as a client would wait at the very most: beyond it an arrival tells nothing more, and the run says so.
MAX_LATENESS_S: Final = 10.0
#: What an envelope of the largest frame carries; users of a protocol that carries more raise the option's ceiling.
MAX_PAYLOAD_BYTES: Final = 1_048_554
MAX_MESSAGE_LIMIT_BYTES: Final = 2**31 - 1
#: The wire formats' idle timeout of 30 s, and time for a busy server.
PATIENCE_S: Final = 35.0
TOKEN_VARIABLE: Final = "SWARMPROOF_TOKEN"

_METRICS: Final = HelpSection("swarmproof metrics", "Prometheus metrics for the whole run, served by the master")

_ROWS: Final[tuple[Option | ForeignOption, ...]] = (
    # The options of every test, in the order of `locust --help`
    Option(
        "web_allowed_hosts",
        default="",
        help="additional host names for the web UI and the metrics ports, separated by commas",
        type=split_names,  # Locust passes the value to its web UI, which expects a list
        metavar="NAMES",
        variables=["SWARMPROOF_WEB_ALLOWED_HOSTS", "LOCUST_WEB_ALLOWED_HOSTS"],
        scope=Scope.PORTS,
    ),
    Option(
        "run_dir",
        default="",
        help="run directory to write to (default: runs/<time>-<scenario>)",
        metavar="DIR",
        scope=Scope.EXTENSION,
        is_decided_by_plan=True,
        asks_for=Output.RECORDS,
    ),
    Option(
        "details",
        default=False,
        help="print every check, failure and traceback before the answers (or set SWARMPROOF_DETAILS=1)",
        variables=[],
        scope=Scope.EXTENSION,
    ),
    Option(
        "busy_poll",
        default=False,
        help="poll instead of sleeping during the load, so that wake-up delay does not add to response times;"
        " uses one core per worker",
        scope=Scope.EXTENSION,
        form=FormField(FormGroup.GENERATOR, "Busy polling"),
        asks_for=Output.RECORDS,
        is_ignored_by_try=True,
    ),
    Option(
        "fast_requests",
        default=False,
        help="send the requests of Locust's HttpUser with less CPU time; a closed load may then send more of them",
        scope=Scope.EXTENSION,
        form=FormField(FormGroup.GENERATOR, "Fast HttpUser requests", rank=-1),
        is_load_key=True,
    ),
    Option(
        "threshold",
        default="",
        help="a condition that must hold, or the exit code is 4: 'p99{envelope echo}<5ms', 'fail_ratio over "
        "9s<0.05 abort' (ends the run); repeat the option or separate conditions with ;",
        type=checks.limits,
        action=checks.AppendLimits,
        metavar="LIMIT",
        variables=["LOCUST_THRESHOLD"],
        scope=Scope.EXTENSION,
        form=FormField(
            FormGroup.FIRST, "Thresholds", "Limits that the test must meet, such as “p99 < 200ms; fail_ratio < 0.01”."
        ),
        run=RunFlag("LIMIT", 'Such as "p99{envelope echo}<5ms", "fail_ratio over 9s<5% abort".', is_script_first=True),
        asks_for=Output.VERDICT,
        is_ignored_by_try=True,
    ),
    Option(
        "junit_xml",
        default="",
        help="write the checks and thresholds to this file as JUnit XML",
        type=checks.writable_file,
        metavar="FILE",
        variables=[],
        scope=Scope.EXTENSION,
        section=HelpSection("swarmproof", "run results"),
        asks_for=Output.VERDICT,
    ),
    Option(
        "tolerate",
        default=None,
        help="an observation that is expected and explained, such as overload or 'failures{GET /flaky}'; repeatable",
        type=checks.tolerance,
        action="append",
        metavar="NAME",
        variables=["LOCUST_TOLERATE"],
        scope=Scope.EXTENSION,
        section=HelpSection("swarmproof observations"),
        run=RunFlag("NAME", 'An expected observation, such as overload or "restarts{worker}"; repeatable.'),
        asks_for=Output.VERDICT,
    ),
    Option(
        "label",
        default=None,
        help="name the run in its report, exports and metrics, such as build=123; repeatable",
        action=checks.AppendLabel,
        metavar="NAME=VALUE",
        scope=Scope.EXTENSION,
        section=HelpSection("swarmproof labels"),
        run=RunFlag("NAME=VALUE", "Name the run, such as build=123; repeatable."),
        asks_for=Output.RECORDS,
    ),
    Option(
        "max_names",
        default=MAX_NAMES,
        help=f"maximum distinct request names; further ones share one row (default: {MAX_NAMES})",
        type=checks.name_count,
        metavar="N",
        scope=Scope.EXTENSION,
        section=HelpSection("swarmproof limits"),
        asks_for=Output.RECORDS,
    ),
    Option(
        "split_by",
        default="",
        help="divide the times of HTTP requests by this header of their replies, such as the instance or cache status",
        type=checks.reply_header,
        metavar="HEADER",
        scope=Scope.EXTENSION,
        form=FormField(FormGroup.GENERATOR, "Split times by header"),
        run=RunFlag("HEADER", "Divide the times by this header of the replies."),
        is_load_key=True,
        asks_for=Output.RECORDS,
    ),
    Option(
        "metrics_port",
        default="",
        help="serve /metrics on this port, also when headless (0 picks a port and logs it); the web UI always"
        " serves it",
        metavar="PORT",
        scope=Scope.EXTENSION,
        section=_METRICS,
        asks_for=Output.RECORDS,
    ),
    Option(
        "metrics_host",
        default="127.0.0.1",
        help="address to serve /metrics on (default: 127.0.0.1)",
        metavar="HOST",
        scope=Scope.EXTENSION,
        section=_METRICS,
    ),
    Option(
        "metrics_wait",
        default=METRICS_WAIT_S,
        help="at the end, keep that port open at most this long for a scraper that is due "
        f"(default: {METRICS_WAIT_S:g}s)",
        type=checks.duration,
        metavar="TIME",
        scope=Scope.EXTENSION,
        section=_METRICS,
    ),
    # The offered options, by their groups in the start form. First: what the load is
    Option(
        "rate",
        default="",
        help="open-loop load: total requests or tasks per second, however slow the server is: 5000, "
        "'0..5000 in 30s' or '1000 for 10s then 2000'; by default each user waits for its reply",
        type=checks.rate,
        form=FormField(
            FormGroup.FIRST,
            "Rate (per second)",
            "Requests or tasks of these users, such as “50” or “0..500 in 30s”. If empty, the users set the pace.",
            rank=-1,
        ),
        run=RunFlag(
            "RATE",
            'Open-loop requests or tasks: 2000/s, "0..5000 in 30s", "500 for 10s then 900".',
            is_script_first=True,
        ),
        is_decided_by_plan=True,
        is_ignored_by_try=True,
    ),
    Option(
        "workload",
        default=KEYS,
        help="the workload to run; keys runs the operations of --mix on single keys",
        form=FormField(FormGroup.FIRST, "Workload"),
    ),
    # Requests
    Option(
        "timeout",
        default=REPLY_TIMEOUT_S,
        help="seconds to wait for a reply before the request counts as failed",
        type=checks.seconds,
        form=FormField(FormGroup.REQUESTS, "Reply timeout"),
    ),
    Option(
        "connect_deadline",
        default=CONNECT_DEADLINE_S,
        help="seconds to keep trying to connect before a request fails",
        type=checks.seconds,
        form=FormField(FormGroup.REQUESTS, "Connection deadline"),
    ),
    Option(
        "payload_bytes",
        default=64,
        help="size of each random payload in bytes",
        type=checks.whole(0, MAX_PAYLOAD_BYTES),
        form=FormField(FormGroup.REQUESTS, "Payload size"),
    ),
    Option(
        "depth",
        default=1,
        help="requests in flight per connection; -u sets the number of connections",
        type=checks.whole(1, MAX_DEPTH),
        form=FormField(FormGroup.REQUESTS, "Requests in flight"),
        is_ignored_by_try=True,
    ),
    Option(
        "breaker",
        default=False,
        help="enable the circuit breaker: refuse calls after 5 consecutive failures, retry after "
        "--breaker-reset seconds",
        form=FormField(FormGroup.REQUESTS, "Circuit breaker"),
    ),
    Option(
        "breaker_reset",
        default=BREAKER_RESET_S,
        help="seconds that an open circuit breaker refuses calls",
        type=checks.seconds,
        form=FormField(FormGroup.REQUESTS, "Circuit breaker reset"),
        needs="breaker",
    ),
    Option(
        "tls_ca",
        default="",
        help="file of the CA (PEM) that verifies tls://, wss://, https:// and grpcs:// servers and stores; for a "
        "store it also turns TLS on",
        form=FormField(FormGroup.REQUESTS, "CA certificate"),
    ),
    Option(
        "patience",
        default=PATIENCE_S,
        help="seconds within which the server must disconnect a silent hostile client",
        type=checks.seconds,
        form=FormField(FormGroup.REQUESTS, "Idle disconnect limit"),
    ),
    # Arrivals at a rate
    Option(
        "arrivals",
        default="constant",
        help="open-loop load: evenly spaced arrivals, or random ones as from many independent clients",
        choices=["constant", "poisson"],
        form=FormField(FormGroup.ARRIVALS, "Spacing"),
        run=RunFlag("KIND", "Open-loop arrivals: constant (default) or poisson.", is_script_first=True),
        is_decided_by_plan=True,
        needs="rate",
        is_ignored_by_try=True,
    ),
    Option(
        "rate_counts",
        default="auto",
        help="open-loop load: what --rate counts; auto is the requests of swarmproof's user classes, or tasks if "
        "there is no such class",
        choices=["auto", "requests", "tasks"],
        form=FormField(FormGroup.ARRIVALS, "What the rate counts"),
        needs="rate",
    ),
    Option(
        "max_lateness",
        default=MAX_LATENESS_S,
        help="open-loop load: drop and count arrivals that could not be sent within this many seconds",
        type=checks.seconds,
        form=FormField(FormGroup.ARRIVALS, "Maximum lateness"),
        is_decided_by_plan=True,
        needs="rate",
    ),
    Option(
        "arrivals_seed",
        default=0,
        help="open-loop load: random seed for Poisson arrivals",
        type=checks.whole(0, 2**63 - 1),
        form=FormField(FormGroup.ARRIVALS, "Random seed"),
        is_decided_by_plan=True,
        needs="rate",
    ),
    # Counted work
    Option(
        "iterations",
        default=0,
        help="end the test after this many tasks of all users and workers together; 0 sets no limit",
        type=checks.iterations,
        form=FormField(FormGroup.COUNTED_WORK, "Tasks to run"),
        run=RunFlag("N", "End after N tasks of all users together; -t is then a cap."),
        is_decided_by_plan=True,
        is_ignored_by_try=True,
    ),
    # Store
    ForeignOption("kv_host", FormField(FormGroup.STORE, "Raft cluster address")),
    Option(
        "mix",
        default=DEFAULT_MIX,
        help="relative weights of the key-value operations; unlisted ones are never chosen",
        type=checks.mix,
        form=FormField(FormGroup.STORE, "Mix of operations"),
    ),
    Option(
        "keys",
        default=40,
        help="keys of the key-value store that all users share (half of them for appends)",
        type=checks.whole(1, 1_000_000),
        form=FormField(FormGroup.STORE, "Number of keys"),
    ),
    Option(
        "keys_per_client",
        default=0.0,
        help="keys per requested user, such as 0.5 or 2; overrides --keys unless 0",
        type=checks.ratio,
        form=FormField(FormGroup.STORE, "Keys per user"),
    ),
    Option(
        "reads",
        default="anywhere",
        help="where key-value reads are sent: to a random node, including followers, or to the leader; "
        "asynchronous replicas are read only if this option or a claim is given",
        choices=["anywhere", "leader"],
        action=ChoosesReads,
        form=FormField(FormGroup.STORE, "Where to read"),
    ),
    Option(
        "stale_reads",
        default=0,
        help="percentage of reads that may be stale: answered by a single node and not checked for linearizability",
        type=checks.whole(0, 100),
        form=FormField(FormGroup.STORE, "Stale reads (%)"),
    ),
    Option(
        "read_back",
        default=3,
        help="recently written keys that each client reads again after a leader change, to detect lost "
        "writes; 0 disables this",
        type=checks.whole(0, 1_000),
        form=FormField(FormGroup.STORE, "Keys read after a failover"),
    ),
    Option(
        "catch_up",
        default=0,
        help="seconds that the final reads wait for acknowledged writes to appear, in whatever order; "
        "0: up to 30, and only while the store may be behind",
        type=checks.catch_up,
        form=FormField(FormGroup.STORE, "Wait in the final reads"),
    ),
    Option(
        "patient",
        default=0,
        help="percentage of users that wait for the store's replies without a timeout, as many applications do",
        type=checks.whole(0, 100),
        form=FormField(FormGroup.STORE, "Users without a timeout (%)"),
    ),
    ForeignOption("isolation", FormField(FormGroup.STORE, "Isolation level")),
    ForeignOption("updates", FormField(FormGroup.STORE, "Update method")),
    ForeignOption("wait_replicas", FormField(FormGroup.STORE, "Replicas to wait for")),
    ForeignOption("sentinels", FormField(FormGroup.STORE, "Sentinels")),
    ForeignOption("quorum_queues", FormField(FormGroup.STORE, "Quorum queues")),
    ForeignOption("sync_reads", FormField(FormGroup.STORE, "Sync before reads")),
    Option(
        "keep_data",
        default=False,
        help="leave the run's data in a cluster that was already running",
        form=FormField(FormGroup.STORE, "Keep the data"),
    ),
    Option(
        "no_preflight",
        default=False,
        help="start the load without checking the cluster, such as one that only the workers can reach",
        form=FormField(FormGroup.STORE, "Skip the cluster check"),
    ),
    Option(
        "store_password",
        default="",
        help="password that replaces *** in the host; use SWARMPROOF_STORE_PASSWORD to keep it out of the process list",
        is_secret=True,
    ),
    # WebSocket
    ForeignOption("echo_host", FormField(FormGroup.WEBSOCKET, "Echo server address")),
    ForeignOption("rpc_host", FormField(FormGroup.WEBSOCKET, "RPC server address")),
    Option(
        "message",
        default="both",
        help="kind of WebSocket messages to echo",
        choices=["text", "binary", "both"],
        form=FormField(FormGroup.WEBSOCKET, "Message type"),
    ),
    Option(
        "dialect",
        default="call",
        help="RPC dialect: {id, method, params, method_type}, or strict JSON-RPC 2.0",
        choices=["call", "jsonrpc"],
        form=FormField(FormGroup.WEBSOCKET, "RPC dialect"),
    ),
    Option(
        "headers",
        default="",
        help="headers of the WebSocket handshake, as 'Name: value | Name: value'; "
        "a bar within a value is written \\\\|",
        type=checks.handshake_headers,
        form=FormField(FormGroup.WEBSOCKET, "Handshake headers"),
        yields_to_systems=True,
    ),
    Option(
        "subprotocols",
        default="",
        help="WebSocket subprotocols to offer, in order of preference, separated by commas",
        type=checks.subprotocols,
        form=FormField(FormGroup.WEBSOCKET, "Subprotocols"),
        yields_to_systems=True,
    ),
    Option(
        "keepalive",
        default="",
        help="interval between pings on each connection, such as 10s; round trips are recorded as 'websocket "
        "ping' (default: no pings)",
        type=checks.interval_text,
        form=FormField(FormGroup.WEBSOCKET, "Ping interval"),
        yields_to_systems=True,
    ),
    Option(
        "max_message_bytes",
        default=0,
        help="largest message accepted from the server, decompressed (0: 1 MiB; 16 MiB for JSON-RPC and similar "
        "users, 32 MiB for tool calls)",
        type=checks.whole(0, MAX_MESSAGE_LIMIT_BYTES),
        form=FormField(FormGroup.WEBSOCKET, "Largest message (bytes)"),
        yields_to_systems=True,
    ),
    Option(
        "compression",
        default=False,
        help="offer permessage-deflate; --engine then handles messages one at a time",
        form=FormField(FormGroup.WEBSOCKET, "Compression"),
        yields_to_systems=True,
    ),
    Option(
        "alone",
        default=False,
        help="assume that this process is the only client of a single-worker performance server, and fail if "
        "the server counts extra messages",
        form=FormField(FormGroup.WEBSOCKET, "Only client of the server"),
        yields_to_systems=True,
    ),
    Option(
        "token_file",
        default="",
        help=f"file with the token to send in hello (default: the variable {TOKEN_VARIABLE})",
        yields_to_systems=True,
    ),
    # Envelope protocol
    ForeignOption("envelope_host", FormField(FormGroup.ENVELOPE, "Envelope server address")),
    Option(
        "codec",
        default="binary",
        help="envelope codec on the wire",
        choices=["binary", "msgpack"],
        form=FormField(FormGroup.ENVELOPE, "Codec"),
    ),
    Option(
        "byte_order",
        default="",
        help="byte order of the envelope's header, big or little; by default that of the user class, or big",
        type=checks.byte_order,
        form=FormField(FormGroup.ENVELOPE, "Byte order of the header"),
        yields_to_systems=True,
    ),
    Option(
        "frame_byte_order",
        default="",
        help="byte order of the length before each envelope, big or little; by default that of the user class, or big",
        type=checks.byte_order,
        form=FormField(FormGroup.ENVELOPE, "Byte order of the length"),
        yields_to_systems=True,
    ),
    Option(
        "field_bytes",
        default="",
        help="widths of the envelope's fields that differ from frame_len=4, version=1, msg_type=1, request_id=8, "
        "timestamp=8, payload_len=4; the last two may be 0",
        type=checks.field_bytes,
        form=FormField(FormGroup.ENVELOPE, "Field widths"),
        yields_to_systems=True,
    ),
    Option(
        "exact_echo",
        default=False,
        help="an envelope's echo must also have the type and the timestamp of its request",
        form=FormField(FormGroup.ENVELOPE, "Exact echo"),
        yields_to_systems=True,
    ),
    # F00D protocol
    ForeignOption("f00d_host", FormField(FormGroup.F00D, "Device address")),
    Option(
        "ack",
        default="raw",
        help="F00D acknowledgement to expect: a bare ACK, a framed one that identifies its packet, or any reply; "
        "a reference device that the run starts sends that form",
        choices=["raw", "framed", "any"],
        form=FormField(FormGroup.F00D, "Acknowledgement"),
    ),
    Option(
        "f00d_connections",
        default="attempt",
        help="F00D connections: a new one per attempt, or one that stays open",
        choices=["attempt", "reuse"],
        form=FormField(FormGroup.F00D, "Connections"),
    ),
    Option(
        "attempts",
        default=2,
        help="F00D attempts for each packet before it counts as failed",
        type=checks.whole(1, 100),
        form=FormField(FormGroup.F00D, "Attempts per packet"),
    ),
    Option(
        "f00d_connect_timeout",
        default=1.0,
        help="F00D: connection timeout per attempt, in seconds",
        type=checks.seconds,
        form=FormField(FormGroup.F00D, "Connection timeout"),
    ),
    Option(
        "f00d_timeout",
        default=1.5,
        help="F00D: seconds to wait for the acknowledgement in each attempt",
        type=checks.seconds,
        form=FormField(FormGroup.F00D, "Acknowledgement timeout"),
    ),
    Option(
        "f00d_retry_delay",
        default=0.25,
        help="F00D: seconds before the first retry; doubles with each further retry",
        type=checks.pause,
        form=FormField(FormGroup.F00D, "Retry delay"),
    ),
    Option(
        "f00d_retry_jitter",
        default=0.1,
        help="F00D: maximum random delay added to each retry, in seconds",
        type=checks.pause,
        form=FormField(FormGroup.F00D, "Retry jitter"),
    ),
    Option(
        "f00d_metrics_port",
        default="",
        help="serve the F00D users' metrics as Prometheus text on 127.0.0.1 at this port, such as 9400 (0 picks "
        "one and logs it; worker i of a fleet adds i); without it they are not served",
        type=checks.optional_port,
        form=FormField(FormGroup.F00D, "Metrics port"),
    ),
    Option(
        "performance_report",
        default="",
        help="print F00D's round-trip report at the end, and write it as JSON to this file, such as "
        "test-reports/performance-report.json",
    ),
    # Load generator
    Option(
        "engine",
        default=False,
        help="drive all connections in one loop instead of running tasks: several times the throughput per core "
        "(HTTP, envelope, F00D, WebSocket echo and RPC, and codecs of your own)",
        form=FormField(FormGroup.GENERATOR, "Fast engine", rank=-2),
        is_load_key=True,
        is_decided_by_plan=True,
        is_ignored_by_try=True,
    ),
    Option(
        "receive_times",
        default="auto",
        help="source of reply timestamps: the kernel (Linux; slows each read) or this process; auto uses"
        " the kernel with --rate or a wait_time",
        choices=["auto", "kernel", "process"],
        form=FormField(FormGroup.GENERATOR, "Reply timestamps"),
    ),
)

OPTIONS: Final = {row.name: row for row in _ROWS if isinstance(row, Option)}
#: By option, in the order of their rows.
FORM_FIELDS: Final = {row.name: row.form for row in _ROWS if row.form}


def form_field(name: str) -> FormField:
    """Return the field of an option that a scenario, a system or a plugin declares."""
    return FORM_FIELDS.get(name) or FormField(FormGroup.OTHER, name.replace("_", " ").capitalize())
