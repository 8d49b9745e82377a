package: httpd
