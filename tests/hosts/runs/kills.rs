//! Tests that kill the agent or disconnect the network at random moments of a run. The next run must complete the
//! changes and leave no temporary files or stray processes behind.

use super::LAB_HOSTS;
use crate::bed::{Bed, CUT, MEND, eventually};
use crate::program::Program;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Number of runs to kill.
const KILL_COUNT: usize = 100;
/// Number of runs to interrupt by disconnecting the network.
const DISCONNECT_COUNT: usize = 20;

/// Script that checks a host after a completed run. It prints one line for each problem.
const LIST_PROBLEMS: &str = "
cat /etc/kills/*.conf | cmp -s - /run/kills.loaded || echo 'the service has not read its files as they are'
systemctl is-active --quiet kills || echo 'the service does not run'
systemctl is-enabled --quiet kills || echo 'the service is not enabled'
dpkg --audit
pgrep --list-name --exact 'apt-get|dpkg|dpkg-deb'
find /etc /run /usr/sbin /var/lib/mesos-iac -xdev -name '*.mesos-iac*' -o -path /var/lib/mesos-iac/\\*.new | grep -v '^/var/lib/mesos-iac$'
test ! -e /usr/sbin/policy-rc.d || echo 'services are still denied'
true
";

/// A host on which the tests interrupt runs. Each run applies a new version (`edition`) of the definition.
struct InterruptedHost<'b> {
    bed: &'b Bed,
    program: Program<'b>,
    host: &'static str,
    edition: usize,
    state: u64,
}

impl<'b> InterruptedHost<'b> {
    fn new(bed: &'b Bed, host: &'static str) -> Self {
        let program = Program::cluster(bed, "kills").with_hosts().limit(&[host]);
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        // Seed the generator of random delays from the clock, so that the delays differ between hosts and between runs
        // of the group.
        let state = u64::from(now.subsec_nanos()) | 1;
        // Remove the agent binary and the state directory that earlier tests left on the host.
        bed.run_on(host, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
        program.run(&["apply"], 0);
        Self {
            bed,
            program,
            host,
            edition: 1,
            state,
        }
    }

    /// Returns a random duration below `limit`.
    fn random_delay(&mut self, limit: Duration) -> Duration {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        let share = u32::try_from(self.state % 1000).unwrap_or_default();
        limit * share / 1000
    }

    fn program_for_next_edition(&mut self) -> Program<'b> {
        self.edition += 1;
        self.program
            .clone()
            .with_options(["--set", &format!("kills.edition={}", self.edition)])
    }

    /// Applies the next version (`edition`) of the definition without interruption, and returns the run's duration.
    fn measure_run(&mut self) -> Duration {
        let program = self.program_for_next_edition();
        let started = Instant::now();
        program.run(&["apply"], 0);
        started.elapsed()
    }

    /// Repeats an interrupted run and checks the host. Returns the number of completed refreshes.
    #[track_caller]
    fn repeat_run_and_check_host(&self, program: &Program<'_>) -> u64 {
        let report = program.run_and_parse_report(&["apply"], 0);
        let problems = self.bed.run_on(self.host, LIST_PROBLEMS);
        assert_eq!(
            problems, "",
            "{}: problems after a repeated run of edition {}",
            self.host, self.edition
        );
        let expected = format!("file 7, edition {}\n", self.edition).repeat(50);
        assert_eq!(self.bed.run_on(self.host, "cat /etc/kills/7.conf"), expected);
        let is_installed = self.bed.succeeds_on(
            self.host,
            "dpkg -s marathon 2>/dev/null | grep -q '^Status: install ok installed'",
        );
        assert_eq!(is_installed, self.edition % 2 == 1, "{}: the package", self.host);
        program.run(&["apply", "--detailed-exitcode"], 0);
        report.summary_number("refreshes")
    }

    fn kill_agent(&self) -> bool {
        self.bed
            .succeeds_on(self.host, "pkill -KILL --full '[/]mesos-iac/agents/'")
    }
}

pub(crate) fn apply_recovers_from_killed_agent(bed: &Bed) -> String {
    let (killed, delivered, in_apt) = (AtomicUsize::new(0), AtomicUsize::new(0), AtomicUsize::new(0));
    let started = Instant::now();
    on_each_host(bed, &LAB_HOSTS[5..9], |victim| {
        let duration = victim.measure_run();
        while killed.load(Ordering::Relaxed) < KILL_COUNT {
            let program = victim.program_for_next_edition();
            let delay = victim.random_delay(duration);
            let run = program.start(&["apply"]);
            thread::sleep(delay);
            let was_in_apt = victim.bed.succeeds_on(victim.host, "pgrep --exact 'apt-get|dpkg'");
            if victim.kill_agent() {
                killed.fetch_add(1, Ordering::Relaxed);
                in_apt.fetch_add(usize::from(was_in_apt), Ordering::Relaxed);
            }
            run.wait();
            let refreshes = victim.repeat_run_and_check_host(&program);
            delivered.fetch_add(usize::try_from(refreshes).unwrap(), Ordering::Relaxed);
        }
    });
    let [killed, delivered, in_apt] = [killed, delivered, in_apt].map(AtomicUsize::into_inner);
    format!(
        "{killed} agents killed at random moments, {in_apt} of them in a package transaction: all runs completed \
         when repeated, with {delivered} restarts, nothing left behind ({:.0} s)",
        started.elapsed().as_secs_f64()
    )
}

pub(crate) fn apply_stops_processes_of_killed_run(bed: &Bed) -> String {
    const LIST_STRAY_PROCESSES: &str = "pgrep --list-full --full '^sleep 424[23]$'";
    let mut victim = InterruptedHost::new(bed, LAB_HOSTS[5]);
    let program = victim.program_for_next_edition();
    let run = program
        .clone()
        .with_options(["--set", "kills.stray=true"])
        .start(&["apply"]);
    let count = || {
        victim
            .bed
            .run_on(victim.host, &format!("{LIST_STRAY_PROCESSES} || true"))
            .lines()
            .count()
    };
    eventually("start of the endless command", Duration::from_secs(60), || count() == 2);
    assert!(victim.kill_agent());
    run.wait();
    assert_eq!(count(), 2, "the processes did not survive the agent");
    let again = program.run(&["apply"], 0);
    assert_eq!(count(), 0);
    again.assert_output_contains("terminated processes of an interrupted run");
    program.run(&["apply", "--detailed-exitcode"], 0);

    // Repeat the test with an `only_if` guard that never exits. Guards run before any change, so this run is killed
    // before it has changed anything. The next run must still stop the leftover processes.
    let with_guard = program.clone().with_options(["--set", "kills.stray_guard=true"]);
    let run = with_guard.start(&["apply"]);
    eventually("start of the endless guard", Duration::from_secs(60), || count() == 2);
    assert!(victim.kill_agent());
    run.wait();
    assert_eq!(count(), 2, "the processes did not survive the agent");
    let again = program.run(&["apply", "--detailed-exitcode"], 0);
    assert_eq!(count(), 0);
    again.assert_output_contains("terminated processes of an interrupted run");

    // A command may start a daemon. If the run completes normally, the daemon must keep running.
    let daemon = program.clone().with_options(["--set", "kills.daemon=true"]);
    daemon
        .run(&["apply"], 0)
        .assert_output_contains("a command of this run is still running in the background: sleep (");
    daemon.run(&["apply", "--detailed-exitcode"], 0);
    let find_daemon = "pgrep --exact --full 'sleep 4244'";
    assert!(
        victim.bed.succeeds_on(victim.host, find_daemon),
        "the next run stopped the daemon"
    );
    victim
        .bed
        .run_on(victim.host, "pkill --exact --full 'sleep 4244'; rm /run/kills.daemon");
    "4 processes of killed runs, two of them outside of their process group, were stopped and reported by the next runs; \
     a daemon that a completed run had started was reported, and kept running"
        .into()
}

pub(crate) fn apply_recovers_from_network_failure(bed: &Bed) -> String {
    let (cuts, tried) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let started = Instant::now();
    on_each_host(bed, &LAB_HOSTS[5..10], |victim| {
        let duration = victim.measure_run();
        while cuts.load(Ordering::Relaxed) < DISCONNECT_COUNT {
            assert!(
                tried.fetch_add(1, Ordering::Relaxed) < 5 * DISCONNECT_COUNT,
                "most runs end before they are disconnected"
            );
            let program = victim.program_for_next_edition();
            let delay = victim.random_delay(duration);
            let run = program.clone().with_options(["--silence", "5s"]).start(&["apply"]);
            thread::sleep(delay);
            let cable = victim.bed.disrupt(CUT, MEND, victim.host);
            // Count only runs that the disconnect actually interrupted.
            if run.wait().status != Some(0) {
                cuts.fetch_add(1, Ordering::Relaxed);
            }
            drop(cable);
            // Wait for the disconnected agent to time out and release the lock.
            eventually("the exit of the agent", Duration::from_secs(90), || {
                victim
                    .bed
                    .succeeds_on(victim.host, "! pgrep --full '[/]mesos-iac/agents/'")
            });
            victim.repeat_run_and_check_host(&program);
        }
    });
    let cuts = cuts.into_inner();
    format!(
        "a network disconnected at {cuts} random moments: all runs completed when repeated, nothing left behind \
         ({:.0} s)",
        started.elapsed().as_secs_f64()
    )
}

/// Runs `work` on all `hosts` in parallel.
fn on_each_host(bed: &Bed, hosts: &[&'static str], work: impl Fn(&mut InterruptedHost<'_>) + Sync) {
    let victims: Vec<InterruptedHost<'_>> = hosts.iter().map(|host| InterruptedHost::new(bed, host)).collect();
    thread::scope(|scope| {
        let work = &work;
        let running: Vec<_> = victims
            .into_iter()
            .map(|mut victim| scope.spawn(move || work(&mut victim)))
            .collect();
        for thread in running {
            if let Err(panic) = thread.join() {
                std::panic::resume_unwind(panic);
            }
        }
    });
}
