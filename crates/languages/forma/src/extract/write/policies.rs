//! Writes as Pkl the stacks of an extract, their policies and outputs, and the `reap` settings of targets, which say
//! when the resources of an unreachable target leave the state.

use super::tree::{Code, Member, MemberKind};
use super::values::{Unwritable, ValueContext, ValueWriter};
use super::{FoundStack, Loss, from_declared};
use crate::extract::{Alternative, Kind};
use formwork_core_model::{Expr, Json};
use std::sync::Arc;

/// The prefix with which a stack refers to a named policy.
const POLICY: &str = "policy://";

impl ValueWriter<'_, '_> {
    /// Writes a stack.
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
                    Ok(code) => body.push(MemberKind::Element(code).into()),
                    Err(error) => {
                        let note = format!("A policy is left out: {}.", error.message);
                        body.push(Member::note(note));
                        self.record_loss(&["Policies".to_owned()], Loss::PropertyLeftOut, error.message);
                    }
                }
            }
            members.push(MemberKind::Amended("policies".into(), body).into());
        }
        let outputs: Vec<Member> =
            stack.outputs.iter().flat_map(|(name, value)| self.output(name, value)).collect();
        if !outputs.is_empty() {
            members.push(MemberKind::Amended("outputs".into(), outputs).into());
        }
        Code::of_formae("Stack", members)
    }

    /// An output as a member of `outputs { }`, or a note that it is left out.
    fn output(&mut self, name: &Arc<str>, value: &Expr) -> Vec<Member> {
        let dynamic = Alternative { kind: Kind::Dynamic, class: None, literal: None, element: None };
        let members = [(Arc::clone(name), from_declared(value))];
        let written = self.entries(&members, &dynamic, true, ValueContext::default());
        match written.map(|written| written.code) {
            Ok(Code::New(_, members)) => members.into_iter().map(unlike_terraform).collect(),
            Ok(_) => unreachable!("the entries of a `Dynamic` are written as an object"),
            Err(error) => {
                let note = format!("The output `{name}` is left out: {}.", error.message);
                let path = ["Outputs".to_owned(), name.to_string()];
                self.record_loss(&path, Loss::PropertyLeftOut, error.message);
                vec![Member::note(note)]
            }
        }
    }

    /// Writes an element of a stack's `policies`: a reference to a named policy, or an inline one.
    fn policy_of_stack(&self, policy: &Json) -> Result<Code, Unwritable> {
        match policy.get("$ref").and_then(Json::as_str).and_then(|uri| uri.strip_prefix(POLICY)) {
            Some(label) => Ok(self.known.named(&self.known.policies, "PolicyResolvable", label)),
            None => self::policy(policy),
        }
    }
}

/// Writes a policy from its JSON form, as an instance of its type's class.
pub(super) fn policy(policy: &Json) -> Result<Code, Unwritable> {
    let text = |key: &str| policy.get(key).and_then(Json::as_str).map(Code::text);
    let seconds = |key: &str| policy.get(key).and_then(Json::as_i64).map(Code::seconds);
    let (class, said) = match policy.get("Type").and_then(Json::as_str) {
        Some("ttl") => (
            "TTLPolicy",
            vec![
                ("label", text("Label")),
                ("ttl", seconds("TTLSeconds")),
                ("expiresAt", text("ExpiresAt")),
                ("onDependents", text("OnDependents").filter(|code| *code != Code::text("abort"))),
            ],
        ),
        Some("auto-reconcile") => {
            ("AutoReconcilePolicy", vec![("label", text("Label")), ("interval", seconds("IntervalSeconds"))])
        }
        Some(other) => return Err(Unwritable::new(format!("its type `{other}` is not known"))),
        None => return Err(Unwritable::new("it has no type")),
    };
    let members = said.into_iter().filter_map(|(name, value)| Some(Member::property(name, value?)));
    Ok(Code::of_formae(class, members.collect()))
}

/// Writes a target's `reap` setting; `None` if it is not recognised.
pub(super) fn reaping(reaping: &Json) -> Option<Code> {
    match reaping.get("Kind").and_then(Json::as_str)? {
        "never" => Some(Code::of_formae("NeverReap", Vec::new())),
        "after" => {
            let seconds = reaping.get("MaxUnreachableSeconds").and_then(Json::as_i64)?;
            let after = Member::property("maxUnreachable", Code::seconds(seconds));
            Some(Code::of_formae("ReapAfter", vec![after]))
        }
        _ => None,
    }
}

/// An output with entries for the keys that, as properties, would be taken for Terraform's `sensitive` and `value`.
fn unlike_terraform(output: Member) -> Member {
    let mut output = without_flags(output);
    map_members(&mut output, |member| as_entry(member, "value"));
    output
}

/// A member in which `sensitive` is an entry, at any depth.
fn without_flags(mut member: Member) -> Member {
    map_members(&mut member, without_flags);
    as_entry(member, "sensitive")
}

fn as_entry(member: Member, name: &str) -> Member {
    let what = match member.what {
        MemberKind::Property(key, code) if &*key == name => MemberKind::Entry(key, code),
        what => what,
    };
    Member { notes: member.notes, what }
}

/// Changes each member of the object that `holder` has as its value.
fn map_members(holder: &mut Member, change: fn(Member) -> Member) {
    if let MemberKind::Property(_, Code::New(_, body))
    | MemberKind::Entry(_, Code::New(_, body))
    | MemberKind::Amended(_, body)
    | MemberKind::AmendedEntry(_, body)
    | MemberKind::Element(Code::New(_, body)) = &mut holder.what
    {
        *body = std::mem::take(body).into_iter().map(change).collect();
    }
}
