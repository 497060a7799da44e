"""The list of all patches of foreign code. Each is made in the adapter, and a function has one wrapper."""

import ast
import json
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest

from swarmproof.load.locust_adapter import patches
from swarmproof.load.locust_adapter.connections.trust_stores import SHARED_BUNDLES
from swarmproof.load.locust_adapter.runtime.optimizations import are_switched_off
from tests.load.locust_adapter import patch_sites
from tests.load.locust_adapter.source_files import MODULES

WRAPPED = {
    "asyncio.base_events.BaseEventLoop": "create_task default_exception_handler",
    "concurrent.futures._base.Future": "exception set_exception",
    "concurrent.futures.thread.ThreadPoolExecutor": "submit",
    "multiprocessing.pool.ApplyResult": "_set",
    "multiprocessing.pool.IMapIterator": "_set",
    "multiprocessing.pool.IMapUnorderedIterator": "_set",
    "multiprocessing.pool.MapResult": "_set",
    "configargparse.DefaultConfigFileParser": "parse",
    "configargparse": "already_on_command_line",
    "gevent._socket3.socket": "__init__ connect connect_ex send sendmsg",
    "gevent.hub.Hub": "handle_error print_exception",
    "gevent.ssl.SSLSocket": "read send write",
    "gevent.subprocess.Popen": "__init__",
    "geventhttpclient.client.HTTPClient": "request",
    "geventhttpclient.connectionpool.ConnectionPool": "_is_socket_alive get_socket release_socket",
    "geventhttpclient.response.HTTPSocketPoolResponse": "read readline",
    "geventhttpclient.useragent.UserAgent": "_conversation_str",
    "http.client.HTTPConnection": "endheaders getresponse putrequest send",
    "http.client.HTTPResponse": "read read1 readinto readline",
    "locust.argument_parser": "download_locustfile_from_master setup_parser_arguments",
    "locust.clients.HttpSession": "rebuild_auth request",
    "locust.clients.ResponseContextManager": "__exit__ __init__ failure",
    "locust.contrib.fasthttp.FastRequest": "redirect",
    "locust.contrib.fasthttp.FastHttpSession": "request",
    "locust.contrib.fasthttp.FastResponse": "_content",
    "locust.contrib.fasthttp.LocustUserAgent": "_handle_error",
    "locust.contrib.fasthttp.ResponseContextManager": "__exit__ failure",
    "locust.env.Environment": "create_master_runner",
    "locust.event.EventHook": "fire measure",
    "locust.html": "render_template_from",
    "locust.rpc.protocol.Message": "serialize",
    "locust.rpc.zmqrpc.BaseSocket": "__init__",
    "locust.rpc.zmqrpc.Server": "__init__",
    "locust.runners.MasterRunner": "handle_message",
    "locust.runners.Runner": "log_exception monitor_cpu_and_memory spawn_users",
    "locust.runners.WorkerRunner": "__init__ connect_to_master handle_message",
    "locust.stats.StatsCSV": "_exceptions_data_rows _failures_data_rows _requests_data_rows",
    "locust.stats.StatsCSVFileWriter": "_stats_history_data_rows close_files stats_writer",
    "locust.stats.StatsError": "parse_error to_name",
    "locust.user.sequential_taskset.SequentialTaskSet": "get_next_task",
    "locust.user.task.DefaultTaskSet": "execute_task",
    "locust.user.task.TaskSet": "_sleep execute_next_task execute_task wait",
    "locust.user.users.PytestUser": "run",
    "locust.user.users.User": "run start stop",
    "logging.Handler": "format",
    "logging.Logger": "makeRecord",
    "os": "_exit",
    "requests.sessions.Session": "send",
    "ssl.SSLObject": "read write",
    "sys": "unraisablehook",
    "threading": "excepthook",
    "urllib3.connectionpool.HTTPConnectionPool": "urlopen",
    "urllib3.connectionpool.HTTPSConnectionPool": "_new_conn",
    "urllib3.response.HTTPResponse": "_error_catcher",
    "urllib3.util.retry.Retry": "increment",
}
#: Another name of `os._exit`, and two methods that are added.
OPTIONAL = {
    "gevent.os._exit",
    "locust.contrib.fasthttp.FastResponse.iter_events",
    "requests.models.Response.iter_events",
}
#: Wrapped only in fleets and pods, by `swarmproof try`, or when we start Locust.
SOMETIMES = {
    "locust.rpc.zmqrpc.BaseSocket": "send_to_client",
    "locust.runners.MasterRunner": "rebalancing_enabled",
    "locust.runners.WorkerRunner": "start_worker",
    "os": "access lstat stat",
    "os._Environ": "__getitem__",
    "pdb": "set_trace",
    **dict.fromkeys(("time", "gevent", "gevent.hub", "gevent.time"), "sleep"),
    "socket": "getaddrinfo",
    "gevent.socket": "getaddrinfo",
    "gevent._socketcommon": "getaddrinfo",
    "locust.user.task.TaskSet": "__init__",
    "locust.main": "load_locustfile setup_logging",
    "locust.argument_parser.LocustArgumentParser": "__init__ error parse_known_args",
    "locust.argument_parser.LocustConfigParser": "parse",
}
#: These only save time, and the switch leaves them out.
OPTIMIZATIONS = {
    "locust.argument_parser": "ui_extra_args_dict",
    "locust.html": "JinjaEnvironment",
    "requests.sessions.Session": "request",
}
#: The same. The second takes the place of the first where that cannot be used.
WITH_OPENSSL = {"gevent.ssl.SSLContext": "__init__ load_verify_locations set_default_verify_paths"}
WITHOUT_OPENSSL = {"geventhttpclient.connectionpool": "init_ssl_context"}
#: Not seen in the run below: they need another library, or are restored during the start.
UNSEEN = {
    "gevent": "fork",
    "gevent.hub.signal": "__init__",
    "httpx.Client": "send",
    "httpx.HTTPTransport": "handle_request",
    "httpx.Response": "iter_raw",
    "importlib.metadata": "entry_points",
    "locust.argument_parser": "get_parser",
    "ntpath": "exists isdir isfile lexists",
}
#: What is replaced on single objects or added to classes, by the name of the variable in the adapter. "[]" is an item.
REPLACED = {
    "FastResponse": "iter_events",
    "PreparedRequest": "_cookies",
    "Response": "cookies iter_events raw",
    "ResponseContextManager": "_is_stream_consumed ok",
    "app": "wsgi_app",
    "hook": "fire",
    "locust_module": "gevent",
    "placeholder": "__class__",
    "resolver": "getaddrinfo",
    "response": "__class__",
    "runner": "_users_dispatcher quit shape_worker spawn_users start start_shape stop stop_users",
    "runners": "CPU_WARNING_THRESHOLD",
    "script_class": "__init__ on_start on_stop",
    "socket": "_wait recv recv_into",
    "stats": "log_error log_request reset_all",
    "task_set": "_sleep execute_next_task execute_task get_next_task on_start on_stop",
    "test_start": "fire",
    "user": "_taskset_instance on_stop run",
    "view_functions": "[]",
    "web_ui": "_cancel_run_time_timer start update_template_args",
    "worker": "handle_message start_worker",
}
#: The same on the path of a request, where the adapter assigns directly to save a call.
ASSIGNED = {
    "body": "__class__",
    "connection": "request response_class",
    "greenlet": "switch switch_out",
    "pool": "urlopen",
    "raw": "readinto",
}
#: Assignments that only look like patches: they set data, or the object is ours.
NAMESAKES = {
    *("call.request", "caught.__class__", "impacts[-1].stop", "injection.wait", "last.request", "ledger.read"),
    *("log.unhandled_greenlet_exception", "one.delete", "one.read", "outcome.request", "records.run"),
    "injection.run",
    *("registration.run", "base.__init_subclass__", "cls.__init__", "module.__getattr__", "process.on_start"),
}
SCRIPT = """
import __main__, colorsys, contextlib, functools, locust, posix, swarmproof, traceback
from swarmproof import Ledger, Resource, invariant
from swarmproof.load.locust_adapter import default_options, html_report, parsers, startup, task_walk
from swarmproof.load.locust_adapter.channel import master_messages, spawn_jobs
from swarmproof.load.locust_adapter.connections import name_lookups
from swarmproof.load.locust_adapter.fast_requests import switch
from swarmproof.load.locust_adapter.membership import dispatch
from swarmproof.load.locust_adapter.runtime import debugger, path_watch, variable_watch, sleeps

orders = Ledger("orders", read=lambda client: [])
Resource("/notes/{id}", create="POST /notes", fields=["text"])

@invariant
def holds(client):
    pass

class Customer(locust.User):
    @locust.task
    def order(self):
        with swarmproof.group("order"), orders.write():
            pass
        default_options.reuse_form_options(bool)
        html_report.compile_report_once()
        path_watch.watch_paths(lambda _: False, print)
        variable_watch.watch_variables(lambda _: False, print)
        parsers.intercept_parsing(print, print, print)
        task_walk.walk_task_sets()
        spawn_jobs.extend_spawn_jobs(print)
        switch.turn_on(print)
        dispatch.Dispatch(self.environment.runner, print)
        dispatch.around_spawn_jobs(None, print)
        debugger.debug_on(None, print)
        sleeps.intercept_sleeps(lambda seconds, _: contextlib.nullcontext(seconds))
        startup.load_without_working_directory()
        startup.wrap_logging_setup(print)
        name_lookups.intercept_lookups(print)
        master_messages.master_messages(self.environment)
        self.environment.runner.send_message = switch.turn_on  # a mistake that must be found
        for name in ("rgb_to_hls", "rgb_to_hsv", "rgb_to_hsv"):  # and two more
            setattr(colorsys, name, functools.wraps(getattr(colorsys, name))(lambda: None))
        try:
            __main__.report()
        finally:
            traceback.print_exc()
            posix._exit(1)
"""


