dependencies:
  - base
  - {role: listener, bind: web}
