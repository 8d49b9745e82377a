dependencies:
  - base
  - {role: listener, bind: db}
