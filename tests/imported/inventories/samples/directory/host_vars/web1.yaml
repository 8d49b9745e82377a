host_file: file
no_final_line_break: |
  é