"""How each command of the documents is executed, or why it is not. One that stands in neither table fails a test.

A scene is a folder that looks like the repository, with the files in it that its document asks the reader to save,
and a list of steps in order. What is typed differs from what is shown only where `typed` says so (a shorter time,
mostly), and in the ports: each scene has free ones in the place of `PORTS`.
"""

import re
from typing import NamedTuple

#: Port numbers of the documents; two sessions on one machine would collide on them.
PORTS = ("6379", "7000", "8079", "8080", "8082", "8084", "8086", "8088", "9000", "9001", "9002", "9003")
PORTS += ("9100", "9101", "9102", "9103", "9400", "9500", "9646", "50051")


class Step(NamedTuple):
    """`shown` as in the document ("" for what only prepares), `typed` instead of it; `says` is in its output.

    `stays`: it goes on in the background once it has said this. `quoted`: the document's output is exactly this one's
    ("..." stands for any lines). Other output of the document must have the same wording (output.py).
    """

    shown: str
    typed: str = ""
    says: tuple[str, ...] = ()
    code: int = 0
    stays: str = ""
    quoted: bool = False
    #: The document shows the result for other inputs than those of the scene.
    has_other_result: bool = False


class Scene(NamedTuple):
    """Steps in one folder, with the files of one document; `needs` are programs that a machine may lack."""

    document: str
    steps: tuple[Step, ...]
    needs: tuple[str, ...] = ()
    #: Other documents whose files the reader already has.
    builds_on: tuple[str, ...] = ()


ENVELOPE = Step("", "python -m swarmproof.servers.envelope --port 9000", stays="envelope listening on")
TICKER = Step("", "python -m tests.documents.ticker_server 9000", stays="ticker listening")
FILES = Step("", "python -u -m http.server 8080 --bind 127.0.0.1", stays="Serving HTTP")
SHOP = Step("", "python server.py", stays="Running on")
REDIS = Step("", "redis-server --port 6379 --save ''", stays="Ready to accept connections")
SEATS_NODE = (
    "mkdir n{0} && python examples/seats/node.py 900{0} n{0} 127.0.0.1:910{0} "
    "127.0.0.1:9101,127.0.0.1:9102,127.0.0.1:9103"
)
AT_SHOP = "--host http://127.0.0.1:8080"
LOCUST = "locust -f locustfiles/envelope.py --headless"
HOST = "--host tcp://127.0.0.1:9000"
FORMS = "swarmproof run notes.py --host http://127.0.0.1:8080 -u 3 -t 5s"
SITE_PASSWORD = "SITE_PASSWORD=k9Qw7ZpX2mVb4TnR"

