# Fails if a program gets another address or name of a database. With a UNIT, fails only if the program runs and its
# current database is still there: a host that has a new address no longer answers at the old one.
# usage: UNIT|'' FILE NAME=VALUE...
unit=$1 file=$2
shift 2
[ -z "$unit" ] || systemctl -q is-active "$unit" || exit 0

value() { sed -n "s/^$1=\"\(.*\)\"\$/\1/p" "$file"; }
answers() { timeout 3 bash -c ': <>"/dev/tcp/$0/$1"' "$(value "$1")" "$2" 2>/dev/null; }

changes=$(for new; do
    name=${new%%=*}
    old=$(grep -s "^$name=" "$file") && [ "$old" != "$new" ] || continue
    case ${unit:+$name} in
        REDIS_HOST) continue ;;
        *HOST) answers "$name" "$(value "${name%HOST}PORT")" || answers "$name" 22 || continue ;;
    esac
    printf '%s becomes %s; ' "$old" "${new#*=}"
done)
[ -n "$changes" ] || exit 0
echo "${changes}no run copies data to another database${unit:+; stop $unit, copy the data, and apply again}"
exit 1
