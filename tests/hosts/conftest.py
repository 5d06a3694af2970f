# SPDX-License-Identifier: Apache-2.0
"""The fixtures of the scenarios. ./dev hosts runs them, in namespaces of their own that have no way out."""
import itertools
import pathlib
import shutil
import socket
import subprocess

import pytest
from rig import saved
from rig.cache import LOGS, TOP, kept
from rig.guest import Guest
from rig.system import NEIGHBOUR, System

BRIDGE = "guests"
RELEASE = "e321a4b"
_guests: list[Guest] = []       # of the fixtures that are set up now
_taps = (f"tap{number}" for number in itertools.count())


def pytest_addoption(parser):
    parser.addoption("--debian", type=int, required=True)
    parser.addoption("--package", type=pathlib.Path, required=True)
    parser.addoption("--program", type=pathlib.Path)


def pytest_configure(config):
    config.addinivalue_line("markers", "short: belongs to the short form, which the area hosts runs")
    config.addinivalue_line("markers", "debian(version): is about this version of Debian only")
    if [name for _, name in socket.if_nameindex() if name.startswith(("en", "eth", "wl"))]:
        raise pytest.UsageError("these scenarios need a network namespace of their own: run them with ./dev hosts")


def pytest_collection_modifyitems(config, items):
    debian = config.getoption("debian")
    items[:] = [item for item in items if all(debian in mark.args for mark in item.iter_markers("debian"))]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """A failure shows the end of each guest's journal, and keeps the whole."""
    report = (yield).get_result()
    for guest in _guests if report.failed else []:
        try:
            text = guest.journal("") if guest.is_on else guest.console()
        except (AssertionError, OSError) as error:
            text = str(error)
        file = LOGS / f"{guest.debian}-{item.name.replace('/', '_')}-{guest.name}.log"
        file.write_text(text)
        end = "\n".join(line[:240] for line in text.splitlines()[-25:])
        report.sections.append((f"the end of {file.relative_to(TOP)}", end))


@pytest.fixture(scope="session")
def debian(pytestconfig) -> int:
    return pytestconfig.getoption("debian")


@pytest.fixture(scope="session")
def package(pytestconfig) -> pathlib.Path:
    return pytestconfig.getoption("package")


@pytest.fixture(scope="session")
def released_package() -> pathlib.Path:
    """The package of the second release."""
    def make(directory: pathlib.Path) -> None:
        subprocess.run(["bash", script, RELEASE, directory / "conclave.deb"], cwd=TOP, check=True)

    script = TOP / "tests/hosts/rig/released_package.sh"
    return kept("release", [RELEASE, script.read_bytes()], make) / "conclave.deb"


@pytest.fixture(scope="session")
def system(debian) -> System:
    return System(debian)


@pytest.fixture(scope="session")
def network() -> str:
    """A bridge for guests with a tap. Gives the address under which they reach the test's own processes."""
    commands = f"link add {BRIDGE} address 02:00:00:00:00:01 up type bridge\naddress add {NEIGHBOUR}/24 dev {BRIDGE}\n"
    subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
    return NEIGHBOUR


def _make_guest(request, **how) -> Guest:
    """A guest that ends with the fixture of `request`."""
    directory = request.getfixturevalue("tmp_path_factory").mktemp("guest")
    guest = Guest(request.getfixturevalue("system"), directory, **how)
    _guests.append(guest)

    def end() -> None:
        _guests.remove(guest)
        guest.cut_power()
        shutil.rmtree(directory)

    request.addfinalizer(end)
    return guest


def _installed_guest(request) -> Guest:
    option = request.config.getoption
    state = saved.installed(request.getfixturevalue("system"), option("package"), option("program"))
    guest = _make_guest(request)
    guest.resume(state)
    return guest


@pytest.fixture(scope="module")
def host(request) -> Guest:
    """host1 after `conclave init`, shared by the tests of a file."""
    return _installed_guest(request)


@pytest.fixture
def fresh_host(request) -> Guest:
    """The same for one test."""
    return _installed_guest(request)


@pytest.fixture
def bare_host(request, system) -> Guest:
    """host1, booted and without Conclave."""
    state = saved.booted(system)
    guest = _make_guest(request)
    guest.resume(state)
    return guest


@pytest.fixture
def new_guest(request):
    """Makes guests that are off, with the arguments of Guest. With tap=True one is on the bridge of `network`."""
    def make(name: str = "host2", address: str = "10.0.0.2", tap: bool = False, **how) -> Guest:
        if tap:
            request.getfixturevalue("network")
            how["tap"] = device = next(_taps)
            commands = f"tuntap add {device} mode tap\nlink set {device} master {BRIDGE} up\n"
            subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
        return _make_guest(request, name=name, address=address, **how)

    return make
