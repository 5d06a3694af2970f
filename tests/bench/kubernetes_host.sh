# SPDX-License-Identifier: Apache-2.0
# kubernetes_host.sh NAME ADDRESS MEMBERS: the first process of a Kubernetes host; see orchestrator_kubernetes.py.
# It runs in the host's directory, and already has its own namespaces, including one for cgroups.
set -euo pipefail
name=$1 address=$2 members=$3
certificate=../cluster.crt key=../cluster.key

if [ $$ != 1 ] || grep -qv ':/$' /proc/self/cgroup; then
    echo "kubernetes_host.sh needs its own PID and cgroup namespaces: run ./dev bench swarm" >&2
    exit 2
fi

# After a new mount, a hierarchy shows only this host's cgroup, so the kubelet cannot reach any other.
cgroups_confine() {
    local mounts point type options
    mounts=$(findmnt --raw --noheadings --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS)
    while read -r point type options; do
        umount "$point"
        mount -t "$type" -o "$options" "$type" "$point"
        if [ "$type" = cgroup2 ]; then # A group with processes cannot pass its controllers on.
            mkdir "$point/daemons"
            echo $$ >"$point/daemons/cgroup.procs"
        fi
    done <<<"$mounts"
}

# The kubelet reads private files that have the values it wants. Only the network's sysctls, which belong to the
# namespace, stay writable.
sysctls_confine() {
    local file
    mount --rbind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    while read -r file; do
        mount --bind "sysctls/$file" "/proc/sys/$file"
    done < <(find sysctls -type f -printf '%P\n')
}

cgroups_confine
sysctls_confine
hostname "$name"
mkdir lib log
mount --bind lib /var/lib
mount --bind log /var/log
[ ! -d /opt ] || mount -t tmpfs tmpfs /opt # containerd creates a directory there.
mount --make-rshared /

etcd --name "$name" --data-dir /var/lib/etcd --initial-cluster "$members" \
    --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 \
    --listen-peer-urls "https://$address:2380" --initial-advertise-peer-urls "https://$address:2380" \
    --cert-file $certificate --key-file $key --trusted-ca-file $certificate --client-cert-auth \
    --peer-cert-file $certificate --peer-key-file $key --peer-trusted-ca-file $certificate --peer-client-cert-auth \
    >etcd.log 2>&1 &
containerd --config containerd.toml >containerd.log 2>&1 &
kube-apiserver --advertise-address "$address" --service-cluster-ip-range 10.79.0.0/24 \
    --etcd-servers https://127.0.0.1:2379 --etcd-cafile $certificate --etcd-certfile $certificate --etcd-keyfile $key \
    --tls-cert-file $certificate --tls-private-key-file $key --client-ca-file $certificate \
    --service-account-issuer bench --service-account-key-file $certificate --service-account-signing-key-file $key \
    >apiserver.log 2>&1 &

# The benchmark limits the time of these waits.
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
ctr --namespace k8s.io images import --base-name localhost/sleep ../image.tar >&2
until kubectl --kubeconfig ../kubeconfig --cache-dir cache get --raw /readyz >/dev/null 2>&1; do sleep 0.5; done

kube-controller-manager --kubeconfig ../kubeconfig --root-ca-file $certificate \
    --service-account-private-key-file $key --flex-volume-plugin-dir /var/lib/plugins >controller-manager.log 2>&1 &
kube-scheduler --kubeconfig ../kubeconfig >scheduler.log 2>&1 &
kubelet --kubeconfig ../kubeconfig --config kubelet.json --node-ip "$address" >kubelet.log 2>&1 &
wait
