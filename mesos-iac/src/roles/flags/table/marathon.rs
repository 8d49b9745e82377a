//! Flags of Marathon.
//!
//! The documentation of each flag lists the Marathon versions that have the flag, as ranges. For example,
//! `0.8.2..1.5.15` means from 0.8.2 up to but not including 1.5.15. Only some releases were checked, so the bounds are
//! approximate: that flag may have been added earlier than 0.8.2, and removed earlier than 1.5.15.

use crate::roles::flags::{Facts, Flag, FlagPath, List, Marathon, Milliseconds, NameAndPassword, Seconds};
use crate::roles::mesos::{MasterUrl, ZkUrl};
use crate::words::Secret;

flags! {
    Marathon;

    // General flags

    /// Kind of resources that an app may use if it does not set `acceptedResourceRoles`: any, only unreserved or only
    /// reserved.
    ACCEPTED_RESOURCE_ROLES_DEFAULT_BEHAVIOR: String = "accepted_resource_roles_default_behavior" in "1.10.26..",
        default("any"), choices(&[("1.10.26", &["any", "unreserved", "reserved"])]);
    /// Origins from which browsers may use the API; `*` allows all.
    ACCESS_CONTROL_ALLOW_ORIGIN: List = "access_control_allow_origin" in "0.8.2..";
    /// URL of the artifact store, such as `hdfs://host:port/path` or `file:///path`.
    ARTIFACT_STORE: String = "artifact_store" in "0.8.2..1.5.15";
    /// Directory with the files of the web interface.
    ASSETS_PATH: FlagPath = "assets_path" in "1.8.244..", deprecated("1.8.244"), likely("0.0..1.8.244");
    /// URL of the default location for backups, such as `file:///path`.
    BACKUP_LOCATION: String = "backup_location" in "1.5.15..";
    /// Keeps tasks running while their Mesos agent restarts.
    CHECKPOINT: bool = "checkpoint" in "0.8.2..", off("disable_checkpoint", "0.15.3"), default("true");
    /// Time that Mesos waits before it offers declined resources to Marathon again.
    DECLINE_OFFER_DURATION: Milliseconds = "decline_offer_duration" in "0.15.3..", default("120000");
    /// Mesos roles whose resources an app may use if it does not set `acceptedResourceRoles`.
    DEFAULT_ACCEPTED_RESOURCE_ROLES: List = "default_accepted_resource_roles" in "0.15.3..", deprecated("1.10.26");
    /// Default container network for apps that do not specify a network.
    DEFAULT_NETWORK_NAME: String = "default_network_name" in "1.4.13..";
    /// Deprecated features to keep enabled.
    DEPRECATED_FEATURES: List = "deprecated_features" in "1.8.244..";
    /// Disables HTTP, so that only HTTPS is served.
    DISABLE_HTTP: bool = "disable_http" in "1.8.244..", default("false"), likely("0.0..1.8.244");
    /// Lead time for maintenance. Marathon starts to decline an agent's resource offers this long before the agent's
    /// maintenance window.
    DRAINING_SECONDS: Seconds = "draining_seconds" in "1.5.15..", default("0");
    /// Optional features to enable.
    ENABLE_FEATURES: List = "enable_features" in "1.1.7..", deprecated("1.8.244");
    /// Prefix of the environment variables that Marathon adds to tasks.
    ENV_VARS_PREFIX: String = "env_vars_prefix" in "0.15.3..";
    /// Default executor for apps that do not specify an executor.
    EXECUTOR: String = "executor" in "0.8.2..", default("//cmd");
    /// Time that Mesos keeps tasks running while Marathon is disconnected.
    FAILOVER_TIMEOUT: Seconds = "failover_timeout" in "0.8.2..", default("604800");
    /// Name under which Marathon registers with Mesos.
    FRAMEWORK_NAME: String = "framework_name" in "0.8.2..", default("marathon");
    /// Policy that decides whether agents with GPUs may run apps that need no GPU.
    GPU_SCHEDULING_BEHAVIOR: String = "gpu_scheduling_behavior" in "1.5.15..",
        defaults(&[("1.5.15", Some("undefined")), ("1.8.244", Some("restricted"))]),
        choices(&[("1.5.15", &["undefined", "restricted", "unrestricted"]), ("1.8.244", &["restricted",
            "unrestricted"])]);
    /// Maximum time for a graceful shutdown.
    GRACEFUL_SHUTDOWN_TIMEOUT: Milliseconds = "graceful_shutdown_timeout" in "1.8.244..", default("45000");
    /// Enables leader election, so that several instances of Marathon can run.
    HA: bool = "ha" in "0.8.2..", off("disable_ha", "0.15.3"), default("true");
    /// Host name that Mesos and other Marathon instances use to reach this instance.
    HOSTNAME: String = "hostname" in "0.8.2..";
    /// Address to listen on for HTTP.
    HTTP_ADDRESS: String = "http_address" in "1.8.244..", likely("0.0..1.8.244");
    /// Compresses HTTP responses.
    HTTP_COMPRESSION: bool = "http_compression" in "1.8.244..", off("disable_http_compression", "1.8.244"),
        default("true"), likely("0.0..1.8.244");
    /// Credentials that clients of the API need, as `user:password`.
    HTTP_CREDENTIALS: NameAndPassword = "http_credentials" in "1.8.244..", likely("0.0..1.8.244");
    /// URLs to which events are posted.
    HTTP_ENDPOINTS: List = "http_endpoints" in "0.8.2..1.5.15";
    /// Port to listen on for HTTP.
    HTTP_PORT: u16 = "http_port" in "1.8.244..", default("8080"), likely("0.0..1.8.244");
    /// Authentication realm that the server sends when it requests credentials.
    HTTP_REALM: String = "http_realm" in "1.8.244..", default("Mesosphere"), likely("0.0..1.8.244");
    /// Address to listen on for HTTPS.
    HTTPS_ADDRESS: String = "https_address" in "1.8.244..", likely("0.0..1.8.244");
    /// Port to listen on for HTTPS.
    HTTPS_PORT: u16 = "https_port" in "1.8.244..", default("8443"), likely("0.0..1.8.244");
    /// Highest service port that is assigned to apps.
    LOCAL_PORT_MAX: u16 = "local_port_max" in "0.8.2..", default("20000");
    /// Lowest service port that is assigned to apps.
    LOCAL_PORT_MIN: u16 = "local_port_min" in "0.8.2..", default("10000");
    /// Minimum level of log messages.
    LOGGING_LEVEL: String = "logging_level" in "0.8.2..", deprecated("1.5.15");
    /// Declines resource offers from agents that have a maintenance window.
    MAINTENANCE_MODE: bool = "maintenance_mode" in "1.8.244..", off("disable_maintenance_mode", "1.8.244"),
        default("true");
    /// Time limit for operations on Marathon's state store.
    MARATHON_STORE_TIMEOUT: Milliseconds = "marathon_store_timeout" in "0.8.2..1.4.13",
        defaults(&[("0.8.2", Some("2000")), ("0.15.3", None)]), deprecated("0.15.3");
    /// Address of the masters: a ZooKeeper URL, `host:port` or `http://host:port`. Required.
    MASTER: MasterUrl = "master" in "0.8.2..";
    /// Maximum number of apps.
    MAX_APPS: i64 = "max_apps" in "0.15.3..";
    /// Authenticates with Mesos.
    MESOS_AUTHENTICATION: bool = "mesos_authentication" in "1.4.13..", off("disable_mesos_authentication", "1.4.13"),
        default("false");
    /// Principal for authentication with Mesos.
    MESOS_AUTHENTICATION_PRINCIPAL: String = "mesos_authentication_principal" in "0.8.2..";
    /// Secret for authentication with Mesos.
    MESOS_AUTHENTICATION_SECRET: Secret<String> = "mesos_authentication_secret" in "1.4.13..";
    /// File with the secret for authentication with Mesos.
    MESOS_AUTHENTICATION_SECRET_FILE: FlagPath = "mesos_authentication_secret_file" in "0.8.2..";
    /// Name of the bridge network for Mesos containers.
    MESOS_BRIDGE_NAME: String = "mesos_bridge_name" in "1.5.15..", default("mesos-bridge");
    /// URL under which browsers reach the leading Mesos master.
    MESOS_LEADER_UI_URL: String = "mesos_leader_ui_url" in "0.15.3..";
    /// Sends the placement constraints of apps to Mesos, so that Mesos can filter its resource offers.
    MESOS_OFFER_CONSTRAINTS: bool = "mesos_offer_constraints" in "1.12.0..",
        off("disable_mesos_offer_constraints", "1.12.0"), default("false");
    /// Role under which Marathon registers with Mesos.
    MESOS_ROLE: String = "mesos_role" in "0.8.2..", default("*");
    /// User account under which the tasks run.
    MESOS_USER: String = "mesos_user" in "0.8.2..";
    /// Minimum time between two updates of the offer constraints that Marathon sends to Mesos.
    MIN_MESOS_OFFER_CONSTRAINTS_UPDATE_INTERVAL: Milliseconds =
        "min_mesos_offer_constraints_update_interval" in "1.12.0..", default("1000");
    /// Default role enforcement for new top-level app groups. With `top`, the apps in such a group must use the group's
    /// Mesos role.
    NEW_GROUP_ENFORCE_ROLE: String = "new_group_enforce_role" in "1.10.26..", default("off"),
        choices(&[("1.10.26", &["off", "top"])]);
    /// Configuration file of the plugins.
    PLUGIN_CONF: FlagPath = "plugin_conf" in "0.15.3..";
    /// Directory of the plugins.
    PLUGIN_DIR: FlagPath = "plugin_dir" in "0.15.3..";
    /// Password of the keystore in [`SSL_KEYSTORE_PATH`].
    SSL_KEYSTORE_PASSWORD: Secret<String> = "ssl_keystore_password" in "1.8.244..", likely("0.0..1.8.244");
    /// Keystore with the certificate for HTTPS.
    SSL_KEYSTORE_PATH: FlagPath = "ssl_keystore_path" in "1.8.244..", likely("0.0..1.8.244");
    /// Asks Mesos to stop sending resource offers while Marathon has no tasks to launch.
    SUPPRESS_OFFERS: bool = "suppress_offers" in "1.5.15..", off("disable_suppress_offers", "1.5.15"),
        defaults(&[("1.5.15", Some("false")), ("1.8.244", Some("true"))]);
    /// URL of the web interface.
    WEBUI_URL: String = "webui_url" in "0.8.2..";
    /// ZooKeeper URL that Marathon uses to store its state and elect a leader. Must contain a path, such as
    /// `/marathon`.
    ZK: ZkUrl = "zk" in "0.8.2..", default("zk://localhost:2181/marathon");
    /// Compresses the state that Marathon stores in ZooKeeper.
    ZK_COMPRESSION: bool = "zk_compression" in "0.15.3..", off("disable_zk_compression", "0.15.3"), default("true");
    /// Minimum size in bytes at which Marathon compresses data before storing it in ZooKeeper.
    ZK_COMPRESSION_THRESHOLD: i64 = "zk_compression_threshold" in "0.15.3..", default("65536"), min("0");
    /// Timeout for connecting to ZooKeeper.
    ZK_CONNECTION_TIMEOUT: Milliseconds = "zk_connection_timeout" in "1.4.13..", default("10000");
    /// ZooKeeper servers, as `host:port`.
    ZK_HOSTS: List = "zk_hosts" in "0.8.2..0.15.3", default("localhost:2181"), deprecated("0.8.2");
    /// Maximum size in bytes of a ZooKeeper node.
    ZK_MAX_NODE_SIZE: i64 = "zk_max_node_size" in "1.1.7..", default("1024000"), min("0");
    /// Number of versions to keep of each app and group.
    ZK_MAX_VERSIONS: i64 = "zk_max_versions" in "0.8.2..",
        defaults(&[("0.15.3", Some("25")), ("1.4.13", Some("50"))]);
    /// Timeout of the ZooKeeper session.
    ZK_SESSION_TIMEOUT: Milliseconds = "zk_session_timeout" in "0.15.3..", default("10000");
    /// ZooKeeper path under which Marathon stores its state.
    ZK_STATE: String = "zk_state" in "0.8.2..0.15.3", default("/marathon"), deprecated("0.8.2");
    /// Timeout for requests to ZooKeeper.
    ZK_TIMEOUT: Milliseconds = "zk_timeout" in "0.8.2..", default("10000");

    // Flags for timeouts, threads, queues and metrics

    /// Number of threads that collect information about apps for the API.
    APP_INFO_MODULE_EXECUTION_CONTEXT_SIZE: i64 = "app_info_module_execution_context_size" in "1.5.15..";
    /// Number of threads that Marathon uses to provide information about apps and groups.
    DEFAULT_INFO_SERVICE_EXECUTION_CONTEXT_SIZE: i64 = "default_info_service_execution_context_size" in "1.5.15..";
    /// Timeout for requests to the deployment manager.
    DEPLOYMENT_MANAGER_REQUEST_TIMEOUT: Milliseconds = "deployment_manager_request_timeout" in "1.5.15..",
        default("1000");
    /// Measures how long calls to internal service methods take.
    ENABLE_METRICS: bool = "enable_metrics" in "0.8.2..1.4.13", default("false");
    /// Logs calls of internal service methods.
    ENABLE_TRACING: bool = "enable_tracing" in "0.8.2..1.4.13",
        defaults(&[("0.8.2", Some("false")), ("0.15.3", None)]);
    /// Maximum number of events that are queued for a slow subscriber of the event stream.
    EVENT_STREAM_MAX_OUTSTANDING_MESSAGES: i64 = "event_stream_max_outstanding_messages" in "0.15.3..",
        defaults(&[("0.15.3", Some("50")), ("1.5.15", Some("1024"))]);
    /// Delivery method for events, such as `http_callback`.
    EVENT_SUBSCRIBER: String = "event_subscriber" in "0.8.2..1.5.15";
    /// Serves the API with Akka HTTP.
    FEATURE_AKKA_HTTP_SERVICE_BACKEND: bool = "feature_akka_http_service_backend" in "1.5.15..1.8.244",
        default("false");
    /// Number of stored versions of the root app group that Marathon's garbage collection scans in one batch.
    GC_ACTOR_SCAN_BATCH_SIZE: i64 = "gc_actor_scan_batch_size" in "1.5.15..1.8.244", default("32");
    /// Number of threads of the group manager.
    GROUP_MANAGER_EXECUTION_CONTEXT_SIZE: i64 = "group_manager_execution_context_size" in "1.5.15..";
    /// Timeout for requests to the group manager.
    GROUP_MANAGER_REQUEST_TIMEOUT: Milliseconds = "group_manager_request_timeout" in "1.4.13..", default("10000");
    /// Number of group versions to cache in memory.
    GROUP_VERSIONS_CACHE_SIZE: i64 = "group_versions_cache_size" in "1.8.244..", default("1000");
    /// Response time above which a receiver of events counts as slow.
    HTTP_EVENT_CALLBACK_SLOW_CONSUMER_TIMEOUT: Milliseconds =
        "http_event_callback_slow_consumer_timeout" in "0.15.3..1.5.15", default("10000");
    /// Timeout for posting an event.
    HTTP_EVENT_REQUEST_TIMEOUT: Milliseconds = "http_event_request_timeout" in "1.4.13..1.5.15", default("10000");
    /// Maximum number of concurrent HTTP requests.
    HTTP_MAX_CONCURRENT_REQUESTS: i64 = "http_max_concurrent_requests" in "0.15.3..";
    /// Number of task instances to load in parallel.
    INSTANCE_TRACKER_NUM_PARALLEL_LOADS: i64 = "instance_tracker_num_parallel_loads" in "1.8.244..", default("16");
    /// Number of task instances to update in parallel.
    INSTANCE_TRACKER_NUM_PARALLEL_UPDATES: i64 = "instance_tracker_num_parallel_updates" in "1.8.244..",
        default("16");
    /// Maximum number of queued updates to task instances.
    INSTANCE_TRACKER_UPDATE_QUEUE_SIZE: i64 = "instance_tracker_update_queue_size" in "1.8.244..", default("4096");
    /// Storage backend for the state of Marathon.
    INTERNAL_STORE_BACKEND: String = "internal_store_backend" in "0.15.3..",
        defaults(&[("0.15.3", Some("zk")), ("1.4.13", Some("legacy_zk")), ("1.5.15", Some("zk"))]),
        choices(&[("0.15.3", &["zk", "mesos_zk", "mem"]), ("1.4.13", &["legacy_zk", "mesos_zk", "mem", "zk"]),
            ("1.5.15", &["mem", "zk"])]);
    /// Caches versions of apps in memory.
    INTERNAL_VERSION_CACHING: bool = "internal_version_caching" in "1.4.13..",
        off("disable_internal_version_caching", "1.4.13"), default("true");
    /// Maximum number of tasks that Marathon kills concurrently.
    KILL_CHUNK_SIZE: i64 = "kill_chunk_size" in "1.4.13..", default("100");
    /// Time that Marathon waits before it retries killing a task.
    KILL_RETRY_TIMEOUT: Milliseconds = "kill_retry_timeout" in "1.4.13..",
        defaults(&[("1.4.13", Some("10000")), ("1.5.15", Some("30000"))]);
    /// Time between two batches of requests to kill tasks.
    KILL_BATCH_DURATION: Milliseconds = "killBatchDuration" in "1.1.7..", default("10000");
    /// Number of tasks to kill in one batch.
    KILLS_PER_BATCH: i64 = "killsPerBatch" in "1.1.7..", default("100");
    /// Timeout for requests to the launch queue.
    LAUNCH_QUEUE_REQUEST_TIMEOUT: Milliseconds = "launch_queue_request_timeout" in "0.15.3..",
        defaults(&[("0.15.3", Some("1000")), ("1.5.15", Some("3000"))]);
    /// Length of the period in which at most [`LAUNCH_TOKENS`] tasks are launched.
    LAUNCH_TOKEN_REFRESH_INTERVAL: Milliseconds = "launch_token_refresh_interval" in "0.15.3..", default("30000");
    /// Maximum number of tasks to launch in each [`LAUNCH_TOKEN_REFRESH_INTERVAL`].
    LAUNCH_TOKENS: i64 = "launch_tokens" in "0.15.3..", defaults(&[("0.15.3", Some("1000")), ("1.1.7", Some("100"))]);
    /// Library for the leader election.
    LEADER_ELECTION_BACKEND: String = "leader_election_backend" in "1.4.13..", default("curator"),
        choices(&[("1.4.13", &["twitter_commons", "curator"]), ("1.5.15", &["curator"])]);
    /// Timeout for connecting to the leader when a request is forwarded.
    LEADER_PROXY_CONNECTION_TIMEOUT: Milliseconds = "leader_proxy_connection_timeout" in "0.15.3..", default("5000");
    /// Maximum number of open connections to the leader.
    LEADER_PROXY_MAX_OPEN_CONNECTIONS: i64 = "leader_proxy_max_open_connections" in "1.8.244..", default("64");
    /// Time limit for the leader to respond to a forwarded request.
    LEADER_PROXY_READ_TIMEOUT: Milliseconds = "leader_proxy_read_timeout" in "0.15.3..", default("10000");
    /// Disables verification of the host name in the leader's certificate.
    LEADER_PROXY_SSL_IGNORE_HOSTNAME: bool = "leader_proxy_ssl_ignore_hostname" in "1.4.13..", default("false");
    /// URL of the Logstash server that receives the logs.
    LOGSTASH: String = "logstash" in "1.4.13..";
    /// Time limit for the start of an internal component.
    MAX_ACTOR_STARTUP_TIME: Milliseconds = "max_actor_startup_time" in "0.15.3..", default("10000");
    /// Maximum number of health checks that Marathon itself runs concurrently.
    MAX_CONCURRENT_MARATHON_HEALTH_CHECKS: i64 = "max_concurrent_marathon_health_checks" in "1.5.15..",
        default("256");
    /// Maximum number of task instances to launch for one resource offer.
    MAX_INSTANCES_PER_OFFER: i64 = "max_instances_per_offer" in "1.4.13..", default("5");
    /// Maximum number of resource offers to match with apps in parallel.
    MAX_PARALLEL_OFFERS: i64 = "max_parallel_offers" in "1.5.15..";
    /// Maximum number of status updates to process in parallel.
    MAX_PARALLEL_STATUS_UPDATES: i64 = "max_parallel_status_updates" in "0.15.3..", default("20");
    /// Maximum number of queued resource offers.
    MAX_QUEUED_OFFERS: i64 = "max_queued_offers" in "1.5.15..", default("1024");
    /// Maximum number of queued updates of groups.
    MAX_QUEUED_ROOT_GROUP_UPDATES: i64 = "max_queued_root_group_updates" in "0.15.3..", default("500");
    /// Maximum number of queued status updates.
    MAX_QUEUED_STATUS_UPDATES: i64 = "max_queued_status_updates" in "0.15.3..", default("10000");
    /// Maximum number of concurrent deployments.
    MAX_RUNNING_DEPLOYMENTS: i64 = "max_running_deployments" in "1.5.15..", default("100");
    /// Maximum number of tasks to launch for one resource offer.
    MAX_TASKS_PER_OFFER: i64 = "max_tasks_per_offer" in "0.8.2..1.5.15",
        defaults(&[("0.8.2", Some("1")), ("0.15.3", Some("100")), ("1.1.7", Some("5"))]);
    /// Maximum number of tasks to launch for one batch of resource offers.
    MAX_TASKS_PER_OFFER_CYCLE: i64 = "max_tasks_per_offer_cycle" in "0.8.2..1.4.13", default("1000");
    /// Number of missed heartbeats after which the connection to Mesos counts as lost.
    MESOS_HEARTBEAT_FAILURE_THRESHOLD: i64 = "mesos_heartbeat_failure_threshold" in "1.1.7..", default("5");
    /// Time between heartbeats to Mesos.
    MESOS_HEARTBEAT_INTERVAL: Milliseconds = "mesos_heartbeat_interval" in "1.1.7..", default("15000");
    /// Collects metrics.
    METRICS: bool = "metrics" in "0.15.3..", off("disable_metrics", "0.15.3"),
        defaults(&[("0.15.3", Some("true")), ("1.5.15", Some("false"))]);
    /// Time over which metrics are averaged.
    METRICS_AVERAGING_WINDOW: Seconds = "metrics_averaging_window" in "1.5.15..1.8.244";
    /// Sends metrics to Datadog.
    METRICS_DATADOG: bool = "metrics_datadog" in "1.8.244..", off("disable_metrics_datadog", "1.8.244"),
        default("false");
    /// Key for the Datadog API.
    METRICS_DATADOG_API_KEY: Secret<String> = "metrics_datadog_api_key" in "1.8.244..";
    /// Host of the Datadog agent.
    METRICS_DATADOG_HOST: String = "metrics_datadog_host" in "1.8.244..";
    /// Port of the Datadog agent.
    METRICS_DATADOG_PORT: u16 = "metrics_datadog_port" in "1.8.244..";
    /// Protocol for sending metrics to Datadog.
    METRICS_DATADOG_PROTOCOL: String = "metrics_datadog_protocol" in "1.8.244..", default("udp"),
        choices(&[("1.8.244", &["udp", "api"])]);
    /// Time between transmissions to Datadog.
    METRICS_DATADOG_TRANSMISSION_INTERVAL_MS: Milliseconds =
        "metrics_datadog_transmission_interval_ms" in "1.8.244..", default("10000"), min("1");
    /// Highest value that histograms can record.
    METRICS_HISTOGRAM_RESERVOIR_HIGHEST_TRACKABLE_VALUE: i64 =
        "metrics_histogram_reservoir_highest_trackable_value" in "1.8.244..", default("3600000000000"), min("2");
    /// Resets histograms periodically.
    METRICS_HISTOGRAM_RESERVOIR_RESET_PERIODICALLY: bool =
        "metrics_histogram_reservoir_reset_periodically" in "1.8.244..",
        off("disable_metrics_histogram_reservoir_reset_periodically", "1.8.244"), default("true");
    /// Number of chunks into which a histogram is divided, so that it can be reset one chunk at a time. Must be 0 or at
    /// least 2.
    METRICS_HISTOGRAM_RESERVOIR_RESETTING_CHUNKS: i64 = "metrics_histogram_reservoir_resetting_chunks" in "1.8.244..",
        default("0"), min("0");
    /// Time between resets of histograms.
    METRICS_HISTOGRAM_RESERVOIR_RESETTING_INTERVAL_MS: Milliseconds =
        "metrics_histogram_reservoir_resetting_interval_ms" in "1.8.244..", default("5000"), min("1");
    /// Number of significant digits in histograms.
    METRICS_HISTOGRAM_RESERVOIR_SIGNIFICANT_DIGITS: i64 =
        "metrics_histogram_reservoir_significant_digits" in "1.8.244..", default("3"), min("0"), max("5");
    /// Prefix for the names of metrics.
    METRICS_NAME_PREFIX: String = "metrics_name_prefix" in "1.8.244..", default("marathon");
    /// Serves metrics in the format of Prometheus.
    METRICS_PROMETHEUS: bool = "metrics_prometheus" in "1.8.244..", off("disable_metrics_prometheus", "1.8.244"),
        default("true");
    /// Sends metrics to `StatsD`.
    METRICS_STATSD: bool = "metrics_statsd" in "1.8.244..", off("disable_metrics_statsd", "1.8.244"),
        default("false");
    /// Host of the `StatsD` server.
    METRICS_STATSD_HOST: String = "metrics_statsd_host" in "1.8.244..";
    /// Port of the `StatsD` server.
    METRICS_STATSD_PORT: u16 = "metrics_statsd_port" in "1.8.244..";
    /// Time between transmissions to `StatsD`.
    METRICS_STATSD_TRANSMISSION_INTERVAL_MS: Milliseconds = "metrics_statsd_transmission_interval_ms" in "1.8.244..",
        default("10000"), min("1");
    /// Minimum time between two requests for Mesos to resume sending resource offers.
    MIN_REVIVE_OFFERS_INTERVAL: Milliseconds = "min_revive_offers_interval" in "0.15.3..",
        defaults(&[("0.15.3", Some("5000")), ("1.8.244", Some("30000")), ("1.10.26", Some("5000"))]);
    /// Time limit for matching a resource offer with apps.
    OFFER_MATCHING_TIMEOUT: Milliseconds = "offer_matching_timeout" in "0.15.3..",
        defaults(&[("0.15.3", Some("1000")), ("1.5.15", Some("3000"))]);
    /// Time limit for a newly elected leader to initialize its components.
    ON_ELECTED_PREPARE_TIMEOUT: Milliseconds = "on_elected_prepare_timeout" in "0.15.3..", default("180000");
    /// Delay after the leader election before Marathon first reconciles its tasks with Mesos.
    RECONCILIATION_INITIAL_DELAY: Milliseconds = "reconciliation_initial_delay" in "0.8.2..", default("15000");
    /// Time between reconciliations of tasks with Mesos.
    RECONCILIATION_INTERVAL: Milliseconds = "reconciliation_interval" in "0.8.2..",
        defaults(&[("0.8.2", Some("300000")), ("1.1.7", Some("600000"))]);
    /// URL of the Datadog server that receives metrics.
    REPORTER_DATADOG: String = "reporter_datadog" in "0.15.3..1.8.244";
    /// URL of the Graphite server that receives metrics.
    REPORTER_GRAPHITE: String = "reporter_graphite" in "0.15.3..1.8.244";
    /// Asks Mesos to resume sending resource offers as soon as an app has tasks to launch.
    REVIVE_OFFERS_FOR_NEW_APPS: bool = "revive_offers_for_new_apps" in "0.15.3..1.10.26",
        off("disable_revive_offers_for_new_apps", "0.15.3"), default("true");
    /// Number of times that Marathon repeats its request for Mesos to resume sending resource offers.
    REVIVE_OFFERS_REPETITIONS: i64 = "revive_offers_repetitions" in "0.15.3..1.10.26", default("3");
    /// Time limit for Marathon to save new tasks in its state store. Marathon saves tasks after matching them to a
    /// resource offer and before launching them.
    SAVE_TASKS_TO_LAUNCH_TIMEOUT: Milliseconds = "save_tasks_to_launch_timeout" in "0.15.3..1.8.244", default("3000"),
        deprecated("1.5.15");
    /// Delay after the leader election before Marathon first checks the instance counts of apps.
    SCALE_APPS_INITIAL_DELAY: Milliseconds = "scale_apps_initial_delay" in "0.8.2..", default("15000");
    /// Time between checks that each app runs its configured number of instances.
    SCALE_APPS_INTERVAL: Milliseconds = "scale_apps_interval" in "0.8.2..", default("300000");
    /// Number of threads of the scheduler.
    SCHEDULER_ACTIONS_EXECUTION_CONTEXT_SIZE: i64 = "scheduler_actions_execution_context_size" in "1.5.15..";
    /// URL of the Sentry server that receives errors.
    SENTRY: String = "sentry" in "1.4.13..";
    /// Tags for the errors that are sent to Sentry.
    SENTRY_TAGS: String = "sentry_tags" in "1.4.13..";
    /// Time between compactions, which delete old versions from Marathon's state store.
    STORAGE_COMPACTION_INTERVAL: Seconds = "storage_compaction_interval" in "1.8.244..", default("30");
    /// Number of stored versions of the root app group that Marathon scans in one batch when it compacts its state
    /// store.
    STORAGE_COMPACTION_SCAN_BATCH_SIZE: i64 = "storage_compaction_scan_batch_size" in "1.8.244..", default("32");
    /// Number of threads for operations on Marathon's state store.
    STORAGE_EXECUTION_CONTEXT_SIZE: i64 = "storage_execution_context_size" in "1.5.15..";
    /// Caches Marathon's stored state in memory.
    STORE_CACHE: bool = "store_cache" in "0.15.3..", off("disable_store_cache", "0.15.3"), default("true");
    /// Time limit for the first status update of a launched task.
    TASK_LAUNCH_CONFIRM_TIMEOUT: Milliseconds = "task_launch_confirm_timeout" in "0.15.3..", default("300000");
    /// Time that Marathon waits to learn whether the launch of a task was accepted or rejected.
    TASK_LAUNCH_NOTIFICATION_TIMEOUT: Milliseconds = "task_launch_notification_timeout" in "0.15.3..1.1.7",
        default("3000");
    /// Time limit for a launched task to start running.
    TASK_LAUNCH_TIMEOUT: Milliseconds = "task_launch_timeout" in "0.8.2..", default("300000");
    /// Time before Marathon removes a lost task from its state.
    TASK_LOST_EXPUNGE_GC: Milliseconds = "task_lost_expunge_gc" in "1.1.7..1.8.244",
        defaults(&[("1.1.7", Some("86400000")), ("1.4.13", Some("75000"))]), deprecated("1.4.13");
    /// Delay after the leader election before Marathon first removes lost tasks from its state.
    TASK_LOST_EXPUNGE_INITIAL_DELAY: Milliseconds = "task_lost_expunge_initial_delay" in "1.1.7..", default("300000");
    /// Time between removals of lost tasks.
    TASK_LOST_EXPUNGE_INTERVAL: Milliseconds = "task_lost_expunge_interval" in "1.1.7..",
        defaults(&[("1.1.7", Some("3600000")), ("1.4.13", Some("30000"))]);
    /// Time that Marathon waits to learn whether a task operation, such as a launch, was accepted or rejected.
    TASK_OPERATION_NOTIFICATION_TIMEOUT: Milliseconds = "task_operation_notification_timeout" in "1.1.7..",
        defaults(&[("1.1.7", Some("3000")), ("1.4.13", Some("10000")), ("1.5.15", Some("30000"))]);
    /// Time limit for reserving resources for a task.
    TASK_RESERVATION_TIMEOUT: Milliseconds = "task_reservation_timeout" in "1.1.7..", default("20000");
    /// Timeout for requests to the task tracker.
    TASK_TRACKER_REQUEST_TIMEOUT: Milliseconds = "task_tracker_request_timeout" in "0.15.3..", default("10000");
    /// Timeout for updates of tasks.
    TASK_UPDATE_REQUEST_TIMEOUT: Milliseconds = "task_update_request_timeout" in "0.15.3..", default("10000");
    /// Logs calls of internal service methods.
    TRACING: bool = "tracing" in "0.15.3..1.5.15", off("disable_tracing", "0.15.3"), default("false");
    /// Maximum number of concurrent requests to ZooKeeper.
    ZK_MAX_CONCURRENCY: i64 = "zk_max_concurrency" in "1.4.13..", default("32");
    /// Delay before a failed ZooKeeper request is retried.
    ZK_OPERATION_BASE_RETRY_SLEEP_MS: Milliseconds = "zk_operation_base_retry_sleep_ms" in "1.5.15..", default("10");
    /// Maximum number of retries for a ZooKeeper request.
    ZK_OPERATION_MAX_RETRIES: i64 = "zk_operation_max_retries" in "1.5.15..", default("5");
}
