upto_role_vars: role_vars
upto_use_vars: role_vars
upto_included: role_vars
upto_fact: role_vars
upto_parameter: role_vars
