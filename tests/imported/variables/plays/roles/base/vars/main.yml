base_name: base
