# The lines of 791b927b's manual. story.py explains the steps.
upgrading docs/UPGRADING.md # Upgrade a cluster
upgrading docs/reference/COMPATIBILITY.md ## Upgrade from the first release
begins with the release
include cluster.story

claim the_loop_of_the_upgrade_ends_after_each_master
type apt-get install -y ./build/conclave.deb
type conclave upgrade check
  new prints is next
each
type scp build/conclave.deb root@HOST:
type ssh root@HOST apt-get install -y ./conclave.deb
type ssh root@HOST conclave config check
  prints ^\[master\] is valid\n\[agent\] is valid
type ssh root@HOST systemctl restart conclave-master
type until conclave upgrade check; do sleep 1; done
done
each
type ssh root@HOST systemctl restart conclave-agent
type until conclave upgrade check; do sleep 1; done
done
include upgraded.story

claim status_is_0_before_the_level_is_raised
type conclave --version
type conclave status
  new prints conclave config set level
# After an upgrade to itself the release names no level, and keeps the one that it has.
word LEVEL = echo 5
new word LEVEL = conclave upgrade check | grep -oP 'conclave config set level \K\d+'
new do [ LEVEL -gt "$(conclave config get level)" ]
type conclave upgrade check
type conclave config set level LEVEL
  then conclave config get level | grep -w LEVEL
  then conclave logs db | grep -w 'row end' | grep -v 'row row'
word LEVEL = echo 1
type conclave config set level LEVEL
type conclave config set offer_timeout_ms 0
  then conclave config get offer_timeout_ms | grep -w 0
word KEY = echo colour
type conclave config set KEY VALUE
type conclave snapshot save backup
type conclave snapshot verify backup
do truncate -s -1 backup
type conclave snapshot verify backup

claim the_files_of_the_first_release_are_converted
on 10.0.0.4
do apt-get install -y ../machine/build/conclave.deb
# The first release is not built. Its stand-in hands out the backup that the real one has saved, in another boot.
do mkdir first && tar -xJf "$RELEASES/5b80e55/files.tar.xz" -C first --no-same-owner
do echo 00000000-0000-0000-0000-000000000000 >first/a1/meta/boot
file bin/conclave-old
| #!/bin/sh
| exec cp first/backup "$3"
do chmod +x bin/conclave-old
type conclave-old snapshot save old.backup
type conclave upgrade convert --open old.backup new.backup
type conclave snapshot restore new.backup --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3 --node 1 --data-dir NEW-DATA-DIR
  then conclave state show task stays --data-dir NEW-DATA-DIR
word WORK-DIR = echo first/a1
type conclave upgrade convert WORK-DIR NEW-WORK-DIR
  then grep -rx first NEW-WORK-DIR --include stdout
type conclave upgrade convert WORK-DIR NEW-WORK-DIR
word OLD = echo new.backup
type conclave upgrade convert OLD NEW
  then [ ! -e NEW ]
on machine

claim the_volume_is_saved_moved_and_removed
# On a crowded machine, copies may need more than 10 s to start.
do echo export CONCLAVE_WAIT=60s >>profile
type conclave volume ls
  prints ^dbdata .*h1
word shop_rows = echo dbdata
type conclave volume show shop_rows
do conclave update db --wait 60s --unset deploy.placement.constraints --set deploy.update_config.monitor=0s
word a2 = echo h2
word a3 = echo h3
type conclave volume move shop_rows a2
  then conclave logs db | grep 'row row row end'
type conclave volume save shop_rows db.tar --machine a2 --snapshot
  then [ "$(tar -xOf db.tar --wildcards '*rows' | xargs)" = 'row row row' ]
type conclave volume save shop_rows - --machine a2 --snapshot | zstd >db.tar.zst
type conclave volume load restored db.tar.zst --machine a3
  then [ "$(cat ../10.0.0.3/conclave-agent/volumes/*/restored/rows | wc -l)" = 3 ]
  then conclave volume ls | grep ^restored
