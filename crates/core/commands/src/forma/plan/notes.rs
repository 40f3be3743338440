//! Builds the notes that the history stores with a forma's plan: the source lines of properties, and the variables.

use formwork_core_model::group::CallView;
use formwork_core_model::{Expr, ExprLeaf, Json, Mode, OnFailure, Path, Plan, Secret, Step, is_target_stack};
use formwork_deploy::shared::history::{Notes, shown_variables};
use formwork_deploy::shared::steps::changes_state;
use formwork_forma_model::{DesireRequest, Forma, VariableView, desired, properties_path, stack_id};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The source lines and the variables of a plan. `forma` must not be narrowed by `--only`: a variable may reach a
/// secret of a resource that the plan leaves out.
pub(in crate::forma) fn notes(catalog: &TypeCatalog, forma: &Forma, plan: &Plan) -> Notes {
    Notes { variables: variables(catalog, forma, plan), ..lines(forma, plan) }
}

/// Only the lines of the properties, which rules need in a preview too.
pub(in crate::forma) fn lines(forma: &Forma, plan: &Plan) -> Notes {
    let mut notes = Notes::default();
    let mut stacks = HashMap::new();
    let mut resources = HashMap::new();
    let changed: HashSet<_> =
        plan.steps.iter().filter(|step| changes_state(step)).map(|step| &step.label).collect();
    for resource in forma.resources.iter().filter(|resource| changed.contains(&resource.label)) {
        let stack = stacks.entry(&resource.stack).or_insert_with(|| stack_id(&plan.project, &resource.stack));
        resources.insert((stack.clone(), &resource.type_name, &resource.label), &resource.path);
    }
    let path_of = |step: &Step| {
        if is_target_stack(&step.stack) {
            return None;
        }
        let key = (step.stack.clone(), &step.type_name, &step.label);
        resources.get(&key).map(|path| properties_path(path))
    };
    notes.locate(plan, &forma.source_map, &path_of);
    notes
}

/// The forma's input variables as the history shows them: masked if sensitive, or if they may be part of a
/// secret.
fn variables(catalog: &TypeCatalog, forma: &Forma, plan: &Plan) -> BTreeMap<String, Json> {
    if forma.properties.is_empty() {
        return BTreeMap::new();
    }
    let variable = |(name, property): (&std::sync::Arc<str>, &Json)| {
        let variable = VariableView(property);
        let value = (!variable.is_sensitive()).then(|| variable.value().clone());
        (variable.flag().unwrap_or(name).to_owned(), value)
    };
    let project = &plan.project;
    let request = DesireRequest { project, mode: Mode::Patch, on_failure: OnFailure::Continue, catalog };
    // Secret settings of targets are plain values in the forma. Mark them, so that their variables are
    // masked.
    let mut settings = Vec::new();
    for target in &forma.targets {
        let path = |keys: &Vec<String>| keys.iter().fold(Path::root(), |path, key| path.key(key.as_str()));
        let values = target.secret_keys.iter().filter_map(|keys| target.config.at(&path(keys))?.into_plain());
        settings.extend(values.map(|value| Expr::Leaf(ExprLeaf::Secret(Secret::new(value)))));
    }
    // The value of an ephemeral variable is not in the forma, and any variable may be a part of it.
    if forma
        .resources
        .iter()
        .any(|resource| !CallView::of(&resource.properties).ephemeral_inputs().is_empty())
    {
        settings.push(Expr::Leaf(ExprLeaf::Secret(Secret::new("(ephemeral)".into()))));
    }
    let more: Vec<&Expr> = forma.all_outputs().map(|output| output.value).chain(&settings).collect();
    shown_variables(
        forma.properties.iter().map(variable).collect(),
        &desired(forma, &request),
        catalog,
        &more,
    )
}
