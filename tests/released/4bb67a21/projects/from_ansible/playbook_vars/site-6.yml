nginx_port: 8080
