//! Caches the values that data sources gave to the targets and the groups of recent plans.
//!
//! Such a data source often gives a new token at each read. An approved plan is made again when it is applied, and
//! would then never match. It is therefore made with the values that it was shown with; its operation renews the
//! credentials. The same holds for the files that it carries, which a build may replace while the user reads the plan.

use crate::authorise::AuthorisedCaller;
use crate::consult::{ProviderPlanCache, ProviderPlanner};
use crate::shared::request::Asked;
use formwork_core_model::{
    ActorId, Desired, FileContent, NativeId, PlanHash, RefTarget, Timestamp, references_in,
};
use formwork_engine::FreshPrivate;
use formwork_planner::{GroupReads, Opinion, Question, QuestionKey, data_id};
use formwork_plugin::Private;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

/// How long the values are kept, in milliseconds. Tokens often last 15 minutes.
const KEPT_MILLIS: u64 = 600_000;
/// How long those of groups are kept. No later read renews them, so it only bounds the memory.
const KEPT_FOR_GROUPS_MILLIS: u64 = 86_400_000;
/// The most plans whose values are kept.
const MAX_PLANS: usize = 64;
/// The most bytes of files that are kept. Without its files, an approved plan needs them unchanged.
const MAX_FILE_BYTES: usize = 256 << 20;

/// One read of a data source that a target refers to.
#[derive(Clone, Debug)]
pub(super) struct TargetRead {
    question: Question,
    opinion: Opinion,
    id: NativeId,
    private: Private,
}

impl TargetRead {
    /// Captures a provider's answer (`opinion`) if it has the values of a data source that a target refers to.
    pub(crate) fn new(
        desired: &Desired,
        question: &Question,
        opinion: &Opinion,
        fresh: &FreshPrivate,
    ) -> Option<Self> {
        let id = data_id(opinion.values.as_ref()?);
        let targets = desired.resources().filter(|resource| resource.is_target());
        let mut references = targets.flat_map(|target| references_in(&target.properties));
        if !references.any(|reference| matches!(&reference.to, RefTarget::Resource { label, .. } if *label == question.label)) {
            return None;
        }
        let private = fresh.get(&question.type_name, &question.target.name, &id)?;
        Some(Self { question: question.clone(), opinion: opinion.clone(), id, private })
    }
}

/// The reads behind one plan that a caller was shown.
struct ReadsOfPlan {
    actor: ActorId,
    hash: PlanHash,
    at: Timestamp,
    reads: Vec<TargetRead>,
    group_reads: Vec<(QuestionKey, GroupReads)>,
    files: BTreeMap<PathBuf, FileContent>,
}

/// The reads of recently shown plans, oldest first. They exist only in this process's memory.
#[derive(Default)]
pub(crate) struct ShownReads(Mutex<VecDeque<ReadsOfPlan>>);

impl ProviderPlanner {
    /// Creates the cache of provider plans for a request. If the caller was just shown the `approved` plan, it has that plan's reads.
    pub fn provider_plan_cache(
        &self,
        caller: &AuthorisedCaller,
        approved: Option<PlanHash>,
    ) -> ProviderPlanCache {
        let mut provider_plan_cache = ProviderPlanCache::default();
        let recent = self.recent_reads();
        let shown =
            recent.iter().rev().find(|shown| Some(shown.hash) == approved && shown.actor == caller.actor);
        for TargetRead { question, opinion, id, private } in shown.into_iter().flat_map(|shown| &shown.reads)
        {
            provider_plan_cache.opinions.answers.insert(question.key, opinion.clone());
            let asked = if question.is_confined { Asked::Confined } else { Asked::Freely };
            provider_plan_cache.asked.insert(question.key.to_string(), asked);
            provider_plan_cache.fresh.insert(&question.type_name, &question.target.name, id, private.clone());
        }
        for (question, reads) in shown.into_iter().flat_map(|shown| &shown.group_reads) {
            provider_plan_cache.fresh.repeat_reads(*question, reads.clone());
        }
        provider_plan_cache.files = shown.map_or_default(|shown| shown.files.clone());
        provider_plan_cache
    }

    /// Keeps the reads that were made for a plan.
    pub fn keep_reads(
        &self,
        caller: &AuthorisedCaller,
        hash: PlanHash,
        provider_plan_cache: ProviderPlanCache,
    ) {
        let reads = provider_plan_cache.target_reads;
        let answers = provider_plan_cache.opinions.answers.into_iter();
        let group_reads: Vec<_> =
            answers.filter_map(|(question, opinion)| Some((question, opinion.reads?))).collect();
        let files = provider_plan_cache.files;
        if reads.is_empty() && group_reads.is_empty() && files.is_empty() {
            return;
        }
        let mut recent = self.recent_reads();
        if recent.len() == MAX_PLANS {
            recent.pop_front();
        }
        recent.push_back(ReadsOfPlan {
            actor: caller.actor.clone(),
            hash,
            at: self.services.clock.now(),
            reads,
            group_reads,
            files,
        });
        let mut bytes = 0;
        for shown in recent.iter_mut().rev() {
            bytes += shown.files.values().map(|content| content.expose().len()).sum::<usize>();
            if bytes > MAX_FILE_BYTES {
                shown.files.clear();
            }
        }
    }

    /// Locks the kept reads, and drops those that have expired.
    fn recent_reads(&self) -> MutexGuard<'_, VecDeque<ReadsOfPlan>> {
        let mut recent = self.shown_reads.0.lock();
        let now = self.services.clock.now();
        recent.retain_mut(|shown| {
            if now >= shown.at.plus(KEPT_MILLIS) {
                shown.reads.clear();
            }
            now < shown.at.plus(KEPT_FOR_GROUPS_MILLIS)
                && !(shown.reads.is_empty() && shown.group_reads.is_empty() && shown.files.is_empty())
        });
        recent
    }
}
