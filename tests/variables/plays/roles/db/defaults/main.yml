owner: db
peers: db
