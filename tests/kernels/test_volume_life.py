# SPDX-License-Identifier: Apache-2.0
"""The life of a replicated volume on real kernels. Each step begins where the one before has ended."""
import tarfile

from keeper import VOLUME, Keeper
from stage import PATIENCE_S, say, sides, until, volume
from uml.site import WORK, Site, running

FILL = """head -c 3M /dev/urandom >random; mkdir -m 750 inner; echo first >inner/text; ln -s inner/text link
          chown 12:34 inner/text; sync -f ."""
DESCRIBE = "find . -mindepth 1 -printf '%p %y %m %U:%G %l\\n' | sort; find . -type f | sort | xargs sha256sum"
REMAINS = f"""grep ' cs:' /proc/drbd || :; ls /dev | grep '^drbd[0-9]' || :; losetup --list --noheadings
              [ ! -d {WORK}/replicas ] || find {WORK}/replicas -type f ! -path '*/.@points/*' """


def test_a_volume_keeps_its_files_through_every_change(tmp_path):
    with running(Site(tmp_path / "site", masters=1)) as site:
        keeper, archive = Keeper(site), tmp_path / "files.tar"

        def size_mb():
            return int(keeper.run("df --output=size -m . | tail -n 1"))

        def step(what):
            """The files are as the last step has left them. Then they change, so that no old directory would do."""
            nonlocal files
            assert keeper.run(DESCRIBE) == files, what
            files = keeper.run(f"echo '{what}' >>inner/text; sync -f .; {DESCRIBE}")
            say(what)

        def nothing_remains(machines):
            until("no minor, loop device or file remains", lambda: not any(one.run(REMAINS) for one in machines), 60, 2)

        keeper.up("{}")
        files = keeper.run(f"{FILL}; {DESCRIBE}")
        home = keeper.host()

        keeper.up("{x-replicated: true, x-size: 64M}")
        assert sides(site, VOLUME)[0].name == home
        assert 40 < size_mb() <= 64
        step("replicated")

        keeper.run("head -c 64M /dev/zero >ballast || :")
        until("the alarm of a full volume", lambda: "VOLUME_FULL" in site.conclave("status").stdout, pause=2)
        keeper.run("rm ballast")
        keeper.up("{x-replicated: true, x-size: 20G}")
        until("the alarm of a lack of room", lambda: "too little free" in site.conclave("status").stdout, pause=2)
        assert volume(site, VOLUME)["replication"]["size"] == 64 << 20
        step("refused to grow")

        keeper.up("{x-replicated: true, x-size: 128M}")
        until("the file system has grown", lambda: 100 < size_mb() <= 128, pause=2)
        primary, secondary = sides(site, VOLUME)
        step("grown")

        site.do("volume", "verify", VOLUME)
        assert volume(site, VOLUME)["replication"]["differing_bytes"] == 0

        site.do("stop", "keeper")
        site.do("volume", "save", VOLUME, str(archive))
        site.do("scale", "keeper", "1")
        saved = files
        with tarfile.open(archive) as tar:
            [text] = [member for member in tar if member.name.endswith("inner/text")]
            assert tar.extractfile(text).read() == b"first\nreplicated\nrefused to grow\ngrown\n"
        step("saved")

        site.do("volume", "move", VOLUME, secondary.name)
        assert sides(site, VOLUME) == (secondary, primary)
        step("moved to the secondary")

        [third] = set(site.machines) - {primary, secondary}
        site.do("volume", "move", VOLUME, third.name)
        primary, secondary = sides(site, VOLUME)
        assert primary is third and keeper.host() == third.name
        [spare] = set(site.machines) - {primary, secondary}
        nothing_remains([spare])
        step("moved to a third machine")

        site.do("agent", "drain", primary.name, "--wait", "--move-volumes")
        row = volume(site, VOLUME)
        assert (row["machine"], row["replication"]["secondary"]) == (secondary.name, spare.name)
        site.do("agent", "undrain", primary.name)
        primary, secondary, spare = *sides(site, VOLUME), primary
        nothing_remains([spare])
        step("drained")

        secondary.power_off()
        until("the secondary is stale", lambda: not volume(site, VOLUME)["replication"]["current"])
        until("its agent is given up", lambda: site.conclave("agent", "gone", secondary.name).returncode == 0)
        until("there is a new secondary", lambda: volume(site, VOLUME)["replication"].get("secondary") == spare.name)
        assert sides(site, VOLUME) == (primary, spare)
        step("with a new secondary")

        keeper.up("{x-replicated: false}")
        until("the volume is plain", lambda: "replication" not in volume(site, VOLUME))
        nothing_remains([primary, spare])
        step("plain again")

        keeper.down()
        site.do("volume", "rm", VOLUME)
        until("the volume is gone", lambda: not volume(site, VOLUME))
        site.do("volume", "load", VOLUME, str(archive), "--machine", spare.name, timeout=PATIENCE_S)
        keeper.up("{x-replicated: true, x-size: 64M}")
        assert sides(site, VOLUME) == (spare, primary)
        files = saved
        step("loaded, and replicated again")

        keeper.down()
        site.do("volume", "rm", VOLUME)
        nothing_remains([primary, spare])
        until("the volume is gone", lambda: not volume(site, VOLUME))
