//! Policy documents, in the form in which they are evaluated.
//!
//! A [`Fit`] is a match that may be undecided, because a resource's id or tags are not known yet.

use crate::context::{ConditionValue, asks_for_tag};
use crate::fit::{Fit, all, any};
use crate::permissions::EXPLICIT_ACTIONS;
use crate::{Context, Srn, SrnPattern};
use formwork_model::ProjectId;
use formwork_rules::Wildcards;

/// A policy: statements, each of which allows or denies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyDocument {
    pub(crate) statements: Vec<Statement>,
}

/// Whether a statement allows or denies the requests that it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It allows it.
    Allow,
    /// It denies it, whatever allows it.
    Deny,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) effect: Effect,
    pub(crate) actions: Vec<ActionPattern>,
    pub(crate) resources: Vec<SrnPattern>,
    /// All of them must hold.
    pub(crate) conditions: Vec<Condition>,
}

/// `*`, `module:*` or `module:Operation`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ActionPattern {
    All,
    Module(String),
    One(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Condition {
    pub(crate) operator: Operator,
    pub(crate) key: String,
    pub(crate) value: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Equals,
    NotEquals,
    Like,
}

impl PolicyDocument {
    /// Whether a decision may depend on a resource's tags, so that they need to be known.
    pub fn asks_for_tags(&self) -> bool {
        self.statements.iter().flat_map(|statement| &statement.conditions).any(|test| asks_for_tag(&test.key))
    }

    /// A document that allows every action on every resource.
    pub fn allowing_all() -> Self {
        let actions = vec![ActionPattern::All];
        let resources = vec![SrnPattern::All];
        Self {
            statements: vec![Statement { effect: Effect::Allow, actions, resources, conditions: Vec::new() }],
        }
    }

    /// Whether any statement denies.
    pub fn has_deny(&self) -> bool {
        self.statements.iter().any(|statement| statement.effect == Effect::Deny)
    }

    /// The same document for the resources of one project. It neither allows nor denies anything elsewhere.
    #[must_use]
    pub fn within(&self, only: &ProjectId) -> Self {
        // Pin each resource pattern to the project, and drop those that cannot match it.
        let confined = |pattern: &SrnPattern| {
            let (type_name, id) = pattern.within(only)?;
            Some(SrnPattern::new(only.as_str(), type_name, id))
        };
        let statements = self.statements.iter().map(|statement| Statement {
            resources: statement.resources.iter().filter_map(confined).collect(),
            ..statement.clone()
        });
        Self { statements: statements.collect() }
    }
}

impl Statement {
    /// A statement that allows actions, by their exact names.
    pub(crate) fn allowing(actions: &[&str], resources: Vec<SrnPattern>) -> Self {
        let actions = actions.iter().map(|action| ActionPattern::One((*action).to_owned())).collect();
        Self { effect: Effect::Allow, actions, resources, conditions: Vec::new() }
    }

    /// Whether the statement matches an action by its name or its module, and not only by `*`.
    pub(crate) fn names(&self, action: &str) -> bool {
        self.actions.iter().any(|pattern| *pattern != ActionPattern::All && pattern.matches(action))
    }

    /// Whether it covers an action on any resource. A wildcard denies an explicit action, but does not allow it.
    pub(crate) fn covers(&self, action: &str) -> bool {
        let must_be_spelled = self.effect == Effect::Allow && EXPLICIT_ACTIONS.contains(&action);
        let counts = |pattern: &&ActionPattern| !must_be_spelled || matches!(pattern, ActionPattern::One(_));
        self.actions.iter().filter(counts).any(|pattern| pattern.matches(action))
    }

    /// Whether the statement's actions, resources and conditions all match a request.
    pub(crate) fn is_about(&self, action: &str, srn: &Srn, context: &Context) -> Fit {
        if !self.covers(action) {
            return Fit::No;
        }
        let resource = any(self.resources.iter().map(|pattern| pattern.fits(srn)));
        resource.min(all(self.conditions.iter().map(|test| test.holds(srn, context))))
    }
}

impl ActionPattern {
    fn matches(&self, action: &str) -> bool {
        match self {
            Self::All => true,
            Self::Module(module) => action.split_once(':').is_some_and(|(found, _)| found == module),
            Self::One(one) => action == one,
        }
    }
}

impl Operator {
    pub(crate) const NAMED: [(&'static str, Self); 3] =
        [("StringEquals", Self::Equals), ("StringNotEquals", Self::NotEquals), ("StringLike", Self::Like)];
}

impl Condition {
    /// A missing tag fails `StringEquals` and `StringLike`, and passes `StringNotEquals`.
    fn holds(&self, srn: &Srn, context: &Context) -> Fit {
        let found = match context.value(&self.key, srn) {
            ConditionValue::Unknown => return Fit::Maybe,
            ConditionValue::Nothing => None,
            ConditionValue::Is(found) => Some(found),
        };
        let holds = match self.operator {
            Operator::Equals => found == Some(self.value.as_str()),
            Operator::NotEquals => found != Some(self.value.as_str()),
            Operator::Like => {
                found.is_some_and(|found| Wildcards::StarAndQuestionMark.matches(&self.value, found))
            }
        };
        holds.into()
    }
}

#[cfg(test)]
mod tests {
    use crate::{Context, Layer, Policy, PolicyDocument, Srn, Subject, decide};
    use serde_json::json;
    use std::sync::Arc;

    fn allows(document: PolicyDocument, srn: &Srn) -> bool {
        let policy = Policy { id: "p".to_owned(), document: Some(Arc::new(document)) };
        decide(&Subject::new(Layer::Policies(vec![policy])), "tools:GetTool", srn, &Context::new()).allowed
    }

    #[test]
    fn a_confined_document_counts_in_its_project_only() {
        let tool = |project: &str| Srn::new(&project.into(), "tool", "tool_1");
        for (resource, in_own) in [("*", true), ("srn:proj_?:tool:*", true), ("srn:proj_2:*:*", false)] {
            let written =
                json!({ "statement": [{ "effect": "Allow", "action": ["*"], "resource": [resource] }] });
            let document = PolicyDocument::parse(&written).expect("valid").within(&"proj_1".into());
            assert_eq!(allows(document.clone(), &tool("proj_1")), in_own, "{resource}");
            assert!(!allows(document.clone(), &tool("proj_2")), "{resource}");
            assert!(!allows(document, &Srn::global("user", "user_1")), "{resource}");
        }
        assert!(allows(PolicyDocument::allowing_all(), &tool("proj_2")));
    }
}
