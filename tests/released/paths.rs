//! Imports every item that was public in release 0.1.0. A program that uses these items must compile with every later
//! release.
//!
//! If a later release removes one of the items, this file no longer compiles. Add items to this list, but never remove
//! any.

#![expect(unused_imports, reason = "the imports are the test")]

mod root {
    use mesos_iac::{
        AbsPath, Account, AccountChange, Add, AfterFailure, Allowance, Appliance, AptPinBuilder, AptRepository,
        AptRepositoryBuilder, Arch, Archive, ArchiveBuilder, Assignment, Assignments, AttributeError, AttributeGroup,
        AttributeRegistration, AttributeSpec, AttributeTemplate, AttributeValue, Attributes, BUILT_INS, Block,
        CATALOG_FORMAT, COMMAND_TIME_OUT, Catalog, Change, ChangeCause, Check, ChronosJob, Cluster, ClusterBuilder,
        Code, Command, CommandBuilder, CommandLine, CommandLineError, Compiled, CompiledHost, Complete, Condition,
        Consequence, Content, ContentSource, Converge, CronJobBuilder, Cx, Damage, Declaration, Declare, Declared,
        DeclaredFacts, Declares, Dependencies, Dependency, DeployedWorkload, Deployment, DeploymentCatalog, Diff,
        Directory, DirectoryBuilder, Download, DownloadBuilder, Draft, Drafts, DroppedEdge, DurationError, Edge,
        Effect, Effects, Ended, Endpoint, EndpointInstance, Entry, Error, ExposeCx, FactMismatch, Facts, Fetch, File,
        FileBuilder, FileDraft, FileWrite, Finding, Fingerprint, FingerprintError, FormedSecret, Gate, Group,
        GroupBuilder, GroupEntry, Handle, Host, HostInput, HostName, HostPattern, HostView, Hosts, HttpAnswer, HttpApi,
        HttpChange, HttpQuestion, HumanDuration, IncludeCx, Incomplete, InputValue, Inputs, InstalledAgent,
        InstalledAgentBuilder, IntoContent, IntoHostPattern, IntoValue, Inverse, Invocation, Key, Kind, KindName,
        KindRegistration, Ledger, LedgerRecord, LeftOut, Level, LimitsBuilder, Lint, Location, MOST_BYTES,
        MOST_HTTP_BYTES, MarathonApp, MarathonLeftovers, MaxDown, Mode, ModeError, NameError, Origin, Orphan, Os,
        Output, OwedRefresh, OwnedPaths, OwnedResource, Ownership, Package, PackageBuilder, PackageChange,
        PackageForecast, PackageRequest, PackageSource, Parts, PathAttributes, PathEntry, PathError, PathKind,
        PatternError, Place, Precedence, Probe, Problem, Problems, Provenance, RawValue, ReadSystem, Reason, Redactor,
        Reference, RefreshAction, RefreshCause, Refreshed, Reload, Rerun, Resource, ResourceId, Restart, Result, Retry,
        Role, RoleInstance, RoleOrigin, RoleReference, RoleRegistration, Rollout, RolloutOrder, SECRET_FIELD,
        Scheduled, ScheduledHost, Scheduler, Scope, Secret, SecretForm, SecretSource, SecretSourceError, SecretText,
        Service, ServiceBuilder, Sha256Digest, Sha256DigestError, Shown, Stage, StageDraft, Subscription, Symlink,
        SymlinkBuilder, Sysctl, SysctlBuilder, System, SystemError, Template, TemplateError, TemplateRegistration,
        TemplateSource, TimerBuilder, Timing, Trigger, UnfitSecret, UnitAction, UnitFileBuilder, UnitState, Unpack,
        User, UserBuilder, Value, Wait, Work, Workload, WorkloadCx, World, YumRepository, YumRepositoryBuilder,
        agent_main, appliance, apt_pin, apt_repository, archive, assert_cluster_snapshot, assert_idempotent,
        attribute_json, attributes_of, command, cron_job, directory, download, file, fnmatch, fold_names,
        full_unit_name, group, host, hosts, installed_agent, invoke, limits, lint_rule, main, nearest, package, probe,
        resource, role, service, short_role_name, short_type_name, symlink, sysctl, template, template_value, timer,
        unit_file, user, yum_repository,
    };
}

mod agent {
    use mesos_iac::agent::{
        Answer, Confirm, Frame, FrameError, GREETING, Hello, MOST_JSON, Machinery, Mode, PROTOCOL, Refusal, Request,
        RunOptions, SecretValue, Welcome, decode_answer, decode_header, encode, encode_requests, kinds_digest, refuse,
        serve,
    };
}

mod bridge {
    use mesos_iac::bridge::{
        BRIDGE_FORMAT, BridgeConfig, BridgeError, Done, HaProxyVersion, HostNames, NotServed, Rendered, Routing,
        Server, ServerHost, ServicePort, Skipped, Tasks, own_host_name, parse_labels, parse_tasks, render, run,
    };
}

mod cli {
    use mesos_iac::cli::main;
}

mod cli_exit_code {
    use mesos_iac::cli::exit_code::{CHANGED, FAILED, Grade, LOCKED, STOPPED, SUCCESS, UNREACHABLE, USAGE, Verdict};
}

