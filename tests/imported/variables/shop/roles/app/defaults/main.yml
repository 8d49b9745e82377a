domain: localhost
app_scheme: https
app_host: "app.{{ domain }}"
app_url: "{{ app_scheme }}://{{ app_host }}/"
app_workers: "{{ groups['web'] | length * 2 }}"
