# SPDX-License-Identifier: Apache-2.0
"""Each key that docs/reference/STACK-KEYS.md calls honoured has a test that sees its effect on a running container.
tests/unit/test_stack.c keeps that page in step with the reader's tables."""

import ast
import pathlib
import re

import pytest

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs" / "reference/STACK-KEYS.md"

# By file and test. A key also stands for those above it, and "a.{b,c}" for a.b and a.c.
SEEN = {
    "test_stacks.py": {
        "test_the_keys_of_the_process": """/services extends.{file,service} profiles image command entrypoint
            environment env_file labels label_file deploy.labels user group_add working_dir""",
        "test_the_keys_that_name_other_files": """/name /include[].{path,project_directory,env_file}
            env_file[].{path,required,format}""",
        "test_the_keys_of_the_container": """hostname domainname cap_add cap_drop privileged security_opt sysctls
            ulimits.{soft,hard} shm_size read_only tmpfs devices[].{source,target} network_mode cpus cpu_quota
            cpu_period mem_limit pids_limit deploy.resources.limits.{cpus,memory,pids}""",
        "test_a_copy_holds_what_it_reserves": "mem_reservation deploy.resources.reservations.{cpus,memory}",
        "test_the_keys_of_starting_and_ending": """stop_signal stop_grace_period restart scale deploy.{mode,replicas}
            deploy.restart_policy.{condition,max_attempts} deploy.placement.{constraints,max_replicas_per_node}""",
        "test_a_restart_has_its_delay_and_failures_are_forgotten_after_the_window": """
            deploy.restart_policy.{delay,window}""",
        "test_the_keys_of_an_update": """deploy.rollback_config
            deploy.update_config.{parallelism,order,delay,monitor,failure_action}""",
        "test_the_timings_of_a_health_check": "healthcheck.{test,interval,timeout,retries,start_interval}",
        "test_the_images_health_check_counts_unless_the_file_has_one": "healthcheck.{disable,start_period}",
        "test_mounts_and_who_shares_them": "volumes_from volumes[].volume.nocopy",
        "test_the_long_forms_of_mounts_and_configs_and_the_options_of_volumes": """/volumes.{name,external,driver_opts}
            volumes[].{type,source,target,read_only,bind} volumes[].tmpfs.{size,mode}
            /configs.{environment,external,name} configs[].{source,target,uid,gid,mode}""",
        "test_the_long_form_of_ports_and_a_dependency_that_is_not_required": """depends_on.required
            ports[].{target,published,host_ip,protocol,mode}""",
        "test_pull_policy_always_takes_a_new_build": "pull_policy",
    },
    "test_secrets_in_tasks.py": {
        "test_secrets_and_configs_are_files_in_memory_and_a_change_updates_only_who_mounts_it": """
            /secrets.{file,environment,external,name} /configs.{file,content} secrets[].{source,target,uid,gid,mode}""",
        "test_the_masters_keep_the_order_and_a_failed_migration_leaves_the_old_copies": "depends_on.condition",
        "test_a_private_registry_and_the_secret_fields_of_a_task_take_secrets_of_the_role": "x-pull-secret",
    },
    "test_built_stacks.py": {
        "test_the_keys_of_a_build": """build.{context,dockerfile,dockerfile_inline,args,labels,target,network}
            build.{no_cache,pull,secrets,additional_contexts}""",
    },
    "test_file_meanings.py": {"test_the_process_is_set_up_as_in_docker": "tty stdin_open"},
    "test_host_mounts.py": {
        "test_a_path_that_could_not_be_mounted_gets_no_home": "volumes[].bind.create_host_path",
        "test_a_path_that_the_file_calls_shared_has_no_home": "x-shared-paths",
    },
    "test_networks.py": {
        "test_a_name_reaches_every_copy_on_other_machines": "networks.aliases links container_name",
        "test_the_gateway_answers_by_the_askers_networks": "extra_hosts",
        "test_an_internal_network_leads_nowhere_else": "/networks.internal",
        "test_a_second_stack_has_its_own_network_and_ports": "dns dns_search dns_opt",
        "test_another_stack_joins_by_name_and_running_copies_learn_of_it": "/networks.{name,external} external_links",
        "test_labels_become_a_configuration_for_traefik": "expose",
        "test_a_guest_shares_a_network_and_follows_its_host": "deploy.endpoint_mode",
    },
    "test_docker_builds.py": {
        "test_compose_build_passes_its_keys_to_docker": """build.{ssh,extra_hosts,shm_size,ulimits}
            build.{tags,cache_from,cache_to}""",
    },
    "test_data_undo.py": {
        "test_a_failed_snapshot_raises_an_alarm_and_stops_a_deployment": "/x-backup",
    },
    "test_run_write.py": {
        "test_the_key_makes_write_the_default_and_replaces_no_copy": "x-run-write",
    },
    "test_failover_stacks.py": {
        "test_a_file_that_can_never_fail_over_changes_nothing": "/x-failover x-failover",
    },
    "../integration/test_replicated_commands.py": {
        "test_only_false_takes_the_key_back": "/volumes.{x-replicated,x-size}",
    },
}
CLAIMS = [(file, test, keys) for file, tests in SEEN.items() for test, keys in tests.items()]


def expanded(keys: str) -> list[str]:
    found = (re.fullmatch(r"([^{]*)(?:\{(.*)\})?", word) for word in keys.split())
    return [match[1] + last for match in found for last in (match[2] or "").split(",")]


def with_those_above(key: str) -> set[str]:
    parts = key.split(".")
    return {".".join(parts[:count]).removesuffix("[]") for count in range(1, len(parts) + 1)}


def test_the_keys_that_tests_see_are_those_that_the_page_calls_honoured():
    section = PAGE.read_text().split("\n## Supported\n")[1].split("\n## ")[0]
    honoured = {key for cell in re.findall(r"^\| (.*?) \|", section, re.M) for key in re.findall("`(.*?)`", cell)}
    assert {one for _, _, keys in CLAIMS for key in expanded(keys) for one in with_those_above(key)} == honoured


@pytest.mark.parametrize("file, test, keys", CLAIMS, ids=[test for _, test, _ in CLAIMS])
def test_the_test_exists_and_its_files_have_those_keys(file, test, keys):
    """Its files may also come from a constant or a class of its module."""
    module = ast.parse((HERE / file).read_text()).body
    own = [node for node in module if isinstance(node, ast.FunctionDef) and node.name == test]
    shared = [node for node in module if isinstance(node, ast.Assign | ast.ClassDef)]
    words = set(re.findall(r"[\w-]+", " ".join(map(ast.unparse, own + shared))))
    assert own and [key for key in expanded(keys) if not words.issuperset(re.findall(r"[\w-]+", key))] == []
