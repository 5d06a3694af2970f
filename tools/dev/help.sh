# SPDX-License-Identifier: Apache-2.0
set -euo pipefail
cat <<'TEXT'
Usage: ./dev COMMAND [ARG...]

Build, run and test Conclave. Commands install missing dependencies, which requires root or sudo.

Everyday commands:
  ./dev up                    build, start 3 masters and 3 agents on this machine, and run a first task
  ./dev build [PRESET...]     build into build/PRESET: dev trial release asan tsan coverage fuzz tidy (default: release)
  ./dev test quick            build, lint changed files, and run the unit tests and a short simulation
  ./dev test                  test every feature area within 12 minutes
  ./dev test changed [PATH..] run the tests affected by changes since .ci/base, or by PATH; --list only lists them
  ./dev base [COMMIT]         record the base commit of your change in .ci/base
  ./dev format                format the C sources with clang-format
  ./dev lint [--all]          run the format check, static analyzers, linters and project checks
  ./dev docs                  regenerate the settings, metrics and OpenAPI references in docs/reference
  ./dev screenshots           regenerate the README's images in docs/images (requires root)
  ./dev clean                 remove build/

More tests:
  ./dev test all              run all areas that need no emulated host (resumable; --fresh reruns what has passed)
  ./dev test release          also run the tests under QEMU and User-Mode Linux (resumable)
  ./dev test unmeasured       run the tests of CI that have no recorded cost; then run ./dev costs --record
  ./dev test checks           lint the whole tree, without clang-tidy and cppcheck
  ./dev test AREA...          run test areas: lint unit sim asan fuzz tsan integration clients jepsen asan-clusters
                              secrets bare hosts system kernels qemu
  ./dev test integration ...  select tests with --only PATTERN; update tests/costs.tsv with --record
  ./dev test clients --json   print one JSON line per client library; repeat with --rounds N
  ./dev flaky AREA [PATTERN]  repeat unit, asan or integration tests under CPU load to find rare failures (see --help)
  ./dev costs [PATH...]       estimate how long .ci/run takes for your change, or for a change to PATH

Setup and packaging:
  ./dev deps [SET...]         install dependencies: build unit lint sanitizers integration browser roots clients java
                              jepsen bench releases bare (default: all)
  ./dev shop                  install stack dependencies, and create the images and secrets for examples/shop
  ./dev package [WORD...]     build packages into build/packages: deb rpm tarball amd64 arm64 (default: all);
                              `./dev package deb` builds build/conclave.deb
  ./dev release [OPTION...]   run every test, build reproducible packages, and print the tag command (see --help)
  ./dev installs              test each package, and a build from a git URL, on a clean host
  ./dev dockerfile            build the packages and the client image through the Dockerfile
  ./dev arm64                 run the unit tests under qemu-user, and check that arm64 can read amd64 data
  ./dev hosts [SCENARIO...]   test the package under QEMU with Debian's kernel, systemd and cgroups v2 (see --help)
  ./dev bare [OPTION...]      start a cluster and run the tests in a minimal Debian 12 system
                                --suite trixie                  use Debian 13
                                --up-only, --all                run no tests, or all tests
                                --keep, --enter ROOT [COMMAND]  keep the system, or enter it for debugging
                                --cache DIRECTORY               cache downloads and compiler output

