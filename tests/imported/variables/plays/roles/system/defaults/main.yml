package: default
owner: system
