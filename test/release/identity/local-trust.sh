#!/usr/bin/env bash
# Runs in a network namespace of its own, and prints what a caller on a second machine gets from PostgreSQL and nginx.
# Usage: local-trust.sh NODE LAUNCHER FOLDER, where FOLDER has db.pem, web.pem and roots.pem. Needs root.
set -euo pipefail
rollcall=("$1" "$2")
cd "$3"
chmod 755 .
PATH="$(echo /usr/lib/postgresql/*/bin):$PATH"
as_postgres=(setpriv --reuid postgres --regid postgres --clear-groups)

wait_for() {
  for _ in $(seq 600); do
    if "$@" &>/dev/null; then return; fi
    sleep 0.1
  done
  echo "timed out: $*" && tail ./*.log && exit 1
}

ip link set lo up
mount -t tmpfs none /run
ip netns add caller
ip link add server type veth peer name eth0 netns caller
ip address add 10.77.0.5/24 dev server
ip address add fd00::5/64 dev server nodad
ip link set server up
ip -n caller address add 10.77.0.9/24 dev eth0
ip -n caller address add fd00::9/64 dev eth0 nodad
ip -n caller link set eth0 up

"${rollcall[@]}" dev &>dev.log &
wait_for "${rollcall[@]}" services
for service in db web; do "${rollcall[@]}" callers "$service" --mode open &>/dev/null; done

install -d -o postgres data
"${as_postgres[@]}" initdb --no-sync data &>initdb.log
echo 'host all all all scram-sha-256' >>data/pg_hba.conf
"${as_postgres[@]}" postgres -D data -k "$PWD/data" --listen_addresses=127.0.0.1,::1,10.77.0.5 &>postgres.log &
wait_for "${as_postgres[@]}" psql -h "$PWD/data" -c "alter user postgres password 'secret'"

cat >nginx.conf <<'END'
daemon off;
pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen 127.0.0.1:8080;
    listen 10.77.0.5:80;
    location /status { stub_status; allow 127.0.0.1; allow ::1; deny all; }
  }
}
END
nginx -p "$PWD" -e nginx.log -c nginx.conf &
wait_for curl --noproxy '*' --fail http://127.0.0.1:8080/status

# SERVICE ID ENDPOINT PORT [OPTION]
relay() {
  "${rollcall[@]}" run "$1" --id "$2" --endpoint "main=$3" --relay "$4" "${@:5}" --identity "$2" \
    --identity-certificate "$1.pem" --identity-roots roots.pem -- sleep 600 &>"$2.log" &
  wait_for grep -q "registered $1" "$2.log"
}
relay db db-4 postgres://10.77.0.5:6432 5432
relay db db-6 'postgres://[fd00::5]:6432' 5432
relay db db-old postgres://10.77.0.5:7432 5432 --relay-from-loopback
relay web web-4 http://10.77.0.5:8443 8080
relay web web-6 'http://[fd00::5]:8443' 8080

login() {
  local output
  output="$(ip netns exec caller psql -wAtc 'select current_user' "user=postgres $2" 2>&1 || true)"
  echo "$1: ${output##*: }"
}
status() { echo "$1: $(ip netns exec caller curl --noproxy '*' -so /dev/null -w '%{http_code}' "http://$2/status")"; }

login 'PostgreSQL, direct' 'host=10.77.0.5'
login 'PostgreSQL, relay' 'host=10.77.0.5 port=6432'
login 'PostgreSQL, relay on IPv6' 'host=fd00::5 port=6432'
login 'PostgreSQL, relay, with the password' 'host=10.77.0.5 port=6432 password=secret'
login 'PostgreSQL, relay from loopback' 'host=10.77.0.5 port=7432'
status 'nginx, direct' 10.77.0.5
status 'nginx, relay' 10.77.0.5:8443
status 'nginx, relay on IPv6' '[fd00::5]:8443'
grep -o 'the relay cannot connect from [^,]*' db-4.log db-6.log web-4.log web-6.log
