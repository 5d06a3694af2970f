# SPDX-License-Identifier: Apache-2.0
"""Builds an image with the layout of apache/spark, without a network: BusyBox, Java, and Spark in /opt/spark."""

import pathlib
import re
import tarfile

from images import tool
from testbed.busybox import busybox_image

UNUSED_JARS = re.compile(r"rocksdb|kubernetes|hive|connect|breeze|mllib|spire|derby|bcprov|vertx")


def spark_image(where: pathlib.Path, java: pathlib.Path, spark_home: pathlib.Path) -> pathlib.Path:
    where.mkdir()
    image = busybox_image(where).removeprefix("oci:")
    libraries = tool("ldd", java / "bin/java", java / "lib/server/libjvm.so", java / "lib/libzip.so")
    with tarfile.open(where / "spark.tar", "w", dereference=True) as layer:
        for name, path in {*re.findall(r"^\t(\S+) => (/\S+)", libraries, re.M)}:
            layer.add(path, f"lib/{name}")
        libc = pathlib.Path(re.search(r"libc.so.6 => (\S+)", libraries)[1])
        for name in "libpthread.so.0", "libdl.so.2", "librt.so.1":  # for the native code in Spark's jars
            layer.add(libc.with_name(name), f"lib/{name}")
        layer.add(re.search(r"^\t(/\S+)", libraries, re.M)[1])  # the dynamic loader
        (where / "tmp").mkdir()
        (where / "tmp").chmod(0o1777)
        layer.add(where / "tmp", "tmp")
        layer.add(java, "opt/java")
        for jar in (spark_home / "jars").iterdir():
            if not UNUSED_JARS.search(jar.name):
                layer.add(jar, f"opt/spark/jars/{jar.name}")
        (where / "passwd").write_text("spark:x:185:185::/nonexistent:/bin/sh\n")
        layer.add(where / "passwd", "etc/passwd")
    tool("umoci", "raw", "add-layer", "--image", image, where / "spark.tar")
    config = "--config.env=JAVA_HOME=/opt/java", "--config.user=185", "--config.entrypoint=/bin/false"
    tool("umoci", "config", "--image", image, *config, "--config.cmd=unused")
    (where / "spark.tar").unlink()
    return where / "layout"
