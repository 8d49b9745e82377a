//! Groups of tests that share hosts.

use crate::bed::{Bed, ImageMaker};

/// Function of a test. It receives the hosts of its group, and fails by panicking.
pub(crate) type TestFunction = Box<dyn Fn(&Bed) + Send + Sync>;

pub(crate) struct GroupTest {
    pub(crate) name: &'static str,
    pub(crate) function: TestFunction,
    /// True if the test runs for every merge. The runner lists all other tests as ignored.
    pub(crate) is_quick: bool,
}

/// Tests that run one after the other on the same hosts. The hosts exist only while the group runs.
#[must_use]
pub(crate) struct Group {
    /// First part of the names of the tests.
    pub(crate) name: &'static str,
    /// Hosts, each given as `NAME` or `NAME:SYSTEM`, such as `web:rocky9`.
    pub(crate) hosts: Vec<String>,
    pub(crate) image_of: Option<ImageMaker>,
    pub(crate) tests: Vec<GroupTest>,
    pub(crate) preparations: Vec<fn()>,
    pub(crate) is_timed: bool,
}

impl Group {
    pub(crate) fn new(name: &'static str, hosts: &[impl AsRef<str>]) -> Self {
        Self {
            name,
            hosts: hosts.iter().map(|host| host.as_ref().to_owned()).collect(),
            image_of: None,
            tests: Vec::new(),
            preparations: Vec::new(),
            is_timed: false,
        }
    }

    /// Creates a group whose tests need no hosts, or create their own.
    pub(crate) fn without_hosts(name: &'static str) -> Self {
        Self::new(name, &[""; 0])
    }

    pub(crate) fn test(mut self, name: &'static str, function: impl Fn(&Bed) + Send + Sync + 'static) -> Self {
        self.tests.push(GroupTest {
            name,
            function: Box::new(function),
            is_quick: false,
        });
        self
    }

    /// Runs all tests of the group for every merge.
    pub(crate) fn quick(mut self) -> Self {
        self.tests.iter_mut().for_each(|test| test.is_quick = true);
        self
    }

    /// Runs the named tests for every merge.
    pub(crate) fn quick_tests(mut self, names: &[&str]) -> Self {
        for name in names {
            let test = self.tests.iter_mut().find(|test| test.name == *name);
            test.unwrap_or_else(|| panic!("{} has no test {name}", self.name))
                .is_quick = true;
        }
        self
    }

    /// Adds a slow step, such as a build, that runs before the first group starts. It would disturb running tests.
    pub(crate) fn prepare(mut self, step: fn()) -> Self {
        self.preparations.push(step);
        self
    }

    /// Adds layers or mounts to the systems of the hosts.
    pub(crate) fn with_images(mut self, image_of: ImageMaker) -> Self {
        self.image_of = Some(image_of);
        self
    }

    /// Marks a group whose tests depend on timeouts. Such groups start after all other groups have ended.
    pub(crate) fn timed(mut self) -> Self {
        self.is_timed = true;
        self
    }
}

/// Returns a group with the tests `module::NAME`, named after the module. Each takes a [`Bed`], and returns a summary of
/// its measurements, which is printed.
macro_rules! measured_group {
    ($hosts:expr, $module:ident: $($name:ident),+ $(,)?) => {
        $crate::group::Group::new(stringify!($module), $hosts)$(.test(stringify!($name), |bed| {
            println!("{}::{}: {}", stringify!($module), stringify!($name), $module::$name(bed));
        }))+
    };
}

/// Adds the tests `module::NAME` to a group. Each takes a [`Bed`] if the list starts with `on`, and otherwise nothing.
macro_rules! with_tests {
    ($group:expr, on $module:ident: $($name:ident),+ $(,)?) => {
        $group$(.test(stringify!($name), $module::$name))+
    };
    ($group:expr, $module:ident: $($name:ident),+ $(,)?) => {
        $group$(.test(stringify!($name), |_| $module::$name()))+
    };
}

pub(crate) use {measured_group, with_tests};
