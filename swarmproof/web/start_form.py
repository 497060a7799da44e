"""Decides on each POST to `/swarm`: its fields take effect, or it is refused and nothing changes.

Locust stores every field and reports success, whether or not anything reads the field again.

field                                           during a test
user_count, spawn_rate, profile                 takes effect
an option of the locustfile                     takes effect, as in Locust
host, run_time, the classes, our own options    refused if it differs
any, under a load shape                         refused
"""

import math
import time
from dataclasses import replace
from typing import Final

import gevent
from flask import Response, g, has_request_context, jsonify, request
from locust.env import Environment
from locust.util.timespan import parse_timespan
from werkzeug.datastructures import ImmutableMultiDict

from swarmproof.load.locust_adapter.environment.parts import app_of, available_classes, options_of, web_ui_of
from swarmproof.load.locust_adapter.run_time import keep_web_timer
from swarmproof.load.locust_adapter.runners import master_of
from swarmproof.load.options import thresholds
from swarmproof.load.options.own import is_own_name, own_name, own_option
from swarmproof.load.options.plan_context import IS_HOST_FIXED
from swarmproof.load.options.profiles import load_options
from swarmproof.load.startup.selector_check import why_selector_is_unmatched
from swarmproof.load.startup.target_options import why_options_misfit
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import LoadOptions, declared_class, resolve
from swarmproof.web.form_fields import declared_profile, is_host_unused, label_of, why_invalid
from swarmproof.web.form_values import StartForm, means
from swarmproof.web.live_run import LiveRun

#: How long a request waits for the previous test's verdict. Clients and proxies often give up after 30 s.
_WAIT_S: Final = 25.0
_POLL_S: Final = 0.1
_EDITABLE: Final = ("user_count", "spawn_rate", "profile")


