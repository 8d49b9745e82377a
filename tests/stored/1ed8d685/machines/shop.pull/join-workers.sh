#!/bin/sh
# Written by mesos-iac. Joins the pool workers of the lab "shop".
# This file contains secrets. Run it as root: sh FILE [--template]
set +avx
store='/run/mesos-iac-lab-store'
region=''
ca=''
login=''
signing_key=''
agents='x86_64 d7d1e06ccdc80c89581135a070fe7afe735293e882856d526a92f3ddec8b6367 6237480 98f7d6d7fc73695350c431c4e246fca3daced34b97dfecce1c391f49f23ea346'
enrollment='{"format":1,"host":"workers","address":{"directory":"/run/mesos-iac-lab-store"},"login":null,"keys":{"format":1,"cluster":"shop","number":1,"root":"8966e6f5033ca3b1099bbfc1a06510372b0a644ba338ab3d9ee1eab99f03bbd186ff92dd8d1946c13da42ce5a7ea2c64b1a5a4ab0422e5ccfcd428eb4de5b459","publish":"8379ff21c388d5f13e95cc10ec02d56811ea9e158c25464bf8232d6643520c5f02a6907e394bd0009af2798150370041482574468ed683cb1e9bd2443099f474","read":"23466c1546fb71c7f40d0223f3c2930fa27b8606415b7535a0a63740d7cd683bd5dd8e48ee199a55eb6a57dbb0c636651629020fac9eb32122f09c7989edfe3d"},"floor":{"keys":1,"release":0,"step":1},"pool_key":"mesos-iac-private-key-1:474685e07c432da18a7bab0b33d2c134b0e698925b577eb099662d66c2a1f98b","every":"2s","drift_every":"30m","repairs_drift":true}'

# shellcheck shell=sh disable=SC2154
# Only built-in commands get secrets as arguments, so the list of processes shows none.

fail() {
    printf 'cannot join the pool: %s\n' "$1" >&2
    exit 1
}

sha256() {
    sum=$(sha256sum)
    printf %s "${sum%% *}"
}

