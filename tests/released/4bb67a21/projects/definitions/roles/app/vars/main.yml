level_6: roles/app/vars/main
level_7: roles/app/vars/main
