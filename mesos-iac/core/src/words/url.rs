//! Splits URLs.

/// The parts of `SCHEME://LOGIN@SERVER/PATH`, as they are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Url<'u> {
    /// Scheme, such as `https`.
    pub scheme: &'u str,
    /// User, or `USER:PASSWORD`.
    pub login: Option<&'u str>,
    /// Host, or `HOST:PORT`.
    pub server: &'u str,
    /// Rest of the URL, which is empty or starts with `/`.
    pub path: &'u str,
}

impl<'u> Url<'u> {
    /// Splits a URL. Only `/` ends the server, so that a password with `?` or `#` still counts as a login.
    #[must_use]
    pub fn parse(url: &'u str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://")?;
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (login, server) = authority.rsplit_once('@').unzip();
        Some(Self {
            scheme,
            login,
            server: server.unwrap_or(authority),
            path,
        })
    }

    /// Splits a URL with the scheme `http` or `https`.
    #[must_use]
    pub fn parse_http(url: &'u str) -> Option<Self> {
        Self::parse(url).filter(|url| matches!(url.scheme, "http" | "https"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_ends_at_the_last_at_sign_before_the_path() {
        let parts = |url| Url::parse_http(url).map(|url| (url.login, url.server, url.path));
        assert_eq!(
            parts("https://a:b@#@[::1]:80/x@y"),
            Some((Some("a:b@#"), "[::1]:80", "/x@y"))
        );
        assert_eq!(parts("http://host"), Some((None, "host", "")));
        assert_eq!((parts("ftp://host"), parts("host/path")), (None, None));
    }
}