def labels(*tables):
    return {f"{owner}.{name}" for table in tables for owner, names in table.items() for name in names.split()}


def attribute_names(*tables):
    return {label.rpartition(".")[2] for label in labels(*tables)}


@pytest.mark.further
def test_each_foreign_function_is_wrapped_once_by_the_adapter(tmp_path):
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    program = Path(__file__).with_name("patched_functions.py")
    options = ["--headless", "-t", "60s", "--rate", "50", "--csv", "out", "--html", "out.html"]
    subprocess.run([sys.executable, "-P", program, *options], cwd=tmp_path, check=True, timeout=120)
    changes = json.loads((tmp_path / "changes.json").read_text())
    assert changes.pop("colorsys.rgb_to_hls") == {"is_once": True, "is_in_adapter": False}
    assert not changes.pop("colorsys.rgb_to_hsv")["is_once"]
    assert not {name: change for name, change in changes.items() if not all(change.values())}
    tls = WITHOUT_OPENSSL if SHARED_BUNDLES.find_obstacle() else WITH_OPENSSL
    assert changes.keys() - OPTIONAL == labels(
        WRAPPED, SOMETIMES, *([] if are_switched_off() else [OPTIMIZATIONS, tls])
    )
    on_objects = set(json.loads((tmp_path / "objects.json").read_text()))
    assert on_objects - attribute_names(REPLACED, ASSIGNED) == {"send_message", "_run"}  # gevent.spawn sets `_run`


