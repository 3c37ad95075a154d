#!/bin/bash
# Makes the guest, at 192.0.2.53, a machine of the cluster at 192.0.2.1. PostgreSQL runs here too,
# because it must share the pods' clock.
set -e
modprobe -a virtio_net overlay veth nf_conntrack
device=$(cd /sys/class/net && echo e*)
ip address add 192.0.2.53/24 dev "$device"
ip link set "$device" up
ip route add default via 192.0.2.1
sysctl -q net.ipv4.ip_forward=1
mkdir -p /etc/cni/net.d /srv/volumes/{0..9}

cat >/etc/cni/net.d/pods.conflist <<'END'
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
cat >/etc/containerd/config.toml <<'END'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/app:1"
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
END
systemctl start containerd

# One image of busybox is both the sandbox and the application.
mkdir -p image/root/{bin,srv/admin}
cd image
cp /bin/busybox root/bin
echo page | tee root/srv/index.html >root/srv/admin/index.html
tar -cf layer.tar -C root .
cat >config.json <<END
{"architecture": "amd64", "os": "linux", "config": {"Entrypoint": ["/bin/busybox", "sleep", "1d"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <layer.tar | cut -c -64)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["registry.example.com/app:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -c layer.tar ./*.json | ctr -n k8s.io images import -
for release in earlier current; do
	ctr -n k8s.io images import --base-name registry.example.com/guardyn /mnt/$release.tar
done

settings=$(echo /etc/postgresql/*/main)
echo 'host all all all trust' >>"$settings/pg_hba.conf"
printf '%s\n' "listen_addresses = '*'" 'ssl = off' 'jit = off' >>"$settings/postgresql.conf"
systemctl start postgresql

cat >/etc/kubelet.yaml <<'END'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [192.0.2.1]
clusterDomain: cluster.local
resolvConf: ""
tlsCertFile: /mnt/server.pem
tlsPrivateKeyFile: /mnt/server.key
END
systemd-run --unit kubelet /mnt/kubelet --config /etc/kubelet.yaml --kubeconfig /mnt/kubeconfig --node-ip 192.0.2.53
systemd-run --unit kube-proxy /mnt/kube-proxy --kubeconfig /mnt/kubeconfig --cluster-cidr 10.244.0.0/16
