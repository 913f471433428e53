"""The pytest plugin of `scripts/soak.sh released`: released tests that fail with today's programs.

If a listed test passes or does not exist, the whole run fails."""

import importlib
import os
import signal

import pytest

# For each release, "FILE::TEST[PARAMETERS]": why its failure breaks no program written for it
EXPECTED = {}

EXPECTED["0.2.0"] = {
    "test_hooks.py::test_a_slow_hook_delays_no_message_and_what_it_misses_is_counted"
    "[300-64000-262]":
        "it expects a slow hook to lose messages that the store still has",
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it compares the old manual with today's reworded descriptions of the keys",
    "test_library.py::test_only_the_public_functions_are_exported":
        "the library has new functions, under a new symbol version",
    "test_local.py::test_a_sender_gives_up_on_a_daemon_that_hangs":
        "it expects `not published` for a message that the daemon may still publish",
    "test_peer.py::test_who_publishes_says_that_nobody_took_the_last_lines":
        "the warning now begins with the number of unconfirmed lines; the status is the same",
    "test_since_last.py::test_runs_that_are_gone_whole_are_told_of_once":
        "evicted runs are reported as gaps, which readers already handle, instead of `missed`",
}
EXPECTED["0.2.0"][
    "test_doctor.py::"
    "test_a_healthy_network_has_nothing_wrong_and_an_address_nobody_can_dial_is_told"
] = "it matches the old wording of --doctor's explanations"
EXPECTED["0.2.0"] |= dict.fromkeys((
    "test_hosts.py::test_a_daemon_needs_no_streams_and_no_terminal",
    "test_reload.py::test_what_is_wrong_or_needs_a_restart_is_named_and_changes_nothing",
    "test_security.py::test_a_key_is_changed_while_all_goes_on",
    "test_security.py::test_who_is_left_without_a_common_key_reads_the_file_again",
    "test_security.py::test_a_bad_file_leaves_the_old_keys",
), "it matches the old wording of the log lines about a reload")
if os.geteuid() != 0:  # these fail with the programs of 0.2.0, too
    EXPECTED["0.2.0"] |= {
        "test_security.py::test_members_hear_each_other_and_the_key_is_nowhere_to_be_seen":
            "only root may read the environment of a daemon that has a key",
        "test_security.py::test_others_may_read_a_key_only_on_a_read_only_mount_of_its_own":
            "it needs root's right to remount, and a user who owns /etc/passwd",
    }

EXPECTED["0.3.0"] = {
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new key [hooks] replay in the old manual",
    "test_library.py::test_only_the_public_functions_are_exported":
        "the library has new functions, under a new symbol version",
    "test_journal_failures.py::test_a_read_only_journal_is_restored_once_it_is_writable":
        "it expects status 0 for a message that is in the memory of one daemon only",
    "test_send_json.py::test_objects_survive_a_round_trip":
        "it expects status 0 for a line that is neither published nor a real report of a gap",
    "test_house.py::test_the_source_compiles_with_musl_too":
        "it compiles the old source without sqlite3.h, and so fails with 0.3.0 too",
}
for differences in EXPECTED.values():
    differences |= dict.fromkeys((
        "test_protocol_document.py::test_a_peer_takes_the_examples_and_passes_messages_on_unchanged"
        f"[{host}]" for host in ("v4", "v6")
    ), "it rejects the new fields of View; peers ignore unknown fields")
    differences["test_state.py::test_its_old_port_may_be_taken_and_its_clock_behind"] = (
        "it expects the stored incarnation plus 1, which a restored disk would repeat")

EXPECTED["0.4.0"] = {
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new options in the old manual",
    "test_http_connections.py::test_a_library_keeps_its_connection_only_in_a_burst":
        "without User-Agent the answer says `close`, and a library connects again",
    "test_setup_services.py::test_several_addresses_are_refused_with_a_cure":
        "the setup succeeds, as programs written for 0.3.0 expect",
    "test_values.py::test_a_full_table_refuses_only_growth":
        "it rejects the new metric values_deleted_bytes",
    "test_query_programs.py::test_a_failure_has_the_end_of_stderr_and_truncated_text_stays_text":
        "it expects a raw copy of a query's stderr, which could forge log lines; it is now logged",
    "test_values_disk.py::test_a_neighbor_acknowledges_while_the_disk_is_full_and_the_hook_pauses":
        "it expects no warning for a value that is not on this disk; the status is the same",
}
for version in "0.3.0", "0.4.0":
    EXPECTED[version][
        "test_installed_library.py::test_the_examples_work_from_the_debian_packages"
    ] = "it does not unpack the package that has the examples, and so fails with that release too"
