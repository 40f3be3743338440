//! The present declarations of a request's root modules, and the values of their ephemeral variables. The store has neither.
//!
//! Only a root's code can read its objects, and a read is a plan of that code. So a read and a delete
//! carry the declaration that the request has. Without one, the plugin runs the stored code.

use crate::concurrency::Requester;
use crate::private::{send_reads, set_member, with_requests};
use crate::secrets::inject::FilledProperties;
use formwork_core_model::group::{EphemeralValues, Requested, is_root};
use formwork_core_model::reserved::DECLARED;
use formwork_core_model::{Action, Json, Path, PlanAttachments, RowId, Secret, SecretSlots, Step};
use formwork_planner::{GroupReads, Question};
use formwork_plugin::PlanChangeRequest;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};

static NEXT_PLANNING: AtomicU64 = AtomicU64::new(1);

/// A root module as a request declares it.
#[derive(Clone, Debug)]
pub struct DeclaredRoot {
    /// Its properties with their secrets, and the paths of the unknown and of the secret values.
    call: Secret<Json>,
    /// Whether it comes from a command that applies nothing, such as a destroy.
    is_unplanned: bool,
    requested: Option<Requested>,
    reads: Option<Secret<Json>>,
}

impl DeclaredRoot {
    /// The declaration of a destroy or a drift check: an object with `properties`, and the paths `unknown` and `secret`.
    pub fn unplanned(mut call: Json) -> Self {
        call["isUnplanned"] = true.into();
        Self { call: Secret::new(call), is_unplanned: true, requested: None, reads: None }
    }

    /// The declaration that a question or a step has.
    fn planned(
        properties: &Json,
        [unknown, secret]: [&[Path]; 2],
        requested: Option<&Requested>,
        reads: Option<&Secret<Json>>,
    ) -> Self {
        let call = Secret::new(json!({ "properties": properties, "unknown": unknown, "secret": secret }));
        Self { call, is_unplanned: false, requested: requested.cloned(), reads: reads.cloned() }
    }

    /// The declaration that a step gives an existing root; `None` for any other step.
    pub fn of_step(step: &Step, secrets: &SecretSlots, attachments: &PlanAttachments) -> Option<Self> {
        let declares = matches!(step.action, Action::Update | Action::Replace | Action::Record);
        let after = step.after.as_ref().filter(|after| declares && is_root(&step.type_name, after))?;
        let FilledProperties { value, unknown_paths, secret_paths } =
            FilledProperties::from_slots(after, secrets);
        let reads = attachments.group_reads.get(&step.key());
        let requested = attachments.requested.get(&step.id);
        Some(Self::planned(value.expose(), [&unknown_paths, &secret_paths], requested, reads))
    }

    /// Adds it to the configuration of the root's target.
    pub(crate) fn add_to(&self, config: Secret<Json>) -> Secret<Json> {
        let mut config = with_requests(config, self.requested.as_ref());
        send_reads(&mut config, self.reads.as_ref());
        set_member(&mut config, DECLARED, self.call.expose().clone());
        config
    }
}

/// Makes the reads of an existing root run the declaration of a question from its source. A question about its stored
/// declaration gets the request's instead.
pub(crate) fn share_root(
    request: &mut PlanChangeRequest,
    question: &Question,
    is_of_source: bool,
    reads: Option<&GroupReads>,
) {
    let is_root = is_root(&question.type_name, &question.properties.planned);
    let Some(row) = question.properties.row.as_ref().filter(|_| is_root && question.object.is_some()) else {
        return;
    };
    let requester = Requester::current();
    if is_of_source {
        let root = DeclaredRoot::planned(
            request.properties.expose(),
            [&request.unknown_paths, &request.secret_paths],
            question.requested.as_deref(),
            reads.map(|reads| &reads.0),
        );
        requester.declare_root(row, root);
    } else {
        request.target_config = requester.with_declared_root(row, request.target_config.clone());
    }
}

/// The roots of one request, which its operation shares.
#[derive(Debug)]
pub(crate) struct RequestRoots {
    /// The plugin reuses a root's plan only under the same number.
    planning: AtomicU64,
    ephemeral: Vec<EphemeralValues>,
    declared: Mutex<HashMap<RowId, DeclaredRoot>>,
}

impl RequestRoots {
    pub(crate) fn new(ephemeral: Vec<EphemeralValues>) -> Self {
        let planning = NEXT_PLANNING.fetch_add(1, Ordering::Relaxed).into();
        Self { planning, ephemeral, declared: Mutex::default() }
    }
}

impl Requester {
    /// Begins another planning, which reads all roots again.
    pub fn begin_planning(&self) {
        if let Some(roots) = self.roots() {
            roots.planning.store(NEXT_PLANNING.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
            roots.declared.lock().clear();
        }
    }

    /// The number of its planning, which is 0 for work that belongs to no request.
    pub(crate) fn planning(&self) -> u64 {
        self.roots().map_or(0, |roots| roots.planning.load(Ordering::Relaxed))
    }

    /// Makes the later reads of a row run this declaration. The caller has checked that its code may run.
    pub fn declare_root(&self, row: &RowId, root: DeclaredRoot) {
        if let Some(roots) = self.roots() {
            roots.declared.lock().insert(row.clone(), root);
        }
    }

    /// Drops the declaration of a row that is being written.
    pub(crate) fn forget_root(&self, row: &RowId) {
        if let Some(roots) = self.roots() {
            roots.declared.lock().remove(row);
        }
    }

    pub(crate) fn declared_root(&self, row: &RowId) -> Option<DeclaredRoot> {
        self.roots()?.declared.lock().get(row).cloned()
    }

    /// A target's configuration with the row's declaration, if there is one.
    pub(crate) fn with_declared_root(&self, row: &RowId, config: Secret<Json>) -> Secret<Json> {
        match self.declared_root(row) {
            Some(root) => root.add_to(config),
            None => config,
        }
    }

    /// The same for a delete. The declaration of a replacement is not that of the object which it replaces.
    pub(crate) fn with_destroyed_root(&self, row: &RowId, config: Secret<Json>) -> Secret<Json> {
        match self.declared_root(row) {
            Some(root) if root.is_unplanned => root.add_to(config),
            _ => config,
        }
    }

    /// The values of ephemeral variables that it has for the roots on a target.
    pub fn ephemeral_values(&self, target: &str) -> Vec<&EphemeralValues> {
        let all = self.roots().into_iter().flat_map(|roots| &roots.ephemeral);
        all.filter(|values| values.is_for_target(target)).collect()
    }
}
