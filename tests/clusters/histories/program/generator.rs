//! Generators, which turn an item into resources or roles, and the values that they derive from the item.

use crate::definition::{Class, Item};
use mesos_iac::prelude::*;

pub(crate) const SSH_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX";

pub(crate) struct Generator {
    pub(crate) name: &'static str,
    pub(crate) class: Class,
    pub(crate) body: Body,
}

#[derive(Clone, Copy)]
pub(crate) enum Body {
    Resources(fn(&mut Cx<'_>, &Item) -> Result<()>),
    /// Resources for the second sandbox, which has Rocky Linux.
    RedHat(fn(&mut Cx<'_>, &Item) -> Result<()>),
    Roles(fn(ClusterBuilder, &Item) -> Result<ClusterBuilder>),
}

pub(crate) fn all() -> impl Iterator<Item = &'static Generator> {
    crate::kinds::TABLES.into_iter().chain([crate::roles::TABLE]).flatten()
}

pub(crate) fn find(item: &Item) -> Result<Body> {
    let found = all().find(|generator| generator.name == item.generator);
    Ok(found
        .ok_or_else(|| Error::message(format!("unknown generator {:?}", item.generator)))?
        .body)
}

impl Item {
    pub(crate) fn name(&self) -> String {
        format!("slot{}", self.slot)
    }

    pub(crate) fn directory(&self) -> String {
        format!("/srv/{}", self.name())
    }

    pub(crate) fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.directory())
    }

    /// Returns the path of the file that most generators of a slot write.
    pub(crate) fn config(&self) -> String {
        self.path("app.conf")
    }

    /// Returns a key that no other item has.
    pub(crate) fn key(&self) -> String {
        format!("key{}", self.id)
    }

    pub(crate) fn word(&self) -> String {
        format!("value{}", self.value)
    }

    pub(crate) fn port(&self) -> u16 {
        7000 + u16::from(self.slot * 10 + self.value)
    }

    pub(crate) fn pick<T: Copy>(&self, values: [T; crate::definition::VALUES as usize]) -> T {
        values[usize::from(self.value)]
    }

    pub(crate) fn mode(&self) -> u32 {
        self.pick([0o600, 0o640, 0o400])
    }

    pub(crate) fn secret(&self) -> Secret {
        Secret::from_env(format!("SECRET{}", self.slot))
    }

    /// Returns a secret of the form `NAME:PASSWORD`, without a quote.
    pub(crate) fn login(&self) -> Secret {
        Secret::from_env(format!("LOGIN{}", self.slot))
    }

    /// Returns a URL, with the secret if the item has one.
    pub(crate) fn text(&self) -> Content {
        let login = if self.is_secret {
            Content::secret(self.secret().source().clone())
        } else {
            Content::text("guest")
        };
        Content::text("db://")
            .and(login)
            .and(Content::text(format!("@old.test/{}", self.word())))
    }

    pub(crate) fn line(&self) -> Content {
        Content::text(format!("{} = ", self.key())).and(self.text())
    }

    pub(crate) fn lines(&self) -> Content {
        self.line().and(Content::text("\n"))
    }

    /// Applies `set` to a builder if the item has its option.
    pub(crate) fn option<B>(&self, builder: B, set: impl FnOnce(B) -> B) -> B {
        if self.has_option { set(builder) } else { builder }
    }
}
