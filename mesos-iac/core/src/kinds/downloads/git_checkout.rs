mod bare;

use super::git_files::{Head, is_commit_id, read_head, read_origin};
use crate::kinds::prelude::*;
use crate::model::RunContext;
use crate::words::url::Url;

/// The Git reference that records the last commit that a run checked out. Without it, a commit that a force push has
/// removed upstream would be mistaken for local work.
const APPLIED_REFERENCE: &str = "refs/mesos-iac/applied";

/// The Git reference that records the last fetched commit.
const FETCHED_REFERENCE: &str = "refs/mesos-iac/fetched";

/// Reference to the commit that is being checked out. While it exists, the work tree may be a mix of two commits.
const UNFINISHED_REFERENCE: &str = "refs/mesos-iac/unfinished";

/// Arguments of `git rev-list` that exclude all commits that came from the remote repository.
const EXCLUDE_REMOTE_COMMITS: [&str; 4] = ["--not", "--remotes", "--tags", "--glob=refs/mesos-iac/*"];

/// A Git credential helper that prints the login and token from environment variables. Git appends an argument such as
/// `get` to this text. The final no-op command `:` receives that argument, so `printf` does not print it.
const CREDENTIAL_HELPER: &str = r#"!printf 'username=%s\npassword=%s\n' "$MESOS_IAC_LOGIN" "$MESOS_IAC_TOKEN"; :"#;

/// A shell script that starts Git with an SSH key. `$0` is the path of an inherited file descriptor that holds the key.
/// `ssh` closes the descriptors that it inherits, so it must read the key through Git's descriptor:
/// `/proc/GIT_PID/fd/N`.
const GIT_WITH_KEY_SCRIPT: &str =
    r#"GIT_SSH_COMMAND="$GIT_SSH_COMMAND -o IdentitiesOnly=yes -i /proc/$$/fd/${0##*/}" exec git "$@""#;

/// A working tree of a Git repository; see [`git_checkout()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.git-checkout", key = path)]
#[resource(keep = "a checkout may contain local changes and data; remove it with `directory(…).absent().recursive()`")]
pub struct GitCheckout {
    path: AbsPath,
    url: String,
    revision: Revision,
    options: Options,
    tool: ToolEnvironment,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Revision {
    DefaultBranch,
    Branch(String),
    Tag(String),
    Commit(String),
    Reference(String),
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
struct Options {
    depth: Option<u32>,
    submodules: bool,
    discards: bool,
    clone_only: bool,
    ssh_key: Option<Content>,
    known_hosts: Option<AbsPath>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    accepts_new_host_key: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    verifies_signature: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    bare: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    git_directory: Option<AbsPath>,
}

/// The commit to check out, and the branch that points to it.
struct Target {
    commit: String,
    branch: Option<String>,
}

/// Builder for a [`GitCheckout`]; see [`git_checkout()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct GitCheckoutBuilder {
    path: String,
    url: String,
    revisions: Vec<Revision>,
    options: Options,
    tool: ToolOptions,
}

/// Ensures that a directory is a checkout of a branch, tag or commit of a Git repository.
///
/// By default, the checkout follows the default branch. Each plan and run asks the remote repository which commit the
/// branch or tag points to. No network access is needed if the checkout is already at its declared
/// [`commit`](GitCheckoutBuilder::commit).
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let code = git_checkout("/srv/shop", "https://git.example.org/shop.git").tag("v2.1").depth(1).user("shop");
/// let code = cx.add(code.token("deploy", Secret::from_env("GIT_TOKEN")));
/// cx.add(service("shop").running().restart_on(code));
/// # Ok(())
/// # }
/// ```
///
/// Local changes are kept. An update fails if tracked files are modified, if it would overwrite untracked files, or if
/// it would abandon local commits. `--prune` keeps the directory, because it may contain data.
#[reference]
pub fn git_checkout(path: impl Into<String>, url: impl Into<String>) -> GitCheckoutBuilder {
    GitCheckoutBuilder {
        path: path.into(),
        url: url.into(),
        revisions: Vec::new(),
        options: Options::default(),
        tool: ToolOptions::default(),
    }
}

#[reference]
impl GitCheckoutBuilder {
    /// Follows a branch, even after a forced push.
    pub fn branch(mut self, name: impl Into<String>) -> Self {
        self.revisions.push(Revision::Branch(name.into()));
        self
    }

