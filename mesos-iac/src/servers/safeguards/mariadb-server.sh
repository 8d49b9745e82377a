# Fails if the role cannot take over the existing server as it is.
# usage: IS-PORT-DECIDED OPENS-ALL-ADDRESSES
if ! command -v mariadbd >/dev/null && { command -v mysqld >/dev/null || [ -e /var/lib/mysql/mysql.ibd ]; }; then
    echo 'the host has MySQL, whose data MariaDB cannot open; move the data with a dump, and remove MySQL first'
    exit 1
fi
command -v mariadbd >/dev/null || exit 0
option() { my_print_defaults --mysqld | tr _ - | sed -n "s/^--$1=//p" | tail -n 1; }
port=$(option port) address=$(option bind-address)
if systemctl -q is-active mariadb && ! port=$(mariadb -NBe 'SELECT @@port' 2>&1); then
    printf '%s\n' "root cannot log in over the socket: $port" 'put its password into /root/.my.cnf'
    exit 1
fi
case $2:$address in false:* | true: | 'true:*' | true:0.0.0.0 | true::: | true:127.0.0.1 | true:localhost) ;; *)
    echo "the server listens only on $address, but the role would open all addresses; set the entry \`bind_address\` of \`servers.mariadb.options\`"
    exit 1
esac
[ "$1" = true ] || [ "${port:-3306}" = 3306 ] && exit 0
echo "the server listens on port $port, but the role would move it to 3306; set \`servers.mariadb.port\`"
exit 1
