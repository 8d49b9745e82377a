//! Tests without hosts: PostgreSQL and MariaDB.
