//! Finds the provider defaults that an apply overrides. The earlier declaration omits those properties, and omitting one
//! does not reset it, so a restore must declare its earlier value.

use formwork_core_model::{
    Action, Expr, FieldHint, Json, NestedHints, Object, Patch, Path, Planned, Schema, Segment, Step, Stored,
};
use formwork_deploy::secrets::kept_secrecy::rewritten;

/// A property with a provider's default that an update declares for the first time.
pub(super) struct Overridden {
    pub(super) path: Path,
    /// Its value before the update; `None` if it had none that can be sent.
    pub(super) earlier: Option<Json>,
}

/// The defaults that a step overrides in an object.
pub(super) fn overridden(step: &Step, object: &Object, schema: &Schema) -> Vec<Overridden> {
    if step.action != Action::Update {
        return Vec::new();
    }
    let Some(after) = &step.after else { return Vec::new() };
    let mut search = DefaultsSearch { sent: &object.sent, added: Vec::new() };
    for (name, value) in after.members().unwrap_or_default() {
        if let Some(property) = schema.property(&name) {
            search.visit(Path::of([&name]), &value, &property.hint, property.within.as_deref());
        }
    }
    let mut overridden = Vec::new();
    for path in search.added.into_iter().filter(|path| may_change(step, path)) {
        let earlier = value_before(step, object, &path).and_then(Stored::into_plain);
        if earlier.is_none() || earlier != after.at(&path).and_then(Planned::into_plain) {
            // Some providers answer an empty text for no value, and refuse it as an input.
            let earlier = earlier.filter(|value| !value.is_null() && value.as_str() != Some(""));
            overridden.push(Overridden { path, earlier });
        }
    }
    overridden
}

/// Finds the paths that have a default, and that were not sent.
struct DefaultsSearch<'a> {
    sent: &'a Stored,
    added: Vec<Path>,
}

impl DefaultsSearch<'_> {
    /// Records `path` if it has a default and was not sent before. Otherwise searches its members.
    fn visit(&mut self, path: Path, value: &Planned, hint: &FieldHint, within: Option<&NestedHints>) {
        if hint.write_only || hint.opaque || hint.create_only || value.as_plain().is_some_and(Json::is_null) {
            return;
        }
        let sent = self.sent.at(&path).filter(|sent| !sent.as_plain().is_some_and(Json::is_null));
        match (sent, within) {
            (None, _) if hint.has_provider_default => self.added.push(path),
            (Some(sent), Some(hints)) => {
                // The elements of a longer list cannot be paired.
                let first = Segment::Index(0);
                let second = Segment::Index(1);
                if let Some(block) = value.child(&first) {
                    if value.child(&second).is_none() && sent.child(&second).is_none() {
                        self.visit_members(&path.index(0), &block, hints);
                    }
                } else {
                    self.visit_members(&path, value, hints);
                }
            }
            _ => {}
        }
    }

    fn visit_members(&mut self, path: &Path, value: &Planned, hints: &NestedHints) {
        if self.sent.at(path).and_then(|sent| sent.members()).is_none() {
            return;
        }
        for (name, member) in value.members().unwrap_or_default() {
            let key = hints.key(&name);
            self.visit(path.key(name), &member, &key.hint, Some(&key.within));
        }
    }
}

/// Whether a step may change a path. It may if its changes are not known until it runs.
fn may_change(step: &Step, path: &Path) -> bool {
    let Patch::Final(changes) = &step.patch else { return true };
    changes.iter().any(|change| change.path.contains(path) || path.contains(&change.path))
}

/// The value that the step's plan has seen, or else the last one in the state.
fn value_before(step: &Step, object: &Object, path: &Path) -> Option<Stored> {
    let recorded = || object.observed.as_ref().map_or(&object.echo, |(seen, _)| seen).at(path);
    step.before.as_ref().and_then(|before| before.at(path)).or_else(recorded)
}

impl Overridden {
    /// Adds the earlier value to a declaration.
    pub(super) fn declare(&self, declared: &mut Expr) {
        let (Some(earlier), [parent @ .., Segment::Key(name)]) = (&self.earlier, self.path.segments()) else {
            return;
        };
        *declared = rewritten(declared, &Path::root(), &mut |path, value| {
            if path.segments() != parent {
                return None;
            }
            let member = (name.clone(), Expr::Plain(earlier.clone()));
            Some(Expr::object(value.members()?.into_iter().chain([member]).collect()))
        });
    }

    /// Why the property keeps the apply's value, as a clause; `None` if it does not.
    pub(super) fn remainder(&self) -> Option<String> {
        let path = &self.path;
        self.earlier
            .is_none()
            .then(|| format!("`{path}` had no value before, and leaving it out keeps the new one"))
    }
}
