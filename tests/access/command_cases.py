# SPDX-License-Identifier: Apache-2.0
"""A case for every command that talks to a cluster. every_command.py runs them.

Each line is a shell command, optionally followed by ` => STATUS PATTERN`: its exit status (default: 0), and a regular
expression for its output. The lines of a story run in order, and $N is unique to each run. A command that needs DRBD
or would destroy the cluster must get the cluster's own refusal."""

OFFLINE = """
    init, master, agent, clone reset, clone adopt, stop-tasks, upgrade convert, config check, log verify, logout,
    import marathon, snapshot inspect, snapshot verify, snapshot restore, recover plan, recover apply,
    recover accept-loss, completion,
    manual, cert ca, cert master, cert agent, cert show, context ls, context use, context rm, dev, dev up, dev status,
    dev kill, dev stop, dev pause, dev resume, dev down, dev clean, compose, compose version, compose config
"""
# A joining host must reach every master, because its master or agent connects to them.
ON_HOSTS = "join"

COMPOSE_FILE = """
services:
  web:
    image: oci:/srv/image:base
    x-host: true
    command: [sh, -c, "echo row >/data/row; httpd -p 8000 -h /data; echo started; trap exit TERM; sleep 999 & wait"]
    environment: {V: "${V:-1}"}
    ports: ["${PORT}:8000"]
    volumes: ["data:/data"]
    stop_grace_period: 1s
    deploy:
      update_config: {monitor: 1s}
      resources: {reservations: {cpus: "0.01"}}
volumes:
  data:
"""

FUNCTIONS = """
eventually() { until "${@:2}" 2>&1 | grep "$1"; do sleep 0.3; done; }
task() { conclave ps "$1" --json | grep -o '"task": *"[^"]*' | head -1 | cut -d'"' -f4; }
fetch() { eventually 127 cat forwarded >/dev/null; curl -s "http://$(cut -d' ' -f1 forwarded)/row"; }
"""

