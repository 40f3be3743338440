//! The ready-made roles: policies that every server has, and that are stored nowhere.
//!
//! A user or a sign-on rule has one by the policy id `role:NAME`, or `role:NAME:PATTERN` for some stacks.

use crate::document::Statement;
use crate::{Policy, PolicyDocument, SrnPattern};
use std::sync::Arc;

/// The names of the roles.
pub const ROLES: [&str; 5] = ["viewer", "developer", "approver", "ci-plan", "ci"];

const ID_PREFIX: &str = "role:";

/// The stacks and targets that `developer` and `ci` change without a review, unless a pattern names others.
const DEVELOPMENT: [&str; 2] = ["dev", "*-dev"];

const VIEW: [&str; 4] = [
    "stacks:ListStacks",
    "formations:ListFormations",
    "formations:GetFormation",
    "formations:ListFormationEvents",
];
const PLAN: [&str; 3] = ["stacks:PlanStack", "formations:ValidateFormation", "formations:PlanFormation"];

impl Policy {
    /// The role with this policy id, if it is one.
    pub fn of_role_id(id: &str) -> Option<Self> {
        let role = id.strip_prefix(ID_PREFIX)?;
        let (name, pattern) = match role.split_once(':') {
            Some((_, pattern)) if pattern.is_empty() || pattern.contains([':', ',']) => return None,
            Some((name, pattern)) => (name, Some(pattern)),
            None => (role, None),
        };
        let document = PolicyDocument { statements: statements(name, pattern)? };
        Some(Self { id: id.to_owned(), document: Some(Arc::new(document)) })
    }

    /// The role that is written as `NAME` or `NAME:PATTERN`, if there is one.
    pub fn of_role_name(name: &str) -> Option<Self> {
        Self::of_role_id(&format!("{ID_PREFIX}{name}"))
    }
}

fn statements(name: &str, pattern: Option<&str>) -> Option<Vec<Statement>> {
    let everywhere = |actions: &[&str]| Statement::allowing(actions, vec![SrnPattern::All]);
    let on_chosen = |actions: &[&str]| match pattern {
        None | Some("*") => everywhere(actions),
        Some(pattern) => Statement::allowing(actions, named("stack", &[pattern])),
    };
    let mut statements = match name {
        "viewer" => return Some(vec![on_chosen(&VIEW), everywhere(&["rules:ListRules"])]),
        "ci-plan" => vec![on_chosen(&VIEW), on_chosen(&PLAN)],
        "approver" => {
            vec![
                on_chosen(&VIEW),
                on_chosen(&PLAN),
                on_chosen(&["stacks:ApprovePlan", "reviews:ApplyReview"]),
            ]
        }
        "developer" | "ci" => {
            let own = pattern.map_or(DEVELOPMENT.to_vec(), |pattern| vec![pattern]);
            let of_reviews = if name == "ci" { "reviews:ApplyReview" } else { "reviews:ApplyOwnReview" };
            vec![
                everywhere(&VIEW),
                everywhere(&PLAN),
                everywhere(&[of_reviews]),
                Statement::allowing(&["stacks:ApplyStack", "stacks:DestroyStack"], named("stack", &own)),
                Statement::allowing(&["targets:UseTarget"], named("target", &own)),
            ]
        }
        _ => return None,
    };
    statements.push(everywhere(&["rules:ListRules", "rules:TestRule"]));
    Some(statements)
}

/// The resources of a type whose names match one of the patterns, in any project.
fn named(type_name: &str, patterns: &[&str]) -> Vec<SrnPattern> {
    patterns.iter().map(|pattern| SrnPattern::new("*", type_name, pattern)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::permissions::EXPLICIT_ACTIONS;
    use crate::{Context, Layer, Srn, Subject, decide};

    fn allows(role: &str, action: &str, type_name: &str, name: &str) -> bool {
        let subject = Subject::new(Layer::Policies(vec![Policy::of_role_name(role).expect("a role")]));
        decide(&subject, action, &Srn::new(&"proj_1".into(), type_name, name), &Context::new()).allowed
    }

    #[test]
    fn no_role_sends_code_skips_approval_or_applies_production() {
        for role in ROLES {
            for action in EXPLICIT_ACTIONS.into_iter().chain(["stack-secrets:ReadStackSecrets"]) {
                for type_name in ["stack", "target"] {
                    assert!(!allows(&format!("{role}:*"), action, type_name, "dev"), "{role} {action}");
                }
            }
            assert!(!allows(role, "stacks:ApplyStack", "stack", "shop-prod"), "{role}");
        }
    }

    #[test]
    fn a_pattern_replaces_the_stacks_of_a_role() {
        for (role, action, stack, is_allowed) in [
            ("developer", "stacks:ApplyStack", "shop-dev", true),
            ("developer:*-test", "stacks:ApplyStack", "shop-dev", false),
            ("developer:*-test", "stacks:ApplyStack", "shop-test", true),
            ("approver:shop-*", "stacks:ApprovePlan", "shop-prod", true),
            ("approver:shop-*", "stacks:ApprovePlan", "bank-prod", false),
        ] {
            assert_eq!(allows(role, action, "stack", stack), is_allowed, "{role} {stack}");
        }
        for wrong in ["admin", "developer:", "developer:a,b"] {
            assert_eq!(Policy::of_role_name(wrong), None, "{wrong}");
        }
    }
}