# Prints $3 bytes: the hexadecimal digits $1, padded with zeros, each byte XOR $2.
print_bytes() {
    digits=$1 left=$3
    while [ "$left" -gt 0 ]; do
        digits=${digits}00
        rest=${digits#??}
        byte=0x${digits%"$rest"}
        byte=$((byte ^ $2)) digits=$rest left=$((left - 1))
        printf %b "\\0$((byte / 64))$((byte / 8 % 8))$((byte % 8))"
    done
}

hmac() {
    inner=$({ print_bytes "$1" 54 64; printf %s "$2"; } | sha256)
    { print_bytes "$1" 92 64; print_bytes "$inner" 0 32; } | sha256
}

# Prints the headers of Signature Version 4, which curl has only from release 7.75.
sign_request() {
    now=$(date -u +%Y%m%dT%H%M%SZ) empty=$(sha256 </dev/null) key=$signing_key
    scope=${now%T*}/$region/s3/aws4_request names='host;x-amz-content-sha256;x-amz-date'
    request=$(printf 'GET\n/%s\n\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%s' \
        "${url#*://*/}" "$server" "$empty" "$now" "$names" "$empty" | sha256)
    request=$(printf 'AWS4-HMAC-SHA256\n%s\n%s\n%s' "$now" "$scope" "$request")
    for part in "${now%T*}" "$region" s3 aws4_request "$request"; do key=$(hmac "$key" "$part"); done
    printf 'header = "%s"\n' "Host: $server" "x-amz-content-sha256: $empty" "x-amz-date: $now" \
        "Authorization: AWS4-HMAC-SHA256 Credential=$login/$scope, SignedHeaders=$names, Signature=$key"
}

# User data runs without a login, which would read this file.
read_proxies() {
    [ -r /etc/environment ] || return 0
    while IFS='=' read -r name value || [ -n "$name" ]; do
        name=${name#export } value=${value#[\"\']}
        case $name in http_proxy | https_proxy | no_proxy | HTTPS_PROXY | NO_PROXY) export "$name=${value%[\"\']}" ;; esac
    done </etc/environment
}

read_object() {
    url=$store/objects/$object
    case $url in /*) cat "$url"; return ;; esac
    server=${url#*://}
    server=${server%%/*}
    read_proxies
    {
        case ${server%:[0-9]*} in localhost | 127.*[0-9] | '[::1]') echo 'noproxy = "*"' ;; esac
        if [ -n "$ca" ]; then printf '%s\n' "$ca" >ca.pem; echo 'cacert = ca.pem'; fi
        if [ -n "$signing_key" ]; then sign_request; elif [ -n "$login" ]; then printf 'user = "%s"\n' "$login"; fi
    } | curl -q -fgsS --connect-timeout 20 --speed-time 30 --speed-limit 100 --max-time 3600 --config - "$url"
}

download() {
    problem="the agent in $store is unavailable or damaged; check the network, the clock and the free space,"
    problem="$problem or make a new script with 'enroll --pool'"
    read_object | head -c "$size" >agent.gz
    [ "$(sha256 <agent.gz)" = "$object" ] && gzip -dc <agent.gz >agent && [ "$(sha256 <agent)" = "$digest" ]
}

enroll() {
    problem=$(printf '%s\n' "$enrollment" | "$work/agent" --pull-client enroll "$@" 2>&1 >/dev/null)
    case $? in
    0) ;;
    75) return 1 ;; # a temporary failure
    *) fail "${problem:-the agent has failed without a message}" ;;
    esac
}

retry() {
    attempt=1 delay=1
    until "$@"; do
        [ "$attempt" -lt "$attempts" ] || fail "$problem"
        printf 'trying again in %s s: %s\n' "$delay" "$problem" >&2
        sleep "$delay"
        attempt=$((attempt + 1)) delay=$((delay < 16 ? delay * 2 : 30))
    done
}

select_agent() {
    arch=$(uname -m)
    # shellcheck disable=SC2086
    set -- $agents
    while [ $# -gt 0 ] && [ "$1" != "$arch" ]; do shift 4; done
    [ $# -gt 0 ] || fail "no agent for $arch; run 'build-agent --arch $arch', and then 'enroll --pool' again"
    object=$2 size=$3 digest=$4
}

# Hardened systems allow no execution in /tmp.
enter_work_directory() {
    for place in "${TMPDIR:-}" /var/lib/mesos-iac/agents /opt/mesos-iac/agents /usr/local/lib/mesos-iac/agents \
        /root/.mesos-iac/agents; do
        case $place in /*) ;; *) continue ;; esac
        work=$(mkdir -p "$place" && mktemp -d "$place/.join.XXXXXX") || continue
        cd "$work" && touch agent && chmod 700 agent && [ -x agent ] && return
        cd / && rm -rf "$work"
    done 2>/dev/null
    fail 'no directory is writable and allows execution; run the script as root, or set TMPDIR'
}

main() {
    set +e -fu
    umask 077
    case $#$* in 0 | 1--template) ;; *) fail 'unknown argument: expected none, or --template' ;; esac
    attempts=${MESOS_IAC_JOIN_ATTEMPTS:-25} work=
    case $attempts in *[!0-9]* | 0* | ???????*) fail 'invalid MESOS_IAC_JOIN_ATTEMPTS: expected 1-999999' ;; esac
    case $store in /*) reader='cat' ;; *) reader='curl' ;; esac
    for program in "$reader" gzip sha256sum head mktemp; do
        command -v "$program" >/dev/null || fail "missing program $program; install it"
    done
    select_agent
    trap 'cd /; [ -z "$work" ] || rm -rf "$work"' EXIT
    trap 'exit 130' HUP INT TERM
    enter_work_directory
    retry download
    retry enroll "$@"
    case $# in
    0) echo "this machine has joined the pool; 'mesos-iac-agent status' shows its state" ;;
    *) echo 'the template is ready; empty /etc/machine-id and power it off, and each clone joins at its boot' ;;
    esac
}

# With the braces, a truncated script cannot run without its arguments.
{ main "$@"; }
