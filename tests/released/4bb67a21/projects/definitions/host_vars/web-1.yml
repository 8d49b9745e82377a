level_4: host_vars/web-1
level_5: host_vars/web-1
port: "8080"
