//! Sandboxes of the example `reports`. The tests in `tests/tools` use them too.

use crate::support::{Lab, ProgramOutput};
use std::net::TcpListener;

pub(crate) const PASSWORD: &str = "canary-5be1d0";

pub(crate) struct Fleet {
    pub(crate) lab: Lab,
    web_hosts: usize,
}

impl Fleet {
    /// Creates a converged fleet. It has four hosts besides the web servers.
    pub(crate) fn applied(web_hosts: usize) -> Self {
        let fleet = Self {
            lab: Lab::new("reports"),
            web_hosts,
        };
        fleet.run("apply").expect(0);
        fleet
    }

    /// Runs the program on the sandboxes. Splits `arguments` at spaces.
    pub(crate) fn run(&self, arguments: &str) -> ProgramOutput {
        self.run_exactly(&format!("{arguments} --sandbox hosts"))
    }

    /// Runs the program on hosts that close every connection.
    pub(crate) fn run_unreachable(&self, arguments: &str) -> ProgramOutput {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || listener.incoming().for_each(drop));
        self.write(
            "closed.toml",
            format!("[host.'*']\nport = {port}\nconnect = '127.0.0.1'\n"),
        );
        self.run_exactly(&format!("{arguments} --inputs closed.toml"))
    }

    pub(crate) fn run_exactly(&self, arguments: &str) -> ProgramOutput {
        self.lab.run_with(&arguments.split(' ').collect::<Vec<_>>(), |command| {
            command.env("REPORT_WEB_HOSTS", self.web_hosts.to_string());
            if !arguments.contains("--without-secrets") {
                command.env("REPORT_PASSWORD", PASSWORD);
            }
        })
    }

    pub(crate) fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.lab.path(path), content).unwrap();
    }

    pub(crate) fn drift(&self, host: &str) {
        self.write(&format!("hosts/{host}/etc/shop/limits.conf"), "max_upload = 2G\n");
    }

    /// Puts a directory in the place of a file that the service of a web server needs.
    pub(crate) fn obstruct(&self, host: &str) {
        let path = self.lab.path(&format!("hosts/{host}/etc/shop/{host}.id"));
        std::fs::remove_file(&path).unwrap();
        std::fs::create_dir_all(path.join("directory")).unwrap();
    }
}
