//! Finds the rows that a source knows only by a former label, name or stack. Otherwise its plan would delete their objects,
//! or create empty ones in their places.
//!
//! | The address was changed by | Its record | A declaration with the former address |
//! |---|---|---|
//! | A failed, canceled or killed operation, which the user may think had no effect | [`InterruptedRenames`], and the rows in the history | Gets the row, if that is in the request. Otherwise it is rejected, since another forma may declare the row |
//! | A rollback, which leaves the later label in the source | Its plan in the history | Gets the row |
//! | A template, since an older one cannot name a newer id as its `alias` | [`FormerIds`] | Gets the row |

use super::stacks::StackDoc;
use formwork_core_model::{
    Action, Desired, Diagnostic, Diagnostics, ErrorCode, Label, Matching, OperationId, OperationRecord, Plan,
    ResourceDesired, Row, RowId, RowRef, StackDesired, StackId, TypeName, is_target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, Provenance, read_entry};
use formwork_engine::Ending;
use formwork_planner::{ObjectName, PlanRequest, ResourceKey, key_of_row, matched_rows, renames_object};
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Reader, Record as _};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The most interrupted operations that a stack remembers.
const MAX_OPERATIONS: usize = 20;
/// The number of a stack's latest operations that are searched for rollbacks.
const SEARCHED_FOR_ROLLBACKS: usize = 100;
/// The number of a stack's latest operations that are searched for moves to other stacks.
const SEARCHED_FOR_MOVES: usize = 10;
/// The most logical ids that a formation remembers.
const MAX_IDS: usize = 10_000;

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
    fn new(operation: &OperationId, plan: &Plan, stack: &StackId) -> Self {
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
    fn rows_of(&self, operation: &OperationId) -> Option<&BTreeSet<RowId>> {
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
            self.0.push(Renames::new(ending.operation, ending.plan, stack));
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

/// The row that last had each logical id, which is a resource's name in a template.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FormerIds(BTreeMap<Label, RowId>);

impl FormerIds {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The row that last had a logical id.
    pub(crate) fn row_of(&self, label: &str) -> Option<&RowId> {
        self.0.get(&Label::from(label))
    }

    /// Adds an operation's renames, and forgets the rows that it deleted or that have their old id again.
    pub fn update(&mut self, ending: &Ending<'_>) {
        for step in &ending.plan.steps {
            if let (Action::Rename { from }, RowRef::Existing(row)) = (&step.action, &step.row)
                && self.0.len() < MAX_IDS
            {
                self.0.insert(from.clone(), row.clone());
            }
        }
        self.0.retain(|label, id| {
            (ending.rows)(&RowRef::Existing(id.clone()))
                .is_none_or(|row| row.is_live() && row.label != *label)
        });
    }

    /// Gives each resource that is declared under a former id the current id of its row as an alias, unless the
    /// template claims that row otherwise. The planner ignores the alias of a resource that has a row of its own.
    pub(crate) fn add_aliases(&self, desired: &mut Desired, rows: &[Row]) {
        if self.is_empty() {
            return;
        }
        let current: BTreeMap<&RowId, &Label> =
            rows.iter().filter(|row| row.is_live()).map(|row| (&row.id, &row.label)).collect();
        for stack in &mut desired.stacks {
            let names = stack
                .resources
                .iter()
                .flat_map(|resource| std::iter::once(&resource.label).chain(&resource.alias));
            let claimed: BTreeSet<Label> = names.cloned().collect();
            for resource in &mut stack.resources {
                // The alias of an older revision may be a former id too.
                let found = (std::iter::once(&resource.label).chain(&resource.alias))
                    .find_map(|label| current.get(self.0.get(label)?).copied());
                let is_free = |label: &&Label| !claimed.contains(*label);
                let has_own =
                    || resource.alias.as_ref().is_some_and(|own| current.values().any(|label| *label == own));
                if let Some(label) = found.filter(is_free)
                    && !has_own()
                {
                    resource.alias = Some(label.clone());
                }
            }
        }
    }
}

/// The aliases that lead declarations to their rows, by the declarations' positions in a request.
#[derive(Debug, Default)]
pub(crate) struct FoundAliases(BTreeMap<usize, Label>);

impl FoundAliases {
    /// Sets them in the desired state for which they were found. Returns whether there are any.
    pub(crate) fn add_to(mut self, desired: &mut Desired) -> bool {
        let has_any = !self.0.is_empty();
        for (position, resource) in desired.resources_mut().enumerate() {
            if let Some(alias) = self.0.remove(&position) {
                resource.alias = Some(alias);
            }
        }
        has_any
    }
}

/// A search for the rows of a request that its declarations mean.
pub(crate) struct FormerRows<'a> {
    pub(crate) reader: &'a dyn Reader,
    pub(crate) request: PlanRequest<'a>,
    /// Whether the source has a row's present label, which it may outside a partial request.
    pub(crate) is_declared: &'a (dyn Fn(&Row) -> bool + Sync),
}

/// A declaration, with the live row that it matches at present.
struct Declaration<'a> {
    stack: &'a StackDesired,
    resource: &'a ResourceDesired,
    own: Option<&'a Row>,
}

