# shellcheck shell=sh
# Makes the named kernel parameters writable on a host. Prints the names of the simulated ones.
umask 022
mkdir -p /run/lab-sysctl
for name; do
    path=/proc/sys/$(echo "$name" | tr ./ /.)
    # The resource reports unknown and read-only parameters.
    case $(stat -c %A "$path") in -rw*) ;; *) continue ;; esac
    case $name in
        # These parameters belong to the network namespace of the host.
        net.ipv[46].* | net.core.somaxconn)
            [ ! -w "$path" ] || continue
            mount --bind "$path" "$path"
            mount -o remount,bind,rw "$path"
            ;;
        *)
            echo "$name"
            [ ! -w "$path" ] || continue
            copy=$(mktemp -p /run/lab-sysctl)
            cat "$path" >"$copy"
            chmod --reference="$path" "$copy"
            mount --bind "$copy" "$path"
            ;;
    esac
done
