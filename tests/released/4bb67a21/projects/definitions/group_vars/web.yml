level_3: group_vars/web
level_4: group_vars/web
