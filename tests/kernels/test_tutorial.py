# SPDX-License-Identifier: Apache-2.0
"""Types docs/TUTORIAL.md on three empty guests with DRBD. The drill cuts off the host that runs the site."""

import json

from tutorial_hosts import FLOATING, empty_hosts
from tutorial_steps import SITE, Tutorial


def test_the_site_survives_a_drill_and_gets_its_data_back():
    with empty_hosts() as it:
        tutorial = Tutorial(it.hosts, FLOATING, it.pebble, it.storage)
        first = tutorial.first
        tutorial.install()
        tutorial.start_proxy()
        tutorial.save_compose_file()
        tutorial.deploy()
        tutorial.back_up()

        first.sh("conclave compose exec web sh -c 'echo kept >/usr/share/nginx/html/before.txt && sync'")
        target = tutorial.site_host()
        it.favor_proxy(lost=target)
        tutorial.drill(target)
        assert it.pebble.visit(FLOATING, SITE, "/before.txt")[1] == "kept\n"
        [copy] = [one for one in json.loads(first.sh("conclave ps shop-web --json"))["copies"] if one.get("ready")]
        assert copy["host"] != target
        assert json.loads(first.sh("conclave proxy status --json", None))["kind"] == "every-host"
        tutorial.restore()