SCENES = {
    "tutorial": Scene(
        "docs/start/tutorial.md",
        (
            Step(
                "swarmproof run shout.toml",
                says=("verdict INVALID", "payload mismatch", "is not the answer to"),
                code=1,
            ),
            Step("head -n 1 runs/latest/violations/*.jsonl", says=('"kind": "payload mismatch"',)),
            Step("", "sed -i 's/self.server.answer/answer/' shout_server.py"),
            Step("", r"sed -i 's/\( *\)allow_reuse_address.*/&\n\1request_queue_size = 128/' shout_server.py"),
            Step("swarmproof run shout.toml", "swarmproof run shout.toml -t 2s", ("verdict VALID",)),
            Step(
                'swarmproof run shout.toml -u 50 --fault "kill shout @3s restart 500ms"',
                'swarmproof run shout.toml -u 50 -t 7s --fault "kill shout @2s restart 200ms"',
                ("shout was killed by SIGKILL", "shout is back"),
            ),
        ),
    ),
    "applications": Scene(
        "docs/guides/applications.md",
        (
            Step("swarmproof run orders.toml", says=("acknowledged writes were lost",), code=1),
            Step("", r"sed -i 's/log.write.*/&\n    log.flush()/' app.py"),
            Step("swarmproof run orders.toml", says=("verdict VALID",)),
        ),
    ),
    "debugging": Scene(
        "docs/guides/debugging.md",
        (
            Step("swarmproof try shop.toml", says=("field quantity is required", "1 of 2 steps failed"), code=1),
            Step("", """sed -i 's/"item": 7/&, "quantity": 1/' shop.py"""),
            Step("swarmproof try shop.toml --task buy -v", says=("Content-Type", "2 steps passed")),
        ),
    ),
    "retry storm": Scene(
        "docs/guides/waiting.md",
        (
            Step("swarmproof run storm.toml", says=("verdict INVALID", "at stock:", "shop sent it about"), code=1),
            Step("", "sed -i 's/^ATTEMPTS = 4/ATTEMPTS = 1/' shop.py"),
            Step("swarmproof run storm.toml", says=("verdict VALID",)),
        ),
    ),
    "services": Scene(
        "docs/guides/services.md",
        (Step("swarmproof run plan.toml", says=("502 Server Error", "verdict VALID")),),
        needs=("nginx",),
    ),
    "deploys": Scene(
        "docs/guides/deploys.md",
        (
            Step("", "sed -i 's/{port};}/{port} max_fails=0;}/' nginx.conf"),
            Step("", "sed -i '/fault]]/,$d' plan.toml && cat deploy.toml >> plan.toml"),
            Step("swarmproof run plan.toml", says=("the new version of app failed",), code=1),
        ),
        needs=("nginx",),
        builds_on=("docs/guides/services.md",),
    ),
    "a cluster of one's own": Scene(
        "docs/guides/clusters.md",
        (Step("swarmproof run plan.toml", says=("was killed by SIGKILL", "verdict VALID")),),
        needs=("etcd",),
    ),
    "http": Scene(
        "docs/guides/http.md",
        (FILES, Step("swarmproof run visitor.py --host http://127.0.0.1:8080 -u 3 -t 5s", says=("404",), code=1)),
    ),
    "forms": Scene(
        "docs/guides/forms.md",
        (
            Step("", f"{SITE_PASSWORD} python -m tests.documents.forms_server 8080", stays="forms listening"),
            Step("", f"{SITE_PASSWORD} {FORMS}", ("verdict VALID", "all found exactly once")),
            Step("", f"SITE_PASSWORD=wrong {FORMS}", ("verdict UNKNOWN", "the form ended on /login/"), code=2),
            Step("", "touch drop"),
            Step(FORMS, f"{SITE_PASSWORD} {FORMS}", ("acknowledged writes were lost",), code=1),
        ),
    ),
    "script metrics": Scene(
        "docs/guides/script-metrics.md",
        (
            FILES,
            Step(
                "swarmproof run pages.py --host http://127.0.0.1:8080 -u 3 -t 5s --threshold 'max{page size} < 100'",
                says=("visit", "verdict THRESHOLD MISSED"),
                code=4,
            ),
        ),
    ),
    "json-rpc": Scene(
        "docs/guides/custom-protocols.md",
        (Step("swarmproof run seats.toml", says=("writes were lost",), code=1),),
    ),
    "failover": Scene(
        "docs/guides/clusters.md",
        (
            Step("swarmproof run guests.toml", says=("was killed by SIGKILL", "verdict VALID")),
            *(Step("", SEATS_NODE.format(number), stays="listening") for number in (1, 2, 3)),
            Step(
                "swarmproof run guests.py --host ws://n1:9000,n2:9000,n3:9000 -u 9 -t 30s",
                "swarmproof run guests.py --host ws://127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003 -u 9 -t 5s",
                ("all found exactly once",),
            ),
        ),
    ),
    "websocket messages": Scene(
        "docs/guides/custom-protocols.md",
        (
            TICKER,
            Step(
                "swarmproof run ticker.py --host ws://127.0.0.1:9000 -u 5 -t 10s",
                "swarmproof run ticker.py --host ws://127.0.0.1:9000 -u 5 -t 2s",
                ("websocket price", "websocket message", "verdict VALID"),
            ),
        ),
    ),
    "websocket-client": Scene(
        "docs/guides/custom-protocols.md",
        (
            TICKER,
            Step(
                "swarmproof run chat.py --host ws://127.0.0.1:9000 -u 5 -t 10s",
                "swarmproof run chat.py --host ws://127.0.0.1:9000 -u 5 -t 2s",
                ("websocket price", "verdict VALID"),
            ),
        ),
    ),
    "grpc": Scene(
        "docs/guides/grpc.md",
        (
            Step("", "python -m tests.documents.grpc_server 50051", stays="greeter listening"),
            Step("python -m grpc_tools.protoc -I. --python_out=. --grpc_python_out=. greeter.proto"),
            Step(
                "swarmproof run greeter.py --host grpc://127.0.0.1:50051 -u 5 -t 10s",
                says=("grpc /Greeter/Hello", "verdict VALID"),
            ),
        ),
    ),
    "load": Scene(
        "docs/guides/load.md",
        (
            SHOP,
            Step(f"swarmproof run day.py {AT_SHOP} --dry-run", quoted=True),
            Step(f"swarmproof run day.py {AT_SHOP}", says=("POST /orders       80 ", "POST /items       100 ")),
            Step(f"swarmproof run journey.py {AT_SHOP}", says=("POST /login        20 ", "0 of 60 requests")),
            Step("swarmproof run rush.toml --dry-run", quoted=True),
            Step(f"swarmproof run members.py {AT_SHOP} --workers 2", says=("cleaning up accounts", "0 of 33 requests")),
            Step(f"swarmproof run members.py {AT_SHOP}/v0", code=3, quoted=True),
        ),
    ),
    "porting": Scene(
        "docs/guides/porting.md",
        (
            SHOP,
            Step(f"swarmproof run dashboard.py {AT_SHOP} --threshold 'fail_ratio < 1%'", says=("0 of 80 requests",)),
        ),
        builds_on=("docs/guides/load.md",),
    ),
    "data": Scene(
        "docs/guides/data.md",
        (
            FILES,
            Step(
                "locust -f shop.py --headless -u 3 -t 10s --host http://127.0.0.1:8080",
                "locust -f shop.py --headless -u 3 -r 3 -t 4s --host http://127.0.0.1:8080",
                ("accounts.csv: 2 rows below the header", "accounts.csv is used up"),
            ),
        ),
    ),
    "a store of one's own": Scene(
        "docs/guides/stores.md",
        (
            REDIS,
            Step(
                "swarmproof run orders.py --host tcp://127.0.0.1:6379 -u 20 -t 30s",
                "swarmproof run orders.py --host tcp://127.0.0.1:6379 -u 5 -t 2s",
                ("kv append", "verdict VALID"),
            ),
            Step("", "swarmproof run basket.py --host tcp://127.0.0.1:6379 -u 5 -t 2s", ("kv append", "verdict VALID")),
            Step(
                "",
                'swarmproof run store --host redis://127.0.0.1:6379 -u 5 -t 2s --claims "no lost writes"',
                ("(claim: no lost writes)",),
            ),
        ),
        needs=("redis-server",),
    ),
    "existing clusters": Scene(
        "docs/guides/stores.md",
        (
            REDIS,
            Step(
                'swarmproof run store --host redis://127.0.0.1:6379 --rate 100 -t 10s --claims "no lost writes"',
                says=("cleanup: removed", "verdict VALID"),
            ),
        ),
        needs=("redis-server",),
    ),
    "quickstart": Scene(
        "docs/start/quickstart.md",
        (
            Step("export PATH=$PWD/.venv/bin:$PATH"),
            Step("swarmproof --help", says=("run", "check", "new")),
            Step("swarmproof run envelope -t 10s", "swarmproof run envelope -t 2s", ("verdict VALID",)),
            Step("swarmproof check runs/latest", says=("verdict VALID",)),
            Step("swarmproof report runs/latest", says=("envelope echo",)),
            Step("swarmproof plans", says=("raft-failover",)),
            Step("swarmproof up envelope:9000 raft", stays="Ctrl-C"),
            Step("swarmproof status", says=("envelope", "leader")),
            Step("swarmproof fault kill leader --restart 1s", says=("killed by SIGKILL",)),
            Step("swarmproof heal"),
            Step("swarmproof fault pause follower", says=("SIGSTOP",)),
            Step("swarmproof heal"),
            Step(f"{LOCUST} -u 20 -r 20 -t 10s {HOST}", f"{LOCUST} -u 20 -r 20 -t 1s {HOST}", ("envelope echo",)),
            Step("swarmproof integration-test --port 9000 --clients 20 --frames 50", quoted=True),
            Step("swarmproof down"),
        ),
    ),
    "reports": Scene(
        "docs/reference/reports.md",
        (
            Step("", "swarmproof run envelope -t 2s --out before"),
            Step("", "swarmproof run envelope -t 2s --seed 2 --out after"),
            Step(
                "swarmproof compare before/latest after/latest --html compare.html",
                says=("envelope echo", "10 s or more of load", "seed", "page    compare.html"),
            ),
            Step("swarmproof report before/2* after/2*", says=("at least 5 runs", "trend.html")),
        ),
    ),
    "recovery": Scene(
        "docs/reference/recovery.md",
        (Step("swarmproof run restart.toml", says=("was killed by SIGKILL", "verdict VALID")),),
    ),
    "claims": Scene(
        "docs/reference/stores.md",
        (Step("swarmproof check lost-write.jsonl", says=("an acknowledged write was lost",), code=1),),
    ),
    "history": Scene(
        "docs/reference/stores.md",
        (
            Step("", "swarmproof run raft-failover -t 2s -u 4", ("verdict THRESHOLD MISSED",), code=4),
            Step("swarmproof check runs/latest --claims sequential", says=("result for 'sequential'",), code=4),
            Step("", "swarmproof check runs/latest --claims sequential --details", ("sequential      valid",), code=4),
            Step("swarmproof export runs/latest -o history.jsonl", says=("operations in history.jsonl",)),
            Step("swarmproof check history.jsonl", says=("verdict THRESHOLD MISSED",), code=4),
            Step("", "python judge_again.py", ("valid 4", "valid linearizable", "invalid EDN of Jepsen")),
            Step("swarmproof check register.edn", says=("is not linearizable",), code=1),
        ),
    ),
    "transactions": Scene(
        "docs/guides/workloads.md",
        (
            Step("python -m swarmproof.servers.structures --port 9600", stays="listening"),
            Step(
                "swarmproof run store --host structures://127.0.0.1:9600 -o workload=list-append -t 10s",
                says=("verdict VALID", "serializable:", "acknowledged appends"),
            ),
            Step("swarmproof check duty.jsonl", says=("G2-item",), code=1),
            Step('swarmproof check duty.jsonl --claims "snapshot isolation"'),
        ),
    ),
    "faults": Scene(
        "docs/reference/faults.md",
        (
            Step(
                'swarmproof run raft-failover --fault "partition leader @10s for 4s" '
                '--fault "kill leader every 20s ± 2s restart 5s"',
                'swarmproof run raft-failover --fault "partition leader @10s for 4s" '
                '--fault "kill leader every 20s ± 2s restart 5s" --dry-run',
                ("partition leader, healed after 4 s",),
            ),
            Step("swarmproof run gauntlet --dry-run", says=("bit-flip",)),
            Step("swarmproof up --links raft", stays="Ctrl-C"),
            Step(
                "swarmproof fault link leader latency=50ms±10ms --for 10s",
                "swarmproof fault link leader latency=50ms±10ms --for 1s",
            ),
            Step("swarmproof run redis-power", "swarmproof run redis-power --dry-run", ("power all",)),
            Step("swarmproof run redis-power-safe", "swarmproof run redis-power-safe --dry-run", ("power all",)),
            Step("swarmproof faults", says=("partition-out", "toxics of `link`")),
            Step(
                "swarmproof proxy --listen 127.0.0.1:9100 --upstream 127.0.0.1:9000 --toxic latency=50ms±10ms",
                stays="127.0.0.1:",
            ),
        ),
    ),
    "servers": Scene(
        "docs/reference/servers.md",
        (
            Step("python -m swarmproof.servers.envelope --port 9000", stays="envelope listening on"),
            Step(
                "python -m swarmproof.servers.f00d --port 9500",
                "python -m swarmproof.servers.f00d --port 9500 --admin-port 9100",
                stays="f00d listening on",
            ),
            Step("python -m swarmproof.servers.websocket_echo --port 8080", stays="websocket_echo listening on"),
            Step("python -m swarmproof.servers.structures --port 9600", stays="structures listening on"),
            Step("curl -s localhost:9100/mode", quoted=True),
            Step("curl -s localhost:9100/mode -d 'TIMEOUT*2,SUCCESS'", says=('"TIMEOUT"',)),
            Step("""curl -s localhost:9100/mode -d '{"mode": "DELAY", "delay_s": 0.5}'""", says=('"delay_s":0.5',)),
            Step("curl -s localhost:9100/packets?device_id=DEVICE123", says=("[]",)),
            Step("curl -s -X DELETE localhost:9100/packets"),
            Step("curl -s localhost:9100/counts", says=('{"received":0,"disconnected":0,',)),
            Step("openssl rand -hex 32 > secret"),
            Step(
                "python -m swarmproof.servers.raft --id 1 --peers 1=127.0.0.1:9101,2=127.0.0.1:9102,3=127.0.0.1:9103 "
                "--clients 1=127.0.0.1:9001,2=127.0.0.1:9002,3=127.0.0.1:9003 "
                "--data-dir data/n1 --cluster-id demo --secret-file secret",
                stays="raft listening on",
            ),
        ),
        needs=("curl", "openssl"),
    ),
    "fleets": Scene(
        "docs/guides/fleets.md",
        (
            Step("swarmproof new workers", says=("docker build --platform",)),
            ENVELOPE,
            Step(
                f"locust -f locustfiles/envelope.py --master --expect-workers 1 --headless -u 2000 -r 100 -t 5m {HOST}",
                "locust -f locustfiles/envelope.py --master --expect-workers 1 --headless "
                f"-u 8 -r 8 -t 2s {HOST} --master-bind-port 7000",
                stays="Waiting for workers",
            ),
            Step(
                "locust -f locustfiles/envelope.py --worker --master-host 127.0.0.1",
                "locust -f locustfiles/envelope.py --worker --master-host 127.0.0.1 --master-port 7000",
            ),
        ),
    ),
    "metrics": Scene(
        "docs/reference/metrics.md",
        (
            ENVELOPE,
            Step(
                f"{LOCUST} -u 1000 -r 100 -t 60s --processes 4 --metrics-port 9646 {HOST}",
                f"{LOCUST} -u 8 -r 8 -t 60s --processes 2 --metrics-port 9646 "
                f"--master-bind-port 8080 --master-port 8080 {HOST}",
                stays="Sending spawn jobs",
            ),
            Step("curl http://127.0.0.1:9646/metrics", says=("swarmproof_workers",)),
        ),
        needs=("curl",),
    ),
    "zoo": Scene(
        "contributing/checkers.md",
        (
            Step("swarmproof zoo", says=("split-brain",)),
            Step("swarmproof zoo plan split-brain > split-brain.toml"),
            Step(
                "SWARMPROOF_ZOO=1 swarmproof run split-brain.toml",
                "SWARMPROOF_ZOO=1 swarmproof run split-brain.toml --dry-run",
                ("target  raft",),
            ),
        ),
    ),
    "reports of devices": Scene(
        "docs/reference/scenarios.md",
        (
            Step("", "python -m swarmproof.servers.f00d --port 9000", stays="f00d listening on"),
            Step(
                "",
                "locust -f locustfiles/f00d.py --headless -u 2 -r 2 -t 1s --host tcp://127.0.0.1:9000 "
                "--performance-report test-reports/performance-report.json",
                ("PERFORMANCE REPORT - Round-Trip Command Latency",),
            ),
            Step(
                "cp test-reports/performance-report.json test-reports/performance-$(date +%Y%m%d-%H%M%S).json",
            ),
            Step("swarmproof trend test-reports/*.json", says=("p95",)),
        ),
    ),
    "a protocol of one's own": Scene(
        "docs/guides/custom-protocols.md",
        (Step("swarmproof new protocol lines", says=("lines_codec.py",)),),
    ),
    "readme": Scene(
        "README.md",
        (
            Step('swarmproof new plan customers.py --command "python examples/orders/app.py {port} {data}"'),
            Step("swarmproof run plan.toml", says=("verdict INVALID",), code=1),
            Step("", r"sed 's/log.write.*/&\n    log.flush()/' examples/orders/app.py > fixed.py"),
            Step("", "sed -i 's,examples/orders/app.py,fixed.py,' plan.toml && swarmproof run plan.toml"),
        ),
    ),
}

