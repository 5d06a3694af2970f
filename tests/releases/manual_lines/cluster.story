# The cluster that is upgraded: three hosts with a master and an agent each, certificates, a user, and a database that
# writes a named volume. Master 3 leads, so that the leader is upgraded last.
claim the_release_runs_a_service_with_a_volume
word HEX32 = echo 00112233445566778899aabbccddeeff
do conclave cert ca --dir pki && cp pki/ca.pem .
each
word MACHINE = printf h%s ID
word RACK = printf rack:r%s ID
on HOST
do cp ../machine/ca.pem .
do conclave cert master --dir ../machine/pki --cluster-id HEX32 --node ID --host HOST
do conclave cert agent --dir ../machine/pki --cluster-id HEX32 --name MACHINE --host HOST
do for kind in pem key; do mv ../machine/pki/master-*.$kind master.$kind; mv ../machine/pki/MACHINE.$kind agent.$kind; done
file conclave.conf
| [master]
| cluster-id = HEX32
| node = ID
| peers = 1=10.0.0.1,2=10.0.0.2,3=10.0.0.3
| data-dir = /var/lib/conclave
| run-dir = /var/lib/run
| election-ms = 3000
| segment-mb = 4
| tls-ca = /var/lib/ca.pem
| tls-cert = /var/lib/master.pem
| tls-key = /var/lib/master.key
| [agent]
| masters = 10.0.0.1,10.0.0.2,10.0.0.3
| work-dir = /var/lib/conclave-agent
| run-dir = /var/lib/run
| listen = HOST
| advertise = HOST
| hostname = MACHINE
| attributes = RACK
| resources = cpus:16;mem:65536;disk:8192;ports:[31000-31999]
| tls-ca = /var/lib/ca.pem
| tls-cert = /var/lib/agent.pem
| tls-key = /var/lib/agent.key
file units/conclave-master
| conclave master --config /var/lib/conclave.conf
file units/conclave-agent
| conclave agent --config /var/lib/conclave.conf
do systemctl start conclave-master && systemctl start conclave-agent
on machine
done
wait ssh root@10.0.0.1 conclave status
do ssh root@10.0.0.1 conclave user add ada admin >secret
file profile
| export CONCLAVE_MASTERS=10.0.0.1,10.0.0.2,10.0.0.3
wait conclave login 10.0.0.1 --ca ca.pem <secret
wait [ "$(conclave agent ls -o jsonl | grep -c '"connected":true')" = 3 ]
wait conclave members transfer 3
# Each start of the database adds a row to its volume, and prints all rows.
do conclave run --name db --wait 60s --constraint 'node.hostname == h1' -v dbdata:/mnt 'echo row >>/mnt/rows; echo $(cat /mnt/rows) end; exec sleep 100000'
wait conclave logs db | grep 'row end'
