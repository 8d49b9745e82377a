//! Asks `ssh -G` for the settings of a host, so that the built-in client connects where `ssh` would.

use super::error::{TransportError, printable};
use super::route::Route;
use super::target::{LoginKeys, Method, SshOptions, Target};
use std::collections::HashMap;
use std::io::{self, Write as _};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use tempfile::NamedTempFile;

/// Value of `--ssh-config` that turns the configuration off.
const NO_FILE: &str = "none";

/// Shows in the settings that `ssh` reads the configuration twice, as after `Match final`.
const SECOND_PASS: &str = "MESOS_IAC_SECOND_PASS";

/// Number of jump hosts beyond which the built-in client leaves a route to `ssh`.
const MAX_JUMPS: usize = 8;

/// Settings that only `ssh` can obey.
const OPENSSH_SETTINGS: [&str; 4] = ["proxycommand", "revokedhostkeys", "bindaddress", "bindinterface"];

/// The SSH configuration of the local user.
#[derive(Debug)]
pub struct SshConfig {
    home: Option<PathBuf>,
    /// The file of `--ssh-config`.
    name: Option<PathBuf>,
    /// The configuration as it is, and with `root` as the default user. `ssh -G` does not tell a default from a setting.
    /// Each has a file with our defaults in the first pass of `ssh`, and one with them in the second.
    files: Option<[[NamedTempFile; 2]; 2]>,
    /// Answers of `ssh`, by its arguments. Many hosts share a jump host.
    answers: Mutex<HashMap<Question, Arc<Settings>>>,
}

/// The arguments of `ssh -G`, after a flag that makes `root` the default user.
type Question = (bool, Vec<String>);

/// The output of `ssh -G`.
#[derive(Debug, Default)]
struct Settings(String);

impl Settings {
    fn all<'s>(&'s self, keyword: &'s str) -> impl Iterator<Item = &'s str> {
        let values = self
            .0
            .lines()
            .filter_map(move |line| line.strip_prefix(keyword)?.strip_prefix(' '));
        values.filter(|value| *value != "none")
    }

    fn get<'s>(&'s self, keyword: &'s str) -> Option<&'s str> {
        self.all(keyword).next()
    }

    /// Returns a list of paths. `ssh` does not quote them, so only a space before `/` or `~` separates two.
    fn paths(&self, keyword: &str) -> Vec<String> {
        let list = self
            .get(keyword)
            .unwrap_or_default()
            .replace(" /", "\n/")
            .replace(" ~", "\n~");
        list.lines()
            .filter(|path| *path != "/dev/null")
            .map(str::to_owned)
            .collect()
    }
}

impl SshConfig {
    /// Selects `file`, or else the files of the user and the system. The name `none` selects no file.
    ///
    /// # Errors
    /// `file` is unreadable, or no temporary file can be written.
    pub fn new(file: Option<&Path>, home: Option<PathBuf>) -> io::Result<Self> {
        let quoted = |name: &str| home.as_ref().map(|home| format!("\"{}\"", home.join(name).display()));
        let text = match file {
            Some(file) if file == Path::new(NO_FILE) => None,
            // `Include` would demand stricter permissions than `ssh -F`.
            Some(file) => Some(String::from_utf8_lossy(&std::fs::read(file)?).into_owned()),
            None => Some(format!(
                "Include {} /etc/ssh/ssh_config",
                quoted(".ssh/config").unwrap_or_default()
            )),
        };

        // `ssh` takes the home directory from the account, not from `HOME`.
        let paths = quoted(".ssh/known_hosts").zip(quoted(".ssh/known_hosts2"));
        let known_hosts = paths.map(|(one, two)| format!("UserKnownHostsFile {one} {two}").replace('%', "%%"));
        let known_hosts = known_hosts.unwrap_or_default();
        let write = |text: &str, user: &str| -> io::Result<[NamedTempFile; 2]> {
            let [mut first, mut second] = [NamedTempFile::new()?, NamedTempFile::new()?];
            writeln!(
                first,
                "{text}\nHost *\n{known_hosts}\n{user}\nMatch canonical all\nSendEnv {SECOND_PASS}"
            )?;
            writeln!(second, "{text}\nMatch canonical all\n{known_hosts}\n{user}")?;
            Ok([first, second])
        };
        let files = match text {
            Some(text) => Some([write(&text, "")?, write(&text, "User root")?]),
            None => None,
        };
        Ok(Self {
            home,
            name: file.map(Path::to_owned),
            files,
            answers: Mutex::default(),
        })
    }

