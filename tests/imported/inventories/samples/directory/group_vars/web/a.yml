host_line: group
later_file: first
map: {b: 2}
