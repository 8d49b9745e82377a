package: apache2
