# SPDX-License-Identifier: Apache-2.0
# ./dev containers NAME [ARG...]: the long runs of tests/containers.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[[ ${1:-} =~ ^(address_moves|applications|crash_matrix|drills|encrypted_tunnel|failover|figures|first_pull|proxy_conversion|real_names|shop|shop_data|site_recovery|tenant_nginx|traefik|tunnel|tutorial|upkeep|wagtail_site)$ ]] ||
    usage_error "say address_moves, applications, crash_matrix, drills, encrypted_tunnel, failover, figures," \
        "first_pull, proxy_conversion, real_names, shop, shop_data, site_recovery, tenant_nginx," \
        "traefik, tunnel, tutorial, upkeep or wagtail_site"
[[ $1 != site_recovery || ${2:-} =~ ^(s3|sftp)$ ]] || usage_error "specify the storage: s3 or sftp"
prepare_scripts "tests/containers/$1.py"
[[ $1 != upkeep || ${2:-} != --rpm ]] || bash tools/dev/deps.sh rpm
[[ $1 != upkeep ]] || use_dev_build # It also needs the program that plays the next release.
[[ -n ${CONCLAVE_BIN:-} ]] || build_release # a binary that is given is used as it is
python=python3
if [[ $1 =~ ^(address_moves|applications|drills|encrypted_tunnel|failover|first_pull|proxy_conversion|real_names|shop|shop_data|site_recovery|tenant_nginx|traefik|tunnel|tutorial|wagtail_site)$ ]]; then
    set=${1/tenant_nginx/applications}
    set=${set#encrypted_}
    set=${set/address_moves/failover}
    bash tools/dev/deps.sh "${set/real_names/applications}"
    python=/usr/bin/python3 # Debian's pytest is for this one.
fi
[[ $1 != upkeep ]] || python=/usr/bin/python3
exec bash tools/dev/fixed_path.sh env PYTHONPATH=tests/lib "$python" -B "tests/containers/$1.py" "${@:2}"
