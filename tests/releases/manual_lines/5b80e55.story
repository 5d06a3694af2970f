# The lines of 5b80e55's manual. story.py explains the steps. No rolling upgrade leads from that release, so today's
# program runs from the start, and the lines for upgrading meet a cluster that began at level 1.
upgrading docs/OPERATING.md ## Restart, upgrade
upgrading docs/OPERATING.md ## Upgrading, and the feature level

claim a_cluster_begins
word HEX32 = echo 0011
on 10.0.0.1
type conclave master --data-dir /var/lib/conclave --cluster-id HEX32 --node 1 --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3
word HEX32 = echo 00112233445566778899aabbccddeeff
# Since e321a4b, a master without TLS serves a network only with --open (docs/UPGRADING.md, "From the first release").
new do conclave master --data-dir /var/lib/conclave --cluster-id HEX32 --node 1 --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3; [ $? = 64 ]
each
on HOST
file profile
| export CONCLAVE_OPEN=true CONCLAVE_FEATURE_LEVEL=1 CONCLAVE_ELECTION_MS=3000 CONCLAVE_SEGMENT_MB=4
| export CONCLAVE_MASTERS=10.0.0.1,10.0.0.2,10.0.0.3
file units/conclave-master
| conclave master --data-dir /var/lib/conclave --cluster-id HEX32 --node ID --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3
done
do ssh root@10.0.0.2 systemctl start conclave-master && systemctl start conclave-master
on 10.0.0.1
follow conclave master --data-dir /var/lib/conclave --cluster-id HEX32 --node 1 --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3
  then conclave status
do systemctl start conclave-master
follow conclave agent --work-dir /var/lib/conclave-agent --masters 10.0.0.1,10.0.0.2,10.0.0.3
  then [ "$(conclave agent ls -o jsonl | grep -c '"connected":true')" = 1 ]
file units/conclave-agent
| conclave agent --work-dir /var/lib/conclave-agent --masters 10.0.0.1,10.0.0.2,10.0.0.3
do systemctl start conclave-agent
on machine
file profile
| export CONCLAVE_MASTERS=10.0.0.1,10.0.0.2,10.0.0.3

claim the_masters_restart_and_the_level_is_raised
each
do ssh root@HOST systemctl restart conclave-master
wait conclave status
type conclave status
done
type conclave config get
  prints ^level +1\b
type conclave status -o json
  prints "program_level"
word N = echo 2
type conclave config set level N
  then conclave config get | grep -E '^level +2\b'
word N = echo 1
type conclave config set level N
  today 1 Since e321a4b, a level that the leader refuses is an error and no wrong usage; the later release holds.
word N = echo 99
type conclave config set level N
  today 1 Since e321a4b, a level that the leader refuses is an error and no wrong usage; the later release holds.
word KEY = echo history_tasks
word VALUE = echo 5000
word [--if INDEX.N] = conclave config get -o json | grep -oP '"changed": ?"\K[\d.]+' | sed 's/^/--if /'
type conclave config set KEY VALUE [--if INDEX.N]
  then conclave config get | grep -E '^history_tasks +5000\b'
word VALUE = echo 6000
type conclave config set KEY VALUE [--if INDEX.N]
  then conclave config get | grep -E '^history_tasks +5000\b'
word KEY = echo colour
type conclave config set KEY VALUE [--if INDEX.N]

claim a_task_runs_and_the_log_tells_of_it
type build/conclave --help
type build/conclave run 'echo hello from $(hostname)'
  prints ^hello from \w
type build/conclave status
type build/conclave hash
follow build/conclave log tail -f
  prints \d\.\d
# The manual's examples name a task and a position that this cluster does not have.
type conclave log ls --task web-7
type conclave log grep 'web-7'
type conclave task history web-7
type conclave state show task web-7 --index 4711
type conclave state diff 4711 4800
word TASK = conclave log grep hello -o json | grep -oP '"task_id": ?"\K[^"]+' | head -n 1
word web-7 = echo TASK
word 4711 = conclave status -o json | grep -oP '"commit": ?\K\d+' | head -n 1
type build/conclave task history TASK
  prints FINISHED