Fault injection and fuzzing:
  ./dev sim [ARG...]          run the simulator: --seeds A..B or --seed N, --voters V, --mode a..p|all, --mutant M or
                              --mutants; gate runs 20,000 seeds, and gate --off tests Raft without the guard
  ./dev jepsen [ARG...]       inject faults into real processes and check the resulting history: run,
                              campaign NAME, check RUN or mutants (see jepsen/README.md for the options)
  ./dev campaign NAME         run a long fault injection test: services jobs batches updates volumes moves exclusive
                              replicated; --json prints JSON
  ./dev campaign product      run random commands of several users under faults (seeded and resumable; see --help)
  ./dev campaign against REV  run the same seeds on a release and on this tree, and compare them (resumable; see --help)
  ./dev campaign restore-points
                              interrupt a snapshot, a restore and a removal at every step (resumable; see --help)
  ./dev campaign replica-losses
                              lose two machines in each phase of a replicated volume's life (resumable; see --help)
  ./dev campaign log-repair   damage the logs of stopped masters, and interrupt their repair (resumable; see --help)
  ./dev campaign usage-history   find five causes of a slow site, and measure the cost of the history (pytest options)
  ./dev campaign backups      interrupt a backup, a prune and a restore at every step (resumable; see --help)
  ./dev campaign snapshots    check snapshots of databases under writes, on ext4 and XFS (resumable; see --help)
  ./dev campaign patch-day    reboot, upgrade and rotate keys under traffic: roll upgrade cert key (see --help)
  ./dev campaign year         run a cluster through a simulated year of routine work and accidents (see --help)
  ./dev campaign spark        run PySpark 4 on three hosts through faults, and time its start (takes pytest's options)
  ./dev campaign sites PART   judge the proxy on every host from outside: renewals power changes scale upload
  ./dev campaign multi-node   run Slurm jobs on two machines: srun (compared with Slurm) faults programs
  ./dev campaign convert      convert clusters created by release 5b80e55 and compare every record
  ./dev fuzz [SECONDS]        build the fuzz targets and run each for SECONDS (default: 60)
  ./dev calls [ARG...]        send 1,000,000 generated calls to a cluster under ASan and UBSan (resumable)
  ./dev replay MODE [ARG...]  send the same API requests to two binaries and compare the responses
                                record            record the requests of the integration tests
                                compare OLD NEW   replay the recorded requests
                                sweep OLD NEW     try every path, method and parameter in the OpenAPI file
  ./dev kernels NAME          test replicated volumes under User-Mode Linux (CONCLAVE_KERNEL: 6.1, 6.12, 7.2)
                                life, sides       volume lifecycle, and replica management on the agent
                                failover          time power cuts of a stack with x-failover
                                drill             a machine drill of the database's host
                                tutorial          docs/TUTORIAL.md on three Debian guests
                                give              handing a replicated volume to another role
                                disks             restored, hung and corrupted disks
                                rollback          masters that restart from earlier disks
                                flushes           fsync after a reconnect and a resize on Linux 6.12
                                reshape           growth without the secondary, its move, and a slow conversion
                                undo              snapshots, restores and the trash, with failovers
                                mirrors           restore points that outlive the machine of the primary
                                only_copy         returning replicas, volume choose, and the undo of a large volume
                                backup            restoring a replicated volume from an off-site backup
                                stored_replicas   replicas and restore points that a release has written
                                slow_link         commit latency during a resync at 100 Mbit/s
                                drbd_versions     what doctor says about DRBD on Linux 7.2, and about DRBD 9
                                stuck_io          alarm and failover for I/O that is stuck in DRBD
                                losses            10 losses of the secondary under load, on each kernel
                                upgrade           upgrade from and downgrade to 0.3.0
                                cost              flushes and reserved space
                                initial, resync   sync traffic for a new volume, and after a crash
                                writes, pgbench   performance compared with plain DRBD

Applications and compatibility:
  ./dev containers NAME       run a container test
                                crash_matrix      kill the agent and its helpers at every crash point (resumable)
                                drills            compare drill reports with outside clients (resumable; see --help)
                                figures           measure container start time and the impact of hostile tasks
                                first_pull        compare a pull with Podman, and measure adding one layer
                                applications      update and stop nginx, PostgreSQL, Redis and Celery under load
                                real_names        test Docker-style DNS names with nginx and etcd
                                shop [PART...]    run examples/shop on three hosts with faults (see --help)
                                shop_data         undo a migration and a removal of examples/shop
                                site_recovery     lose three hosts, and restore them from s3 or sftp
                                tutorial          type docs/TUTORIAL.md on three empty hosts
                                failover          cut power to a site behind a floating IP address (see --help)
                                address_moves     the same with a proxy on every host
                                proxy_conversion  convert the last release's proxy under load (see --help)
                                upkeep            reboot and upgrade four hosts, with faults at each step
                                tenant_nginx      run nginx as a user who is restricted to images
                                wagtail_site      build Wagtail, serve it over HTTPS and deploy an update
                                traefik           route HTTPS traffic to two stacks by host name
                                tunnel            compare virtual address throughput with plain VXLAN
                                encrypted_tunnel  compare encrypted throughput with plain wireguard-go
  ./dev frameworks NAME       run a workload through two leader failovers (see --help): spark singularity cassandra
                              hadoop flink toil, snakemake (200 batches), mpi (three hosts), or pool (Spark, Hadoop,
                              Cassandra and a web service in three roles)
  ./dev compose WHAT          compare parsing with Docker Compose: files DIRECTORY, or variables [CASES]
  ./dev compose builds        compare the images of Docker, Podman and Buildah with Docker Compose's
  ./dev compose upgraded DIR  check that Compose files stored by the newest release plan as unchanged
  ./dev differential [ARG...] compare conclave compose with a real Docker engine (resumable; see --help)
  ./dev slurm [SCRIPT...]     compare output files and exit statuses with Debian's Slurm (requires root)
  ./dev submitters [ARG...]   test sbatch with submitit, Snakemake, Dask, Parsl, Toil and simple_slurm (requires root)

Benchmarks:
  ./dev bench NAME [--json]   run a benchmark, such as commit, failover, snapshot, catchup, soak, page, volume or logs
  ./dev bench pause           measure how long a volume snapshot pauses its writers
  ./dev bench backup          compare backups and a cluster restore with plain restic
  ./dev bench nomad           compare startup time, memory usage and failover with Nomad
  ./dev bench swarm           compare startup time, memory usage, updates and power cuts with Swarm and Kubernetes
  ./dev bench headline        measure the five results in the README; --against COMMIT compares them with a release
  ./dev scale NAME...         test fairness, placement and cost with up to 50,000 emulated agents (see --help)

For details, see docs/internals/TESTING.md and docs/internals/CAMPAIGNS.md.
TEXT
