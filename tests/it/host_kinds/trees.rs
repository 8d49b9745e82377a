//! Tests without hosts: copies, trees and attributes of files.