    /// Checks out a tag, and follows it if it moves.
    pub fn tag(mut self, name: impl Into<String>) -> Self {
        self.revisions.push(Revision::Tag(name.into()));
        self
    }

    /// Checks out a commit, given by its 40 hexadecimal digits.
    pub fn commit(mut self, id: impl Into<String>) -> Self {
        self.revisions.push(Revision::Commit(id.into()));
        self
    }

    /// Limits each fetch to this number of commits. Works with branches, tags and commits.
    pub const fn depth(mut self, commits: u32) -> Self {
        self.options.depth = Some(commits);
        self
    }

    /// Also checks out all submodules, recursively, at the commits that the repository records.
    #[doc(alias = "recursive")]
    pub const fn submodules(mut self) -> Self {
        self.options.submodules = true;
        self
    }

    /// Lets an update reset modified files and abandon local commits. An untracked file is kept, unless the new
    /// revision has a file at the same path.
    #[doc(alias = "force")]
    pub const fn discard_local_changes(mut self) -> Self {
        self.options.discards = true;
        self
    }

    /// Clones the repository if the checkout is missing, but never updates an existing checkout.
    pub const fn clone_only(mut self) -> Self {
        self.options.clone_only = true;
        self
    }

    /// Checks out any reference by its full name, such as `refs/pull/7/head`.
    #[doc(alias = "refspec")]
    pub fn reference(mut self, name: impl Into<String>) -> Self {
        self.revisions.push(Revision::Reference(name.into()));
        self
    }

    /// Trusts the SSH host key of a server on the first contact. A changed key is still rejected.
    pub const fn accept_new_host_key(mut self) -> Self {
        self.options.accepts_new_host_key = true;
        self
    }

    /// Checks out a new commit only if `git verify-commit` accepts its signature, with the keys that Git's user trusts.
    pub const fn verify_signature(mut self) -> Self {
        self.options.verifies_signature = true;
        self
    }

    /// Keeps a bare repository with all branches and tags. Branches that the server lacks stay.
    pub const fn bare(mut self) -> Self {
        self.options.bare = true;
        self
    }

    /// Stores the repository of a new checkout in this directory instead of in `.git`.
    pub fn separate_git_directory<D>(mut self, path: impl Text<D>) -> Self {
        self.options.git_directory = self.tool.deferred_error.catch(AbsPath::new(path.as_text()));
        self
    }

    /// Logs in over HTTP or HTTPS with a token or password. The token is sent only to the server in the URL, and is
    /// never stored in a file unencrypted.
    pub fn token<D>(self, login: impl Text<D>, token: Secret) -> Self {
        let login = login.as_text();
        self.variable("MESOS_IAC_LOGIN", login)
            .variable("MESOS_IAC_TOKEN", token)
    }

    /// Logs in over SSH with a private key that has no passphrase. The key is never written to a disk unencrypted.
    pub fn ssh_key(mut self, key: Secret) -> Self {
        // `ssh` rejects a key that does not end with a newline. Loading a secret strips that newline, so add it back.
        self.options.ssh_key = Some(Content::secret(key.source().clone()).and(Content::text("\n")));
        self
    }

    /// Sets the `known_hosts` file that contains the key of the SSH server. Defaults to the user's file and the
    /// system-wide file.
    pub fn known_hosts<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.options.known_hosts = self.tool.deferred_error.catch(AbsPath::new(path));
        self
    }
}

tool_methods!(GitCheckoutBuilder);

impl Declare for GitCheckoutBuilder {
    type Out = GitCheckout;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new(
            "core.git-checkout",
            AbsPath::new(&self.path)?.as_str(),
        )?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<GitCheckout> {
        let tool = self.tool.build(host)?;
        if self.revisions.len() > 1 {
            return Err(Error::message(format!(
                "invalid checkout {}: expected only one of `.branch(…)`, `.tag(…)` and `.commit(…)`",
                self.path
            )));
        }
        let checkout = GitCheckout {
            path: AbsPath::new(&self.path)?,
            url: self.url,
            revision: self.revisions.pop().unwrap_or(Revision::DefaultBranch),
            options: self.options,
            tool,
        };
        checkout.validate()?;
        Ok(checkout)
    }
}

