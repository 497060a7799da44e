"""What a master gives to `swarmproof worker`: with the key all that pods get, and otherwise only the locustfiles."""

import json
import logging
import os
from contextlib import chdir
from functools import cached_property
from pathlib import Path
from typing import Any
from uuid import uuid4

from locust import argument_parser
from locust.env import Environment

from swarmproof.core.details import wants_details
from swarmproof.load.fleet.joining.channel import usable_key
from swarmproof.load.fleet.joining.file_list import save_list, where_listed, whole_list, withheld_warning
from swarmproof.load.fleet.joining.files import Bundle, bundle_of_locustfiles, make_bundle, words_in
from swarmproof.load.fleet.joining.messages import (
    PIECE_BYTES,
    SUPPLIES_VARIABLE,
    BundleListing,
    Offer,
    OfferRequest,
    PieceRequest,
    Supplies,
    version_mismatch,
)
from swarmproof.load.fleet.joining.notices import NOTICES
from swarmproof.load.fleet.joining.scripts import locustfiles_of
from swarmproof.load.locust_adapter.environment.parts import options_of
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.startup.arguments import LocustfileInfo
from swarmproof.load.startup.used_files import FEED_FILES, UsedFiles, import_roots, is_built_in, user_modules
from swarmproof.records.plain_text import printable
from swarmproof.targets.runtime.errors import TargetError


class Offers:
    """Create it when the locustfiles have been imported. `used` has watched that, if their files may be sent."""

    def __init__(self, environment: Environment, start_folder: Path, used: UsedFiles | None) -> None:
        options = options_of(environment)
        self.master_id = uuid4().hex
        self._run_folder = own_option(options, "run_dir") if is_planned(options) else ""
        self._lists_all = wants_details() or own_option(options, "details")
        self._start_folder, self._has_key = start_folder, usable_key() is not None
        self._locustfiles = [Path(os.path.abspath(file)) for file in locustfiles_of(environment, start_folder)]
        self._opened = used.opened() if used and not all(map(is_built_in, self._locustfiles)) else []
        if not is_planned(options):  # no plan would keep the master's role and result files from applying to a worker
            settings = {str(start_folder / name) for name in argument_parser.DEFAULT_CONFIG_FILES}
            settings.add(os.path.abspath(options.config or ""))
            self._opened = [file for file in self._opened if file not in settings]
        of_plan = os.environ.pop(SUPPLIES_VARIABLE, None)
        self._supplies: Supplies = json.loads(of_plan) if of_plan else _supplies_without_plan(options)
        has_only_own_workers = not of_plan and (is_planned(options) or options.processes)
        if not (self._has_key and has_only_own_workers):
            _ = self._bundle  # workers must get the files as they were imported here

    def offer(self, request: OfferRequest) -> Offer:
        offer = Offer(master=self.master_id, refusal=version_mismatch("swarmproof", request["version"]), env={})
        if not offer["refusal"] and request["wants_files"]:
            if isinstance(bundle := self._bundle, TargetError):
                offer["refusal"] = f"the master cannot send its files: {bundle}"
            else:
                offer["files"] = BundleListing(
                    size_bytes=len(bundle.archive),
                    cwd=bundle.cwd,
                    locustfiles=list(bundle.locustfiles),
                    import_path=list(bundle.import_path),
                )
        if self._has_key and not offer["refusal"]:
            offer["env"] = self._supplies["env"]
        return offer

    def piece(self, request: PieceRequest) -> bytes:
        """Return nothing to a worker that began its download with an earlier master."""
        if request["master"] != self.master_id or isinstance(self._bundle, TargetError):
            return b""
        return self._bundle.archive[request["offset"] : request["offset"] + PIECE_BYTES]

    @cached_property
    def _bundle(self) -> Bundle | TargetError:
        """An error does not end the run, because workers may have their own copies."""
        try:
            with chdir(self._start_folder):
                return self._pack_project() if self._has_key else bundle_of_locustfiles(self._locustfiles)
        except (TargetError, OSError, ValueError) as error:
            if self._has_key:
                NOTICES.show(f"workers need their own copy of the script, with -f: {error}")
            return TargetError(str(error))

    def _pack_project(self) -> Bundle:
        supplies = self._supplies
        info = LocustfileInfo(modules=import_roots(user_modules()), opened=self._opened, feeds=list(FEED_FILES))
        bundle = make_bundle(self._locustfiles, info, Path(supplies["folder"]), supplies["extra"], supplies["words"])
        if self._run_folder:
            save_list(bundle, Path(self._run_folder))
        if bundle.sizes:
            where = where_listed(bundle, is_saved=bool(self._run_folder))
            NOTICES.write(printable(f"workers with the key get {bundle.describe()}{where}"))
        for line in whole_list(bundle) if self._lists_all else ():
            NOTICES.write(line)
        if bundle.withheld:
            NOTICES.write(printable(withheld_warning(bundle, Path(supplies["folder"]))), logging.WARNING)
        if missing := bundle.unsent_variables(supplies["env"]):
            NOTICES.show(
                f"the locustfile reads {', '.join(missing)}, which the workers do not get from this shell; "
                "set what they need in theirs, or in `env` of [load]"
            )
        return bundle


def _supplies_without_plan(options: Any) -> Supplies:
    """Locust passes the script's options on to workers, and their values may name files."""
    of_locust = argument_parser.default_args_dict()
    words = words_in(value for name, value in vars(options).items() if name not in of_locust)
    return Supplies(folder="", extra=[], words=words, env={})
