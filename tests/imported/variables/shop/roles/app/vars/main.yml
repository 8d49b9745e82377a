app_root: "/srv/{{ role_name }}"
