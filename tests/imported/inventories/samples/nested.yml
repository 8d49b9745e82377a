---
all:
  hosts:
    scalars:
      booleans: [yes, No, ON, y, "yes"]
      integers: [0755, 0o755, 089, 0x1F, 0b11, 1_000, 12:30, 12:60, -0, +5]
      floats: [1.10, 1e3, 1.0e+3, 1.0e3, .5, -.5, 1:30.5, 1.2.3]
      tags: [!!str 5, !!int "5", !!float 5, !unsafe "{{ literal }}", !unsafe 5, !unsafe "5"]
      date: 2015-06-01
      empty:
      tilde: ~
      keys: {80: http, 443: https}
      folded: >-
        a
        b
      literal: |
        a
      flow: [
        1,
      2
      ]
      quoted: "a
      b"
      password: !vault |
        $ANSIBLE_VAULT;1.1;AES256
        3031
  children:
    web:
      hosts:
        web[1:2]:2222: &web {a: web, b: web}
        cache: &cache {b: cache, c: cache}
        merged:
          a: own
          <<: [*web, *cache]
      vars:
        twice: 1
        twice: 2
db:
  hosts: db1
  children:
    web:
  var:
    misspelled: 1