fn is_valid_reference_name(name: &str) -> bool {
    let is_part = |part: &str| !part.is_empty() && !part.starts_with('.') && part.strip_suffix(".lock").is_none();
    name.split('/').all(is_part)
        && !name.starts_with('-')
        && !name.contains("..")
        && !name.contains(|c: char| c.is_control() || " ~^:?*[\\{".contains(c))
}

impl GitCheckout {
    /// Returns the scheme and server of an HTTP or HTTPS URL.
    fn http_server(&self) -> Option<String> {
        Url::parse_http(&self.url).map(|url| format!("{}://{}", url.scheme, url.server))
    }

    fn has_token(&self) -> bool {
        self.tool.variables.contains_key("MESOS_IAC_TOKEN")
    }

    fn git_command(&self, system: &dyn ReadSystem, arguments: &[&str]) -> Result<ToolCall> {
        let server = self.http_server().filter(|_| self.has_token());
        let helper = server.map(|server| format!("credential.{server}.helper={CREDENTIAL_HELPER}"));
        let mut words = match self.options.ssh_key {
            Some(_) => vec!["sh", "-c", GIT_WITH_KEY_SCRIPT, "{}"],
            None => vec!["git"],
        };
        if let Some(helper) = &helper {
            // The empty `credential.helper=` disables all other credential helpers, which could store the token.
            words.extend(["-c", "credential.helper=", "-c", helper]);
        }
        words.extend(arguments);
        let name = format!("git {}", arguments.first().unwrap_or(&""));
        let mut call = self.tool.prepare_call(system, &name, &words)?;
        let key = self.options.ssh_key.as_ref();
        call.data.file = key.map(|key| key.reveal(system)).transpose()?;
        // If the checkout's `.git` is damaged, Git searches the parent directories and may use an unrelated repository.
        // To prevent that, `parent` is passed below as `GIT_CEILING_DIRECTORIES`.
        let parent = system.resolve(&self.path)?.parent().unwrap_or_else(AbsPath::root);
        let mut invocation = call.invocation.directory(self.path.clone());
        if let Some(file) = &self.options.known_hosts {
            let ssh = r#"ssh -o BatchMode=yes -o "UserKnownHostsFile=\"$MESOS_IAC_KNOWN_HOSTS\"""#;
            invocation = invocation
                .variable("MESOS_IAC_KNOWN_HOSTS", file.as_str())
                .variable("GIT_SSH_COMMAND", ssh);
        } else if key.is_some() {
            invocation = invocation.variable("GIT_SSH_COMMAND", "ssh -o BatchMode=yes");
        }
        if self.options.accepts_new_host_key {
            let ssh = invocation
                .environment
                .entry("GIT_SSH_COMMAND".to_owned())
                .or_insert_with(|| "ssh -o BatchMode=yes".to_owned());
            ssh.push_str(" -o StrictHostKeyChecking=accept-new");
        }
        call.invocation = invocation
            .variable("GIT_CEILING_DIRECTORIES", parent.as_str())
            .variable("GIT_OPTIONAL_LOCKS", "0")
            .variable("GIT_TERMINAL_PROMPT", "0");
        Ok(call)
    }

    fn read_git_output(&self, system: &dyn ReadSystem, arguments: &[&str]) -> Result<String> {
        self.git_command(system, arguments)?
            .query(system)
            .map_err(add_owner_hint)
    }

    fn run_git(&self, system: &dyn System, arguments: &[&str]) -> Result<()> {
        self.git_command(system, arguments)?.run(system)
    }

    /// Runs a read-only Git command and returns its output. Returns `None` on exit status 1, which means that the
    /// requested value does not exist.
    fn read_optional_git_output(&self, system: &dyn ReadSystem, arguments: &[&str]) -> Result<Option<String>> {
        let call = self.git_command(system, arguments)?;
        let output = call.probe(system)?;
        match output.ended {
            Ended::Exit(1) => Ok(None),
            _ => call.stdout_or_error(&output, system).map(Some).map_err(add_owner_hint),
        }
    }

    fn is_repository(&self, system: &dyn ReadSystem) -> Result<bool> {
        Ok(system.entry(&self.path.join(".git")?)?.is_some())
    }

