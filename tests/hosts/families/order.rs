//! Tests resources that need something from an rpm package without depending on it.

use crate::host::{Host, Test};
use crate::ordinary::order::assert_daemon_is_set_up;

pub(crate) const TESTS: &[Test] = &[("obvious_order_converges_in_one_run", obvious_order_converges_in_one_run)];

const SPEC: &str = r"Name: daemon-plain
Version: 1
Release: 1
Summary: x
License: MIT
%description
%install
mkdir -p %{buildroot}/opt/plain %{buildroot}%{_unitdir}
printf '[Service]\nExecStart=/bin/sleep infinity\n' >%{buildroot}%{_unitdir}/plain.service
echo packaged | tee %{buildroot}/opt/plain/main.conf >%{buildroot}/opt/plain.cron
%pre
useradd -rU plain
%files
/opt/plain*
%{_unitdir}/plain.service
";

fn obvious_order_converges_in_one_run(host: &Host<'_>) {
    host.bed
        .write_file(host.name, "/root/daemon.spec", "644", SPEC.as_bytes());
    host.sh(r"rpmbuild -bb --quiet --define '_rpmdir /srv/daemons' /root/daemon.spec && createrepo_c --quiet /srv/daemons &&
              printf '[daemons]\nbaseurl=file:///srv/daemons\ngpgcheck=0\n' >/etc/yum.repos.d/daemons.repo && dnf -q makecache");
    let plan = host.program("obvious-order").run(&["plan"], 0);
    plan.assert_output_contains("until the packages are installed");
    host.apply("obvious-order");
    assert_daemon_is_set_up(host, "plain");
}
