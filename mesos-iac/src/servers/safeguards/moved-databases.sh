# Fails if the firewall would lose a rule for a database that is still here, although the definition has moved it.
# usage: 'NEW-RULE'... -- SERVER/DATABASE...
new=
while [ "$1" != -- ]; do
    new="$new|${1%% #*}|"
    shift
done
shift

is_in_use() {
    case $1 in
        postgres) runuser -u postgres -- psql -XAtw -p "$3" -c 'SELECT datname FROM pg_database WHERE datconnlimit <> 0' ;;
        mariadb) mariadb -NBe 'SHOW DATABASES' ;;
    esac 2>/dev/null </dev/null | grep -qxF -- "$2"
}

sed -n 's/^ *\(.* dport \([0-9]*\) accept\) # \([^ ]*\)$/\3 \2 \1/p' /etc/mesos-iac-nftables/inet-firewall.nft 2>/dev/null |
    while read -r service port rule; do
        case " $* " in *" $service "*) ;; *) continue ;; esac
        case $new in *"|$rule|"*) continue ;; esac
        is_in_use "${service%/*}" "${service#*/}" "$port" || continue
        echo "the database ${service#*/} moves to another host, and the firewall would block its clients; move the data and the clients, and then drop it here"
        exit 1
    done
