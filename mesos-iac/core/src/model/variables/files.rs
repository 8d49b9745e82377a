//! The lookups `file`, `template` and `first_found`. They read only files of the crate and of its roles.

use super::definitions::HostDefinitions;
use super::evaluation::{
    Validity, collecting_reads, has_read_untrusted, lock, record, restrict_to, start_template_lookup,
};
use super::scope::{VariableScope, with_origin};
use crate::model::template::{custom_filters_of, describe_failure, embedded_program, secret_node};
use crate::words::SecretSource;
use mesos_iac_jinja::{FileLookup, MAX_TEXT_BYTES, Node, Program};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const VAULT_HEADER: &str = "$ANSIBLE_VAULT;";

/// The directories in which a lookup searches, and outside of which it reads nothing.
struct Places {
    /// The role, followed by the root of the crate.
    searched: Vec<PathBuf>,
    allowed: Vec<PathBuf>,
}

impl Places {
    fn new(definitions: &HostDefinitions, scope: &VariableScope) -> Self {
        let root = [definitions.class.set.root.clone()];
        let roles = definitions.class.roles.iter().map(|role| role.directory.clone());
        let own = definitions.role(&scope.0.viewpoint).map(|role| role.directory.clone());
        let all: Vec<PathBuf> = root.iter().cloned().chain(roles.rev()).collect();
        Self {
            searched: own.map_or_else(|| all.clone(), |own| [own].into_iter().chain(root).collect()),
            allowed: all,
        }
    }

    /// Finds a file in a folder such as `templates` of each directory, or in the directory itself.
    fn find(&self, folders: &[&str], name: &str) -> Result<Option<PathBuf>, String> {
        let outside = || {
            format!("cannot look up `{name}`: expected a file of the crate or of a role; read it in Rust, and pass it")
        };
        if name.starts_with('~') {
            return Err(outside());
        }
        let candidates = self.searched.iter().flat_map(|directory| {
            let below = folders.iter().map(move |folder| directory.join(folder).join(name));
            below.chain([directory.join(name)])
        });
        let Some(path) = candidates
            .filter(|path| path.is_file())
            .find_map(|path| path.canonicalize().ok())
        else {
            return Ok(None);
        };
        if !self.allowed.iter().any(|directory| path.starts_with(directory)) {
            return Err(outside());
        }
        let is_content = |directory: &PathBuf| {
            ["files", "templates"]
                .iter()
                .any(|folder| path.starts_with(directory.join(folder)))
        };
        if has_read_untrusted() && !self.allowed.iter().any(is_content) {
            return Err(format!(
                "cannot look up `{name}` with data that may come from a host or an inventory command: \
                 expected a file in `files` or `templates`"
            ));
        }
        Ok(Some(path))
    }
}

pub(super) fn read(path: &Path) -> Result<String, String> {
    let mut text = String::new();
    let file = std::fs::File::open(path).map(|file| file.take(MAX_TEXT_BYTES as u64 + 1));
    match file.and_then(|mut file| file.read_to_string(&mut text)) {
        Ok(length) if length <= MAX_TEXT_BYTES => Ok(text),
        Ok(_) => Err(format!(
            "cannot read {}: expected at most {} MiB",
            path.display(),
            MAX_TEXT_BYTES >> 20
        )),
        Err(error) => Err(format!("cannot read {}: {error}", path.display())),
    }
}

impl VariableScope {
    pub(super) fn look_up_file(&self, lookup: FileLookup<'_>) -> Option<Node> {
        let definitions = self.definitions();
        let on_disk = definitions.map_or(Ok(None), |definitions| self.look_up_on_disk(&definitions, &lookup));
        on_disk
            .unwrap_or_else(|message| Some(Node::failed(message)))
            .or_else(|| {
                // Another template has embedded other files.
                restrict_to(Validity::Scope);
                self.look_up_embedded(lookup)
            })
    }

