//! Which project of formae, and which file, a stack was applied from.
//!
//! "Project" here is a directory of formae with an id, not the tenant that [`ProjectId`] names.

use super::{NamedStack, StackDoc, StackRecord, stacks_labelled, stacks_with};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Mode, Path, ProjectId, Row, RowId};
use formwork_deploy::assess::GuardContext;
use formwork_deploy::shared::request::options::{RequestOptions, RequestSource};
use formwork_deploy::shared::steps::{deletes_for_good, stack_name};
use formwork_forma_model::{Forma, Part, PartOwner};
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use formwork_services::services::Services;
use formwork_store_core::{Reader, StackFacet};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The options of a request that decide which stacks are its own. A saved request keeps them in this form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    project: Option<String>,
    pub(crate) file: Option<String>,
    environment: Option<EnvironmentName>,
    take_over: bool,
    #[serde(default)]
    lacks_id: bool,
    #[serde(default)]
    has_moved: bool,
}

impl Origin {
    pub fn from_options(options: &RequestOptions) -> Self {
        Self {
            project: options.source.project.clone(),
            file: options.source.file.clone(),
            environment: options.environment.clone(),
            take_over: options.take_over,
            lacks_id: options.source.lacks_id,
            has_moved: options.source.has_moved,
        }
    }

    /// This origin with the file that a stack belongs to, if the forma is merged.
    #[must_use]
    pub(crate) fn of_stack(&self, forma: &Forma, stack: &str) -> Self {
        self.of_part(forma.part_of(stack))
    }

    /// This origin with the file of a part, and with its project if it has one of its own.
    #[must_use]
    pub(crate) fn of_part(&self, part: Option<&Part>) -> Self {
        if let Some(PartOwner { project, file, environment }) = part.and_then(|part| part.owner.clone()) {
            let environment = environment.and_then(|name| EnvironmentName::new(&name).ok());
            return Self { project: Some(project), file: Some(file), environment, ..*self };
        }
        let file = part.map(|part| &part.source).or(self.file.as_ref());
        Self { file: file.cloned(), ..self.clone() }
    }

    /// The options of a request that runs a saved one with this origin.
    pub fn restored(self, options: RequestOptions) -> RequestOptions {
        let Self { project, file, environment, take_over, lacks_id, has_moved } = self;
        let source = RequestSource { project, file, lacks_id, has_moved };
        RequestOptions { source, environment, take_over, ..options }
    }

    /// The id of the project, if it has one.
    pub(crate) fn project(&self) -> Option<&str> {
        self.project.as_deref()
    }

    /// Whether the request says where it comes from. Those of policies, and of commands outside a project, do not.
    pub(crate) fn is_known(&self) -> bool {
        self.project.is_some() || self.file.is_some() || self.lacks_id
    }

    /// Whether ownership restricts the request: its project has an id and `take_over` is not set.
    pub(crate) fn is_restricted(&self) -> bool {
        self.project.is_some() && !self.take_over
    }

    /// Whether `--take-over` was given.
    pub(crate) fn may_take_over(&self) -> bool {
        self.take_over
    }

    /// Whether a stack, of any project, has an environment that the request is not for. A request that names neither a
    /// project nor an environment is not restricted.
    pub(crate) fn is_of_other_environment(&self, stack: &StackDoc) -> bool {
        (self.project.is_some() || self.environment.is_some())
            && stack.source_environment.is_some()
            && stack.source_environment != self.environment
    }

    /// [`check`](Self::check) for stacks that a request changes indirectly: by a cascade, or by moving a resource out.
    /// Those are applied from other files anyway, so only their project counts, and in either mode.
    pub(crate) fn check_reached(&self, stacks: &[StackDoc]) -> Result<Vec<Diagnostic>, ControlError> {
        let owned = |stack: &&StackDoc| {
            stack.source_project.is_some() && stack.source_project != self.project
                || self.other_environment(stack).is_some()
        };
        let stacks: Vec<StackDoc> = stacks.iter().filter(owned).cloned().collect();
        let hint = "this plan changes resources of that stack; pass `--take-over` to allow it";
        self.findings(Mode::Reconcile, &stacks, None, hint, hint)
    }

