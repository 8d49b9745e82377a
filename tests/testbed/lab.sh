#!/bin/bash
# Tests the command `lab` and the option `--lab` of a cluster program. The lab hosts boot from the testbed's base image.
#
# usage: lab.sh        (as root, after `testbed.sh install`)

# Single-quoted commands are expanded by the shell of a host, or by perl.
# shellcheck disable=SC2016
set -euo pipefail
cd "$(dirname "$0")/../.."

tests/testbed/testbed.sh base
eval "$(tests/testbed/testbed.sh env)"
cargo build --quiet --example testbed_lab
SCRATCH=$(realpath "$(mktemp -d /var/tmp/mesos-iac-lab.XXXXXX)")
export MESOS_IAC_LAB_DIR=$SCRATCH/labs no_proxy=127.0.0.1
NAMESPACE=mesos-iac-$(printf %s "$MESOS_IAC_LAB_DIR/cluster-lab" | sha256sum | cut -c 1-8)
readonly PROGRAM=("${CARGO_TARGET_DIR:-target}/debug/examples/testbed_lab" --inputs "$SCRATCH/inputs.toml")
readonly HOSTS='lab-0-[0-4]' IMAGE=(--image "$MESOS_IAC_TESTBED_DIR/base")
# The definition pins this SSH host key for lab-0-0, as it would for a production host. The lab's copy of that host has
# a different key, so the tests pass only if `--lab` ignores the pin.
export LAB_HOST_KEY=SHA256:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA

mkdir "$MESOS_IAC_LAB_DIR"
cat >"$SCRATCH/inputs.toml" <<'END'
[host]
lab-0-0 = { address = "192.0.2.1" }
lab-0-1 = { address = "203.0.113.255", user = "admin", port = 2222 }
lab-0-2 = { address = "db.example.test" }
lab-0-3 = { address = "198.18.0.1", connect = "public.example.test" }
END

