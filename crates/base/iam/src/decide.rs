//! Access decisions: an explicit deny wins, and anything that no statement allows is denied.
//!
//! An SRN is a resource's name, and a [`Context`] holds its tags.

use crate::document::Statement;
use crate::fit::Fit;
use crate::permissions::EXPLICIT_ACTIONS;
use crate::{Context, Effect, PolicyDocument, Srn, SrnPattern};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// A caller's permissions, in layers that must all allow an action.
/// A key's owner is one layer and the key's own policies are another, so a key can never do more than its owner.
///
/// One without layers may do nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subject {
    pub(crate) layers: Vec<Layer>,
    /// An admin's policies, if they allow an explicit action. They decide those actions in place of the role.
    admin_policies: Option<Layer>,
}

/// One limit on a subject's permissions. An action must be allowed by every layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Layer {
    /// The admin role: everything but the actions that a statement must spell out.
    Admin,
    /// The permissions of these policies together.
    Policies(Vec<Policy>),
}

/// A policy of a layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Its id, for people.
    pub id: String,
    /// Its document; `None` if that can't be read. It might deny anything, so it denies everything.
    pub document: Option<Arc<PolicyDocument>>,
}

/// Whether something may be done, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// Whether it may.
    pub allowed: bool,
    /// The grounds for the decision.
    pub by: Reason,
}

/// The grounds for a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The admin role.
    Admin,
    /// A statement.
    Statement {
        /// Of which policy.
        policy: String,
        /// Which one of it.
        index: usize,
    },
    /// A policy that can't be read.
    Unreadable {
        /// Which one.
        policy: String,
    },
    /// No statement allows it.
    Nothing,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Admin => f.write_str("the admin role"),
            Self::Statement { policy, index } => write!(f, "{policy} statement[{index}]"),
            Self::Unreadable { policy } => write!(f, "{policy}, which can't be read"),
            Self::Nothing => f.write_str("no statement allows it"),
        }
    }
}

impl Subject {
    /// A subject with one layer.
    pub fn new(layer: Layer) -> Self {
        Self { layers: vec![layer], admin_policies: None }
    }

    /// The same subject with the policies of its owner, who is an admin. They count only for the actions that the role
    /// does not allow.
    #[must_use]
    pub fn with_admin_policies(mut self, policies: Vec<Policy>) -> Self {
        let layer = Layer::Policies(policies);
        let is_explicit =
            |statement: &Statement| EXPLICIT_ACTIONS.iter().any(|action| statement.covers(action));
        let is_needed = layer.allowing().any(is_explicit);
        self.admin_policies = is_needed.then_some(layer);
        self
    }

    /// Adds a layer, which restricts the subject further.
    #[must_use]
    pub fn under(mut self, layer: Layer) -> Self {
        self.layers.push(layer);
        self
    }

    /// Allows further actions in every layer. A statement that denies one still wins. Decisions name `grounds` in place
    /// of a policy.
    pub fn allow(&mut self, grounds: &str, actions: &[&str], resources: Vec<SrnPattern>) {
        let document = Arc::new(PolicyDocument { statements: vec![Statement::allowing(actions, resources)] });
        for layer in &mut self.layers {
            if let Layer::Policies(policies) = layer {
                policies.push(Policy { id: grounds.to_owned(), document: Some(Arc::clone(&document)) });
            }
        }
    }

    /// Whether every layer is the admin role, so that no policy restricts the subject.
    pub fn is_unlimited(&self) -> bool {
        !self.layers.is_empty() && self.layers.iter().all(|layer| *layer == Layer::Admin)
    }

    /// The policy ids of each layer that restricts the owner's permissions, which are the first layer.
    pub fn ceilings(&self) -> BTreeSet<BTreeSet<String>> {
        let ids = |layer: &Layer| match layer {
            Layer::Admin => None,
            Layer::Policies(policies) => Some(policies.iter().map(|policy| policy.id.clone()).collect()),
        };
        self.layers.iter().skip(1).filter_map(ids).collect()
    }

    /// Whether this subject certainly allows everything that `other` does. Statements are compared literally, so
    /// equivalent policies can give `false`.
    pub fn includes(&self, other: &Self) -> bool {
        // `other` allows no more than any one of its layers, so each own layer need only include one of them.
        let is_implied = |own: &Layer| other.layers.iter().any(|layer| own.includes(layer));
        let keeps_explicit_actions = (other.admin_policies.as_ref())
            .is_none_or(|earlier| self.admin_policies.as_ref().is_some_and(|own| own.includes(earlier)));
        !self.layers.is_empty() && self.layers.iter().all(is_implied) && keeps_explicit_actions
    }

