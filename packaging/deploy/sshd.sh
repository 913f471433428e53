#!/bin/sh
# Starts the private sshd, seedpeer-ssh.socket, and installs openssh-server if it is missing.
# No TCP port opens, and an sshd that the machine already has stays as it is.
#
# usage: copy it to settings/.sshd.sh, and deploy that folder; see remote.md in the manual
#
# It runs as root at each push. exit status: 0 the sshd is ready, others if not.
set -e
CONFIG=/etc/ssh/seedpeer_config
KEYS=/etc/seedpeer/config.ini.d/.ssh-keys

fail() {
	echo "sshd.sh: $1" >&2
	exit 1
}

install_sshd() {
	# Debian starts a new sshd on port 22, unless this file exists.
	echo 'Written by sshd.sh of Seed and Peer, to keep port 22 closed.' >/etc/ssh/sshd_not_to_be_run
	# Another apt may hold the lock of the lists, and the present ones may do.
	apt-get -q update || :
	# The variables keep debconf from asking questions, and needrestart from restarting services.
	DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get -qy -o DPkg::Lock::Timeout=120 \
		--no-install-recommends --no-remove install openssh-server
}

systemctl cat seedpeer-ssh.socket >/dev/null 2>&1 ||
	fail 'this machine lacks seedpeer-ssh.socket; upgrade it to Seed and Peer 0.17.0 or later'
ssh-keygen -lf - <$KEYS >/dev/null || fail "$KEYS has no public key"
[ -x /usr/sbin/sshd ] || install_sshd
mkdir -p /run/sshd
/usr/sbin/sshd -t -f $CONFIG
systemctl --quiet enable --now seedpeer-ssh.socket