mod compile {
    use mesos_iac::compile::{Compiled, CompiledHost, compile};
}

mod converge {
    use mesos_iac::converge::{
        Control, ConvergeOptions, Event, OrphanOutcome, Outcome, RefreshOutcome, Summary, UndoOptions, Undone,
        converge, forget, undo, undo_log,
    };
}

mod fleet {
    use mesos_iac::fleet::{
        AgentProgram, AgentPrograms, CommandResult, Confirmation, Elf, ElfError, FleetEvent, FleetOptions, HostError,
        HostResult, HostTask, ProgramError, SecretError, Stop, Traffic, resolve_secrets, run_command, run_hosts,
        run_sandboxes,
    };
}

mod kinds {
    use mesos_iac::kinds::{
        AptPinBuilder, AptRepository, AptRepositoryBuilder, Archive, ArchiveBuilder, ChronosJob, Command,
        CommandBuilder, Complete, CronJobBuilder, Directory, DirectoryBuilder, Download, DownloadBuilder, File,
        FileBuilder, Group, GroupBuilder, HttpApi, Incomplete, InstalledAgent, InstalledAgentBuilder, LimitsBuilder,
        MarathonApp, MarathonLeftovers, Package, PackageBuilder, Service, ServiceBuilder, Symlink, SymlinkBuilder,
        Sysctl, SysctlBuilder, TimerBuilder, UnitFileBuilder, User, UserBuilder, YumRepository, YumRepositoryBuilder,
        apt_pin, apt_repository, archive, command, cron_job, directory, download, file, group, installed_agent, limits,
        package, service, symlink, sysctl, timer, unit_file, user, yum_repository,
    };
}

mod kinds_mesos_agent {
    use mesos_iac::kinds::mesos_agent::{
        AgentDescription, AgentResource, Attributes, Change, DiskSource, GrammarError, MesosAgentIdentity,
        MesosAgentIdentityBuilder, Resources, RoleName, Scalar, Subject, Value, Verdict, mesos_agent_identity,
        reconfiguration,
    };
}

mod lint {
    use mesos_iac::lint::{
        Allowance, Allowed, CRLF_LINES, CRON_FILE_IGNORED, DEFAULT_PASSWORD, DIRECTORY_AFTER_ITS_CONTENT, Finding,
        Findings, Level, Lint, LintCx, LintHost, MISSING_DIRECTORY, PACKAGE_MANAGER, PRIVATE_KEY_IN_DEFINITION,
        RenderedFile, Rule, SCRIPT_NOT_EXECUTABLE, SECRET_READABLE, SSH_ROOT_LOGIN, TYPOGRAPHIC_DAMAGE,
        UNSIGNED_REPOSITORY, UNUSED_ALLOWANCE, UPGRADE_WITHOUT_RESTART, WORLD_WRITABLE, all, check,
    };
}

mod mesos_agent {
    use mesos_iac::mesos_agent::{
        AgentDescription, AgentResource, Attributes, Change, DiskSource, GrammarError, MesosAgentIdentity,
        MesosAgentIdentityBuilder, Resources, RoleName, Scalar, Subject, Value, Verdict, mesos_agent_identity,
        reconfiguration,
    };
}

mod model {
    use mesos_iac::model::{
        Account, AccountChange, Add, AfterFailure, Allowance, Appliance, Arch, Assignment, Assignments, AttributeError,
        AttributeGroup, AttributeRegistration, AttributeSpec, AttributeTemplate, AttributeValue, Attributes, BUILT_INS,
        Block, CATALOG_FORMAT, COMMAND_TIME_OUT, Catalog, Change, ChangeCause, Check, Cluster, ClusterBuilder, Code,
        Condition, Consequence, Content, ContentSource, Converge, Cx, Damage, Declaration, Declare, Declared,
        DeclaredFacts, Declares, Dependencies, Dependency, DeployedWorkload, Deployment, DeploymentCatalog, Diff,
        Draft, Drafts, DroppedEdge, Edge, Effect, Effects, Ended, Endpoint, EndpointInstance, Entry, Error, ExposeCx,
        FactMismatch, Facts, Fetch, FileDraft, FileWrite, Finding, Fingerprint, FingerprintError, FormedSecret, Gate,
        GroupEntry, Handle, Host, HostInput, HostView, Hosts, HttpAnswer, HttpChange, HttpQuestion, IncludeCx,
        InputValue, Inputs, IntoContent, IntoHostPattern, IntoValue, Inverse, Invocation, Key, Kind, KindRegistration,
        Ledger, LedgerRecord, LeftOut, Level, Lint, MOST_BYTES, MOST_HTTP_BYTES, MaxDown, Origin, Orphan, Os, Output,
        OwedRefresh, OwnedPaths, OwnedResource, Ownership, PackageChange, PackageForecast, PackageRequest,
        PackageSource, Parts, PathAttributes, PathEntry, PathKind, Place, Precedence, Probe, Problem, Problems,
        Provenance, RawValue, ReadSystem, Reason, Redactor, Reference, RefreshAction, RefreshCause, Refreshed, Reload,
        Rerun, Resource, Restart, Result, Retry, Role, RoleInstance, RoleOrigin, RoleReference, RoleRegistration,
        Rollout, RolloutOrder, Scheduled, ScheduledHost, Scheduler, Scope, SecretForm, Sha256Digest, Sha256DigestError,
        Shown, Stage, StageDraft, Subscription, System, SystemError, Template, TemplateError, TemplateRegistration,
        TemplateSource, Timing, Trigger, UnfitSecret, UnitAction, UnitState, Unpack, Value, Wait, Work, Workload,
        WorkloadCx, World, appliance, attribute_json, attributes_of, fnmatch, full_unit_name, host, hosts, invoke,
        nearest, probe, resource, role, short_role_name, short_type_name, template_value,
    };
}