    /// Warnings for the stacks that were last applied from somewhere else. A destroy counts as a reconcile.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if a reconcile names a stack of another project, or any request one of another environment,
    /// and does not take it over.
    pub(crate) fn check(
        &self,
        mode: Mode,
        stacks: &[StackDoc],
        forma: Option<&Forma>,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let [project_hint, environment_hint] = if forma.is_some() {
            [
                "give this stack another label, or pass `--take-over` if it is the same stack",
                "make the stack's label depend on a variable that differs between the environments, or pass \
                 `--take-over` to move the stack",
            ]
        } else {
            [
                "run this command in that project, or pass `--take-over`",
                "run this command in that environment, or pass `--take-over`",
            ]
        };
        self.findings(mode, stacks, forma, project_hint, environment_hint)
    }

    /// Rejects deletes in stacks that another project owns, or whose resources another file declares. `losing` are the
    /// stacks in which a plan deletes something.
    ///
    /// Only the client can tell a second file from a renamed one. So the error lists the earlier files, and the client
    /// repeats its request if the stacks have moved out of them.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`, unless the request takes the stacks over.
    pub(crate) fn check_deletes(
        &self,
        losing: &[StackDoc],
        forma: Option<&Forma>,
    ) -> Result<(), ControlError> {
        let mut errors = Vec::new();
        let mut earlier_files = Vec::new();
        for stack in losing.iter().filter(|_| !self.take_over) {
            let label = forma.and_then(|forma| label_in(forma, &stack.label));
            let own = self.of_part(forma.zip(label).and_then(|(forma, label)| forma.part_of(label)));
            let is_declared = forma
                .zip(label)
                .is_some_and(|(forma, label)| forma.stacks.iter().any(|stack| *stack.label == *label));
            let is_foreign = |owner: &&String| own.is_known() && own.project.as_ref() != Some(owner);
            let (owner, hint) = if let Some(project) = stack.source_project.as_ref().filter(is_foreign) {
                let hint = "run this command in that project, use another name for this stack, or pass `--take-over`";
                (format!("belongs to the project `{project}`"), hint)
            } else if let Some(earlier) = label.and_then(|_| own.second_to(stack, is_declared)) {
                earlier_files.push(json!({ "stack": stack.label, "file": earlier, "new_file": own.file }));
                let hint = "give this stack another label, pass `--mode patch` if this file is a patch, or pass \
                            `--take-over` if it is now the stack's source";
                (format!("is declared by `{earlier}`"), hint)
            } else {
                continue;
            };
            let message =
                format!("The stack `{}` {owner}, and this plan would delete objects of it", stack.label);
            errors.push(finding(Diagnostic::error, forma, label.unwrap_or(&stack.label), message).hint(hint));
        }
        if errors.is_empty() {
            return Ok(());
        }
        let error = ControlError::validation("Another project or file owns the stack. Nothing was changed.");
        Err(error.with_diagnostics(errors).with_meta(json!({ "earlier_files": earlier_files })))
    }

