//! Paths in `/etc` that programs write, so that no definition should enforce them.

/// Each path with the program that writes it, and everything below it.
const PLACES: [(&str, &str); 8] = [
    ("/etc/letsencrypt/accounts", "certbot"),
    ("/etc/letsencrypt/archive", "certbot"),
    ("/etc/letsencrypt/csr", "certbot"),
    ("/etc/letsencrypt/keys", "certbot"),
    ("/etc/letsencrypt/live", "certbot"),
    ("/etc/letsencrypt/renewal", "certbot"),
    ("/etc/cups/printers.conf", "CUPS"),
    ("/etc/redis/sentinel.conf", "Redis Sentinel"),
];

/// Returns the place that contains a path, and the program that writes it.
pub(crate) fn find_writer(path: &str) -> Option<(&'static str, &'static str)> {
    PLACES
        .into_iter()
        .find(|(top, _)| std::path::Path::new(path).starts_with(top))
}