    /// Fails if a new checkout would take over the content of its separate directory, such as another repository.
    fn require_empty_git_directory(&self, system: &dyn ReadSystem) -> Result<()> {
        if let Some(directory) = &self.options.git_directory
            && !self.is_repository(system)?
            && system
                .list(&system.resolve(directory)?)?
                .is_some_and(|names| !names.is_empty())
        {
            return Err(Error::message(format!(
                "cannot clone into {}: its Git directory {directory} has other content; move that away",
                self.path
            )));
        }
        Ok(())
    }

    /// Returns the commit that is checked out, or `None` if the directory is not a repository or has no commit yet.
    fn head(&self, system: &dyn ReadSystem) -> Result<Option<Head>> {
        if !self.is_repository(system)? {
            return Ok(None);
        }
        if let Some(head) = read_head(system, &self.path) {
            return Ok(Some(head));
        }
        let Some(commit) = self.read_optional_git_output(system, &["rev-parse", "--quiet", "--verify", "HEAD"])? else {
            return Ok(None);
        };
        let reference = self.read_optional_git_output(system, &["symbolic-ref", "--quiet", "HEAD"])?;
        Ok(Some(Head { commit, reference }))
    }

    fn origin_url(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        match read_origin(system, &self.path) {
            Some(url) => Ok(Some(url)),
            None => self.read_optional_git_output(system, &["config", "--local", "--get", "remote.origin.url"]),
        }
    }

    fn describe_revision(&self) -> String {
        match &self.revision {
            Revision::DefaultBranch => "default branch".to_owned(),
            Revision::Branch(name) => format!("branch {name}"),
            Revision::Tag(name) => format!("tag {name}"),
            Revision::Commit(name) | Revision::Reference(name) => name.clone(),
        }
    }

    /// Returns the commit to check out. If the declared revision is not a commit ID, asks the remote repository.
    fn resolve_target(&self, system: &dyn ReadSystem) -> Result<Target> {
        let (reference, branch) = match &self.revision {
            Revision::Commit(id) => {
                return Ok(Target {
                    commit: id.to_ascii_lowercase(),
                    branch: None,
                });
            }
            Revision::DefaultBranch => ("HEAD".to_owned(), None),
            Revision::Reference(name) => (name.clone(), None),
            Revision::Branch(name) => (format!("refs/heads/{name}"), Some(name.as_str())),
            Revision::Tag(name) => (format!("refs/tags/{name}"), None),
        };
        // `ls-remote` lists the commit of an annotated tag as `TAG^{}`. A literal `{}` in the arguments would be
        // replaced with the path of the SSH key, so ask for the equivalent glob pattern `TAG^[{]}`.
        let peeled = format!("{reference}^[{{]}}");
        let mut words = vec!["ls-remote"];
        // Git knows `--symref` since 2.8.
        words.extend((self.revision == Revision::DefaultBranch).then_some("--symref"));
        words.extend([&self.url, &reference, &peeled].map(String::as_str));
        let listed = self.read_git_output(system, &words)?;
        let values = |name: &str| -> Vec<&str> {
            let lines = listed.lines().filter_map(|line| line.split_once('\t'));
            lines.filter(|line| line.1 == name).map(|line| line.0).collect()
        };
        // An annotated tag has two lines: `TAG` with the ID of the tag object, and `TAG^{}` with the ID of the commit.
        // Prefer the second line.
        let commit = values(&format!("{reference}^{{}}"))
            .pop()
            .or_else(|| values(&reference).pop());
        let commit =
            commit.ok_or_else(|| Error::message(format!("{} has no {}", self.url, self.describe_revision())))?;
        let default = values("HEAD")
            .into_iter()
            .find_map(|value| value.strip_prefix("ref: refs/heads/"));
        Ok(Target {
            commit: commit.to_owned(),
            branch: branch.or(default).map(str::to_owned),
        })
    }

    /// Returns the modified tracked files, one per line.
    fn modified_files(&self, system: &dyn ReadSystem) -> Result<String> {
        let status = [
            "status",
            "--porcelain",
            "--untracked-files=no",
            "--ignore-submodules=all",
        ];
        let mut files = self.read_git_output(system, &status)?;
        if self.options.submodules {
            let each = [&["submodule", "--quiet", "foreach", "--recursive", "git"], &status[..]].concat();
            files = format!("{files}\n{}", self.read_git_output(system, &each)?);
        }
        Ok(files.trim_matches('\n').to_owned())
    }

