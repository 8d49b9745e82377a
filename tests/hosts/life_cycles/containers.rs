//! Life cycle tests for Docker and Podman.
//!
//! Test hosts lack kernel keyrings and cgroup controllers, and their `/proc/sys` is read-only. Docker and Podman are
//! configured to work without these features. As a result, Podman supports only host networking, and neither engine
//! enforces resource limits.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning, assert_drift_is_repaired};
use crate::group::Group;
use crate::host::Host;

pub(super) fn groups() -> Vec<Group> {
    vec![
        // All Docker tests share one host, because installing Docker and uploading the agent take most of the time.
        CASES
            .group(
                "containers",
                &["containers-1"],
                &[
                    ("docker_life_cycle", docker_life_cycle),
                    ("compose_life_cycle", compose_life_cycle),
                    ("recreates_only_after_changes", docker_recreates_only_after_changes),
                    (
                        "interrupted_replacement_is_cleaned_up",
                        interrupted_replacement_is_cleaned_up,
                    ),
                    (
                        "only_symlinks_owned_by_root_are_followed",
                        only_symlinks_owned_by_root_are_followed,
                    ),
                    (
                        "image_is_pulled_with_registry_login",
                        image_is_pulled_with_registry_login,
                    ),
                    ("options_reach_the_container", options_reach_the_container),
                    (
                        "sidecar_rejoins_namespace_of_its_parent",
                        sidecar_rejoins_namespace_of_its_parent,
                    ),
                    ("pruning_keeps_a_network_in_use", pruning_keeps_a_network_in_use),
                    (
                        "apply_waits_until_container_is_healthy",
                        apply_waits_until_container_is_healthy,
                    ),
                    (
                        "pending_restart_recovers_stuck_container",
                        pending_restart_recovers_stuck_container,
                    ),
                    (
                        "running_one_shot_container_is_not_killed",
                        running_one_shot_container_is_not_killed,
                    ),
                    (
                        "one_shot_container_reruns_until_it_succeeds",
                        one_shot_container_reruns_until_it_succeeds,
                    ),
                ],
            )
            .quick_tests(&["docker_life_cycle"]),
        CASES.group(
            "containers-podman",
            &["containers-2"],
            &[("life_cycle", podman_life_cycle)],
        ),
    ]
}

const INSTALL_PACKAGES: &str = "apt-get install -y -qq --no-install-recommends busybox-static crun";

pub(crate) const CONFIGURE_DOCKER: &str = r#"mkdir -p /etc/docker
# Docker turns IPv6 off for each container. These parameters belong to the network namespaces of the test host.
mountpoint -q /proc/sys/net || { mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net; }
echo '{"storage-driver": "vfs", "ip-forward": false, "iptables": false, "default-runtime": "lab",
    "runtimes": {"lab": {"path": "/usr/local/bin/runtime"}}}' >/etc/docker/daemon.json
cat >/usr/local/bin/runtime <<'END'
#!/bin/sh
for word; do
    shift; set -- "$@" "$word"
    if [ "$word" = create ]; then set -- "$@" --no-new-keyring; sed -i 's/"sysctl":{[^}]*},//' config.json; fi
done
exec crun --cgroup-manager=disabled "$@"
END
chmod +x /usr/local/bin/runtime"#;

const CONFIGURE_PODMAN: &str = r#"cd /etc/containers
printf '[storage]\ndriver="vfs"\nrunroot="/run/containers/storage"\ngraphroot="/var/lib/containers/storage"\n' >storage.conf
printf '[containers]\ncgroups="disabled"\nkeyring=false\ndefault_sysctls=[]\ndefault_ulimits=[]\n' >containers.conf
printf '[engine]\nruntime="crun"\ncgroup_manager="cgroupfs"\n' >>containers.conf"#;

fn install_docker(host: &Host<'_>, more: &str) {
    host.sh(CONFIGURE_DOCKER);
    host.sh(&format!(
        "dpkg -s docker.io {more} || {INSTALL_PACKAGES} docker.io {more} && systemctl start docker"
    ));
}

