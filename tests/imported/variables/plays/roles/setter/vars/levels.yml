upto_included: included
upto_fact: included
upto_parameter: included
