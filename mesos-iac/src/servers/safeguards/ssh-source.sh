# Fails if the run has logged in from an address outside of some networks.
# usage: ADDRESS/LENGTH...
source=$(of_session SSH_CONNECTION | sed 's/[% ].*//')
[ -n "$source" ] || exit 0

printf '%s\n' 127.0.0.0/8 ::1/128 "$@" | awk -F / -v source="$source" '
    function binary(number, width) { return width ? binary(int(number / 2), width - 1) number % 2 : "" }
    function bits(address,    parts, count, part, digits, place, text) {
        if (split(address, parts, ".") == 4) return 4 binary(parts[1], 8) binary(parts[2], 8) binary(parts[3], 8) binary(parts[4], 8)
        while ((count = split(address, parts, ":")) < 8 && sub(/::/, ":::", address)) continue
        for (part = 1; part <= count; part++) {
            digits = substr("0000" parts[part], length(parts[part]) + 1)
            for (place = 1; place <= 4; place++) text = text binary(index("123456789abcdef", substr(digits, place, 1)), 4)
        }
        return 6 text
    }
    substr(bits($1), 1, $2 + 1) == substr(bits(source), 1, $2 + 1) { found = 1 }
    END { exit !found }' && exit 0
echo "this run has logged in from $source, which the firewall would lock out; add it to \`servers.ssh.networks\`"
exit 1