mod model_registry {
    use mesos_iac::model::registry::{
        AttributeRegistration, AttributeSpec, KindRegistration, RoleRegistration, attributes, check, kinds, roles,
        templates,
    };
}

mod plan {
    use mesos_iac::plan::{
        Because, Bounds, Certainty, ChangeText, Difference, Doubt, Plan, Planned, PlannedOrphan, PlannedRefresh,
        PlannedResource, PlannedTransaction, SavedHost, SavedPlan, SavedPlanError, beyond, change_text, lasting,
        lasting_text, plan, plan_orphans,
    };
}

mod prelude {
    use mesos_iac::prelude::{
        AbsPath, AptRepository, Arch, Archive, AttributeValue, Attributes, Catalog, Check, Cluster, ClusterBuilder,
        Command, Condition, Content, Converge, Cx, Declare, Declares, Diff, Directory, Download, Effect, Effects,
        Endpoint, Error, ExposeCx, File, FileWrite, FormedSecret, Group, Handle, Host, HostPattern, HostView, Hosts,
        IncludeCx, Key, Mode, Os, Package, PathAttributes, Precedence, ReadSystem, RefreshAction, Refreshed, Reload,
        Rerun, Resource, Restart, Result, Role, Secret, SecretForm, Service, Shown, Stage, Symlink, Sysctl, System,
        Template, UnitAction, User, YumRepository, appliance, apt_pin, apt_repository, archive, attributes_of, command,
        cron_job, directory, download, file, fnmatch, group, host, hosts, invoke, limits, package, probe, resource,
        role, service, symlink, sysctl, template, timer, unit_file, user, yum_repository,
    };
}

mod registry {
    use mesos_iac::registry::{
        AttributeRegistration, AttributeSpec, KindRegistration, RoleRegistration, attributes, check, kinds, roles,
        templates,
    };
}

mod report {
    use mesos_iac::report::{
        Declared, JsonReporter, Paint, Reporter, RunReporter, Tally, View, dot, mermaid, write_markdown, write_plans,
    };
}

mod roles {
    use mesos_iac::roles::{Installed, Repository, Source, Version, VersionError};
}

mod roles_chronos {
    use mesos_iac::roles::chronos::{Chronos, ChronosApi, ChronosLayout};
}

mod roles_docker {
    use mesos_iac::roles::docker::{DOCKER_VERSION, Docker, DockerAt, clash};
}

mod roles_flags {
    use mesos_iac::roles::flags::{
        Agent, Basis, Bytes, CheckedFlag, Chronos, EnvironmentLine, Facts, Flag, FlagFile, FlagPath, FlagText,
        FlagValue, Flags, Form, FormError, ImageBackend, Json, Known, Launcher, List, LoggingLevel, Marathon, Master,
        MesosDuration, Milliseconds, NameAndPassword, Percent, Program, Rate, ReconfigurationPolicy, Recover, Registry,
        Seconds, Sorter, Span, Spans, UintList, Written, facts,
    };
}