CONCURRENT = {
    "run": "conclave run -u root -c 0.01 'echo output; exit 7' => 7 output",
    "service": """
        conclave run --name s$N -u root -c 0.01 'echo started; exec sleep 999'
        conclave ps s$N => 0 running
        eventually started conclave logs s$N
        conclave inspect s$N => 0 sleep
        conclave why s$N
        conclave task ls => 0 RUNNING
        task s$N >task; conclave task show $(<task) => 0 RUNNING
        conclave task logs $(<task) => 0 started
        conclave task stats $(<task) => 0 processes
        echo piped | conclave task exec -i $(<task) cat => 0 piped
        conclave task attach $(<task) => 1 terminal
        conclave task history $(<task) => 0 RUNNING
        conclave task kill $(<task)
        conclave update -d s$N -e A=1
        conclave rollback -d s$N
        conclave restart -d s$N
        conclave history s$N
        conclave scale s$N 0
        conclave rebalance s$N
        conclave stop s$N
        conclave events s$N
        conclave down s$N
    """,
    "stack": """
        conclave up
        conclave stack ls => 0 stack
        conclave stack show => 0 web
        eventually started conclave logs web
        conclave stack run web cat /data/row => 0 row
        conclave exec web cat /data/row => 0 row
        conclave cp web:/data/row copied && cat copied => 0 row
        conclave forward web 0:8000 >forwarded & fetch; kill $! => 0 row
        V=2 conclave up
        conclave stack history
        conclave stack rollback
        conclave down
    """,
    "compose": """
        conclave compose build
        conclave compose pull
        conclave compose create
        conclave compose up -d --wait
        conclave compose ps => 0 web
        conclave compose ls => 0 compose
        eventually started conclave compose logs
        conclave compose exec -T web cat /data/row => 0 row
        conclave compose run --rm -T web cat /data/row => 0 row
        conclave compose cp compose.yaml web:/data/file
        conclave compose images => 0 base
        conclave compose port web 8000 => 0 :80
        conclave compose stats --no-stream => 0 web
        conclave compose top => 0 httpd
        conclave compose restart
        conclave compose scale web=1
        conclave compose kill
        conclave compose start
        conclave compose stop
        conclave compose wait web | cat => 0 exited with
        conclave compose rm -f
        conclave compose down
    """,
    "volume": """
        head -c 3000000 /dev/urandom >data; tar cf in.tar data; conclave volume load v$N in.tar --machine host3
        conclave volume ls => 0 host3
        conclave volume show v$N => 0 host3
        conclave volume save v$N out.tar && mkdir out && tar xf out.tar -C out && cmp data out/data
        conclave volume snapshot v$N => 0 taken
        conclave volume history v$N => 0 snapshot
        conclave volume restore v$N => 0 restored
        conclave volume verify v$N => 1 replicated
        conclave volume repair v$N => 1 replicated
        conclave volume choose v$N host3
        conclave volume move v$N host2
        conclave volume give v$N heir
        conclave volume abandon v$N --role heir --machine host2
        conclave volume rm v$N --role heir --machine host2
    """,
    "incidents": """
        conclave incidents
        conclave incidents 999999 => 1 not found
        conclave stats
    """,
    "proxy": """
        conclave proxy status => 1 not deployed
        conclave proxy up --address 10.0.0.3 => 64 is the address of host3
    """,
    "rotation": """
        conclave key rotate --plan => 0 retire the old key
        conclave key show => 1 No key rotation
        conclave cert rotate --plan => 0 trust both CAs
        conclave cert bundle => 0 BEGIN CERTIFICATE
        conclave cert trust
    """,
    "drill": """
        conclave drill ls
        conclave drill show 999 => 1 not found
        conclave drill leader --plan --probe none => 64 invalid probe URL
        conclave drill machine none --plan => 1 No active machine
        conclave drill zone none --plan => 1 No active zone
    """,
    "operation": """
        conclave operation ls
        conclave operation show 999 => 1 not found
        conclave operation pause 999 => 1 not found
        conclave operation resume 999 => 1 not found
        conclave operation cancel 999 => 1 not found
        conclave host remove absent => 1 not found
        conclave maintenance roll absent --reboot --plan => 1 was not found
        conclave upgrade apply /etc/passwd => 64 is not a .deb or .rpm
    """,
    "backup": """
        conclave backup status => 0 none
        conclave backup ls
        conclave backup setup /none --keep-daily 1000 => 64 retention count
        conclave backup run => 1 backup setup
        conclave backup key => 1 backup setup
        conclave backup pin none => 1 none
        conclave backup unpin none kept => 1 no restore point
        conclave backup cancel none => 1 none
        conclave backup test none => 1 not found
        conclave backup restore --missing => 1 backup setup
        conclave backup disable --yes
    """,
    "image": """
        conclave image push ../layout i$N:1 --role images
        conclave image ls => 0 images
        conclave image df => 0 images
        conclave image rm i$N:1 --role images
        conclave image prune --role images
        echo value | conclave secret set --config c$N
        conclave secret ls => 0 config
        conclave secret show c$N => 0 value
        conclave secret rm c$N
        conclave job run --name j$N -u root --cron '0 3 29 2 *' true
        conclave job ls => 0 29
        conclave job history j$N
    """,
    "site": """
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s$N.test -keyout site.key -out site.crt
        conclave site set-cert s$N.test --cert site.crt --key site.key
        conclave site ls => 0 supplied
        conclave site show s$N.test => 0 valid
        conclave site renew s$N.test => 1 proxy
        conclave site rm-cert s$N.test
    """,
    "batch": """
        conclave batch run -d -q --hold -u root -c 0.01 'echo output' >id
        conclave batch ls => 0 held
        conclave batch show $(<id)
        conclave batch tasks $(<id)
        conclave batch why $(<id)
        conclave batch update $(<id) --time 1h --max-running 1
        conclave batch hold $(<id)
        conclave batch cancel $(<id)
        conclave batch retry $(<id)
        conclave batch release $(<id)
        conclave batch wait $(<id)
        conclave batch logs $(<id) => 0 output
        conclave batch rm $(<id)
    """,
    "slurm": """
        sbatch --parsable --hold -D /tmp --wrap true >id
        squeue => 0 PD
        scontrol show job $(<id) => 0 PENDING
        scancel $(<id)
        sacct -j $(<id) => 0 CANCELLED
        sinfo => 0 host
        srun -D /tmp echo output => 0 output
    """,
    "access": """
        conclave user add u$N view
        conclave user ls => 0 ada
        conclave user show u$N => 0 view
        conclave user grant u$N operate
        conclave user revoke u$N operate
        conclave user token u$N | XDG_CONFIG_HOME=$PWD conclave login $ENTRY --ca-hash $HASH => 0 logged in
        conclave user rm u$N
        echo "m$N a-long-imported-secret" >users; conclave user import users view
        conclave audit ada => 0 ada
        conclave join-token create --agent >/dev/null 2>&1
        conclave join-token ls | awk '/^ *[0-9]/ {print $1}' | sort -n | tail -1 >id
        conclave join-token revoke $(<id)
    """,
    "settings": """
        conclave config set history_tasks 77$N
        conclave config get history_tasks => 0 77
        conclave role set r$N --weight 2
        conclave role ls
        conclave role show r$N
        conclave role reset r$N
        conclave reservation add host1 r$N mem:1
        conclave reservation ls => 0 host1
        conclave reservation release host1 r$N
        conclave import mesos --apply -- mesos-master --weights=w$N=2 --work_dir=/tmp/none
        conclave framework ls
        conclave framework teardown absent => 1 not found
        conclave agent ls => 0 host3
        conclave agent demand
        conclave agent release-brake
        conclave agent forget host1 => 1 unreachable
        conclave agent accept-mount host1 /absent => 1 No task
        conclave agent gone absent => 1 not found
        conclave agent revoke absent => 1 not found
    """,
    "log": """
        conclave log ls
        conclave log tail
        conclave log grep ada => 0 ada
        conclave log stat
        conclave log export entries
        conclave log show 3
        conclave state show
        conclave state diff 3 5
        conclave snapshot save backup
        conclave snapshot ls
        conclave members ls => 0 leader
    """,
}

