bind: 0.0.0.0
private_name: listener
