//! Tests that duplicate names of kinds, roles and attributes are reported. Names are registered program-wide, so the
//! duplicates would break other tests in the same binary. This test therefore has its own binary.

use mesos_iac::prelude::*;

macro_rules! module {
    ($module:ident, $number:ty) => {
        mod $module {
            use mesos_iac::prelude::*;
            use serde::{Deserialize, Serialize};

            /// Settings of a site.
            #[derive(Attributes)]
            #[attributes(prefix = "site")]
            pub(super) struct Site {
                /// Number whose type differs between the modules that this macro generates.
                #[attr(default = 1)]
                number: $number,
            }

            #[derive(Role, Clone)]
            #[role(name = "twice")]
            pub(super) struct DuplicateRole;

            impl Declares for DuplicateRole {
                fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
                    Ok(())
                }
            }

            #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
            #[resource(kind = "site.thing", key = name)]
            pub(super) struct DuplicateResource {
                name: String,
            }

            impl Converge for DuplicateResource {
                fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
                    Ok(Check::NoChange)
                }

                fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
                    Ok(())
                }
            }
        }
    };
}

module!(one, u16);
module!(two, u32);

#[test]
fn duplicate_names_are_reported() {
    let cluster = Cluster::new("x").hosts(host("a")).role(one::DuplicateRole).build();
    let errors = cluster.expect_err("three names are duplicates").to_string();
    for message in [
        "duplicate kind `site.thing`: registered by",
        "duplicate role `duplicates.twice`: registered by",
        "attribute `site.number` has two types: u16 and u32",
    ] {
        let (_, details) = errors
            .split_once(message)
            .unwrap_or_else(|| panic!("{message}:\n{errors}"));
        let places = details.lines().skip(1).take_while(|line| line.starts_with("  "));
        let declared: Vec<&str> = places.filter(|line| line.contains("duplicates/main.rs:")).collect();
        assert_eq!(declared.len(), 2, "{message}:\n{errors}");
    }
}