@pytest.mark.further
def test_the_source_has_the_listed_patches_and_no_others():
    wrapped, replaced, assigned, outside = set(), set(), set(), {}
    for path in MODULES:
        tree = ast.parse(path.read_text("utf-8"))
        found = patch_sites.assigned(tree) - NAMESAKES
        if "locust_adapter" in path.parts:
            wrapped |= patch_sites.wrapped_names(tree)
            replaced |= patch_sites.declared(tree)
            assigned |= found
        elif found:
            outside[str(path)] = found
    assert not outside
    assert (replaced, assigned) == (labels(REPLACED), labels(ASSIGNED))
    assert not wrapped - attribute_names(WRAPPED, SOMETIMES, UNSEEN, OPTIMIZATIONS, WITH_OPENSSL, WITHOUT_OPENSSL)


@pytest.mark.parametrize(
    "source",
    [
        "self._runner.handle_message = mine",
        "count, user.on_stop = 1, mine",
        "response.__class__ = Mine",
        "vars(getcurrent()).update(switch_out=mine)",
        "hook.__dict__['fire'] = mine",
        "for name in ('start', 'stop'): setattr(runner, name, mine)",
        "import kazoo.client\nkazoo.client.KazooClient.retry = mine",
    ],
)
def test_a_patch_that_bypasses_the_list_is_found(source):
    assert patch_sites.assigned(ast.parse(source))


def test_an_attribute_that_was_renamed_is_not_replaced_silently():
    with pytest.raises(AttributeError):
        patches.replace(ModuleType("library"), "size", len)


def test_a_second_module_cannot_wrap_a_function():
    library = ModuleType("library")
    library.size = len
    patches.wrap(library, "size", lambda size: lambda items: size(items) + 1)
    with pytest.raises(RuntimeError):
        patches.around(library, "size")(json.dumps)
    assert library.size("ab") == 3
    patches.unwrap(library, "size")
    assert library.size is len