type conclave volume rm restored
  then ! ls ../10.0.0.3/conclave-agent/volumes/*/restored
type conclave volume ls --unknown
type conclave volume verify rows
type conclave volume verify --repair rows
type conclave volume repair rows
type conclave doctor --survives
  prints \bdb\b
type conclave agent release-brake

claim batches_run_and_fail
do conclave batch run -d --name fit --hold --array 6-8 'echo $CONCLAVE_INDEX; test $CONCLAVE_INDEX != 8'
type conclave batch why fit
type conclave batch release fit
type conclave batch wait fit
type conclave batch logs 1 7
  prints ^7$
type conclave batch show fit
type conclave batch tasks fit
type conclave batch ls
  prints fit .*failed
type conclave batch retry fit
type conclave batch wait fit
type conclave batch rm fit
  then conclave batch ls >now && ! grep fit now
file job.sh
| #!/bin/sh
| #SBATCH --job-name=exported
| echo "$COLOR"
do echo export COLOR=green >>profile
type conclave batch run -d --export=ALL job.sh
  then grep -x green slurm-2.out
type conclave batch cancel 17_4-9
type conclave batch run

claim an_image_is_pushed_and_removed
do umoci init --layout layout && umoci new --image layout:app && umoci insert --image layout:app job.sh /job.sh
word FILE = echo ./layout
word [NAME] = echo app:1.2
word IMAGE = echo app:1.2
type conclave image push FILE [NAME]
  prints ^images.conclave/app:1.2@sha256:
type conclave image ls
  prints app:1.2
type conclave image df
type conclave image rm app:1.2
  then conclave image ls >now && ! grep app:1.2 now
type conclave image rm IMAGE
do conclave image push --role shop ./layout app:1.3
word ROLE = echo shop
type conclave image prune --role ROLE
  then conclave image ls >now && ! grep app:1.3 now

claim roles_reservations_and_windows_are_set
type conclave role set shop --weight 2 --limit 'cpus:40;mem:100G'
type conclave role set shop/db --guarantee 'cpus:8;mem:32G'
type conclave role ls
  prints ^shop .*cpus:40
type conclave role set shop --limit none
  then conclave role ls >now && ! grep cpus:40 now
type conclave role reset shop/db
type conclave reservation add h1 shop 'cpus:4;mem:8G'
type conclave reservation add h1 shop/db cpus:1 --from shop
type conclave reservation ls
  prints shop/db
type conclave reservation release h1 shop/db
type conclave reservation release h1 shop cpus:2
  then conclave reservation ls | grep cpus:2
type conclave reservation release h1 shop/db
type conclave role set shop --mounts nfs:files.example.org,ceph:10.0.0.5,ceph:10.0.0.6
  then conclave role ls -o json | grep files.example.org
type conclave role set shop --mounts none
  then conclave role ls -o json >now && ! grep files.example.org now
word HOST = echo h3
type conclave maintenance add HOST --in 30m --for 2h
type conclave maintenance ls
  prints h3
type conclave maintenance down HOST --wait
  then conclave agent ls | grep 'h3.*maintenance'
type conclave maintenance up HOST
  then conclave agent ls >now && ! grep maintenance now

claim secrets_are_kept
do echo sesame >token
type conclave secret set api-token ~/token
type conclave secret ls
  prints ^api-token
do echo welcome >motd
type conclave secret set --config motd ~/motd
type conclave secret show motd
  prints ^welcome$
type conclave config set webhook_grouping 1
type conclave config set webhook_url ''
type conclave secret rm api-token
  then conclave secret ls >now && ! grep api-token now
type conclave secret rm api-token

claim a_stack_ends_by_short_names_only_beside_its_file
type conclave up
file compose.yaml
| name: blog
| services:
|   web: {command: [sh, -c, "echo serving; exec sleep 100000"]}
do conclave up -p blog --wait 60s
type conclave up
type conclave stack show
  prints \bweb\b
  then conclave logs web | grep serving
type conclave logs web
  prints serving
type conclave logs web --all
  prints serving
type conclave stop web
  then conclave ps | grep '^blog-web .*stopped'
type conclave down
  then conclave ps >now && ! grep ^blog-web now
do conclave up -p blog --wait 60s && rm compose.yaml
type conclave down web
  then conclave ps | grep '^blog-web .*1/1'
do conclave down -p blog

claim compose_deploys_a_stack_and_a_revision_is_restored
file compose.yaml
| name: wiki
| services:
|   web:
|     command: [sh, -c, "echo serving; exec sleep 100000"]
|     deploy: {replicas: 1, update_config: {monitor: 0s}}
type conclave compose up --dry-run
type conclave compose up --wait
  then conclave logs web | grep serving
type conclave compose ps
  prints \bweb\b
type conclave compose logs web
  prints serving
type conclave compose exec db pg_isready
do sed -i 's/replicas: 1/replicas: 2/' compose.yaml
type conclave compose up -d --atomic --message "Add a copy"
  then conclave ps | grep '^wiki-web .*2/2'
word [STACK] = echo wiki
type conclave stack history [STACK]
  prints Add a copy
type conclave stack rollback [STACK]
  then conclave ps | grep '^wiki-web .*1/1'
type conclave compose down
  then conclave ps >now && ! grep ^wiki-web now
do rm compose.yaml

claim changes_to_data_are_undone
# Each migration appends its number to the volume.
file compose.yaml
| name: shop
| x-backup: true
| services:
|   migrate:
|     command: [sh, -c, "echo ${SCHEMA:-1} >>/mnt/schema"]
|     volumes: ["orders:/mnt"]
|   web:
|     command: [sh, -c, "exec sleep 100000"]
|     volumes: ["orders:/mnt"]
|     depends_on: {migrate: {condition: service_completed_successfully}}
|     deploy: {update_config: {monitor: 0s}, rollback_config: {monitor: 0s}}
| volumes:
|   orders:
file bin/schema-is
| #!/bin/sh
| [ "$(cat ../10.0.0.?/conclave-agent/volumes/*/"$1"/schema | xargs)" = "$2" ]
do chmod +x bin/schema-is
type conclave compose up --wait
type SCHEMA=2 conclave compose up --wait
  then schema-is shop_orders '1 2'
