# shellcheck shell=sh
# Sets the name, machine ID, SSH port, proxy and login of a new lab host. Runs in a chroot of the host's file system, so
# that symbolic links cannot lead to files outside the host.
umask 022
rm -f /etc/hostname /etc/hosts /etc/machine-id /etc/resolv.conf /var/lib/dbus/machine-id
echo "$NAME" >/etc/hostname
echo "$MACHINE_ID" >/etc/machine-id
mv /.lab-hosts /etc/hosts
: >/etc/resolv.conf
# Mark /etc and /var as up to date. Otherwise systemd rebuilds the linker cache and the message catalog at the first
# boot of every host.
: >/etc/.updated
: >/var/.updated

if [ "$PORT" != 22 ]; then sed -i "1i Port $PORT" /etc/ssh/sshd_config; fi

# All hosts share the clock of the machine. With -x, chronyd leaves it alone.
if [ -d /etc/apt ]; then
    mkdir -p /usr/local/lib/systemd/system/chrony.service.d
    printf '%s\n' '[Unit]' ConditionCapability= ConditionVirtualization= '[Service]' Environment=DAEMON_OPTS=-x \
        EnvironmentFile= >/usr/local/lib/systemd/system/chrony.service.d/lab.conf
fi

if [ -n "${http_proxy:-}" ]; then
    env | grep '^[a-z]*_proxy=' >>/etc/environment
    # Turn off apt's HTTP pipelining, because the lab's proxy answers only one request per connection.
    if [ -d /etc/apt/apt.conf.d ]; then echo 'Acquire::http::Pipeline-Depth "0";' >/etc/apt/apt.conf.d/99lab; fi
fi

authorize() (
    umask 077
    [ -d "$1/.ssh" ] || mkdir -p "$1/.ssh"
    if [ -s "$1/.ssh/authorized_keys" ]; then echo >>"$1/.ssh/authorized_keys"; fi
    printf '%s\n' "$AUTHORIZED_KEYS" >>"$1/.ssh/authorized_keys"
)

authorize /root
if [ "$LOGIN" != root ]; then
    if ! getent passwd -- "$LOGIN"; then
        # useradd fails if a group already has the name of the new user, as `operator` does on Debian. Make that group
        # the user's primary group.
        if getent group -- "$LOGIN"; then set -- --gid "$LOGIN"; fi
        useradd --create-home --shell /bin/bash --password '*' "$@" -- "$LOGIN"
    fi
    home=$(getent passwd -- "$LOGIN" | cut -d : -f 6)
    authorize "$home"
    chown -R -- "$LOGIN:" "$home/.ssh"
    mkdir -p /etc/sudoers.d
    printf '"%s" ALL=(ALL) NOPASSWD: ALL\n' "$LOGIN" >/etc/sudoers.d/lab
    chmod 0440 /etc/sudoers.d/lab
fi

# `unmanaged` does not report these lines, nor the files that are as old as this one.
{ cat /etc/hosts; printf '%s\n' "$AUTHORIZED_KEYS"; } >/var/lib/mesos-iac-lab.lines
