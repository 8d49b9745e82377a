//! Flags of `mesos-agent`, called `mesos-slave` before 1.0.
//!
//! The documentation of each flag lists the Mesos versions that have the flag, as ranges. For example,
//! `0.20..1.5 1.5.2..` means from 0.20 up to but not including 1.5, and 1.5.2 or later.

use crate::roles::flags::facts::ItemMeaning;
use crate::roles::flags::{
    Agent, Bytes, Facts, Flag, FlagPath, ImageBackend, Json, Launcher, List, LoggingLevel, MesosDuration,
    ReconfigurationPolicy, Recover, UintList,
};
use crate::roles::mesos::{Attributes, MasterUrl, Resources, RoleName};
use std::net::{IpAddr, Ipv6Addr};

const EXTERNAL_CONTAINERIZER_REMOVED: &str = "the external containerizer was removed in 1.1";

flags! {
    Agent;

    // General flags

    /// Authorization rules of the `local` authorizer.
    ACLS: Json = "acls" in "1.0..";
    /// Capabilities that the agent announces, as a `SlaveCapabilities` message in JSON.
    AGENT_FEATURES: Json = "agent_features" in "1.5..";
    /// Cgroup subsystems that limit the agent process itself.
    AGENT_SUBSYSTEMS: List = "agent_subsystems" in "1.0..", formerly("slave_subsystems", "0.19..1.0"),
        alias("slave_subsystems", "1.0.."), linux();
    /// Attributes that describe the agent to frameworks.
    ATTRIBUTES: Attributes = "attributes" in "0.19..";
    /// Requires authentication from executors that use the v1 HTTP API.
    AUTHENTICATE_HTTP_EXECUTORS: bool = "authenticate_http_executors" in "1.3..", default("false"),
        needs_build("USE_SSL_SOCKET");
    /// Requires authentication for read-only HTTP endpoints.
    AUTHENTICATE_HTTP_READONLY: bool = "authenticate_http_readonly" in "1.0..", default("false");
    /// Requires authentication for HTTP endpoints that make changes.
    AUTHENTICATE_HTTP_READWRITE: bool = "authenticate_http_readwrite" in "1.0..", default("false");
    /// Mechanism for authenticating with the master.
    AUTHENTICATEE: String = "authenticatee" in "0.22..", default("crammd5");
    /// Backoff factor for authentication. The delay between attempts is random and grows exponentially.
    AUTHENTICATION_BACKOFF_FACTOR: MesosDuration = "authentication_backoff_factor" in "0.28.3..", default("1secs");
    /// Maximum timeout of an attempt to authenticate.
    AUTHENTICATION_TIMEOUT_MAX: MesosDuration = "authentication_timeout_max" in "1.4.3..1.5 1.5.2..1.6 1.6.2..",
        default("1mins");
    /// Minimum timeout of an attempt to authenticate.
    AUTHENTICATION_TIMEOUT_MIN: MesosDuration = "authentication_timeout_min" in "1.4.3..1.5 1.5.2..1.6 1.6.2..",
        default("5secs");
    /// Authorizer to use: `local` or the name of a module.
    AUTHORIZER: String = "authorizer" in "1.0..", default("local");
    /// Saves the state that the agent needs to recover its tasks after a restart. Mesos 0.22 removed the flag and
    /// always saves this state.
    CHECKPOINT: bool = "checkpoint" in "0.19..0.22", default("true");
    /// File with the principal and secret that the agent authenticates with.
    CREDENTIAL: FlagPath = "credential" in "0.19..";
    /// Mesos role for automatically detected resources, and for entries of [`RESOURCES`] that name no role.
    DEFAULT_ROLE: RoleName = "default_role" in "0.19..", default("*");
    /// Fault domain of the agent: its region and zone. Must contain a `fault_domain`.
    DOMAIN: Json = "domain" in "1.4..";
    /// Log file to show in the web interface. Set this flag if another program, such as syslog, writes the agent's log.
    EXTERNAL_LOG_FILE: FlagPath = "external_log_file" in "0.22..";
    /// Rules that disable HTTP endpoints.
    FIREWALL_RULES: Json = "firewall_rules" in "0.23..";
    /// Prints the usage and exits.
    HELP: bool = "help" in "0.19..", default("false");
    /// Hook modules to install.
    HOOKS: List = "hooks" in "0.22..";
    /// Authenticators for HTTP endpoints.
    HTTP_AUTHENTICATORS: List = "http_authenticators" in "1.0..", defaults(&[("1.0", Some("basic")), ("1.3", None)]);
    /// File with the principals and secrets for HTTP endpoints.
    HTTP_CREDENTIALS: FlagPath = "http_credentials" in "1.0..";
    /// Time between heartbeats to executors that use the v1 HTTP API.
    HTTP_HEARTBEAT_INTERVAL: MesosDuration = "http_heartbeat_interval" in "1.2..", default("30secs");
    /// Initializes the logging of scheduler and executor drivers.
    INITIALIZE_DRIVER_LOGGING: bool = "initialize_driver_logging" in "0.20..", default("true");
    /// Number of days for which log files are kept. With 0, all are kept.
    CLEANUP_LOG_FILES: u32 = "cleanup_log_files" in "1.11..", default("0"), needs_build("ClusterD");
    /// Directory for log files. If not set, the agent logs only to standard error.
    LOG_DIR: FlagPath = "log_dir" in "0.19..";
    /// Time in seconds that log messages may be buffered.
    LOGBUFSECS: i64 = "logbufsecs" in "0.19..", default("0");
    /// Minimum level of log messages.
    LOGGING_LEVEL: LoggingLevel = "logging_level" in "0.19..", default("INFO");
    /// Address of the masters: a ZooKeeper URL or `host:port`. With `file://PATH`, the agent reads the address from a
    /// file. Required unless [`MASTER_DETECTOR`] is set.
    MASTER: MasterUrl = "master" in "0.19..";
    /// Module that detects the leading master. Cannot be combined with [`MASTER`].
    MASTER_DETECTOR: String = "master_detector" in "1.0..";
    /// Number of completed executors to keep in memory for each framework.
    MAX_COMPLETED_EXECUTORS_PER_FRAMEWORK: u32 = "max_completed_executors_per_framework" in "1.1..", default("150");
    /// Enables the HTTP endpoints for memory profiling with jemalloc.
    MEMORY_PROFILING: bool = "memory_profiling" in "1.6..", default("false");
    /// Modules to load. Cannot be combined with [`MODULES_DIR`].
    MODULES: Json = "modules" in "0.21..";
    /// Directory of module manifests. Cannot be combined with [`MODULES`].
    MODULES_DIR: FlagPath = "modules_dir" in "1.0..";
    /// Time between updates of the agent's estimate of its revocable resources.
    OVERSUBSCRIBED_RESOURCES_INTERVAL: MesosDuration = "oversubscribed_resources_interval" in "0.23..",
        default("15secs");
    /// Module that revokes oversubscribed resources when tasks interfere with each other.
    QOS_CONTROLLER: String = "qos_controller" in "0.23..";
    /// Minimum time between corrections by the [`QOS_CONTROLLER`].
    QOS_CORRECTION_INTERVAL_MIN: MesosDuration = "qos_correction_interval_min" in "0.23..", default("0ns");
    /// Disables logging to standard error.
    QUIET: bool = "quiet" in "0.19..", default("false");
    /// Policy that determines which configuration changes the agent accepts at a restart while keeping its ID and
    /// tasks.
    RECONFIGURATION_POLICY: ReconfigurationPolicy = "reconfiguration_policy" in "1.5..", default("equal");
    /// Handling of executors that are still running when the agent starts.
    RECOVER: Recover = "recover" in "0.19..", default("reconnect");
    /// Time that executors wait for a disconnected agent. If the agent does not return in time, the executors exit.
    RECOVERY_TIMEOUT: MesosDuration = "recovery_timeout" in "0.19..", default("15mins");
    /// Backoff factor for registering with the master. The delay between attempts is random and grows exponentially.
    REGISTRATION_BACKOFF_FACTOR: MesosDuration = "registration_backoff_factor" in "0.19..", default("1secs"),
        max("1mins");
    /// Module that estimates how many resources can be oversubscribed.
    RESOURCE_ESTIMATOR: String = "resource_estimator" in "0.23..";
    /// Time between measurements of the resources that executors use.
    RESOURCE_MONITORING_INTERVAL: MesosDuration = "resource_monitoring_interval" in "0.19..0.26", default("1secs");
    /// Directory with the configuration of local resource providers.
    RESOURCE_PROVIDER_CONFIG_DIR: FlagPath = "resource_provider_config_dir" in "1.4..";
    /// Resources that the agent offers. If `cpus`, `mem`, `disk`, `gpus` or `ports` is not listed, the agent detects
    /// that resource automatically.
    RESOURCES: Resources = "resources" in "0.19..";
    /// Directory for state that does not survive a reboot.
    RUNTIME_DIR: FlagPath = "runtime_dir" in "1.1..";
    /// Treats all errors during recovery as fatal.
    STRICT: bool = "strict" in "0.19..", default("true");
    /// Prints the version and exits.
    VERSION: bool = "version" in "0.19..", default("false");
    /// Directory for sandboxes and for the state that survives restarts. Required since 1.0.
    WORK_DIR: FlagPath = "work_dir" in "0.19..", defaults(&[("0.19", Some("/tmp/mesos")), ("1.0", None)]);
    /// Timeout of the ZooKeeper session.
    ZK_SESSION_TIMEOUT: MesosDuration = "zk_session_timeout" in "1.5..", default("10secs");

    // Flags for containers, executors, images and disks

    /// Additional devices that containers may use. Requires the isolator `cgroups/devices`.
    ALLOWED_DEVICES: Json = "allowed_devices" in "1.3..", linux();
    /// URL prefix for finding appc images with the "simple discovery" method.
    APPC_SIMPLE_DISCOVERY_URI_PREFIX: String = "appc_simple_discovery_uri_prefix" in "0.28..", default("http://");
    /// Directory that caches appc images.
    APPC_STORE_DIR: FlagPath = "appc_store_dir" in "0.24..", default("/tmp/mesos/store/appc");
    /// Maximum set of Linux capabilities that a container can get.
    BOUNDING_CAPABILITIES: Json = "bounding_capabilities" in "1.4..", linux();
    /// Includes the number of processes and threads in the statistics of containers.
    CGROUPS_CPU_ENABLE_PIDS_AND_TIDS_COUNT: bool = "cgroups_cpu_enable_pids_and_tids_count" in "0.23..",
        default("false"), linux();
    /// Time limit for removing a cgroup.
    CGROUPS_DESTROY_TIMEOUT: MesosDuration = "cgroups_destroy_timeout" in "1.7..", default("1mins"), linux();
    /// Uses CFS quotas to limit the CPU time of containers.
    CGROUPS_ENABLE_CFS: bool = "cgroups_enable_cfs" in "0.19..", default("false"), linux();
    /// Directory where the cgroup hierarchies are mounted.
    CGROUPS_HIERARCHY: FlagPath = "cgroups_hierarchy" in "0.19..", default("/sys/fs/cgroup"), linux();
    /// Applies the memory limit to the sum of memory and swap, instead of to memory alone.
    CGROUPS_LIMIT_SWAP: bool = "cgroups_limit_swap" in "0.20..", default("false"), linux();
    /// Primary handle of the `net_cls` cgroup: 16 bits, such as `0xAAAA`.
    CGROUPS_NET_CLS_PRIMARY_HANDLE: String = "cgroups_net_cls_primary_handle" in "0.28..", linux();
    /// Range of secondary handles of the `net_cls` cgroup, such as `0xAAAA,0xBBBB`.
    CGROUPS_NET_CLS_SECONDARY_HANDLES: String = "cgroups_net_cls_secondary_handles" in "0.28..", linux();
    /// Name of the parent cgroup of all containers.
    CGROUPS_ROOT: String = "cgroups_root" in "0.19..", default("mesos"), linux();
    /// Obsolete flag that Mesos accepts but ignores.
    CGROUPS_SUBSYSTEMS: String = "cgroups_subsystems" in "0.19..0.22", linux();
    /// Time between measurements of the disk usage of containers.
    CONTAINER_DISK_WATCH_INTERVAL: MesosDuration = "container_disk_watch_interval" in "0.22..", default("15secs");
    /// Module that handles the output of containers.
    CONTAINER_LOGGER: String = "container_logger" in "0.27..";
    /// Executable of the external containerizer, which was removed in 1.1.
    CONTAINERIZER_PATH: FlagPath = "containerizer_path" in "0.19..1.1";
    /// Containerizers, in the order in which the agent tries them. The value `external` is accepted only before 1.1.
    CONTAINERIZERS: List = "containerizers" in "0.20..", default("mesos"), members(&["mesos", "docker"]),
        special_items(&[("external", "0.20..1.1", ItemMeaning::Member),
            ("external", "1.1..", ItemMeaning::Removed(EXTERNAL_CONTAINERIZER_REMOVED))]);
    /// Directory with the configuration of CSI plugins.
    CSI_PLUGIN_CONFIG_DIR: FlagPath = "csi_plugin_config_dir" in "1.11..";
    /// Default DNS settings for containers on CNI and Docker networks. A container's own settings override them.
    DEFAULT_CONTAINER_DNS: Json = "default_container_dns" in "1.4..";
    /// Image for the external containerizer, which was removed in 1.1.
    DEFAULT_CONTAINER_IMAGE: String = "default_container_image" in "0.19..1.1";
    /// Default `ContainerInfo` message for tasks that do not specify one.
    DEFAULT_CONTAINER_INFO: Json = "default_container_info" in "0.21..";
    /// Size of `/dev/shm` in containers with a private IPC namespace.
    DEFAULT_CONTAINER_SHM_SIZE: Bytes = "default_container_shm_size" in "1.9..", linux();
    /// Gives each top-level container its own IPC namespace.
    DISALLOW_SHARING_AGENT_IPC_NAMESPACE: bool = "disallow_sharing_agent_ipc_namespace" in "1.9..", default("false"),
        linux();
    /// Gives each top-level container its own PID namespace.
    DISALLOW_SHARING_AGENT_PID_NAMESPACE: bool = "disallow_sharing_agent_pid_namespace" in "1.4..", default("false"),
        linux();
    /// Module that maps disk profiles to CSI parameters.
    DISK_PROFILE_ADAPTOR: String = "disk_profile_adaptor" in "1.5..", needs_build("ENABLE_GRPC");
    /// Time between checks of the disk usage. The agent uses the result to decide when to delete old sandboxes.
    DISK_WATCH_INTERVAL: MesosDuration = "disk_watch_interval" in "0.19..", default("1mins");
    /// Docker client: a path, or a name to look up in `PATH`.
    DOCKER: FlagPath = "docker" in "0.20..", default("docker");
    /// Authentication server of the Docker registry.
    DOCKER_AUTH_SERVER: String = "docker_auth_server" in "0.26..0.28",
        defaults(&[("0.26", Some("auth.docker.io")), ("0.27", Some("https://auth.docker.io"))]);
    /// Port of the [`DOCKER_AUTH_SERVER`].
    DOCKER_AUTH_SERVER_PORT: String = "docker_auth_server_port" in "0.26..0.27", default("443");
    /// Default Docker client configuration for all tasks. It contains the credentials for Docker registries.
    DOCKER_CONFIG: Json = "docker_config" in "1.0..";
    /// Ignores the runtime settings in the manifests of Docker images.
    DOCKER_IGNORE_RUNTIME: bool = "docker_ignore_runtime" in "1.9..", default("false");
    /// Makes the Docker containerizer remove orphaned Mesos containers at startup.
    DOCKER_KILL_ORPHANS: bool = "docker_kill_orphans" in "0.23..", default("true");
    /// Directory in which the `local` puller finds image archives created by `docker save`.
    DOCKER_LOCAL_ARCHIVES_DIR: FlagPath = "docker_local_archives_dir" in "0.26..0.27",
        default("/tmp/mesos/images/docker");
    /// Image that runs the Docker executor if the agent itself runs in a Docker container.
    DOCKER_MESOS_IMAGE: String = "docker_mesos_image" in "0.23..";
    /// Method of fetching Docker images: from local archives or from a registry.
    DOCKER_PULLER: String = "docker_puller" in "0.26..0.27", default("local");
    /// Timeout for pulling from a Docker registry, in seconds.
    DOCKER_PULLER_TIMEOUT: String = "docker_puller_timeout" in "0.26..0.28", default("60");
    /// Default source of Docker images for the Mesos containerizer: a registry, or a directory of image archives.
    DOCKER_REGISTRY: String = "docker_registry" in "0.26..",
        defaults(&[("0.26", Some("registry-1.docker.io")), ("0.27", Some("https://registry-1.docker.io"))]);
    /// Port of the [`DOCKER_REGISTRY`].
    DOCKER_REGISTRY_PORT: String = "docker_registry_port" in "0.26..0.27", default("443");
    /// Time before a completed Docker container is removed.
    DOCKER_REMOVE_DELAY: MesosDuration = "docker_remove_delay" in "0.21..", default("6hrs");
    /// Socket of the Docker daemon.
    DOCKER_SOCKET: FlagPath = "docker_socket" in "0.23..", default("/var/run/docker.sock");
    /// Time that Docker waits for a container to stop before killing it. Prefer setting a kill policy on each task,
    /// which supersedes this flag.
    DOCKER_STOP_TIMEOUT: MesosDuration = "docker_stop_timeout" in "0.21.1..", default("0ns");
    /// Directory that caches the layers of Docker images.
    DOCKER_STORE_DIR: FlagPath = "docker_store_dir" in "0.26..", default("/tmp/mesos/store/docker");
    /// State directory of the isolator `docker/volume`.
    DOCKER_VOLUME_CHECKPOINT_DIR: FlagPath = "docker_volume_checkpoint_dir" in "1.0..",
        default("/var/run/mesos/isolators/docker/volume");
    /// Changes the owner of Docker volumes to the user of the task.
    DOCKER_VOLUME_CHOWN: bool = "docker_volume_chown" in "1.9..", default("false");
    /// Socket for communication with executors. The path must be shorter than 108 bytes.
    DOMAIN_SOCKET_LOCATION: FlagPath = "domain_socket_location" in "1.10..";
    /// Linux capabilities that containers have by default.
    EFFECTIVE_CAPABILITIES: Json = "effective_capabilities" in "1.4..", formerly("allowed_capabilities", "1.1..1.4"),
        alias("allowed_capabilities", "1.4.."), linux();
    /// Kills containers that use more disk space than they were allocated.
    ENFORCE_CONTAINER_DISK_QUOTA: bool = "enforce_container_disk_quota" in "0.22..", default("false");
    /// Environment variables for executors, as a JSON object with string values.
    EXECUTOR_ENVIRONMENT_VARIABLES: Json = "executor_environment_variables" in "0.23..";
    /// Time limit for an executor to register before it is killed.
    EXECUTOR_REGISTRATION_TIMEOUT: MesosDuration = "executor_registration_timeout" in "0.19..", default("1mins");
    /// Time between the reconnect requests that a restarted agent sends to an executor. By default, the agent sends the
    /// request only once.
    EXECUTOR_REREGISTRATION_RETRY_INTERVAL: MesosDuration =
        "executor_reregistration_retry_interval" in "1.1.3..1.2 1.2.2..1.3 1.3.1..";
    /// Time limit for executors to reconnect after the agent restarts.
    EXECUTOR_REREGISTRATION_TIMEOUT: MesosDuration =
        "executor_reregistration_timeout" in "1.1.3..1.2 1.2.2..1.3 1.3.1..", default("2secs"), max("15secs");
    /// Time limit for an executor to shut down before it is killed.
    EXECUTOR_SHUTDOWN_GRACE_PERIOD: MesosDuration = "executor_shutdown_grace_period" in "0.19..", default("5secs");
    /// Parent directory of the fetcher cache.
    FETCHER_CACHE_DIR: FlagPath = "fetcher_cache_dir" in "0.23..", default("/tmp/mesos/fetch");
    /// Maximum size of the fetcher cache.
    FETCHER_CACHE_SIZE: Bytes = "fetcher_cache_size" in "0.23..", default("2GB");
    /// Time without progress after which a download is aborted.
    FETCHER_STALL_TIMEOUT: MesosDuration = "fetcher_stall_timeout" in "1.4.3..1.5 1.5.2..", default("1mins");
    /// Prefix for relative URIs of executors.
    FRAMEWORKS_HOME: String = "frameworks_home" in "0.19..", default("");
    /// Maximum time that old sandboxes are kept. They are deleted earlier when disk space is low; see
    /// [`GC_DISK_HEADROOM`].
    GC_DELAY: MesosDuration = "gc_delay" in "0.19..", default("1weeks");
    /// Fraction of the disk to keep free. With less free space, sandboxes are deleted before [`GC_DELAY`] has passed.
    GC_DISK_HEADROOM: f64 = "gc_disk_headroom" in "0.22..", default("0.1"), min("0.0"), max("1.0");
    /// Includes the sandboxes of nested and standalone containers in garbage collection.
    GC_NON_EXECUTOR_CONTAINER_SANDBOXES: bool = "gc_non_executor_container_sandboxes" in "1.7..", default("false");
    /// Hadoop installation that the fetcher uses for HDFS URIs.
    HADOOP_HOME: String = "hadoop_home" in "0.19..", defaults(&[("0.19", Some("")), ("1.7", None)]);
    /// Colon-separated list of directories on the host. If a volume's host path lies under one of them and does not
    /// exist, the agent creates the path.
    HOST_PATH_VOLUME_FORCE_CREATION: String = "host_path_volume_force_creation" in "1.8..", linux();
    /// Uses the command executor that is based on the v1 HTTP API.
    HTTP_COMMAND_EXECUTOR: bool = "http_command_executor" in "1.0..", default("false");
    /// Makes executors connect to the agent through the socket at [`DOMAIN_SOCKET_LOCATION`].
    HTTP_EXECUTOR_DOMAIN_SOCKETS: bool = "http_executor_domain_sockets" in "1.10..", default("false");
    /// Settings for the automatic deletion of unused images.
    IMAGE_GC_CONFIG: Json = "image_gc_config" in "1.5..";
    /// Image types that the Mesos containerizer supports.
    IMAGE_PROVIDERS: List = "image_providers" in "0.25..", members(&["APPC", "DOCKER"]), any_case();
    /// Method that combines image layers into a root file system. Since 1.2, the agent selects a method automatically
    /// by default.
    IMAGE_PROVISIONER_BACKEND: ImageBackend = "image_provisioner_backend" in "0.25..",
        defaults(&[("0.25", Some("copy")), ("1.2", None)]);
    /// Isolators of the Mesos containerizer. Two values are deprecated: `process` means `posix/cpu,posix/mem`, and
    /// `cgroups` means `cgroups/cpu,cgroups/mem`.
    ISOLATION: List = "isolation" in "0.19..", default("posix/cpu,posix/mem"),
        members(&["appc/runtime", "cgroups/all", "cgroups/blkio", "cgroups/cpu", "cgroups/cpuset", "cgroups/devices",
            "cgroups/hugetlb", "cgroups/mem", "cgroups/net_cls", "cgroups/net_prio", "cgroups/perf_event",
            "cgroups/pids", "disk/du", "disk/xfs", "docker/runtime", "docker/volume", "environment_secret",
            "filesystem/linux", "filesystem/posix", "filesystem/shared", "gpu/nvidia", "linux/capabilities",
            "linux/devices", "linux/nnp", "linux/seccomp", "namespaces/ipc", "namespaces/pid", "network/cni",
            "network/port_mapping", "network/ports", "posix/cpu", "posix/mem", "posix/rlimits", "volume/csi",
            "volume/host_path", "volume/image", "volume/sandbox_path", "volume/secret"]),
        special_items(&[("process", "0.19..", ItemMeaning::AliasOf("posix/cpu,posix/mem")),
            ("cgroups", "0.19..", ItemMeaning::AliasOf("cgroups/cpu,cgroups/mem")),
            ("posix/disk", "0.22..", ItemMeaning::Member),
            ("external", "0.19..0.20", ItemMeaning::Member),
            ("external", "0.20..1.1", ItemMeaning::ReplacedBy("--containerizers=external")),
            ("external", "1.1..", ItemMeaning::Removed(EXTERNAL_CONTAINERIZER_REMOVED))]);
    /// File with the key that signs the tokens of executors and resource providers.
    JWT_SECRET_KEY: FlagPath = "jwt_secret_key" in "1.5..", formerly("executor_secret_key", "1.3..1.5"),
        alias("executor_secret_key", "1.5.."), needs_build("USE_SSL_SOCKET");
    /// Mechanism that starts the processes of containers. By default, the agent selects one automatically.
    LAUNCHER: Launcher = "launcher" in "0.25..";
    /// Directory of the Mesos helper programs.
    LAUNCHER_DIR: FlagPath = "launcher_dir" in "0.19..";
    /// Indices of the GPUs to offer. Requires `gpus` in [`RESOURCES`] and the isolator `gpu/nvidia`.
    NVIDIA_GPU_DEVICES: UintList = "nvidia_gpu_devices" in "1.0..", linux();
    /// Duration of a perf sample. Must not exceed [`PERF_INTERVAL`].
    PERF_DURATION: MesosDuration = "perf_duration" in "0.20..", default("10secs"), linux();
    /// Perf events to sample for each container.
    PERF_EVENTS: List = "perf_events" in "0.20..", linux();
    /// Time between the starts of two perf samples.
    PERF_INTERVAL: MesosDuration = "perf_interval" in "0.20..", default("1mins"), linux();
    /// Image provisioners. Replaced by [`IMAGE_PROVIDERS`].
    PROVISIONERS: List = "provisioners" in "0.24..0.25";
    /// Gives a low CPU priority to containers that use revocable CPUs.
    REVOCABLE_CPU_LOW_PRIORITY: bool = "revocable_cpu_low_priority" in "0.23..", default("true"), linux();
    /// Path of the sandbox inside containers.
    SANDBOX_DIRECTORY: FlagPath = "sandbox_directory" in "0.24..", formerly("docker_sandbox_directory", "0.20..0.24"),
        default("/mnt/mesos/sandbox");
    /// Directory of Seccomp profiles.
    SECCOMP_CONFIG_DIR: FlagPath = "seccomp_config_dir" in "1.8..", needs_build("ENABLE_SECCOMP_ISOLATOR");
    /// File name of the default Seccomp profile.
    SECCOMP_PROFILE_NAME: String = "seccomp_profile_name" in "1.8..", needs_build("ENABLE_SECCOMP_ISOLATOR");
    /// Module that resolves secrets.
    SECRET_RESOLVER: String = "secret_resolver" in "1.4..";
    /// Runs tasks as the user who submitted them. Requires an agent that runs as root.
    SWITCH_USER: bool = "switch_user" in "0.19..", default("true");
    /// Starts executors in a separate systemd slice, so that they survive restarts of the agent.
    SYSTEMD_ENABLE_SUPPORT: bool = "systemd_enable_support" in "0.27.1..", default("true"), linux();
    /// Runtime directory for systemd units.
    SYSTEMD_RUNTIME_DIRECTORY: FlagPath = "systemd_runtime_directory" in "0.25..", default("/run/systemd/system"),
        linux();
    /// Group IDs for shared volumes, such as `[10000-20000]`.
    VOLUME_GID_RANGE: String = "volume_gid_range" in "1.8..";
    /// Kills containers that exceed their XFS project quota. By default, such containers keep running and their writes
    /// fail with `EDQUOT`.
    XFS_KILL_CONTAINERS: bool = "xfs_kill_containers" in "1.6..", default("false"),
        needs_build("ENABLE_XFS_DISK_ISOLATOR");
    /// XFS project IDs for the isolator `disk/xfs`.
    XFS_PROJECT_RANGE: String = "xfs_project_range" in "1.0..", default("[5000-10000]"),
        needs_build("ENABLE_XFS_DISK_ISOLATOR");
    /// Disk space by which a container may exceed its quota before it is killed. See [`XFS_KILL_CONTAINERS`].
    XFS_QUOTA_HEADROOM: Bytes = "xfs_quota_headroom" in "1.12..", default("10MB"),
        needs_build("ENABLE_XFS_DISK_ISOLATOR");

    // Flags for addresses and networks

    /// IP address that other processes use to reach the agent, if it differs from the address the agent binds to.
    ADVERTISE_IP: IpAddr = "advertise_ip" in "0.27..";
    /// Port that other processes use to reach the agent. Only used together with [`ADVERTISE_IP`].
    ADVERTISE_PORT: u16 = "advertise_port" in "0.27..";
    /// Makes the isolator `network/ports` check only the ports that the agent offers.
    CHECK_AGENT_PORT_RANGE_ONLY: bool = "check_agent_port_range_only" in "1.5..", default("false"),
        needs_build("ENABLE_NETWORK_PORTS_ISOLATOR");
    /// Ports that the isolator `network/ports` checks.
    CONTAINER_PORTS_ISOLATED_RANGE: String = "container_ports_isolated_range" in "1.8..",
        needs_build("ENABLE_NETWORK_PORTS_ISOLATOR");
    /// Time between the checks that the isolator `network/ports` performs.
    CONTAINER_PORTS_WATCH_INTERVAL: MesosDuration = "container_ports_watch_interval" in "1.5..", default("30secs"),
        needs_build("ENABLE_NETWORK_PORTS_ISOLATOR");
    /// Burst size of outgoing traffic.
    EGRESS_BURST: Bytes = "egress_burst" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Maximum rate that a container's outgoing traffic may reach when spare bandwidth is available.
    EGRESS_CEIL_LIMIT: Bytes = "egress_ceil_limit" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Parent `tc` handle of the classifiers for outgoing traffic.
    EGRESS_FLOW_CLASSIFIER_PARENT: String = "egress_flow_classifier_parent" in "0.27..", default("root"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Rate limit for the outgoing traffic of each container, in bytes per second.
    EGRESS_RATE_LIMIT_PER_CONTAINER: Bytes = "egress_rate_limit_per_container" in "0.21..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Rate limit for a container's outgoing traffic, per CPU that is allocated to the container.
    EGRESS_RATE_PER_CPU: String = "egress_rate_per_cpu" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Puts the outgoing traffic of each container into a separate traffic-control flow.
    EGRESS_UNIQUE_FLOW_PER_CONTAINER: bool = "egress_unique_flow_per_container" in "0.23..", default("false"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Kills containers that listen on ports they were not allocated.
    ENFORCE_CONTAINER_PORTS: bool = "enforce_container_ports" in "1.7..", default("false"),
        needs_build("ENABLE_NETWORK_PORTS_ISOLATOR");
    /// Number of ephemeral ports for each container. Must be a power of two.
    EPHEMERAL_PORTS_PER_CONTAINER: u16 = "ephemeral_ports_per_container" in "0.20..", default("1024"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Name of the public network interface.
    ETH0_NAME: String = "eth0_name" in "0.20..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Host name that the agent publishes. See [`HOSTNAME_LOOKUP`] for the default.
    HOSTNAME: String = "hostname" in "0.19..";
    /// Looks up the host name if [`HOSTNAME`] is not set. With the lookup turned off, the agent publishes its IP
    /// address instead.
    HOSTNAME_LOOKUP: bool = "hostname_lookup" in "0.25..", default("true");
    /// Burst size of incoming traffic.
    INGRESS_BURST: Bytes = "ingress_burst" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Maximum rate that a container's incoming traffic may reach when spare bandwidth is available.
    INGRESS_CEIL_LIMIT: Bytes = "ingress_ceil_limit" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Applies the limits for incoming traffic also to containers that are already running.
    INGRESS_ISOLATE_EXISTING_CONTAINERS: bool = "ingress_isolate_existing_containers" in "1.12..", default("true"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Rate limit for the incoming traffic of each container.
    INGRESS_RATE_LIMIT_PER_CONTAINER: Bytes = "ingress_rate_limit_per_container" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Rate limit for a container's incoming traffic, per CPU that is allocated to the container.
    INGRESS_RATE_PER_CPU: String = "ingress_rate_per_cpu" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// IP address to listen on. Cannot be combined with [`IP_DISCOVERY_COMMAND`].
    IP: IpAddr = "ip" in "0.19..";
    /// IPv6 address that the agent reports for containers that use the host's network. Cannot be combined with
    /// [`IP6_DISCOVERY_COMMAND`].
    IP6: Ipv6Addr = "ip6" in "1.4..";
    /// Command that prints the IPv6 address. Cannot be combined with [`IP6`].
    IP6_DISCOVERY_COMMAND: String = "ip6_discovery_command" in "1.4..";
    /// Command that prints the IP address to listen on. Cannot be combined with [`IP`].
    IP_DISCOVERY_COMMAND: String = "ip_discovery_command" in "0.24..";
    /// Name of the loopback interface.
    LO_NAME: String = "lo_name" in "0.20..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Upper bound for the rate limit that is calculated from [`EGRESS_RATE_PER_CPU`].
    MAXIMUM_EGRESS_RATE_LIMIT: Bytes = "maximum_egress_rate_limit" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Upper bound for the rate limit that is calculated from [`INGRESS_RATE_PER_CPU`].
    MAXIMUM_INGRESS_RATE_LIMIT: Bytes = "maximum_ingress_rate_limit" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Lower bound for the rate limit that is calculated from [`EGRESS_RATE_PER_CPU`].
    MINIMUM_EGRESS_RATE_LIMIT: Bytes = "minimum_egress_rate_limit" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Lower bound for the rate limit that is calculated from [`INGRESS_RATE_PER_CPU`].
    MINIMUM_INGRESS_RATE_LIMIT: Bytes = "minimum_ingress_rate_limit" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Directory with the configuration of CNI networks.
    NETWORK_CNI_CONFIG_DIR: FlagPath = "network_cni_config_dir" in "1.0..";
    /// Publishes metrics for CNI operations.
    NETWORK_CNI_METRICS: bool = "network_cni_metrics" in "1.7..", default("true");
    /// Search path for CNI plugins.
    NETWORK_CNI_PLUGINS_DIR: FlagPath = "network_cni_plugins_dir" in "1.0..";
    /// Keeps the state of CNI networks below [`WORK_DIR`], where it survives reboots.
    NETWORK_CNI_ROOT_DIR_PERSIST: bool = "network_cni_root_dir_persist" in "1.4.3..1.5 1.5.2..1.6 1.6.2..1.7 1.7.1..",
        default("false");
    /// Collects percentiles of the traffic rate for each container.
    NETWORK_ENABLE_RATE_STATISTICS: bool = "network_enable_rate_statistics" in "1.12..", default("false"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Collects SNMP counters for each container.
    NETWORK_ENABLE_SNMP_STATISTICS: bool = "network_enable_snmp_statistics" in "0.28..", default("false"),
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Collects socket statistics for each container.
    NETWORK_ENABLE_SOCKET_STATISTICS: bool = "network_enable_socket_statistics" in "0.21.1..0.22", default("false"),
        needs_build("WITH_NETWORK_ISOLATOR");
    /// Collects detailed socket statistics for each container.
    NETWORK_ENABLE_SOCKET_STATISTICS_DETAILS: bool = "network_enable_socket_statistics_details" in "0.22..",
        default("false"), needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Collects a summary of socket statistics for each container.
    NETWORK_ENABLE_SOCKET_STATISTICS_SUMMARY: bool = "network_enable_socket_statistics_summary" in "0.22..",
        default("false"), needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Speed of the network link. By default, the agent detects the speed.
    NETWORK_LINK_SPEED: Bytes = "network_link_speed" in "1.12..", needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Time between measurements of the traffic rate.
    NETWORK_RATE_STATISTICS_INTERVAL: MesosDuration = "network_rate_statistics_interval" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Length of the time window over which statistics of the traffic rate are calculated.
    NETWORK_RATE_STATISTICS_WINDOW: MesosDuration = "network_rate_statistics_window" in "1.12..",
        needs_build("ENABLE_PORT_MAPPING_ISOLATOR");
    /// Port to listen on.
    PORT: u16 = "port" in "0.19..", default("5051");
}
