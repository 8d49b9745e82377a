owner: web
peers: web
