# SPDX-License-Identifier: Apache-2.0
"""Judges the proxy on every host from the outside. See "Sites" in docs/internals/CAMPAIGNS.md."""

import argparse
import pathlib
import sys

sys.path += [str(pathlib.Path(__file__).resolve().parents[2] / name) for name in ("lib", "containers")]
import site_changes
import site_power
import site_renewals
import site_scale
import site_upload
from claims import need_root
from cluster_rig import cluster

PARTS = {
    "renewals": site_renewals.run,
    "power": site_power.run,
    "changes": site_changes.run,
    "scale": site_scale.run,
    "upload": site_upload.run,
}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign sites", description=__doc__)
    parser.add_argument("part", choices=PARTS)
    part = parser.parse_args().part
    need_root("sites", "hosts of its own")
    with cluster(part, site_renewals.LIFETIME_S if part == "renewals" else 0) as bed:
        PARTS[part](bed)
    print(f"{part}: {bed.misses} requirements missed; the logs and records are in build/sites_{part}-run")
    return 1 if bed.misses else 0


if __name__ == "__main__":
    sys.exit(main())
