//! Tests without hosts: nftables, firewalld and ufw.
