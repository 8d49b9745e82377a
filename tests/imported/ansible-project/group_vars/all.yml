domain: "{{ env }}.example.org"
