//! Finds the rows that a failed, canceled or killed operation has relabelled, renamed or moved.
//!
//! The user may assume that such an operation had no effect, and revert the source or edit it from the old state. The
//! declarations are therefore also matched with the rows as they were before. Otherwise the plan would delete an object
//! that the source knows only by its old label or name.

use crate::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_core_model::{
    Action, Desired, Diagnostic, Diagnostics, ErrorCode, Label, Matching, OperationId, Plan, ResourceDesired,
    Row, RowId, RowRef, StackDesired, StackId, is_target_stack,
};
use formwork_engine::Ending;
use formwork_planner::{ObjectName, PlanRequest, matched_rows, renames_object};
use formwork_services::error::ControlError;
use formwork_store_core::Reader;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The most operations that a stack remembers.
const MAX_OPERATIONS: usize = 20;

/// The interrupted operations of a stack, oldest first, whose renames no later apply has confirmed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct InterruptedRenames(Vec<Renames>);

/// The rows of a stack to which an operation may have given another label, name, stack or target.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Renames {
    operation: OperationId,
    rows: BTreeSet<RowId>,
}

impl Renames {
    /// Collects the rows of a stack that a plan moves, or updates in a way that may rename their objects.
    fn of(operation: &OperationId, plan: &Plan, stack: &StackId) -> Self {
        let mut rows = BTreeSet::new();
        for step in plan.steps.iter().filter(|step| step.stack == *stack) {
            let may_rename = match step.action {
                Action::Rename { .. } => true,
                // The schema of a provider that plans does not say which updates rename.
                Action::Update => renames_object(plan, step) || plan.abilities(&step.type_name).plans,
                _ => false,
            };
            if may_rename {
                rows.extend(step.row.existing().cloned());
            }
        }
        Self { operation: operation.clone(), rows }
    }
}

impl InterruptedRenames {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The rows that an operation may have renamed; `None` if it was not interrupted, or all are confirmed.
    pub fn rows_of(&self, operation: &OperationId) -> Option<&BTreeSet<RowId>> {
        self.0.iter().find(|renames| renames.operation == *operation).map(|renames| &renames.rows)
    }

    /// Updates the record when an operation ends, and returns whether it changed. An operation that failed or was
    /// resumed adds its renames. A successful one that applies a source confirms, and so removes, the rows it planned.
    pub fn update(&mut self, stack: &StackId, ending: &Ending<'_>, applies_source: bool) -> bool {
        let is_interrupted = ending.was_resumed || !ending.has_finished(stack);
        if !is_interrupted && (self.is_empty() || !applies_source) {
            return false;
        }
        let before = self.clone();
        if is_interrupted {
            self.0.push(Renames::of(ending.operation, ending.plan, stack));
        }
        let planned: HashSet<&RowId> =
            ending.plan.steps.iter().filter_map(|step| step.row.existing()).collect();
        for renames in &mut self.0 {
            renames.rows.retain(|id| {
                (is_interrupted || !planned.contains(id))
                    && (ending.rows)(&RowRef::Existing(id.clone())).is_none_or(Row::is_live)
            });
        }
        self.0.retain(|renames| !renames.rows.is_empty());
        if self.0.len() > MAX_OPERATIONS {
            // The oldest stays, since it began at the last state that was applied in full.
            self.0.remove(1);
        }
        *self != before
    }
}

/// The aliases that lead declarations to their rows, by the declarations' positions in a request.
#[derive(Debug, Default)]
pub struct FoundAliases(BTreeMap<usize, Label>);

impl FoundAliases {
    /// Sets them in the desired state for which they were found. Returns whether there are any.
    pub fn add_to(mut self, desired: &mut Desired) -> bool {
        let has_any = !self.0.is_empty();
        let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
        for (position, resource) in resources.enumerate() {
            if let Some(alias) = self.0.remove(&position) {
                resource.alias = Some(alias);
            }
        }
        has_any
    }
}

