# SPDX-License-Identifier: Apache-2.0
# tools/dev/prepare.sh STEP [ARG...]: one step of what comes before the tests. tools/suite/prepare.py chooses the steps.
# Each does little or nothing the second time.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

of_containers() { PYTHONPATH=tests/containers:tests/lib /usr/bin/python3 -B -c "$1"; }

[ "$1" != asan ] || rerun_in_bookworm "$@" # for its clang
step=$1
shift
case $step in
packages) bash tools/dev/deps.sh "$@" ;;

# Downloads.
lint) bash tools/linters/install.sh >/dev/null ;;
integration)
    bash tools/dev/promtool.sh >/dev/null
    bash tools/dev/promtool.sh prometheus >/dev/null
    bash tools/dev/compose_schema.sh >/dev/null
    bash tools/dev/marathon_client.sh >/dev/null
    bash tools/dev/openapi_validator.sh >/dev/null
    ;;
old-nft) bash tools/dev/old_nft.sh >/dev/null ;;
asan-clusters) bash tools/dev/promtool.sh >/dev/null ;;
clients) bash tests/clients/install.sh "${@/#/--client=}" ;;
browser) bash tests/page/install.sh ;;
java) python3 -B tests/java/libmesos.py --install ;;
spark-libraries) bash spark/build.sh fetch ;;
systemd-root) [ "$(id -u)" != 0 ] || PYTHONPATH=tests/lib python3 -B -c 'import systemd_host as s; s.debian_root()' ;;
stack-host-root)
    [ "$(id -u)" != 0 ] || PYTHONPATH=tests/lib python3 -B -c 'import changing_host as c; c.stack_host_root()'
    ;;
production)
    [ "$(id -u)" != 0 ] || PYTHONPATH=tests/campaigns/patch_day:tests/campaigns/sites:tests/containers:tests/lib \
        /usr/bin/python3 -B -c 'import production; production.downloads()'
    ;;
postgres) [ "$(id -u)" != 0 ] || python3 -B tests/lib/postgres.py >/dev/null ;;
kernels)
    PYTHONPATH=tests/kernels:tests/lib /usr/bin/python3 -B -c \
        'import stage, test_nfs, uml.kit, uml.nfs; [uml.kit.kit(*one.PACKAGES) for one in (stage, test_nfs, uml.nfs)]'
    PYTHONPATH=tests/kernels /usr/bin/python3 -B -c \
        'from uml import kit; kit.kit(); kit.kit("apparmor"); list(map(kit.kernel, kit.KERNELS))'
    ;;
uml-nftables) bash tools/dev/uml_nftables.sh >/dev/null ;;
firewalls) [ "$(id -u)" != 0 ] || of_containers 'import host_firewalls; host_firewalls.root_make()' ;;
shop-images) [ "$(id -u)" != 0 ] || bash tools/dev/shop.sh --images >/dev/null ;;
traefik) # Without micromamba only the tests with Traefik fail, and they say what to install.
    ! command -v micromamba >/dev/null || of_containers 'import traefik_program as t; t.program()' ;;
current-restic) ! command -v micromamba >/dev/null || of_containers 'import backup_targets as b; b.current_restic()' ;;
current-runtimes) ! command -v micromamba >/dev/null || of_containers 'import current_runtimes as r; r.runtimes()' ;;
seaweedfs) ! command -v micromamba >/dev/null || of_containers 'import backup_targets as b; b.seaweedfs()' ;;
docker) [ "$(id -u)" != 0 ] || bash tools/dev/docker.sh >/dev/null ;;
client-root) [ "$(id -u)" != 0 ] || bash tools/dev/client_root.sh >/dev/null ;;
hosts) bash tools/dev/hosts.sh --short --prepare ;;

# Builds.
configure) build_preset dev --configure-only ;;
dev | asan | tsan) build_preset "$step" "$@" ;;
release) bash tools/dev/release.sh "$1" >/dev/null ;;
jepsen) bash jepsen/run --build ;;
*) usage_error "unknown step '$step'" ;;
esac
