use crate::compile::{Compiled, CompiledHost};
use crate::kinds::File;
use crate::model::{
    Catalog, Cluster, Content, Declaration, Deployment, Endpoint, EndpointInstance, Finding, HostView, Kind,
    Provenance, short_role_name,
};
use crate::words::{HostName, ResourceId};
use std::any::Any;
use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

/// The context that a rule receives: the compiled cluster with all its hosts.
pub struct LintCx<'c> {
    cluster: &'c Cluster,
    compiled: &'c Compiled,
    hosts: Arc<Vec<LintHost<'c>>>,
    by_name: Arc<HashMap<&'c HostName, usize>>,
    findings: RefCell<Vec<Finding>>,
    reported: RefCell<HashSet<FindingKey>>,
}

/// Identifies duplicate findings by lint, host, resource and message.
type FindingKey = (&'static str, Option<HostName>, Option<ResourceId>, String);

/// A host of the cluster with its catalog and rendered files.
pub struct LintHost<'c> {
    view: HostView<'c>,
    compiled: &'c CompiledHost,
    endpoints: Vec<&'c EndpointInstance>,
    files: Vec<RenderedFile<'c>>,
    by_path: HashMap<&'c str, usize>,
    /// The large files that an earlier host has too. The hosts share one copy of the text.
    repeated: HashMap<&'c str, Arc<RenderedFile<'c>>>,
    program_names: OnceLock<Vec<String>>,
}

/// The size from which a file that many hosts share is listed on only some of them.
const LARGE_FILE_BYTES: u64 = 128 * 1024;

/// The total size of the copies of large files from which lints list no further copies.
const MAX_REPEATED_BYTES: u64 = 32 * 1024 * 1024;

/// The large files of the hosts so far.
#[derive(Default)]
struct LargeFiles<'c> {
    /// The distinct files for each path and shared content.
    variants: HashMap<(&'c str, *const String), Vec<Arc<RenderedFile<'c>>>>,
    repeated_bytes: u64,
}

/// A file resource together with the text that a run will write to the file.
#[derive(Debug)]
pub struct RenderedFile<'c> {
    /// ID of the resource.
    pub id: &'c ResourceId,
    /// Path of the file on the host.
    pub path: &'c str,
    /// Content of the file. Each secret is shown as its source, such as `env:TOKEN`, instead of its value.
    pub text: String,
    /// The resource itself.
    pub file: &'c File,
}

impl<'c> LintCx<'c> {
    pub(super) fn new(cluster: &'c Cluster, compiled: &'c Compiled) -> Self {
        let declared = cluster.hosts_and_pools().iter().enumerate();
        let indices: HashMap<&HostName, usize> = declared.map(|(index, host)| (host.name(), index)).collect();
        let mut endpoints: HashMap<usize, Vec<&EndpointInstance>> = HashMap::new();
        for instance in &compiled.endpoints {
            endpoints.entry(instance.host).or_default().push(instance);
        }
        let mut large_files = LargeFiles::default();
        let hosts = compiled.hosts_and_pools().filter_map(|host| {
            let index = *indices.get(host.name())?;
            let exposed = endpoints.remove(&index).unwrap_or_default();
            Some(LintHost::new(
                HostView::new(cluster, index),
                host,
                exposed,
                &mut large_files,
            ))
        });
        let hosts: Vec<LintHost<'c>> = hosts.collect();
        Self {
            cluster,
            compiled,
            by_name: Arc::new(hosts.iter().map(LintHost::name).zip(0..).collect()),
            hosts: Arc::new(hosts),
            findings: RefCell::default(),
            reported: RefCell::default(),
        }
    }

    /// Returns a context with the same hosts and without findings.
    pub(super) fn fork(&self) -> Self {
        Self {
            hosts: Arc::clone(&self.hosts),
            by_name: Arc::clone(&self.by_name),
            findings: RefCell::default(),
            reported: RefCell::default(),
            ..*self
        }
    }

    /// Returns the cluster.
    #[must_use]
    pub const fn cluster(&self) -> &'c Cluster {
        self.cluster
    }

    /// Returns the workloads of each scheduler, in the form in which they are sent to the scheduler.
    #[must_use]
    pub const fn deployments(&self) -> &'c [Deployment] {
        self.compiled.deployments.as_slice()
    }

    pub(super) const fn compiled(&self) -> &'c Compiled {
        self.compiled
    }

    /// Returns the hosts in declaration order, followed by the pools; see [`HostView::pool_name`].
    #[must_use]
    pub fn hosts(&self) -> &[LintHost<'c>] {
        &self.hosts
    }

    /// Reports a finding. Duplicates are ignored. If the finding names a host and a resource, the source location of
    /// that resource is added.
    pub fn report(&self, finding: Finding) {
        let problem = &finding.problem;
        let (host, resource) = (problem.host.clone(), problem.resource.clone());
        let key = (finding.lint.name, host, resource, problem.message.clone());
        if self.reported.borrow_mut().insert(key) {
            let finding = self.with_location(finding);
            self.findings.borrow_mut().push(finding);
        }
    }

    fn with_location(&self, mut finding: Finding) -> Finding {
        let problem = &finding.problem;
        let host = problem.host.as_ref().and_then(|name| self.host(name));
        let declaration = host
            .zip(problem.resource.as_ref())
            .and_then(|(host, id)| host.declaration(id));
        let Some((host, declaration)) = host.zip(declaration) else {
            return finding;
        };

        // Users cannot edit a role of the library, so also name the line that adds the role.
        let roles = &host.compiled.provenance.roles;
        let of_library = || roles.iter().filter(|origin| origin.role.starts_with("mesos_iac."));
        let declaring = of_library().find(|origin| short_role_name(&origin.role) == declaration.role);
        let includers = std::iter::successors(declaring, |included| {
            of_library().find(|origin| Some(&origin.role) == included.included_by.as_ref())
        });
        let assignment = includers.take(roles.len()).last();

        for (label, at) in [("declared", &declaration.at)]
            .into_iter()
            .chain(assignment.map(|role| ("role assigned", &role.at)))
        {
            if !finding.problem.places.iter().any(|place| place.at == *at) {
                finding = finding.at(label, at.clone());
            }
        }
        finding
    }

    /// Returns the host with this name.
    #[must_use]
    pub fn host(&self, name: &HostName) -> Option<&LintHost<'c>> {
        self.by_name.get(name).map(|index| &self.hosts[*index])
    }

    pub(super) fn into_findings(self) -> Vec<Finding> {
        self.findings.into_inner()
    }
}

