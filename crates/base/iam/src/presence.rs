//! Decides whether a subject (a caller's policies) may do anything at all in a project.

use crate::fit::Fit;
use crate::{Context, Effect, Layer, Srn, Subject};
use formwork_model::ProjectId;

/// The types of the resources that are in no project.
const GLOBAL_TYPES: [&str; 6] = ["user", "policy", "login", "token", "identity_provider", "sign_on_rule"];

/// An action that is performed in a project.
#[derive(Clone, Debug)]
pub struct ProjectAction {
    /// The action, `module:Operation`.
    pub name: String,
    /// The types of the resources that it acts on, as far as they are known.
    pub types: Vec<&'static str>,
}

impl Subject {
    /// Whether the subject may perform one of these actions on some resource that the project could have.
    ///
    /// Each resource pattern of an `Allow` is tried as if it were a resource's name. A `Deny` therefore counts only if
    /// it matches the pattern's own text, and with it every resource that the pattern matches.
    pub fn is_allowed_anything(&self, project: &ProjectId, actions: &[ProjectAction]) -> bool {
        if self.is_unlimited() {
            return true;
        }
        for statement in self.layers.iter().flat_map(Layer::allowing) {
            for (type_pattern, id_pattern) in
                statement.resources.iter().filter_map(|name| name.within(project))
            {
                let is_allowed = |action: &ProjectAction| {
                    let mut types = candidate_types(action, type_pattern).into_iter();
                    types.any(|type_name| self.is_allowed_on(&action.name, project, type_name, id_pattern))
                };
                if actions.iter().any(|action| statement.covers(&action.name) && is_allowed(action)) {
                    return true;
                }
            }
        }
        false
    }

    /// Whether every layer may allow the action on this type, and none certainly denies it for all ids that match the
    /// pattern.
    fn is_allowed_on(&self, action: &str, project: &ProjectId, type_name: &str, id_pattern: &str) -> bool {
        let context = Context::unknown();
        let sample = Srn::new(project, type_name, id_pattern);
        let is_denied = |layer: &Layer| {
            let is_unreadable = matches!(layer, Layer::Policies(policies) if policies.iter().any(|policy| policy.document.is_none()));
            is_unreadable
                || layer
                    .statements(Effect::Deny)
                    .any(|deny| deny.is_about(action, &sample, &context) == Fit::Yes)
        };
        self.is_allowed_somewhere(action, &Srn::unknown(project, type_name), &context)
            && !self.layers.iter().any(is_denied)
    }
}

/// The types on which to try an action that a statement allows for this pattern of types.
fn candidate_types<'a>(action: &ProjectAction, type_pattern: &'a str) -> Vec<&'a str> {
    if GLOBAL_TYPES.contains(&type_pattern) {
        Vec::new()
    } else if action.types.is_empty() || !type_pattern.contains(['*', '?']) {
        vec![type_pattern]
    } else {
        action.types.clone()
    }
}
