# Fails if a restart would make the running server use another data directory.
old=$(mariadb -NBe 'SELECT @@datadir' 2>/dev/null) || exit 0
new=$(my_print_defaults --mysqld | sed -n 's/^--datadir=//p' | tail -n 1)
[ -n "$new" ] || new=$(mariadbd --no-defaults --verbose --help 2>/dev/null | sed -n 's/^datadir  *//p')
[ "$(readlink -f "$old")" != "$(readlink -f "$new")" ] || exit 0
echo "the data is in $old, but the server would use $new; stop the server, move the data, and apply again"
exit 1
