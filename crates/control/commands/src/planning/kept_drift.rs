//! `--on-drift keep`: leaves the drifted resources that an edit does not change as they are.
//!
//! Their observations are hidden from the planner, which then finds nothing to do, so their rows stay as they were applied.
//! One that gets a change all the same has been edited. It gets its observation back, and its drift stops the plan as usual,
//! unless it is a call that can [leave out](super::kept_objects) its drifted objects.

use super::{FormaPlanInput, FormaPlanner};
use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::{
    Action, BoundRef, Diagnostic, ErrorCode, InputLeaf, InputPart, Json, Observation, Path, Plan, RefPath,
    Row, RowId, RowRef, Segment, Stored, same,
};
use formwork_deploy::assess::overwrite::lost::awaiting_repair;
use formwork_deploy::authorise::Clearance;
use formwork_deploy::observe::drift::read_marks::is_unwritten;
use formwork_deploy::observe::drift::{DriftFound, ResourceDrift};
use formwork_engine::Share;
use formwork_forma_model::Forma;
use formwork_planner::matched_rows;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The drift that a plan keeps.
#[derive(Default)]
pub(crate) struct KeptDrift {
    hidden: BTreeMap<RowId, Kept>,
    /// The rows whose observations have been looked at.
    examined: BTreeSet<RowId>,
    /// The paths of the declarations whose drift is to be overwritten.
    forced: BTreeSet<Path>,
    /// The warnings about the objects that calls leave out.
    objects: Vec<Diagnostic>,
}

struct Kept {
    observation: Observation,
    /// It has the path of the declaration.
    warning: Diagnostic,
    /// The response to the last write, which answers references while the observation is hidden.
    echo: Json,
}

impl Kept {
    /// Whether a reference would get a value that the live object no longer has.
    fn is_stale_at(&self, asked: &RefPath) -> bool {
        fn child<'v>(value: &'v Json, segment: &Segment) -> Option<&'v Json> {
            match segment {
                Segment::Key(key) if !value.is_array() => value.get(&**key),
                _ => value.get(segment.position()?),
            }
        }
        let Observation::Present { properties, .. } = &self.observation else { return true };
        let path = match asked {
            RefPath::NativeId => return false,
            RefPath::Property(path) => path.clone(),
            RefPath::Output(name) => Path::of([name]),
        };
        let live = properties.comparable();
        let was = path.segments().iter().try_fold(&self.echo, child);
        let is = path.segments().iter().try_fold(&live, child);
        !same(was.unwrap_or(&Json::Null), is.unwrap_or(&Json::Null))
    }
}

impl FormaPlanner {
    /// Hides the drift of the resources that need no change otherwise. `forced` has the paths of the declarations that
    /// `--force` names.
    pub(crate) async fn keep_drift(
        &self,
        clearance: &Clearance,
        forma: &Forma,
        forced: BTreeSet<Path>,
        input: &mut FormaPlanInput,
    ) -> Result<KeptDrift, ControlError> {
        let mut kept = KeptDrift { forced, ..KeptDrift::default() };
        self.hide_new_drift(clearance, input, &mut kept).await?;
        while !kept.hidden.is_empty() || input.consultation.may_read_more() {
            let planned = self.consulted_plan(clearance, input).await;
            // With `--refresh changed`, planning reads further objects.
            if self.hide_new_drift(clearance, input, &mut kept).await? {
                continue;
            }
            let needed = match &planned {
                Ok(output) => kept.needed_by(&output.plan),
                Err(error) => kept.named_in(error),
            };
            if needed.is_empty() {
                break;
            }
            for row in needed {
                input.consultation.stop_keeping_drift(&row);
                input.exclusion.unread.remove(&row);
                if let Some(Kept { observation, .. }) = kept.hidden.remove(&row) {
                    input.observed.insert(row, observation);
                }
            }
        }
        kept.objects = Box::pin(self.keep_objects(clearance, forma, input)).await;
        Ok(kept)
    }

