use super::apps::AppsResponse;
use super::not_served::NotServed;
use std::collections::BTreeMap;

/// Host names from the `HAPROXY_<n>_VHOST` labels of apps. The outer key is the app's ID with `_` instead of `/`. The
/// inner key is the index `<n>` of the service port.
pub type HostNames = BTreeMap<String, BTreeMap<usize, Vec<String>>>;

/// Parses the host names in Marathon's response to `GET /v2/apps`. An app's label `HAPROXY_<n>_VHOST` is a
/// comma-separated list of host names for service port `<n>`. The ports are counted from 0.
///
/// # Errors
/// The JSON is invalid.
pub fn parse_labels(json: &str) -> Result<(HostNames, NotServed), String> {
    Ok(AppsResponse::parse(json)?.parse_vhost_labels())
}

/// Returns whether the value of a `HAPROXY_<n>_ENABLED` label lets HAProxy serve the service port `<n>`.
pub(super) fn label_value_enables_port(value: &str) -> bool {
    let value = value.trim().to_ascii_lowercase();
    matches!(value.as_str(), "true" | "t" | "yes" | "y" | "1")
}

/// Returns whether `name` is a valid host name. Host names are copied into HAProxy's configuration, so this check also
/// prevents a label from injecting settings.
pub(super) fn is_host_name(name: &str) -> bool {
    let is_part = |part: &str| {
        part.len() <= 63
            && part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.ends_with(|c: char| c.is_ascii_alphanumeric())
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    name.len() <= 253 && name.split('.').all(is_part)
}

#[cfg(test)]
mod tests {
    use super::super::haproxy::MAX_HOST_NAMES;
    use super::*;

    #[test]
    fn reads_host_names_of_service_ports() {
        let json = r#"{"apps": [
            {"id": "/shop/web", "instances": 2, "labels": {
                "HAPROXY_0_VHOST": "Shop.example.com, shop.example.org,", "HAPROXY_1_VHOST": "admin.example.com",
                "HAPROXY_GROUP": "external", "HAPROXY_X_VHOST": "no"}},
            {"id": "/plain"}
        ]}"#;
        let (names, skipped) = parse_labels(json).unwrap();
        assert!(skipped.is_empty());
        assert_eq!(names.len(), 1);
        assert_eq!(names["shop_web"][&0], ["shop.example.com", "shop.example.org"]);
        assert_eq!(names["shop_web"][&1], ["admin.example.com"]);
    }

    #[test]
    fn limits_the_number_of_host_names_per_label() {
        let parse = |value: String| {
            let json = serde_json::json!({"apps": [{"id": "/x", "labels": {"HAPROXY_0_VHOST": value}}]});
            parse_labels(&json.to_string()).unwrap()
        };
        let many: Vec<String> = (0..10_000).map(|number| format!("n{number}.org")).collect();
        assert_eq!(parse(many.join(",")).0["x"][&0].len(), MAX_HOST_NAMES + 1);
        assert_eq!(parse("a.org,A.org,".repeat(10_000)).0["x"][&0], ["a.org"]);
        let (names, skipped) = parse("-,".repeat(10_000));
        assert!(names.is_empty());
        assert_eq!((skipped.number(), skipped.told().len()), (10_000, 50));
    }

    #[test]
    fn skips_invalid_host_names() {
        for name in ["a b", "a\n", "a\nbackend x", "-i", "a..b", "*.example.com", "a#", "é"] {
            let json =
                serde_json::json!({"apps": [{"id": "/x", "labels": {"HAPROXY_0_VHOST": format!("ok.org,{name}z")}}]});
            let (names, skipped) = parse_labels(&json.to_string()).unwrap();
            assert_eq!(names["x"][&0], ["ok.org"], "{name:?}");
            assert_eq!(skipped.number(), 1, "{name:?}");
            assert!(!skipped.told()[0].to_string().contains('\n'));
        }
        assert!(parse_labels("<html>").is_err());
    }
}
