//! Finds the code that a request would run, and where.

use crate::sent_code::SentCode;
use crate::shared::targets::is_target_named;
use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::target_config::Config;
use formwork_core_model::{Action, Desired, Expr, Plan, Planned, ProjectId, Row, StackId, Step, Stored};
use formwork_engine::ImportQuestion;
use formwork_identity::Principal;
use formwork_planner::Question;
use formwork_plugin::ImportSource;
use formwork_services::error::ControlError;

/// One call of a module.
pub(crate) struct CodeUse<'a> {
    /// `None` unless it is a plain string.
    pub(super) checksum: Option<String>,
    pub(super) is_root: bool,
    pub(super) stack: &'a StackId,
    pub(super) target: &'a str,
    /// The target's properties, if they may differ from the stored ones.
    pub(super) declared: Option<Config>,
}

impl<'a> CodeUse<'a> {
    /// The use by a planned call, at a target with the settings `declared` if the plan changes them.
    fn of_call(stack: &'a StackId, target: &'a str, call: &Planned, declared: Option<&Planned>) -> Self {
        let call = CallView::new(call);
        let checksum = call.checksum().map(str::to_owned);
        Self { checksum, is_root: call.is_root(), stack, target, declared: declared.map(Config::planned) }
    }

    /// The call of a root module with these properties, on a stored target.
    pub(crate) fn of_root(stack: &'a StackId, target: &'a str, properties: &Expr) -> Self {
        let checksum = CallView::new(properties).checksum().map(str::to_owned);
        Self { checksum, is_root: true, stack, target, declared: None }
    }

    /// The calls that a plan creates, changes or imports.
    pub(crate) fn in_plan(plan: &'a Plan) -> Vec<Self> {
        let mut uses = Vec::new();
        for step in plan.steps.iter().filter(|step| is_module_call(&step.type_name)) {
            if !step.action.has_effect() && !records_import(plan, step) {
                continue;
            }
            let Some(after) = &step.after else { continue };
            let target = step.target.name.as_str();
            let configures_it = |other: &&Step| other.configures_target() && other.label.as_str() == target;
            let declared = plan.steps.iter().find(configures_it).and_then(|other| other.after.as_ref());
            uses.push(Self::of_call(&step.stack, target, after, declared));
        }
        uses
    }
}

impl SentCode {
    /// Checks the calls that the planner is about to ask a plugin about.
    pub(crate) async fn check_questions(
        &self,
        sender: Option<&Principal>,
        desired: &Desired,
        questions: &[Question],
    ) -> Result<(), ControlError> {
        let mut uses = Vec::new();
        for question in questions.iter().filter(|question| is_module_call(&question.type_name)) {
            let target = question.target.name.as_str();
            let declared = question.target.declared.as_ref().map(|declared| &declared.planned);
            uses.push(CodeUse::of_call(&question.stack, target, &question.properties.planned, declared));
        }
        self.check(sender, &desired.project, &uses).await
    }

    /// Checks the calls that are about to be imported. An import runs the code, to compute the outputs.
    pub(crate) async fn check_imports(
        &self,
        caller: &Principal,
        project: &ProjectId,
        asked: &[(Row, ImportQuestion)],
        targets: &[Row],
    ) -> Result<(), ControlError> {
        let mut uses = Vec::new();
        for (row, question) in asked.iter().filter(|(row, _)| is_module_call(&row.type_name)) {
            let ImportSource::TerraformState(instance) = &question.source else { continue };
            let properties = Stored::Plain(instance.expose()["call"]["properties"].clone());
            let call = CallView::new(&properties);
            let Some(checksum) = call.checksum() else { continue };
            let target = row.target().map_or("", |name| name.as_str());
            let object =
                targets.iter().find(|row| is_target_named(row, target)).and_then(|row| row.current.as_ref());
            let declared = object.map(|object| Config::stored(&object.sent));
            let is_root = call.sent_workspace().is_some();
            let checksum = Some(checksum.to_owned());
            uses.push(CodeUse { checksum, is_root, stack: &row.stack, target, declared });
        }
        self.check(Some(caller), project, &uses).await
    }
}

/// Whether a step stores the declaration of a call that its plan imports.
fn records_import(plan: &Plan, step: &Step) -> bool {
    let adopts_it = |other: &Step| matches!(other.action, Action::Adopt { .. }) && other.row == step.row;
    step.action == Action::Record
        && step.after.as_ref().is_some_and(|after| CallView::new(after).checksum().is_some())
        && plan.steps.iter().any(adopts_it)
}

/// The checksum of the root module that a row has, if it has one.
pub(super) fn root_checksum(row: &Row) -> Option<String> {
    let object = row.current.as_ref().filter(|_| row.is_live() && is_module_call(&row.type_name))?;
    let call = CallView::new(&object.sent);
    call.sent_workspace().and(call.sent_checksum())
}

/// The checksums of the modules that some rows have run, or are running.
pub(super) fn stored_checksums<'r>(rows: impl IntoIterator<Item = &'r Row>) -> Vec<String> {
    let mut all: Vec<&Stored> = Vec::new();
    for row in rows.into_iter().filter(|row| row.is_live() && is_module_call(&row.type_name)) {
        all.extend(row.current.iter().chain(&row.deposed).map(|object| &object.sent));
        all.extend(row.intent.iter().map(|intent| &intent.sent));
    }
    all.into_iter().filter_map(|sent| CallView::new(sent).sent_checksum()).collect()
}