mod roles_flags_agent {
    use mesos_iac::roles::flags::agent::{
        ACLS, ADVERTISE_IP, ADVERTISE_PORT, AGENT_FEATURES, AGENT_SUBSYSTEMS, ALLOWED_DEVICES,
        APPC_SIMPLE_DISCOVERY_URI_PREFIX, APPC_STORE_DIR, ATTRIBUTES, AUTHENTICATE_HTTP_EXECUTORS,
        AUTHENTICATE_HTTP_READONLY, AUTHENTICATE_HTTP_READWRITE, AUTHENTICATEE, AUTHENTICATION_BACKOFF_FACTOR,
        AUTHENTICATION_TIMEOUT_MAX, AUTHENTICATION_TIMEOUT_MIN, AUTHORIZER, BOUNDING_CAPABILITIES,
        CGROUPS_CPU_ENABLE_PIDS_AND_TIDS_COUNT, CGROUPS_DESTROY_TIMEOUT, CGROUPS_ENABLE_CFS, CGROUPS_HIERARCHY,
        CGROUPS_LIMIT_SWAP, CGROUPS_NET_CLS_PRIMARY_HANDLE, CGROUPS_NET_CLS_SECONDARY_HANDLES, CGROUPS_ROOT,
        CGROUPS_SUBSYSTEMS, CHECK_AGENT_PORT_RANGE_ONLY, CHECKPOINT, CONTAINER_DISK_WATCH_INTERVAL, CONTAINER_LOGGER,
        CONTAINER_PORTS_ISOLATED_RANGE, CONTAINER_PORTS_WATCH_INTERVAL, CONTAINERIZER_PATH, CONTAINERIZERS, CREDENTIAL,
        CSI_PLUGIN_CONFIG_DIR, DEFAULT_CONTAINER_DNS, DEFAULT_CONTAINER_IMAGE, DEFAULT_CONTAINER_INFO,
        DEFAULT_CONTAINER_SHM_SIZE, DEFAULT_ROLE, DISALLOW_SHARING_AGENT_IPC_NAMESPACE,
        DISALLOW_SHARING_AGENT_PID_NAMESPACE, DISK_PROFILE_ADAPTOR, DISK_WATCH_INTERVAL, DOCKER, DOCKER_AUTH_SERVER,
        DOCKER_AUTH_SERVER_PORT, DOCKER_CONFIG, DOCKER_IGNORE_RUNTIME, DOCKER_KILL_ORPHANS, DOCKER_LOCAL_ARCHIVES_DIR,
        DOCKER_MESOS_IMAGE, DOCKER_PULLER, DOCKER_PULLER_TIMEOUT, DOCKER_REGISTRY, DOCKER_REGISTRY_PORT,
        DOCKER_REMOVE_DELAY, DOCKER_SOCKET, DOCKER_STOP_TIMEOUT, DOCKER_STORE_DIR, DOCKER_VOLUME_CHECKPOINT_DIR,
        DOCKER_VOLUME_CHOWN, DOMAIN, DOMAIN_SOCKET_LOCATION, EFFECTIVE_CAPABILITIES, EGRESS_BURST, EGRESS_CEIL_LIMIT,
        EGRESS_FLOW_CLASSIFIER_PARENT, EGRESS_RATE_LIMIT_PER_CONTAINER, EGRESS_RATE_PER_CPU,
        EGRESS_UNIQUE_FLOW_PER_CONTAINER, ENFORCE_CONTAINER_DISK_QUOTA, ENFORCE_CONTAINER_PORTS,
        EPHEMERAL_PORTS_PER_CONTAINER, ETH0_NAME, EXECUTOR_ENVIRONMENT_VARIABLES, EXECUTOR_REGISTRATION_TIMEOUT,
        EXECUTOR_REREGISTRATION_RETRY_INTERVAL, EXECUTOR_REREGISTRATION_TIMEOUT, EXECUTOR_SHUTDOWN_GRACE_PERIOD,
        EXTERNAL_LOG_FILE, FETCHER_CACHE_DIR, FETCHER_CACHE_SIZE, FETCHER_STALL_TIMEOUT, FIREWALL_RULES,
        FRAMEWORKS_HOME, GC_DELAY, GC_DISK_HEADROOM, GC_NON_EXECUTOR_CONTAINER_SANDBOXES, HADOOP_HOME, HELP, HOOKS,
        HOST_PATH_VOLUME_FORCE_CREATION, HOSTNAME, HOSTNAME_LOOKUP, HTTP_AUTHENTICATORS, HTTP_COMMAND_EXECUTOR,
        HTTP_CREDENTIALS, HTTP_EXECUTOR_DOMAIN_SOCKETS, HTTP_HEARTBEAT_INTERVAL, IMAGE_GC_CONFIG, IMAGE_PROVIDERS,
        IMAGE_PROVISIONER_BACKEND, INGRESS_BURST, INGRESS_CEIL_LIMIT, INGRESS_ISOLATE_EXISTING_CONTAINERS,
        INGRESS_RATE_LIMIT_PER_CONTAINER, INGRESS_RATE_PER_CPU, INITIALIZE_DRIVER_LOGGING, IP, IP_DISCOVERY_COMMAND,
        IP6, IP6_DISCOVERY_COMMAND, ISOLATION, JWT_SECRET_KEY, LAUNCHER, LAUNCHER_DIR, LO_NAME, LOG_DIR, LOGBUFSECS,
        LOGGING_LEVEL, MASTER, MASTER_DETECTOR, MAX_COMPLETED_EXECUTORS_PER_FRAMEWORK, MAXIMUM_EGRESS_RATE_LIMIT,
        MAXIMUM_INGRESS_RATE_LIMIT, MEMORY_PROFILING, MINIMUM_EGRESS_RATE_LIMIT, MINIMUM_INGRESS_RATE_LIMIT, MODULES,
        MODULES_DIR, NETWORK_CNI_CONFIG_DIR, NETWORK_CNI_METRICS, NETWORK_CNI_PLUGINS_DIR,
        NETWORK_CNI_ROOT_DIR_PERSIST, NETWORK_ENABLE_RATE_STATISTICS, NETWORK_ENABLE_SNMP_STATISTICS,
        NETWORK_ENABLE_SOCKET_STATISTICS, NETWORK_ENABLE_SOCKET_STATISTICS_DETAILS,
        NETWORK_ENABLE_SOCKET_STATISTICS_SUMMARY, NETWORK_LINK_SPEED, NETWORK_RATE_STATISTICS_INTERVAL,
        NETWORK_RATE_STATISTICS_WINDOW, NVIDIA_GPU_DEVICES, OVERSUBSCRIBED_RESOURCES_INTERVAL, PERF_DURATION,
        PERF_EVENTS, PERF_INTERVAL, PORT, PROVISIONERS, QOS_CONTROLLER, QOS_CORRECTION_INTERVAL_MIN, QUIET,
        RECONFIGURATION_POLICY, RECOVER, RECOVERY_TIMEOUT, REGISTRATION_BACKOFF_FACTOR, RESOURCE_ESTIMATOR,
        RESOURCE_MONITORING_INTERVAL, RESOURCE_PROVIDER_CONFIG_DIR, RESOURCES, REVOCABLE_CPU_LOW_PRIORITY, RUNTIME_DIR,
        SANDBOX_DIRECTORY, SECCOMP_CONFIG_DIR, SECCOMP_PROFILE_NAME, SECRET_RESOLVER, STRICT, SWITCH_USER,
        SYSTEMD_ENABLE_SUPPORT, SYSTEMD_RUNTIME_DIRECTORY, VERSION, VOLUME_GID_RANGE, WORK_DIR, XFS_KILL_CONTAINERS,
        XFS_PROJECT_RANGE, XFS_QUOTA_HEADROOM, ZK_SESSION_TIMEOUT,
    };
}

