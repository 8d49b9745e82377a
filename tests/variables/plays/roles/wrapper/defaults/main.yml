owner: wrapper
