//! Rebuilds an operation from its stored plan, rows and journal.

use crate::Resumption;
use crate::concurrency::Requester;
use crate::reads::observe::Observer;
use crate::run::driver::{Driver, DriverParts, PreviousOwner, StartMode};
use crate::run::lease::Lease;
use crate::shared::Shared;
use crate::slots::{SlotError, StoredSlots, open_all, open_plan};
use formwork_core_model::{
    InputLeaf, InputPart, Inputs, OperationId, OperationRecord, Plan, PlanAttachments, Row, RowId, RowRef,
    Timestamp, target_stack,
};
use formwork_engine_core::{Operation, OperationSpec, ReplayError};
use formwork_store_core::{LeaseGuard, Reader, StoreError};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Why an operation can't be recovered.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    /// The store failed; loading can be retried.
    #[error(transparent)]
    Store(StoreError),
    /// The stored data cannot be interpreted.
    #[error("operation `{operation}` can't be read")]
    Unreadable {
        /// The operation's id.
        operation: OperationId,
        /// The cause.
        #[source]
        source: Unreadable,
    },
}

/// The part of an operation that cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unreadable {
    /// A record.
    #[error(transparent)]
    Record(StoreError),
    /// It has no record.
    #[error("its record is missing")]
    NoRecord,
    /// It has no plan.
    #[error("its plan is missing")]
    NoPlan,
    /// One of its secrets.
    #[error(transparent)]
    Slot(#[from] SlotError),
    /// Its journal.
    #[error(transparent)]
    Journal(#[from] ReplayError),
}

impl LoadError {
    fn unreadable(id: &OperationId, source: impl Into<Unreadable>) -> Self {
        Self::Unreadable { operation: id.clone(), source: source.into() }
    }

    /// Classifies an error of the store: a record that is damaged or too new is permanent, and anything else can be
    /// retried.
    fn of_store(id: &OperationId, error: StoreError) -> Self {
        match error {
            StoreError::Unreadable { .. } | StoreError::Newer { .. } => {
                Self::unreadable(id, Unreadable::Record(error))
            }
            other => Self::Store(other),
        }
    }
}

/// An operation as its journal describes it.
pub(crate) struct Replayed {
    record: OperationRecord,
    pub(crate) operation: Operation,
    stored_slots: StoredSlots,
}

/// Rebuilds an operation's state machine. It only reads, and so needs no lease.
pub(crate) async fn replay(shared: &Shared, id: &OperationId) -> Result<Replayed, LoadError> {
    let stored = |error| LoadError::of_store(id, error);
    let reader = shared.store.reader();
    let record = reader.operation(id).await.map_err(stored)?;
    let record = record.ok_or_else(|| LoadError::unreadable(id, Unreadable::NoRecord))?;
    let plan = reader.plan(id).await.map_err(stored)?;
    let plan = plan.ok_or_else(|| LoadError::unreadable(id, Unreadable::NoPlan))?;
    let sealed = reader.slots(id).await.map_err(stored)?;
    let whole = open_plan(&shared.key, id, &sealed).map_err(|error| LoadError::unreadable(id, error))?;
    let plan = whole.map_or(plan, Arc::new);
    let journal = reader.journal(id).await.map_err(stored)?;
    let rows = rows_of(&*reader, &plan).await.map_err(stored)?;
    let stored_slots = StoredSlots::from_rows(&rows);
    let spec = OperationSpec {
        id: id.clone(),
        plan,
        rows,
        actor: record.actor.clone(),
        // Both are taken from the journal.
        seed: 0,
        minted: Vec::new(),
        key: shared.key.clone(),
        limits: shared.options.limits.clone(),
    };
    let mut operation =
        Operation::replay(spec, &journal).map_err(|error| LoadError::unreadable(id, error))?;
    if formwork_store_core::is_restored(&record) {
        operation.note_restored();
    }
    Ok(Replayed { record, operation, stored_slots })
}

/// Loads an operation that was taken over, and builds the driver that resumes it.
pub(crate) async fn load(
    shared: &Arc<Shared>,
    id: &OperationId,
    guard: LeaseGuard,
    asked_at: Timestamp,
    previous_owner: PreviousOwner,
    resumption: &Resumption,
) -> Result<Driver, LoadError> {
    // Start renewing first, because reading a large plan may take longer than the lease lasts.
    let lease = Lease::keep(shared, guard, asked_at);
    let Replayed { record, mut operation, stored_slots } = replay(shared, id).await?;
    let sealed = shared.store.reader().slots(id).await.map_err(|error| LoadError::of_store(id, error))?;
    let mut slots = open_all(&shared.key, id, &sealed).map_err(|error| LoadError::unreadable(id, error))?;
    let attachments = PlanAttachments::take_from(&mut slots);
    let requester = Requester::resumed(attachments.parallelism);
    if let Resumption::Settle { confirmed_undos } = resumption {
        let request = shared.store.reader().cancel_request(id).await;
        operation
            .wind_down(confirmed_undos.clone(), request.map_err(|error| LoadError::of_store(id, error))?);
    }
    let parts = DriverParts {
        observer: Observer::new(shared, record.project, record.actor),
        // The original request's trace context is not stored.
        trace: None,
        operation,
        slots,
        attachments,
        stored_slots,
        lease,
        start_mode: StartMode::Resume { previous_owner },
        requester,
    };
    Ok(Driver::new(shared, parts))
}

/// Loads all rows of the plan's stacks, the rows of other stacks that its steps refer to, and the project's
/// targets, which objects being deleted may also be on.
async fn rows_of(reader: &dyn Reader, plan: &Plan) -> Result<Vec<Row>, StoreError> {
    let mut rows = Vec::new();
    for stack in &plan.stacks {
        rows.extend(reader.rows(&stack.id).await?);
    }
    let targets = target_stack(&plan.project);
    if plan.stacks.iter().all(|stack| stack.id != targets) {
        rows.extend(reader.rows(&targets).await?);
    }
    let mut missing = referred(plan);
    for row in &rows {
        missing.remove(&row.id);
    }
    for id in missing {
        rows.extend(reader.row(&id).await?);
    }
    Ok(rows)
}

/// The existing rows that a plan names anywhere.
fn referred(plan: &Plan) -> BTreeSet<RowId> {
    let mut rows = BTreeSet::new();
    let mut add = |row: &RowRef| {
        if let RowRef::Existing(id) = row {
            rows.insert(id.clone());
        }
    };
    for step in &plan.steps {
        add(&step.row);
        step.references.iter().for_each(&mut add);
    }
    let outputs = plan.stacks.iter().flat_map(|stack| stack.outputs.values().chain(&stack.metadata));
    let inputs = plan.steps.iter().filter_map(|step| step.inputs.as_ref());
    for tree in outputs.chain(inputs) {
        add_bound(tree, &mut add);
    }
    rows
}

/// Calls `add` with the row of each reference in a value, including those in strings and formulas.
fn add_bound(tree: &Inputs, add: &mut impl FnMut(&RowRef)) {
    tree.for_each_leaf(&mut |_, leaf| match leaf {
        InputLeaf::Ref(bound) => add(&bound.row),
        InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => parts.iter().for_each(|part| {
            if let InputPart::Ref(bound) = part {
                add(&bound.row);
            }
        }),
        InputLeaf::Secret { .. } | InputLeaf::Kept(_) => {}
    });
}
