//! The stacks outside a plan that use a value which it changes. Such a stack keeps the old value until it is applied.

use formwork_core_model::wording::name_few;
use formwork_core_model::{Diagnostic, ErrorCode, Path, StackId};
use formwork_rules::shell_word;
use std::collections::{BTreeMap, BTreeSet};

/// The most names of one kind in a warning.
const MAX_NAMED: usize = 20;

/// A plan's effect on values that another stack uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueEffect {
    /// They are outputs that were looked up, and the plan removes them and deletes the objects behind them.
    Deleted,
    Removed,
    Changed,
    /// Their new values are known only after the apply.
    Unknown,
}

impl ValueEffect {
    /// Its name on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Deleted | Self::Removed => "removed",
            Self::Changed => "changed",
            Self::Unknown => "unknown",
        }
    }
}

/// A stack or a formation that uses values of another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UsingStack {
    pub name: String,
    pub id: StackId,
    /// The project directory that owns it.
    pub source_project: Option<String>,
    /// The forma that it was last applied from.
    pub source_file: Option<String>,
}

/// The values of one stack that a plan changes in one way, and that one stack outside it uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StackUser {
    /// The stack or formation that has the values.
    pub upstream: String,
    pub effect: ValueEffect,
    /// The names of outputs, and referenced values as `label.property`. Empty for all outputs of a stack that ends.
    pub values: BTreeSet<String>,
    /// `None` stands for all that the caller may not see.
    pub user: Option<UsingStack>,
}

/// A finding for each upstream and effect, which is an error for a delete. `project` is the project directory that the request comes from.
pub fn findings(users: &[StackUser], project: Option<&str>, is_of_formation: bool) -> Vec<Diagnostic> {
    let alternative = if is_of_formation { "" } else { "; or plan all stacks together with `--all`" };
    let mut groups: BTreeMap<(&str, ValueEffect), Vec<&StackUser>> = BTreeMap::new();
    for user in users {
        groups.entry((&user.upstream, user.effect)).or_default().push(user);
    }
    let mut found = Vec::new();
    for ((upstream, effect), group) in groups {
        let visible: BTreeSet<&UsingStack> = group.iter().filter_map(|entry| entry.user.as_ref()).collect();
        let mut names: Vec<String> = visible.iter().map(|user| format!("`{}`", user.name)).collect();
        if group.iter().any(|entry| entry.user.is_none()) {
            names.push("a hidden stack".to_owned());
        }
        let names = name_few(&names, MAX_NAMED);
        let values: BTreeSet<&String> = group.iter().flat_map(|entry| &entry.values).collect();
        let values: Vec<String> = values.iter().map(|value| format!("`{value}`")).collect();
        let values = if values.is_empty() { "the outputs".to_owned() } else { name_few(&values, MAX_NAMED) };
        let uses = |verb: &str| format!("This plan {verb} {values} of `{upstream}`, used by {names}");
        let (message, hint) = match effect {
            ValueEffect::Deleted => (
                uses("deletes objects and removes"),
                "first destroy those stacks, or apply them without the lookup".to_owned(),
            ),
            ValueEffect::Removed => {
                (uses("removes"), format!("remove those uses first, and {}", apply_them(&visible, project)))
            }
            ValueEffect::Changed | ValueEffect::Unknown => (
                uses(if effect == ValueEffect::Changed { "changes" } else { "may change" }),
                format!("afterwards, {}{alternative}", apply_them(&visible, project)),
            ),
        };
        let severity = if effect == ValueEffect::Deleted { Diagnostic::error } else { Diagnostic::warning };
        let finding = severity(ErrorCode::DependentNotDeclared, Path::root(), message);
        found.push(finding.refined(ErrorCode::OutputsInUse).hint(hint));
    }
    found
}

/// The advice to apply some stacks, with a command for each that has its forma in `project`. The state does not
/// have their variables.
fn apply_them(users: &BTreeSet<&UsingStack>, project: Option<&str>) -> String {
    let own = users.iter().filter(|user| user.source_project.as_deref() == project);
    let files: BTreeSet<&str> = own.filter_map(|user| user.source_file.as_deref()).collect();
    let commands: Vec<String> =
        files.into_iter().map(|file| format!("`formwork apply {}`", shell_word(file))).collect();
    if commands.is_empty() {
        return "apply each of those stacks".to_owned();
    }
    format!("apply each of those stacks with its own variables ({})", name_few(&commands, MAX_NAMED))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(effect: ValueEffect, value: &str, stack: Option<(&str, &str)>) -> StackUser {
        let user = stack.map(|(name, project)| UsingStack {
            name: name.to_owned(),
            id: StackId::from(name),
            source_project: Some(project.to_owned()),
            source_file: Some(format!("my apps/{name}.pkl")),
        });
        StackUser { upstream: "db".to_owned(), effect, values: [value.to_owned()].into(), user }
    }

    #[test]
    fn a_warning_names_the_users_and_has_commands_only_for_those_of_the_same_project() {
        let users = [
            user(ValueEffect::Changed, "port", Some(("billing", "shop"))),
            user(ValueEffect::Changed, "host", Some(("reports", "other"))),
            user(ValueEffect::Changed, "port", None),
            user(ValueEffect::Removed, "zone", None),
        ];
        let found = findings(&users, Some("shop"), false);
        let lines: Vec<&str> = found
            .iter()
            .flat_map(|warning| [&*warning.message, warning.hint.as_deref().unwrap_or("")])
            .collect();
        assert_eq!(
            lines,
            [
                "This plan removes `zone` of `db`, used by a hidden stack",
                "remove those uses first, and apply each of those stacks",
                "This plan changes `host`, `port` of `db`, used by `billing`, `reports`, a hidden stack",
                "afterwards, apply each of those stacks with its own variables (`formwork apply 'my apps/billing.pkl'`); \
                 or plan all stacks together with `--all`",
            ]
        );
    }
}
