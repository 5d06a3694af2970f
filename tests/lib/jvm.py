# SPDX-License-Identifier: Apache-2.0
"""Runs Java (17 where it is installed) and Maven for the tests of libmesos.so and for the examples."""
import glob
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import time

from cluster import BINARY

JAVA_HOME = next(iter(glob.glob("/usr/lib/jvm/java-17-openjdk-*")), os.environ.get("JAVA_HOME", "/usr/lib/jvm/default-java"))
JAVA = f"{JAVA_HOME}/bin/java"
SMALL = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]     # many short JVMs share few processors
LIBMESOS = os.environ.get("MESOS_NATIVE_JAVA_LIBRARY") or str(pathlib.Path(BINARY).resolve().with_name("libmesos.so"))


def install(directory: pathlib.Path, pins: pathlib.Path, command: list) -> None:
    """Runs a command that fills the directory, unless that was done with the same file of pinned versions."""
    stamp, key = directory / ".installed", hashlib.sha256(pins.read_bytes()).hexdigest()
    if stamp.exists() and stamp.read_text() == key:
        return
    print(f"installing {directory.name}", file=sys.stderr)
    for pause in 0, 3, 9:     # registries fail for a moment at times
        time.sleep(pause)
        shutil.rmtree(directory, ignore_errors=True)
        done = subprocess.run(command, stdout=sys.stderr, check=False, timeout=1800,
                              env={"MAVEN_OPTS": " ".join(SMALL), **os.environ, "JAVA_HOME": JAVA_HOME})
        if done.returncode == 0:
            stamp.write_text(key)
            return
    sys.exit(f"{directory.name} could not be installed; the reason is above")


def install_jars(directory: pathlib.Path, pom: pathlib.Path) -> None:
    """Installs the profile of the POM that has the directory's name."""
    install(directory, pom, ["mvn", "-B", "-q", "-f", pom, "-P", directory.name, f"-DoutputDirectory={directory}"])
