# shellcheck shell=sh
# Gives a new host its identity. Runs in the root directory of the host, so that links cannot lead outside of it.
umask 022
rm -f /etc/hostname /etc/hosts /etc/machine-id /etc/resolv.conf /var/lib/dbus/machine-id
echo "$NAME" >/etc/hostname
echo "$MACHINE_ID" >/etc/machine-id
mv /.lab-hosts /etc/hosts
: >/etc/resolv.conf
# Otherwise systemd updates the linker cache and the message catalog at the first boot of every host.
: >/etc/.updated
: >/var/.updated

if [ "$PORT" != 22 ]; then sed -i "1i Port $PORT" /etc/ssh/sshd_config; fi

if [ -n "${http_proxy:-}" ]; then
    env | grep '^[a-z]*_proxy=' >>/etc/environment
    # The proxy answers one request per connection.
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
        # Debian has groups without users, such as `operator`.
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