/// Pairs each declaration without a row with the undeclared row that it would have had before an interrupted operation.
/// `recorded` has the records of the request's stacks. `is_declared` says whether the source has a row's present label,
/// which it may outside a partial request.
///
/// # Errors
/// `VALIDATION_FAILED` if such a declaration names another object that exists by now; store failures.
pub async fn find_aliases(
    reader: &dyn Reader,
    request: &PlanRequest<'_>,
    recorded: &[&InterruptedRenames],
    is_declared: &(dyn Fn(&Row) -> bool + Sync),
) -> Result<FoundAliases, ControlError> {
    let mut aliases = FoundAliases::default();
    let mut operations = open_renames(reader, request).await?;
    operations.extend(recorded.iter().flat_map(|stack| stack.0.iter().rev().cloned()));
    if operations.is_empty() {
        return Ok(aliases);
    }
    let declarations: Vec<(&StackDesired, &ResourceDesired)> = (request.desired.stacks.iter())
        .flat_map(|stack| stack.resources.iter().map(move |resource| (stack, resource)))
        .collect();
    let matched = matched_rows(request);
    // The rows that no declaration matches at present.
    let mut free: HashMap<&RowId, &Row> =
        request.rows.iter().filter(|row| may_be_taken(request, row)).map(|row| (&row.id, row)).collect();
    for row in matched.iter().flatten() {
        free.remove(&request.rows[*row].id);
    }
    let mut found = Diagnostics::default();
    for renames in operations {
        if !renames.rows.iter().any(|id| free.contains_key(id)) {
            continue;
        }
        let earlier = rows_before(reader, request, &renames.operation).await?;
        for (position, then) in match_earlier(request, &earlier).into_iter().enumerate() {
            let Some(then) = then.map(|row| &earlier[row]) else { continue };
            let Some(row) = free.get(&then.id).copied() else { continue };
            let (stack, resource) = declarations[position];
            let is_decided = resource.import.is_some() || aliases.0.contains_key(&position);
            if is_decided || !renames.rows.contains(&row.id) || is_declared(row) {
                continue;
            }
            match matched[position].map(|own| &request.rows[own]).filter(|own| own.is_live()) {
                None => {
                    aliases.0.insert(position, alias_of(request, stack, row).as_str().into());
                    free.remove(&row.id);
                }
                // The declaration matches another row by its object's name. That is ambiguous only if `row` was
                // renamed.
                // An object that kept its name is an item of a list whose labels have shifted.
                Some(own) if !is_matched_by_label(resource, own) && is_renamed(request, then, row) => {
                    found.push(ambiguous(request, stack, resource, [row, own]));
                    free.remove(&row.id);
                }
                Some(_) => {}
            }
        }
    }
    if found.has_errors() {
        return Err(ControlError::invalid_template(&found));
    }
    Ok(aliases)
}

/// The renames of the operations that have not ended, so that a preview agrees with the run that resumes them.
async fn open_renames(reader: &dyn Reader, request: &PlanRequest<'_>) -> Result<Vec<Renames>, ControlError> {
    let mut declared = HashSet::new();
    for stack in &request.desired.stacks {
        declared.extend(stack.resources.iter().map(|resource| (&stack.id, &resource.label)));
    }
    let undeclared = (request.rows.iter())
        .filter(|row| !declared.contains(&(&row.stack, &row.label)) && may_be_taken(request, row));
    let stacks: BTreeSet<&StackId> = undeclared.map(|row| &row.stack).collect();
    let mut open = Vec::new();
    for stack in stacks {
        let Some(holder) = reader.lease(stack).await? else { continue };
        // An operation that cannot be read is not resumed either.
        if let Ok(Some(plan)) = reader.plan_outline(&holder.operation).await {
            open.push(Renames::of(&holder.operation, &plan, stack));
        }
    }
    Ok(open)
}

/// Whether a row has an object in a stack that the request declares.
fn may_be_taken(request: &PlanRequest<'_>, row: &Row) -> bool {
    let is_in_request = request.desired.stacks.iter().any(|stack| stack.id == row.stack)
        || request.moves.sources.contains(&row.stack);
    row.is_live() && is_in_request && !is_target_stack(&row.stack)
}

