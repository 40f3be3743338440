//! Diagnostics from the stored state: drift (changes made outside Formwork) with quick fixes, and edits that would
//! replace a resource.
//!
//! To *absorb* drift is to write it into the source. A resource diff is the server's report of how a resource differs
//! from the state.

use super::finding::path_named;
use super::{Check, Finding, Fix};
use formwork_absorb::{Absorbed, Drifted, Obstacle};
use formwork_api::ResourceDiff;
use formwork_client::forma::{self, AppliedStack, Neighbours};
use formwork_core_model::{
    Amend, DriftedProperty, Json, Path, Segment, SourceFile, Unabsorbed, has_mask, shortened,
};
use formwork_forma::{Forma, Resource};
use gen_lsp_types::DiagnosticSeverity;
use std::sync::Arc;

/// The most changes that get a fix of their own. Each takes several evaluations.
const MAX_SINGLE_FIXES: usize = 12;
/// The most characters of a value, and the most values, that a message shows.
const MAX_VALUE: usize = 120;
const MAX_VALUES: usize = 4;

/// The state's stacks, as far as the user may list them.
#[derive(Default)]
pub(super) struct Stacks {
    pub(super) applied: Vec<AppliedStack>,
    /// The other environments without a listed stack. Theirs may be hidden, or in another state.
    pub(super) unseen: Vec<String>,
}

/// The fixes for one change, or the reason that there are none.
#[derive(Clone, Default)]
struct DriftFixes {
    fixes: Vec<Arc<Fix>>,
    obstacle: Option<String>,
}

/// The drift as one item for each property that has changed, and each object that is gone.
fn changes(found: &[ResourceDiff]) -> Vec<(&ResourceDiff, Drifted)> {
    let split = |resource_diff: &'_ ResourceDiff| match &resource_diff.drift {
        None => Vec::new(),
        Some(Unabsorbed::Gone) => vec![Unabsorbed::Gone],
        Some(Unabsorbed::Changed(all)) => {
            all.iter().map(|one| Unabsorbed::Changed(vec![one.clone()])).collect()
        }
    };
    let all = found
        .iter()
        .flat_map(|resource_diff| split(resource_diff).into_iter().map(move |drift| (resource_diff, drift)));
    all.map(|(resource_diff, drift)| (resource_diff, drifted(resource_diff, drift))).collect()
}

/// Combines a resource's identity with one item of its drift, in the form that `absorb` takes.
fn drifted(resource_diff: &ResourceDiff, drift: Unabsorbed) -> Drifted {
    Drifted {
        stack: Some(resource_diff.stack.clone()),
        label: resource_diff.label.clone(),
        type_name: resource_diff.resource_type.clone(),
        declared: resource_diff.declared.clone(),
        drift,
    }
}

/// The forma's declaration of the resource that a resource diff is about.
fn resource<'f>(forma: &'f Forma, resource_diff: &ResourceDiff) -> Option<&'f Resource> {
    let wanted =
        (resource_diff.stack.as_str(), resource_diff.resource_type.as_str(), resource_diff.label.as_str());
    forma.resources.iter().find(|own| (&*own.stack, own.type_name.as_str(), own.label.as_str()) == wanted)
}

/// A path among a resource's properties, beginning with the name that the property has in Pkl.
fn named(resource: &Resource, path: &Path) -> Path {
    let own = |(at, segment): (usize, &Segment)| match segment {
        Segment::Key(key) if at == 0 => {
            Segment::Key(Arc::clone(resource.schema.names.get(key).unwrap_or(key)))
        }
        other => other.clone(),
    };
    path.segments().iter().enumerate().map(own).collect()
}

/// A value as a message shows it: shortened, and hidden if it contains a secret.
fn shown(value: &Json) -> String {
    if has_mask(value) {
        return "a secret value".to_owned();
    }
    shortened(&value.to_string(), MAX_VALUE)
}

/// The message for a drifted property, with the first few values that have changed in it.
fn change_message(resource: &Resource, property: &DriftedProperty) -> String {
    let name = named(resource, &Path::of([&property.name]));
    let values = property.amendments.iter().take(MAX_VALUES).map(|amendment| {
        let path = named(resource, &amendment.path);
        match &amendment.op {
            Amend::Replace(value) if path == name => format!("\nit is now {}", shown(value)),
            Amend::Replace(value) => format!("\n`{path}` is now {}", shown(value)),
            Amend::Add(value) => format!("\n`{path}` was added: {}", shown(value)),
            Amend::Remove => format!("\n`{path}` was removed"),
        }
    });
    format!("`{name}` of `{}` was changed outside Formwork{}", resource.label, values.collect::<String>())
}