    /// Returns the status lines of the submodules that are missing, or are not at the commit that the repository
    /// records.
    fn outdated_submodules(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        if !self.options.submodules {
            return Ok(Vec::new());
        }
        let status = self.read_git_output(system, &["submodule", "status", "--recursive"])?;
        Ok(status
            .lines()
            .filter(|line| !line.starts_with(' '))
            .map(str::to_owned)
            .collect())
    }

    /// Fails if an update would lose modified files or local commits.
    fn reject_local_changes(&self, system: &dyn ReadSystem, target: &Target) -> Result<()> {
        let reject = |problem: String| {
            Err(Error::message(format!(
                "cannot update {}: {problem}; save and undo the changes, or add `.discard_local_changes()`",
                self.path
            )))
        };
        if let Some(line) = self.modified_files(system)?.lines().next() {
            return reject(format!("{} has local changes", line.get(3..).unwrap_or(line)));
        }
        let branch = format!("refs/heads/{}", target.branch.as_deref().unwrap_or("HEAD"));
        let tips = ["rev-list", "--max-count=1", "--ignore-missing", "HEAD", &branch];
        let mut local = self.read_git_output(
            system,
            &[&tips[..], &EXCLUDE_REMOTE_COMMITS, &[&target.commit]].concat(),
        )?;
        if self.options.submodules && local.is_empty() {
            // Look for local commits in each submodule too. `git submodule foreach` sets `$sha1` to the commit that the
            // parent repository expects. That commit does not count as local.
            let script = "git rev-list --max-count=1 --ignore-missing HEAD --not --remotes --tags --branches \
                          '--glob=refs/mesos-iac/*' $sha1";
            local = self.read_git_output(system, &["submodule", "--quiet", "foreach", "--recursive", script])?;
        }
        match local.lines().next() {
            Some(commit) => reject(format!("the commit {commit} exists only on this host")),
            None => Ok(()),
        }
    }

    fn fetch(&self, system: &dyn System, target: &Target) -> Result<()> {
        let depth = self.options.depth.map(|depth| format!("--depth={depth}"));
        let fetch = |option: Option<&str>, references: &[&str]| {
            let mut words = vec!["fetch", "--quiet", "--no-recurse-submodules"];
            words.extend(option);
            self.run_git(system, &[&words[..], &["origin"], references].concat())
        };
        let (source, copy) = match (&self.revision, &target.branch) {
            (_, Some(name)) => (format!("refs/heads/{name}"), format!("refs/remotes/origin/{name}")),
            (Revision::Tag(name), _) => (format!("refs/tags/{name}"), format!("refs/tags/{name}")),
            (Revision::Reference(name), _) => (name.clone(), "refs/mesos-iac/reference".to_owned()),
            _ => {
                // The return to an earlier commit must not need the server.
                let find_objects = ["rev-list", "--quiet", "--objects", &target.commit, "--not", "--all"];
                if self.run_git(system, &find_objects).is_ok() {
                    return self.run_git(system, &["update-ref", FETCHED_REFERENCE, &target.commit]);
                }
                if fetch(depth.as_deref(), &[&format!("+{}:{FETCHED_REFERENCE}", target.commit)]).is_ok() {
                    return Ok(());
                }
                // Fetching the commit by its ID failed, perhaps because the server is too old for that. Fetch the whole
                // history of all branches and tags instead, and look for the commit there.
                let is_shallow = self.read_git_output(system, &["rev-parse", "--is-shallow-repository"])? == "true";
                let all = ["+refs/heads/*:refs/remotes/origin/*", "refs/tags/*:refs/tags/*"];
                fetch(is_shallow.then_some("--unshallow"), &all)?;
                let commit = format!("{}^{{commit}}", target.commit);
                if self
                    .read_optional_git_output(system, &["rev-parse", "--quiet", "--verify", &commit])?
                    .is_none()
                {
                    return Err(Error::message(format!("{} has no commit {}", self.url, target.commit)));
                }
                return self.run_git(system, &["update-ref", FETCHED_REFERENCE, &target.commit]);
            }
        };
        self.remove_conflicting_references(system, &copy)?;
        let references = [format!("+{source}:{copy}"), format!("+{source}:{FETCHED_REFERENCE}")];
        fetch(depth.as_deref(), &references.each_ref().map(String::as_str))
    }

