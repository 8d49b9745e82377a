#!/bin/bash
# Builds the agent for arm64, and applies a definition to a test host that runs this agent with qemu-user. With the
# argument `build`, only installs the tools and builds the agent. Needs root, `testbed.sh install`, and Linux 6.7 or
# newer.
set -euo pipefail
cd "$(dirname "$0")/../.."

readonly TRIPLE=aarch64-unknown-linux-gnu HOST=arm64 TESTBED=tests/testbed/testbed.sh
readonly TARGET=${CARGO_TARGET_DIR:-$PWD/target}
readonly PLACE=$TARGET/arm64
# Release of Rust for which conda-forge has the standard library for arm64.
readonly CONDA_RUST=1.94.0

fail() {
    printf 'arm64: %s\n' "$*" >&2
    exit 1
}

install_tools() {
    mkdir -p "$PLACE"
    if ! command -v aarch64-linux-gnu-gcc >/dev/null || [[ ! -f /usr/aarch64-linux-gnu/lib/libc.a ]]; then
        apt-get update -q
        DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -q --no-install-recommends \
            gcc-aarch64-linux-gnu libc6-dev-arm64-cross
    fi
    # Only unpack qemu, because installing it would register emulators for the whole machine.
    [[ -x $PLACE/usr/bin/qemu-aarch64-static ]] || (
        cd "$PLACE"
        apt-get download -q qemu-user-static
        dpkg-deb --fsys-tarfile qemu-user-static_*.deb | tar x ./usr/bin/qemu-aarch64-static
        rm qemu-user-static_*.deb
    )
    if [[ -d $(rustc --print target-libdir --target $TRIPLE) ]]; then
        compiler=rustc
    elif command -v micromamba >/dev/null; then
        compiler=$PLACE/rust/bin/rustc
        [[ -x $compiler ]] ||
            micromamba create -q -y -p "$PLACE/rust" -c conda-forge "rust=$CONDA_RUST" "rust-std-$TRIPLE=$CONDA_RUST"
    else
        compiler=rustc
        rustup target add $TRIPLE
    fi
}

on_host() {
    $TESTBED exec $HOST -- sh -ec "$1"
}

# Makes the test host look like an arm64 machine to SSH logins. The logins enter a user namespace, in which binfmt_misc
# runs arm64 programs with qemu. Without that namespace, the binfmt_misc entry would affect the whole machine. The
# host's own programs stay native, so a fake `uname` has to report aarch64.
emulate_arm64() {
    on_host 'cat >/opt/qemu; chmod 755 /opt/qemu' <"$PLACE/usr/bin/qemu-aarch64-static"
    on_host 'sh -e' <<'END' || fail 'cannot register qemu in a user namespace: expected Linux 6.7 or newer'
systemd-run --quiet --unit=emulation unshare --user --mount sleep infinity
pid=$(systemctl show --value --property=MainPID emulation)
timeout 30 sh -c "until grep -qx sleep /proc/$pid/comm; do sleep 0.1; done"
echo '0 0 65536' >/proc/$pid/uid_map
echo '0 0 65536' >/proc/$pid/gid_map
# Bytes 18 to 23 of an ELF file contain its machine and its version.
printf %s ':arm64:M:18:\xb7\x00\x01\x00\x00\x00::/opt/qemu:F' |
    nsenter --target $pid --user --mount sh -ec 'mount -t binfmt_misc none /mnt; cat >/mnt/register'
printf '#!/bin/sh\n/usr/bin/uname "$@" | sed s/x86_64/aarch64/g\n' >/opt/fake-uname
chmod 755 /opt/fake-uname
ln -s /opt/fake-uname /usr/local/bin/uname
echo "ForceCommand exec nsenter --target $pid --user sh -c \"\$SSH_ORIGINAL_COMMAND\"" >>/etc/ssh/sshd_config
systemctl restart ssh
END
}

# Runs the cluster program, which must exit with the code $1 and print the text $2.
expect() {
    local code=$1 text=$2 status=0
    shift 2
    output=$($TESTBED controller "$TARGET/debug/examples/ordinary_hosts" "$@" --format json --limit login \
        --inputs "$PLACE/inputs.toml" --set ordinary.case=server --ssh-config none \
        --identity "$MESOS_IAC_TESTBED_KEY" --known-hosts "$MESOS_IAC_TESTBED_KNOWN_HOSTS" 2>&1) || status=$?
    [[ $status -eq $code && $output == *"$text"* ]] || fail "$1: expected code $code and '$text', got $status: $output"
}

[[ $# -eq 0 || $* == build ]] || fail "invalid arguments '$*': expected none, or 'build'"
install_tools
# Build the agent without optimization to save time.
RUSTC=$compiler CARGO_PROFILE_AGENT_OPT_LEVEL=0 CARGO_PROFILE_AGENT_LTO=off CARGO_PROFILE_AGENT_CODEGEN_UNITS=16 \
    cargo agent-arm64 --quiet --target-dir "$PLACE"
printf 'arm64: agent built after %d s\n' "$SECONDS"
[[ $# -eq 0 ]] || exit 0
cargo build --quiet --example ordinary_hosts
strip -o "$PLACE/native-agent" "$TARGET/debug/examples/ordinary_hosts"

[[ -z $($TESTBED list | awk -v host=$HOST '$1 == host') ]] || fail "the host $HOST exists: run 'testbed.sh down $HOST'"
trap '$TESTBED down $HOST' EXIT
$TESTBED up $HOST
eval "$($TESTBED env)"
$TESTBED list | awk -v host=$HOST '$1 == host { printf "[host.login]\naddress = \"%s\"\n", $2 }' >"$PLACE/inputs.toml"
emulate_arm64

# The definition declares no architecture, so the cluster program must ask the host for it to choose an agent. The
# native agent is listed first, so that simply taking the first agent fails the test.
agents=(--agent "$PLACE/native-agent" --agent "$PLACE/$TRIPLE/agent/mesos-iac-agent")
expect 4 'no mesos-iac agent for aarch64' plan "${agents[@]:0:2}"
expect 2 agent_uploaded plan --detailed-exitcode "${agents[@]}"
# The agent reads the architecture with a system call, not with the fake `uname`, so this output proves that the arm64
# agent ran.
expect 2 '"arch":"aarch64"' apply --detailed-exitcode "${agents[@]}"
state=$(on_host 'hello; stat -c %U /etc/greeting; systemctl is-active greeter')
[[ $state == $'Hello, world!\ngreeter\nactive' ]] || fail "unexpected state of the host: $state"
expect 0 converged apply --detailed-exitcode "${agents[@]}"
[[ $output != *agent_uploaded* ]] || fail 'the second run uploaded the agent again'
printf 'arm64: passed after %d s\n' "$SECONDS"