impl<'a> FormerRows<'a> {
    /// Pairs each declaration without a row with the undeclared row that it would have had before an interrupted
    /// operation. `recorded` has the records of the request's stacks.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if such a declaration names another object that exists by now; store failures.
    pub(crate) async fn before_interruptions(
        &self,
        recorded: &[&InterruptedRenames],
    ) -> Result<FoundAliases, ControlError> {
        let request = &self.request;
        let mut aliases = FoundAliases::default();
        let mut operations = self.open_renames().await?;
        operations.extend(recorded.iter().flat_map(|stack| stack.0.iter().rev().cloned()));
        if operations.is_empty() {
            return Ok(aliases);
        }
        let (declarations, mut free) = self.present_matches();
        let mut found = Diagnostics::default();
        for renames in operations {
            if !renames.rows.iter().any(|id| free.contains_key(id)) {
                continue;
            }
            let earlier = self.rows_before(&renames.operation).await?;
            for (position, then) in match_earlier(request, &earlier).into_iter().enumerate() {
                let Some(then) = then.map(|row| &earlier[row]) else { continue };
                let Some(row) = free.get(&then.id).copied() else { continue };
                let Declaration { stack, resource, own } = declarations[position];
                let is_decided = resource.import.is_some() || aliases.0.contains_key(&position);
                if is_decided || !renames.rows.contains(&row.id) || (self.is_declared)(row) {
                    continue;
                }
                match own {
                    None => {
                        aliases.0.insert(position, alias_of(request, stack, row).as_str().into());
                        free.remove(&row.id);
                    }
                    // The declaration matches another row by its object's name. That is ambiguous only if `row` was
                    // renamed. An object that kept its name is an item of a list whose labels have shifted.
                    Some(own) if !is_matched_by_label(resource, own) && is_renamed(request, then, row) => {
                        found.push(ambiguous(request, stack, resource, [row, own]));
                        free.remove(&row.id);
                    }
                    Some(_) => {}
                }
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(aliases) }
    }

    /// Pairs each declaration without a row with the undeclared row that had its label before a rollback.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for one without an alias whose label was that of a row which an interrupted operation has moved to
    /// a stack outside the request; store failures.
    pub(crate) async fn by_former_labels(
        &self,
        caller: &AuthorisedCaller,
    ) -> Result<FoundAliases, ControlError> {
        let mut rolled_back = HashMap::new();
        let mut moved = HashMap::new();
        for stack in self.request.desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            let (new_types, undeclared_types) = unpaired_types(stack, self.request.rows);
            if !new_types.is_disjoint(&undeclared_types) {
                rolled_back.extend(self.rolled_back_labels(stack).await?);
            }
            if !new_types.is_empty() {
                moved.extend(self.moved_away(caller, stack).await?);
            }
        }
        let mut aliases = FoundAliases::default();
        if rolled_back.is_empty() && moved.is_empty() {
            return Ok(aliases);
        }
        let (declarations, mut free) = self.present_matches();
        let mut found = Diagnostics::default();
        for (position, Declaration { stack, resource, own }) in declarations.into_iter().enumerate() {
            if own.is_some() || resource.import.is_some() {
                continue;
            }
            let key = (stack.id.clone(), resource.type_name.clone(), resource.label.clone());
            let row = rolled_back.get(&key).and_then(|id| free.remove(id));
            if let Some(row) = row.filter(|row| row.stack == stack.id && !(self.is_declared)(row)) {
                aliases.0.insert(position, row.label.clone());
            } else if resource.alias.is_none()
                && let Some((to, label)) = moved.get(&key)
            {
                found.push(moved_or_new(&self.request, resource, to, label));
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(aliases) }
    }

    /// The declarations in their order, and the rows that none of them matches.
    fn present_matches(&self) -> (Vec<Declaration<'a>>, HashMap<&'a RowId, &'a Row>) {
        let PlanRequest { desired, rows, .. } = self.request;
        let mut free: HashMap<&RowId, &Row> =
            rows.iter().filter(|row| may_be_taken(&self.request, row)).map(|row| (&row.id, row)).collect();
        let mut matched = matched_rows(&self.request).into_iter();
        let mut declarations = Vec::new();
        for stack in &desired.stacks {
            for (resource, own) in stack.resources.iter().zip(matched.by_ref()) {
                let own = own.and_then(|at| rows.get(at)).filter(|row| row.is_live());
                if let Some(row) = own {
                    free.remove(&row.id);
                }
                declarations.push(Declaration { stack, resource, own });
            }
        }
        (declarations, free)
    }

    /// The renames of the operations that have not ended, so that a preview agrees with the run that resumes them.
    async fn open_renames(&self) -> Result<Vec<Renames>, ControlError> {
        let request = &self.request;
        let mut declared = HashSet::new();
        for stack in &request.desired.stacks {
            declared.extend(stack.resources.iter().map(|resource| (&stack.id, &resource.label)));
        }
        let undeclared = (request.rows.iter())
            .filter(|row| !declared.contains(&(&row.stack, &row.label)) && may_be_taken(request, row));
        let stacks: BTreeSet<&StackId> = undeclared.map(|row| &row.stack).collect();
        let mut open = Vec::new();
        for stack in stacks {
            let Some(holder) = self.reader.lease(stack).await? else { continue };
            // An operation that cannot be read is not resumed either.
            if let Ok(Some(plan)) = self.reader.plan_outline(&holder.operation).await {
                open.push(Renames::new(&holder.operation, &plan, stack));
            }
        }
        Ok(open)
    }

    /// The request's live rows as they were before an operation, without those that it has created.
    async fn rows_before(&self, operation: &OperationId) -> Result<Vec<Row>, ControlError> {
        let stacks: BTreeSet<&StackId> = self.request.rows.iter().map(|row| &row.stack).collect();
        let mut changed = HashMap::new();
        let mut created = HashSet::new();
        for stack in stacks {
            let earlier = self.earlier_rows(operation, stack).await?;
            changed.extend(earlier.rows.into_iter().map(|row| (row.id.clone(), row)));
            created.extend(earlier.absent);
        }
        let mut rows = Vec::new();
        for row in self.request.rows.iter().filter(|row| row.is_live() && !created.contains(&row.id)) {
            let mut earlier = changed.remove(&row.id).unwrap_or_else(|| row.clone());
            // The history has no responses, which tell the parts of a provider's identity apart.
            if let (Some(then), Some(now)) = (&mut earlier.current, &row.current) {
                then.echo.clone_from(&now.echo);
            }
            rows.push(earlier);
        }
        Ok(rows)
    }

    /// The row that had each label before a rollback changed it, unless an apply has relabelled that row since.
    async fn rolled_back_labels(
        &self,
        stack: &StackDesired,
    ) -> Result<HashMap<ResourceKey, RowId>, ControlError> {
        let mut labels = HashMap::new();
        // The label of each row, followed back through consecutive rollbacks.
        let mut traced: HashMap<&RowId, Label> =
            self.request.rows.iter().map(|row| (&row.id, row.label.clone())).collect();
        let about_key = HistorySubject::About(&self.request.desired.project).key();
        for operation in self.latest_operations(stack, SEARCHED_FOR_ROLLBACKS).await? {
            let about = self.reader.history_of(&operation.id, &about_key).await?;
            let about = about.and_then(|body| read_entry::<Provenance>(body).ok());
            if about.is_none_or(|about| about.rollback_to.is_none()) {
                continue;
            }
            let Some(plan) = self.reader.plan_outline(&operation.id).await? else { continue };
            for step in plan.steps.iter().filter(|step| step.stack == stack.id) {
                let Action::Rename { from } = &step.action else { continue };
                let Some(id) = step.row.existing() else { continue };
                if let Some(label) = traced.get_mut(id)
                    && *label == step.label
                    && *from != step.label
                {
                    label.clone_from(from);
                    let key = (stack.id.clone(), step.type_name.clone(), from.clone());
                    labels.entry(key).or_insert_with(|| id.clone());
                }
            }
        }
        Ok(labels)
    }

    /// The present stack and label of the rows that an operation has moved from a stack to one outside the request, by
    /// their former addresses. A move that an apply has confirmed is not among them.
    async fn moved_away(
        &self,
        caller: &AuthorisedCaller,
        from: &StackDesired,
    ) -> Result<HashMap<ResourceKey, (String, Label)>, ControlError> {
        let mut moved = HashMap::new();
        for operation in self.latest_operations(from, SEARCHED_FOR_MOVES).await? {
            for (to, name) in operation.stacks.iter().zip(&operation.names) {
                let is_in_request = self.request.desired.stacks.iter().any(|stack| stack.id == *to);
                if is_in_request || is_target_stack(to) || !caller.sees_stack(name) {
                    continue;
                }
                let Ok(Some(record)) = StackDoc::load(self.reader, to.as_str()).await else { continue };
                let unconfirmed = record.doc.interrupted_renames.rows_of(&operation.id);
                // An operation's renames are recorded only when it ends.
                if unconfirmed.is_none() && operation.status.is_final() {
                    continue;
                }
                let mut former = HashMap::new();
                for row in self.earlier_rows(&operation.id, &from.id).await?.rows {
                    if row.stack == from.id && unconfirmed.is_none_or(|rows| rows.contains(&row.id)) {
                        former.insert(row.id.clone(), key_of_row(&row));
                    }
                }
                for row in self.reader.rows(to).await? {
                    if let Some(key) = former.remove(&row.id)
                        && row.is_live()
                        && !(self.is_declared)(&row)
                    {
                        moved.entry(key).or_insert((name.to_string(), row.label));
                    }
                }
            }
        }
        Ok(moved)
    }

    /// The latest operations of a stack, newest first. A damaged record of the history must not stop an apply.
    async fn latest_operations(
        &self,
        stack: &StackDesired,
        limit: usize,
    ) -> Result<Vec<OperationRecord>, ControlError> {
        let key = HistoryKey::of_stack(&self.request.desired.project, &stack.key.name);
        let entries = self.reader.history(&key, None, limit).await?;
        Ok(entries.into_iter().filter_map(|entry| entry.operation.ok()).collect())
    }

    /// The rows of a stack that an operation set out to change; none if that record is damaged.
    async fn earlier_rows(
        &self,
        operation: &OperationId,
        stack: &StackId,
    ) -> Result<EarlierRows, ControlError> {
        let entry = self.reader.history_of(operation, &HistorySubject::Earlier(stack).key()).await?;
        Ok(entry.and_then(|body| read_entry(body).ok()).unwrap_or_default())
    }
}

/// The types of a stack's declarations whose labels no live row of that type has, and the types of its undeclared rows.
fn unpaired_types<'a>(
    stack: &'a StackDesired,
    rows: &'a [Row],
) -> (HashSet<&'a TypeName>, HashSet<&'a TypeName>) {
    let own = rows.iter().filter(|row| row.stack == stack.id && row.is_live());
    let mut undeclared: HashSet<(&TypeName, &Label)> = own.map(|row| (&row.type_name, &row.label)).collect();
    let mut new_types = HashSet::new();
    for resource in &stack.resources {
        if !undeclared.remove(&(&resource.type_name, &resource.label)) {
            new_types.insert(&resource.type_name);
        }
    }
    (new_types, undeclared.into_iter().map(|(type_name, _)| type_name).collect())
}

