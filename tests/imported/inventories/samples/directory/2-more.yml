zebra:
  vars:
    later_source: second
