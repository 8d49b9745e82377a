# shellcheck shell=bash
# Helpers that build and run the control program (control.rs), take the build lock, and handle files.

control() {
    "$CONTROL" "$STATE" "$@"
}

# Builds control.rs and copies it to the state directory, unless the existing copy was built from the current sources.
ensure_control() {
    local sources program
    sources=$(cat "$HERE/control.rs" "$HERE"/../../mesos-iac/core/src/lab/{*.rs,scripts/*} | sha256sum)
    if [[ -x $CONTROL && $(read_if_there "$CONTROL.stamp") == "$sources" ]]; then return; fi
    command -v cargo >/dev/null || fail "cannot build control.rs: cargo is not in PATH"
    say "building control.rs"
    program=$(cd "$HERE" && cargo build --quiet --example testbed_control --message-format json-render-diagnostics \
        </dev/null {LOCK}>&- | sed -n 's|.*"executable":"\([^"]*/testbed_control\)".*|\1|p')
    mkdir -p "$STATE/bin"
    replace_file "$CONTROL" 0755 <"$program"
    replace_file "$CONTROL.stamp" 0644 <<<"$sources"
}

# Prevents concurrent builds. The lock is outside of the state directory, because `destroy` removes that directory.
take_lock() {
    mkdir -p /run/lock
    exec {LOCK}>"/run/lock/testbed${STATE//\//-}.lock"
    if ! flock --nonblock "$LOCK"; then
        say "waiting for another invocation to end"
        flock --timeout 900 "$LOCK" || fail "still locked by another invocation after 15 minutes"
    fi
}

# Replaces a file atomically with standard input.
replace_file() {
    local path=$1 mode=$2
    cat >"$path.new"
    chmod "$mode" "$path.new"
    mv "$path.new" "$path"
}

# Removes a directory tree in the state directory, unless something is mounted in it.
remove_tree() {
    local tree=$1 mounted
    [[ -e $tree ]] || return 0
    [[ $tree == "$STATE"/?* ]] || fail "refusing to remove $tree: not in $STATE"
    mounted=$(awk -v tree="$tree" '$2 == tree || index($2, tree "/") == 1 { print $2 }' /proc/self/mounts)
    [[ -z $mounted ]] || fail "refusing to remove $tree: still mounted: $mounted"
    rm -rf --one-file-system "$tree"
}

# Prints a small file, or nothing if the file is missing. With $(<FILE), a missing file would exit the shell.
read_if_there() {
    local content=
    read -r -d '' content 2>/dev/null <"$1" || true
    printf '%s' "$content"
}