/// Builds a new container image and saves it to `/srv/web.tar`. Afterwards the engine has the same images as before.
fn build_image(host: &Host<'_>, engine: &str) {
    host.sh(&format!(
        "set -e; mkdir -p /tmp/image/bin; cd /tmp/image; date +%N >stamp; cp /bin/busybox bin
         for name in sh cat httpd rm sleep; do ln -sf busybox bin/$name; done
         old=$({engine} images -q localhost/web:1); tar -cf ../layer.tar .; rm -f /srv/web.tar
         {engine} import -c 'ENV PATH=/bin' ../layer.tar localhost/web:1; {engine} save -o /srv/web.tar localhost/web:1
         {engine} rmi localhost/web:1; [ -z \"$old\" ] || {engine} tag $old localhost/web:1"
    ));
}

/// Returns a script that succeeds if the container answers on a port of the host.
fn port_check_script(port: u16) -> String {
    format!(
        "timeout 9 bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}; printf \"GET /log HTTP/1.0\\r\\n\\r\\n\" >&3; grep start <&3'"
    )
}

fn verify_life_cycle(host: &Host<'_>, engine: &str, port: u16) {
    build_image(host, engine);
    // Check that the container is limited to the capability `CAP_NET_ADMIN`, whose bit in the `CapBnd` mask is 0x1000.
    let has_capabilities =
        format!("grep '^CapBnd:.0*1000$' /proc/$({engine} inspect -f '{{{{.State.Pid}}}}' web)/status");
    LifeCycle {
        case: engine,
        is_applied: &format!(
            "{} && {engine} inspect web | grep 'MODE=a b=c' && {engine} network inspect back | grep 0.0/24 \
             && {has_capabilities}",
            port_check_script(port)
        ),
        drift: &format!(
            "{engine} rm -f web && {engine} network rm back && {engine} rmi localhost/web:1 && {engine} volume rm data"
        ),
        pruning: Pruning::Undoes(&format!(
            "test -z \"$({engine} ps -aq; {engine} images -q)\" && ! {engine} network inspect back \
             && grep stop $({engine} volume inspect -f '{{{{.Mountpoint}}}}' data)/log"
        )),
    }
    .verify_except(host, &["file", "service"]);
}

fn docker_life_cycle(host: &Host<'_>) {
    install_docker(host, "");
    verify_life_cycle(host, "docker", 8080);
    host.sh("docker volume rm data");
    host.apply("docker-volume");
    let pruned = host.program("empty").run(&["apply", "--prune"], 0);
    pruned.assert_output_contains("it may hold data; to delete the volume");
    host.apply("docker-no-volume");
    host.sh("! docker volume inspect data");
}

fn verify_container_recreation(host: &Host<'_>, engine: &str, port: u16) {
    let case = |suffix: &str| format!("{engine}-{suffix}");
    let id = || host.sh(&format!("{engine} ps -aq"));
    let log = || {
        host.sh(&format!(
            "tail -n 2 $({engine} volume inspect -f '{{{{.Mountpoint}}}}' data)/log"
        ))
    };
    host.apply(engine);
    let first = id();
    host.apply(&case("config"));
    assert_eq!(log(), "stop\nstart two\n");
    host.apply(&case("stopped"));
    host.apply(&case("config"));
    host.assert_apply_fails(&case("broken"), "right after its start")
        .assert_output_contains("the old container is restored");
    host.sh(&port_check_script(port));
    assert_eq!(id(), first);

    build_image(host, engine);
    host.program(&case("config"))
        .run(&["plan"], 0)
        .assert_output_contains("container[web");
    host.apply(&case("config"));
    assert_ne!(id(), first);

    for token in ["first-t0ken", "second-t0ken"] {
        let program = host.program(&case("secret")).with_env_var("TOKEN", token);
        let ran = program.run(&["apply", "--detailed-exitcode"], 2);
        assert!(!format!("{}{}", ran.stdout, ran.stderr).contains("t0ken"));
        assert_eq!(log(), format!("stop\nstart two {token}\n"));
        assert!(
            program
                .run_and_parse_report(&["plan"], 0)
                .planned_resources()
                .is_empty()
        );
    }
    host.sh(&format!(
        "! grep -r t0ken /var/lib/mesos-iac && ! {engine} inspect -f '{{{{.Config.Labels}}}}' web | grep t0ken"
    ));
}

fn docker_recreates_only_after_changes(host: &Host<'_>) {
    install_docker(host, "");
    build_image(host, "docker");
    verify_container_recreation(host, "docker", 8080);
    host.apply("docker-memory");
    host.sh("docker network disconnect front web");
    host.apply("docker-memory");
    assert_eq!(host.sh("docker inspect -f '{{.HostConfig.Memory}}' web"), "67108864\n");
    host.assert_plan_fails("docker-subnet", "the container web uses it");
    host.sh("docker rm -f web");
    host.apply("docker-subnet");
}

fn interrupted_replacement_is_cleaned_up(host: &Host<'_>) {
    install_docker(host, "");
    build_image(host, "docker");
    host.program("docker").run(&["apply"], 0);
    let ids = || host.sh("docker ps -aq");
    let old = ids();
    let create = "docker create --name web localhost/web:1 sh -c 'exit 3'";
    for step in ["true", create, &format!("{create} && docker stop web-mesos-iac-old")] {
        host.sh(&format!("docker rename web web-mesos-iac-old && {step}"));
        host.assert_apply_fails("docker-broken", "the old container is restored");
        assert_eq!(ids(), old, "{step}");
        host.sh(&port_check_script(8080));
    }
    host.sh("docker create --name web-mesos-iac-old localhost/web:1 sh");
    host.apply("docker-config");
    assert_eq!(ids(), old);
}

/// Installs Docker, loads the test image, and creates an empty `/srv/state` for the test containers to mount.
fn prepare_image_and_state_directory(host: &Host<'_>) {
    install_docker(host, "");
    build_image(host, "docker");
    host.sh("docker load -i /srv/web.tar && rm -rf /srv/state && mkdir /srv/state");
}

fn options_reach_the_container(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.apply("docker-options");
    let script = "ulimit -Sn; ulimit -Hn; cat /proc/1/comm /proc/self/status /proc/mounts";
    let inside = host.sh(&format!("docker exec tool sh -c '{script}'"));
    assert!(inside.starts_with("100\n200\nsystemd\n"), "{inside}");
    for (name, value) in [
        ("NoNewPrivs:", "1"),
        (" /scratch tmpfs ", "size=1024k"),
        (" /dev/shm ", "size=1024k"),
        (" /shared ", " ro,"),
    ] {
        let is_set = |line: &str| line.contains(name) && line.contains(value);
        assert!(inside.lines().any(is_set), "{name}:\n{inside}");
    }
    let inspect = |name, fields| {
        host.sh(&format!(
            "docker inspect -f '{{{{with .HostConfig}}}}{fields}{{{{end}}}}' {name}"
        ))
    };
    assert_eq!(
        inspect("tool", "{{.IpcMode}} {{.CgroupnsMode}} {{.Init}}"),
        "shareable host true\n"
    );
    assert_eq!(
        inspect("limited", "{{.NanoCpus}} {{.Sysctls}}"),
        "500000000 map[net.core.somaxconn:99]\n"
    );
    assert_drift_is_repaired(host, "docker-options", "container", "docker update --cpus 1 limited");
    host.sh("docker rm -f tool data limited");
}

fn sidecar_rejoins_namespace_of_its_parent(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.apply("docker-sidecar");
    host.sh("docker inspect sidecar | grep 'MaximumRetryCount.: 3' && docker rm -f main");
    host.apply("docker-sidecar");
    assert_drift_is_repaired(host, "docker-sidecar", "container", "docker restart main");
    let namespace = |name| {
        host.sh(&format!(
            "readlink /proc/$(docker inspect -f '{{{{.State.Pid}}}}' {name})/ns/ipc"
        ))
    };
    assert_eq!(namespace("sidecar"), namespace("main"));
    host.apply("docker-sidecar-config");
    assert_eq!(namespace("sidecar"), namespace("main"));
    host.assert_apply_fails("docker-sidecar-broken", "the old container is restored");
    assert_eq!(namespace("sidecar"), namespace("main"));
    let plan = host.program("docker-sidecar-new").run(&["plan"], 0);
    plan.assert_output_contains("container[sidecar]");
    host.apply("docker-sidecar-new");
    assert_eq!(namespace("sidecar"), namespace("main"));
    host.sh("docker rm -f sidecar main");
}

fn pruning_keeps_a_network_in_use(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.apply("docker-with-network");
    let pruned = host.program("docker-without-network").run(&["apply", "--prune"], 0);
    pruned.assert_output_contains("container[user] still uses it");
    host.sh("docker rm user && docker network rm used");
}

fn pending_restart_recovers_stuck_container(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.assert_apply_fails("docker-stuck", "is not healthy after 1s");
    host.apply("docker-unstuck");
    host.sh("test -e /srv/state/ready && docker rm -f reader");
}

fn running_one_shot_container_is_not_killed(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.assert_apply_fails("docker-slow-job", "is still running after 1s");
    host.assert_apply_fails("docker-impatient-job", "is still running after 1s");
    host.sh("touch /srv/state/go");
    host.apply("docker-next-job");
    assert_eq!(host.sh("cat /srv/state/runs"), "old\nnew\n");
    host.sh("docker rm migrate");
}

fn apply_waits_until_container_is_healthy(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    let has_health = |status| format!("docker inspect -f '{{{{.State.Health.Status}}}}' probe | grep -x {status}");
    host.apply("docker-healthy");
    host.sh(&has_health("healthy"));
    let id = host.sh("docker ps -qf name=probe");
    host.assert_apply_fails("docker-unhealthy", "ended with status 7 and printed \"no database\"")
        .assert_output_contains("the old container is restored");
    assert_eq!(host.sh("docker ps -qf name=probe"), id);
    // A later step makes the container unhealthy, and needs it to be healthy first. The restored container may still be
    // starting, so run `apply`, which waits until the container is healthy.
    host.program("docker-healthy").run(&["apply"], 0);
    let wait = format!(
        "for _ in $(seq 300); do {} && exit; sleep 0.2; done; exit 1",
        has_health("unhealthy")
    );
    host.sh(&format!("rm /srv/state/ready; {wait}"));
    host.apply("docker-healthy");
    host.sh(&has_health("healthy"));
    assert_eq!(host.sh("docker ps -qf name=probe"), id);
    host.sh("docker rm -f probe");
}

fn one_shot_container_reruns_until_it_succeeds(host: &Host<'_>) {
    prepare_image_and_state_directory(host);
    host.sh("echo 3 >/srv/state/status");
    host.assert_apply_fails("docker-one-shot", "exited with status 3: expected status 0");
    host.sh("echo 0 >/srv/state/status");
    host.apply("docker-one-shot");
    assert_eq!(host.sh("cat /srv/state/runs"), "one\none\n");
    host.apply("docker-one-shot-config");
    assert_eq!(host.sh("cat /srv/state/runs"), "one\none\ntwo\n");
    host.program("empty").run(&["apply", "--prune"], 0);
    host.sh("! docker inspect migrate");
}

fn only_symlinks_owned_by_root_are_followed(host: &Host<'_>) {
    install_docker(host, "");
    host.sh("mkdir /srv/links && ln -s /run/docker.sock /srv/links/ && chown -h nosudo /srv/links /srv/links/*");
    host.assert_apply_fails("docker-link", "only links of root are followed");
    host.sh("! docker volume inspect linked && chown -h root /srv/links /srv/links/*");
    host.apply("docker-link");
}

/// Script that creates a container registry with one image. It also defines the shell function `publish TEXT`, which
/// replaces the image with one that contains TEXT. The registry requires the login `robot:s3cr3t-t0ken`.
const REGISTRY_SCRIPT: &str = r#"set -e; mkdir -p /srv/registry; cd /srv/registry
publish() {
    echo $1 >stamp; tar -cf layer stamp; gzip -kf layer
    blob() { sum=sha256:$(sha256sum <$1 | cut -c-64); cp $1 $sum; echo '"size":'$(wc -c <$1)',"digest":"'$sum'"'; }
    echo '{"os":"linux","architecture":"'$(dpkg --print-architecture)'","config":{},
        "rootfs":{"type":"layers","diff_ids":["sha256:'$(sha256sum <layer | cut -c-64)'"]}}' >config
    type=application/vnd.docker
    echo '{"schemaVersion":2,"mediaType":"'$type'.distribution.manifest.v2+json",
        "config":{"mediaType":"'$type'.container.image.v1+json",'$(blob config)'},
        "layers":[{"mediaType":"'$type'.image.rootfs.diff.tar.gzip",'$(blob layer.gz)'}]}' >latest
    blob latest
}
cat >server.pl <<'END'
use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:5000", Listen => 9, ReuseAddr => 1);
while (my $client = $server->accept) {
    read $client, my $start, 3;
    my $head = $start =~ /GET|HEA/ ? do { local $/ = "\r\n\r\n"; <$client> } : "";
    my ($name) = $head =~ m{([^/ ]*) HTTP};
    my $body = $name ? `cat /srv/registry/$name` : "";
    my $sum = $name ? substr `sha256sum /srv/registry/$name`, 0, 64 : "";
    my $status = $head =~ /Basic cm9ib3Q6czNjcjN0LXQwa2Vu/ ? 200 : 401;
    print $client "HTTP/1.0 $status -\r\nWWW-Authenticate: Basic realm=\"lab\"\r\nDocker-Content-Digest: sha256:$sum\r\n",
        "Content-Type: application/vnd.docker.distribution.manifest.v2+json\r\n",
        $status == 200 ? ("Content-Length: ", length $body, "\r\n\r\n", $start eq "GET" ? $body : "") : "\r\n";
}
END
"#;