    /// The other file that declares a stack's resources, if there is one. `is_declared` is false if this origin's file only
    /// refers to the stack, as a patch does.
    fn second_to<'s>(&self, stack: &'s StackDoc, is_declared: bool) -> Option<&'s String> {
        let (own, earlier) = self.file.as_ref().zip(stack.resources_file.as_ref())?;
        let (own, path) = (std::path::Path::new(own), std::path::Path::new(earlier));
        // A file outside the project that owns the stack has no claim against it.
        let is_outsider = stack.source_project.is_some() && path.is_absolute();
        // Without an id the paths are absolute, so a file that the client lacks may be in another clone.
        let may_move = is_declared || self.project.is_some() || own.file_name() == path.file_name();
        (own != path && !is_outsider && !(self.has_moved && may_move)).then_some(earlier)
    }

    /// Compares this origin with each stack's, and returns the differences as warnings or as an error.
    fn findings(
        &self,
        mode: Mode,
        stacks: &[StackDoc],
        forma: Option<&Forma>,
        project_hint: &str,
        environment_hint: &str,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut errors = Diagnostics::default();
        let mut warnings = Vec::new();
        let mut owner = "project";
        for stack in stacks {
            let own = self.of_part(forma.and_then(|forma| forma.part_of(&stack.label)));
            let Some(message) = own.difference(mode, stack) else { continue };
            let is_elsewhere = own.other_environment(stack).is_some();
            // Another environment's stack is refused in either mode, and another project's only in a reconcile.
            if (is_elsewhere || own.is_foreign(stack) && mode == Mode::Reconcile) && !self.take_over {
                let hint = if is_elsewhere { environment_hint } else { project_hint };
                owner = if is_elsewhere { "environment" } else { owner };
                errors.push(finding(Diagnostic::error, forma, &stack.label, message).hint(hint));
            } else {
                warnings.push(finding(Diagnostic::warning, forma, &stack.label, message));
            }
        }
        if errors.has_errors() {
            let error =
                ControlError::validation(format!("Another {owner} owns the stack. Nothing was changed."));
            return Err(error.with_diagnostics(errors.errors().cloned()));
        }
        Ok(warnings)
    }

    /// Whether this origin and a stack both have a project, and not the same one.
    fn is_foreign(&self, stack: &StackDoc) -> bool {
        self.project.as_ref().zip(stack.source_project.as_ref()).is_some_and(|(a, b)| a != b)
    }

    /// The environment of a stack of this project, if the request is for another one or for none. A request that names
    /// neither a project nor an environment is not restricted.
    fn other_environment<'s>(&self, stack: &'s StackDoc) -> Option<&'s EnvironmentName> {
        let is_restricted = (self.project.is_some() || self.environment.is_some()) && !self.is_foreign(stack);
        stack
            .source_environment
            .as_ref()
            .filter(|environment| is_restricted && self.environment.as_ref() != Some(environment))
    }

    /// The environment that a stack has after this origin has applied it. The first apply for an environment claims the
    /// stack even if nothing else changes, since the next might be another environment's.
    pub(crate) fn environment_after(&self, mode: Mode, stack: &StackDoc) -> Option<EnvironmentName> {
        if self.take_over && mode == Mode::Reconcile {
            return self.environment.clone();
        }
        let claimed = if self.is_foreign(stack) { None } else { self.environment.as_ref() };
        stack.source_environment.as_ref().or(claimed).cloned()
    }

    /// A message that says where a stack was applied from, if that differs from this origin. A patch is usually a
    /// separate file, so only its project counts.
    fn difference(&self, mode: Mode, stack: &StackDoc) -> Option<String> {
        let label = &stack.label;
        if let Some(other) = self.other_environment(stack) {
            let own = self.environment.as_ref().map_or_default(|own| format!(", not to `{own}`"));
            return Some(format!("The stack `{label}` belongs to the environment `{other}`{own}"));
        }
        if !self.is_known() {
            return None;
        }
        match (
            stack.source_project.as_ref().filter(|owner| self.project.as_ref() != Some(owner)),
            &stack.source_file,
        ) {
            (Some(owner), Some(file)) => Some(format!(
                "The stack `{label}` belongs to the project `{owner}` and was last applied from `{file}`"
            )),
            (Some(owner), None) => Some(format!("The stack `{label}` belongs to the project `{owner}`")),
            (None, Some(file))
                if mode == Mode::Reconcile && self.file.as_ref().is_some_and(|own| own != file) =>
            {
                Some(format!("The stack `{label}` was last applied from another file: `{file}`"))
            }
            (None, _) => None,
        }
    }

    /// Whether this origin asks to change a stack's owner or file.
    pub(crate) fn takes_over(&self, stack: &StackDoc) -> bool {
        let is_other_file = self.file.is_some() && self.file != stack.source_file;
        self.take_over && (self.project != stack.source_project || is_other_file)
    }

    /// Whether a stack was last applied from this file. Without a project, the path is absolute and decides alone.
    pub(crate) fn has_applied(&self, stack: &StackDoc) -> bool {
        self.is_from(stack.source_file.as_deref(), stack)
    }

    /// The stacks that it [has applied](Self::has_applied), ordered by label.
    pub(crate) async fn applied_stacks(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<Vec<StackRecord>, ControlError> {
        let Some(file) = &self.file else { return Ok(Vec::new()) };
        let mut records = stacks_with(reader, project, StackFacet::File(file)).await?;
        records.retain(|record| self.has_applied(&record.doc));
        Ok(records)
    }

    /// Whether a stack's resources were last declared by this file.
    pub(crate) fn has_declared_resources(&self, stack: &StackDoc) -> bool {
        self.is_from(stack.resources_file.as_deref(), stack)
    }

    /// Whether another file last declared a stack's resources, and the client has found that it no longer does.
    pub(crate) fn is_successor(&self, stack: &StackDoc) -> bool {
        self.has_moved && stack.resources_file.is_some() && stack.resources_file != self.file
    }

    /// Whether this origin has the recorded `file`, and the stack's project and environment.
    fn is_from(&self, file: Option<&str>, stack: &StackDoc) -> bool {
        self.file.is_some()
            && self.file.as_deref() == file
            && self.other_environment(stack).is_none()
            && (self.project.is_none() || self.project == stack.source_project)
    }

    /// Whether a stack was last applied from the same project and environment, but from another file.
    pub(crate) fn is_other_file(&self, stack: &StackDoc) -> bool {
        self.project == stack.source_project
            && self.other_environment(stack).is_none()
            && self.file.as_ref().zip(stack.source_file.as_ref()).is_some_and(|(own, other)| own != other)
    }

    /// Records this origin on a stack that it reconciles. A project without an id leaves the owner as it is, unless it
    /// takes the stack over, which then has none.
    pub(crate) fn record(&self, stack: &mut StackDoc) {
        if self.take_over || stack.source_project.is_none() {
            stack.source_project.clone_from(&self.project);
        }
        stack.source_file.clone_from(&self.file);
    }
}

