//! Tests without hosts: options of packages, diversions, debconf and alternatives.