mod roles_flags_chronos {
    use mesos_iac::roles::flags::chronos::{
        CASSANDRA_CONSISTENCY, CASSANDRA_CONTACT_POINTS, CASSANDRA_KEYSPACE, CASSANDRA_PASSWORD, CASSANDRA_PORT,
        CASSANDRA_STAT_COUNT_TABLE, CASSANDRA_TABLE, CASSANDRA_TTL, CASSANDRA_USER, CLUSTER_NAME,
        DECLINE_OFFER_DURATION, DISABLE_AFTER_FAILURES, DISABLE_HTTP, FAILOVER_TIMEOUT, FAILURE_RETRY,
        GRAPHITE_GROUP_PREFIX, GRAPHITE_HOST_PORT, GRAPHITE_REPORTING_INTERVAL, HOSTNAME, HTTP_ADDRESS,
        HTTP_CREDENTIALS, HTTP_NOTIFICATION_CREDENTIALS, HTTP_NOTIFICATION_URL, HTTP_PORT, HTTP_REALM, HTTPS_ADDRESS,
        HTTPS_PORT, JOB_HISTORY_LIMIT, LEADER_MAX_IDLE_TIME, MAIL_FROM, MAIL_PASSWORD, MAIL_SERVER, MAIL_SSL,
        MAIL_USER, MASTER, MATTERMOST_URL, MESOS_AUTHENTICATION_PRINCIPAL, MESOS_AUTHENTICATION_SECRET_FILE,
        MESOS_CHECKPOINT, MESOS_FRAMEWORK_NAME, MESOS_ROLE, MESOS_TASK_CPU, MESOS_TASK_DISK, MESOS_TASK_MEM,
        MIN_REVIVE_OFFERS_INTERVAL, RAVEN_DSN, RECONCILIATION_INTERVAL, REVIVE_OFFERS_FOR_NEW_JOBS, SLACK_URL,
        SSL_KEYSTORE_PASSWORD, SSL_KEYSTORE_PATH, TASK_EPSILON, USER, WEBUI_URL, ZK_AUTH, ZK_HOSTS, ZK_PATH,
        ZK_TIMEOUT,
    };
}