#: Benchmarks take minutes: what is executed is their help, which must know the options that the page shows.
MEASURED = (
    "benchmarks.compare --repetitions 2 --seconds 2",
    "benchmarks.varied_traffic",
    "benchmarks.http_traffic",
    "benchmarks.http_traffic.paired --without-visits",
    "benchmarks.http_traffic.paired --rows visit,visit-floor,visit-k6,visit-stock --seconds 4",
    "benchmarks.http_traffic.punctual --near 1550",
    "benchmarks.http_traffic.punctual --visits --near 120 --seconds 15",
    "benchmarks.grpc_calls",
    "benchmarks.queue_rows",
    "benchmarks.rpc_calls --rounds 5",
    "benchmarks.streams",
    "benchmarks.http_traffic --many-users 10000 --seconds 10 --rounds 1",
    "benchmarks.failures --rounds 60",
    "benchmarks.hops",
    "benchmarks.judge",
    "benchmarks.long_history",
    "benchmarks.interfaces --worst 12",
    "benchmarks.short_run --rounds 3",
    "benchmarks.capacity 50 visitors visitors-login tasks-login --against ../swarmproof-0.7.0 --jobs 3",
    "tests.judge.agreement --histories 28000",
    "tests.judge.outages.simulator published 1000 --model",
    "tests.judge.outages.simulator published 100 --families",
    "benchmarks.raft_vs_etcd --rounds 2 --seconds 4 --kills 20",
    "benchmarks.accuracy --short --summary",
)
#: A plan for workflows, short: what takes ten seconds to tell cannot be told.
SHORT_PLAN = '[[target]]\nkind = "envelope"\n[load]\nlocustfile = "envelope"\nusers = 4\nrun_time = "2s"\n'
COMPARE = (
    "swarmproof compare base/plan.toml plan.toml --private-logs --fail-if 'p50{*} > +10%' --fail-if 'fail_ratio > +1%'"
)
TWO_HOSTS = "swarmproof compare locustfile.py --base http://127.0.0.1:8000 --host http://127.0.0.1:8001"
HOME_PAGE = (
    "from locust import HttpUser, constant, task\n"
    "class Visitor(HttpUser):\n    wait_time = constant(0.5)\n"
    '    @task\n    def home(self):\n        self.client.get("/")\n'
)
SCENES["workflows"] = Scene(
    "docs/guides/ci.md",
    (
        Step("", f"printf '%s' '{HOME_PAGE}' > locustfile.py"),
        Step("", "python -u -m http.server 8000 --bind 127.0.0.1", stays="Serving HTTP"),
        Step("", "python -u -m http.server 8001 --bind 127.0.0.1", stays="Serving HTTP"),
        Step(TWO_HOSTS, f"{TWO_HOSTS} -u 2 -t 2s", says=("at the same time",), code=2, has_other_result=True),
        Step("", f"printf '%s' '{SHORT_PLAN}' > plan.toml"),
        Step("git worktree add base ${{ github.event.pull_request.base.sha }}", "mkdir base && cp plan.toml base"),
        Step('git worktree add base "$CI_MERGE_REQUEST_DIFF_BASE_SHA"', "test -f base/plan.toml"),
        Step(f"{COMPARE} --markdown summary.md", says=("at the same time",), code=2),
        Step(f'{COMPARE} --markdown "$GITHUB_STEP_SUMMARY"', "cat summary.md", ("0 of 2 limits failed",)),
        Step("swarmproof run ./base/plan.toml --out before", says=("verdict VALID",)),
        Step("swarmproof run plan.toml --out after", says=("verdict VALID",)),
        Step("swarmproof compare before/latest after/latest --fail-if 'p50{*} > +25%'", code=2),
    ),
)
NEW_API = 'swarmproof new api http://127.0.0.1:8080/openapi.json --header "Authorization: Bearer $TOKEN"'
#: Races take long, and tests/commands/new/api runs the plans.
SCENES["apis"] = Scene(
    "docs/guides/apis.md",
    (
        Step("", "cp tests/commands/new/api/application.py app.py"),
        Step("", "python app.py 8080", stays="listening"),
        Step(NEW_API, f"TOKEN=k9Qw7ZpX2mVb4TnR; {NEW_API} --yes", ("the quarter is closed", "proved 3 of 4")),
        Step(
            'API_AUTHORIZATION="Bearer $TOKEN" swarmproof run plan.toml',
            'API_AUTHORIZATION="Bearer k9Qw7ZpX2mVb4TnR" swarmproof run plan.toml --dry-run',
        ),
        Step('swarmproof new api /openapi.json --command "python3 app.py {port} {data}" --directory api_test --yes'),
        Step("swarmproof run api_test/plan.toml", "swarmproof run api_test/plan.toml --dry-run"),
    ),
)
SCENES["locustfiles"] = Scene(
    "docs/guides/locustfiles.md",
    (
        Step("", "cp tests/documents/shop.py ."),
        Step('swarmproof new plan locustfile.py --command "python3 shop.py 8080"'),
        Step("swarmproof run plan.toml", says=("GET /item", "was killed by SIGKILL", "verdict VALID")),
        Step("", """python -c 'print("up", flush=True); import shop' 8080""", stays="up"),
        Step(
            "swarmproof run locustfile.py -u 20 -t 30s --host http://127.0.0.1:8080",
            says=("GET /cart", "verdict VALID"),
        ),
    ),
)
RUNNING_SYSTEM = "docs/guides/running-system.md"
STAGING = (
    Step("", "python -m tests.documents.staging 8080 9100", stays="staging listening"),
    Step("", "sed -i 's,staging.example,127.0.0.1:8080,; s,https://prometheus.example,http://127.0.0.1:9001,' *.toml"),
)
WITHOUT_PROMETHEUS = Step("", r"sed -i '/^.prometheus/,$d' staging.toml")
SCRAPING = (
    "{global: {scrape_interval: 1s}, "
    "scrape_configs: [{job_name: shop, honor_labels: true, static_configs: [{targets: ['127.0.0.1:9100']}]}]}"
)
FIRST_LOAD = "swarmproof run shoppers.py --host https://{} -o tls_ca=ca.pem -u 10 -t 10s --threshold 'fail_ratio < 2%'"
GAME_DAY = "swarmproof run staging.toml -t 40s --threshold 'recovery < 15s'"
BUILD = "swarmproof run staging.toml --label build=$BUILD --out history"
SCENES["a cause in staging"] = Scene(
    RUNNING_SYSTEM,
    (
        *STAGING,
        Step(
            "",
            f'echo "{SCRAPING}" > scraping.yml && exec prometheus --config.file=scraping.yml '
            "--storage.tsdb.path=series --web.listen-address=127.0.0.1:9001",
            stays="Server is ready",
        ),
        Step(FIRST_LOAD.format("staging.example"), FIRST_LOAD.format("127.0.0.1:8080"), ("503", "verdict VALID")),
        Step("", "touch busy"),
        Step("swarmproof run staging.toml --split-by X-Served-By", says=("X-Served-By b is slower",), code=4),
        Step("swarmproof run staging.toml --threshold 'mean{pool waiting} < 1'", says=("2 of 3 missed",), code=4),
    ),
    needs=("openssl", "prometheus"),
)
SCENES["a game day"] = Scene(
    RUNNING_SYSTEM,
    (
        *STAGING,
        WITHOUT_PROMETHEUS,
        Step("", "touch failover"),
        Step(GAME_DAY, says=("acknowledged writes were lost", "swarmproof mark"), code=1),
        Step("swarmproof mark failover --run runs/latest --at 8"),
        Step("swarmproof check runs/latest --threshold 'p95{/orders} after faults < 100ms'", code=1),
    ),
    needs=("openssl",),
)
SCENES["a game day with a mark"] = Scene(
    RUNNING_SYSTEM,
    (
        *STAGING,
        WITHOUT_PROMETHEUS,
        Step(
            "swarmproof mark failover",
            f"touch failover; {GAME_DAY} & until [ -e failed-over ]; do sleep 0.1; done; "
            "swarmproof mark failover && wait $!",
            ("acknowledged writes were lost", "did not recover"),
            code=1,
        ),
    ),
    needs=("openssl",),
)
SCENES["many builds"] = Scene(
    RUNNING_SYSTEM,
    (
        *STAGING,
        WITHOUT_PROMETHEUS,
        # A short run may miss a limit.
        *(
            Step(BUILD, f"BUILD={build}; echo $BUILD > build-number; {BUILD} -t 4s || [ $? = 4 ]")
            for build in range(1, 7)
        ),
        Step("swarmproof report history/2*", says=("drifted",)),
    ),
    needs=("openssl",),
)
SCENES["measurements"] = Scene(
    "docs/measurements.md",
    tuple(
        Step(f"python -m {command}", f"python -m {command} --help", tuple(re.findall(r"--[a-z]+", command)))
        for command in MEASURED
    ),
)