    /// Whether a policy of any layer forbids an action, rather than none allowing it.
    pub fn is_denied(&self, action: &str, srn: &Srn, context: &Context) -> bool {
        let mut decisions = self.layers.iter().map(|layer| layer.decide(action, srn, context));
        decisions.any(|decision| !decision.allowed && decision.by != Reason::Nothing)
    }

    /// Whether a decision may depend on a resource's tags.
    pub fn asks_for_tags(&self) -> bool {
        self.layers.iter().flat_map(Layer::documents).any(PolicyDocument::asks_for_tags)
    }

    /// Whether a statement allows an action by its name or its module, rather than by `*`.
    pub fn is_allowed_by_name(&self, action: &str, srn: &Srn, context: &Context) -> bool {
        self.layers
            .iter()
            .flat_map(Layer::allowing)
            .any(|statement| statement.names(action) && statement.is_about(action, srn, context) == Fit::Yes)
    }

    /// Whether each layer has a statement that may allow an action on a resource that is not
    /// [known](Srn::unknown). Denials do not count.
    pub fn is_allowed_somewhere(&self, action: &str, srn: &Srn, context: &Context) -> bool {
        let allows = |layer: &Layer| {
            *layer == Layer::Admin
                || layer.allowing().any(|statement| statement.is_about(action, srn, context) != Fit::No)
        };
        !self.layers.is_empty() && self.layers.iter().all(allows)
    }
}

/// Decides whether a subject may do an action on a resource.
pub fn decide(subject: &Subject, action: &str, srn: &Srn, context: &Context) -> Decision {
    let mut by = Reason::Nothing;
    for layer in &subject.layers {
        // The admin role does not allow an explicit action, so the admin's own policies decide on it.
        let layer = match (layer, &subject.admin_policies) {
            (Layer::Admin, Some(policies)) if EXPLICIT_ACTIONS.contains(&action) => policies,
            _ => layer,
        };
        let decision = layer.decide(action, srn, context);
        if !decision.allowed {
            return decision;
        }
        // An allowed action is attributed to the last layer, which is the narrowest.
        by = decision.by;
    }
    Decision { allowed: !subject.layers.is_empty(), by }
}

impl Layer {
    /// The layer's policy documents, without those that cannot be read.
    fn documents(&self) -> impl Iterator<Item = &PolicyDocument> {
        let policies = match self {
            Self::Admin => &[],
            Self::Policies(policies) => policies.as_slice(),
        };
        policies.iter().filter_map(|policy| policy.document.as_deref())
    }

    pub(crate) fn statements(&self, effect: Effect) -> impl Iterator<Item = &Statement> {
        self.documents()
            .flat_map(|document| &document.statements)
            .filter(move |statement| statement.effect == effect)
    }

    /// The layer's `Allow` statements.
    pub(crate) fn allowing(&self) -> impl Iterator<Item = &Statement> {
        self.statements(Effect::Allow)
    }

    /// Whether this layer certainly allows everything that `other` does: it has all of the other's `Allow` statements,
    /// no further `Deny`, and no unreadable policy.
    fn includes(&self, other: &Self) -> bool {
        let has_all = |whole: &Self, part: &Self, effect| {
            part.statements(effect)
                .all(|wanted| whole.statements(effect).any(|statement| statement == wanted))
        };
        match (self, other) {
            (Self::Admin, _) => true,
            (Self::Policies(_), Self::Admin) => false,
            (Self::Policies(own), Self::Policies(_)) => {
                self == other
                    || own.iter().all(|policy| policy.document.is_some())
                        && has_all(self, other, Effect::Allow)
                        && has_all(other, self, Effect::Deny)
            }
        }
    }

    /// Decides for this layer alone. A deny that may match wins, and an allow counts only if it certainly matches.
    fn decide(&self, action: &str, srn: &Srn, context: &Context) -> Decision {
        let mut decision = Decision { allowed: false, by: Reason::Nothing };
        let policies = match self {
            Self::Policies(policies) => policies,
            Self::Admin if EXPLICIT_ACTIONS.contains(&action) => return decision,
            Self::Admin => return Decision { allowed: true, by: Reason::Admin },
        };
        for Policy { id, document } in policies {
            let Some(document) = document else {
                return Decision { allowed: false, by: Reason::Unreadable { policy: id.clone() } };
            };
            for (index, statement) in document.statements.iter().enumerate() {
                let by = || Reason::Statement { policy: id.clone(), index };
                match (statement.effect, statement.is_about(action, srn, context)) {
                    (Effect::Deny, Fit::Maybe | Fit::Yes) => return Decision { allowed: false, by: by() },
                    // The first that allows is the one to name.
                    (Effect::Allow, Fit::Yes) if !decision.allowed => {
                        decision = Decision { allowed: true, by: by() };
                    }
                    (Effect::Deny, Fit::No) | (Effect::Allow, _) => {}
                }
            }
        }
        decision
    }
}