impl Check<'_> {
    /// The findings for a forma's differences from the state. They have fixes if the state's `stacks` are given.
    pub(super) fn live_findings(
        &self,
        forma: &Forma,
        found: &[ResourceDiff],
        stacks: Option<Stacks>,
    ) -> Vec<Finding> {
        let finding = |resource: &Resource, path: Option<&Path>, code: &str, message: &str| {
            let place = match path {
                Some(path) => forma.source_map.key_place(&resource.path.key("Properties").join(path)),
                None => forma.source_map.key_place(&resource.path.key("Label")),
            };
            Finding {
                code: Some(code.to_owned()),
                ..self.places.at(place.as_ref(), DiagnosticSeverity::Warning, message)
            }
        };
        let (sources, mut changes): (Vec<_>, Vec<_>) = changes(found).into_iter().unzip();
        forma::conceal_secrets(None, forma, &mut changes);
        let remedies =
            if changes.is_empty() { None } else { stacks.and_then(|stacks| self.remedies(&changes, stacks)) };
        let mut remedies = remedies.unwrap_or_default().into_iter();
        // First the drift: one warning for each change, at the property if there is one.
        let mut findings = Vec::new();
        for (source, change) in sources.into_iter().zip(&changes) {
            let DriftFixes { fixes, obstacle } = remedies.next().unwrap_or_default();
            let Some(resource) = resource(forma, source) else { continue };
            let (path, mut message) = match &change.drift {
                Unabsorbed::Gone => (None, format!("`{}` was deleted outside Formwork", resource.label)),
                Unabsorbed::Changed(properties) => {
                    let Some(property) = properties.first() else { continue };
                    let path = match &property.amendments[..] {
                        [only] => only.path.clone(),
                        _ => Path::of([&property.name]),
                    };
                    (Some(path), change_message(resource, property))
                }
            };
            message.extend(obstacle.map(|reason| format!("\nthere is no quick fix: {reason}")));
            findings.push(Finding { fixes, ..finding(resource, path.as_ref(), "drifted", &message) });
        }
        // Then the edits of the forma that would replace a resource.
        for resource_diff in found {
            let Some(resource) = resource(forma, resource_diff) else { continue };
            let protected = if resource_diff.protected {
                "\nit is protected, so the apply would be rejected"
            } else {
                ""
            };
            findings.extend(resource_diff.replaced_by.iter().map(|path| {
                let label = &resource.label;
                let name = named(resource, path);
                let message =
                    format!("An apply would replace `{label}`: `{name}` cannot change in place{protected}");
                finding(resource, Some(path), "replaces", &message)
            }));
        }
        findings
    }

    /// Computes the quick fixes for each change, as `drift --absorb --yes` would. `None` if the forma cannot be
    /// evaluated again.
    fn remedies(&self, changes: &[Drifted], stacks: Stacks) -> Option<Vec<DriftFixes>> {
        let (host, evaluated) = forma::evaluate(&self.confined, &self.input).ok()?;
        let neighbours = Neighbours::find(&host, &evaluated.forma, &self.input, stacks.applied).ok()?;
        // An edit is refused if it would also change another stack that shares the module.
        let guard = |edited: &[SourceFile]| {
            let changed = neighbours.changed_by(edited);
            if changed.is_empty() { Ok(()) } else { Err(Obstacle::OtherStacks(changed)) }
        };
        let all = host.absorb(&evaluated.forma, changes, &guard).ok()?;
        let accepted = all.outcomes.iter().filter(|outcome| outcome.refusal.is_none()).count();
        // If the stacks of some environment are unknown, the titles warn of that, and there is no fix for all changes
        // at once.
        let doubt = (!stacks.unseen.is_empty())
            .then(|| format!(" (other environments may share this code: `{}`)", stacks.unseen.join("`, `")));
        let of_all = if doubt.is_none() {
            fix(&all, format!("Absorb all {accepted} changes that can be absorbed"))
        } else {
            None
        };
        let mut singles = 0;
        let remedy = |(change, outcome): (&Drifted, &formwork_absorb::ChangeOutcome<'_>)| {
            if let Some(refusal) = &outcome.refusal {
                return DriftFixes { fixes: Vec::new(), obstacle: Some(refusal.obstacle.to_string()) };
            }
            let title = match &change.drift {
                Unabsorbed::Gone => format!("Remove the declaration of `{}`", change.label),
                Unabsorbed::Changed(_) => format!("Absorb this change of `{}`", change.label),
            } + doubt.as_deref().unwrap_or_default();
            if accepted == 1 {
                return DriftFixes { fixes: fix(&all, title).into_iter().collect(), obstacle: None };
            }
            // A fix for this change alone takes further evaluations, so only the first few get one.
            singles += 1;
            let alone = (singles <= MAX_SINGLE_FIXES)
                .then(|| host.absorb(&evaluated.forma, std::slice::from_ref(change), &guard).ok())
                .flatten();
            let alone = alone.and_then(|absorbed| fix(&absorbed, title));
            DriftFixes { fixes: alone.into_iter().chain(of_all.clone()).collect(), obstacle: None }
        };
        Some(changes.iter().zip(&all.outcomes).map(remedy).collect())
    }
}

/// Converts absorbed edits to a quick fix. `None` if there are none, or one is in a module without a file.
fn fix(absorbed: &Absorbed<'_>, title: String) -> Option<Arc<Fix>> {
    let files = absorbed
        .files
        .iter()
        .map(|file| Some((path_named(&file.name)?, file.before.clone(), file.after.clone())));
    let files: Vec<_> = files.collect::<Option<_>>()?;
    (!files.is_empty()).then(|| Arc::new(Fix { title, files }))
}