    /// Returns this checkout with the right to overwrite the work tree, if a run has left that tree half written.
    fn to_repair(&self, system: &dyn ReadSystem) -> Result<Option<Self>> {
        let query = ["rev-parse", "--quiet", "--verify", UNFINISHED_REFERENCE];
        if system.is_simulated()
            || !self.is_repository(system)?
            || self.read_optional_git_output(system, &query)?.is_none()
        {
            return Ok(None);
        }
        let mut repair = self.clone();
        repair.options.discards = true;
        Ok(Some(repair))
    }

    fn remove_locks(&self, system: &dyn System, directory: &AbsPath) -> Result<()> {
        let locks = ["find", directory.as_str(), "-type", "f", "-name", "*.lock", "-delete"];
        self.tool.prepare_call(system, "find", &locks)?.run(system)
    }

    /// Removes the locks of a killed Git, and the files of a half-written commit.
    fn clean_up(&self, system: &dyn System) -> Result<Option<Self>> {
        if !self.is_repository(system)? {
            return Ok(None);
        }
        let directory = self
            .options
            .git_directory
            .clone()
            .map_or_else(|| self.path.join(".git"), Ok)?;
        self.remove_locks(system, &directory)?;

        let repair = self.to_repair(system)?;
        if repair.is_some() {
            // A forced checkout deletes only the files that the index lists.
            self.run_git(system, &["read-tree", UNFINISHED_REFERENCE])?;
            if self.head(system)?.is_some() {
                self.run_git(system, &["read-tree", "--reset", "-u", "HEAD"])?;
            }
        }
        Ok(repair)
    }

    fn change_work_tree(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.is_repository(system)? {
            self.tool.create_directory(system, &self.path)?;
            if let Some(directory) = &self.options.git_directory {
                self.tool.create_directory(system, directory)?;
            }
            let separate = self
                .options
                .git_directory
                .iter()
                .flat_map(|directory| ["--separate-git-dir", directory.as_str()]);
            self.run_git(
                system,
                &["init", "--quiet"].into_iter().chain(separate).collect::<Vec<_>>(),
            )?;
        }
        if diff.has("origin") {
            let branches = "+refs/heads/*:refs/remotes/origin/*";
            self.run_git(system, &["config", "--replace-all", "remote.origin.url", &self.url])?;
            self.run_git(system, &["config", "--replace-all", "remote.origin.fetch", branches])?;
        }
        let updates = ["commit", "branch", "detached", "local changes"]
            .iter()
            .any(|property| diff.has(property))
            || diff.has(Diff::UNFINISHED) && !self.options.clone_only;
        if updates {
            self.update(system)?;
        }
        if self.options.submodules && (updates || diff.has("submodules")) {
            self.update_submodules(system)?;
        }
        Ok(())
    }

    fn update(&self, system: &dyn System) -> Result<()> {
        let target = self.resolve_target(system)?;
        self.fetch(system, &target)?;
        if self.options.verifies_signature {
            self.run_git(system, &["verify-commit", &format!("{FETCHED_REFERENCE}^0")])
                .map_err(|error| {
                    Error::message(format!(
                        "cannot check out {}: expected a trusted signature; {error}",
                        target.commit
                    ))
                })?;
        }
        let overwriting = if self.options.discards {
            "--force"
        } else {
            "--no-overwrite-ignore"
        };
        let mut checkout = vec!["checkout", "--quiet", overwriting];
        let start = format!("refs/remotes/origin/{}", target.branch.as_deref().unwrap_or_default());
        match &target.branch {
            Some(name) => {
                self.remove_conflicting_references(system, &format!("refs/heads/{name}"))?;
                checkout.extend(["-B", name, &start, "--"]);
            }
            None => checkout.extend(["--detach", FETCHED_REFERENCE, "--"]),
        }

        self.run_git(
            system,
            &["update-ref", UNFINISHED_REFERENCE, &format!("{FETCHED_REFERENCE}^0")],
        )?;
        system.sync_commands()?;
        if let Err(error) = self.run_git(system, &checkout) {
            // Git has refused to destroy a file, and touched nothing. The next run must refuse too.
            if error.to_string().contains("Aborting") {
                self.run_git(system, &["update-ref", "-d", UNFINISHED_REFERENCE])?;
            }
            return Err(error);
        }
        self.run_git(system, &["update-ref", APPLIED_REFERENCE, "HEAD"])?;
        self.run_git(system, &["update-ref", "-d", UNFINISHED_REFERENCE])
    }

