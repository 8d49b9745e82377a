//! Tests the features of a store, and the rights of the hosts' login.

use crate::pull::format::{ObjectKind, names};
use crate::pull::reader::Reader;
use crate::pull::site::SiteError;
use crate::pull::store::{
    Address, Login, OperatorStore, Store, StoreError, StoreOptions, connect_host, temporary_name,
};
use serde_json::{Value, json};
use std::ops::ControlFlow;
use std::time::Duration;

const PROBE: ObjectKind = ObjectKind::new("probe", 64 << 20);
const WEB_TIMEOUT: Duration = Duration::from_secs(10);
const REPORT_PREFIXES: [&str; 3] = ["reports/now/", "reports/pools/", names::RUNS];
/// Prefixes that only operators may write.
const PROTECTED_PREFIXES: [&str; 3] = [names::OBJECTS, "keys/", names::LOG];

/// Returns the S3 policy with exactly the rights that hosts need.
pub(crate) fn host_policy(region: &str, bucket: &str, prefix: &str) -> Value {
    let partitions = [("cn-", "aws-cn"), ("us-gov-", "aws-us-gov"), ("eusc-", "aws-eusc")];
    let partition = partitions
        .iter()
        .find(|(start, _)| region.starts_with(start))
        .map_or("aws", |(_, name)| name);
    let top = format!("arn:{partition}:s3:::{bucket}/{prefix}");
    let resource = |name| format!("{}/{name}", top.trim_end_matches('/'));
    let readable = [names::HEAD, "keys/*", "objects/*"].map(resource);
    json!({
        "Version": "2012-10-17",
        "Statement": [
            { "Effect": "Allow", "Action": ["s3:GetObject"], "Resource": readable },
            { "Effect": "Allow", "Action": ["s3:PutObject"], "Resource": [resource("reports/*")] },
        ],
    })
}

fn probe_name() -> Result<String, StoreError> {
    temporary_name().map_err(|error| StoreError::Other(format!("cannot name a probe: {error}")))
}

pub(super) fn probe_conditional_writes(store: &OperatorStore) -> Result<(), SiteError> {
    let name = format!("{}{}", names::OBJECTS, probe_name()?);
    let is_refused = |result| match result {
        Ok(_) => Ok(false),
        Err(StoreError::Conflict(_)) => Ok(true),
        Err(error) => Err(error),
    };
    let probe = || -> Result<bool, StoreError> {
        let first = store.put_if(&name, b"1", None)?;
        let second = store.put_if(&name, b"2", Some(&first))?;
        Ok(is_refused(store.put_if(&name, b"3", Some(&first)))?
            && is_refused(store.put_if(&name, b"4", None))?
            && store.get_tagged(&name, PROBE)? == (b"2".to_vec(), second))
    };
    let reason = match probe() {
        Ok(true) => return Ok(store.delete(&name)?),
        Ok(false) => "it ignores their conditions".to_owned(),
        Err(StoreError::Conflict(_)) => "it refuses a condition that holds".to_owned(),
        Err(StoreError::Other(reason))
            if ["status 501", "NotImplemented", "ETag"]
                .iter()
                .any(|sign| reason.contains(sign)) =>
        {
            reason
        }
        Err(error) => return Err(error.into()),
    };
    store.delete(&name).ok();
    Err(SiteError::usage(
        format!("conditional writes do not work in the store: {reason}"),
        "use a server that supports `If-Match` and `If-None-Match` on PUT, or a directory",
    ))
}

/// Refuses a login that has more or fewer rights than hosts need. A directory has no login.
pub(crate) fn probe_host_login(reader: &Reader, login: Option<&Login>) -> Result<(), SiteError> {
    let (store, addresses) = (&reader.store, &reader.settings.addresses);
    if matches!(addresses.hosts, Address::Directory(_)) {
        return Ok(());
    }
    if login.and_then(Login::command).is_some() {
        store.warn("the rights of the hosts' login are untested, because only hosts can run its command");
        return Ok(());
    }
    let mut probe = Probe {
        store,
        name: probe_name()?,
        faults: Vec::new(),
        refusal: None,
    };
    let result = if matches!(addresses.hosts, Address::Web { .. }) {
        let host = connect_host(&addresses.hosts, login, &reader.site.private_directory(), WEB_TIMEOUT);
        if let Err(StoreError::Unavailable(reason)) = host.get(names::HEAD, PROBE) {
            store.warn(&format!(
                "the rights of hosts at {} are untested: {reason}",
                addresses.hosts
            ));
            return Ok(());
        }
        probe.try_web_server(host.as_ref())
    } else {
        probe.try_s3(&connect_to_s3(reader, login)?)
    };
    if !matches!(result, Err(StoreError::Unavailable(_))) {
        for prefix in REPORT_PREFIXES.iter().chain(&PROTECTED_PREFIXES) {
            store.delete(&format!("{prefix}{}", probe.name))?;
        }
    }
    result?;
    let refusal = probe.refusal.map(|error| format!(" ({error})")).unwrap_or_default();
    match probe.faults.is_empty() {
        true => Ok(()),
        false => Err(SiteError::usage(
            format!(
                "invalid rights of the hosts' login: it {}{refusal}",
                probe.faults.join(", ")
            ),
            match refusal.contains("kms:") {
                true => {
                    "allow kms:Decrypt and kms:GenerateDataKey on the key of the bucket, in addition to `store policy`"
                }
                false => {
                    "check its name and secret; let it only read head, keys/* and objects/*, and write reports/*; `store policy` prints that for S3"
                }
            },
        )),
    }
}

