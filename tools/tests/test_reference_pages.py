# SPDX-License-Identifier: Apache-2.0
"""The generator of the reference pages loses no flag, key or metric, and takes nothing from the machine."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
import reference_pages as pages

HELP = """usage: conclave master [FLAGS]

      --listen HOST[:PORT]           where to listen
      --a-long-name-that-fills-it MS for frameworks (600000)
      --tls-ca FILE                  CA of the cluster
      --join                         wait for name:[1-9], or not
"""
TABLE = """KEY   VALUE WHAT
kept  77    tasks kept
names       host names

last changed at 2.0
"""
KEYS = '#define MOST 9000 /* of kept */\n#define CONFIG_KEYS(X) \\\n    X(1, kept, U32, 1000, 0, MOST, "tasks kept")\n'
SCRAPE = """# HELP a_tasks live tasks
# TYPE a_tasks gauge
a_tasks{state="running",host="HOST"} 3
a_tasks{state="lost",host="HOST"} 1
# HELP a_seconds time of a write
# TYPE a_seconds histogram
a_seconds_bucket{le="0.1"} 1
"""


def test_a_flag_is_told_from_its_value_and_its_meaning():
    assert pages.flag_list(HELP).splitlines() == [
        "- `--listen HOST[:PORT]`: where to listen", "- `--a-long-name-that-fills-it MS`: for frameworks (600000)",
        "- `--tls-ca FILE`: CA of the cluster", "- `--join`: wait for `name:[1-9]`, or not"]


def test_a_line_of_help_that_is_not_understood_is_an_error():
    with pytest.raises(SystemExit):
        pages.flag_list(HELP + "      --silent\n")


def test_the_default_of_a_number_comes_from_the_source_and_not_from_the_cluster():
    assert pages.key_list(TABLE, KEYS).splitlines() == [
        "- `kept` (default 1,000; 0 to 9,000): tasks kept", "- `names` (default none): host names"]


def test_a_key_that_the_program_does_not_show_is_an_error():
    with pytest.raises(SystemExit, match="lost"):
        pages.key_list(TABLE, KEYS.replace("kept,", "lost,"))


def test_a_metric_has_its_type_and_labels_but_no_value_of_the_machine():
    assert pages.metric_list(pages.parse_metrics(SCRAPE)).splitlines() == [
        "- `a_tasks` (gauge; by `state` = running, lost, `host`): live tasks",
        "- `a_seconds` (histogram): time of a write"]


def test_a_metric_of_the_source_that_was_not_served_is_found():
    source = 'prometheus_put(out, "conclave_rare{a=1}"); put(out, "rare_total"); put(m, "conclave_seen");'
    assert pages.unseen_metrics([source], {"conclave_seen"}) == ["conclave_agent_rare_total", "conclave_rare"]


def test_a_stale_page_names_the_command_that_writes_it():
    assert pages.staleness("docs/A.md", "same\n", "same\n") == []
    assert "./dev docs" in pages.staleness("docs/A.md", "old\n", "new\n")[-1]
