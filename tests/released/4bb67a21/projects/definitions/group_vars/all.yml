level_2: group_vars/all
level_3: group_vars/all