mod roles_flags_marathon {
    use mesos_iac::roles::flags::marathon::{
        ACCEPTED_RESOURCE_ROLES_DEFAULT_BEHAVIOR, ACCESS_CONTROL_ALLOW_ORIGIN, APP_INFO_MODULE_EXECUTION_CONTEXT_SIZE,
        ARTIFACT_STORE, ASSETS_PATH, BACKUP_LOCATION, CHECKPOINT, DECLINE_OFFER_DURATION,
        DEFAULT_ACCEPTED_RESOURCE_ROLES, DEFAULT_INFO_SERVICE_EXECUTION_CONTEXT_SIZE, DEFAULT_NETWORK_NAME,
        DEPLOYMENT_MANAGER_REQUEST_TIMEOUT, DEPRECATED_FEATURES, DISABLE_HTTP, DRAINING_SECONDS, ENABLE_FEATURES,
        ENABLE_METRICS, ENABLE_TRACING, ENV_VARS_PREFIX, EVENT_STREAM_MAX_OUTSTANDING_MESSAGES, EVENT_SUBSCRIBER,
        EXECUTOR, FAILOVER_TIMEOUT, FEATURE_AKKA_HTTP_SERVICE_BACKEND, FRAMEWORK_NAME, GC_ACTOR_SCAN_BATCH_SIZE,
        GPU_SCHEDULING_BEHAVIOR, GRACEFUL_SHUTDOWN_TIMEOUT, GROUP_MANAGER_EXECUTION_CONTEXT_SIZE,
        GROUP_MANAGER_REQUEST_TIMEOUT, GROUP_VERSIONS_CACHE_SIZE, HA, HOSTNAME, HTTP_ADDRESS, HTTP_COMPRESSION,
        HTTP_CREDENTIALS, HTTP_ENDPOINTS, HTTP_EVENT_CALLBACK_SLOW_CONSUMER_TIMEOUT, HTTP_EVENT_REQUEST_TIMEOUT,
        HTTP_MAX_CONCURRENT_REQUESTS, HTTP_PORT, HTTP_REALM, HTTPS_ADDRESS, HTTPS_PORT,
        INSTANCE_TRACKER_NUM_PARALLEL_LOADS, INSTANCE_TRACKER_NUM_PARALLEL_UPDATES, INSTANCE_TRACKER_UPDATE_QUEUE_SIZE,
        INTERNAL_STORE_BACKEND, INTERNAL_VERSION_CACHING, KILL_BATCH_DURATION, KILL_CHUNK_SIZE, KILL_RETRY_TIMEOUT,
        KILLS_PER_BATCH, LAUNCH_QUEUE_REQUEST_TIMEOUT, LAUNCH_TOKEN_REFRESH_INTERVAL, LAUNCH_TOKENS,
        LEADER_ELECTION_BACKEND, LEADER_PROXY_CONNECTION_TIMEOUT, LEADER_PROXY_MAX_OPEN_CONNECTIONS,
        LEADER_PROXY_READ_TIMEOUT, LEADER_PROXY_SSL_IGNORE_HOSTNAME, LOCAL_PORT_MAX, LOCAL_PORT_MIN, LOGGING_LEVEL,
        LOGSTASH, MAINTENANCE_MODE, MARATHON_STORE_TIMEOUT, MASTER, MAX_ACTOR_STARTUP_TIME, MAX_APPS,
        MAX_CONCURRENT_MARATHON_HEALTH_CHECKS, MAX_INSTANCES_PER_OFFER, MAX_PARALLEL_OFFERS,
        MAX_PARALLEL_STATUS_UPDATES, MAX_QUEUED_OFFERS, MAX_QUEUED_ROOT_GROUP_UPDATES, MAX_QUEUED_STATUS_UPDATES,
        MAX_RUNNING_DEPLOYMENTS, MAX_TASKS_PER_OFFER, MAX_TASKS_PER_OFFER_CYCLE, MESOS_AUTHENTICATION,
        MESOS_AUTHENTICATION_PRINCIPAL, MESOS_AUTHENTICATION_SECRET, MESOS_AUTHENTICATION_SECRET_FILE,
        MESOS_BRIDGE_NAME, MESOS_HEARTBEAT_FAILURE_THRESHOLD, MESOS_HEARTBEAT_INTERVAL, MESOS_LEADER_UI_URL,
        MESOS_OFFER_CONSTRAINTS, MESOS_ROLE, MESOS_USER, METRICS, METRICS_AVERAGING_WINDOW, METRICS_DATADOG,
        METRICS_DATADOG_API_KEY, METRICS_DATADOG_HOST, METRICS_DATADOG_PORT, METRICS_DATADOG_PROTOCOL,
        METRICS_DATADOG_TRANSMISSION_INTERVAL_MS, METRICS_HISTOGRAM_RESERVOIR_HIGHEST_TRACKABLE_VALUE,
        METRICS_HISTOGRAM_RESERVOIR_RESET_PERIODICALLY, METRICS_HISTOGRAM_RESERVOIR_RESETTING_CHUNKS,
        METRICS_HISTOGRAM_RESERVOIR_RESETTING_INTERVAL_MS, METRICS_HISTOGRAM_RESERVOIR_SIGNIFICANT_DIGITS,
        METRICS_NAME_PREFIX, METRICS_PROMETHEUS, METRICS_STATSD, METRICS_STATSD_HOST, METRICS_STATSD_PORT,
        METRICS_STATSD_TRANSMISSION_INTERVAL_MS, MIN_MESOS_OFFER_CONSTRAINTS_UPDATE_INTERVAL,
        MIN_REVIVE_OFFERS_INTERVAL, NEW_GROUP_ENFORCE_ROLE, OFFER_MATCHING_TIMEOUT, ON_ELECTED_PREPARE_TIMEOUT,
        PLUGIN_CONF, PLUGIN_DIR, RECONCILIATION_INITIAL_DELAY, RECONCILIATION_INTERVAL, REPORTER_DATADOG,
        REPORTER_GRAPHITE, REVIVE_OFFERS_FOR_NEW_APPS, REVIVE_OFFERS_REPETITIONS, SAVE_TASKS_TO_LAUNCH_TIMEOUT,
        SCALE_APPS_INITIAL_DELAY, SCALE_APPS_INTERVAL, SCHEDULER_ACTIONS_EXECUTION_CONTEXT_SIZE, SENTRY, SENTRY_TAGS,
        SSL_KEYSTORE_PASSWORD, SSL_KEYSTORE_PATH, STORAGE_COMPACTION_INTERVAL, STORAGE_COMPACTION_SCAN_BATCH_SIZE,
        STORAGE_EXECUTION_CONTEXT_SIZE, STORE_CACHE, SUPPRESS_OFFERS, TASK_LAUNCH_CONFIRM_TIMEOUT,
        TASK_LAUNCH_NOTIFICATION_TIMEOUT, TASK_LAUNCH_TIMEOUT, TASK_LOST_EXPUNGE_GC, TASK_LOST_EXPUNGE_INITIAL_DELAY,
        TASK_LOST_EXPUNGE_INTERVAL, TASK_OPERATION_NOTIFICATION_TIMEOUT, TASK_RESERVATION_TIMEOUT,
        TASK_TRACKER_REQUEST_TIMEOUT, TASK_UPDATE_REQUEST_TIMEOUT, TRACING, WEBUI_URL, ZK, ZK_COMPRESSION,
        ZK_COMPRESSION_THRESHOLD, ZK_CONNECTION_TIMEOUT, ZK_HOSTS, ZK_MAX_CONCURRENCY, ZK_MAX_NODE_SIZE,
        ZK_MAX_VERSIONS, ZK_OPERATION_BASE_RETRY_SLEEP_MS, ZK_OPERATION_MAX_RETRIES, ZK_SESSION_TIMEOUT, ZK_STATE,
        ZK_TIMEOUT,
    };
}

