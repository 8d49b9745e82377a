upto_file: file
upto_role_vars: file
upto_use_vars: file
upto_included: file
upto_fact: file
upto_parameter: file
