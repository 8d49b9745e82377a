//! Tests without hosts: settings of the machine.
