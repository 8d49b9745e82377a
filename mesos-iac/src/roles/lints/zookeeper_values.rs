//! Lints for the names and the types of the settings in `zoo.cfg`.

use super::finding;
use super::read::zoo_cfg::{ZooCfg, read_configs};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::flags::find_closest_word;

lints! {
    ZOOKEEPER_SETTING_VALUE = Error "zookeeper-setting-value": "a setting in `zoo.cfg` has an invalid value, so ZooKeeper doesn't start or lacks a protection";
    ZOOKEEPER_SETTING_IGNORED = Warning "zookeeper-setting-ignored": "ZooKeeper starts, but ignores the invalid value of a setting";
    ZOOKEEPER_SETTING_NAME = Warning "zookeeper-setting-name": "a setting in `zoo.cfg` is misspelled, so ZooKeeper ignores it";
}

lint_rule!(check_settings => [&ZOOKEEPER_SETTING_VALUE, &ZOOKEEPER_SETTING_IGNORED, &ZOOKEEPER_SETTING_NAME]);

#[derive(Clone, Copy)]
enum Type {
    /// Whole number within these limits.
    Number(i64, i64),
    Decimal,
    /// One of these words, in any case.
    Word(&'static [&'static str]),
    /// Number of hours.
    Hours,
    /// IDs of servers, separated by colons.
    Servers,
    Text,
}

const INT: Type = Type::Number(i32::MIN as i64, i32::MAX as i64);

/// Settings of ZooKeeper 3.4 to 3.9, by type. The names are separated by white space.
const SETTINGS: [(Type, &str); 12] = [
    (Type::Number(0, 65_535), "clientPort secureClientPort observerMasterPort admin.serverPort metricsProvider.httpPort metricsProvider.httpsPort"),
    (Type::Number(1, i32::MAX as i64), "tickTime initLimit syncLimit"),
    (Type::Number(0, 3), "electionAlg"),
    (
        INT,
        "maxClientCnxns maxCnxns minSessionTimeout maxSessionTimeout clientPortListenBacklog connectToLearnerMasterLimit
         autopurge.snapRetainCount globalOutstandingLimit snapCount commitLogCount cnxTimeout quorumCnxnTimeoutMs
         quorum.cnxn.threads.size electionPortBindRetry multiAddress.reachabilityCheckTimeoutMs admin.idleTimeout
         maxBatchSize maxResponseCacheSize maxGetChildrenResponseCacheSize intBufferStartingSizeBytes bitHashCacheSize
         largeRequestMaxBytes largeRequestThreshold request_throttle_max_requests request_throttle_stall_time
         throttled_op_wait_time watcherCleanThreadsNum watcherCleanThreshold watcherCleanIntervalInSeconds
         maxInProcessingDeadWatchers leader.maxConcurrentSnapSyncs leader.maxConcurrentDiffSyncs
         leader.maxTimeToWaitForEpoch leaderConnectDelayDuringRetryMs observerMaster.sizeLimit
         fastleader.minNotificationInterval fastleader.maxNotificationInterval connection_throttle_tokens
         connection_throttle_fill_time connection_throttle_fill_count connection_throttle_freeze_time
         nio.numSelectorThreads nio.numWorkerThreads nio.directBufferBytes nio.sessionlessCnxnTimeout
         commitProcessor.numWorkerThreads commitProcessor.maxReadBatchSize commitProcessor.maxCommitBatchSize
         netty.server.outstandingHandshake.limit ssl.handshakeDetectionTimeoutMillis
         ssl.quorum.handshakeDetectionTimeoutMillis",
    ),
    (
        Type::Number(i64::MIN, i64::MAX),
        "preAllocSize snapSizeLimitInKb txnLogSizeLimitInKb fsync.warningthresholdms flushDelay maxWriteQueuePollTime
         observer.reconnectDelayMs observer.election.DelayMs jvm.pause.info-threshold.ms jvm.pause.warn-threshold.ms
         jvm.pause.sleep.time.ms",
    ),
    (Type::Decimal, "snapshotSizeFactor connection_throttle_drop_increase connection_throttle_drop_decrease"),
    (Type::Hours, "autopurge.purgeInterval"),
    (
        Type::Word(&["true", "false"]),
        "localSessionsEnabled localSessionsUpgradingEnabled quorumListenOnAllIPs syncEnabled standaloneEnabled
         reconfigEnabled sslQuorum portUnification sslQuorumReloadCertFiles quorum.auth.enableSasl
         quorum.auth.serverRequireSasl quorum.auth.learnerRequireSasl jvm.pause.monitor multiAddress.enabled
         multiAddress.reachabilityCheckEnabled admin.enableServer admin.portUnification admin.forceHttps
         admin.needClientAuth admin.snapshot.enabled admin.restore.enabled tcpKeepAlive clientTcpKeepAlive audit.enable
         extendedTypesEnabled emulate353TTLNodes snapshot.trust.empty digest.enabled enforceQuota enforce.auth.enabled
         sessionRequireClientSASLAuth allowSaslFailedClients enableEagerACLCheck client.portUnification
         request_stale_connection_check request_stale_latency_check request_throttle_drop_stale
         metricsProvider.exportJvmInfo ssl.hostnameVerification ssl.quorum.hostnameVerification ssl.crl ssl.ocsp
         kerberos.removeHostFromPrincipal kerberos.removeRealmFromPrincipal",
    ),
    (Type::Word(&["yes", "no"]), "forceSync leaderServes skipACL"),
    (Type::Word(&["observer", "participant"]), "peerType"),
    (Type::Word(&["none", "want", "need"]), "ssl.clientAuth ssl.quorum.clientAuth"),
    (
        Type::Text,
        "dataDir dataLogDir clientPortAddress secureClientPortAddress dynamicConfigFile 4lw.commands.whitelist
         admin.serverAddress admin.commandURL metricsProvider.className metricsProvider.httpHost serverCnxnFactory
         oraclePath",
    ),
];