mod roles_flags_master {
    use mesos_iac::roles::flags::master::{
        ACLS, ADVERTISE_IP, ADVERTISE_PORT, AGENT_PING_TIMEOUT, AGENT_REMOVAL_RATE_LIMIT, AGENT_REREGISTER_TIMEOUT,
        ALLOCATION_INTERVAL, ALLOCATOR, ALLOCATOR_AGENT_RECOVERY_FACTOR, ALLOCATOR_RECOVERY_TIMEOUT,
        AUTHENTICATE_AGENTS, AUTHENTICATE_FRAMEWORKS, AUTHENTICATE_HTTP_FRAMEWORKS, AUTHENTICATE_HTTP_READONLY,
        AUTHENTICATE_HTTP_READWRITE, AUTHENTICATION_V0_TIMEOUT, AUTHENTICATORS, AUTHORIZERS, CLUSTER, CREDENTIALS,
        DOMAIN, EXTERNAL_LOG_FILE, FAIR_SHARING_EXCLUDED_RESOURCE_NAMES, FILTER_GPU_RESOURCES, FIREWALL_RULES,
        FRAMEWORK_SORTER, HELP, HOOKS, HOSTNAME, HOSTNAME_LOOKUP, HTTP_AUTHENTICATORS, HTTP_FRAMEWORK_AUTHENTICATORS,
        INITIALIZE_DRIVER_LOGGING, IP, IP_DISCOVERY_COMMAND, LOG_AUTO_INITIALIZE, LOG_DIR, LOGBUFSECS, LOGGING_LEVEL,
        MASTER_CONTENDER, MASTER_DETECTOR, MAX_AGENT_PING_TIMEOUTS, MAX_COMPLETED_FRAMEWORKS,
        MAX_COMPLETED_TASKS_PER_FRAMEWORK, MAX_EXECUTORS_PER_AGENT, MAX_OPERATOR_EVENT_STREAM_SUBSCRIBERS,
        MAX_UNREACHABLE_TASKS_PER_FRAMEWORK, MEMORY_PROFILING, MIN_ALLOCATABLE_RESOURCES, MODULES, MODULES_DIR,
        OFFER_CONSTRAINTS_RE2_MAX_MEM, OFFER_CONSTRAINTS_RE2_MAX_PROGRAM_SIZE, OFFER_TIMEOUT, PORT,
        PUBLISH_PER_FRAMEWORK_METRICS, QUIET, QUORUM, RATE_LIMITS, RECOVERY_AGENT_REMOVAL_LIMIT, REGISTRY,
        REGISTRY_FETCH_TIMEOUT, REGISTRY_GC_INTERVAL, REGISTRY_MAX_AGENT_AGE, REGISTRY_MAX_AGENT_COUNT,
        REGISTRY_STORE_TIMEOUT, REGISTRY_STRICT, REQUIRE_AGENT_DOMAIN, ROLE_SORTER, ROLES, ROOT_SUBMISSIONS, VERSION,
        WEBUI_DIR, WEIGHTS, WHITELIST, WORK_DIR, ZK, ZK_SESSION_TIMEOUT,
    };
}

mod roles_haproxy {
    use mesos_iac::roles::haproxy::HaProxy;
}