    fn update_submodules(&self, system: &dyn System) -> Result<()> {
        self.run_git(system, &["submodule", "--quiet", "sync", "--recursive"])?;
        let depth = self.options.depth.map(|depth| format!("--depth={depth}"));
        let mut words = vec!["submodule", "--quiet", "update", "--init", "--recursive", "--checkout"];
        words.extend(depth.as_deref());
        words.extend(self.options.discards.then_some("--force"));
        self.run_git(system, &words)?;
        let record = format!("git update-ref {APPLIED_REFERENCE} HEAD");
        self.run_git(system, &["submodule", "--quiet", "foreach", "--recursive", &record])
    }
}

impl GitCheckout {
    /// Removes the references that keep Git from creating `reference`, such as `release` for `release/2`. Their commits
    /// stay reachable below `refs/mesos-iac/replaced`.
    fn remove_conflicting_references(&self, system: &dyn System, reference: &str) -> Result<()> {
        let is_below = |one: &str, other: &str| one.strip_prefix(other).is_some_and(|rest| rest.starts_with('/'));
        let listed = self.read_git_output(system, &["for-each-ref", "--format=%(objectname) %(refname)"])?;
        for (commit, name) in listed.lines().filter_map(|line| line.split_once(' ')) {
            if is_below(name, reference) || is_below(reference, name) {
                self.run_git(
                    system,
                    &["update-ref", &format!("refs/mesos-iac/replaced/{commit}"), commit],
                )?;
                if self
                    .head(system)?
                    .is_some_and(|head| head.reference.as_deref() == Some(name))
                {
                    self.run_git(system, &["update-ref", "--no-deref", "HEAD", commit])?;
                }
                self.run_git(system, &["update-ref", "--no-deref", "-d", name])?;
            }
        }
        Ok(())
    }
}

impl Revert for GitCheckout {
    fn previous(&self, system: &dyn ReadSystem, diff: &Diff) -> Result<Option<Box<dyn Resource>>> {
        let Some(head) = self.head(system)?.filter(|_| diff.has("commit")) else {
            return Ok(None);
        };
        let mut previous = self.clone();
        previous.revision = Revision::Commit(head.commit);
        previous.options.verifies_signature = false;
        // A revert may lack the secrets.
        previous.options.ssh_key = None;
        previous.tool.variables.remove("MESOS_IAC_TOKEN");
        Ok(Some(Box::new(previous)))
    }
}

fn add_owner_hint(error: Error) -> Error {
    match error.to_string() {
        text if text.contains("safe.directory") => Error::message(format!(
            "{text}\nto run Git as the owner of the checkout, add `.user(…)`"
        )),
        _ => error,
    }
}

