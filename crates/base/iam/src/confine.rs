//! Builds policy documents in code: one that allows everything, and a copy of a document that is confined to one
//! project.

use crate::document::{ActionPattern, Statement};
use crate::{Effect, PolicyDocument, SrnPattern};
use formwork_model::ProjectId;

impl PolicyDocument {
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