    /// Returns the route to a host, with the settings that `ssh ADDRESS` would use.
    ///
    /// The user and port of `target`, and the key files and known-hosts files of `options`, override the configuration.
    /// The default login is `root` for the built-in client, and the local user for `ssh` and on jump hosts.
    ///
    /// # Errors
    /// `target` is invalid, or `ssh` rejects the configuration.
    pub fn route(&self, method: Method, target: &Target, options: &SshOptions) -> Result<Route, TransportError> {
        target.validate()?;
        let mut arguments: Vec<String> = target.port.iter().map(|port| format!("-p{port}")).collect();
        arguments.extend(target.user.iter().map(|user| format!("-l{user}")));
        arguments.extend(["--".to_owned(), target.address.clone()]);

        let settings = self.ask_ssh(method == Method::Libssh2, arguments, target, options)?;
        let mut route = self.build_route(&settings, target, options, 0)?;
        if route.target.validate().is_ok() {
            let default = (method == Method::Libssh2).then(|| route.target.login().to_owned());
            route.given.user = route.target.user.clone().or(default);
        }
        Ok(route)
    }

    fn ask_ssh(
        &self,
        defaults_to_root: bool,
        arguments: Vec<String>,
        target: &Target,
        options: &SshOptions,
    ) -> Result<Arc<Settings>, TransportError> {
        let answers = || self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let Some([first, second]) = self.files.as_ref().map(|files| &files[usize::from(defaults_to_root)]) else {
            return Ok(Arc::default());
        };
        let question = (defaults_to_root, arguments.clone());
        if let Some(settings) = answers().get(&question) {
            return Ok(Arc::clone(settings));
        }

        let mut settings = self.run_ssh(first.path(), &arguments, target, options)?;
        if settings.all("sendenv").any(|name| name == SECOND_PASS) {
            settings = self.run_ssh(second.path(), &arguments, target, options)?;
        }
        Ok(Arc::clone(answers().entry(question).or_insert(Arc::new(settings))))
    }

    fn run_ssh(
        &self,
        file: &Path,
        arguments: &[String],
        target: &Target,
        options: &SshOptions,
    ) -> Result<Settings, TransportError> {
        let failed = |why: &str| {
            let name = self.name.as_deref().unwrap_or(file).to_string_lossy();
            TransportError::OpenSsh {
                host: target.host.clone(),
                program: options.openssh_program.clone(),
                why: printable(&why.replace(&*file.to_string_lossy(), &name)),
            }
        };
        let mut ssh = Command::new(&options.openssh_program);
        Ok(
            match ssh
                .args(["-G", "-T", "-F"])
                .arg(file)
                .args(arguments)
                .stdin(Stdio::null())
                .output()
            {
                Ok(output) if output.status.success() => Settings(String::from_utf8_lossy(&output.stdout).into_owned()),
                Ok(output) => {
                    return Err(failed(
                        String::from_utf8_lossy(&output.stderr)
                            .lines()
                            .next()
                            .unwrap_or_default(),
                    ));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    // Without the user's settings, the built-in client could connect to another machine.
                    let usual = self.home.as_ref().map(|home| home.join(".ssh/config"));
                    let has_text = |file: std::fs::Metadata| file.len() > 0 || file.file_type().is_fifo();
                    let own = self.name.clone().or(usual);
                    if let Some(own) = own.filter(|file| file.metadata().is_ok_and(has_text)) {
                        let why = format!("the OpenSSH client must be installed to read {}", own.display());
                        return Err(failed(&why));
                    }
                    Settings::default()
                }
                Err(error) => return Err(failed(&error.to_string())),
            },
        )
    }

