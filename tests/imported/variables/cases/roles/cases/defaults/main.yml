# Expressions whose value or type is easy to get wrong. `tests/imported/templates/compare.py` compares them with Ansible.
number: 8
digits: "8"
ports: { 80: http, 443: https }
settings: { b: null, a: [1.5, no] }
same_number: "{{ number }}"
same_digits: "{{ digits }}"
joined_numbers: "{{ number }}{{ number }}"
comparison: "{{ number > 9 }}"
same_map: "{{ settings }}"
list_in_branch: "{% if true %}{{ [1] }}{% endif %}"
list_after_block: "{% set text %}a{% endset %}{{ [text] }}"
list_after_none: "{{ none }}{{ [1] }}"
list_after_empty_text: "{{ '' }}{{ [1] }}"
list_in_text: "a {{ [1] }}"
list_with_line_break: |
  {{ [1] }}
list_from_loop: "{% for one in [[1]] %}{{ one }}{% endfor %}"
text_like_list: "[{{ number }}]"
no_output: "{% if false %}a{% endif %}"
only_comment: "{# a #}"
without_else: "{{ 1 if false }}"
numeric_key: "{{ ports[80] }}"
omitted: { a: "{{ omit }}", b: 1 }
line_breaks: |+
  {{ 'a' }}

backslashes: '{{ "a.b" | regex_replace("(a)\.", "\1") }} {{ "\n" }}'
backslashes_in_statement: '{% set text = "\n" %}{{ text }}a'
unsafe: !unsafe "{{ number }}"
through_unsafe: "{{ unsafe }}"
own_keys: { a: 1, b: "{{ own_keys.c + 1 }}", c: "{{ own_keys.a + 1 }}" }
undefined_inside: "a {{ nothing }}"
replaced: "{{ undefined_inside | default(2) }} {{ undefined_inside is defined }}"
partly_invalid: { bad: "{{ 1 / 0 }}", good: 1 }
valid_part: "{{ partly_invalid.good }}"
numbers: [1]
appended: "{% set _ = numbers.append(2) %}{{ numbers }}"
after_append: "{{ [appended, numbers] }}"
by_name: "{{ vars['number'] }} {{ lookup('vars', 'digits') }}"
pair: "{{ (1, 2) }}"
quotient: "{{ number / 2 }}"
names: "{{ role_name }} {{ group_names }} {{ ansible_check_mode }}"