type conclave log ls --task web-7
  prints web-7
type conclave log grep 'web-7'
  prints web-7
type conclave state show task web-7 --index 4711
  prints FINISHED
word 10 20 = echo 2 4711
type build/conclave state diff 10 20
  prints web-7
type conclave log stat
  prints accept
word FILE = echo log.jsonl
type conclave log export FILE
  then conclave log grep hello --export FILE
word FILE = echo backup
type conclave snapshot save FILE
  then conclave snapshot verify FILE
type build/conclave snapshot save FILE

claim certificates_are_made
type conclave cert master --dir pki --cluster-id HEX32 --node 1
type conclave cert ca --dir pki
type conclave cert ca --dir pki
type conclave cert master --dir pki --cluster-id HEX32 --node 1
type conclave cert agent --dir pki --cluster-id HEX32 --name rack7-12
  then [ -s pki/rack7-12.pem ] && [ -s pki/rack7-12.key ]
type conclave cert show pki/master-1.pem
  prints HEX32

claim a_master_is_added_and_replaces_another
type conclave members promote 4
type conclave members add
type conclave members add --peer 10.0.0.4
  prints --join
type conclave members promote 4
on 10.0.0.4
do cp ../10.0.0.1/profile .
follow conclave master --join --node 4 --cluster-id HEX32 --peers 4=10.0.0.4 --data-dir /var/lib/conclave
  then conclave log ls --data-dir /var/lib/conclave --task web-7 | grep accept
file units/conclave-master
| conclave master --join --node 4 --cluster-id HEX32 --peers 4=10.0.0.4 --data-dir /var/lib/conclave
do systemctl start conclave-master
on machine
wait conclave members promote 4
type conclave members ls
  prints ^4 +voter
wait conclave members demote 4
type conclave members replace 2 --peer 10.0.0.4
  then [ "$(cat ../10.0.0.2/units/conclave-master.status)" = 0 ]
  then [ "$(conclave members ls | grep -oP '^\d(?= +voter)' | xargs)" = '1 3 4' ]
word ID = echo 2
type conclave members remove ID
word ID = echo second
type conclave members remove ID
file profile
| export CONCLAVE_MASTERS=10.0.0.1,10.0.0.3,10.0.0.4

claim the_cluster_is_degraded_and_then_has_no_quorum
wait conclave status && conclave members transfer 3
on 10.0.0.1
type systemctl stop conclave-master
on machine
type conclave status
type conclave hash
do ssh root@10.0.0.4 systemctl stop conclave-master
type conclave status
  prints NO_QUORUM

claim the_last_master_is_recovered
on 10.0.0.3
type conclave recover plan --data-dir /var/lib/conclave --out plan.json
type systemctl stop conclave-master
type conclave members ls
type conclave recover plan --data-dir /var/lib/conclave --out plan.json
type conclave recover apply plan.json
do systemctl start conclave-master
wait CONCLAVE_MASTERS=10.0.0.3 conclave task history web-7
do systemctl stop conclave-master && ssh root@10.0.0.1 systemctl stop conclave-agent

claim backups_are_restored_and_rescued
on 10.0.0.1
word FILE = echo ../machine/backup
type conclave snapshot restore FILE --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3 --node 1 --data-dir /var/lib/conclave
do mv conclave rescue
type conclave snapshot restore FILE --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3 --node 1 --data-dir /var/lib/conclave
  then conclave state show task web-7 --data-dir /var/lib/conclave | grep FINISHED
do rm -r conclave && truncate -s -1 FILE
type conclave snapshot restore FILE --peers 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3 --node 1 --data-dir /var/lib/conclave
word FILE = echo rescued
type conclave snapshot save FILE --data-dir rescue --before-damage
  then conclave snapshot verify FILE

claim the_trial_cluster_loses_its_leader
on machine
file profile
| export CONCLAVE_SEGMENT_MB=4
type build/conclave dev up
type conclave dev stop leader
type build/conclave dev up
type build/conclave dev kill leader
  prints lost: 0, doubled: 0, restarted: 0
do conclave dev clean