/// Whether a row has an object in a stack that the request declares.
fn may_be_taken(request: &PlanRequest<'_>, row: &Row) -> bool {
    let is_in_request = request.desired.stacks.iter().any(|stack| stack.id == row.stack)
        || request.moves.sources.contains(&row.stack);
    row.is_live() && is_in_request && !is_target_stack(&row.stack)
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
    let name = |row: &Row| ObjectName::from_object(&*rules, row.current.as_ref()?);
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
    ambiguity(request, resource, message).hint(hint)
}

/// The error for a declaration whose label was that of the object which is now `label` in the stack `to`.
fn moved_or_new(
    request: &PlanRequest<'_>,
    resource: &ResourceDesired,
    to: &str,
    label: &Label,
) -> Diagnostic {
    let message = format!(
        "Cannot tell whether `{}` means the object that an interrupted apply has moved to `{to}/{label}`, or a new one",
        resource.label
    );
    ambiguity(request, resource, message).hint(format!(
        "to take it back, set `alias = \"{to}/{label}\"`, or `alias = \"{to}\"` on the stack if that was renamed. \
         To create a new object, give the resource another label"
    ))
}

fn ambiguity(request: &PlanRequest<'_>, resource: &ResourceDesired, message: String) -> Diagnostic {
    Diagnostic::error(ErrorCode::LooksRenamed, resource.path.clone(), message)
        .refined(ErrorCode::AmbiguousRename)
        .at(request.desired.source_map.place(&resource.path))
}
