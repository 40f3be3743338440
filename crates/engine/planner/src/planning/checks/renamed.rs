//! Warns of likely renames, where the plan deletes one resource and creates another with the same name.

use super::Checks;
use crate::planning::cause::declaration_place;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Json, Matching, Path, Step, StepId, Tree};
use rustc_hash::FxHashMap;

/// The values by which a new object would collide with an old one: the type, the target and the identifier.
type IdentityKey<'s> = (&'s str, &'s str, String);

impl Checks<'_, '_> {
    /// Warns of creates that a provider is likely to reject, because the object with the same name is deleted
    /// only afterwards.
    pub(super) fn warn_of_renames(&mut self, steps: &[Step]) {
        let going: FxHashMap<IdentityKey<'_>, &Step> = steps
            .iter()
            .filter(|step| step.action == Action::Delete { replacing: false })
            .filter_map(|step| Some((self.identity_key(step, self.sent(step)?)?, step)))
            .collect();
        if going.is_empty() {
            return;
        }
        let made = steps.iter().filter(|step| step.action == Action::Create && !step.recreates_lost());
        let renamed: Vec<(StepId, StepId)> = made
            .filter_map(|step| {
                let after = step.after.as_ref()?;
                let gone = going.get(&self.identity_key(step, after)?)?;
                self.agrees(step, after, self.sent(gone)?).then_some((step.id, gone.id))
            })
            .collect();
        for (made, gone) in renamed {
            let made = &steps[made.index()];
            let gone = &steps[gone.index()];
            let message = format!(
                "`{}` is created with the same name as `{}`, which is only deleted afterwards: most \
                 providers reject that",
                made.label, gone.label
            );
            let path = Path::of(["resources"]).key(made.label.as_str());
            let warning = Diagnostic::warning(ErrorCode::LooksRenamed, path, message).at(made.place.clone());
            let hint = self.alias_hint(gone);
            self.found.push(warning.hint(hint));
        }
    }

    /// Warns of an alias that matches nothing, where the plan deletes a resource of the same type that it may have meant.
    pub(super) fn warn_of_unused_aliases(&mut self, steps: &[Step]) {
        let mut deleted: FxHashMap<&str, &Step> = FxHashMap::default();
        for step in steps.iter().filter(|step| step.action == Action::Delete { replacing: false }) {
            deleted.entry(step.type_name.as_str()).or_insert(step);
        }
        let new = self.index.nodes.iter().filter(|node| node.row.is_none()).map(|node| node.resource);
        for resource in new {
            let Some((alias, gone)) = resource.alias.as_ref().zip(deleted.get(resource.type_name.as_str()))
            else {
                continue;
            };
            let message = format!(
                "`{}` is created, because its alias `{alias}` matches no resource, and `{}` is deleted",
                resource.label, gone.label
            );
            let warning = Diagnostic::warning(ErrorCode::LooksRenamed, resource.path.clone(), message)
                .refined(ErrorCode::UnmatchedAlias);
            let hint = self.alias_hint(gone);
            self.found.push(warning.at(declaration_place(self.index, resource)).hint(hint));
        }
    }

    /// The hint to set an alias to the deleted resource's label, in the syntax of a template or of a forma.
    /// Only templates match by label alone.
    fn alias_hint(&self, gone: &Step) -> String {
        let is_template =
            self.index.request.desired.stacks.iter().all(|stack| stack.matching == Matching::Label);
        format!("if this is a rename, set `alias{} \"{}\"`", if is_template { ":" } else { " =" }, gone.label)
    }

    /// The properties that were last sent to the current object of a step's row.
    fn sent(&self, step: &Step) -> Option<&formwork_core_model::Stored> {
        Some(&self.index.row_with_id(step.row.existing()?)?.current.as_ref()?.sent)
    }

    /// The identity of a declaration or an object; `None` if its identifier is unknown or secret.
    fn identity_key<'s, L: Clone>(&self, step: &'s Step, value: &Tree<L>) -> Option<IdentityKey<'s>> {
        let rules = self.index.request.catalog.get(&step.type_name)?;
        let identifier = plaintext_at(value, rules.identity().first()?)?;
        Some((step.type_name.as_str(), step.target.name.as_str(), identifier))
    }

    /// Whether all identifying properties that are known on both sides are equal.
    fn agrees<L: Clone, M: Clone>(&self, step: &Step, one: &Tree<L>, other: &Tree<M>) -> bool {
        let Some(rules) = self.index.request.catalog.get(&step.type_name) else { return false };
        rules.identity().iter().all(|path| match (plaintext_at(one, path), plaintext_at(other, path)) {
            (Some(one), Some(other)) => one == other,
            _ => true,
        })
    }
}

/// The value at `path` as a JSON string, unless it is null, unknown or secret.
fn plaintext_at<L: Clone>(value: &Tree<L>, path: &Path) -> Option<String> {
    match value.at(path)? {
        Tree::Plain(Json::Null) => None,
        Tree::Plain(value) => Some(value.to_string()),
        _ => None,
    }
}
