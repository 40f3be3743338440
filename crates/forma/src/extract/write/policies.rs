//! Stacks, their policies and outputs, and when targets are given up.

use super::tree::{ClassName, Code, Member, What};
use super::values::{At, Lack, Values};
use super::{FoundPolicy, FoundStack, from_declared};
use crate::extract::{Alternative, Kind};
use formwork_model::{Expr, Json};
use std::sync::Arc;

/// How a stack refers to a policy that has a name.
const POLICY: &str = "policy://";

impl Values<'_, '_> {
    pub(super) fn of_formae(&self, class: &str, members: Vec<Member>) -> Code {
        Code::New(ClassName::Of(self.symbols.formae(), class.into()), members)
    }

    /// A stack.
    pub(super) fn stack_of(&mut self, stack: &FoundStack) -> Code {
        let mut members = vec![Member::property("label", Code::text(&*stack.label))];
        if let Some(description) = &stack.description {
            members.push(Member::property("description", Code::text(description.as_str())));
        }
        members.extend(super::resources::flags(stack.safeguards));
        if let Some(policies) = &stack.policies {
            let mut body = Vec::new();
            for policy in policies {
                match self.policy_of_stack(policy) {
                    Ok(code) => body.push(What::Element(code).into()),
                    Err(lack) => {
                        let note = format!("A policy is left out: {}.", lack.message);
                        body.push(Member::from(What::Nothing).noted(note));
                        self.lost(&["Policies".to_owned()], super::Loss::PropertyLeftOut, lack.message);
                    }
                }
            }
            members.push(What::Amended("policies".into(), body).into());
        }
        let outputs: Vec<Member> =
            stack.outputs.iter().flat_map(|(name, value)| self.output(name, value)).collect();
        members.extend((!outputs.is_empty()).then(|| What::Amended("outputs".into(), outputs).into()));
        self.of_formae("Stack", members)
    }

    /// An output as a member of `outputs { }`, or a note that it is left out.
    fn output(&mut self, name: &Arc<str>, value: &Expr) -> Vec<Member> {
        let dynamic = Alternative { kind: Kind::Dynamic, class: None, literal: None, element: None };
        let written =
            self.entries(&[(Arc::clone(name), from_declared(value))], &dynamic, true, At::default());
        match written.map(|written| written.code) {
            Ok(Code::New(_, members)) => members,
            Ok(_) => unreachable!("the entries of a `Dynamic` are written as an object"),
            Err(lack) => {
                let note = format!("The output `{name}` is left out: {}.", lack.message);
                self.lost(
                    &["Outputs".to_owned(), name.to_string()],
                    super::Loss::PropertyLeftOut,
                    lack.message,
                );
                vec![Member::from(What::Nothing).noted(note)]
            }
        }
    }

    fn policy_of_stack(&mut self, policy: &Json) -> Result<Code, Lack> {
        let label = policy.get("$ref").and_then(Json::as_str).and_then(|it| it.strip_prefix(POLICY));
        match label {
            Some(label) => Ok(match self.known.policies.get(label) {
                Some(symbol) => self.known.reference(*symbol),
                None => self.existing("PolicyResolvable", label),
            }),
            None => self.policy(policy),
        }
    }

    /// A policy that has a name.
    pub(super) fn policy_of(&mut self, policy: &FoundPolicy) -> Result<Code, Lack> {
        self.policy(&policy.config)
    }

    fn policy(&mut self, policy: &Json) -> Result<Code, Lack> {
        let text = |key: &str| policy.get(key).and_then(Json::as_str).map(Code::text);
        let seconds = |key: &str| policy.get(key).and_then(Json::as_i64).map(Code::Seconds);
        let (class, said) = match policy.get("Type").and_then(Json::as_str) {
            Some("ttl") => (
                "TTLPolicy",
                [
                    ("label", text("Label")),
                    ("ttl", seconds("TTLSeconds")),
                    ("expiresAt", text("ExpiresAt")),
                    ("onDependents", text("OnDependents").filter(|it| *it != Code::text("abort"))),
                ],
            ),
            Some("auto-reconcile") => (
                "AutoReconcilePolicy",
                [("label", text("Label")), ("interval", seconds("IntervalSeconds")), ("", None), ("", None)],
            ),
            Some(other) => return Err(Lack::new(format!("its type `{other}` is not known"))),
            None => return Err(Lack::new("it has no type")),
        };
        let members = said.into_iter().filter_map(|(name, value)| Some(Member::property(name, value?)));
        Ok(self.of_formae(class, members.collect()))
    }

    /// When a target's resources are given up.
    pub(super) fn reaping(&mut self, reaping: &Json) -> Option<Code> {
        match reaping.get("Kind").and_then(Json::as_str)? {
            "never" => Some(self.of_formae("NeverReap", Vec::new())),
            "after" => {
                let seconds = reaping.get("MaxUnreachableSeconds").and_then(Json::as_i64)?;
                let after = Member::property("maxUnreachable", Code::Seconds(seconds));
                Some(self.of_formae("ReapAfter", vec![after]))
            }
            _ => None,
        }
    }
}
