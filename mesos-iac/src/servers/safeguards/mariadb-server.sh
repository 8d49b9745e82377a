# Fails if the role cannot take over the existing server as it is.
# usage: IS-PORT-DECIDED
if ! command -v mariadbd >/dev/null && { command -v mysqld >/dev/null || [ -e /var/lib/mysql/mysql.ibd ]; }; then
    echo 'the host has MySQL, whose data MariaDB cannot open; move the data with a dump, and remove MySQL first'
    exit 1
fi
systemctl -q is-active mariadb || exit 0
if ! port=$(mariadb -NBe 'SELECT @@port' 2>&1); then
    printf '%s\n' "root cannot log in over the socket: $port" 'put its password into /root/.my.cnf'
    exit 1
fi
[ "$1" = true ] || [ "$port" = 3306 ] && exit 0
echo "the server listens on port $port, but the role would move it to 3306; set \`servers.mariadb.port\`"
exit 1
