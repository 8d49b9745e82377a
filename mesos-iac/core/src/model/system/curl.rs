//! Builds command lines for `curl`, which has the certificates and the proxy settings of its host.

/// Returns the words of a quiet `curl` command for an HTTP or HTTPS URL.
pub(crate) fn curl_words<'w>(url: &'w str, options: &[&'w str]) -> Vec<&'w str> {
    let common = ["--silent", "--show-error", "--globoff", "--proto", "=http,https"];
    // `--disable` works only as the first option.
    let (first, rest) = options.split_at(usize::from(options.first() == Some(&"--disable")));
    [&["curl"], first, &common, rest, &["--url", url]].concat()
}
