//! The values that data sources gave to the targets of recent plans.
//!
//! Such a data source often gives a new token at each read. An approved plan is made again when it is applied, and would
//! then never match. It is therefore made with the values that it was shown with; its operation renews the credentials.

use crate::deploy::{Clearance, Consultant, Consultation, each_ref};
use formwork_core_model::{ActorId, Desired, NativeId, PlanHash, RefTarget, TARGET_TYPE, Timestamp};
use formwork_engine::FreshPrivate;
use formwork_planner::{Opinion, Question, data_id};
use formwork_plugin::Private;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How long the values are kept, in milliseconds. Tokens often last 15 minutes.
const KEPT_MILLIS: u64 = 600_000;
/// The most plans whose values are kept.
const MOST_PLANS: usize = 64;

/// One read of a data source that a target refers to.
#[derive(Clone, Debug)]
pub(super) struct TargetRead {
    question: Question,
    opinion: Opinion,
    id: NativeId,
    private: Private,
}

impl TargetRead {
    /// `None` unless the answer has the values of such a data source.
    pub(in crate::deploy) fn of(
        desired: &Desired,
        (question, opinion): (&Question, &Opinion),
        fresh: &FreshPrivate,
    ) -> Option<Self> {
        let id = data_id(opinion.values.as_ref()?);
        let mut is_referred_to = false;
        let resources = desired.stacks.iter().flat_map(|stack| &stack.resources);
        for target in resources.filter(|it| it.type_name.as_str() == TARGET_TYPE) {
            target.properties.for_each_leaf(&mut |_, leaf| {
                each_ref(leaf, &mut |reference| {
                    is_referred_to |=
                        matches!(&reference.to, RefTarget::Resource { label, .. } if *label == question.label);
                });
            });
        }
        let private =
            fresh.get(&question.type_name, &question.target.name, &id).filter(|_| is_referred_to)?;
        Some(Self { question: question.clone(), opinion: opinion.clone(), id, private })
    }
}

struct Shown {
    actor: ActorId,
    hash: PlanHash,
    until: Timestamp,
    reads: Vec<TargetRead>,
}

/// They are only in this process's memory, oldest first.
#[derive(Default)]
pub(in crate::deploy) struct ShownReads(Mutex<VecDeque<Shown>>);

impl Consultant {
    /// Starts the consultation for a plan. If the caller was just shown the `approved` plan, it has that plan's reads.
    pub(crate) fn consultation(&self, p: &Clearance, approved: Option<PlanHash>) -> Consultation {
        let mut consultation = Consultation::default();
        let recent = self.recent_reads();
        let shown = recent.iter().rev().find(|it| Some(it.hash) == approved && it.actor == p.actor);
        for TargetRead { question, opinion, id, private } in shown.into_iter().flat_map(|it| &it.reads) {
            consultation.opinions.answers.insert(question.key, opinion.clone());
            consultation.fresh.insert(&question.type_name, &question.target.name, id, private.clone());
        }
        consultation
    }

    /// Keeps the reads that a plan's consultation made.
    pub(crate) fn keep_reads(&self, p: &Clearance, hash: PlanHash, consultation: Consultation) {
        let reads = consultation.target_reads;
        if reads.is_empty() {
            return;
        }
        let mut recent = self.recent_reads();
        if recent.len() == MOST_PLANS {
            recent.pop_front();
        }
        let until = self.clock.now().plus(KEPT_MILLIS);
        recent.push_back(Shown { actor: p.actor.clone(), hash, until, reads });
    }

    fn recent_reads(&self) -> MutexGuard<'_, VecDeque<Shown>> {
        let mut recent = self.shown_reads.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.clock.now();
        recent.retain(|it| now < it.until);
        recent
    }
}
