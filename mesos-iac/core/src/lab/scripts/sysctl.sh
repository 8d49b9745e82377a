# shellcheck shell=sh
# Makes the kernel parameters in the arguments writable on a lab host. A lab host is a container, so it shares most
# parameters with the machine that runs the lab. The script simulates a shared parameter by mounting a plain file over
# it, and prints the name of each simulated parameter.
umask 022
mkdir -p /run/lab-sysctl
for name; do
    path=/proc/sys/$(echo "$name" | tr ./ /.)
    # Skip unknown and read-only parameters. The `sysctl` resource reports them when it is applied.
    case $(stat -c %A "$path") in -rw*) ;; *) continue ;; esac
    case $name in
        # Each host has its own network namespace, and so its own copy of these parameters. Make the real ones writable.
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
