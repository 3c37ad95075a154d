#!/usr/bin/env bash
# Usage: assemble.sh DIR COMPOSE
# The part of build.sh that needs root. It works in DIR, and writes the guest's files to DIR/out.
set -euo pipefail
umask 022
here=$(dirname "$0")
compose=$2
cd "$1"

# Docker starts no container without apparmor.
packages='systemd systemd-sysv libpam-systemd udev dbus sudo curl ca-certificates iproute2 iptables procps kmod
	openssl logrotate python3 nginx-light busybox-static pebble dnsmasq-base docker.io apparmor skopeo
	containernetworking-plugins postgresql'

# The kernel is only downloaded, because its installation needs /proc, which a container may not mount.
download_kernel='export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG
	apt-get download $(apt-cache depends linux-image-cloud-amd64 | grep -o "linux-image-[0-9].*")'

# The host's apt settings say how to reach the mirror.
apt-config dump Acquire::http Acquire::https >apt.conf
mmdebstrap --mode=root --variant=minbase --architectures=amd64 --skip=chroot/mount --aptopt="$PWD/apt.conf" \
	--dpkgopt=force-unsafe-io --include="$(echo $packages)" --customize-hook="$download_kernel" bookworm root
rm -f root/etc/{apt/apt.conf.d,dpkg/dpkg.cfg.d}/99mmdebstrap

dpkg -x linux-image-*.deb kernel
cp kernel/boot/vmlinuz-* out/vmlinuz
mkdir -p root/usr/lib/modules
mv kernel/lib/modules/* root/usr/lib/modules/
version=$(ls root/usr/lib/modules)
depmod -b root "$version"

mkdir -p initrd/{dev,root}
cp root/bin/busybox "$here/init" initrd/
modprobe -d root -S "$version" --show-depends -a virtio_pci virtio_blk virtio_console |
	awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
	while read -r module; do
		cp "$module" initrd/
		basename "$module"
	done >initrd/modules
(cd initrd && find . | cpio --quiet -o -H newc) >out/initrd

install -D "$compose" root/usr/libexec/docker/cli-plugins/docker-compose
install "$here/agent.sh" root/usr/local/sbin/agent
cp "$here/agent.service" root/etc/systemd/system/
echo guest >root/etc/hostname
echo '127.0.0.1 localhost guest' >root/etc/hosts
echo 'nameserver 127.0.0.1' >root/etc/resolv.conf

# An emulated CPU is slow, so the guest starts only what a test enables.
units=root/etc/systemd/system
rm -rf $units/timers.target.wants $units/*.wants/{docker,containerd,nginx,postgresql,e2scrub_reap}.*
ln -s /dev/null $units/getty.target
ln -s /dev/null $units/systemd-udev-trigger.service
ln -s ../agent.service $units/multi-user.target.wants/

mke2fs -q -t ext4 -d root out/base.img 8G
