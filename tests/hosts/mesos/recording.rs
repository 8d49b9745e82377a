//! Starts real Mesos daemons with the generated settings, and compares their answers with the recorded ones.

use super::packages::packages;
use super::settings::{FILES, Setting, generate, read_recording, recording_path};
use crate::bed::Bed;

const HOST: &str = "m1";
const WORKERS: usize = 4;

/// Script that starts a daemon with the flags in the file `$1`, one per line, and prints its answer. A daemon has
/// started once it has recovered its state, or if it still runs after five seconds.
const START: &str = r#"#!/bin/bash
mapfile -t flags <"$1"
rm -rf "$1.work" && mkdir "$1.work"
"${flags[@]}" --work_dir="$1.work" >"$1.log" 2>&1 &
for _ in {1..50}; do
    sleep 0.1
    kill -0 $! 2>/dev/null || break
    if grep -q 'Finished recovery\|Recovered 0 agents' "$1.log"; then sleep 0.3; break; fi
done
if kill -9 $! 2>/dev/null; then
    echo starts
else
    reason=$(grep -m1 '^F[0-9]\|EXIT with status\|^Failed\|^ABORT\|^Flag ' "$1.log" || head -1 "$1.log")
    echo "exits: $(sed 's/^[EFIW][0-9]* [^]]*] //; s/^EXIT with status 1: //' <<<"$reason" | tr -cd ' -~' | cut -c1-110)"
fi 2>/dev/null
wait
"#;

fn ask_daemon(bed: &Bed, setting: &Setting, number: usize) -> String {
    let port = (10_000 + number).to_string();
    let election = format!("zk://127.0.0.1:2181/mesos-{number}");
    let mut flags = match setting.daemon {
        "master" => vec![("zk", election.as_str()), ("quorum", "1")],
        _ => vec![
            ("master", election.as_str()),
            ("launcher", "posix"),
            ("systemd_enable_support", "false"),
        ],
    };
    flags.extend([("ip", "127.0.0.1"), ("hostname", "127.0.0.1"), ("port", &port)]);
    flags.retain(|(name, _)| setting.flags().all(|(own, _)| own != *name));
    let flags = flags.into_iter().chain(setting.flags());
    let flags: Vec<String> = flags.map(|(name, value)| format!("--{name}={value}")).collect();
    let (path, command) = (
        format!("/run/setting-{}", number % WORKERS),
        format!("mesos-{}", setting.daemon),
    );
    bed.write_file(
        HOST,
        &path,
        "0644",
        format!("{command}\n{}", flags.join("\n")).as_bytes(),
    );
    bed.run_on(HOST, &format!("/root/start {path}")).trim().to_owned()
}

fn install(bed: &Bed) {
    packages().install(bed, HOST);
    bed.run_on(HOST, "apt-get install -y zookeeperd");
    bed.write_file(HOST, "/root/start", "0755", START.as_bytes());
    for (path, content) in FILES {
        bed.write_file(HOST, path, "0600", content.as_bytes());
    }
}

/// With `MESOS_IAC_RECORD=1`, replaces the recorded answers.
pub(super) fn daemons_answer_as_recorded(bed: &Bed) {
    install(bed);
    let settings = generate();
    let ask_share = |worker| {
        let share = settings.iter().enumerate().skip(worker).step_by(WORKERS);
        let answers = share.map(|(number, setting)| (setting.to_string(), ask_daemon(bed, setting, number)));
        answers.collect::<Vec<_>>()
    };
    let mut answers: Vec<_> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS)
            .map(|worker| scope.spawn(move || ask_share(worker)))
            .collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    answers.sort();
    if std::env::var_os("MESOS_IAC_RECORD").is_some() {
        let lines: Vec<_> = (answers.iter())
            .map(|(setting, answer)| format!("{setting}\t{answer}\n"))
            .collect();
        std::fs::write(recording_path(), lines.concat()).unwrap();
    }
    let recorded = read_recording();
    answers.retain(|(setting, answer)| {
        recorded
            .get(setting)
            .is_none_or(|own| (own == "starts") != (answer == "starts"))
    });
    assert!(
        answers.is_empty(),
        "answers that differ from the recording: {answers:#?}"
    );
}
