# Fails if Docker has a network whose containers the firewall would not protect.
networks=$(docker network ls -q 2>/dev/null) || exit 0
docker network inspect -f '{{.Name}} {{.Driver}} {{index .Options "com.docker.network.bridge.name"}}' $networks | awk '
    $2 ~ /^(mac|ip)vlan$/ { print "the firewall does not cover the network " $1 ", whose driver is " $2 "."; found = 1 }
    $2 == "bridge" && NF == 3 && $3 !~ /^(docker|br-)/ {
        print "the firewall does not know the bridge " $3 " of the network " $1 "; give it a name that starts with `docker`."
        found = 1
    }
    END { exit found }'
