# SPDX-License-Identifier: Apache-2.0
"""libmesos.py PROFILE|JAR [PATTERN] tests libmesos.so with one jar of Mesos. libmesos.py --install fetches the jars.

The claims are methods of the Java classes beside this file. They run in one JVM under -Xcheck:jni, one at a time.
A claim that needs a fault of the real cluster asks this program for it."""
import contextlib
import getpass
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))

import claims
import jvm
import own_api
from claims import check, equal
from cluster import TOP, Cluster, wait_until
from executor_claims import executor_claims
from secured import SecuredCluster

JARS = TOP / "build" / "java"
PROFILES = ("mesos-1.4.3-shaded", "mesos-1.11.0", "zookeeper")


def output_of(*command) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


class Faults:
    """What Claims.ask can ask for."""

    def __init__(self, cluster):
        self.cluster, self.listener = cluster, None

    def masters(self):
        return self.cluster.http

    def leader(self):
        return f"{self.cluster.leading().host}:5050"

    def kill_leader(self):
        leader = wait_until("a living leader", 60, lambda: (one := self.cluster.leader()) and one.alive() and one)
        leader.kill()
        leader.reap()

    def pause_leader(self):
        self.cluster.leading().kill(signal.SIGSTOP)

    def heal(self):
        for master in self.cluster.masters:
            if not master.alive():
                master.start()
            master.kill(signal.SIGCONT)
        self.cluster.ready(60)
        wait_until("all masters have caught up", 60, self.cluster.same_applied)

    def framework(self, framework_id, key):
        return own_api.get(self.cluster.leading(), f"frameworks?find={framework_id}")["frameworks"][0][key]

    def secret(self, name):
        return self.cluster.user(name, f"run * as {getpass.getuser()}")

    def listen(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(60)
        return self.listener.getsockname()[1]

    def receives_secret(self, tries, issuer, names):
        """Serves TLS so often, with a certificate for these names that is signed by the cluster or by itself."""
        ca, pem = self.cluster.certificates.directory / "ca", self.cluster.where / "server"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=server", "-keyout", f"{pem}.key",
                        "-out", pem, "-addext", f"subjectAltName={names}",
                        *(["-CA", f"{ca}.pem", "-CAkey", f"{ca}.key"] if issuer == "cluster" else [])], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pem, f"{pem}.key")
        with self.listener:
            for _ in range(int(tries)):
                with contextlib.suppress(ssl.SSLError, ConnectionError), \
                        context.wrap_socket(self.listener.accept()[0], server_side=True) as connection:
                    if b"Authorization" in connection.recv(4096):
                        return True
        return False


class Runner:
    """A JVM that runs Claims.main."""

    def __init__(self, class_path: str, faults: Faults, **environment):
        self.faults, self.output = faults, []
        self.process = subprocess.Popen(
            [jvm.JAVA, *jvm.SMALL, "-Xmx512m", "-Xcheck:jni", f"-Djava.io.tmpdir={faults.cluster.where}", "-cp", class_path, "Claims"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", cwd=faults.cluster.where,
            env={**os.environ, "MESOS_NATIVE_JAVA_LIBRARY": jvm.LIBMESOS, "CONCLAVE_CA": "", **environment})

    def call(self, request: str) -> list:
        """Returns the names of a class's claims, or runs CLASS.CLAIM."""
        begin = len(self.output)
        print(request, file=self.process.stdin, flush=True)
        for line in self.process.stdout:
            self.output.append(line)
            kind, *words = line.split() or [""]
            if kind == "@ask":
                print(getattr(self.faults, words[0])(*words[1:]), file=self.process.stdin, flush=True)
            elif kind == "@passed":
                return words
            elif kind == "@failed":
                break
        raise AssertionError("".join(self.output[begin:][-60:]))

    def claims(self, *classes) -> list:
        return [(name, lambda name=name: self.call(name)) for one in classes for name in self.call(one)]

    def finish(self, request: str = "") -> tuple:
        """Returns the exit status, and the last output."""
        rest = self.process.communicate(request, timeout=120)[0]
        equal(re.findall(r".*(?:in native method|WARNING: JNI|Warning: SIG).*", "".join(self.output) + rest), [], "-Xcheck:jni")
        return self.process.returncode, rest


def the_library_needs_only_libc_and_exports_only_jni():
    equal(re.findall(r"NEEDED.*\[(.*)\]", output_of("readelf", "-d", jvm.LIBMESOS)), ["libc.so.6"], "libraries")
    symbols = output_of("nm", "-D", "--defined-only", "--format=just-symbols", jvm.LIBMESOS).split()
    equal([name for name in symbols if not name.startswith("Java_org_apache_mesos_")], ["JNI_OnLoad"], "other symbols")


def all_claims(cluster, secured, class_path: str, newer: list) -> list:
    faults = Faults(cluster)
    runner, with_ca = Runner(class_path, faults), Runner(class_path, Faults(secured), CONCLAVE_CA=secured.ca)

    def the_jvm_exits_beside_a_running_driver_and_checked_jni_has_no_complaint():
        status, output = runner.finish("LastClaims.leave_a_driver_running\n")
        check(status == 0 and "@passed" in output, f"status {status}: {output}")
        equal(with_ca.finish()[0], 0, "exit status")

    def an_exception_in_a_v1_callback_ends_the_process():
        status, output = Runner(class_path, faults).finish("LastClaims.throw_in_a_v1_callback\n")
        check(status == 1 and "planted" in output and "so the process ends" in output, f"status {status}: {output}")

    own = (the_jvm_exits_beside_a_running_driver_and_checked_jni_has_no_complaint,
           an_exception_in_a_v1_callback_ends_the_process, the_library_needs_only_libc_and_exports_only_jni,
           *executor_claims(secured, class_path))
    return [*runner.claims("DriverClaims", "FailoverClaims", "MasterClaims", "V1Claims", *newer, "ClusterClaims"),
            *with_ca.claims("AccessClaims"), *((claim.__name__, claim) for claim in own)]


def main(jar: str, pattern: str = "") -> int:
    for profile in PROFILES:
        jvm.install_jars(JARS / profile, HERE / "pom.xml")
    if jar == "--install":
        return 0
    with tempfile.TemporaryDirectory(prefix="libmesos-") as scratch, contextlib.ExitStack() as cleanup:
        jars = f"{JARS / jar}/*" if jar in PROFILES else os.path.abspath(jar)
        class_path = f"{scratch}/classes:{jars}:{JARS}/zookeeper/*"
        newer = ["NewerClaims"] if "1.11" in jar else []
        sources = [path for path in HERE.glob("*.java") if path.stem != "NewerClaims" or newer]
        output_of(f"{jvm.JAVA}c", *(f"-J{option}" for option in jvm.SMALL), "-proc:none", "-cp", class_path,
                  "-d", f"{scratch}/classes", *sources)
        clusters = []
        for kind, flags in (Cluster, ("--zk-port", "2181")), (SecuredCluster, ()):
            cluster = kind(pathlib.Path(scratch) / kind.__name__, agents=1, resources="cpus:16;mem:8192;disk:1024;ports:[31000-31999]", master_flags=flags)
            cluster.agents[0].arguments.append("--shared-tmp")      # An executor needs the classes there.
            cleanup.callback(cluster.stop)
            cluster.start()
            cluster.ready()
            clusters.append(cluster)
        return claims.run([claim for claim in all_claims(*clusters, class_path, newer) if re.search(pattern, claim[0])])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
