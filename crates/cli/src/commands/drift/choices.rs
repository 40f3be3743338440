//! The ways on from a change that `drift --absorb` has not written into a forma.

use crate::ui::text::shell_word;
use formwork_absorb::{Absorbed, Change, ChangeOutcome, Drifted, Obstacle};
use formwork_core_model::{Amendment, Segment, has_mask};
use formwork_forma::Forma;
use std::collections::BTreeSet;

/// Words the choices for the changes of one run.
pub(super) struct Choices<'a> {
    /// The labels that several resources have.
    ambiguous: BTreeSet<&'a str>,
    /// The command line that applies the forma.
    apply: String,
    /// The number of resources whose drift is left.
    left: usize,
    /// The names of those whose declarations have an edit.
    edited: BTreeSet<String>,
    /// The stack and the name of each resource whose secret has changed. While a stack has one, its other new strings are concealed too.
    secrets: Vec<(Option<String>, String)>,
}

impl<'a> Choices<'a> {
    pub(super) fn new(forma: &'a Forma, apply: String, absorbed: &Absorbed<'_>) -> Self {
        let mut seen = BTreeSet::new();
        let labels = forma.resources.iter().map(|resource| resource.label.as_str());
        let ambiguous = labels.filter(|label| !seen.insert(*label)).collect();
        let (mut left, mut edited) = (0, BTreeSet::new());
        for outcomes in
            absorbed.outcomes.chunk_by(|one, other| std::ptr::eq(one.change.resource, other.change.resource))
        {
            let is_edited = |outcome: &ChangeOutcome<'_>| {
                outcome.refusal.as_ref().is_none_or(|refusal| refusal.obstacle == Obstacle::Conflict)
            };
            if outcomes.iter().any(|outcome| outcome.refusal.is_some()) {
                left += 1;
                edited.extend(
                    outcomes.iter().any(is_edited).then(|| name(&ambiguous, outcomes[0].change.resource)),
                );
            }
        }
        let changes = absorbed.outcomes.iter().map(|outcome| outcome.change);
        let secrets = changes
            .filter(|change| is_of_secret(*change))
            .map(|change| (change.resource.stack.clone(), name(&ambiguous, change.resource)))
            .collect();
        Self { ambiguous, apply, left, edited, secrets }
    }

    /// A line for each choice.
    pub(super) fn lines(&self, ChangeOutcome { change, refusal, .. }: &ChangeOutcome<'_>) -> Vec<String> {
        let Some(refusal) = refusal else { return Vec::new() };
        let apply = &self.apply;
        let own = name(&self.ambiguous, change.resource);
        // The drift of the others must not stop the command, and that of an edited resource cannot be kept.
        let mut keeping = " --on-drift keep".to_owned();
        for other in self.edited.iter().filter(|other| **other != own) {
            keeping.extend([" --exclude ", other]);
        }
        let mut leave = format!("{apply}{keeping}");
        if self.edited.contains(&own) {
            leave.extend([" --exclude ", own.as_str()]);
        }
        let ignore = format!("add `ignoreChanges {{ {} }}` to the resource", ignored_paths(*change));
        let keep = match &refusal.obstacle {
            _ if change.is_addition() => "copy its declaration from the patch".to_owned(),
            Obstacle::Variable { name, value } => {
                format!("apply with `-p {}`", shell_word(&format!("{name}={value}")))
            }
            // An ignored value is shown and stored as any other.
            Obstacle::Secret => format!("declare the live value as a secret, or run `{leave}`"),
            Obstacle::OfCheckout => format!("copy its content into the code, or run `{leave}`"),
            Obstacle::Mixed | Obstacle::InModule => format!("run `{leave}`"),
            _ if change.property.is_none() => format!("run `{leave}`"),
            Obstacle::PartlyManaged => format!("import the new element as a resource, or {ignore}"),
            Obstacle::OtherStacks(_) => format!("make the value a variable, or {ignore}"),
            Obstacle::File => format!("change that file, or {ignore}"),
            Obstacle::Shared(_) => format!("give it a value of its own, or {ignore}"),
            _ => format!("edit the code, or {ignore}"),
        };
        let others = if self.left > 1 { &keeping } else { "" };
        let mut lines =
            vec![format!("to keep it, {keep}"), format!("to undo it, run `{apply} --force={own}{others}`")];
        if refusal.obstacle == Obstacle::InModule {
            lines.push("that accepts a value which the module does not set".to_owned());
        }
        if refusal.obstacle == Obstacle::Secret
            && !is_of_secret(*change)
            && let Some((_, changed)) = self.secrets.iter().find(|(stack, _)| *stack == change.resource.stack)
        {
            lines.push(format!(
                "it may contain the changed secret of `{changed}`; if it does not, apply or undo that change, and absorb again"
            ));
        }
        lines
    }
}

/// Whether a change is that of a value which is declared as a secret.
fn is_of_secret(change: Change<'_>) -> bool {
    let declared = &change.resource.declared;
    match change.amendments() {
        [] => change.property.is_some_and(|property| has_mask(&declared[&*property.name])),
        amendments => amendments.iter().any(|amendment| amendment.path.get(declared).is_some_and(has_mask)),
    }
}

/// The word that names a resource in a flag: its label or, if another has it too, its address.
fn name(ambiguous: &BTreeSet<&str>, Drifted { stack, type_name, label, .. }: &Drifted) -> String {
    if !ambiguous.contains(label.as_str()) {
        return shell_word(label);
    }
    shell_word(&format!("{}/{type_name}/{label}", stack.as_deref().unwrap_or_default()))
}

/// The quoted paths that cover a change. Each ends before its first list, or key that would need quotes.
fn ignored_paths(change: Change<'_>) -> String {
    let name = change.property.map_or("", |property| &property.name);
    let path = |amendment: &Amendment| {
        let mut path = name.to_owned();
        for segment in amendment.path.segments().iter().skip(1) {
            match segment {
                Segment::Key(key)
                    if key.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') =>
                {
                    path.extend([".", key]);
                }
                _ => break,
            }
        }
        format!("\"{path}\"")
    };
    let paths: BTreeSet<String> = change.amendments().iter().map(path).collect();
    if paths.is_empty() { format!("\"{name}\"") } else { Vec::from_iter(paths).join("; ") }
}
