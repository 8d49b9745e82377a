# Succeeds only if the server that ansible.yml makes works. All secrets are made up.
set -eu
python3 -c 'import urllib.request as u; print(u.urlopen("http://127.0.0.1:8080/").read())' | grep -q nginx
redis-cli --no-auth-warning -a PLANTED-redis-77 ping | grep -qx PONG
redis-cli ping | grep -q NOAUTH
ss -Hltn 'sport = :9000' | grep -q .
runuser -u postgres -- psql -qc 'select 1' >/dev/null 2>&1
runuser -u maria -- sudo -n true