/// Settings whose invalid value keeps ZooKeeper from serving clients. A name that ends with `.` is a prefix. For the other
/// settings, ZooKeeper 3.8 starts with a fallback value.
const PARSED_STRICTLY: &str = "
    clientPort secureClientPort observerMasterPort clientPortAddress secureClientPortAddress clientPortListenBacklog
    dataDir dataLogDir dynamicConfigFile oraclePath serverCnxnFactory tickTime initLimit syncLimit electionAlg peerType
    maxClientCnxns minSessionTimeout maxSessionTimeout connectToLearnerMasterLimit cnxTimeout quorumListenOnAllIPs
    localSessionsEnabled localSessionsUpgradingEnabled syncEnabled standaloneEnabled reconfigEnabled sslQuorum
    sslQuorumReloadCertFiles portUnification connection_throttle_drop_increase connection_throttle_drop_decrease
    admin.serverAddress admin.serverPort autopurge. group. jvm.pause. metricsProvider. multiAddress. quorum. weight.";

/// Settings that restrict access, and whose fallback value does not.
const PROTECTIONS: &str = "
    admin.enableServer admin.forceHttps admin.needClientAuth enforce.auth.enabled sessionRequireClientSASLAuth
    ssl.clientAuth ssl.quorum.clientAuth ssl.hostnameVerification ssl.quorum.hostnameVerification ssl.crl ssl.ocsp";

fn has_harmless_fallback(name: &str) -> bool {
    let mut critical = PARSED_STRICTLY.split_whitespace().chain(PROTECTIONS.split_whitespace());
    !critical.any(|own| own == name || (own.ends_with('.') && name.starts_with(own)))
}

