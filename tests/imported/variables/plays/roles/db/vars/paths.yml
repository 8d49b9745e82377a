data_dir: /srv/db
