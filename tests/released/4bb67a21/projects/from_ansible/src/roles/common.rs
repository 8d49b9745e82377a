// Imported from vendor/common of the Ansible project.
// Used at databases.yml:5
// Used at roles/nginx/meta/main.yml:2

use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "common")]
pub struct CommonRole;

impl Declares for CommonRole {
    fn declare(&self, _cx: &mut Cx<'_>) -> Result<()> {
        // TODO: declare a resource for each task with `cx.add(…)`, and rename `_cx` to `cx`.
        //
        // ==== tasks ====
        //
        // vendor/common/tasks/main.yml:1: Set the time zone
        //   module: community.general.timezone; kind: timezone
        Ok(())
    }
}