impl Type {
    /// Returns the expectation that `value` does not meet, or `None` if it is valid.
    fn check(self, value: &str) -> Option<String> {
        let (is_valid, expected) = match self {
            Self::Number(least, most) => (
                value.parse().is_ok_and(|number| (least..=most).contains(&number)),
                match least {
                    0.. => format!("a whole number from {least} to {most}"),
                    _ => "a whole number without a unit".to_owned(),
                },
            ),
            Self::Decimal => (value.parse::<f64>().is_ok(), "a number".to_owned()),
            Self::Word(words) => (
                words.iter().any(|word| word.eq_ignore_ascii_case(value)),
                format!("`{}`", words.join("` or `")),
            ),
            Self::Hours => (
                value.parse::<i32>().is_ok(),
                "a whole number of hours without a unit".to_owned(),
            ),
            Self::Servers => (
                value.split(':').all(|id| id.parse::<u64>().is_ok()),
                "IDs of servers, such as `1:2:3`".to_owned(),
            ),
            Self::Text => (!value.is_empty(), "a value".to_owned()),
        };
        (!is_valid).then_some(expected)
    }
}

fn check_settings(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for config in read_configs(host) {
            for &(name, value, line) in &config.settings {
                check_setting(cx, host, &config, (name, value, line));
            }
            check_combinations(cx, host, &config);
        }
    }
}

fn check_setting(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    config: &ZooCfg<'_, '_>,
    (name, value, line): (&str, &str, usize),
) {
    let known = || (SETTINGS.iter()).flat_map(|(own, names)| names.split_whitespace().map(move |name| (name, *own)));
    let (place, id) = (format!("line {line} of {}", config.file.path), Some(config.file.id));
    let numbered = [("weight.", Type::Number(0, i64::MAX)), ("group.", Type::Servers)];
    let numbered = numbered.into_iter().find(|(prefix, _)| name.starts_with(prefix));
    let Some((_, value_type)) = numbered.or_else(|| known().find(|(known, _)| *known == name)) else {
        // ZooKeeper turns every unknown setting into a Java property, so report only names that nearly match.
        let names: Vec<&str> = known().map(|(name, _)| name).collect();
        let close = find_closest_word(name, &names);
        if let Some(close) =
            close.filter(|close| strsim::damerau_levenshtein(&close.to_lowercase(), &name.to_lowercase()) <= 2)
        {
            let message = format!("unknown setting `{name}` in {place}");
            cx.report(finding(&ZOOKEEPER_SETTING_NAME, host, id, message).hint(format!("write `{close}`")));
        }
        return;
    };
    if let Some(expected) = value_type.check(value).filter(|_| !value.contains('«')) {
        let message = format!("invalid value {value:?} of `{name}` in {place}: expected {expected}");
        let hint = match value.contains('#') {
            true => "move the comment to a line of its own",
            false => "correct the value, or remove the setting",
        };
        let lint = match has_harmless_fallback(name) {
            true => &ZOOKEEPER_SETTING_IGNORED,
            false => &ZOOKEEPER_SETTING_VALUE,
        };
        cx.report(finding(lint, host, id, message).hint(hint));
    }
}

fn check_combinations(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    let report = |problem: String, hint: &str| {
        let message = format!("{} {problem}", config.file.path);
        cx.report(finding(&ZOOKEEPER_SETTING_VALUE, host, Some(config.file.id), message).hint(hint));
    };
    let tick = config.get_number("tickTime").unwrap_or(3000);
    let least = config.get_number("minSessionTimeout").unwrap_or(tick.saturating_mul(2));
    let most = config
        .get_number("maxSessionTimeout")
        .unwrap_or(tick.saturating_mul(20));
    if least > most {
        let problem = format!("allows session timeouts from {least} to only {most} ms");
        report(problem, "set `minSessionTimeout` to at most `maxSessionTimeout`");
    }
    let is_set = |name| {
        config
            .get(name)
            .is_some_and(|(value, _)| !value.eq_ignore_ascii_case("false"))
    };
    for (setting, needed) in [
        ("clientPortAddress", "clientPort"),
        ("secureClientPortAddress", "secureClientPort"),
        ("quorum.auth.learnerRequireSasl", "quorum.auth.enableSasl"),
        ("quorum.auth.serverRequireSasl", "quorum.auth.learnerRequireSasl"),
    ] {
        if is_set(setting) && !is_set(needed) {
            report(
                format!("sets `{setting}`, which requires `{needed}`"),
                "set both settings, or neither",
            );
        }
    }
}
