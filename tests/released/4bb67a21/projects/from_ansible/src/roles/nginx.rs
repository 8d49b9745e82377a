// Imported from roles/nginx of the Ansible project.
// Used at site.yml:6; parameters: nginx_port

use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "nginx")]
pub struct NginxRole;

impl Declares for NginxRole {
    fn declare(&self, _cx: &mut Cx<'_>) -> Result<()> {
        // TODO: declare a resource for each task with `cx.add(…)`, and rename `_cx` to `cx`.
        //
        // ==== tasks ====
        //
        // roles/nginx/tasks/main.yml:1: Install nginx
        //   module: ansible.builtin.apt; kind: package, packages, package_lists, package_upgrade
        //
        // roles/nginx/tasks/main.yml:5: Configure nginx
        //   module: template; kind: file
        //   notify: Reload nginx
        //   mode: 0644
        //   write: file("/etc/nginx/nginx.conf").content(template!("roles/nginx/templates/nginx.conf.j2", ..))
        //
        // roles/nginx/tasks/main.yml:9
        //   import_tasks: sites.yml
        //   when: nginx_sites | length > 0
        // |
        // | roles/nginx/tasks/sites.yml:1: Configure the sites
        // |   module: ansible.builtin.template; kind: file
        // |   loop: {{ nginx_sites }}
        // |   dest: /etc/nginx/conf.d/{{ item }}.conf
        // |   write: file(dest).content(template!("roles/nginx/templates/site.conf.j2", .., item = item))
        //
        // ==== handlers ====
        //
        // roles/nginx/handlers/main.yml:1: Reload nginx
        //   module: service; kind: service
        Ok(())
    }
}
