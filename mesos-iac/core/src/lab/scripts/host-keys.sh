# shellcheck shell=sh
# Replaces the SSH host keys of a lab host. Runs in a chroot of the host's file system.
install_key() {
    umask 077
    printf %s "$2" >"/etc/ssh/ssh_host_$1_key"
    umask 022
    printf %s "$3" >"/etc/ssh/ssh_host_$1_key.pub"
}

rm -f /etc/ssh/ssh_host_*
install_key ed25519 "$PRIVATE_ED25519" "$PUBLIC_ED25519"
if [ -n "$PRIVATE_RSA" ]; then install_key rsa "$PRIVATE_RSA" "$PUBLIC_RSA"; fi
