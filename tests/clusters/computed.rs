//! Two hosts that compute with their facts and with each other's values. `FACTS` is the path of the facts file.

use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "test")]
struct Selection {
    case: String,
}

#[derive(Debug, Clone)]
struct Offer(Observed);

impl Endpoint for Offer {}

#[derive(Role, Clone)]
#[role(name = "issuer")]
struct Issuer;

impl Declares for Issuer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let observation = match cx.get(Selection::CASE)?.as_str() {
            "token" => response_of(http_request("http://127.0.0.1:8004/login.json"))
                .secret()
                .field("auth.token"),
            "tree" => content_of("/srv/pki.tar.gz").verbatim().secret(),
            _ => return Ok(()),
        };
        let value = cx.observe(observation)?;
        cx.expose(Offer(value));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if cx.get(Selection::CASE)? == "tree" {
            cx.add(packed_archive("/srv/pki.tar.gz").from("/srv/pki"));
        }
        Ok(())
    }
}

#[derive(Template)]
#[template(source = "size = {{ (kibibytes / 4096) | int }}\n", dialect = "ansible")]
struct Quarter {
    kibibytes: Observed<u64>,
}

#[derive(Template)]
#[template(source = "plain {{ user }} {{ 'x=' ~ login.word }} {{ login.word | b64encode }}")]
struct PlainLogin {
    user: &'static str,
    login: Observed<JsonDocument>,
}

#[derive(Template)]
#[template(
    source = "dialect {{ login.pin }} {% filter upper %}{{ login.code }}{% endfilter %}",
    dialect = "ansible"
)]
struct AnsibleLogin {
    login: Observed<JsonDocument>,
}

#[derive(Role, Clone)]
#[role(name = "client")]
struct Client;

impl Declares for Client {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        match (cx.get(Selection::CASE)?.as_str(), cx.endpoints().pop()) {
            ("token", Some((_, Offer(token)))) => drop(cx.add(file("/srv/token").content(token))),
            ("tree", Some((_, Offer(packed)))) => {
                cx.add(file("/srv/received.tar.gz").content(packed));
                cx.add(
                    archive("/srv/pki")
                        .from("/srv/received.tar.gz")
                        .without_digest()
                        .strip(1),
                );
            }
            ("rejected", _) => {
                let login = cx.observe(content_of("/srv/secret.json").secret().json())?;
                let reject = command(["sh", "-c", "tr = ' ' >&2; exit 1"]).on_every_apply();
                cx.add(reject.input(PlainLogin {
                    user: "shop",
                    login: login.clone(),
                }));
                let config = file("/srv/login").content(AnsibleLogin { login });
                cx.add(config.verify(["sh", "-c", "cat $0 >&2; exit 1", "{}"]));
            }
            ("route", _) => {
                let route = format!("{:?}", cx.facts()?.default_ipv6());
                cx.add(file("/srv/route").content(route));
            }
            ("fqdn", _) => {
                let text = template!(source = "{{ ansible_fqdn }}\n", Selection, dialect = "ansible");
                cx.add(file("/srv/fqdn").content(text));
            }
            ("source", _) => {
                let text = template!(
                    source = "{{ ansible_default_ipv4.address }}",
                    Selection,
                    dialect = "ansible"
                );
                cx.add(file("/srv/source").content(text));
            }
            ("primary", _) => {
                let text = template!(
                    source = "{{ ansible_facts.eth0.ipv4.address }}",
                    Selection,
                    dialect = "ansible"
                );
                cx.add(file("/srv/primary").content(text));
            }
            ("memory", _) => {
                let saved = cx.facts()?.memory_mib() / 4;
                cx.add(file("/srv/saved").content(format!("{saved}\n")));
                let kibibytes = cx.observe(content_of("/proc/meminfo").capture(r"^MemTotal: *(\d+)").parse::<u64>())?;
                let quarter = cx.observe(value_of(&kibibytes).divided_by(4096))?;
                cx.add(ini_setting("/srv/observed", "", "size").value(quarter).create());
                cx.add(file("/srv/template").content(Quarter { kibibytes }));
            }
            _ => drop(cx.add(file("/srv/addresses").content(template!(
                source = "{{ ansible_all_ipv4_addresses | join(' ') }} {{ hostvars.issuer.ansible_hostname }}\n",
                Selection,
                dialect = "ansible"
            )))),
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("computed")
        .facts_file(std::env::var("FACTS").unwrap_or_default())
        .hosts(host("issuer").role(Issuer))
        .hosts(host("client").role(Client))
        .build()
}