/// The request's live rows as they were before an operation, without those that it has created.
async fn rows_before(
    reader: &dyn Reader,
    request: &PlanRequest<'_>,
    operation: &OperationId,
) -> Result<Vec<Row>, ControlError> {
    let stacks: BTreeSet<&StackId> = request.rows.iter().map(|row| &row.stack).collect();
    let mut changed = HashMap::new();
    let mut created = HashSet::new();
    for stack in stacks {
        let entry = reader.history_of(operation, &HistorySubject::Earlier(stack).key()).await?;
        // A damaged record of the history must not stop an apply.
        let earlier = entry.and_then(|body| read_entry::<EarlierRows>(body).ok()).unwrap_or_default();
        changed.extend(earlier.rows.into_iter().map(|row| (row.id.clone(), row)));
        created.extend(earlier.absent);
    }
    let mut rows = Vec::new();
    for row in request.rows.iter().filter(|row| row.is_live() && !created.contains(&row.id)) {
        let mut earlier = changed.remove(&row.id).unwrap_or_else(|| row.clone());
        // The history has no responses, which tell the parts of a provider's identity apart.
        if let (Some(then), Some(now)) = (&mut earlier.current, &row.current) {
            then.echo.clone_from(&now.echo);
        }
        rows.push(earlier);
    }
    Ok(rows)
}

/// The index in `earlier` of each declaration's row. An object is also at the target to which it has moved since.
fn match_earlier(request: &PlanRequest<'_>, earlier: &[Row]) -> Vec<Option<usize>> {
    let mut moves = request.moves.clone();
    for row in request.rows {
        if let Some(target) = row.target() {
            moves.reachable.insert((row.id.clone(), target.clone()), true);
        }
    }
    matched_rows(&PlanRequest { rows: earlier, moves: &moves, ..*request })
}

/// Whether a declaration has a row by its label or its alias, and not only by the name of the object.
fn is_matched_by_label(resource: &ResourceDesired, row: &Row) -> bool {
    let prefix = resource.alias.as_ref().and_then(|alias| alias.as_str().strip_suffix(row.label.as_str()));
    resource.label == row.label || prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('/'))
}

/// Whether a row's object has got another name, or may get one by an open call.
fn is_renamed(request: &PlanRequest<'_>, then: &Row, now: &Row) -> bool {
    let Some(rules) = request.catalog.get(&now.type_name) else { return false };
    let name = |row: &Row| ObjectName::of(&*rules, row.current.as_ref()?);
    now.intent.is_some() || name(then) != name(now)
}

/// The alias by which a declaration of `stack` names a row.
fn alias_of(request: &PlanRequest<'_>, stack: &StackDesired, row: &Row) -> String {
    let declared = request.desired.stacks.iter().map(|other| (&other.key, &other.id));
    match declared.chain(request.known).find(|(_, id)| **id == row.stack) {
        Some((key, id)) if *id != stack.id => format!("{}/{}", key.name, row.label),
        _ => row.label.to_string(),
    }
}

/// The error for a declaration that had one object before an interrupted operation, and names another after it.
fn ambiguous(
    request: &PlanRequest<'_>,
    stack: &StackDesired,
    resource: &ResourceDesired,
    [renamed, named]: [&Row; 2],
) -> Diagnostic {
    let message = format!(
        "Cannot tell whether `{}` means the object that an interrupted apply has renamed and left as `{}`, or that of \
         `{}`, which has its name. The other would be deleted",
        resource.label, renamed.label, named.label
    );
    let sign = if stack.matching == Matching::Label { ":" } else { " =" };
    let hint = format!(
        "to keep the renamed object, set `alias{sign} \"{}\"`, and free its name in an earlier apply. To keep the other, \
         set `alias{sign} \"{}\"`",
        alias_of(request, stack, renamed),
        alias_of(request, stack, named)
    );
    Diagnostic::error(ErrorCode::LooksRenamed, resource.path.clone(), message)
        .refined(ErrorCode::AmbiguousRename)
        .at(request.desired.source_map.place(&resource.path))
        .hint(hint)
}
