//! Pairs a generator that has a new label with its row, so that it keeps its value.
//!
//! Equal settings prove nothing, since most generators have the defaults. If one service is removed and another added, the
//! second must not get the password of the first. So a generator is known by the properties that are bound to it.

use super::{key_of_resource, references, referent};
use crate::forma::FormaPlanner;
use crate::forma::plan::FormaPlanInput;
use crate::forma::plan::former_rows::declares;
use crate::forma::plan::stack_labels;
use formwork_control_core::types::generator_type::Settings;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{
    Action, Diagnostic, DiagnosticCode, Expr, Label, Path, Plan, ResourceDesired, Row, Step, Stored,
    StoredLeaf,
};
use formwork_deploy::assess::overwrite::{ResourceKey, stack_name};
use formwork_forma_model::{Forma, stack_id};
use formwork_planner::matched_rows;
use std::collections::BTreeMap;

/// A desired resource, with its row if it has an object.
struct Declared<'a> {
    key: ResourceKey,
    resource: &'a ResourceDesired,
    row: Option<&'a Row>,
}

/// The evidence that a new generator is a removed one, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    /// They have the same settings, and neither has a user in the forma.
    Settings,
    /// A property goes from one to the other.
    Binding,
    /// The same, and they have the same settings.
    BindingAndSettings,
}

impl FormaPlanner {
    /// Gives each new generator that takes the place of a removed one its alias. Returns whether there was any. `forma` is the
    /// whole one, and is reconciled.
    pub(in crate::forma) fn alias_relabelled_generators(
        &self,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> bool {
        let mut aliases = self.generator_aliases(forma, input);
        if aliases.is_empty() {
            return false;
        }
        for stack in &mut input.desired.stacks {
            for resource in &mut stack.resources {
                if let Some(alias) = aliases.remove(&key_of_resource(&stack.id, resource)) {
                    resource.alias = Some(alias);
                }
            }
        }
        true
    }

    fn generator_aliases(&self, forma: &Forma, input: &FormaPlanInput) -> BTreeMap<ResourceKey, Label> {
        let project = &input.desired.project;
        let mut aliases = BTreeMap::new();
        let is_undeclared = |row: &&Row| {
            is_generator(&row.type_name) && row.current.is_some() && !declares(forma, project, row)
        };
        let mut removed: Vec<&Row> = input.rows.iter().filter(is_undeclared).collect();
        if removed.is_empty() {
            return aliases;
        }
        let stacks: BTreeMap<_, _> =
            stack_labels(forma).into_iter().map(|label| (stack_id(project, &label), label)).collect();
        let is_reconciled = |row: &Row| {
            input.relocations.facts.sources.contains(&row.stack)
                || input.desired.stacks.iter().any(|stack| stack.id == row.stack)
        };
        removed.retain(|row| is_reconciled(row) && stacks.contains_key(&row.stack));
        if removed.is_empty() {
            return aliases;
        }
        let declared = self.declared_with_rows(input);
        removed
            .retain(|old| !declared.iter().filter_map(|declared| declared.row).any(|row| row.id == old.id));
        let mut pairs = Vec::new();
        for new in declared.iter().filter(|new| new.row.is_none()) {
            for old in removed.iter().filter(|old| old.type_name == new.resource.type_name) {
                let had_users =
                    input.rows.iter().any(|row| is_reconciled(row) && row.references.contains(&old.id));
                pairs.extend(
                    likeness(new, old, had_users, &declared).map(|likeness| (&new.key, old, likeness)),
                );
            }
        }
        for (new, old, likeness) in &pairs {
            let rivals = pairs.iter().filter(|(other_new, other_old, other)| {
                (other_new == new || other_old.id == old.id) && other >= likeness
            });
            // The pair itself is among them.
            if rivals.count() == 1 {
                aliases
                    .insert((*new).clone(), format!("{}/{}", stacks[&old.stack], old.label).as_str().into());
            }
        }
        aliases
    }

    fn declared_with_rows<'a>(&self, input: &'a FormaPlanInput) -> Vec<Declared<'a>> {
        let mut matched = matched_rows(&input.request(self)).into_iter();
        let mut declared = Vec::new();
        for stack in &input.desired.stacks {
            for (resource, position) in stack.resources.iter().zip(matched.by_ref()) {
                let row = position.map(|position| &input.rows[position]).filter(|row| row.is_live());
                declared.push(Declared { key: key_of_resource(&stack.id, resource), resource, row });
            }
        }
        declared
    }
}

/// `had_users` is whether the old generator has a user in the forma's stacks.
fn likeness(new: &Declared<'_>, old: &Row, had_users: bool, declared: &[Declared<'_>]) -> Option<Likeness> {
    let mut has_users = had_users;
    let mut takes_binding = false;
    for user in declared {
        user.resource.properties.for_each_leaf(&mut |path, leaf| {
            let bound = references(&Expr::Leaf(leaf.clone()));
            if bound.iter().any(|reference| referent(&user.key.0, reference).as_ref() == Some(&new.key)) {
                has_users = true;
                takes_binding |= user.row.is_some_and(|row| was_bound(row, path, old));
            }
        });
    }
    let new_settings = Settings::read(&old.type_name, new.resource.properties.as_plain()?).ok()?;
    let old_settings = Settings::read(&old.type_name, &old.current.as_ref()?.sent.comparable()).ok()?;
    match (takes_binding, new_settings == old_settings) {
        (true, true) => Some(Likeness::BindingAndSettings),
        (true, false) => Some(Likeness::Binding),
        (false, true) if !has_users => Some(Likeness::Settings),
        (false, _) => None,
    }
}

/// Whether a row was sent a generator's value at a path. Of a text, the row has only a digest.
fn was_bound(user: &Row, path: &Path, generator: &Row) -> bool {
    match user.current.as_ref().and_then(|object| object.sent.at(path)) {
        Some(Stored::Leaf(StoredLeaf::Held { row, .. })) => row == generator.id,
        Some(Stored::Leaf(StoredLeaf::Digest(_))) => user.references.contains(&generator.id),
        _ => false,
    }
}

/// A warning for each generator that a plan creates while it deletes another of its type.
pub(super) fn warnings(plan: &Plan) -> Vec<Diagnostic> {
    let generators: Vec<&Step> = plan.steps.iter().filter(|step| is_generator(&step.type_name)).collect();
    let mut warnings = Vec::new();
    for new in generators.iter().filter(|step| step.action == Action::Create) {
        let deleted = generators.iter().filter(|old| {
            old.action == Action::Delete { replacing: false } && old.type_name == new.type_name
        });
        let aliases: Vec<String> = deleted
            .map(|old| format!("`alias = \"{}/{}\"`", stack_name(plan, &old.stack), old.label))
            .collect();
        if !aliases.is_empty() {
            let message =
                format!("`{}` draws a new value, and another generator is deleted with its value", new.label);
            let path = Path::of(["resources", new.label.as_str()]);
            let warning = Diagnostic::warning(DiagnosticCode::LooksRenamed, path, message).at_step(new);
            warnings.push(
                warning.hint(format!("if this is a rename, keep the value with {}", aliases.join(" or "))),
            );
        }
    }
    warnings
}
