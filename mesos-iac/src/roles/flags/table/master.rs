//! Flags of `mesos-master`.
//!
//! The documentation of each flag lists the Mesos versions that have the flag, as ranges. For example,
//! `0.20..1.5 1.5.2..` means from 0.20 up to but not including 1.5, and 1.5.2 or later.

use crate::roles::flags::{
    Bytes, Facts, Flag, FlagPath, Json, List, LoggingLevel, Master, MesosDuration, Percent, Rate, Registry, Sorter,
};
use crate::roles::mesos::ZkUrl;
use std::net::IpAddr;

flags! {
    Master;

    /// Authorization rules of the `local` authorizer.
    ACLS: Json = "acls" in "0.20..";
    /// IP address that other processes use to reach the master, if it differs from the address the master binds to.
    ADVERTISE_IP: IpAddr = "advertise_ip" in "0.24..";
    /// Port that other processes use to reach the master. Only used together with [`ADVERTISE_IP`].
    ADVERTISE_PORT: u16 = "advertise_port" in "0.24..";
    /// Time limit for an agent to answer a ping. [`MAX_AGENT_PING_TIMEOUTS`] sets how many pings an agent may miss.
    AGENT_PING_TIMEOUT: MesosDuration = "agent_ping_timeout" in "1.0..", formerly("slave_ping_timeout", "0.23..1.0"),
        alias("slave_ping_timeout", "1.0.."), default("15secs"), min("1secs"), max("15mins");
    /// Maximum rate at which unhealthy agents are removed, such as `1/10mins`. Unlimited by default.
    AGENT_REMOVAL_RATE_LIMIT: Rate = "agent_removal_rate_limit" in "1.0..",
        formerly("slave_removal_rate_limit", "0.22..1.0"), alias("slave_removal_rate_limit", "1.0..");
    /// Time limit for an agent to reregister after a master failover. An agent that misses the limit is marked
    /// unreachable.
    AGENT_REREGISTER_TIMEOUT: MesosDuration = "agent_reregister_timeout" in "1.0..",
        formerly("slave_reregister_timeout", "0.19..1.0"), alias("slave_reregister_timeout", "1.0.."),
        default("10mins"), min("10mins");
    /// Time between batch allocations of resources.
    ALLOCATION_INTERVAL: MesosDuration = "allocation_interval" in "0.19..", default("1secs");
    /// Resource allocator to use: the name of the built-in allocator or of a module.
    ALLOCATOR: String = "allocator" in "0.23..",
        defaults(&[("0.23", Some("HierarchicalDRF")), ("1.4.2", Some("hierarchical")), ("1.5",
            Some("HierarchicalDRF")), ("1.5.2", Some("hierarchical")), ("1.6", Some("HierarchicalDRF")), ("1.6.1",
            Some("hierarchical"))]);
    /// Fraction of the known agents that must reregister after a failover before resources are offered again.
    ALLOCATOR_AGENT_RECOVERY_FACTOR: f64 = "allocator_agent_recovery_factor" in "1.11..", default("0.8");
    /// Maximum time to wait for agents to reregister after a master failover. The allocator makes no offers while it
    /// waits.
    ALLOCATOR_RECOVERY_TIMEOUT: MesosDuration = "allocator_recovery_timeout" in "1.11..", default("10mins");
    /// Requires agents to authenticate.
    AUTHENTICATE_AGENTS: bool = "authenticate_agents" in "1.0..", formerly("authenticate_slaves", "0.19..1.0"),
        alias("authenticate_slaves", "1.0.."), default("false");
    /// Requires frameworks to authenticate. For frameworks that use the v1 HTTP API, see
    /// [`AUTHENTICATE_HTTP_FRAMEWORKS`].
    AUTHENTICATE_FRAMEWORKS: bool = "authenticate_frameworks" in "1.0..", formerly("authenticate", "0.19..1.0"),
        alias("authenticate", "1.0.."), default("false");
    /// Requires authentication from frameworks that use the v1 HTTP API.
    AUTHENTICATE_HTTP_FRAMEWORKS: bool = "authenticate_http_frameworks" in "1.0..", default("false");
    /// Requires authentication for read-only HTTP endpoints.
    AUTHENTICATE_HTTP_READONLY: bool = "authenticate_http_readonly" in "1.0..", default("false");
    /// Requires authentication for HTTP endpoints that make changes.
    AUTHENTICATE_HTTP_READWRITE: bool = "authenticate_http_readwrite" in "1.0..",
        formerly("authenticate_http", "0.27..1.0"), alias("authenticate_http", "1.0.."), default("false");
    /// Time limit for authenticating an agent, or a framework that uses the v0 API.
    AUTHENTICATION_V0_TIMEOUT: MesosDuration = "authentication_v0_timeout" in "1.4.3..1.5 1.5.2..1.6 1.6.2..",
        default("15secs");
    /// Authenticator for agents and for frameworks that use the v0 API.
    AUTHENTICATORS: List = "authenticators" in "0.21..", default("crammd5");
    /// Authorizer to use: `local` or the name of a module. The flag accepts only one authorizer, despite its plural
    /// name.
    AUTHORIZERS: String = "authorizers" in "0.24..", default("local");
    /// Display name of the cluster.
    CLUSTER: String = "cluster" in "0.19..";
    /// File with the principals and secrets that agents and frameworks authenticate with.
    CREDENTIALS: FlagPath = "credentials" in "0.19..";
    /// Fault domain of the master: its region and zone.
    DOMAIN: Json = "domain" in "1.4..";
    /// Log file to show in the web interface. Set this flag if another program, such as syslog, writes the master's
    /// log.
    EXTERNAL_LOG_FILE: FlagPath = "external_log_file" in "0.22..";
    /// Names of resources that the allocator ignores when it calculates fair shares.
    FAIR_SHARING_EXCLUDED_RESOURCE_NAMES: List = "fair_sharing_excluded_resource_names" in "1.0..";
    /// Hides the offers of GPU agents from frameworks that lack the capability `GPU_RESOURCES`.
    FILTER_GPU_RESOURCES: bool = "filter_gpu_resources" in "1.4..", default("true");
    /// Rules that disable HTTP endpoints.
    FIREWALL_RULES: Json = "firewall_rules" in "0.23..";
    /// Policy for sharing resources among the frameworks of a role. Must be the same as [`ROLE_SORTER`].
    FRAMEWORK_SORTER: Sorter = "framework_sorter" in "0.19..", default("drf");
    /// Prints the usage and exits.
    HELP: bool = "help" in "0.19..", default("false");
    /// Hook modules to install.
    HOOKS: List = "hooks" in "0.22..";
    /// Host name that the master publishes. See [`HOSTNAME_LOOKUP`] for the default.
    HOSTNAME: String = "hostname" in "0.19..";
    /// Looks up the host name if [`HOSTNAME`] is not set. With the lookup turned off, the master publishes its IP
    /// address instead.
    HOSTNAME_LOOKUP: bool = "hostname_lookup" in "0.25..", default("true");
    /// Authenticators for HTTP endpoints.
    HTTP_AUTHENTICATORS: List = "http_authenticators" in "0.27..", default("basic");
    /// Authenticators for frameworks that use the v1 HTTP API.
    HTTP_FRAMEWORK_AUTHENTICATORS: List = "http_framework_authenticators" in "1.0..";
    /// Initializes the logging of scheduler and executor drivers.
    INITIALIZE_DRIVER_LOGGING: bool = "initialize_driver_logging" in "0.20..", default("true");
    /// IP address to listen on. Cannot be combined with [`IP_DISCOVERY_COMMAND`].
    IP: IpAddr = "ip" in "0.19..";
    /// Command that prints the IP address to listen on. Cannot be combined with [`IP`].
    IP_DISCOVERY_COMMAND: String = "ip_discovery_command" in "0.24..";
    /// Initializes the replicated log, which stores the registry of agents, when the master first starts.
    LOG_AUTO_INITIALIZE: bool = "log_auto_initialize" in "0.19..", default("true");
    /// Number of days for which log files are kept. With 0, all are kept.
    CLEANUP_LOG_FILES: u32 = "cleanup_log_files" in "1.11..", default("0"), needs_build("ClusterD");
    /// Directory for log files. If not set, the master logs only to standard error.
    LOG_DIR: FlagPath = "log_dir" in "0.19..";
    /// Time in seconds that log messages may be buffered.
    LOGBUFSECS: i64 = "logbufsecs" in "0.19..", default("0");
    /// Minimum level of log messages.
    LOGGING_LEVEL: LoggingLevel = "logging_level" in "0.19..", default("INFO");
    /// Module that takes part in the leader election. Requires [`MASTER_DETECTOR`]. Cannot be combined with [`ZK`].
    MASTER_CONTENDER: String = "master_contender" in "1.0..";
    /// Module that detects the leading master. Requires [`MASTER_CONTENDER`]. Cannot be combined with [`ZK`].
    MASTER_DETECTOR: String = "master_detector" in "1.0..";
    /// Number of consecutive unanswered pings after which an agent is marked unreachable.
    MAX_AGENT_PING_TIMEOUTS: u32 = "max_agent_ping_timeouts" in "1.0..",
        formerly("max_slave_ping_timeouts", "0.23..1.0"), alias("max_slave_ping_timeouts", "1.0.."), default("5"),
        min("1");
    /// Number of completed frameworks to keep in memory.
    MAX_COMPLETED_FRAMEWORKS: u32 = "max_completed_frameworks" in "0.24.2..0.25 0.25.1..0.26 0.26.1..", default("50");
    /// Number of completed tasks to keep in memory for each framework.
    MAX_COMPLETED_TASKS_PER_FRAMEWORK: u32 =
        "max_completed_tasks_per_framework" in "0.24.2..0.25 0.25.1..0.26 0.26.1..", default("1000");
    /// Maximum number of executors on an agent.
    MAX_EXECUTORS_PER_AGENT: u32 = "max_executors_per_agent" in "1.0..",
        formerly("max_executors_per_slave", "0.20..1.0"), alias("max_executors_per_slave", "1.0.."),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Maximum number of subscribers to the event stream of the operator API.
    MAX_OPERATOR_EVENT_STREAM_SUBSCRIBERS: u32 = "max_operator_event_stream_subscribers" in "1.8..", default("1000");
    /// Number of unreachable tasks to keep in memory for each framework.
    MAX_UNREACHABLE_TASKS_PER_FRAMEWORK: u32 = "max_unreachable_tasks_per_framework" in "1.2..", default("1000");
    /// Enables the HTTP endpoints for memory profiling with jemalloc.
    MEMORY_PROFILING: bool = "memory_profiling" in "1.6..", default("false");
    /// Minimum resources that an offer must contain. Separate alternative minimums with `|`.
    MIN_ALLOCATABLE_RESOURCES: String = "min_allocatable_resources" in "1.4.2..1.5 1.5.2..1.6 1.6.1..",
        default("cpus:0.01|mem:32");
    /// Modules to load. Cannot be combined with [`MODULES_DIR`].
    MODULES: Json = "modules" in "0.21..";
    /// Directory of module manifests. Cannot be combined with [`MODULES`].
    MODULES_DIR: FlagPath = "modules_dir" in "1.0..";
    /// Memory limit for each regular expression in offer constraints.
    OFFER_CONSTRAINTS_RE2_MAX_MEM: Bytes = "offer_constraints_re2_max_mem" in "1.11..", default("4KB");
    /// Limit on the compiled size of each regular expression in offer constraints.
    OFFER_CONSTRAINTS_RE2_MAX_PROGRAM_SIZE: i64 = "offer_constraints_re2_max_program_size" in "1.11..",
        default("100");
    /// Time after which an unused offer is rescinded. Offers do not expire by default.
    OFFER_TIMEOUT: MesosDuration = "offer_timeout" in "0.21..";
    /// Port to listen on.
    PORT: u16 = "port" in "0.19..", default("5050");
    /// Publishes metrics for each framework.
    PUBLISH_PER_FRAMEWORK_METRICS: bool = "publish_per_framework_metrics" in "1.8..", default("true");
    /// Disables logging to standard error.
    QUIET: bool = "quiet" in "0.19..", default("false");
    /// Number of masters that must agree on a change to the registry of agents. Must be a majority of all masters.
    /// Required if [`ZK`] is set and `--registry` is `replicated_log`.
    QUORUM: i64 = "quorum" in "0.19..";
    /// Rate limits for messages from frameworks, set for each principal.
    RATE_LIMITS: Json = "rate_limits" in "0.20..";
    /// Maximum percentage of agents that a newly elected master may remove because they did not reregister. If the
    /// percentage is exceeded, the master exits instead of removing them.
    RECOVERY_AGENT_REMOVAL_LIMIT: Percent = "recovery_agent_removal_limit" in "1.0..",
        formerly("recovery_slave_removal_limit", "0.19..1.0"), alias("recovery_slave_removal_limit", "1.0.."),
        default("100%");
    /// Storage backend for the registry, in which the master records its agents.
    REGISTRY: Registry = "registry" in "0.19..", default("replicated_log");
    /// Time limit for reading the registry.
    REGISTRY_FETCH_TIMEOUT: MesosDuration = "registry_fetch_timeout" in "0.19..", default("1mins"), min("1ms");
    /// Time between removals of old agents from the registry.
    REGISTRY_GC_INTERVAL: MesosDuration = "registry_gc_interval" in "1.1..", default("15mins");
    /// Time that disconnected agents stay in the registry.
    REGISTRY_MAX_AGENT_AGE: MesosDuration = "registry_max_agent_age" in "1.1..", default("2weeks");
    /// Maximum number of disconnected agents in the registry.
    REGISTRY_MAX_AGENT_COUNT: u32 = "registry_max_agent_count" in "1.1..", default("102400");
    /// Time limit for writing the registry.
    REGISTRY_STORE_TIMEOUT: MesosDuration = "registry_store_timeout" in "0.19..",
        defaults(&[("0.19", Some("5secs")), ("0.28", Some("20secs"))]), min("1ms");
    /// Makes the master reject agents that try to reregister but are not in the registry. Mesos 1.0 and later refuse to
    /// start with this flag enabled.
    REGISTRY_STRICT: bool = "registry_strict" in "0.19..", default("false");
    /// Rejects agents without a fault domain.
    REQUIRE_AGENT_DOMAIN: bool = "require_agent_domain" in "1.5..", default("false");
    /// Policy for sharing resources among roles. Must be the same as [`FRAMEWORK_SORTER`]. Versions that know the flag
    /// only as `--user_sorter` accept only `drf`.
    ROLE_SORTER: Sorter = "role_sorter" in "1.4.2..1.5 1.5.2..1.6 1.6.1..",
        formerly("user_sorter", "0.19..1.4.2 1.5..1.5.2 1.6..1.6.1"),
        alias("user_sorter", "1.4.2..1.5 1.5.2..1.6 1.6.1.."), default("drf");
    /// Roles that frameworks may register with. All roles are allowed by default, which is recommended.
    ROLES: List = "roles" in "0.19..";
    /// Allows frameworks to run as root.
    ROOT_SUBMISSIONS: bool = "root_submissions" in "0.19..", default("true");
    /// Prints the version and exits.
    VERSION: bool = "version" in "0.19..", default("false");
    /// Directory with the files of the web interface.
    WEBUI_DIR: FlagPath = "webui_dir" in "0.19..";
    /// Weights that determine each role's share of the resources, such as `web=2,batch=1`. The master uses the flag
    /// only when it initializes its registry. After that, change the weights through the HTTP API.
    WEIGHTS: String = "weights" in "0.19..";
    /// File that lists agents by host name. The master offers only the resources of these agents. By default, it offers
    /// the resources of all agents.
    WHITELIST: FlagPath = "whitelist" in "0.19..", defaults(&[("0.19", Some("*")), ("0.22", None)]);
    /// Directory for the replicated log, which stores the registry of agents. Required unless the registry is kept in
    /// memory.
    WORK_DIR: FlagPath = "work_dir" in "0.19..";
    /// ZooKeeper URL for the leader election. With `file://PATH`, the master reads the URL from a file.
    ZK: ZkUrl = "zk" in "0.19..";
    /// Timeout of the ZooKeeper session.
    ZK_SESSION_TIMEOUT: MesosDuration = "zk_session_timeout" in "0.19..", default("10secs");
}
