# SPDX-License-Identifier: Apache-2.0
"""What agents upload, restore and prune, and what they are trusted with."""

import os
import shutil
import signal
import stat

import pytest
from backup_site import MB, BackupSite, is_running
from backup_targets import password
from images import tool
from marks import needs_root
from pushed_images import archive
from testbed import isolate, until

pytestmark = needs_root


@pytest.fixture(scope="module")
def site():
    """a1 stores its volumes on a small file system."""
    made = BackupSite(isolate("test_backup_agents"), agents=2)
    (made.agents[0].dir / "volumes").mkdir(parents=True)
    tool("mount", "-t", "tmpfs", "-o", "size=200m", "small", made.agents[0].dir / "volumes")
    with made:
        made.create_volume("rows")
        made.create_volume("posts", machine="a2", role="blog")
        made.rewrite("rows")
        made.cli("backup", "run")
        yield made


def describe(top):
    files = {}
    for path in [top, *top.rglob("*")]:
        st = path.lstat()
        content = os.readlink(path) if path.is_symlink() else path.is_file() and path.read_bytes()
        files[str(path.relative_to(top))] = st.st_mode, st.st_uid, st.st_gid, st.st_nlink, st.st_mtime_ns, content
    return files


def test_an_agent_gets_only_the_password_of_the_role_that_it_backs_up(site):
    calls = [line.split(maxsplit=3) for line in (site.control / "calls").read_text().splitlines()]
    for agent, role in zip(site.agents, ("shop", "blog"), strict=True):
        used = {secret for scratch, _, secret, _ in calls if scratch.startswith(str(agent.dir))}
        assert used - {"none"} == {password(site.key, role)}

    (site.where / "password").write_text(password(site.key, "shop"))
    words = "snapshots", "--no-lock", "--password-file", site.where / "password"
    assert "volume=rows" in site.target.restic("", "shop", *words)
    for other in "blog", None:
        with pytest.raises(AssertionError, match="wrong password"):
            site.target.restic("", other, *words)

    visible = [call[3] for call in calls] + [node.log.read_text() for node in site.masters + site.agents]
    visible += [site.text("events"), site.text("log", "ls")]
    for secret in site.key, *(password(site.key, role) for role in ("shop", "blog", None)):
        assert not any(secret in text for text in visible)


def test_a_restore_returns_every_kind_of_file_and_keeps_the_replaced_data(site):
    top = site.directory("rows")
    (top / "sub/empty").mkdir(parents=True)
    (top / os.fsdecode(b"sub/odd\xff\n name")).write_text("odd")
    (top / "link").symlink_to("sub/absent")
    os.link(top / "word", top / "sub/same")
    os.mkfifo(top / "pipe")
    os.setxattr(top / "word", "trusted.color", b"blue")
    for path, mode in (top, 0o710), (top / "large", 0o4750):
        os.chown(path, 12, 34)
        path.chmod(mode)
    (site.directory(".rows") / "subpaths").write_text("mword:")
    expected = describe(top)
    site.run_and_prune()
    assert site.points("rows")[0] in site.must("volume", "history", "rows", "--role", "shop")

    shutil.rmtree(top / "sub")
    (site.directory(".rows") / "subpaths").unlink()
    newer = site.rewrite("rows")
    site.cli(*site.restore_command("rows"))
    assert describe(top) == expected
    assert os.getxattr(top / "word", "trusted.color") == b"blue"
    assert (site.directory(".rows") / "subpaths").read_text().startswith("mword:")
    assert site.word(f".@points/{site.points('rows', 'replaced')[0]}/data") == newer
    site.await_cleanup()


def test_a_prune_frees_the_space_of_expired_backups(site):
    word = site.rewrite("rows")
    site.run_and_prune()
    assert [path.name[:12] for path in site.stored("snapshots")] == site.points("rows")
    assert 2 * MB < sum(path.stat().st_size for path in site.stored("data")) < 3 * MB
    assert site.restored_word("rows") == word


def test_a_missing_target_changes_nothing_and_is_not_created(site):
    word = site.rewrite("rows")
    site.target.stop()
    try:
        assert "mount" in site.text(*site.restore_command("rows"), status=1)
        assert "mount" in site.text("backup", "run", status=1)
        assert not list(site.target.root.iterdir())
    finally:
        site.target.start()
    assert site.word("rows") == word
    site.run_and_prune()
    assert site.restored_word("rows") == word
    site.await_cleanup()


@pytest.mark.parametrize(("name", "mode", "error"), [
    ("data/null", stat.S_IFCHR, "is a device file"),
    ("notes/shipped", stat.S_IFIFO, "is not valid volume metadata"),
    ("image", stat.S_IFREG, "is not part of a volume backup"),
])
def test_a_download_with_a_forbidden_file_is_rejected(site, name, mode, error):
    word = site.rewrite("rows")
    with site.paused("restore", *site.restore_command("rows"), status=1):
        path = site.directory(".@points/new-*") / name
        path.parent.mkdir(exist_ok=True)
        os.mknod(path, mode, os.stat(os.devnull).st_rdev)
    assert f"{name} {error}" in site.agents[0].log.read_text()
    assert site.word("rows") == word
    site.await_cleanup()


def test_a_damaged_backup_is_not_restored(site):
    word, pack = site.rewrite("rows"), max(site.stored("data"), key=lambda path: path.stat().st_size)
    original = pack.read_bytes()
    pack.write_bytes(original[:100_000] + b"damage" + original[100_006:])
    try:
        assert "is damaged" in site.text(*site.restore_command("rows"), status=1)
    finally:
        pack.write_bytes(original)
    assert site.word("rows") == word
    assert "BACKUP_DAMAGED" in site.must("backup", "status", status=2)


