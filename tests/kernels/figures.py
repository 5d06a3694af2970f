#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures replicated volumes under User-Mode Linux, and prints JSON lines. Needs root.

resync   What a returning machine receives of a full volume of 1 GB, after 10 MB were written without it.
pgbench  The rate of pgbench on a replicated volume, on DRBD that was set up by hand, and on a plain volume."""
import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "lib"))
import keeper
import postgres
from stage import DATA, PACKAGES, PATIENCE_S, SERVER_FILE, VOLUME, Stage, drbd, sides, until
from uml.kit import CACHE, kit
from uml.site import Machine, Site, running

MB = 1 << 20
EXTENT_BYTES = 4 * MB       # of DRBD's activity log
PORTS = {"replicated": postgres.PORT, "by_hand": postgres.PORT + 1, "plain": postgres.PORT + 2}
TURNS, TURN_S, CLIENTS, SCALE = 3, 10, 2, 2

# DRBD's defaults, on the kind of file that the agent uses.
BY_HAND = """fallocate --length 512M /disk/by-hand
loop=$(losetup --find --show --direct-io=on /disk/by-hand)
drbdmeta --force 0 v08 $loop internal create-md
drbdsetup new-resource by-hand; drbdsetup new-minor by-hand 0 0; drbdsetup attach 0 $loop $loop internal
drbdsetup connect by-hand {own}:7788 {peer}:7788 --protocol=C"""


def show(**figures: object) -> None:
    print(json.dumps({**figures, "load": round(os.getloadavg()[0], 1)}), flush=True)


def resync(where: Path) -> bool:
    """It counts every byte that the machine's network card has received since the boot."""
    with running(Site(where, masters=1)) as site:
        service, passed = keeper.Keeper(site), True
        service.up("{x-replicated: true, x-size: 1G}")
        sides(site, keeper.VOLUME, 900)
        service.run("dd if=/dev/zero of=full bs=1M count=$(($(df --output=avail -m . | tail -n 1) - 24)) conv=fsync")
        for side in "secondary", "primary":
            primary, secondary = sides(site, keeper.VOLUME)
            lost = primary if side == "primary" else secondary
            extents = int(re.findall(r"al-extents\s+(\d+)", primary.run("drbdsetup show all --show-defaults"))[0])
            lost.power_off()
            service.host(but=lost.name)
            service.run(f"dd if=/dev/urandom of=without-{side} bs=1M count=10 conv=fsync")
            lost.boot()
            sides(site, keeper.VOLUME, 900)
            received = int(lost.run("cat /sys/class/net/vec0/statistics/rx_bytes"))
            limit = 1024 * MB // 10 + (extents * EXTENT_BYTES if side == "primary" else 0)
            show(returned=side, received_mb=round(received / MB, 1), limit_mb=limit // MB, al_extents=extents)
            passed &= 10 * MB <= received < limit
        return passed


def start_by_hand(primary: Machine, secondary: Machine) -> None:
    for own, peer in (primary, secondary), (secondary, primary):
        own.run(BY_HAND.format(own=own.address, peer=peer.address))
    until("the sides are connected", lambda: " 0: cs:Connected" in drbd(primary))
    primary.run(f"""drbdsetup new-current-uuid 0 --clear-bitmap; drbdsetup primary 0
        mkfs.ext4 -q -E nodiscard /dev/drbd0
        PGPORT={PORTS["by_hand"]} unshare --mount sh -ec 'mount /dev/drbd0 {DATA}; rmdir {DATA}/lost+found
            chown nobody {DATA}; exec setpriv --reuid nobody sh {SERVER_FILE}' >/run/by-hand.log 2>&1 &""")


def pgbench(where: Path) -> bool:
    """All three servers run on one host, and pgbench outside of it."""
    root, stage = kit(*PACKAGES), Stage(where)
    program = max(root.glob("usr/lib/postgresql/*/bin/pgbench"), default=None) or "pgbench"
    libraries = {**os.environ, "LD_LIBRARY_PATH": f"{root}/usr/lib/x86_64-linux-gnu"}
    with running(stage.site) as site:
        def run(kind: str, *flags: object) -> str:
            words = [program, "-h", primary.address, "-p", PORTS[kind], "-U", "postgres", *flags, "postgres"]
            done = subprocess.run(list(map(str, words)), capture_output=True, text=True, env=libraries, check=False)
            assert done.returncode == 0, f"pgbench on {kind}: {done.stderr}\n{stage.views()}"
            return done.stdout

        def answers(kind: str) -> bool:
            postgres.Connection((primary.address, PORTS[kind])).close()
            return True

        stage.up("{x-replicated: true, x-size: 512M}")
        primary, secondary = sides(site, VOLUME, 900)
        site.do("run", "--name", "plain", "--user", "nobody", "--constraint", f"node.hostname=={primary.name}",
                "--mem", "256", "-v", f"plain:{DATA}", "-e", f"PGPORT={PORTS['plain']}", "--", "sh", SERVER_FILE)
        start_by_hand(primary, secondary)
        for kind in PORTS:
            until(f"the server of {kind} answers", lambda kind=kind: answers(kind), 2 * PATIENCE_S, 2)
            run(kind, "--initialize", "--scale", SCALE)
        rates: dict[str, list[float]] = {kind: [] for kind in PORTS}
        for turn in range(TURNS):
            for kind in (list(PORTS) * 2)[turn:turn + len(PORTS)]:      # Each is the first once.
                output = run(kind, "--client", CLIENTS, "--time", TURN_S)
                rates[kind].append(round(float(re.findall(r"tps = ([\d.]+)", output)[0]), 1))
            show(turn=turn + 1, **{kind: rates[kind][-1] for kind in PORTS})
        medians = {kind: statistics.median(rates[kind]) for kind in PORTS}
        show(turn="median", **medians, ratio=round(medians["replicated"] / medians["by_hand"], 2))
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev kernels", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("name", choices=("resync", "pgbench"))
    measure = {"resync": resync, "pgbench": pgbench}[parser.parse_args().name]
    CACHE.mkdir(parents=True, exist_ok=True)
    where = Path(tempfile.mkdtemp(prefix=f"{measure.__name__}-", dir=CACHE))
    where.chmod(0o755)
    if not measure(where / "site"):
        print(f"A figure is beyond its limit. The logs are in {where}.", file=sys.stderr)
        return 1
    shutil.rmtree(where)
    return 0


if __name__ == "__main__":
    sys.exit(main())
