# SPDX-License-Identifier: Apache-2.0
"""The probes of surface.py for what came with feature level 4. Its lists of the same names explain these."""

JSON_COMMANDS = """logs stays --tail all;context ls;stack history shop;stack rollback shop --to 1 --plan;image df
stack history depot;stack rollback depot --to 1 --plan;inspect depot-clerk"""

EXIT_COMMANDS = """exec -n stays EXIT7;exec -d stays true;cp stays:/none NEW;cp a b;context use nothing
context rm nothing;stack history nothing;stack rollback nothing;down -p nothing --purge;image prune --role nobody
image rm --force tool;clone reset --work-dir NEW;clone adopt --work-dir NEW;volume give data team;volume repair data
compose version;compose ls;compose up nothing;compose create nothing;compose down nothing;compose start nothing
compose stop nothing;compose restart nothing;compose kill nothing;compose rm nothing;compose scale nothing=1
compose wait nothing;compose ps nothing;compose logs nothing;compose exec nothing true;compose run nothing
compose top nothing;compose cp nothing:/a NEW;compose config nothing;compose images nothing;compose port nothing 80
compose stats nothing;compose build nothing;compose pull nothing;compose ls --format json
compose -f DEPOT ps --format json;compose -f DEPOT images --format json;compose -f DEPOT config --format json
compose -f DEPOT exec -T --interactive=false clerk /bin/busybox false;compose -f DEPOT logs;compose -f DEPOT top"""

SLURM_COMMANDS = "sinfo;sinfo --nonsense"

MASTER_ROUTES = "stacks/depot/history services/depot-clerk"
MASTER_CHANGES = """POST services/web/kill-replaced?grace_ms=0 {}
POST deployments {}
POST stacks/shop/abort {"ticket": 0}
DELETE stacks/shop/history {}
POST volumes/1/repair {}"""