for differences in EXPECTED.values():
    differences["test_doctor.py::test_every_fault_is_named_with_its_cure"] = (
        "it expects a low soft limit of descriptors to be wrong, which a daemon now raises")
    differences["test_hooks.py::test_a_hook_comes_with_a_reload_and_may_do_what_it_likes"] = (
        "it matches the old log line about processes left behind, which claimed too much")

EXPECTED["0.5.0"] = {
    "test_http_connections.py::test_a_script_can_read_to_the_end":
        "it has the headers of a pooling library, which keeps its connection as with 0.4.0",
    "test_values_readers.py::test_prefixes_and_their_hints_reveal_only_readable_keys":
        "it expects no warning for a pattern that is wholly unreadable; the status is the same",
}
EXPECTED["0.5.0"] |= {
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new options in the old manual",
    "test_words.py::test_words_do_what_their_options_do":
        "it expects `help` and `help put` to print all of --help",
} | {
    f"test_words.py::test_the_help_and_the_manual_have_the_same_groups[{program}]":
        "it expects the old words and groups in the help" for program in ("peer", "seed")
}
EXPECTED["0.5.0"] |= {
    "test_examples.py::test_the_first_screen_of_the_readme_works_in_the_order_printed":
        "the old network.sh starts peers without names, so --all now warns on stderr",
}
for version in "0.4.0", "0.5.0":
    EXPECTED[version]["test_setup.py::test_a_bare_peer_says_what_to_run_instead"] = (
        "the hint now says `peer members` instead of `peer --members`")
    EXPECTED[version]["test_library.py::test_only_the_public_functions_are_exported"] = (
        "the library has new functions, under a new symbol version")

EXPECTED["0.6.0"] = {
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new key [store] use_relay in the old manual",
    "test_deploy_command_line.py::test_help_fits_a_screen_and_the_manual_page_has_the_same_options":
        "it looks for the new options in the old manual",
    "test_deploy_crashes.py::"
    "test_a_kill_after_each_rename_leaves_the_last_version_that_passed[adoption-folder]":
        "its trace of system calls takes moving the adopted files aside for a swap",
}

EXPECTED["0.6.0"][
    "test_operator_reports.py::"
    "test_doctor_reports_a_failed_member_hook_until_its_file_is_removed[member_join]"
] = "it expects a failed join to be reported after member_death has succeeded for that member"

EXPECTED["0.6.0"][
    "test_deploy_push.py::test_the_old_release_stays_if_the_new_one_cannot_become_stable"
] = "it expects a full table to stop a deployment, which may now exceed max_values by half"
for version in "0.5.0", "0.6.0":
    EXPECTED[version][
        "test_values_truth.py::test_marks_of_deleted_keys_are_named_and_cannot_overfill_a_neighbor"
    ] = "it expects deletion marks to fill max_values; they now count against max_deleted"

for version in "0.4.0", "0.5.0", "0.6.0":
    EXPECTED[version] |= {
        "test_setup_services.py::test_a_single_seed_advertises_neither_nat_nor_a_bridge":
            "it expects a stored address, which became stale; the peer now finds the same one",
        "test_setup_services.py::"
        "test_an_update_keeps_ports_and_refuses_seeds_that_would_cut_the_machine_off":
            "it expects a refusal to become the only seed without `advertise`, which now works",
    }
for version in "0.5.0", "0.6.0":
    EXPECTED[version][
        "test_setup_services.py::test_the_first_of_several_addresses_is_advertised_with_a_warning"
    ] = "it expects a stored address, which became stale, and the warning about that choice"

EXPECTED["0.6.0"] |= {
    "test_files.py::test_odd_paths": "it expects a refusal of file names that are now valid",
    "test_library.py::test_only_the_public_functions_are_exported":
        "the library has new functions, under a new symbol version",
    "test_words.py::test_each_task_has_a_screen_of_help_a_section_and_a_valid_example":
        "it looks for the new options in the old manual",
} | {
    f"test_deploy_command_line.py::test_completion_offers_what_is_expected_at_the_cursor[{shell}]":
        "it rejects the new tasks of deploy" for shell in ("bash", "zsh")
}