/// The owners of a plan's stacks when a project with an id made it. A plan file keeps them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Owners {
    project: String,
    /// By the stack's label; a stack without an owner is left out.
    pub(crate) stacks: BTreeMap<String, String>,
}

impl Owners {
    /// `None` for a project without an id, which ownership does not restrict.
    pub(crate) fn from_origin(origin: &Origin, stacks: Vec<StackDoc>) -> Option<Self> {
        let stacks =
            stacks.into_iter().filter_map(|stack| Some((stack.label, stack.source_project?))).collect();
        Some(Self { project: origin.project.clone()?, stacks })
    }

    /// Compares the saved owners with the present ones.
    ///
    /// # Errors
    /// `PLAN_OUTDATED` if another project has become the owner of a stack since.
    pub(crate) fn check_unchanged(&self, now: &[StackDoc]) -> Result<(), ControlError> {
        for StackDoc { label, source_project, .. } in now {
            let is_new = |owner: &&String| **owner != self.project && self.stacks.get(label) != Some(*owner);
            if let Some(owner) = source_project.as_ref().filter(is_new) {
                let message = format!(
                    "The project `{owner}` has taken over the stack `{label}` since the plan was made. Plan again, with `--take-over` to take it back."
                );
                return Err(ControlError::new(ErrorCode::PlanOutdated, message));
            }
        }
        Ok(())
    }
}

/// [`Origin::check_deletes`] for a plan. A replacement counts only in the stacks that `forma` names, and an object that a
/// patch has added belongs to no file.
pub(crate) async fn check_plan_deletes(
    services: &Services,
    context: &GuardContext<'_>,
    forma: Option<&Forma>,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, options, .. } = *context;
    let is_added =
        |row: &&Row| PatchMark::from_metadata(row.declared_metadata()).is_some_and(|mark| mark.is_created);
    let added: BTreeSet<&RowId> = prepared.rows.iter().filter(is_added).map(|row| &row.id).collect();
    // By label, whether the stack loses only what patches have added.
    let mut labels = BTreeMap::new();
    for step in &plan.steps {
        let label = || stack_name(plan, &step.stack);
        let replaces = step.may_replace() && forma.is_some_and(|forma| label_in(forma, label()).is_some());
        if replaces || deletes_for_good(plan, step) {
            let is_added = step.row.existing().is_some_and(|row| added.contains(row));
            *labels.entry(label().to_owned()).or_insert(true) &= is_added;
        }
    }
    let losing = stacks_labelled(services, &plan.project, &labels.keys().cloned().collect()).await?;
    let mut losing = NamedStack::docs(&losing);
    for stack in losing.iter_mut().filter(|stack| labels.get(&stack.label) == Some(&true)) {
        stack.resources_file = None;
    }
    Origin::from_options(options).check_deletes(&losing, forma)
}

/// A finding about a stack's origin, at its place in the forma.
fn finding(
    severity: fn(ErrorCode, Path, String) -> Diagnostic,
    forma: Option<&Forma>,
    label: &str,
    message: String,
) -> Diagnostic {
    let path = forma.and_then(|forma| declared_at(forma, label));
    let place = forma.zip(path).and_then(|(forma, path)| forma.source_map.place(path));
    let diagnostic = severity(ErrorCode::AmbiguousName, path.cloned().unwrap_or_default(), message);
    diagnostic.refined(ErrorCode::StackAppliedElsewhere).at(place)
}

/// The label under which a forma names a stack: its own, or the one that an alias renames it to.
fn label_in<'f>(forma: &'f Forma, label: &'f str) -> Option<&'f str> {
    let renamed = || forma.stacks.iter().find(|stack| stack.alias.as_deref() == Some(label));
    declared_at(forma, label).map(|_| label).or_else(|| Some(&*renamed()?.label))
}

