//! The first phase of compilation: collects the roles of a host, with the roles that they include.

use crate::model::attributes::role_defaults::{self, RoleDefault};
use crate::model::attributes::usage;
use crate::model::{
    Amendment, Cluster, Code, HostView, IncludeCx, Problem, Problems, RoleInstance, instance_of, short_role_name,
};

/// Limit for chains of included roles. Only a role that includes ever new instances of itself reaches it.
const MAX_INCLUDE_DEPTH: usize = 64;

/// Limit for chains of defaults, in which each depends on the previous one.
const MAX_DEFAULT_ROUNDS: usize = 16;

/// Maximum length of the name of an instance, which is that of a domain name.
const MAX_INSTANCE_LENGTH: usize = 253;

/// Roles of one host. Each role comes after the roles that it includes.
pub(crate) struct HostRoles<'w> {
    host: HostView<'w>,
    pub(crate) instances: Vec<RoleInstance>,
    /// Stack of the roles whose included roles are still being collected. Prevents endless recursion if roles include
    /// each other.
    open: Vec<RoleInstance>,
    /// Amendments of the roles, innermost role first.
    pub(crate) amendments: Vec<(&'static str, Amendment)>,
    pub(crate) defaults: Vec<RoleDefault>,
    pub(crate) problems: Problems,
    is_endless: bool,
}

impl<'w> HostRoles<'w> {
    pub(crate) fn collect(cluster: &'w Cluster, host: usize) -> Self {
        let round = |assumed: &[RoleDefault]| {
            usage::record_if(
                || Self::collect_with(cluster, host, assumed),
                |roles| roles.defaults == assumed,
            )
        };

        let (mut roles, mut assumed) = (round(&[]), Vec::new());
        for _ in 0..MAX_DEFAULT_ROUNDS {
            if roles.defaults == assumed {
                return roles;
            }
            assumed = roles.defaults;
            roles = round(&assumed);
        }

        let mut both = roles.defaults.iter().chain(&assumed);
        let unsettled = both.find(|one| !assumed.contains(one) || !roles.defaults.contains(one));
        let problem = unsettled.map(|one| describe_unsettled(one).on(roles.host.label()));
        roles.problems.extend(problem);
        roles
    }

    fn collect_with(cluster: &'w Cluster, host: usize, assumed: &[RoleDefault]) -> Self {
        let mut roles = Self {
            host: HostView::new(cluster, host),
            instances: Vec::new(),
            open: Vec::new(),
            amendments: Vec::new(),
            defaults: Vec::new(),
            problems: Problems::new(),
            is_endless: false,
        };
        role_defaults::assuming(host, assumed, || {
            let of_plays = roles.host.role_uses(|_, _| true).map(|(_, instance)| instance);
            cluster
                .assigned_roles(host)
                .chain(of_plays)
                .for_each(|instance| roles.add(instance));
        });

        let disagreements = role_defaults::rank(&mut roles.defaults, &roles.instances, roles.host);
        roles.problems.extend(disagreements);
        roles
    }

    fn add(&mut self, instance: &RoleInstance) {
        let name = instance.name();
        let mut known = self.instances.iter().chain(&self.open);
        // Compare the plain names first, because they need no lookup.
        if let Some(first) = known.find(|other| other.role.name() == instance.role.name() && other.name() == name) {
            if !first.role.equals(&*instance.role) {
                let problem = unequal_roles_problem(first, instance);
                self.problems.push(problem.on(self.host.label()));
            }
            return;
        }
        if self.is_endless {
            return;
        }
        self.is_endless = self.open.len() > MAX_INCLUDE_DEPTH;
        let error = match self.is_endless {
            true => Some(format!(
                "role {} includes new instances without end",
                short_role_name(instance.role.name())
            )),
            false => instance
                .role
                .role_instance_name()
                .and_then(|own| check_instance_name(&own).err()),
        };
        if let Some(message) = error {
            let problem = Problem::new(Code::InvalidValue, message).on(self.host.label());
            return self.problems.push(problem.at("assigned", instance.at.clone()));
        }
        self.open.push(instance.clone());
        let mut cx = IncludeCx::new(self.host, name);
        match instance.call_catching_panics(|role| role.include(&mut cx)) {
            Ok(()) => {
                if let Some(including) = self.open.last_mut() {
                    including.includes = cx.included.iter().map(RoleInstance::name).collect();
                }
                cx.included.iter().for_each(|included| self.add(included));
                self.amendments.extend(cx.amendments.into_iter().map(|one| (name, one)));
            }
            Err(error) => self
                .problems
                .extend(instance.error_to_problems(error, self.host.label())),
        }
        // A role may fail only for lack of its own default, which it has in the next round.
        self.defaults.extend(cx.defaults);
        self.problems.extend(cx.problems);
        self.instances.extend(self.open.pop());
    }
}

fn describe_unsettled(default: &RoleDefault) -> Problem {
    let (role, attribute) = (short_role_name(default.role), default.attribute);
    let message =
        format!("the default that role {role} gives to `{attribute}` depends on itself, or differs in each call");

    Problem::new(Code::Cycle, message)
        .at("set", default.at.clone())
        .hint("to add to a list or a map, write `KEY += ENTRY`; a default needs no `is_set`")
}

fn check_instance_name(name: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let is_valid = name.chars().all(is_allowed) && name.contains(|c| c != '.') && name.len() <= MAX_INSTANCE_LENGTH;
    match is_valid {
        true => Ok(()),
        false => Err(format!(
            "invalid instance name {name:?}: expected at most {MAX_INSTANCE_LENGTH} letters, digits, `-`, `_` and `.`"
        )),
    }
}

fn unequal_roles_problem(first: &RoleInstance, second: &RoleInstance) -> Problem {
    let name = first.name();
    let message = format!(
        "role {} is assigned twice with different settings",
        short_role_name(name)
    );
    let hint = match instance_of(name) {
        Some(_) => "configure the instance in one place, or rename one of the two",
        None => "configure the role in one place; to allow several instances, add `#[role(instance = FIELD)]`",
    };
    Problem::new(Code::UnequalRoles, message)
        .at("assigned", first.at.clone())
        .at("assigned again", second.at.clone())
        .hint(hint)
}
