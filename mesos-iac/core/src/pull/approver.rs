//! Shows an approver what a proposal changes, and signs it.
//!
//! The publisher may be a thief, so nothing that it says about the release counts. The plan comes from the copies of
//! the bundles, whose digests the hosts compare with their own bundles, and from the last approved copies.

mod fields;

use super::format::{
    ApproverCopy, Bundle, Digest, Grant, Id, Mark, ObjectKind, PrivateKey, Proposal, Release, Report, Serial,
    StoredText, mark, mask_name, names,
};
use super::publisher::read_resource_names;
use super::reader::Reader;
use super::reader::reports::ReadKeys;
use super::site::SiteError;
use super::store::{Store as _, StoreError, if_intact, in_parallel};
use crate::collect::CollectTree as _;
use crate::state::history::RunOrigin;
use crate::words::{HostName, visible};
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use fields::BundleFields;
use std::collections::{BTreeMap, BTreeSet};

const DISTRUST_HINT: &str = "do not approve; run `publish` again, and if this lasts, run `store rotate publish`";

/// The plan of a proposal.
pub(crate) struct Examination {
    /// The proposal with the signatures that it has so far.
    pub(crate) proposal: Proposal,
    /// Author and note, as the publisher states them.
    pub(crate) origin: RunOrigin,
    /// The selection for which the release was published.
    pub(crate) stage: Option<String>,
    /// The approved proposal with which the plan compares.
    pub(crate) base: Option<Proposal>,
    /// False if no report shows that `base` has the newest approvals.
    pub(crate) is_base_confirmed: bool,
    /// The hosts and pools that have each list of lines.
    pub(crate) changes: BTreeMap<Vec<String>, Vec<HostName>>,
}

pub(crate) struct Approver<'a> {
    pub(crate) reader: &'a Reader,
    pub(crate) key: PrivateKey,
    pub(crate) read_keys: ReadKeys,
}

