flavor: own
