nginx_port: 80
nginx_workers: 2
nginx_sites: [shop, blog]
