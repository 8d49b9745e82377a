level_7: included
level_8: included