EXPECTED["0.7.0"] = {
    "test_exclusion.py::test_a_bad_notice_is_refused_and_not_downloaded_at_each_poll":
        "it expects status 0 of `refresh` while the only seed refuses the key",
    "test_deploy_command_line.py::test_help_fits_a_screen_and_the_manual_page_has_the_same_options":
        "it looks for the new options in the old manual",
    "test_deploy_push.py::test_a_silent_trial_machine_keeps_the_release_from_the_others":
        "the trial now moves on from a machine that is silent before it begins",
    "test_deploy_output.py::test_a_result_says_where_other_files_went":
        "only `push` and `--json` now say where files were moved aside",
    "test_deploy_lifeline.py::test_a_reload_may_reboot_the_machine":
        "it expects `applied` before the reboot, which left the release untested",
    "test_exclusion_accidents.py::test_a_hint_that_keeps_changing_does_not_postpone_the_search":
        "a refusal now starts the search, and the hint does not",
    "test_exclusion_accidents.py::"
    "test_a_replacement_under_an_excluded_name_is_not_cut_off_silently":
        "it expects a draft that leaves the replacement out without a word",
} | {
    f"test_deploy_lifeline.py::{test}": "it rejects the new field `seed_port`"
    for test in ("test_the_probe_needs_new_connections_with_another_machine[1]",
                 "test_the_probe_needs_new_connections_with_another_machine[2]",
                 "test_a_server_that_restarts_behind_a_firewall_is_relayed_and_listed_once")
} | {
    f"test_exclusion_crashes.py::test_an_agent_reports_{what}_only_when_it_is_durable":
        "its trace of system calls misses renameat" for what in ("a_key", "its_machine_key")
}
OLD_VERSIONS = "it expects replaced content to be gone, which now stays for a week"
for version, without_key in ("0.6.0", "relayed"), ("0.7.0", "delegated"):
    EXPECTED[version] |= {
        f"test_file_receipts.py::test_a_receipt_stands_for_stored_and_for_erased_content[{how}]":
            OLD_VERSIONS for how in ("direct", without_key)
    } | {
        "test_deploy_command_line.py::"
        f"test_completion_offers_what_is_expected_at_the_cursor[{shell}]":
            "the commands `check` and `run` are new" for shell in ("bash", "zsh")}
EXPECTED["0.6.0"]["test_bad_days.py::test_cell[upload_and_download-restart-0.5.0]"] = OLD_VERSIONS
EXPECTED["0.7.0"] |= dict.fromkeys((
    "test_bad_days.py::test_cell[upload_and_download-restart-0.6.0]",
    "test_bad_days.py::test_cell[upload_and_download-cloud-0.6.0]",
    "test_file_versions.py::test_the_old_content_stays_until_its_successor_is_whole",
    "test_file_versions.py::"
    "test_a_deletion_or_a_lack_of_room_removes_the_old_content[deletion-True]",
    "test_file_versions.py::test_a_deletion_or_a_lack_of_room_removes_the_old_content[room-True]",
    "test_file_versions.py::test_a_base_gives_up_its_room_after_an_hour",
), OLD_VERSIONS) | dict.fromkeys((
    "test_house.py::test_manual_pages_and_completion_know_all_words_and_every_example_works",
    "test_words.py::test_each_task_has_a_screen_of_help_a_section_and_a_valid_example",
), "it looks for the new option --current in the old manual")
for version in "0.5.0", "0.6.0", "0.7.0":
    for shell in "bash", "zsh":
        EXPECTED[version][
            "test_completion.py::"
            f"test_keys_machines_and_queries_are_offered_where_they_are_expected[{shell}]"
        ] = "the old completion offers the printed line `relay` as a query"

EXPECTED["0.8.0"] = {
    "test_outdated_key.py::test_join_awaits_the_refusal_of_a_seed_that_is_slow_to_connect":
        "its seed closes before the greeting, as a proxy in front of a stopped seed does",
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new key [http] queries in the old manual",
    "test_deploy_run.py::test_a_restart_of_the_agent_or_ctrl_c_ends_only_the_wait":
        "it expects a restart of the agent to lose the command's result",
} | {
    f"test_deploy_run_crashes.py::{test}": "it takes the agent's new processes for workers"
    for test in ("test_a_kill_in_the_agent_gives_a_true_result",
                 "test_a_command_that_was_signed_but_not_sent_does_not_run_later",
                 "test_a_kill_of_a_daemon_gives_a_true_result[daemon-numbers0]",
                 "test_a_kill_of_a_daemon_gives_a_true_result[own_daemon-numbers1]")
}
for version in "0.7.0", "0.8.0":
    EXPECTED[version] |= {
        "test_library.py::test_only_the_public_functions_are_exported":
            "the library has new functions, under a new symbol version",
        "test_exclusion_users.py::test_root_uses_no_network_and_only_the_seed_reads_the_notice":
            "it counts the agent's processes, and there are two more",
    }
