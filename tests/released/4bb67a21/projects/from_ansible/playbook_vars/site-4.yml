site_name: "www.{{ domain }}"
