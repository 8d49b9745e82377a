misspelled: true