impl Approver<'_> {
    /// Returns the plan of the proposal that waits for approvals, if there is one.
    pub(crate) fn examine(&self) -> Result<Option<Examination>, SiteError> {
        let (reader, head) = (self.reader, self.reader.head()?.head);
        let Some((release, proposal)) = head
            .release
            .as_ref()
            .and_then(|it| Some((it, it.course.proposal.as_ref()?)))
        else {
            return Ok(None);
        };
        let refuse = |error: StoreError| match error {
            StoreError::Invalid(_) | StoreError::Missing(_) => {
                SiteError::failed(format!("cannot verify the release: {error}"), DISTRUST_HINT)
            }
            error => error.into(),
        };
        if proposal.serial > (head.version.keys, head.version.step) {
            return Err(refuse(
                ObjectKind::HEAD
                    .error("it asks for the approval of a later release")
                    .into(),
            ));
        }
        let mut base = release.course.approved.clone().filter(|base| reader.was_approved(base));
        let newest = self.find_newest_approvals()?;
        if proposal.serial <= base.as_ref().map_or(newest, |base| newest.max(base.serial)) {
            return Err(refuse(
                ObjectKind::HEAD
                    .error("it asks for an approval that is not the newest")
                    .into(),
            ));
        }
        if base.take_if(|base| base.serial < newest).is_some() {
            reader
                .store
                .warn("hosts have seen newer approvals than the release names, so all resources are shown as new");
        }
        if base.as_ref().is_some_and(|base| !base.is_approved(reader.keys())) {
            reader.store.warn("the plan compares with a release that was approved under earlier rules; with the keys of those approvers, a publisher could hide changes");
        }
        let is_base_confirmed = base.as_ref().is_none_or(|base| base.serial == newest);
        let earlier = base
            .as_ref()
            .map(|base| if_intact(reader.grants(base)))
            .transpose()?
            .flatten();
        let (grants, earlier) = (reader.grants(proposal).map_err(refuse)?, earlier.unwrap_or_default());
        let changed: Vec<&Grant> = grants
            .values()
            .filter(|grant| earlier.get(&grant.id) != Some(grant))
            .collect();
        let envelopes = changed
            .iter()
            .flat_map(|grant| earlier.get(&grant.id).into_iter().chain([*grant]));
        let mut secrets = BTreeMap::new();
        for envelope in envelopes
            .map(|grant| grant.review.envelope)
            .collect_tree::<BTreeSet<_>>()
        {
            secrets.extend(if_intact(self.open_envelope(envelope))?.map(|secret| (envelope, secret)));
        }
        let names = self.read_names(release, &changed).map_err(refuse)?;
        let plans = in_parallel(&changed, |grant| {
            self.describe(grant, earlier.get(&grant.id), &secrets, &names)
        });
        let mut changes = BTreeMap::<_, Vec<_>>::new();
        for (host, lines) in plans
            .map_err(refuse)?
            .into_iter()
            .filter(|(_, lines)| !lines.is_empty())
        {
            changes.entry(lines).or_default().push(host);
        }
        changes.values_mut().for_each(|hosts| hosts.sort());
        Ok(Some(Examination {
            proposal: reader.with_approvals(proposal)?,
            origin: release.origin.clone(),
            stage: release.course.stage.clone(),
            base: base.filter(|_| !earlier.is_empty()),
            is_base_confirmed,
            changes,
        }))
    }

    /// Returns the code by which an approver names the plan that they have read.
    pub(crate) fn code(&self, examination: &Examination) -> Id {
        examination.proposal.digest(&self.reader.site.cluster).shorten()
    }

    /// Stores the signature, and returns the proposal with all signatures.
    pub(crate) fn sign(&self, examination: &Examination) -> Result<Proposal, StoreError> {
        let (proposal, cluster) = (&examination.proposal, &self.reader.site.cluster);
        let json = ObjectKind::APPROVAL.encode(&proposal.sign(cluster, &self.key)?)?;
        self.reader
            .store
            .put(&names::approval(proposal.digest(cluster), self.key.public()), &json)?;
        self.reader.with_approvals(proposal)
    }

    /// Returns the newest approvals that hosts report. An older base would hide a return to its content.
    fn find_newest_approvals(&self) -> Result<Serial, SiteError> {
        let now = super::now();
        let read = |report: &Report| (!report.is_silent(now)).then_some(report.approved);
        let reports = self.reader.all_reports(&self.read_keys, read)?.into_iter();
        Ok(reports.filter_map(|(_, serial)| serial?).max().unwrap_or_default())
    }

    fn open_envelope(&self, envelope: Digest) -> Result<Digest, StoreError> {
        let kind = ObjectKind::ENVELOPE;
        let sealed: Vec<String> = self.reader.decode(envelope, kind)?;
        let open = |text: &String| self.key.open(kind, &BASE64.decode(text).ok()?).ok()?.try_into().ok();
        let secret = sealed.iter().find_map(open).map(super::format::Bytes);
        Ok(secret.ok_or_else(|| kind.error("it is not sealed to this approver"))?)
    }

    /// Returns the names of the resources that match their marks.
    fn read_names(&self, release: &Release, grants: &[&Grant]) -> Result<BTreeMap<Mark, String>, StoreError> {
        if grants.iter().all(|grant| grant.prunes.is_none()) {
            return Ok(BTreeMap::new());
        }
        let mut names = read_resource_names(self.reader, &self.read_keys, release)?;
        names.retain(|id, name| mark(Digest::of(name.as_bytes())) == *id);
        Ok(names)
    }

    fn open_copy(
        &self,
        review: &ApproverCopy,
        secrets: &BTreeMap<Digest, Digest>,
    ) -> Result<(HostName, BundleFields), StoreError> {
        let (store, kind) = (&self.reader.store, ObjectKind::BUNDLE);
        let secret = secrets
            .get(&review.envelope)
            .ok_or_else(|| kind.error("its copy is not sealed to this approver"))?;
        let read = |text: &StoredText| -> Result<_, StoreError> {
            Ok(text.decrypt(&store.get_object(text.object, ObjectKind::TEXT)?)?)
        };
        let plain = read(&StoredText::of_copy(review, *secret))?;
        if Digest::of(&plain) != review.content {
            return Err(kind
                .error("its copy differs from the content that hosts would accept")
                .into());
        }
        let parts = BundleFields::of(&plain, &read)?;
        Ok((Bundle::decode(plain)?.header.host, parts))
    }

    fn describe(
        &self,
        grant: &Grant,
        earlier: Option<&Grant>,
        secrets: &BTreeMap<Digest, Digest>,
        names: &BTreeMap<Mark, String>,
    ) -> Result<(HostName, Vec<String>), StoreError> {
        let (host, new) = self.open_copy(&grant.review, secrets)?;
        if grant
            .join
            .is_some_and(|join| earlier.is_none_or(|earlier| !earlier.allows_join(join)))
        {
            return Err(ObjectKind::BUNDLE
                .error(format!("new members of {host} would start without an approval"))
                .into());
        }
        let old = earlier
            .map(|earlier| if_intact(self.open_copy(&earlier.review, secrets)))
            .transpose()?
            .flatten();
        let mut lines = new.compare(&old.map(|(_, old)| old).unwrap_or_default());
        let orphans: Vec<Mark> = grant
            .prunes
            .map(|list| self.reader.decode(list, ObjectKind::ORPHANS))
            .transpose()?
            .unwrap_or_default();
        for orphan in orphans {
            let name = names
                .get(&orphan)
                .ok_or_else(|| ObjectKind::ORPHANS.error("it has a resource without a name"))?;
            lines.push(format!("! prunes {name}"));
        }
        lines.extend(
            grant
                .replaces_push
                .iter()
                .map(|push| format!("! undoes the pushes up to the run {push:.8}")),
        );
        let lines = lines
            .iter()
            .map(|line| visible(&mask_name(line, host.as_str())))
            .collect();
        Ok((host, lines))
    }
}
