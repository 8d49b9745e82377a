# Fails if the role would move an existing server, or lock out its clients.
# usage: CONFIG-DIRECTORY NEW-PG-HBA DECLARED-USERS IS-PORT-DECIDED
config=$1/postgresql.conf access=$1/pg_hba.conf
[ -f "$access" ] && ! head -n 1 "$access" | grep -q 'Managed by mesos-iac' || exit 0
setting() { cat "$config" "${config%/*}"/conf.d/*.conf 2>/dev/null | sed -n "s/^ *$1 *= *'\\{0,1\\}\\([^'#]*[^'# \t]\\).*/\\1/p" | tail -n 1; }
port=$(setting port)
ask() { runuser -u postgres -- psql -XAtw -p "${port:-5432}" -c "$1" 2>/dev/null; }
undeclared() { grep -vxF "$(printf '%s\n' $declared '')" | xargs; }
declared=$3
if ! users=$(ask 'SELECT rolname FROM pg_authid WHERE rolcanlogin AND rolpassword IS NOT NULL'); then
    data=$(setting data_directory)
    if ls "${data:-$1}/base" 2>/dev/null | awk '$1 + 0 >= 16384' | grep -q .; then
        echo 'the server has databases, but does not answer the user postgres; start it, so that the role can look for its clients'
        exit 1
    fi
fi
others=$(echo "$users" | undeclared)
databases=$(ask "SELECT datname FROM pg_database WHERE pg_get_userbyid(datdba) = ANY (string_to_array('$declared', ' '))" | undeclared)
status=0
if [ "$4" != true ] && [ "${port:-5432}" != 5432 ] && [ -n "$users" ]; then
    echo "the server listens on port $port, but the role would move it to 5432; set \`servers.postgres.port\`"
    status=1
fi
lost=$(NEW=$2 awk -v others="$others" -v databases="$databases" -v declared=" $3 " '
    function key(line,    word) {
        gsub(/"/, "", line)
        split(line, word, " ")
        return word[1] " " word[2] " " word[3] (word[1] == "local" ? "" : " " word[4])
    }
    BEGIN {
        for (i = split(ENVIRON["NEW"], lines, "\n"); i > 0; i--) {
            kept[key(lines[i])] = 1
            if (split(lines[i], word, " ") > 4) address[word[4]] = 1
        }
    }
    { sub(/#.*/, ""); gsub(/"/, ""); $1 = $1 }
    !NF || /^local (all|replication) (all|postgres) peer$/ { next }
    # The role has its own rule for all local users.
    key($0) in kept && key($0) != "local all all" { next }
    /^local all all / && index(ENVIRON["NEW"], $0) { next }
    {
        is_own = (index(declared, " " $3 " ") || $3 == "all" && others == "") && (databases == "" || index(declared, " " $2 " "))
        is_loopback = $4 ~ /^(127\.0\.0\.1\/32|::1\/128|localhost|samehost)$/
        if (/^host / && is_loopback && $2 == "replication" && $3 == "all") next
        if (/^host / && is_own && $5 ~ /^(md5|scram-sha-256|password|ident)$/ && (is_loopback || $4 in address)) next
        print
    }' "$access")
if [ -n "$lost" ]; then
    printf '%s\n' "the role would drop these lines of $access; add them to \`servers.postgres.access\`:" "$lost"
    case $lost in *hostssl*) echo 'the rules of the role do not demand TLS; to demand it, also add a line `hostnossl … reject`' ;; esac
    [ -z "$databases" ] || echo "databases of the declared users that the definition lacks: $databases"
    [ -z "$others" ] || echo "users with a password that the definition lacks: $others"
    status=1
fi
exit $status
