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
    now=$(date -u ${store_time:+-d "$store_time"} +%Y%m%dT%H%M%SZ) empty=$(sha256 </dev/null) key=$signing_key
    scope=${now%T*}/$region/s3/aws4_request names="host;x-amz-content-sha256;x-amz-date${token:+;x-amz-security-token}"
    set -- "host:$server" "x-amz-content-sha256:$empty" "x-amz-date:$now" ${token:+"x-amz-security-token:$token"}
    request=$({ printf 'GET\n/%s\n\n' "${url#*://*/}"; printf '%s\n' "$@"; printf '\n%s\n%s' "$names" "$empty"; } | sha256)
    request=$(printf 'AWS4-HMAC-SHA256\n%s\n%s\n%s' "$now" "$scope" "$request")
    for part in "${now%T*}" "$region" s3 aws4_request "$request"; do key=$(hmac "$key" "$part"); done
    printf 'header = "%s"\n' "$@" \
        "Authorization: AWS4-HMAC-SHA256 Credential=$login/$scope, SignedHeaders=$names, Signature=$key"
}

json_field() {
    printf %s "$output" | sed -n 's/.*"'"$1"'"[[:space:]]*:[[:space:]]*"\([^"]*\)".*/\1/p' | sed 's,\\/,/,g'
}

# Reads a login with an optional token in a second line, or the JSON of AWS's `credential_process`.
run_login_command() {
    output=$(sh -c "$login_command" </dev/null | tr -d '\r')
    case $output in
    *'"AccessKeyId"'*) login=$(json_field AccessKeyId):$(json_field SecretAccessKey) token=$(json_field SessionToken) ;;
    *:*) login=$(printf '%s\n' "$output" | sed -n 1p) token=$(printf '%s\n' "$output" | sed -n 2p) ;;
    *) return 1 ;;
    esac
    if [ -z "$region" ]; then
        login=$(printf %s "$login" | sed 's/["\\]/\\&/g')
        return
    fi
    key=AWS4${login#*:} login=${login%%:*}
    signing_key=$(printf %s "$key" | if [ ${#key} -gt 64 ]; then sha256; else od -An -v -tx1 | tr -d ' \n'; fi)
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
    } | curl -q -gsS --connect-timeout 20 --speed-time 30 --speed-limit 100 --max-time 3600 -D headers --config - "$url"
}

download() {
    problem="the command for the login of the store has printed none"
    [ -z "$login_command" ] || run_login_command || return
    # The clock of a new machine may be wrong, so a further attempt signs with the time of the last answer.
    store_time=$([ ! -f headers ] || sed -n 's/^[Dd]ate: \(.*GMT\).*/\1/p' headers | sed -n '$p')
    problem="the agent in $store is unavailable or damaged; check the network, the clock and the free space,"
    problem="$problem or make a new script with 'enroll --pool'"
    read_object | head -c "$size" >agent.gz
    # With --fail, curl before 7.75 would not save the headers of a refusal.
    [ ! -f headers ] || problem=$problem$(sed -n 's/^HTTP[^ ]* \([3-5][0-9][0-9]\).*/; the store answers with \1/p' headers)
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
    attempts=${MESOS_IAC_JOIN_ATTEMPTS:-25} work= token=
    case $attempts in *[!0-9]* | 0* | ???????*) fail 'invalid MESOS_IAC_JOIN_ATTEMPTS: expected 1-999999' ;; esac
    case $store in /*) reader='cat' ;; *) reader='curl' ;; esac
    for program in "$reader" gzip sha256sum head mktemp sed; do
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