type conclave stack rollback --with-data
  then schema-is shop_orders 1
type conclave volume snapshot shop_orders
type conclave volume history shop_orders
  prints snapshot
do for file in ../10.0.0.?/conclave-agent/volumes/*/shop_orders/schema; do echo mistake >>"$file"; done
type conclave volume restore shop_orders
  then schema-is shop_orders 1
word POINT = conclave volume snapshot shop_orders --json 2>/dev/null | grep -oP '"point": *"\K[^"]+'
type conclave volume restore shop_orders --from POINT --as old_orders
  then schema-is old_orders 1
type conclave volume save shop_orders orders.tar --snapshot
  then [ "$(tar -xOf orders.tar --wildcards '*schema')" = 1 ]
type conclave volume rm old_orders
  then ! ls -d ../10.0.0.?/conclave-agent/volumes/*/old_orders
  then conclave volume history old_orders | grep trash
type conclave volume restore old_orders
  then schema-is old_orders 1
type conclave volume rm --purge old_orders
type conclave volume restore old_orders
type conclave compose down -v --yes
  then conclave volume history shop_orders | grep trash
type conclave stack rollback
  then conclave ps | grep '^shop-web .*1/1'
  then grep -x 1 ../10.0.0.?/conclave-agent/volumes/*/shop_orders/schema
do conclave compose down && rm compose.yaml

claim a_cluster_without_backups_drills_or_a_proxy_reports_that
type conclave backup status
type conclave backup ls
type conclave backup key
type conclave backup run
type conclave backup test shop
type conclave drill ls
type conclave incidents --since 24h
type conclave proxy status
type conclave doctor --scrub

claim a_second_login_is_a_context
do conclave login 10.0.0.1 --ca ca.pem --context staging <secret
type conclave context ls
  prints staging
type conclave context use staging
type conclave ps --context staging
  prints ^db
type conclave context rm staging
type conclave context use staging
do conclave login 10.0.0.1 --ca ca.pem <secret

claim a_task_and_a_job_run
type conclave run 'echo hello from $(hostname)'
  prints ^hello from \w
type conclave job run --name nightly --cron '0 3 * * *' --zone Europe/Berlin 'echo backing up'
type conclave job run nightly
  then conclave logs nightly | grep 'backing up'
type conclave logs nightly.run-1
  prints backing up
type conclave down nightly
type conclave job history nightly
type conclave down web
type conclave user add bob view 'run shop as www-data'
type conclave user add bob view 'run shop as www-data'
type conclave user revoke bob 'run shop'
  then conclave user ls | grep ^bob | grep -v shop
type conclave user rm bob
type conclave hash

include failing.story