/// Where a forma declares a stack, or else its first resource in it.
fn declared_at<'f>(forma: &'f Forma, label: &str) -> Option<&'f Path> {
    let stack = forma.stacks.iter().find(|stack| *stack.label == *label).map(|stack| &stack.path);
    stack.or_else(|| {
        forma.resources.iter().find(|resource| *resource.stack == *label).map(|resource| &resource.path)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(project: Option<&str>, file: Option<&str>, take_over: bool) -> Origin {
        Origin {
            project: project.map(Into::into),
            file: file.map(Into::into),
            take_over,
            ..Origin::default()
        }
    }

    fn applied_from(origin: &Origin) -> StackDoc {
        let mut stack = StackDoc { label: "site".to_owned(), ..StackDoc::default() };
        origin.record(&mut stack);
        stack
    }

    #[test]
    fn only_another_projects_reconcile_is_rejected() {
        let a = Some("a");
        let main = Some("main.pkl");
        let other = Some("other.pkl");
        let reconcile = Mode::Reconcile;
        let patch = Mode::Patch;
        for (before, now, mode, expected) in [
            ((a, main), (a, main, false), reconcile, "silent"),
            ((a, main), (a, other, false), reconcile, "warns"),
            ((a, main), (a, other, false), patch, "silent"),
            ((a, main), (Some("b"), main, false), reconcile, "rejected"),
            ((a, main), (Some("b"), None, false), reconcile, "rejected"),
            ((a, main), (Some("b"), main, true), reconcile, "warns"),
            ((a, main), (Some("b"), main, false), patch, "warns"),
            ((a, main), (None, main, false), reconcile, "warns"),
            ((a, main), (None, None, false), reconcile, "silent"),
            ((None, main), (None, main, false), reconcile, "silent"),
            ((None, main), (None, other, false), reconcile, "warns"),
            ((None, None), (a, main, false), reconcile, "silent"),
        ] {
            let stack = applied_from(&origin(before.0, before.1, false));
            let outcome = match origin(now.0, now.1, now.2).check(mode, &[stack], None) {
                Ok(warnings) if warnings.is_empty() => "silent",
                Ok(_) => "warns",
                Err(_) => "rejected",
            };
            assert_eq!(outcome, expected, "{before:?}, then {now:?} as {mode:?}");
        }
    }

    #[test]
    fn the_owner_changes_only_when_the_stack_is_taken_over() {
        for (project, take_over, owner) in
            [(None, false, Some("a")), (Some("b"), true, Some("b")), (None, true, None)]
        {
            let mut stack = applied_from(&origin(Some("a"), Some("main.pkl"), false));
            origin(project, Some("other.pkl"), take_over).record(&mut stack);
            assert_eq!(
                (stack.source_project.as_deref(), stack.source_file.as_deref()),
                (owner, Some("other.pkl"))
            );
        }
    }

    #[test]
    fn a_stack_belongs_to_the_first_environment_that_applies_it() {
        let of = |project, name: Option<&str>, take_over| {
            let environment = name.map(|name| EnvironmentName::new(name).expect("valid"));
            Origin { environment, ..origin(project, None, take_over) }
        };
        let dev = of(Some("a"), Some("dev"), false);
        let mut stack = applied_from(&dev);
        assert_eq!(of(Some("b"), Some("dev"), false).environment_after(Mode::Patch, &stack), None);
        stack.source_environment = dev.environment_after(Mode::Patch, &stack);
        for (project, name, take_over, mode, expected) in [
            (Some("a"), Some("dev"), false, Mode::Reconcile, Some("dev")),
            (Some("a"), Some("prod"), false, Mode::Reconcile, None),
            (Some("a"), Some("prod"), false, Mode::Patch, None),
            (Some("a"), None, false, Mode::Reconcile, None),
            (None, Some("prod"), false, Mode::Reconcile, None),
            (None, None, false, Mode::Reconcile, Some("dev")),
            (Some("b"), Some("prod"), false, Mode::Patch, Some("dev")),
            (Some("a"), Some("prod"), true, Mode::Patch, Some("dev")),
            (Some("a"), Some("prod"), true, Mode::Reconcile, Some("prod")),
        ] {
            let origin = of(project, name, take_over);
            let checked = origin.check(mode, std::slice::from_ref(&stack), None);
            let after = checked.ok().and_then(|_| origin.environment_after(mode, &stack));
            assert_eq!(after.as_ref().map(EnvironmentName::as_str), expected, "{origin:?} as {mode:?}");
        }
        assert!(of(Some("a"), Some("prod"), false).check_reached(&[stack]).is_err());
    }
}