# Start an HTTP server for the testbed's package repository on the loopback interface. The server prints its port.
exec {server}< <(cd "$MESOS_IAC_TESTBED_DIR/repo" && exec perl -MIO::Socket::INET -e '
    my $listener = IO::Socket::INET->new(LocalAddr => "127.0.0.1", Listen => 5);
    syswrite STDOUT, $listener->sockport . "\n";
    while (my $client = $listener->accept) {
        my ($name) = do { local $/ = "\r\n\r\n"; <$client> } =~ m{([^/]*) HTTP};
        my $status = open(my $file, "<", $name) ? "200 OK" : "404 Not Found";
        print $client "HTTP/1.0 $status\r\nContent-Length: ", -s $name || 0, "\r\n\r\n", <$file>;
    }')
server_pid=$!
trap 'kill "$server_pid"; "${PROGRAM[@]}" lab down && rm -r "$SCRATCH"' EXIT
read -r -u "$server" port

fail() {
    printf 'lab: FAILED: %s\n' "$*" >&2
    exit 1
}

# Runs the cluster program, which must exit with the code $1 and print the text $2.
expect() {
    local code=$1 text=$2 status=0 output
    shift 2
    output=$("${PROGRAM[@]}" "$@" 2>&1 </dev/null) || status=$?
    [[ $status -eq $code && $output == *"$text"* ]] || fail "$*: expected code $code and '$text', got $status: $output"
}

# Prints which traces of the lab exist on this machine: mounts, namespaces, cgroups, processes or files.
traces() {
    if grep -qe "$SCRATCH" -e "$NAMESPACE" /proc/self/mounts; then echo mounts; fi
    if compgen -G "/run/netns/$NAMESPACE*" >/dev/null; then echo namespaces; fi
    if [[ -n $(find /sys/fs/cgroup -maxdepth 2 -name "$NAMESPACE") ]]; then echo cgroups; fi
    if pgrep --full "$MESOS_IAC_LAB_DIR" >/dev/null; then echo processes; fi
    if [[ -n $(ls -A "$MESOS_IAC_LAB_DIR"; compgen -G "/run/systemd/nspawn/*/$NAMESPACE*") ]]; then echo files; fi
}

expect_no_traces() {
    [[ -z $(traces) ]] || fail "left behind: $(traces | xargs)"
}

bad_input_changes_nothing() {
    local output
    expect 1 'the lab is not running' apply --lab
    expect 1 'cannot be used with `--sandbox`' apply --lab --sandbox "$SCRATCH"
    expect 1 'matches no host' lab up lab-1
    expect 1 'expected a root directory with systemd' lab up --image "$SCRATCH"
    expect 1 'foreign is declared as ubuntu 24.04' lab up "${IMAGE[@]}"
    expect 1 'expected HOST or HOST:PORT' lab up --allow a/b
    expect 1 'expected an existing directory' lab up --mount "$SCRATCH/missing"
    expect 0 '' lab down
    # Run the program through a file descriptor, because the unprivileged user may be unable to enter its directory.
    output=$(setpriv --reuid 65534 /proc/self/fd/3 lab up 3<"${PROGRAM[0]}" 2>&1) || true
    [[ $output == *'the lab needs root'* ]] || fail "without root: $output"
    expect_no_traces
}

five_hosts_converge() {
    expect 0 203.0.113.255 lab up "$HOSTS" "${IMAGE[@]}"
    [[ $(traces | xargs) == 'mounts namespaces cgroups processes files' ]] || fail "traces: $(traces | xargs)"
    expect 2 /etc/lab/greeting plan --lab "$HOSTS" --detailed-exitcode
    expect 2 /etc/lab/greeting apply --lab --limit "$HOSTS" --detailed-exitcode
    expect 0 up lab up "$HOSTS"
    expect 0 '' apply --lab --limit "$HOSTS" --detailed-exitcode
    expect 0 192.0.2.1 facts --lab lab-0-0
    expect 0 admin run --lab lab-0-1 --transport openssh -- printenv SUDO_USER
    expect 7 hello lab exec lab-0-4 -- sh -c 'cat /etc/lab/greeting; exit 7'
    expect 0 SSH-2.0 lab exec lab-0-1 -- bash -c 'head -n 1 </dev/tcp/db.example.test/22'
    expect 5 'not running in the lab: lab-0-9' facts --lab lab-0-9 --connect-timeout 1s
}

proxy_reaches_only_allowed_servers() {
    local install="echo 'deb [trusted=yes] http://127.0.0.1:$port ./' >/etc/apt/sources.list
        unset no_proxy; apt-get update && apt-get install --assume-yes hello && hello"
    expect 100 "lab up --allow 127.0.0.1:$port" lab exec lab-0-0 -- sh -c "$install"
    expect 0 up lab up lab-0-0 --allow "127.0.0.1:$port"
    expect 0 'Hello, world!' run --lab lab-0-0 -- sh -c "$install"
}

single_hosts_are_reset_and_removed() {
    expect 0 '' lab reset lab-0-4
    expect 0 '' run --lab lab-0-4 -- test ! -e /etc/lab
    expect 1 'already exists with another' lab up lab-0-4 --mount "$MESOS_IAC_TESTBED_DIR/repo"
    expect 0 '' lab down lab-0-4
    expect 1 'the lab has no host lab-0-4' lab shell lab-0-4
    expect 0 hello lab exec lab-0-3 cat /etc/lab/greeting
}

down_leaves_nothing() {
    expect 0 '' lab down
    expect_no_traces
}

# Starts `lab up`, and kills it as soon as it has created the path $1 in the lab's directory.
kill_up_at() {
    local pid
    "${PROGRAM[@]}" lab up "$HOSTS" "${IMAGE[@]}" >/dev/null 2>&1 &
    pid=$!
    until [[ -e $MESOS_IAC_LAB_DIR/cluster-lab/$1 ]]; do kill -0 "$pid" || fail "'lab up' did not create $1"; done
    kill -KILL "$pid"
    if wait "$pid" 2>/dev/null; then fail "'lab up' ended before it was killed"; fi
}

killed_up_leaves_nothing() {
    local file
    for file in proxy.json hosts/lab-0-0/{root/etc,prepared,console.log}; do
        kill_up_at "$file"
        down_leaves_nothing
    done
}

killed_up_can_be_repeated() {
    kill_up_at hosts/lab-0-1/root/etc
    expect 0 up lab up lab-0-1
    expect 0 lab-0-1 run --lab lab-0-1 -- hostname
    down_leaves_nothing
}

for test in bad_input_changes_nothing five_hosts_converge proxy_reaches_only_allowed_servers \
    single_hosts_are_reset_and_removed down_leaves_nothing killed_up_leaves_nothing killed_up_can_be_repeated; do
    "$test"
    printf 'ok      %s (%d s)\n' "$test" "$SECONDS"
done
