# Fails if another input chain drops packets. With PORTs, fails only if that chain has no rule that may open one of them.
# usage: [PORT...]
nft list ruleset 2>/dev/null | awk -v ports="$*" '
    function may_accept(rule, port,    words, count, i, range) {
        if (rule !~ /dport/) return rule !~ /ct state [{ ]*(established|related)|iif(name)? "lo"|icmp|(protocol|l4proto|nexthdr) [{ ]*(1|58)[ ,]/
        if (rule ~ /[@!<>]|vmap/) return 1
        count = split(rule, words, /[ ,\t]+/)
        for (i = 1; i <= count; i++)
            if (words[i] == port || split(words[i], range, "-") == 2 && range[1] + 0 <= port && port <= range[2] + 0) return 1
        return 0
    }
    /^table / { table = $2 " " $3 }
    table == "inet firewall" || table ~ /^(ip6|arp|bridge|netdev) / { next }
    /hook input .*policy drop/ || is_input && /^[ \t]*(counter packets [0-9]+ bytes [0-9]+ )?(drop|reject)/ { drops[table] = 1 }
    /hook input/ { is_input = 1; next }
    /^\t}/ { is_input = 0 }
    /accept/ && !/ hook / { rules[table] = rules[table] "\n" $0 }
    END {
        for (table in drops) {
            blocked = ""
            count = split(ports, list, " ")
            for (p = 1; p <= count; p++) {
                is_open = 0
                for (r = split(rules[table], lines, "\n"); r > 1; r--) if (may_accept(lines[r], list[p] + 0)) is_open = 1
                if (!is_open) blocked = blocked " " list[p]
            }
            if (count == 0) print "the table `" table "` drops incoming packets too, so a port must be open there as well."
            else if (blocked != "") print "the table `" table "` blocks port" blocked "; open it there, or retire those rules, for example with `service(\"nftables\").disabled().stopped()`"
            else continue
            found = 1
        }
        exit found
    }' || exit 1
if [ $# = 0 ] && grep -qs filter /proc/net/ip_tables_names && iptables-legacy -S INPUT 2>/dev/null | grep -qE -- '^-(P INPUT|A INPUT -j) (DROP|REJECT)'; then
    echo 'iptables drops incoming packets too, so a port must be open there as well.'
    exit 1
fi