mod roles_lints {
    use mesos_iac::roles::lints::{
        ADDRESS_TWICE, ADMIN_SERVER_PORT, AGENT_NEWER_THAN_MASTER, AGENT_UNIT_KILLS_TASKS, ATTRIBUTE_GIVEN_TWICE,
        ATTRIBUTE_GRAMMAR, ATTRIBUTE_SPACES, AUTOPURGE_OFF, CGROUP_V2, CONFIG_TRUNCATED_BY_REDIRECT,
        CREDENTIALS_MISMATCH, CREDENTIALS_READABLE, DEPLOY_COMMENT, DEPRECATED_FLAG, DIRECTORY_WITHIN_ATTRIBUTES,
        DOCKER_INSECURE_NETWORK, DOCKER_OPEN_API, DOCKER_OTHER_ARGS, DOCKER_TIMEOUT, EMPTY_FLAG_FILE, ENSEMBLE_DIFFERS,
        ENVIRONMENT_BEATEN_BY_FILE, EVEN_ENSEMBLE, EVEN_MASTERS, FIREWALL_OFF, FLAG_FILES_UNREAD, FLAG_GIVEN_TWICE,
        FLAG_VALUE_FORM, FOREIGN_ADDRESS, FOUR_LETTER_WORDS, HAPROXY_DUPLICATE_SECTION, HAPROXY_NO_BIND,
        HAPROXY_NO_TIMEOUTS, HAPROXY_OLD_KEYWORDS, HAPROXY_OPEN_STATS, HAPROXY_PREFIX_HOST, HAPROXY_UNKNOWN_BACKEND,
        HOST_NAME_TWICE, INIT_MISMATCH, LEADING_BLANK_LINE, LOOPBACK_ADDRESS, MARATHON_CONF_IGNORED,
        MARATHON_FLAG_AND_VARIABLE, MARATHON_MESOS_USER, MARATHON_NO_MASTER, MARATHON_VARIABLES_UNREAD,
        MARATHON_ZK_PATH, MARATHONS_COMMENT, MESOS_QUORUM, MISSING_JRE, MISSING_WORK_DIR, NO_DOCKER, OBSERVERS_ONLY,
        OBSOLETE_ROLES_FLAG, OTHER_DAEMON_RUNS, PIN_WITHOUT_PACKAGES, PLAIN_TEXT_CREDENTIALS, PORT_AMONG_TASKS,
        PORT_CLASH, REGISTRY_STRICT, REPOSITORY_GONE, RESOURCE_GRAMMAR, SERVICE_PORT_TWICE, SESSION_TIMEOUT,
        SNAPSHOTS_KEPT, STRAY_FLAG_FILE, SUDO_IN_CRON, TLS_VARIABLE, TWO_MASTERS, UNIT_WITHOUT_RESTART, UNKNOWN_FLAG,
        UNKNOWN_RELEASE, UNKNOWN_VARIABLE, UNPINNED_VERSION, VERSION_DIFFERS, WIPED_AGENT_METADATA, WORK_DIR_IN_TMP,
        ZK_LOCALHOST, ZK_ONE_SERVER, ZK_PASSWORD_SHOWN, ZK_PATH_MISMATCH, ZK_SERVERS_DIFFER, ZK_URL_FORM,
        ZOOKEEPER_DATA_IN_TMP, ZOOKEEPER_DUPLICATE_ID, ZOOKEEPER_ID_MISSING, ZOOKEEPER_ID_NOT_IN_ENSEMBLE,
        ZOOKEEPER_ID_RANGE, ZOOKEEPER_SERVER_LINE, ZOOKEEPER_SETTING_MISSING,
    };
}

mod roles_marathon {
    use mesos_iac::roles::marathon::{Marathon, MarathonApi, MarathonElsewhere, MarathonLayout};
}

mod roles_mesos {
    use mesos_iac::roles::mesos::{
        AclAction, Acls, AgentAddress, AgentDescription, AgentResource, Attributes, Change, Credential, Credentials,
        DiskSource, Entities, GrammarError, HostAttribute, HostnameValidation, Init, IntoAttribute, MasterUrl, Mesos,
        MesosAgent, MesosAgentAt, MesosControl, MesosLayout, MesosMaster, MesosMasterAt, Resources, RoleName, Scalar,
        Subject, Tls, TlsVersion, Value, Verdict, ZkAuth, ZkUrl, reconfiguration,
    };
}

mod roles_zookeeper {
    use mesos_iac::roles::zookeeper::{
        AdminServer, HeapIn, ZooKeeper, ZooKeeperHost, ZooKeeperLayout, ZooKeeperServer,
    };
}

mod state {
    use mesos_iac::state::{
        Armed, Hold, Holder, HostIdentity, KeptReport, Mismatch, PathBefore, Reports, STATE_DIRECTORY, StateError,
        Store, Takeover, UndoLog, UndoStep, Waiting, take_back,
    };
}

mod system {
    use mesos_iac::system::{FakeSystem, Machine, PlanningSystem, Sandbox, SandboxError};
}

mod system_local {
    use mesos_iac::system::local::{
        Draft, Durability, Files, LocalSystem, Note, Ownership, PackageRecord, PackageState, Root, Verifier,
    };
}

mod testing {
    use mesos_iac::testing::{
        FakeHost, FakeSystem, assert_cluster_snapshot, assert_idempotent, check_idempotent, render_every_template,
        snapshot_text,
    };
}

mod transport {
    use mesos_iac::transport::{
        Attempt, Captured, Channel, Exit, ExitStatus, Fingerprint, FingerprintError, HostKey, HostKeyError,
        HostRecords, KnownHosts, KnownHostsError, Libssh2Session, Method, OpenSshSession, Place, Record, Session,
        SshOptions, SshThreadError, Stage, Target, TransportError, append, entry, run_on_ssh_thread, scan_host_key,
    };
}

mod words {
    use mesos_iac::words::{
        AbsPath, CommandLine, CommandLineError, DurationError, HostName, HostPattern, HumanDuration, KindName,
        Location, Mode, ModeError, NameError, PathError, PatternError, ResourceId, SECRET_FIELD, Secret, SecretSource,
        SecretSourceError, SecretText, fold_names,
    };
}

mod workloads {
    use mesos_iac::workloads::{AgentView, Match, Pattern, PatternError};
}

mod workloads_chronos {
    use mesos_iac::workloads::chronos::{Job, JobConstraint, JobContainer, Schedule, ScheduleError, job};
}

mod workloads_marathon {
    use mesos_iac::workloads::marathon::{
        App, AppGroup, CLUSTER_LABEL, Constraint, ConstraintError, Container, Field, HealthCheck, HealthProtocol,
        KillSelection, Near, Network, Operator, Placement, Port, PortMapping, Protocol, ReadinessCheck, Volume, app,
        app_group, docker, mesos_container, placement,
    };
}
