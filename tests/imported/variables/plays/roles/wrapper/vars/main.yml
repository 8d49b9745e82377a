bind: wrapper