#: Commands that no scene executes, and who does, or why nobody does.
ELSEWHERE = {
    "pip install har2locust": "downloads",
    "har2locust visit.har > recorded.py": "needs software that the tests do not install",
    "python -m benchmarks.master --workers 1000 --floor": "three minutes; shorter: tests/benchmarks/test_budgets.py",
    "python -m tests.report.hops.truth": "minutes; tests/report/hops/truth/test_logs.py has its cases",
    "python -m benchmarks.paired --jobs 2": "half an hour; shorter: tests/benchmarks/test_budgets.py",
    "python -m benchmarks.paired --jobs 2 --pages computing --unchanged 8 --slower 4": "ten minutes; as above",
    "python -m benchmarks.recovery --runs 20": "a quarter of an hour on a quiet machine",
    "python -m benchmarks.main_job ../released": "needs another checkout; shorter: tests/benchmarks/test_budgets.py",
    "make demo": "half a minute: tests/end_to_end/test_demo.py::"
    "test_the_demo_kills_two_leaders_under_five_protocols_and_finds_nothing_untrue",
    "swarmproof capacity locustfile.py --host http://127.0.0.1:8080 --threshold 'p99 < 200ms'": "minutes; "
    "tests/supervisor/search/test_capacity.py::test_rejected_requests_are_no_capacity_and_an_existing_server_is_drained",
    "swarmproof capacity raft-failover --threshold 'p99 < 200ms' --fault \"kill follower\" --max-rate 500": "minutes; "
    "shorter: tests/supervisor/search/test_capacity.py::test_a_fault_is_active_during_every_step",
    "swarmproof explore postgres-async --fail-fast": "a minute; `make soak TRIAL=search` runs it",
    "swarmproof shrink runs/latest --write bug.toml": "minutes; on another server: "
    "tests/supervisor/search/test_shrink.py::test_only_the_kill_remains_and_the_short_plan_fails_again",
    "swarmproof run bug.toml --repeat 20": "minutes; shorter: "
    "tests/supervisor/search/test_explore.py::test_repeat_varies_the_seed_and_counts_each_verdict",
    "pip install 'kinto[postgresql]==26.5.0' djangorestframework==3.18.3 gunicorn": "downloads",
    "pip install prefect==3.9.8": "downloads",
    **dict.fromkeys(
        (
            "swarmproof new api /api/openapi.json --directory prefect_test --yes --command "
            '"env PREFECT_HOME={data} prefect server start --port {port} --no-services --no-ui --analytics-off"',
            """sed -i 's/"kill"/"power"/' prefect_test/plan.toml""",
            "swarmproof run prefect_test/plan.toml",
            *(f"swarmproof run examples/races/{name}.toml" for name in ("kinto", "drf", "gitea")),
        ),
        "needs software that the tests do not install",
    ),
    "swarmproof run examples/chat/plan.toml": "20 s: tests/examples/test_chat.py::"
    "test_the_restart_cuts_answers_and_the_limits_hold",
    "make release-check": "runs this test; tests/project/test_release.py runs it with other jobs",
    "make test-changed": "minutes; tests/project/test_covering.py tests its choice",
    "make quick": "a subset of this suite",
    "make test": "is what runs this test",
    "pip install ./swarmproof": "downloads; .ci/fresh-install does it",
    'pip install "git+$URL"': "downloads; .ci/fresh-install does it",
    "pip install './swarmproof[stores]'": "downloads; the lock installs them for the tests",
    'pip install "git+${SWARMPROOF_GIT_URL:?}"': "tests/documents/test_workflows.py",
    "ENGINE_DIR=/tmp/engine .ci/containers tests/systems/compose/test_shop.py -k lost-orders": "a CI job of its own",
    "WINDOWS_DIR=/tmp/windows .ci/windows -k ctrl_c": "a CI job of its own",
    "pip install . pytest pytest-timeout": "downloads; .ci/windows installs the same",
    "python -m pytest -c tests/platforms/standalone.ini tests/platforms": ".ci/windows runs it",
    "FIELD_DIR=/tmp/field .ci/field chroma nvim-ledger-loss": "a CI job of its own",
    "swarmproof run postgres-async": "a minute; shorter: tests/end_to_end/test_postgres.py::"
    "test_a_failover_loses_writes_unless_a_replica_has_to_have_them",
    "swarmproof up --disks raft": "not every machine can mount: tests/end_to_end/test_power.py::"
    "test_power_is_cut_by_hand_and_a_killed_supervisor_leaves_no_disk",
    "swarmproof fault power all --restart 1s": "the same test",
    "make setup": ".ci/run does it before any test",
    "make zoo": "hours; tests/commands/zoo/test_zoo_run.py::test_a_lie_of_the_store_is_caught runs a part",
    "swarmproof zoo healthy --runs 70 --etcd-runs 30": "an hour; what it counts is in "
    "tests/commands/zoo/test_counting.py::test_a_healthy_run_called_invalid_is_a_false_alarm_and_an_unknown_one_is_told",
    "swarmproof zoo run split-brain --seeds 5": "minutes; another exhibit is run by "
    "tests/commands/zoo/test_zoo_run.py::test_a_lie_on_the_wire_is_caught_and_its_healthy_twin_is_left_alone",
    "docker-compose up --build --scale worker=4": "needs a daemon; "
    "tests/systems/compose/test_own_compose_file.py::test_a_test_from_the_start_form_kills_the_leader_and_is_valid",
    'swarmproof run raft-failover -t 30s --fault "kill leader @10s restart 5s"': "the same, shorter: "
    "tests/supervisor/test_run.py::test_a_cluster_that_loses_its_leader_twice_is_judged_valid",
    "swarmproof run raft-failover --workers 2 --rate 100 -t 40s": "tests/supervisor/test_run.py::"
    "test_workers_share_the_load",
    "swarmproof run envelope --rate 500 -t 10s": "tests/supervisor/test_run.py::"
    "test_an_open_load_says_what_became_of_its_arrivals",
    "swarmproof integration-test --bad-clients 200": "tests/commands/acceptance_tests/test_bad_clients.py::"
    "test_two_hundred_hostile_clients_attack_and_no_good_one_fails",
    "pip install './swarmproof[controls]'": "downloads; the lock installs the extra for the tests",
    "swarmproof run pysyncobj-compaction": "tests/end_to_end/test_pysyncobj.py::"
    "test_killed_during_its_log_compaction_it_is_convicted_of_a_lost_write",
    "pip install .": "tests/plugins/test_page.py runs the commands of the page on plugins",
    'swarmproof run notebook.toml --fault "kill notebook @2s restart 500ms"': "tests/plugins/test_page.py",
    'swarmproof run notebook.toml --fault "file-limit notebook files=3 @2s for 1s"': "tests/plugins/test_page.py",
    "swarmproof explore notebook.toml --kind file-limit --max-runs 2": "tests/plugins/test_page.py",
    'swarmproof run notebook.toml -o workload=notes --fault "kill notebook @2s restart 500ms"': ""
    "tests/plugins/test_page.py",
    "pip install '.[grpc]' grpcio-tools": "downloads; the lock installs it for the tests",
    "scripts/locks.sh": "asks a registry; tests/project/test_locks.py checks what it writes",
    "kubectl --context staging label namespace shop swarmproof/faults=allowed": "needs a cluster; "
    "tests/systems/kubernetes/test_targets.py::test_without_the_label_no_kind_of_fault_changes_anything",
    "make lint": ".ci/run does it before the tests",
    "swarmproof run raft-failover --web": "in a browser, with a plan of its own: "
    "tests/web/test_page.py::test_when_the_test_has_ended_it_is_judged_and_the_report_can_be_opened",
    "SWARMPROOF_WEB_PASSWORD='a good one' locust -f locustfiles/envelope.py --web-login --web-base-path /load": "in a "
    "browser: tests/web/test_login.py::test_login_base_path_and_a_run_without_a_supervisor",
    "locust --headless -u 20": "tests/locustfiles/test_main_job.py",
    "locust": "tests/locustfiles/test_main_job.py",
    **dict.fromkeys(
        (
            "swarmproof run plan.toml --expect-workers 4 --master-bind-host 10.0.0.5",
            "swarmproof worker 10.0.0.5 --processes 4",
        ),
        "tests/load/fleet/joining/test_runs.py",
    ),
    "locust --master --headless -u 20 -t 30s --expect-workers 2": "tests/locustfiles/test_main_job.py",
    "locust --worker": "tests/locustfiles/test_main_job.py",
    "make test TESTS=tests/judge": "is this suite, a part of it",
    "cd lines && swarmproof run plan.toml": "tests/commands/new/test_written.py::test_the_tests_that_it_writes_pass",
}
