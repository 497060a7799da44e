"""The healthy and the failing case of each feature. .ci/run must run them, which `jobs.check_cases` ensures."""

#: .ci/run must also run every case in this folder.
DISHONEST_SERVERS = "tests/users/dishonest/"
#: These faults need containers, pods or a further store.
ONLY_IN_THE_RELEASE_CHECK = {"cpu-limit", "evict", "kill-compacting"}


def both(test: str) -> tuple[str, str]:
    """Return the row of a test that has a healthy and a failing part."""
    return test, test


#: Features -> their healthy and their failing case in tests/. A name without brackets means all cases of that test.
FEATURES = {
    "limits on Prometheus queries": both(
        "supervisor/prometheus/test_real_server.py::test_one_bad_instance_misses_a_limit_over_tls"
    ),
    "the default limit on failures": both(
        "load/script/unfinished/test_default_limit.py::test_failures_fail_the_run_unless_a_limit_covers_them[alone]"
    ),
    "swarmproof try": (
        "supervisor/rehearsal/test_try.py::test_each_task_runs_once_in_order",
        "supervisor/rehearsal/test_try.py::test_each_mistake_is_shown_with_its_cause",
    ),
    "the loads of a plan's classes": (
        "judge/checks/load/account/test_class_loads.py::test_finite_loads_need_no_options",
        "judge/checks/load/account/test_class_loads.py::test_a_cap_and_a_limit_of_users_do_not_pass",
    ),
    "limits on classes, tasks and each name": (
        "judge/limits/selectors/test_runs.py::test_a_limit_on_a_class_is_met_beside_a_slower_class",
        "judge/limits/selectors/test_runs.py::test_counts_and_percentiles_are_those_of_the_log[workers]",
    ),
    "limits on a stage, and combined selectors": (
        "judge/limits/selectors/test_stage_runs.py::test_a_stage_has_the_figures_of_the_log[healthy]",
        "judge/limits/selectors/test_stage_runs.py::test_a_stage_has_the_figures_of_the_log[slow]",
    ),
    "where requests wait": (
        "report/hops/test_guide.py::test_without_retries_it_recovers_and_has_no_waiting_line",
        "report/hops/test_guide.py::test_a_retry_storm_waits_at_the_service_that_gets_the_retries",
    ),
    "the slowest requests, and times by header": (
        "report/causes/test_split_runs.py::test_no_value_of_a_healthy_server_is_named[X-Served-By-values0]",
        "report/causes/test_split_runs.py::test_the_slow_and_the_failing_instance_are_named[options0]",
    ),
    "the line overload": (
        "report/overload/test_runs.py::test_a_fixed_delay_is_no_overload",
        "report/overload/test_runs.py::test_one_worker_is_called_overloaded[run]",
    ),
    "marks": (
        "end_to_end/game_day/test_marks.py::test_a_mark_that_comes_a_moment_late[healthy-way0]",
        "end_to_end/game_day/test_marks.py::test_a_mark_that_comes_a_moment_late[slow-way1]",
    ),
    "fresh sessions": (
        "load/locust_adapter/visits/test_http_runs.py::test_each_visit_is_one_session[alone]",
        "load/locust_adapter/visits/test_http_runs.py::test_visitors_who_leave_before_their_task_are_missing_load",
    ),
    "errors of the observing code": (
        "end_to_end/planted/test_odd_scripts.py::test_every_failed_assert_is_counted",
        "end_to_end/planted/test_planted_errors.py::test_a_sample_of_planted_errors[locust-3]",
    ),
    "counts that must agree": (
        "end_to_end/planted/test_balance.py::test_the_counts_of_a_healthy_run_are_those_of_the_server[locust-0]",
        "end_to_end/planted/test_balance.py::test_a_dropped_record_is_no_pass[all]",
    ),
    "waits for a connection": (
        "load/scheduling/timing/test_connection_waits.py::test_each_wait_counts_once_in_the_request_that_it_delayed[True-0]",
        "load/scheduling/timing/test_connection_waits.py::test_visits_that_are_stopped_while_they_connect_count_in_an_unnamed_limit",
    ),
    "@setup": (
        "workloads/setups/test_runs.py::test_a_plan_with_workers_and_a_fault",
        "workloads/setups/test_runs.py::test_a_failure_is_shown_and_starts_no_load[run-0]",
    ),
    "stalls of the generator": (
        "judge/limits/stalls/test_runs.py::test_pauses_change_no_verdict[healthy-0]",
        "judge/limits/stalls/test_runs.py::test_pauses_change_no_verdict[lossy-0]",
    ),
    "figures by class and stage": both(
        "judge/limits/stages/test_runs.py::test_the_stages_of_each_class_are_those_of_the_log"
    ),
    "what got worse": (
        "report/changes/test_runs.py::test_the_figures_are_those_of_the_log[healthy]",
        "report/changes/test_runs.py::test_the_figures_are_those_of_the_log[harmed]",
    ),
    "limits on listeners' requests": (
        "load/process/counts/test_listeners.py::test_a_named_limit_counts_those_of_every_process[run-0-/fine]",
        "load/process/counts/test_listeners.py::test_a_named_limit_counts_those_of_every_process[run-1-/broken]",
    ),
    # Users
    "--fast-requests": both("end_to_end/test_fast_requests.py::test_a_healthy_and_a_lossy_ledger_match_the_server"),
    "EnvelopeUser, the engine": (
        "users/dishonest/test_envelope.py::test_an_honest_twin_gives_no_failure",
        "users/dishonest/test_envelope.py::test_every_misdeed_is_counted_under_its_name",
    ),
    "the engine on broken streams": (
        "client/engine/test_streams.py::test_honest_servers_of_all_habits_give_no_failure[ReorderingServer-16]",
        "client/engine/test_dishonest.py::test_broken_streams_are_told_apart_and_the_users_reconnect",
    ),
    "F00D": (
        "users/dishonest/test_f00d.py::test_honest_devices_give_no_failure",
        "users/dishonest/test_f00d.py::test_framed_acknowledgements_of_other_packets_are_counted",
    ),
    "WebSocket echo": (
        "users/dishonest/test_websocket.py::test_honest_twins_give_no_failure",
        "users/dishonest/test_websocket.py::test_an_echo_servers_misdeeds_are_counted_under_their_names",
    ),
    "WebSocket RPC": (
        "users/dishonest/test_websocket.py::test_honest_twins_give_no_failure",
        "users/dishonest/test_websocket.py::test_an_rpc_servers_misdeeds_are_counted_under_their_names",
    ),
    "tool calls": (
        "users/dishonest/test_tools.py::test_its_honest_twin_gives_no_failure",
        "users/dishonest/test_tools.py::test_a_tool_servers_misdeeds_are_counted_under_their_names",
    ),
    "the key-value protocol": (
        "users/dishonest/test_kv.py::test_writes_follow_the_hint_to_the_leader_and_reads_are_spread",
        "users/dishonest/test_kv.py::test_replies_that_break_the_protocol_are_counted_by_name",
    ),
    "FramedUser": (
        "users/test_framed.py::test_a_protocol_of_ones_own_runs_with_many_requests_in_flight",
        "users/test_framed.py::test_its_own_check_and_the_cores_checks_find_what_is_wrong",
    ),
    "JsonRpcUser": (
        "users/rpc/test_library_runs.py::test_a_login_and_a_ledger_are_a_complete_test_under_a_kill",
        "users/rpc/test_library_runs.py::"
        "test_ledgers_find_exactly_what_a_restart_does[rpc-websockets-repeats-overrides4]",
    ),
    "MsgpackRpcUser": (
        "users/rpc/test_library_runs.py::"
        "test_plain_locust_counts_what_a_healthy_server_counts[msgpack-rpc-lite-options1]",
        "users/rpc/test_library_runs.py::"
        "test_ledgers_find_exactly_what_a_restart_does[msgpack-rpc-lite-loses-overrides5]",
    ),
    "SocketIOUser": (
        "users/rpc/test_library_runs.py::test_plain_locust_counts_what_a_healthy_server_counts[socket.io-options2]",
        "users/rpc/test_library_runs.py::test_ledgers_find_exactly_what_a_restart_does[socket.io-misses-overrides6]",
    ),
    "GraphQLWebSocketUser": (
        "users/rpc/test_library_runs.py::test_plain_locust_counts_what_a_healthy_server_counts[graphql-ws-options3]",
        "users/rpc/test_library_runs.py::test_ledgers_find_exactly_what_a_restart_does[graphql-ws-repeats-overrides7]",
    ),
    "GrpcUser": (
        "users/grpc_user/test_runs.py::test_counts_agree_with_the_servers_log[healthy]",
        "users/grpc_user/test_runs.py::test_lost_writes_are_found_and_a_caught_error_is_no_absence",
    ),
    "FastHttpUser, HTTP/2": (
        "users/http/http2/test_runs.py::test_a_refused_stream_is_not_applied_and_a_reset_one_is_indeterminate",
        "users/http/http2/test_runs.py::test_writes_that_the_server_only_acknowledges_are_lost",
    ),
    "Locust's HTTP users, outages, recovery": both(
        "judge/outages/shapes/test_runs.py::test_a_sample_agrees_with_the_servers_log"
    ),
    "requests that stay slow": (
        "judge/outages/slowdowns/test_runs.py::test_the_verdict_agrees_with_the_log[healthy]",
        "judge/outages/slowdowns/test_runs.py::test_the_verdict_agrees_with_the_log[slow]",
    ),
    "the users' recovery": both(
        "judge/outages/truth/test_listeners.py::test_the_users_that_get_pushes_again_are_those_in_the_log"
    ),
    "TLS of Locust's HTTP users": both(
        "load/locust_adapter/connections/test_stock_clients.py::"
        "test_untrusted_misnamed_and_expired_servers_are_refused_as_in_locust[shared]"
    ),
    "event streams": (
        "judge/outages/streams/test_streams.py::test_counts_and_times_are_those_of_the_server[Ours-slowly-0]",
        "judge/outages/streams/test_streams.py::test_a_failed_stream_is_no_exception_of_the_script[Ours-cut]",
    ),
    "held connections": (
        "judge/checks/load/connections/test_runs.py::test_held_connections_are_valid",
        "judge/checks/load/connections/test_runs.py::test_drops_at_workers_are_counted_with_their_code_and_redacted_reason",
    ),
    # Load and ways of running
    "a load for each class": (
        "load/scheduling/test_runs.py::test_each_class_sends_exactly_its_load[alone]",
        "load/scheduling/test_runs.py::test_work_that_was_not_done_is_recorded[alone]",
    ),
    "a class that starts after another": (
        "load/scheduling/test_succession.py::test_each_class_starts_when_the_one_before_has_ended[fleet]",
        "load/scheduling/test_succession.py::test_a_class_that_never_started_is_unknown[run-0]",
    ),
    "open load": (
        "load/scheduling/timing/test_open_load.py::test_a_rate_is_kept_and_every_arrival_is_one_request[options0]",
        "load/scheduling/timing/test_open_load.py::test_what_no_user_can_issue_in_time_is_dropped_counted_and_told",
    ),
    "arrivals dropped in an outage": (
        "judge/outages/truth/test_dropped_arrivals.py::test_a_restart_that_outlasts_the_lateness[healthy]",
        "judge/outages/truth/test_dropped_arrivals.py::test_a_restart_that_outlasts_the_lateness[overloaded]",
    ),
    "load shapes, stages": (
        "load/scheduling/timing/test_rate_shape.py::test_a_shape_offers_the_area_under_its_stages_and_ends_the_run[alone]",
        "load/scheduling/timing/test_rate_shape.py::test_a_shape_that_the_server_cannot_follow_is_unknown",
    ),
    "the account of the load": (
        "judge/checks/load/account/test_runs.py::test_the_healthy_twins_pass[run-0]",
        "judge/checks/load/account/test_runs.py::test_all_missing_load_is_named[run-0]",
    ),
    "idle users, missing rows and unreached pages": (
        "judge/checks/load/account/test_idle_users.py::test_users_that_are_silent_by_design_pass[locust-0]",
        "judge/checks/load/account/test_idle_users.py::test_users_that_do_nothing_are_missing[locust-0]",
    ),
    "failing workers and missing variables": (
        "judge/checks/load/account/test_workers.py::test_workers_with_the_variables_that_they_read_pass",
        "judge/checks/load/account/test_workers.py::test_a_worker_without_them_is_named",
    ),
    "merging during the run": (
        "records/merging/test_merging.py::test_histograms_and_outages_equal_those_of_the_files[1]",
        "records/merging/test_merging.py::test_the_sums_never_hide_damage",
    ),
    "workers": (
        "judge/checks/load/account/test_runs.py::test_the_healthy_twins_pass[workers-2]",
        "judge/checks/load/account/test_runs.py::test_all_missing_load_is_named[workers-2]",
    ),
    "swarmproof worker": (
        "load/fleet/joining/test_runs.py::test_a_worker_with_the_key_needs_only_the_address",
        "load/fleet/joining/test_channel.py::test_a_worker_with_another_key_is_named_on_both_sides",
    ),
    "changing workers": (
        "load/fleet/churn/test_moves.py::test_staged_classes_and_finished_users_survive_a_join_and_a_departure",
        "load/fleet/churn/test_moves.py::test_only_the_running_users_of_a_killed_worker_start_again",
    ),
    "lost workers": both("load/fleet/churn/test_account.py::test_a_lost_worker_fails_the_run_unless_it_is_tolerated"),
    "long histories": (
        "judge/parts/test_parts.py::test_a_read_only_run_and_its_export_are_judged_in_parts[False]",
        "judge/parts/test_parts.py::test_a_read_only_run_and_its_export_are_judged_in_parts[True]",
    ),
    "queues in a result": (
        "load/feeds/queues/truth/test_runs.py::test_spare_users_pass_and_their_waits_are_no_time[run-0]",
        "load/feeds/queues/truth/test_runs.py::test_a_rate_without_rows_is_missing_load[100-run-0]",
    ),
    "returning feeds": (
        "load/feeds/test_returning_runs.py::test_rows_are_used_again_after_a_dip[0]",
        "load/feeds/test_returning_runs.py::test_users_beyond_the_rows_are_missing_load[0]",
    ),
    "feeds": (
        "load/feeds/test_fleet.py::test_once_each_row_goes_to_one_user_and_the_end_is_told_once",
        "load/feeds/test_fleet.py::test_a_file_that_cannot_be_read_ends_the_run_before_it_begins",
    ),
    "numbers of users and iterations, metrics of booleans": (
        "load/api/numbering/test_numbers.py::test_all_kinds_of_users_and_tasks_are_numbered[locust-3-None]",
        "load/api/numbering/test_numbers.py::test_three_workers_number_the_visits_and_iterations_of_loads",
    ),
    "the web UI": (
        "end_to_end/test_conclusions.py::test_every_output_shows_what_the_server_did[in_web_ui-protocol-valid]",
        "end_to_end/test_conclusions.py::test_a_later_test_in_the_web_ui_does_not_hide_an_invalid_one[locust]",
    ),
    "plain Locust": (
        "workloads/ledger/truth/test_runs.py::test_ledgers_agree_with_the_log[headless-few]",
        "end_to_end/test_conclusions.py::test_every_output_shows_what_the_server_did[under_locust-ledger-invalid]",
    ),
    "run_plan": (
        "supervisor/api/test_run_plan.py::test_the_result_agrees_with_the_stored_run",
        "end_to_end/test_conclusions.py::test_every_output_shows_what_the_server_did[through_run_plan-ledger-unknown]",
    ),
    "thresholds, script metrics": both(
        "load/script/test_script_metrics.py::test_figures_and_thresholds_agree_with_the_script[HttpUser-2]"
    ),
    "limits on redirected requests": (
        "judge/limits/test_redirected_runs.py::test_usual_redirects_leave_limits_decided",
        "judge/limits/test_redirected_runs.py::test_other_pages_decide_no_limit[requests]",
    ),
    "examples of lasting failures and exceptions": (
        "records/examples/test_lasting.py::test_a_server_that_recovers_has_no_example_of_an_exception",
        "records/examples/test_lasting.py::test_what_a_restart_breaks_has_examples[1]",
    ),
    "examples of failures": both(
        "records/examples/test_runs.py::test_each_reason_of_each_client_has_examples_and_no_success_has"
    ),
    # Checks
    "ledger": (
        "workloads/ledger/truth/test_runs.py::test_ledgers_agree_with_the_log[headless-few]",
        "workloads/ledger/truth/test_runs.py::test_ledgers_agree_with_the_log[plan-all]",
    ),
    "ledger blocks in setups": (
        "workloads/ledger/test_setup_writes.py::test_writes_and_edits_of_setups_are_checked[http-0-healthy]",
        "workloads/ledger/test_setup_writes.py::test_writes_and_edits_of_setups_are_checked[rpc-2-forgetful]",
    ),
    "backlogs": (
        "workloads/reading/test_backlog_runs.py::test_a_worker_with_headroom_catches_up[read]",
        "workloads/reading/test_backlog_runs.py::test_a_backlog_that_stays_is_no_recovery_and_no_loss[read]",
    ),
    "writes at risk": (
        "workloads/ledger/test_risk.py::test_a_fault_waits_for_a_late_writer[healthy]",
        "workloads/ledger/test_risk.py::test_a_server_that_keeps_nothing_does_not_pass_with_writes_after_the_kill",
    ),
    "values": (
        "workloads/ledger/values/test_runs.py::test_the_counts_equal_the_damage[workers-plain-entries]",
        "workloads/ledger/values/test_runs.py::test_the_counts_equal_the_damage[workers-empties]",
    ),
    "resources": (
        "workloads/resources/test_runs.py::test_the_verdict_and_counts_equal_the_truth[workers-etag-login]",
        "workloads/resources/test_runs.py::test_the_verdict_and_counts_equal_the_truth[workers-damaged-login]",
    ),
    "races": (
        "workloads/resources/test_runs.py::test_the_verdict_and_counts_equal_the_truth[workers-etag-login]",
        "workloads/resources/test_runs.py::test_the_verdict_and_counts_equal_the_truth[workers-etag-racy]",
    ),
    "invariants": both("workloads/invariants/test_runs.py::test_every_instance_is_asked"),
    "list-append": both("end_to_end/test_own_store.py::test_a_store_of_transactions_is_judged_by_them"),
    # Workloads whose users run in the test's process, against a real server
    "set, counter, queue, lock": (
        "users/store/test_workloads.py::test_an_honest_server_is_believed",
        "users/store/test_workloads.py::test_a_bug_is_told_in_a_sentence",
    ),
    "rw-register": both("users/store/test_transaction_workloads.py::test_registers_are_judged_by_the_level"),
    "long-fork": both("users/store/test_transaction_workloads.py::test_two_orders_of_the_same_writes_are_a_fork"),
    "bank": both("users/store/test_transaction_workloads.py::test_the_accounts_always_hold_the_same"),
    # Systems
    "StoreUser, keys, command clusters, the private network, partition": (
        "systems/clusters/test_runs.py::test_a_run_agrees_with_the_logs[command-partition-healthy]",
        "systems/clusters/test_runs.py::test_a_run_agrees_with_the_logs[command-partition-loses]",
    ),
    "etcd": (
        "end_to_end/test_etcd.py::test_a_killed_etcd_leader_costs_time_and_no_write[20]",
        "end_to_end/test_etcd.py::test_keys_that_another_client_deletes_are_lost",
    ),
    "PostgreSQL": both("end_to_end/test_postgres.py::test_a_failover_loses_writes_unless_a_replica_has_to_have_them"),
    "Redis, power": both("end_to_end/test_power.py::test_the_last_second_is_gone_unless_each_write_was_synced"),
    "external services, HTTP errors": (
        "end_to_end/test_http_faults.py::"
        "test_a_retry_charges_twice_only_after_a_replaced_reply_and_without_a_key[replace=503-with-key-0]",
        "end_to_end/test_http_faults.py::"
        "test_a_retry_charges_twice_only_after_a_replaced_reply_and_without_a_key[replace=503-without-key-1]",
    ),
    "deploys": (
        "faults/kinds/test_deploys.py::"
        "test_a_compatible_migration_and_rollback_are_recorded_as_the_application_saw_them",
        "faults/kinds/test_deploys.py::test_a_migration_that_breaks_the_old_version_fails_the_run",
    ),
    "restart": (
        "faults/kinds/test_deploys.py::test_a_restart_never_overlaps_and_a_later_kill_keeps_the_new_version",
        "faults/kinds/test_deploys.py::test_a_version_that_only_fails_is_invalid_although_it_was_rolled_back"
        '[no-orders-rollback_after = "4s"]',
    ),
    "plugins": (
        "plugins/test_page.py::test_the_workload_finds_every_note",
        "plugins/test_page.py::test_the_workload_counts_the_notes_that_the_server_forgets[0]",
    ),
    # Commands
    "new plan, kill": both("commands/new/test_plan.py::test_its_kill_shows_whether_the_server_keeps_its_writes"),
    "new api": (
        "commands/new/api/test_command.py::test_the_plan_is_valid_and_removes_only_its_own_objects[0]",
        "commands/new/api/test_command.py::test_an_application_that_ignores_deletions_later_is_invalid",
    ),
    "new protocol, new store": both("commands/new/test_written.py::test_the_tests_that_it_writes_pass"),
    "new cluster": (
        "commands/acceptance_tests/test_plan_election.py::test_a_new_cluster_passes",
        "commands/acceptance_tests/test_plan_election.py::test_two_nodes_fail_for_lack_of_a_majority",
    ),
    "election-test, the Raft cluster": (
        "commands/acceptance_tests/test_election_test.py::test_the_script_passes_line_by_line",
        "commands/acceptance_tests/test_election_test.py::test_an_election_that_takes_too_long_fails_and_says_so",
    ),
    "integration-test": (
        "commands/acceptance_tests/test_integration_test.py::test_twenty_clients_pass_against_the_reference_server",
        "commands/acceptance_tests/test_integration_test.py::test_every_lie_is_counted_once_and_by_its_name",
    ),
    "capacity": (
        "supervisor/search/test_capacity.py::test_max_rate_is_never_exceeded_and_gives_a_lower_bound",
        "supervisor/search/test_capacity.py::test_a_server_that_is_too_slow_for_any_load_has_no_capacity",
    ),
    "explore": both(
        "supervisor/search/test_explore.py::"
        "test_a_loss_is_found_without_a_fault_in_the_plan_and_counted_as_the_server_does"
    ),
    "compare two builds under one load": (
        "supervisor/search/paired/test_runs.py::test_healthy_builds_start_together",
        "supervisor/search/paired/test_runs.py::test_a_slower_build_fails_and_is_named",
    ),
    "compare": both("end_to_end/test_compare.py::test_only_a_change_to_the_slower_server_fails"),
    # A whole search takes minutes, so these shrink a real run with simulated repetitions.
    "shrink": (
        "supervisor/search/test_shrink.py::test_without_time_it_is_incomplete_and_writes_the_plan_that_failed",
        "supervisor/search/test_shrink.py::test_only_a_finished_search_says_not_reproduced",
    ),
    # Faults on real processes, mostly without Locust. The fault takes effect; or it fails, and that is recorded.
    "term, pause": (
        "faults/scheduling/test_engine.py::test_each_kind_is_observed_and_healed",
        "faults/kinds/test_survivors.py::test_a_signal_to_a_wrapper_has_no_effect",
    ),
    "rolling-kill, kill-election": (
        "faults/kinds/test_cluster_faults.py::test_kills_in_a_sequence",
        "faults/scheduling/test_engine.py::test_a_victim_that_does_not_come_back_is_reported",
    ),
    "rolling-restart": (
        "faults/kinds/test_services.py::test_a_rolling_restart_drains_each_instance_and_waits_until_it_is_ready",
        "faults/kinds/test_services.py::test_a_rolling_restart_stops_at_an_instance_that_does_not_come_back",
    ),
    "signal": both("faults/test_reach.py::test_a_signal_that_stays_with_the_script_has_no_effect"),
    "kill-child": both(
        "faults/kinds/test_services.py::test_a_killed_child_is_replaced_by_its_parent_or_by_a_restart[plain-0]"
    ),
    "partition-in, partition-out, reject": both(
        "targets/network/test_packet_faults.py::test_faults_affect_exactly_their_routes_and_count_every_packet"
    ),
    "link": (
        "faults/kinds/test_cluster_faults.py::test_toxics_that_a_client_met_have_one",
        "faults/kinds/test_cluster_faults.py::test_toxics_that_nobody_met_have_no_effect",
    ),
    "mode, rpc-errors, disconnect": (
        "supervisor/test_supervisor.py::test_a_server_can_be_asked_to_misbehave",
        "supervisor/test_run.py::test_a_link_that_repeats_replies_is_convicted_and_errors_on_request_are_seen",
    ),
    "disk-full, io-error": (
        "faults/kinds/test_disks.py::test_a_program_that_ends_at_an_error_of_its_disk_is_started_again",
        "faults/kinds/test_disks.py::test_a_program_that_leaves_its_disk_alone_is_told",
    ),
    "slow-fsync": (
        "faults/kinds/test_disks.py::test_a_slow_disk_lets_the_program_wait",
        "faults/kinds/test_disks.py::test_a_program_that_leaves_its_disk_alone_is_told",
    ),
    "bit-flip": (
        "faults/test_reach.py::test_a_disk_fault_counts_only_if_it_reached_the_data[data-bit-flip]",
        "faults/test_reach.py::test_a_disk_fault_counts_only_if_it_reached_the_data[output-bit-flip]",
    ),
    "log-truncate": (
        "faults/test_reach.py::test_a_disk_fault_counts_only_if_it_reached_the_data[data-log-truncate]",
        "faults/test_reach.py::test_a_disk_fault_counts_only_if_it_reached_the_data[output-log-truncate]",
    ),
    "clock": (
        "faults/kinds/test_clock.py::test_a_clock_jumps_and_is_right_again",
        "faults/kinds/test_clock.py::test_nobody_who_asks_for_the_time_means_no_effect",
    ),
    "spike": (
        "judge/outages/spikes/test_runs.py::test_the_server_gets_the_multiplied_load_and_then_the_usual_one[users]",
        "judge/outages/spikes/test_runs.py::test_a_server_that_a_spike_breaks_is_invalid",
    ),
    "command": (
        "faults/kinds/test_commands.py::test_a_command_with_a_check_is_seen_and_undone",
        "faults/kinds/test_commands.py::test_a_command_that_fails_says_why_and_is_undone",
    ),
}
CASES = {f"tests/{case}" for row in FEATURES.values() for case in row}


def includes(name: str, case: str) -> bool:
    """Return whether the name is that of the case or of its test."""
    return case == name or case.startswith(f"{name}[")


def cases_of(nodeid: str) -> list[str]:
    """Return the required cases of the test to which this case belongs."""
    test = nodeid.partition("[")[0]
    return [test] if test.startswith(DISHONEST_SERVERS) else [case for case in CASES if includes(test, case)]