# These affect the whole cluster, so they run after the others.
DISRUPTIVE = {
    "machines": """
        conclave agent drain host1
        conclave agent undrain host1
        conclave maintenance add host1 --in 1h --for 1h
        conclave maintenance ls => 0 host1
        conclave maintenance cancel host1
        conclave maintenance add 10.0.0.99 --in 1h --for 1h
        conclave maintenance down 10.0.0.99
        conclave maintenance up 10.0.0.99
    """,
    "members": """
        conclave members add --peer 10.0.0.9$N --json | grep -o '"id": *[0-9]*' | tr -dc 0-9 >id
        conclave members promote $(<id) => 1 learner
        conclave members demote $(<id) => 1 learner
        conclave members transfer $(<id) => 1 voter
        conclave members replace 99 --peer 10.0.0.98 => 1 99
        conclave members remove $(<id)
    """,
}

# The commands that inspect every master. They are repeated, because they also report a master that is merely slow.
INSPECT_FROZEN = {
    "status": "eventually 'MASTER_DOWN: master 1' conclave status",
    "hash": "eventually '^? *10.0.0.1:5050' conclave hash",
    "doctor": "eventually 'MASTER_DOWN: master 1' conclave doctor",
    "upgrade": "eventually 'master 1' conclave upgrade check",
    "bundle": "eventually '^master 1: ' sh -c 'rm -f b.tar.gz; conclave bundle b.tar.gz; tar xOf b.tar.gz'",
}
RELAYED = "'(10.0.0.3:5050) is unreachable from this host, and was queried'"
INSPECT_TUNNEL = {
    "status": f"eventually {RELAYED} conclave status",
    "hash": "eventually AGREE conclave hash",
    "doctor": "eventually 'agent port of master 3 was not checked' conclave doctor",
    "upgrade": f"eventually {RELAYED} conclave upgrade check",
    "bundle": "eventually master-3 sh -c 'rm -f b.tar.gz; conclave bundle b.tar.gz; tar tf b.tar.gz'",
}

PUBLIC_ADDRESSES = {
    "public": """
        conclave run -u root -c 0.01 'echo output' => 0 output
        conclave run --name p -u root -c 0.01 --constraint node.hostname==host1 'echo started; exec sleep 999'
        eventually started conclave task logs $(task p)
        conclave task exec $(task p) echo inside => 0 inside
        conclave agent gone host1 => 1 still online
    """
}