class SwarmGate:
    """The hooks before and after Locust's handler of `/swarm`."""

    def __init__(self, environment: Environment, live: LiveRun, values: StartForm) -> None:
        self._environment, self._live, self._values = environment, live, values

    def install(self) -> None:
        web_ui = web_ui_of(self._environment)
        app_of(web_ui).before_request(self._before)
        app_of(web_ui).after_request(self._after)
        keep_web_timer(web_ui, lambda: has_request_context() and g.get("is_edit", False))

    def _before(self) -> Response | None:
        if request.endpoint != "locust.swarm":
            return None
        self._fill_unused_fields()
        sentence = self._invalid_field() or self._invalid_option() or self._wait_for_turn()
        g.is_edit = self._live.is_loading
        if sentence := sentence or (self._refuse_edit() if g.is_edit else self._refuse_start()):
            return jsonify({"success": False, "message": sentence, "host": self._environment.host})
        if g.is_edit:
            self._drop_fixed_fields()
        return None

    def _after(self, response: Response) -> Response:
        """The second request of a double click has not passed `_before`, and changes nothing."""
        is_accepted = request.endpoint == "locust.swarm" and (response.get_json(silent=True) or {}).get("success")
        if is_accepted and not (
            g.get("is_edit", True) or request.form.get("run_time") or self._environment.shape_class
        ):
            options_of(self._environment).run_time = None  # Locust keeps the last one, but sets no timer
        return response

    def _fill_unused_fields(self) -> None:
        """Locust needs the users and the spawn rate even if every class has a `Load`."""
        if (profile := declared_profile(self._environment)) and not profile.common:
            missing = [(name, "1") for name in ("user_count", "spawn_rate") if name not in request.form]
            request.form = ImmutableMultiDict([*request.form.items(multi=True), *missing])

    def _invalid_field(self) -> str:
        """Locust would notice these only after it has stored the other fields and interrupted the spawning."""
        form, environment = request.form, self._environment
        if run_time := form.get("run_time"):
            try:
                parse_timespan(run_time)
            except ValueError:
                return "run_time must be a duration such as 20s, 3m or 1h20m"
        has_shape = environment.shape_class or form.get("shape_class", "Default") != "Default"
        if not has_shape and not (
            form.get("user_count", -1, type=int) >= 0 and 0 < form.get("spawn_rate", 0.0, type=float) < math.inf
        ):
            return "user_count must be a whole number from 0, and spawn_rate a number above 0"
        return thresholds.problem(form.get(own_name(environment.parsed_options, "threshold"), ""))

    def _invalid_option(self) -> str:
        options, shown = self._environment.parsed_options, web_ui_of(self._environment).template_args["extra_options"]
        for name, text in request.form.items():
            if name not in shown:
                continue
            if self._values.has_lost_secret(name, text):
                return f"{label_of(options, name)}: to change this field, type the secret again in place of ***"
            if why := why_invalid(options, name, text):
                return f"{label_of(options, name)}: {why}"
        return ""

    def _wait_for_turn(self) -> str:
        """Wait here, since the fields would otherwise change the options by which the previous test is judged."""
        live, deadline = self._live, time.monotonic() + _WAIT_S
        while live.is_starting or live.is_judging or live.is_exporting:
            if time.monotonic() > deadline:
                doing = "starting" if live.is_starting else "being checked" if live.is_judging else "being exported"
                return f"the previous test is still {doing}; try again"
            gevent.sleep(_POLL_S)
        return ""

    def _refuse_start(self) -> str:
        environment = self._environment
        if self._live.has_workers and not master_of(environment).worker_count:
            return "no worker is connected; start one first"
        # With a host that is unused or unchecked, the verdict would be about other servers.
        is_changed = request.form.get("host", "") not in ("", environment.host)
        if is_changed and is_host_unused(environment):
            return (
                "Host is not used here: the servers under test are chosen when the command starts. Leave it as it was."
            )
        if is_changed and IS_HOST_FIXED.get(environment):
            return "Host cannot be changed here: it is checked against the target when the command starts. Use --host."
        misfit = "" if is_changed else why_options_misfit(environment, request.form)
        return self._leaves_target() or misfit or self._invalid_load()

    def _unmatched_selector(self, profile: LoadProfile, load: LoadOptions) -> str:
        options = self._environment.parsed_options
        given = request.form.get(own_name(options, "threshold"), own_option(options, "threshold") or "")
        chosen = request.form.getlist("user_classes")
        return why_selector_is_unmatched(self._environment, given, chosen, (profile, load))

    def _leaves_target(self) -> str:
        """An option such as `--kv-host` must not lead away from a target, whose faults would then hit no load."""
        options = self._environment.parsed_options
        names = {getattr(user, "host_option", "") for user in self._environment.user_classes}
        for name in sorted(names & request.form.keys()):
            old, new = (
                str(text).strip().partition(",")[0] for text in (getattr(options, name, ""), request.form[name])
            )
            if old != new and {old, new} & {row.get("address") for row in self._live.status().nodes} == {old}:
                flag = f"--{name.replace('_', '-')}"
                return f"{label_of(options, name)}: faults act on this target; to load another, restart with {flag}"
        return ""

    def _invalid_load(self) -> str:
        """Resolve the load as it will be once Locust has stored the fields, and check the thresholds against it."""
        environment, form, last = self._environment, request.form, load_options(self._environment)

        def field(name: str, default: object) -> str:
            name = own_name(environment.parsed_options, name)
            is_checked = name in form and name in web_ui_of(environment).template_args["extra_options"]
            return form[name].strip() if is_checked else str(default)

        classes, shape = environment.user_classes, last.shape
        if web_ui_of(environment).userclass_picker_is_active:
            available, chosen = available_classes(environment), form.getlist("user_classes")
            classes = [user_class for name, user_class in available.items() if name in chosen or not chosen]
            shape = "" if form.get("shape_class") == "Default" else form.get("shape_class", shape)
        options = replace(
            last,
            rate=field("rate", last.rate),
            rate_counts=field("rate_counts", last.rate_counts),
            iterations=int(field("iterations", last.iterations) or 0),
            depth=int(field("depth", last.depth) or 1),
            engine=field("engine", last.engine).lower() == "true",
            run_time_s=parse_timespan(form["run_time"]) if form.get("run_time") else None,
            shape=shape,
        )
        try:
            profile = resolve(list(map(declared_class, classes)), options)
        except LoadError as error:
            return str(error)
        return self._unmatched_selector(profile, options)

    def _refuse_edit(self) -> str:
        if self._environment.shape_class:
            return "a test with a load shape cannot be changed; stop it first"
        for name in request.form:
            if self._is_fixed(name) and not self._is_unchanged(name):
                return f"{name} cannot be changed during a test; stop the test first"
        return ""

    def _is_fixed(self, name: str) -> bool:
        if name in ("host", "run_time", "user_classes", "shape_class"):
            return True
        return name not in _EDITABLE and is_own_name(self._environment.parsed_options, name)

    def _is_unchanged(self, name: str) -> bool:
        environment, text = self._environment, request.form[name]
        if name == "host":
            return text in ("", environment.host or web_ui_of(environment).template_args.get("host"))
        if name == "run_time":
            return not text or parse_timespan(text) == options_of(environment).run_time
        if name == "shape_class":
            return text == "Default"
        if name == "user_classes":  # Locust's Edit dialog has no picker, and always sends all classes
            chosen = set(request.form.getlist(name))
            return chosen in (set(environment.user_classes_by_name), set(available_classes(environment)))
        shown = web_ui_of(environment).template_args["extra_options"].get(name, {}).get("default_value")
        initial = self._values.posted.get(name, shown)  # some options are rewritten when a test begins
        return means(text, initial) or means(text, getattr(environment.parsed_options, name, None))

    def _drop_fixed_fields(self) -> None:
        """Locust would restart the run time, and replace the list of classes."""
        fields = [(name, text) for name, text in request.form.items(multi=True) if not self._is_fixed(name)]
        if web_ui_of(self._environment).userclass_picker_is_active:
            fields += [("user_classes", name) for name in self._environment.user_classes_by_name]
        request.form = ImmutableMultiDict(fields)