    fn look_up_on_disk(&self, definitions: &HostDefinitions, lookup: &FileLookup<'_>) -> Result<Option<Node>, String> {
        let places = Places::new(definitions, self);
        let (folders, name): (&[&str], _) = match lookup {
            FileLookup::Path(name) => (&["files", "templates"], name),
            FileLookup::Text(name) => (&["files"], name),
            FileLookup::Template(name, _) => (&["templates"], name),
        };
        let Some(path) = places.find(folders, name)? else {
            return Ok(None);
        };
        let shown = path
            .strip_prefix(&definitions.class.set.root)
            .unwrap_or(&path)
            .display()
            .to_string();
        Ok(Some(match lookup {
            FileLookup::Path(_) => Node::Scalar(path.display().to_string().into()),
            FileLookup::Text(_) => match read(&path)? {
                text if text.starts_with(VAULT_HEADER) => secret_node(SecretSource::AnsibleVault(shown)),
                text => Node::Scalar(text.into()),
            },
            FileLookup::Template(_, values) => {
                self.evaluate_file(&shown, &*self.load(&path, &shown, places)?, values.clone(), false)
            }
        }))
    }

    fn load(&self, path: &Path, shown: &str, mut places: Places) -> Result<Arc<Program>, String> {
        let programs = self.0.memos.as_ref().map(|memos| &memos.results.programs);
        let key = (path.to_owned(), places.searched[0].clone());
        if let Some(program) = programs.and_then(|programs| lock(programs).get(&key).cloned()) {
            return Ok(program);
        }
        let text = read(path)?;
        if text.starts_with(VAULT_HEADER) {
            return Err(format!(
                "cannot render the encrypted template {shown}: decrypt it, and keep its secrets in variables"
            ));
        }
        places.searched.splice(..0, path.parent().map(Path::to_owned));
        let mut find = |name: &str| read(&places.find(&["templates"], name).ok()??).ok();
        let program = Program::load(shown, &text, &mut find).map_err(|(name, error)| format!("{name}, {error}"))?;
        let program = Arc::new(program);
        programs.map(|programs| lock(programs).insert(key, Arc::clone(&program)));
        Ok(program)
    }

    fn look_up_embedded(&self, lookup: FileLookup<'_>) -> Option<Node> {
        let source = self.0.source.as_ref()?;
        match lookup {
            FileLookup::Path(name) => {
                let exists = source.embedded_file(name).is_some() || source.templates().any(|(known, _)| known == name);
                exists.then(|| Node::Scalar(name.into()))
            }
            FileLookup::Text(name) => source
                .embedded_file(name)
                .map(|text| match text.starts_with(VAULT_HEADER) {
                    true => Node::failed(format!(
                        "cannot read the encrypted file `{name}`: pass `Secret::from_ansible_vault(PATH)`"
                    )),
                    false => Node::Scalar(text.into()),
                }),
            FileLookup::Template(name, values) => Some(match embedded_program(source, name)? {
                Ok(program) => self.evaluate_file(name, &program, values, true),
                Err(error) => Node::failed(error.to_string()),
            }),
        }
    }

    fn evaluate_file(&self, name: &str, program: &Program, values: Vec<(String, Node)>, is_embedded: bool) -> Node {
        if let Err(stop) = start_template_lookup() {
            return Node::Failed(stop);
        }
        let values: Vec<_> = values
            .into_iter()
            .map(|(name, value)| (name, value.resolve(self)))
            .collect();
        let scope = if values.is_empty() {
            self.clone()
        } else {
            self.with(values)
        };
        let mut context = scope.context();
        if let Some(source) = self.0.source.as_ref().filter(|_| is_embedded) {
            context.filters = custom_filters_of(source);
        }
        let (node, reads) = collecting_reads(|| match mesos_iac_jinja::evaluate(program, context) {
            Ok(node) => with_origin(node.resolve(&scope), name),
            Err(error) => {
                let line = error.line().map(|line| format!(":{line}")).unwrap_or_default();
                with_origin(
                    describe_failure(&error),
                    &format!("{}{line}", error.name().unwrap_or(name)),
                )
            }
        });
        record(reads);
        node
    }
}