for version in "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0":
    EXPECTED[version]["test_journal.py::test_messages_older_than_max_age_are_not_restored"] = (
        "it expects a restart to delete week-old messages, which now stay for 30 days")

EXPECTED["0.9.0"] = {
    "test_calls.py::test_any_web_server_can_answer":
        "it compares the request line, which now says HTTP/1.1; answers in HTTP/1.0 still work",
    "test_calls.py::test_a_program_that_never_answers_harms_nobody_else":
        "it expects the daemon to refuse a 65th query of another name, which now has a place",
    "test_deploy_trial.py::test_a_full_disk_is_measured_and_not_read_from_the_error":
        "as with 0.8.0, a trial moves on if prepare names a full disk",
}
for version in "0.8.0", "0.9.0":
    EXPECTED[version] |= dict.fromkeys((
        "test_name_server.py::test_a_machine_reboots_without_a_name_server",
        "test_name_server.py::test_root_writes_no_addresses_through_another_users_link",
    ), "it counts the files addresses-*, of which each seed now has two")

EXPECTED["0.10.0"] = dict.fromkeys((
    "test_calls.py::test_a_program_that_never_answers_harms_nobody_else",
    "test_concurrent_calls.py::test_a_call_without_a_caller_runs_until_its_place_is_needed"
    "[ask_over_http]",
    "test_concurrent_calls.py::test_a_call_without_a_caller_runs_until_its_place_is_needed"
    "[ask_as_another_user]",
    "test_concurrent_calls.py::test_async_queries_wait_for_their_turn_and_for_a_place",
), "it expects the daemon to refuse a 65th query of another name, which now has a place")
for version in "0.9.0", "0.10.0":
    EXPECTED[version] |= {
        "test_packaging.py::"
        "test_manual_pages_and_completion_know_all_words_and_every_example_works":
            "it looks for the new command owner in the old manual",
    }
for version in "0.8.0", "0.9.0", "0.10.0":
    EXPECTED[version] |= {
        "test_exclusion_forgets.py::"
        f"test_no_command_counts_an_excluded_machine_until_that_is_undone[{state}]":
            "it counts an agent's reserved values, and there is one more, for its boots"
        for state in ("relayed", "frozen", "off")
    }

NEW_OPTION = "it looks for the new option --exec in the old manual"
EXPECTED["0.11.0"] = {
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        NEW_OPTION,
}
for version in "0.8.0", "0.9.0", "0.10.0", "0.11.0":
    EXPECTED[version][
        "test_command_line.py::test_each_task_has_a_screen_of_help_a_section_and_a_valid_example"
    ] = NEW_OPTION
for version in "0.10.0", "0.11.0":
    EXPECTED[version]["test_versions.py::test_the_library_has_the_number_of_this_version"] = (
        "it expects the version number of its own release")

EXPECTED["0.12.0"] = {
    "test_versions.py::test_the_library_has_the_number_of_this_version":
        "it expects the version number of its own release",
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new option --skip-history in the old manual",
    "test_command_line.py::test_each_task_has_a_screen_of_help_a_section_and_a_valid_example":
        "it looks for the new task post in the old manual",
    "test_metrics.py::test_every_metric_has_a_type_and_the_manual_lists_it":
        "it looks for the metrics of posts in the old manual",
    "test_folders.py::test_a_disk_error_at_any_step_leaves_a_whole_version":
        "it expects the exact system calls of a switch, which now also renames the draft",
}
for version in "0.9.0", "0.10.0", "0.11.0", "0.12.0":
    EXPECTED[version]["test_library.py::test_only_the_public_functions_are_exported"] = (
        "the library has new functions, under a new symbol version")