    /// Hides the drift in the observations that are new. Returns whether there was any.
    async fn hide_new_drift(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
        kept: &mut KeptDrift,
    ) -> Result<bool, ControlError> {
        let mut rows: Vec<Row> = Vec::new();
        let mut paths = BTreeMap::new();
        let mut matched = matched_rows(&input.request(self)).into_iter();
        for stack in &input.desired.stacks {
            for (resource, at) in stack.resources.iter().zip(&mut matched) {
                let Some(row) = at.map(|at| &input.rows[at]) else { continue };
                let is_forced = kept.forced.contains(&resource.path);
                // A root can have changes without an edit, which only its plan shows.
                let is_root =
                    is_module_call(&resource.type_name) && CallView::of(&resource.properties).is_root();
                // The differences after an unfinished call may be Formwork's own, and an import needs the read.
                let may_keep = !is_forced
                    && !is_root
                    && row.intent.is_none()
                    && !row.is_unready()
                    && resource.import.is_none();
                if may_keep && input.observed.contains_key(&row.id) && kept.examined.insert(row.id.clone()) {
                    rows.push(row.clone());
                    paths.insert(row.id.clone(), resource.path.clone());
                }
            }
        }
        if rows.is_empty() {
            return Ok(false);
        }
        let observer = &self.pipeline.observer;
        let project = &input.desired.project;
        let found = observer
            .drift_of_rows(clearance, project, &rows, &input.rows, &input.observed, Share::Whole)
            .await?;
        let remains = observer
            .remains(clearance, &input.desired, &input.relocations, &input.rows, &input.observed)
            .await?;
        let before = kept.hidden.len();
        let differences = found.values().collect();
        let own = awaiting_repair(&self.services, project, &rows, differences).await?;
        for (row, drift) in found.into_iter().filter(|(row, _)| !own.contains(row)) {
            let live = match input.observed.get(&row) {
                Some(Observation::Present { properties, .. }) => Some(properties),
                _ => remains.get(&row),
            };
            let (Some(message), Some(path)) = (message(&drift, live), paths.remove(&row)) else { continue };
            let Some(observation) = input.observed.remove(&row) else { continue };
            let place = input.desired.source_map.place(&path);
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, path, message).at(place);
            input.consultation.keep_drift(&row);
            input.exclusion.unread.insert(row.clone());
            let object = rows.iter().find(|other| other.id == row).and_then(|own| own.current.as_ref());
            let echo = object.map(|object| object.echo.comparable()).unwrap_or_default();
            kept.hidden.insert(
                row,
                Kept { observation, warning: warning.hint("`formwork drift` shows the change"), echo },
            );
        }
        Ok(kept.hidden.len() > before)
    }
}

/// The warning about kept drift; `None` if it is not known to be somebody's change. `live` is the read or the remains.
fn message(drift: &ResourceDrift, live: Option<&Stored>) -> Option<String> {
    let is_by_hand = |path: &Path| live.is_none_or(|live| !is_unwritten(live, path));
    let verb = match &drift.found {
        DriftFound::Gone if live.is_none() => "deleted",
        DriftFound::Gone if is_by_hand(&Path::root()) => "changed",
        DriftFound::Changed(changes) if changes.iter().any(|change| is_by_hand(&change.path)) => "changed",
        _ => return None,
    };
    Some(format!(
        "`{}` was {verb} since it was last applied; `--on-drift keep` leaves it so",
        drift.logical_id
    ))
}

impl KeptDrift {
    /// The hidden rows that a plan changes, and those whose deleted objects or drifted values its changes refer to.
    fn needed_by(&self, plan: &Plan) -> BTreeSet<RowId> {
        let is_gone = |row: &&RowId| {
            matches!(self.hidden.get(*row), Some(Kept { observation: Observation::Gone { .. }, .. }))
        };
        let mut needed = BTreeSet::new();
        for step in &plan.steps {
            if step.action.has_effect() || step.has_inputs() {
                needed.extend(step.row.existing().filter(|row| self.hidden.contains_key(*row)).cloned());
            }
            if matches!(step.action, Action::Create | Action::Update | Action::Replace) {
                needed.extend(step.references.iter().filter_map(RowRef::existing).filter(is_gone).cloned());
            }
            if matches!(step.action, Action::Create | Action::Update | Action::Replace | Action::Read)
                && let Some(inputs) = &step.inputs
            {
                inputs.for_each_leaf(&mut |_, leaf| match leaf {
                    InputLeaf::Ref(bound) => needed.extend(self.stale_row(bound)),
                    InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => {
                        for part in parts {
                            if let InputPart::Ref(bound) = part {
                                needed.extend(self.stale_row(bound));
                            }
                        }
                    }
                    InputLeaf::Secret { .. } | InputLeaf::Kept(_) => {}
                });
            }
        }
        needed
    }

    /// The row of a reference, if it is hidden and the referenced value has drifted.
    fn stale_row(&self, bound: &BoundRef) -> Option<RowId> {
        let row = bound.row.existing()?;
        self.hidden.get(row)?.is_stale_at(&bound.reference.path).then(|| row.clone())
    }

    /// The hidden rows that an error is about. Their declarations may fit the live objects.
    fn named_in(&self, error: &ControlError) -> BTreeSet<RowId> {
        let is_named =
            |kept: &Kept| error.diagnostics.iter().any(|found| kept.warning.path.contains(&found.path));
        self.hidden.iter().filter(|(_, kept)| is_named(kept)).map(|(row, _)| row.clone()).collect()
    }

    /// A warning for each resource that the final plan keeps.
    ///
    /// # Errors
    /// `DRIFTED` if a cascade has reached one.
    pub(super) fn into_warnings(self, plan: &Plan) -> Result<Vec<Diagnostic>, ControlError> {
        if !self.needed_by(plan).is_empty() {
            let message =
                "A drifted resource must follow another's change. To see its drift, pass `--on-drift stop`.";
            return Err(ControlError::new(ErrorCode::Drifted, message));
        }
        let mut warnings: Vec<_> = self.hidden.into_values().map(|kept| kept.warning).collect();
        warnings.extend(self.objects);
        warnings.sort_by(|left, right| left.path.cmp(&right.path));
        Ok(warnings)
    }
}
