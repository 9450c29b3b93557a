#!/usr/bin/env bash
# Run "make demo" on an unmodified Debian machine: stock_machine.sh [--sudo] 12|13
#
# Installs Debian into a folder, boots it, and does there what README.md says. With --sudo, an ordinary user runs "sudo make
# demo". To save time, Python packages are installed and programs are compiled before the machine boots.
#
# The kernel is built from Debian's sources as user-mode Linux. It runs as a process, needs no virtualization, and is several
# times faster than an emulator.
set -euo pipefail

as_user=""
if [ "${1:-}" = --sudo ]; then as_user=1 && shift; fi
case ${1:-} in
  12) release=bookworm ;;
  13) release=trixie ;;
  *) echo "usage: stock_machine.sh [--sudo] 12|13" >&2 && exit 2 ;;
esac
cache=${KUBEBLOCKS_LAB_CACHE:-$HOME/.cache/kubeblocks-lab}
work=$cache/stock-machine/$release
root=$work/root
kernel=$cache/stock-machine/kernel
started=$SECONDS

log() { echo "[$((SECONDS - started)) s] $*"; }

# inside FOLDER COMMAND: run a command with this folder as root directory, and the stock machine's files in /machine.
inside() {
  unshare --mount --fork --pid sh -ec '
    mount --rbind /sys "$0/sys"; mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"
    cp /etc/resolv.conf "$0/etc/"; cp /etc/ssl/certs/ca-certificates.crt "$0/etc/ssl/certs/"
    mkdir -p "$0/machine"; mount --bind "$1" "$0/machine"; shift; exec chroot "$0" "$@"' "$1" "$work" "${@:2}"
}

install_kernel() {
  local packages=ca-certificates,gcc,libc6-dev,make,flex,bison,bc,xz-utils,linux-source
  debootstrap --variant=minbase --include="$packages" unstable "$kernel" >"$work/debootstrap.log"
  cp tests/stock_machine.config "$kernel/usr/src/"
  inside "$kernel" sh -ec '
    cd /usr/src && tar xf linux-source-*.tar.xz && cd linux-source-*/
    make ARCH=um defconfig && scripts/kconfig/merge_config.sh -m .config ../stock_machine.config && make ARCH=um olddefconfig
    make ARCH=um -j"$(nproc)" linux && cp linux /usr/bin/linux.uml && rm -r /usr/src/linux-source-*/' >>"$work/debootstrap.log" 2>&1
}

install_debian() {
  # What somebody has who installed Debian, and what README.md asks for.
  debootstrap --include=python3,make,git,sudo,ca-certificates,systemd-sysv "$release" "$root" >"$work/debootstrap.log"
  inside "$root" useradd --create-home --shell /bin/bash user
  echo 'user ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/user"
}

prepare() {
  # The same paths as on this machine, because the names of builds depend on them.
  rm -rf "$root/srv/demo"
  git clone --quiet . "$root/srv/demo"
  # Debian has no Python that is new enough, so the machine gets a copy of this one.
  python=$(python3 -c 'import sys; print(sys.base_prefix)')
  mkdir -p "$root$python"
  cp --archive "$python/." "$root$python"
  inside "$root" env HOME=/root make -C /srv/demo setup PYTHON="$python/bin/python3"
  mkdir -p "$root$cache"
  cp --archive "$cache/programs" "$cache/crds" "$root$cache/"
  inside "$root" env HOME=/root /srv/demo/.venv/bin/lab build --demo
}

write_service() {
  cat >"$root/srv/run.sh" <<SCRIPT
# The kubelet wants to know the clock speed, which this kernel does not report.
(cat /proc/cpuinfo; echo "cpu MHz : 2000.000") >/run/cpuinfo && mount --bind /run/cpuinfo /proc/cpuinfo
. /etc/os-release && echo "\$PRETTY_NAME, \$(uname -r), \$(stat -f -c %T /sys/fs/cgroup), \$(/srv/demo/.venv/bin/python --version)"
cd /srv/demo
${as_user:+runuser -u user -- sudo }make demo
echo "make demo: exit code \$?"
SCRIPT
  cat >"$root/etc/systemd/system/demo.service" <<'UNIT'
[Unit]
After=multi-user.target
[Service]
Type=oneshot
Environment=HOME=/root LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ExecStart=-/bin/bash /srv/run.sh
ExecStopPost=/bin/systemctl --no-block poweroff
StandardOutput=tty
TTYPath=/dev/console
[Install]
WantedBy=multi-user.target
UNIT
  mkdir -p "$root/etc/systemd/system/multi-user.target.wants"
  ln -sf ../demo.service "$root/etc/systemd/system/multi-user.target.wants/"
}

boot() {
  rm -f "$work/disk"
  mkfs.ext4 -q -d "$root" "$work/disk" 24G
  # On this machine, nearly every page of a process in the other one is a mapping of its own.
  sysctl --quiet --write vm.max_map_count=4000000
  inside "$kernel" env TMPDIR=/dev/shm linux.uml mem=8G ncpus="$(nproc)" ubd0=/machine/disk root=/dev/ubda rw \
    con=null con0=null,fd:1 ssl=null seccomp=on quiet >"$work/console" 2>&1
  rm -f "$work/disk"
}

command -v debootstrap >/dev/null || { apt-get update -q && apt-get install -y -q debootstrap; }
mkdir -p "$work"
[ -e "$kernel/usr/bin/linux.uml" ] || install_kernel
[ -e "$work/installed" ] || { install_debian && touch "$work/installed"; }
log "Debian $1 installed"
prepare
write_service
log "packages installed and programs compiled"
boot
# Without the messages of the kernel and systemd.
tr -d '\r' <"$work/console" | sed -n '/Debian GNU.*Python/,/^make demo: exit code/p' |
  grep -v -E '^(kbl-|epollctl|device |cni|veth)' | tee "$work/demo.log"
log "the machine has ended"
grep -q '^make demo: exit code 0' "$work/demo.log"
