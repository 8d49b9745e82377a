//! Flags of Chronos.

use crate::roles::flags::{Chronos, Facts, Flag, FlagPath, List, Milliseconds, NameAndPassword, Seconds};
use crate::roles::mesos::{MasterUrl, ZkAuth};
use crate::words::Secret;

flags! {
    Chronos;

    /// Consistency level for writes to Cassandra.
    CASSANDRA_CONSISTENCY: String = "cassandra_consistency" in "3.1..", default("ANY");
    /// Cassandra servers.
    CASSANDRA_CONTACT_POINTS: List = "cassandra_contact_points" in "3.1..";
    /// Cassandra keyspace for the history of jobs.
    CASSANDRA_KEYSPACE: String = "cassandra_keyspace" in "3.1..", default("metrics");
    /// Password for Cassandra.
    CASSANDRA_PASSWORD: Secret<String> = "cassandra_password" in "3.1..";
    /// Port of Cassandra.
    CASSANDRA_PORT: u16 = "cassandra_port" in "3.1..", default("9042");
    /// Cassandra table that stores the counters of job statistics.
    CASSANDRA_STAT_COUNT_TABLE: String = "cassandra_stat_count_table" in "3.1..", default("chronos_stat_count");
    /// Cassandra table for the history of jobs.
    CASSANDRA_TABLE: String = "cassandra_table" in "3.1..", default("chronos");
    /// Time that Cassandra keeps the history of jobs.
    CASSANDRA_TTL: Seconds = "cassandra_ttl" in "3.1..", default("31536000");
    /// User for Cassandra.
    CASSANDRA_USER: String = "cassandra_user" in "3.1..";
    /// Name of the cluster in notifications.
    CLUSTER_NAME: String = "cluster_name" in "3.1..";
    /// Time that Mesos waits before it offers declined resources to Chronos again.
    DECLINE_OFFER_DURATION: Milliseconds = "decline_offer_duration" in "3.1..";
    /// Number of consecutive failures after which a job is disabled; 0 means never.
    DISABLE_AFTER_FAILURES: i64 = "disable_after_failures" in "3.1..", default("0");
    /// Disables HTTP, so that only HTTPS is served.
    DISABLE_HTTP: bool = "disable_http" in "", likely("0.0..");
    /// Time that Mesos keeps tasks running while Chronos is disconnected.
    FAILOVER_TIMEOUT: Seconds = "failover_timeout" in "3.1..", default("604800");
    /// Time before a failed job is run again.
    FAILURE_RETRY: Milliseconds = "failure_retry" in "3.1..", default("60000");
    /// Prefix for the names of metrics.
    GRAPHITE_GROUP_PREFIX: String = "graphite_group_prefix" in "3.1..";
    /// Graphite server that receives metrics, as `host:port`.
    GRAPHITE_HOST_PORT: String = "graphite_host_port" in "3.1..";
    /// Time between transmissions of metrics to Graphite.
    GRAPHITE_REPORTING_INTERVAL: Seconds = "graphite_reporting_interval" in "3.1..", default("60");
    /// Host name that Mesos and other Chronos instances use to reach this instance.
    HOSTNAME: String = "hostname" in "3.1..";
    /// Address to listen on for HTTP.
    HTTP_ADDRESS: String = "http_address" in "", likely("0.0..");
    /// Credentials that clients of the API need, as `user:password`.
    HTTP_CREDENTIALS: NameAndPassword = "http_credentials" in "", likely("0.0..");
    /// Credentials for the [`HTTP_NOTIFICATION_URL`], as `user:password`.
    HTTP_NOTIFICATION_CREDENTIALS: Secret<String> = "http_notification_credentials" in "3.1..";
    /// URL to which notifications are posted.
    HTTP_NOTIFICATION_URL: String = "http_notification_url" in "3.1..";
    /// Port to listen on for HTTP.
    HTTP_PORT: u16 = "http_port" in "", likely("0.0..");
    /// Authentication realm that the server sends when it requests credentials.
    HTTP_REALM: String = "http_realm" in "", likely("0.0..");
    /// Address to listen on for HTTPS.
    HTTPS_ADDRESS: String = "https_address" in "", likely("0.0..");
    /// Port to listen on for HTTPS.
    HTTPS_PORT: u16 = "https_port" in "", likely("0.0..");
    /// Number of runs to show for each job.
    JOB_HISTORY_LIMIT: i64 = "job_history_limit" in "3.1..", default("5");
    /// Time without a heartbeat after which the leader resigns.
    LEADER_MAX_IDLE_TIME: Milliseconds = "leader_max_idle_time" in "3.1..", default("5000");
    /// Sender address of emails.
    MAIL_FROM: String = "mail_from" in "3.1..";
    /// Password for the mail server.
    MAIL_PASSWORD: Secret<String> = "mail_password" in "3.1..";
    /// Mail server, as `host:port`.
    MAIL_SERVER: String = "mail_server" in "3.1..";
    /// Sends emails over TLS.
    MAIL_SSL: bool = "mail_ssl" in "3.1..", default("false");
    /// User for the mail server.
    MAIL_USER: String = "mail_user" in "3.1..";
    /// Address of the Mesos masters: a ZooKeeper URL, `host:port` or `http://host:port`. This flag is required, because
    /// with the default `local`, Chronos runs jobs inside its own process instead of on the cluster.
    MASTER: MasterUrl = "master" in "3.1..", default("local");
    /// URL of the Mattermost webhook for notifications.
    MATTERMOST_URL: String = "mattermost_url" in "3.1..";
    /// Principal for authentication with Mesos.
    MESOS_AUTHENTICATION_PRINCIPAL: String = "mesos_authentication_principal" in "3.1..";
    /// File with the secret for authentication with Mesos.
    MESOS_AUTHENTICATION_SECRET_FILE: FlagPath = "mesos_authentication_secret_file" in "3.1..";
    /// Keeps tasks running while their Mesos agent restarts.
    MESOS_CHECKPOINT: bool = "mesos_checkpoint" in "3.1..", default("true");
    /// Name under which Chronos registers with Mesos.
    MESOS_FRAMEWORK_NAME: String = "mesos_framework_name" in "3.1..", default("chronos");
    /// Role under which Chronos registers with Mesos.
    MESOS_ROLE: String = "mesos_role" in "3.1..", default("*");
    /// Default number of CPUs for a job.
    MESOS_TASK_CPU: f64 = "mesos_task_cpu" in "3.1..", default("0.1");
    /// Default disk space for a job, in MB.
    MESOS_TASK_DISK: f64 = "mesos_task_disk" in "3.1..", default("256.0");
    /// Default memory for a job, in MB.
    MESOS_TASK_MEM: f64 = "mesos_task_mem" in "3.1..", default("128.0");
    /// Minimum time between two requests for Mesos to resume sending resource offers.
    MIN_REVIVE_OFFERS_INTERVAL: Milliseconds = "min_revive_offers_interval" in "3.1..", default("5000");
    /// Sentry DSN to which errors are sent.
    RAVEN_DSN: Secret<String> = "raven_dsn" in "3.1..";
    /// Time between reconciliations of tasks with Mesos.
    RECONCILIATION_INTERVAL: Seconds = "reconciliation_interval" in "3.1..", default("600");
    /// Asks Mesos to resume sending resource offers as soon as a job is ready to run.
    REVIVE_OFFERS_FOR_NEW_JOBS: bool = "revive_offers_for_new_jobs" in "3.1..", default("false");
    /// URL of the Slack webhook for notifications.
    SLACK_URL: String = "slack_url" in "3.1..";
    /// Password of the keystore in [`SSL_KEYSTORE_PATH`].
    SSL_KEYSTORE_PASSWORD: Secret<String> = "ssl_keystore_password" in "", likely("0.0..");
    /// Keystore with the certificate for HTTPS.
    SSL_KEYSTORE_PATH: FlagPath = "ssl_keystore_path" in "", likely("0.0..");
    /// Maximum time by which a scheduled job may start late.
    TASK_EPSILON: Seconds = "task_epsilon" in "3.1..", default("60");
    /// User account under which the jobs run.
    USER: String = "user" in "3.1..", default("root");
    /// URL of the web interface.
    WEBUI_URL: String = "webui_url" in "3.1..";
    /// Scheme and credentials for ZooKeeper, such as `digest:user:password`.
    ZK_AUTH: ZkAuth = "zk_auth" in "3.1..";
    /// ZooKeeper servers, as `host:port`.
    ZK_HOSTS: List = "zk_hosts" in "3.1..", default("localhost:2181");
    /// ZooKeeper path under which Chronos stores its state.
    ZK_PATH: String = "zk_path" in "3.1..", default("/chronos/state");
    /// Timeout for requests to ZooKeeper.
    ZK_TIMEOUT: Milliseconds = "zk_timeout" in "3.1..", default("10000");
}