    /// `depth` is the number of hops from this host to the final one.
    fn build_route(
        &self,
        settings: &Settings,
        given: &Target,
        options: &SshOptions,
        depth: usize,
    ) -> Result<Route, TransportError> {
        let mut route = Route::direct(given, options);
        let target = &mut route.target;
        target.address = settings.get("hostname").unwrap_or(&given.address).into();
        target.user = settings.get("user").map(str::to_owned).or(target.user.take());
        target.port = settings.get("port").and_then(|port| port.parse().ok()).or(given.port);
        route.key_alias = settings.get("hostkeyalias").map(str::to_owned);
        route.jump_name = (depth > 0).then(|| given.address.clone());
        route.needs_openssh =
            route.target.validate().is_err() || OPENSSH_SETTINGS.iter().any(|name| settings.get(name).is_some());

        self.select_keys(settings, &mut route, depth == 0 && !options.identities.is_empty());
        if options.known_hosts.is_empty() {
            // Host keys are always verified, so they need a file even if `ssh` discards them.
            let mut files = settings.paths("userknownhostsfile");
            files.extend(files.is_empty().then(|| "~/.ssh/known_hosts".to_owned()));
            files.extend(match settings.get("globalknownhostsfile") {
                Some(_) => settings.paths("globalknownhostsfile"),
                None => vec!["/etc/ssh/ssh_known_hosts".to_owned()],
            });
            route.options.known_hosts = files
                .iter()
                .filter_map(|path| self.expand(path, &route.target))
                .collect();
        }

        match settings.get("proxyjump") {
            Some(hops) if depth == MAX_JUMPS || hops.contains('%') => route.needs_openssh = true,
            Some(hops) => {
                let jump = self.route_to_jump_host(hops, given, options, depth + 1)?;
                route.needs_openssh |= jump.needs_openssh;
                route.jump = Some(Box::new(jump));
            }
            None => {}
        }
        if route.needs_openssh {
            route.jump = None;
        }
        Ok(route)
    }

    /// Returns the route to the last of the `hops` of `ProxyJump`.
    fn route_to_jump_host(
        &self,
        hops: &str,
        behind: &Target,
        options: &SshOptions,
        depth: usize,
    ) -> Result<Route, TransportError> {
        let (earlier, last) = hops.rsplit_once(',').unwrap_or(("", hops));
        let last = last.trim_start_matches("ssh://");
        let mut arguments = Vec::from_iter((!earlier.is_empty()).then(|| format!("-J{earlier}")));

        // `ssh` accepts no IPv6 address in a URL.
        let (user, endpoint) = last
            .rsplit_once('@')
            .map_or((None, last), |(user, rest)| (Some(user), rest));
        let (address, port) = match endpoint.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            Some((address, rest)) => (address, rest.strip_prefix(':')),
            None => endpoint
                .split_once(':')
                .map_or((endpoint, None), |(address, port)| (address, Some(port))),
        };
        arguments.extend(user.map(|user| format!("-l{user}")));
        arguments.extend(port.map(|port| format!("-p{port}")));
        arguments.extend(["--".to_owned(), address.to_owned()]);
        let given = Target {
            host: behind.host.clone(),
            address: address.to_owned(),
            port: None,
            user: None,
            host_keys: Vec::new(),
        };
        self.build_route(
            &*self.ask_ssh(false, arguments, &given, options)?,
            &given,
            options,
            depth,
        )
    }

    fn select_keys(&self, settings: &Settings, route: &mut Route, are_chosen: bool) {
        // The server limits the number of attempts, and unrelated keys in the SSH agent could use them up.
        if are_chosen || settings.get("identitiesonly") == Some("yes") {
            route.keys = LoginKeys::Named;
        }
        if !are_chosen {
            let mut paths: Vec<&str> = settings.all("identityfile").collect();
            if settings.0.is_empty() {
                paths = vec!["~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa"];
            }
            let files = paths.into_iter().filter_map(|path| self.expand(path, &route.target));
            let existing: Vec<PathBuf> = files.filter(|file| file.exists()).collect();
            route.options.identities.splice(0..0, existing);
        }

        match settings.0.lines().find_map(|line| line.strip_prefix("identityagent ")) {
            None | Some("SSH_AUTH_SOCK") => {}
            Some(path) => {
                route.options.agent_socket = self.expand(path, &route.target).filter(|path| path.is_absolute());
            }
        }
    }

    /// Expands the usual tokens, which `ssh -G` leaves in some paths. A path with others exists only for `ssh`.
    fn expand(&self, path: &str, target: &Target) -> Option<PathBuf> {
        let path = path.replace("%h", &target.address).replace("%r", target.login());
        match path.strip_prefix("~/").or_else(|| path.strip_prefix("%d/")) {
            Some(rest) => Some(self.home.as_ref()?.join(rest)),
            None => Some(path.into()),
        }
    }
}