impl<'c> LintHost<'c> {
    fn new(
        view: HostView<'c>,
        compiled: &'c CompiledHost,
        endpoints: Vec<&'c EndpointInstance>,
        large_files: &mut LargeFiles<'c>,
    ) -> Self {
        let mut repeated = HashMap::new();
        let files = compiled.catalog.resources().filter_map(|entry| {
            let resource: &dyn Any = &*entry.resource;
            let file = resource.downcast_ref::<File>()?;
            let large = file
                .content()
                .filter(|content| content.plain_length() >= LARGE_FILE_BYTES);
            if let Some(address) = large.and_then(Content::shared_address) {
                let path = file.path().as_str();
                let variants = large_files.variants.entry((path, address)).or_default();
                if let Some(same) = variants.iter().find(|variant| variant.file == file) {
                    large_files.repeated_bytes += same.text.len() as u64;
                    if large_files.repeated_bytes > MAX_REPEATED_BYTES {
                        repeated.insert(path, Arc::clone(same));
                        return None;
                    }
                } else {
                    variants.push(Arc::new(RenderedFile {
                        id: &entry.id,
                        path,
                        text: file.text()?,
                        file,
                    }));
                }
            }
            Some(RenderedFile {
                id: &entry.id,
                path: file.path().as_str(),
                text: file.text()?,
                file,
            })
        });
        let files: Vec<RenderedFile<'c>> = files.collect();
        Self {
            view,
            compiled,
            endpoints,
            by_path: files
                .iter()
                .enumerate()
                .map(|(index, file)| (file.path, index))
                .collect(),
            files,
            repeated,
            program_names: OnceLock::new(),
        }
    }

    /// Returns the name of the host.
    #[must_use]
    pub fn name(&self) -> &'c HostName {
        self.view.name()
    }

    /// Returns the declared properties of the host: attributes, address, operating system.
    #[must_use]
    pub const fn view(&self) -> HostView<'c> {
        self.view
    }

    /// Returns the catalog of the host.
    #[must_use]
    pub const fn catalog(&self) -> &'c Catalog {
        &self.compiled.catalog
    }

    /// Returns the provenance of the catalog: where and why each of its items was declared.
    #[must_use]
    pub const fn provenance(&self) -> &'c Provenance {
        &self.compiled.provenance
    }

    /// Returns the endpoints of type `E` that roles of this host expose.
    pub fn endpoints<E: Endpoint>(&self) -> impl Iterator<Item = &'c E> {
        self.endpoints.iter().filter_map(|instance| instance.get())
    }

    /// Returns the text files that have declared content, in catalog order.
    ///
    /// Once the copies of files of at least 128 KiB add up to 32 MiB in a cluster, later hosts list no further copies.
    /// [`Self::file`] finds them on each host.
    #[must_use]
    pub fn files(&self) -> &[RenderedFile<'c>] {
        &self.files
    }

    /// Returns the file at `path`, if it is a text file with declared content.
    #[must_use]
    pub fn file(&self, path: &str) -> Option<&RenderedFile<'c>> {
        let listed = self.by_path.get(path).map(|index| &self.files[*index]);
        listed.or_else(|| self.repeated.get(path).map(Arc::as_ref))
    }

    /// Returns the name and the rendered file of each text file in `directory`. Does not search subdirectories.
    pub fn files_in<'a>(&'a self, directory: &'a str) -> impl Iterator<Item = (&'c str, &'a RenderedFile<'c>)> {
        self.files.iter().filter_map(move |file| {
            let name = file.path.strip_prefix(directory)?.strip_prefix('/')?;
            (!name.contains('/')).then_some((name, file))
        })
    }

    /// Returns the resource of kind `R` with this key.
    #[must_use]
    pub fn get<R: Kind>(&self, key: &str) -> Option<&'c R> {
        self.compiled.catalog.get(key)
    }

    /// Returns the names of the programs that the host starts. Only the first call runs `find`.
    #[doc(hidden)]
    pub fn program_names(&self, find: impl FnOnce() -> Vec<String>) -> &[String] {
        self.program_names.get_or_init(find)
    }

    /// Returns where and why a resource was declared.
    #[must_use]
    pub fn declaration(&self, id: &ResourceId) -> Option<&'c Declaration> {
        self.compiled.provenance.declared.get(id)
    }
}
