#!/bin/bash
# Make the files of a new container in SCRATCH/root, and run the command. This needs a mount namespace of its own.
# Usage: container.sh SCRATCH IMAGE ETC [VOLUME:PATH]... -- COMMAND...
set -eu
umask 022
scratch=$1 image=$2 etc=$3
shift 3

mount -t tmpfs scratch "$scratch"
cd "$scratch"
mkdir upper work root
mount -t overlay image -o "lowerdir=$image,upperdir=upper,workdir=work" root
install -m 644 "$etc"/* root/etc
mkdir root/proc root/dev
mkdir -m 1777 root/dev/shm
cp -a /dev/{null,zero,random,urandom,fd,stdin,stdout,stderr} root/dev

while [ "$1" != -- ]; do
  mkdir -p "root${1##*:}"
  mount --bind "${1%:*}" "root${1##*:}"
  shift
done
exec "${@:2}"