for version in "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0", "0.12.0":
    file = "test_words.py" if version in ("0.6.0", "0.7.0") else "test_command_line.py"
    EXPECTED[version][
        f"{file}::test_wrong_command_lines_are_refused[peer-put k v --await-rest-2-needs --query]"
    ] = "the usage error now says `applies to query`; the status is the same"
EXPECTED["0.12.0"]["test_workers.py::test_usage_errors"] = (
    "the usage error now says `applies to receive`; the status is the same")

EXPECTED["0.13.0"] = {
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new key [store] compress in the old manual",
    "test_versions.py::test_the_library_has_the_number_of_this_version":
        "it expects the version number of its own release",
}
for minor in range(5, 14):
    file = "test_words.py" if minor < 8 else "test_command_line.py"
    EXPECTED[f"0.{minor}.0"][
        f"{file}::test_wrong_command_lines_are_refused[peer-put k -5-2-if a value begins wi]"
    ] = "it expects a usage error for a negative number, which is now a value"

EXPECTED["0.14.0"] = {
    "test_versions.py::test_the_library_has_the_number_of_this_version":
        "it expects the version number of its own release",
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new command `posts show` in the old manual",
}
for version in "0.13.0", "0.14.0":
    EXPECTED[version]["test_metrics.py::test_every_metric_has_a_type_and_the_manual_lists_it"] = (
        "it looks for the new metric value_links in the old manual")

EXPECTED["0.16.0"] = {}
EXPECTED["0.15.0"] = {
    "test_versions.py::test_the_library_has_the_number_of_this_version":
        "it expects the version number of its own release",
    "test_packaging.py::test_manual_pages_and_completion_know_all_words_and_every_example_works":
        "it looks for the new command `posts skip` in the old manual",
    "test_metrics.py::test_every_metric_has_a_type_and_the_manual_lists_it":
        "it looks for the new metric post_bodies_refused in the old manual",
} | {
    f"test_completion.py::test_the_commands_for_queues_of_posts_are_offered[{shell}]":
        "the completion also offers the new command `posts skip`"
    for shell in ("bash", "zsh")
}
for version in "0.13.0", "0.14.0", "0.15.0":
    EXPECTED[version]["test_collector.py::test_names_and_data_stay_text"] = (
        "it sends a batch of version 2 as an unknown one, and the refusal now names that version")
    EXPECTED[version][
        "test_command_line.py::test_each_task_has_a_screen_of_help_a_section_and_a_valid_example"
    ] = "it looks for the new option `post --file` in the old manual"
for minor in range(2, 15):
    for test in ("test_what_a_peer_sends_by_itself_has_the_form_of_the_document",
                 "test_who_only_publishes_asks_for_no_history"):
        for host in "v4", "v6":
            EXPECTED[f"0.{minor}.0"][f"test_protocol_document.py::{test}[{host}]"] = (
                "it rejects new fields of Peer Request; peers ignore unknown fields")

# These are skipped: they would contact hosts that are not theirs, hang, or pass only by chance.
# From 0.8.0 on, the tests with these names are right, and run.
NOT_RUN = {
    "test_doctor.py::"
    "test_two_networks_are_told_from_two_samples_of_a_large_one_and_clocks_compared":
        "its seeds list made-up addresses in 10.0.0.0/8, which --doctor now dials",
    "test_setup.py::test_bad_hosts_change_nothing":
        "it expects `a,b` to be one invalid host, but both names are now looked up",
} | {
    f"test_applied.py::test_a_success_of_an_earlier_round_does_not_count[{path}]":
        "it expects the progress line to show a finished member's failure before the last check"
    for path in ("direct", "relayed")
}
NOT_RUN |= {
    "test_file_faults.py::test_uploads_under_faults":
        "it omits replaced content that is kept as a base, which files_bytes counts",
    "test_deploy_crashes.py::test_a_bad_release_that_restarts_the_daemon_is_not_tried_again":
        "a change of another target now permits a retry, and its reload then waits for ever",
}
# These are skipped in 0.8.0 too, and run from 0.9.0 on.
NOT_RUN_BEFORE_0_9 = {
    f"test_deploy_crashes.py::test_a_release_waits_for_the_boot_and_survives_a_shutdown[{late}]":
        "it counts the calls of systemctl, which a second process of the agent now makes too"
    for late in (False, True)
} | {
    "test_name_server.py::test_a_link_stays_direct_if_its_handshake_only_loses_packets":
        "it fails if the other machine dials first, although that link is direct too",
}