impl Converge for GitCheckout {
    fn validate(&self) -> Result<()> {
        check_url_or_path("repository", &self.url, "`.token(…)`")?;
        let is_absolute = self.url.starts_with('/') || self.url.contains(':');
        require_valid(is_absolute, "repository", &self.url, "a URL or an absolute path")?;
        let can_log_in = !self.has_token() || self.http_server().is_some();
        require_valid(
            can_log_in,
            "repository",
            &self.url,
            "an HTTP or HTTPS URL for `.token(…)`",
        )?;
        require_valid(self.options.depth != Some(0), "depth", "0", "at least 1")?;
        let Options {
            submodules,
            verifies_signature,
            git_directory,
            depth,
            ..
        } = &self.options;
        if let Some(directory) = git_directory {
            let is_apart = !directory.is_within(&self.path) && !self.path.is_within(directory);
            require_valid(
                is_apart,
                "Git directory",
                directory.as_str(),
                "a path beside the checkout",
            )?;
        }
        let needs_work_tree = *submodules
            || *verifies_signature
            || git_directory.is_some()
            || depth.is_some()
            || self.revision != Revision::DefaultBranch;
        let expected = "no revision, depth, submodules, signature check or separate directory";
        require_valid(
            !(self.options.bare && needs_work_tree),
            "bare repository",
            self.path.as_str(),
            expected,
        )?;
        match &self.revision {
            Revision::DefaultBranch => Ok(()),
            Revision::Reference(name) => require_valid(
                name.starts_with("refs/") && is_valid_reference_name(name),
                "reference",
                name,
                "a name such as `refs/pull/7/head`",
            ),
            Revision::Branch(name) => {
                require_valid(is_valid_reference_name(name), "branch", name, "a name such as `main`")
            }
            Revision::Tag(name) => require_valid(is_valid_reference_name(name), "tag", name, "a name such as `v1.0`"),
            Revision::Commit(id) => require_valid(is_commit_id(id), "commit", id, "40 hexadecimal digits"),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if system.is_simulated() {
            return Err(unknowable_error(format!("the commits of {}", self.url)));
        }
        if self.options.bare {
            return self.check_bare(system);
        }
        let mut diff = Diff::new();
        let Some(head) = self.head(system)? else {
            let entries = system.list(&system.resolve(&self.path)?)?.unwrap_or_default();
            if !entries.is_empty() && !self.is_repository(system)? {
                return Err(Error::message(format!(
                    "cannot clone into {}: the directory has other content; expected an empty directory or a checkout",
                    self.path
                )));
            }
            self.require_empty_git_directory(system)?;
            diff.push("commit", Shown::Absent, self.describe_revision());
            diff.push("origin", Shown::Absent, self.url.as_str());
            return Ok(diff.into());
        };
        let outdated = self.outdated_submodules(system)?;
        if self.options.clone_only {
            // With `clone_only`, an existing checkout is not updated. However, an interrupted clone may have left
            // submodules missing (status `-`), and that clone must still be finished.
            if !outdated.is_empty() && outdated.iter().all(|line| line.starts_with('-')) {
                diff.push("submodules", "missing", "up to date");
            }
            return Ok(diff.into());
        }
        let target = self.resolve_target(system)?;
        diff.compare("commit", Some(head.commit), Some(target.commit.clone()));
        if target.branch.is_some() {
            let branch = head
                .reference
                .as_deref()
                .and_then(|name| name.strip_prefix("refs/heads/"));
            diff.compare("branch", branch, target.branch.as_deref());
        } else if diff.is_empty() && head.reference.is_some() {
            diff.push("detached", false, true);
        }
        if !outdated.is_empty() {
            diff.push("submodules", "outdated", "up to date");
        }
        if self.options.discards {
            let modified = self.modified_files(system)?;
            if !modified.is_empty() {
                diff.push("local changes", modified, Shown::Absent);
            }
        } else if !diff.is_empty() {
            self.reject_local_changes(system, &target)?;
        }
        match self.origin_url(system)? {
            // Hide the current URL if it contains `@`, because a URL that was set by hand may contain a token.
            Some(url) if url != self.url && url.contains('@') => diff.push("origin", Shown::Secret, self.url.as_str()),
            url => diff.compare("origin", url.as_deref(), Some(self.url.as_str())),
        }
        Ok(diff.into())
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let repair = match run.is_unfinished() {
            true => self.to_repair(system)?,
            false => None,
        };
        repair.as_ref().unwrap_or(self).check(system)
    }

    fn repeats_unfinished(&self) -> bool {
        true
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if self.options.bare {
            if diff.has(Diff::UNFINISHED) && system.entry(&self.path.join("objects")?)?.is_some() {
                self.remove_locks(system, &self.path)?;
            }
            return self.apply_bare(system, diff);
        }
        let repair = match diff.has(Diff::UNFINISHED) {
            true => self.clean_up(system)?,
            false => None,
        };
        repair.as_ref().unwrap_or(self).change_work_tree(system, diff)
    }

    fn is_noticed(&self, diff: &Diff) -> bool {
        ["commit", "submodules", "local changes"]
            .iter()
            .any(|property| diff.has(property))
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("commit").then_some(&self.path)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["git"]
    }

    fn lasts(&self) -> bool {
        true
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let source = AbsPath::new(self.url.strip_prefix("file://").unwrap_or(&self.url));
        self.tool
            .effects(&["git", "git-core", "ca-certificates"])
            .write(Effect::Path(self.path.clone()))
            .provide(Effect::Path(self.path.clone()))
            .read_if(source.ok().map(Effect::Path))
            .read_if(self.options.known_hosts.clone().map(Effect::Path))
            .read_if(
                self.options
                    .git_directory
                    .as_ref()
                    .and_then(AbsPath::parent)
                    .map(Effect::Path),
            )
    }
}
