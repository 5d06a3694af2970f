# SPDX-License-Identifier: Apache-2.0
"""Builds and unit-tests the cluster manager for Spark 4. `./dev campaign spark` runs it with Spark."""

import os
import subprocess
import zipfile

import jvm
from cluster import TOP

SERVICE = "META-INF/services/org.apache.spark.scheduler.ExternalClusterManager"
JAVA_17 = 61


def build(*words, **variables):
    environment = os.environ | {"PATH": f"{jvm.JAVA_HOME}/bin:{os.environ['PATH']}"} | variables
    subprocess.run(["bash", TOP / "spark/build.sh", *words], env=environment, check=True)


def test_the_code_has_no_warnings_and_passes_its_unit_tests():
    build("test")


def test_the_jar_is_reproducible_and_contains_only_our_classes(tmp_path):
    build("jar", tmp_path / "first.jar", TZ="UTC")
    build("jar", tmp_path / "second.jar", TZ="Asia/Tokyo")
    assert (tmp_path / "first.jar").read_bytes() == (tmp_path / "second.jar").read_bytes()
    with zipfile.ZipFile(tmp_path / "first.jar") as jar:
        assert {name.split("/")[0] for name in jar.namelist()} == {"META-INF", "conclave"}
        manager = jar.read(SERVICE).decode().strip().replace(".", "/")
        assert int.from_bytes(jar.read(f"{manager}.class")[6:8]) == JAVA_17