fn image_is_pulled_with_registry_login(host: &Host<'_>) {
    install_docker(host, "");
    host.sh(&format!(
        "{REGISTRY_SCRIPT}publish one; systemd-run -q perl /srv/registry/server.pl"
    ));
    host.program("pull")
        .with_env_var("TOKEN", "wrong-t0ken")
        .run(&["apply"], 4)
        .assert_output_contains("failed in docker");
    let program = host.program("pull").with_env_var("TOKEN", "s3cr3t-t0ken");
    for text in ["two", "three"] {
        host.sh(&format!("{REGISTRY_SCRIPT}publish {text}"));
        assert_eq!(
            program
                .run_and_parse_report(&["apply"], 0)
                .changed_resources(host.name)
                .len(),
            1
        );
        host.sh("docker inspect 127.0.0.1:5000/web | grep $(sha256sum </srv/registry/config | cut -c-64)");
        assert!(
            program
                .run_and_parse_report(&["plan"], 0)
                .planned_resources()
                .is_empty()
        );
    }
}

fn compose_life_cycle(host: &Host<'_>) {
    install_docker(host, "docker-compose");
    build_image(host, "docker");
    host.sh("docker load -i /srv/web.tar && echo old >/srv/shop.yml");
    let word = "/var/lib/docker/volumes/shop_state/_data/word";
    host.program("compose").run(&["apply"], 0);
    let migration = host.sh("docker ps -aqf name=migrate");
    host.apply("compose-variable");
    host.sh(&format!("grep -x two {word}"));
    assert_eq!(host.sh("docker ps -aqf name=migrate"), migration);
    host.apply("compose-profile");
    host.sh("docker ps | grep shop_debug");
    host.apply("compose-variable");
    host.sh("! docker ps -a | grep shop_debug");
    LifeCycle {
        case: "compose",
        is_applied: &format!("grep -x one {word} && docker ps | grep shop_app"),
        drift: "docker stop shop_app_1",
        pruning: Pruning::Undoes(&format!(
            "test -z \"$(docker ps -aq)\" && ! docker network inspect shop_default && test -f {word}"
        )),
    }
    .verify(host);
}

fn podman_life_cycle(host: &Host<'_>) {
    host.sh(&format!("{INSTALL_PACKAGES} podman iptables && {CONFIGURE_PODMAN}"));
    verify_life_cycle(host, "podman", 8000);
    verify_container_recreation(host, "podman", 8000);
}
