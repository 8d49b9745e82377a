# Logs in to the running server, and compares its settings with those in a file.
# usage: FILE PORT
REDISCLI_AUTH=$(sed -n 's/^requirepass "\(.*\)"$/\1/p' "$1" | sed 's/\\\(.\)/\1/g')
export REDISCLI_AUTH
address=$(sed -n 's/^bind  *-\{0,1\}//p' /etc/redis/redis.conf "$1" | tail -n 1 |
    sed -E 's/"//g; s/(.* |^)-?(127\.0\.0\.1|0\.0\.0\.0|\*)( .*|$)//; s/ .*//; s/^::\*$/::1/')
answer=$(timeout 5 redis-cli -h "${address:-127.0.0.1}" -p "$2" ping 2>&1)
case $answer in PONG | LOADING*) ;; *)
    echo "the server does not accept the declared password on port $2: $answer"
    echo 'remove `requirepass` and `user default` from the end of /etc/redis/redis.conf, and restart redis-server'
    exit 1
esac
settings=$(timeout 5 redis-cli -h "${address:-127.0.0.1}" -p "$2" config get '*')
echo "$settings" | awk -v file="$1" '
    function plain(value,    unit) {
        gsub(/"/, "", value)
        value = tolower(value)
        if (value !~ /^[0-9]+[kmg]b?$/) return value
        unit = value
        gsub(/[0-9b]/, "", unit)
        return sprintf("%.0f", value * (value ~ /b$/ ? 1024 : 1000) ^ index("kmg", unit))
    }
    NR % 2 { name = $0; next }
    { current[name] = $0 }
    END {
        while ((getline <file) > 0) {
            name = tolower($1); $1 = ""; value = substr($0, 2)
            # The server prints lists and sets of letters in a form of its own.
            if (!(name in current) || name ~ /^(requirepass|masterauth|dir|notify-keyspace-events)$/ || value ~ / /) continue
            if (plain(value) == plain(current[name])) continue
            print name " is " current[name] " instead of " value "; remove it from the end of /etc/redis/redis.conf, and restart redis-server"
            found = 1
        }
        exit found
    }'
