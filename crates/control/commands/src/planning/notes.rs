//! Builds the notes that the history stores with a forma's plan: the source lines of properties, and the variables.

use crate::planning::common::lower_forma;
use formwork_core_model::group::CallView;
use formwork_core_model::{Expr, ExprLeaf, Json, Mode, Path, Plan, ProjectId, Secret, Step, is_target_stack};
use formwork_deploy::shared::history::{Notes, shown_variables};
use formwork_forma_model::{Forma, Part, VariableView, properties_path, stack_id};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The source lines and the variables of a plan. `forma` must not be narrowed by `--only`: a variable may reach a
/// secret of a resource that the plan leaves out.
pub(crate) fn notes(catalog: &TypeCatalog, forma: &Forma, plan: &Plan) -> Notes {
    let mut files = BTreeMap::new();
    for stack in &plan.stacks {
        if let Some(part) = forma.part_of(&stack.key.name) {
            files.insert(stack.key.name.to_string(), part.source.clone());
        }
    }
    let waiting = forma.composition().waiting_files();
    Notes {
        variables: variables(catalog, forma, &plan.project, |_| true),
        files,
        waiting,
        ..lines(forma, plan)
    }
}

/// Only the lines of the properties, which rules need in a preview too.
pub(crate) fn lines(forma: &Forma, plan: &Plan) -> Notes {
    let mut notes = Notes::default();
    let mut stacks = HashMap::new();
    let mut resources = HashMap::new();
    let changed: HashSet<_> =
        plan.steps.iter().filter(|step| step.changes_state()).map(|step| &step.label).collect();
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

/// The variables by their flags, without the values of sensitive ones. One that has several values in the files of a
/// merged forma is named `FILE:FLAG` for each.
fn named_variables(forma: &Forma, is_applied: impl Fn(&Part) -> bool) -> Vec<(String, Option<Json>)> {
    let of_parts = forma
        .parts
        .iter()
        .filter(|part| is_applied(part))
        .map(|part| (part.source.as_str(), &part.properties));
    let mut by_flag: BTreeMap<&str, Vec<(&str, &Json)>> = BTreeMap::new();
    for (file, properties) in of_parts.chain([("", &forma.properties)]) {
        for (name, property) in properties {
            by_flag.entry(VariableView(property).flag().unwrap_or(name)).or_default().push((file, property));
        }
    }
    let mut named = Vec::new();
    for (flag, uses) in by_flag {
        let values: Vec<&Json> = uses.iter().map(|(_, property)| VariableView(property).value()).collect();
        if uses.iter().any(|(_, property)| VariableView(property).is_sensitive()) {
            named.push((flag.to_owned(), None));
        } else if values.windows(2).all(|pair| pair[0] == pair[1]) {
            named.push((flag.to_owned(), values.first().copied().cloned()));
        } else {
            for ((file, _), value) in uses.iter().zip(values) {
                named.push((format!("{file}:{flag}"), Some(value.clone())));
            }
        }
    }
    named
}

/// The forma's input variables as the history shows them: masked if sensitive, or if they may be part of a
/// secret. Of a merged forma, only the parts that `is_applied` accepts have theirs.
pub(crate) fn variables(
    catalog: &TypeCatalog,
    forma: &Forma,
    project: &ProjectId,
    is_applied: impl Fn(&Part) -> bool,
) -> BTreeMap<String, Json> {
    let named = named_variables(forma, is_applied);
    if named.is_empty() {
        return BTreeMap::new();
    }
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
        .any(|resource| !CallView::new(&resource.properties).ephemeral_inputs().is_empty())
    {
        settings.push(Expr::Leaf(ExprLeaf::Secret(Secret::new("(ephemeral)".into()))));
    }
    let more: Vec<&Expr> = forma.all_outputs().map(|output| output.value).chain(&settings).collect();
    shown_variables(named, &lower_forma(forma, project, Mode::Patch, catalog), catalog, &more)
}