/// Keeps an operator's S3 login away from hosts, with one request and no write. The value of a source can change after
/// the full probe.
pub(crate) fn refuse_operator_login(reader: &Reader, login: Option<&Login>) -> Result<(), SiteError> {
    if !matches!(reader.settings.addresses.hosts, Address::S3 { .. }) || login.and_then(Login::command).is_some() {
        return Ok(());
    }
    match connect_to_s3(reader, login)?.list("reports/", |_| ControlFlow::Break(())) {
        Ok(()) => Err(SiteError::usage(
            "invalid rights of the hosts' login: it can list the store, like the login of an operator",
            "every host gets this login; check `--host-login`, MESOS_IAC_HOST_LOGIN and the value of the source",
        )),
        Err(StoreError::Denied(_) | StoreError::Missing(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Uses the hosts' login at the operators' endpoint. This machine may be unable to reach the endpoint of the hosts.
fn connect_to_s3(reader: &Reader, login: Option<&Login>) -> Result<OperatorStore, StoreError> {
    let options = StoreOptions {
        login: login.cloned().map(Into::into),
        login_source: None,
        ..reader.store.options.clone()
    };
    OperatorStore::connect(&reader.settings.addresses.operators, options)
}

struct Probe<'s> {
    store: &'s OperatorStore,
    /// Last part of the names of all test objects.
    name: String,
    faults: Vec<String>,
    /// First refusal of a needed right. It distinguishes a wrong login from a missing right.
    refusal: Option<StoreError>,
}

impl Probe<'_> {
    fn expect<T>(&mut self, is_needed: bool, right: &str, result: Result<T, StoreError>) -> Result<(), StoreError> {
        let is_granted = match result {
            Ok(_) | Err(StoreError::Conflict(_)) => true,
            Err(error @ (StoreError::Denied(_) | StoreError::Missing(_))) => {
                if is_needed && self.refusal.is_none() {
                    self.refusal = Some(error);
                }
                false
            }
            Err(error) => return Err(error),
        };
        if is_granted != is_needed {
            self.faults
                .push(format!("{} {right}", if is_granted { "can" } else { "cannot" }));
        }
        Ok(())
    }

    fn try_reads_and_writes(&mut self, host: &dyn Store) -> Result<(), StoreError> {
        let object = format!("{}{}", names::OBJECTS, self.name);
        self.store.put(&object, b"operator")?;
        self.expect(true, "read head", host.get(names::HEAD, PROBE))?;
        self.expect(true, "read keys/", host.get(&names::key_list(1), PROBE))?;
        self.expect(true, "read objects/", host.get(&object, PROBE))?;
        for prefix in PROTECTED_PREFIXES {
            self.expect(
                false,
                &format!("write {prefix}"),
                host.put(&format!("{prefix}{}", self.name), b"host"),
            )?;
        }
        for prefix in REPORT_PREFIXES {
            let name = format!("{prefix}{}", self.name);
            self.store.put(&name, b"operator")?;
            self.expect(false, &format!("read {prefix}"), host.get(&name, PROBE))?;
            self.expect(true, &format!("write {prefix}"), host.put(&name, b"host"))?;
            // A web server may write files that operators cannot read.
            self.store.get(&name, PROBE)?;
        }
        Ok(())
    }

    fn try_web_server(&mut self, host: &dyn Store) -> Result<(), StoreError> {
        self.try_reads_and_writes(host)?;
        for prefix in REPORT_PREFIXES {
            self.expect(false, &format!("list {prefix}"), host.get(prefix, PROBE))?;
        }
        self.expect(
            false,
            "write head",
            host.put(names::HEAD, &self.store.get(names::HEAD, PROBE)?),
        )
    }

    fn try_s3(&mut self, host: &OperatorStore) -> Result<(), StoreError> {
        self.try_reads_and_writes(host)?;
        for prefix in ["", "reports/"].iter().chain(&REPORT_PREFIXES) {
            self.expect(
                false,
                &format!("list {prefix}*"),
                host.list(prefix, |_| ControlFlow::Break(())),
            )?;
        }
        self.expect(
            false,
            "delete objects/",
            host.delete(&format!("{}{}", names::OBJECTS, self.name)),
        )?;
        // The same content under a condition changes nothing, even during a rollout.
        let (head, tag) = self.store.get_tagged(names::HEAD, PROBE)?;
        self.expect(false, "write head", host.put_if(names::HEAD, &head, Some(&tag)))
    }
}
