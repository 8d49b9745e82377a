data_dir: /srv/web