def test_a_failed_prune_raises_an_alarm_until_one_succeeds(site):
    unreadable = site.target.root / "roles/blog/snapshots" / ("0" * 64)
    unreadable.write_bytes(bytes(200))
    site.cli("backup", "run")
    until("the alarm", lambda: "BACKUP_CHECK_FAILED" in site.must("backup", "status", status=None))
    unreadable.unlink()
    site.run_and_prune()
    site.cli("backup", "setup")
    until("the alarm ends", lambda: not site.get("backups/status")["target"]["problems"])


def test_a_snapshot_that_awaits_its_upload_is_evicted_after_newer_ones(site):
    ballast = site.agents[0].dir / "volumes/.ballast"
    with site.paused("prune", "backup", "run") as (restic, _):  # The next upload waits for this prune.
        word, previous, known = site.rewrite("rows"), site.points("rows")[0], set(site.points("rows", "snapshot"))
        site.cli("backup", "run", "-d")
        [waiting] = until("the snapshot", lambda: set(site.points("rows", "snapshot")) - known)
        for point in known & set(site.points("rows", "snapshot")):
            site.cli("volume", "rm", "--purge", "rows", "--role", "shop", "--point", point, status=None)
        (site.directory("rows") / "large").write_bytes(b"x" * 30 * MB)
        site.cli("volume", "snapshot", "rows", "--role", "shop")
        newer = site.points("rows", "snapshot")[0]
        site.await_cleanup()
        tool("fallocate", "--length", str(shutil.disk_usage(ballast.parent).free - 5 * MB), ballast)
        until("the newer snapshot is evicted", lambda: newer not in site.points("rows", "snapshot"))
        ballast.unlink()
        assert waiting in site.points("rows", "snapshot")
        os.kill(restic, signal.SIGKILL)
    until("the upload", lambda: site.points("rows")[0] != previous)
    assert site.restored_word("rows") == word
    site.run_and_prune()


def test_a_damaged_snapshot_is_not_uploaded(site):
    with site.paused("prune", "backup", "run") as (restic, _):  # The next upload waits for this prune.
        site.rewrite("rows")
        backups, known = site.points("rows"), set(site.points("rows", "snapshot"))
        site.cli("backup", "run", "-d")
        [snapshot] = until("the snapshot", lambda: set(site.points("rows", "snapshot")) - known)
        (site.directory(f".@points/{snapshot}") / "data/word").write_text("decayed!")
        os.kill(restic, signal.SIGKILL)
    until("the upload fails", lambda: f"snapshot {snapshot} is damaged" in site.agents[0].log.read_text())
    assert site.points("rows") == backups
    site.run_and_prune()


def test_a_full_disk_spares_the_snapshot_that_is_being_uploaded_and_rejects_a_restore(site):
    site.cli("volume", "snapshot", "rows", "--role", "shop")
    word, ballast = site.rewrite("rows"), site.agents[0].dir / "volumes/.ballast"
    with site.paused("backup", "backup", "run"):
        uploading = site.points("rows", "snapshot")[0]

        def fill_disk():
            excess = shutil.disk_usage(ballast.parent).free - MB
            with ballast.open("ab") as file:
                file.write(bytes(max(excess, 0)))
            return site.points("rows", "snapshot") + site.points("rows", "replaced")

        until("all other points are evicted", lambda: set(fill_disk()) <= {uploading})
        assert "not enough disk space" in site.text(*site.restore_command("rows"), status=1)
        assert site.points("rows", "snapshot") == [uploading]
        ballast.unlink()
    assert site.restored_word("rows") == word


def test_an_upload_continues_after_its_agent_restarts(site):
    word, agent = site.rewrite("rows"), site.agents[0]
    with site.paused("backup", "backup", "run") as (restic, _):
        agent.kill(signal.SIGTERM)
        assert agent.reap() == 0 and not is_running(restic)
        agent.start()
    assert site.restored_word("rows") == word


def test_an_image_is_verified_before_its_upload_and_restored_when_it_is_lost(site):
    reference = site.must("image", "push", "--role", "shop", archive("web")).strip()

    def blobs():
        return sorted(site.where.glob("a?/pushed/roles/shop/blobs/*"))

    def is_replicated():
        return len(list(site.where.glob("a?/pushed/roles/shop/images/" + "?" * 64))) == 2

    web = {"image": reference, "command": "sleep 900", "network_mode": "none", "stop_signal": "SIGKILL"}
    site.up("shop", {"services": {"web": web}}, "--role", "shop")
    site.cli("backup", "run")
    until("both agents store the image", is_replicated)
    original = {path: path.read_bytes() for path in blobs()}

    for agent in site.agents:
        agent.kill()
        agent.reap()
        shutil.rmtree(agent.dir / "pushed")
    for agent in site.agents:
        agent.start()
    until("the image is restored", is_replicated)
    assert {path: path.read_bytes() for path in blobs()} == original
    site.await_cleanup()

    for path in blobs():
        path.write_bytes(original[path].replace(b"web", b"bad"))
    (site.where / "second").mkdir()
    site.cli("backup", "setup", site.where / "second", "--no-run")
    assert "is damaged" in site.text("backup", "run", status=1)
    assert "IMAGE_BACKUP_FAILED" in site.must("backup", "status", status=2)