def pytest_addoption(parser):
    parser.addoption("--release", choices=list(EXPECTED), help="the release whose tests run")


def expected(config):
    return EXPECTED[config.getoption("release")]


def name_of(test):
    """Omits the folders, which differ between releases."""
    path, separator, rest = test.nodeid.partition("::")
    return os.path.basename(path) + separator + rest


def version_of(config):
    return tuple(map(int, config.getoption("release").split(".")))


def not_run(config):
    version = version_of(config)
    return ((NOT_RUN if version < (0, 8, 0) else {})
            | (NOT_RUN_BEFORE_0_9 if version < (0, 9, 0) else {}))


def pytest_collection_modifyitems(config, items):
    for item in items:
        if reason := not_run(config).get(name_of(item)):
            item.add_marker(pytest.mark.skip(reason=reason))
        elif reason := expected(config).get(name_of(item)):
            item.add_marker(pytest.mark.xfail(reason=reason))


@pytest.fixture(autouse=True)
def end_detached_process(request):
    """Kills the process of one test of hooks, which fails just before it would do that."""
    if (request.node.name != "test_a_hook_comes_with_a_reload_and_may_do_what_it_likes"
            or name_of(request.node) not in expected(request.config)):
        yield
        return
    pid_file = request.getfixturevalue("net").directory / "stays"
    yield
    os.kill(int(pid_file.read_text()), signal.SIGKILL)


@pytest.fixture(autouse=True)
def wait_for_the_log(request, monkeypatch):
    """Makes one test wait for a log line, because it can finish before the first flush."""
    if request.node.name == "test_members_hear_each_other_and_the_key_is_nowhere_to_be_seen":
        net = importlib.import_module("net")  # the release's own
        has = net.Process.log_has
        monkeypatch.setattr(net.Process, "log_has",
                            lambda *given: net.wait_until(lambda: has(*given)))


@pytest.fixture(autouse=True)
def kill_once_stored(request, monkeypatch):
    """Makes one test kill its daemon once the content is stored. Before 0.15.0, it does so when
    all bytes are copied, which is too early on a slow disk."""
    if (request.node.name != "test_content_of_a_killed_put_stays_until_its_key_is_deleted"
            or version_of(request.config) >= (0, 15, 0)):
        return
    host = request.getfixturevalue("attached")[0]

    def put_with(peer, file, _, crash):
        peer.put_file("file~a", file,
                      progress=lambda *_: request.module.stored(host, "?" * 64) and crash())
    monkeypatch.setattr(request.module, "put_with", put_with)


@pytest.fixture(autouse=True)
def ignore_the_advice_of_forget(request, monkeypatch):
    """The manual of 0.15.0 shows `forget` advising `exclude`, which cannot work without agents.
    The advice is now a key rotation. The rest of the page is still compared."""
    if (request.config.getoption("release") == "0.15.0"
            and request.node.name == "test_the_examples_of_maintenance_work_and_erase_a_message"):
        monkeypatch.setitem(request.module.OTHER_OUTPUT, "docs/maintenance.md", ("forget gamma",))


@pytest.fixture(autouse=True)
def wait_for_the_value_hook(request, monkeypatch):
    """Gives one test of 0.4.0 more time. Its daemon restarts without a neighbor, and since 0.5.0
    the value hook then waits for one for up to 60 s."""
    if (request.config.getoption("release") != "0.4.0"
            or request.node.name != "test_power_losses_during_queued_writes"):
        return
    wait = request.module.wait_until
    monkeypatch.setattr(request.module, "wait_until",
                        lambda condition, seconds, what: wait(condition, seconds + 60, what))


@pytest.fixture(autouse=True)
def keep_earlier_runs(request, monkeypatch):
    """Gives the pytest that some tests start a folder of its own. Otherwise it deletes the
    large folders of earlier runs, which can take longer than the test waits."""
    if request.node.path.name in ("test_tiers.py", "test_guard.py"):
        monkeypatch.setenv("PYTEST_ADDOPTS", "--basetemp=scratch")


def pytest_sessionfinish(session):
    if hasattr(session.config, "workerinput"):  # a worker of xdist sees only some of the tests
        return
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    reports = reporter.getreports("xfailed") + reporter.getreports("skipped")
    for name in sorted(expected(session.config).keys() - set(map(name_of, reports))):
        reporter.write_line(f"\n{name} is listed in {__file__}, but passed or did not run")
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
