//! Rejects an object that lacks a previous value or a required property.
//!
//! A declaration can ask to keep the previous value of a property: the one that was last sent.

use super::Checks;
use crate::change::{DeclaredProperties, hint, is_private};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::declaration_place;
use crate::planning::resolve::subtree;
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Matching, Ownership, Patch, PatchOp, Path, Planned,
    Schema, Segment, Step, Stored, Subject, Tree, same,
};

impl<'a> Checks<'_, 'a> {
    /// Rejects a new object that needs a previous secret whose plaintext is not stored. This fails at plan time rather
    /// than during the apply. Other fields that were never stored are dropped.
    pub(crate) fn reject_missing_previous(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
    ) {
        if self.index.request.incomplete {
            return;
        }
        let resource = case.resource();
        for (path, secret) in lacking(&resource.properties, case.schema, previous) {
            let (code, why) = if secret {
                (ErrorCode::SecretUnavailableDiagnostic, "the secret's plaintext is not available")
            } else {
                (ErrorCode::MissingParameter, "has none")
            };
            let message = format!(
                "`{}.{path}` keeps its previous value, but the resource must be created and {why}",
                resource.label
            );
            self.found
                .push(self.index.property_error(resource, &path, code, message).hint("supply the value"));
        }
    }

    /// Rejects the placeholders of a planned resource that would get the value of another list element, and those without a
    /// previous value where leaving them out may remove one.
    pub(crate) fn reject_unmatched_placeholders(&mut self, position: u32, step: &Step) {
        let index = self.index;
        let node = index.node(position);
        let Some(schema) = index.kind(node.kind).schema() else { return };
        if index.request.incomplete {
            return;
        }
        let object = node.row.and_then(|row| index.request.rows[row].current.as_ref());
        let previous = object.filter(|object| object.type_name == step.type_name).map(|object| &object.sent);
        let declared = &node.resource.properties;
        // A template drops a field that was never stored, as its specification says.
        let is_template = index.stack(node.stack).matching == Matching::Label;
        declared.for_each_leaf(&mut |path, leaf| {
            // A rollback or a restore reports by itself the secrets that it cannot bring back.
            if !is_placeholder(leaf) || Subject::at(&node.resource.path).is_some() {
                return;
            }
            let (problem, hint) = match previous.filter(|sent| subtree(sent, path.segments()).is_some()) {
                Some(sent) if has_moved(declared, sent, path.segments()) => {
                    ("its element has moved in the list", "supply the value, or restore the order")
                }
                Some(_) => return,
                None => {
                    let is_supplied = match &step.after {
                        Some(after) => supplies(after, declared, path),
                        None => node.ignored.is_some(),
                    };
                    let is_hidden = previous.is_some_and(|sent| is_inside_leaf(sent, path));
                    let is_missing = !is_supplied
                        && (is_hidden || !is_template && needs_value(step, schema, previous, path));
                    if !is_missing {
                        return;
                    }
                    ("none was found", "supply the value, or remove the placeholder")
                }
            };
            let full = node.resource.properties_path.join(path);
            let is_reported = self.found.errors().any(|error| error.path == full);
            if !is_reported {
                let text = format!("`{}.{path}` keeps its stored value, but {problem}", node.resource.label);
                let code = ErrorCode::SecretUnavailableDiagnostic;
                self.found.push(index.property_error(node.resource, path, code, text).hint(hint));
            }
        });
    }

    /// Rejects a new object whose declaration lacks a `required` or `requiredOnCreate` property. If a declaration owns
    /// only its declared properties, its front end has already checked it.
    pub(crate) fn reject_incomplete(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let owns_all = self.index.stack(case.node.stack).ownership != Ownership::DeclaredOnly;
        if self.index.request.incomplete || !owns_all {
            return;
        }
        let is_declared = |name: &str| match &resource.properties {
            Expr::Plain(Json::Object(members)) => members.contains_key(name),
            Expr::Object(members) => members.contains_key(name),
            _ => true,
        };
        for (name, property) in &case.schema.properties {
            let needed = property.hint.required || property.hint.required_on_create;
            if !needed || is_declared(name) {
                continue;
            }
            let path = resource.properties_path.key(name.clone());
            let text = format!("`{}` must be created and lacks `{name}`", resource.label);
            let error = Diagnostic::error(ErrorCode::MissingProperty, path, text);
            let place = declaration_place(self.index, resource);
            self.found.push(error.at(place).hint("declare it"));
        }
    }

    /// Rejects an update that removes an object's required content, such as a file's text. The provider would
    /// leave the content as it is.
    pub(crate) fn reject_removed_content(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        properties: &DeclaredProperties<'_>,
        patch: &[PatchOp],
    ) {
        let resource = case.resource();
        let contents = self.index.request.hints.contents(&resource.type_name);
        for content in contents.iter().filter(|content| content.required) {
            let mut spellings = content.properties.iter().chain(&content.secret_property);
            if spellings.clone().any(|spelling| properties.0.iter().any(|(name, _)| **name == **spelling)) {
                continue;
            }
            let is_removed = |name: &&String| patch.iter().any(|change| change.path == Path::of([*name]));
            let Some(name) = spellings.find(is_removed) else { continue };
            let path = resource.properties_path.key(name.as_str());
            let text = format!("`{}` does not declare `{name}`, which cannot be removed", resource.label);
            let error = Diagnostic::error(ErrorCode::MissingProperty, path, text);
            let hint =
                format!("declare it, or add `{name}` to the resource's ignored changes to leave it as it is");
            self.found.push(error.at(declaration_place(self.index, resource)).hint(hint));
        }
    }
}

/// Whether a path leads into a secret or a reference, whose parts cannot be told apart.
fn is_inside_leaf<L: Clone>(value: &Tree<L>, path: &Path) -> bool {
    let mut is_inside = false;
    value.for_each_leaf(&mut |outer, _| is_inside |= outer.contains(path));
    is_inside
}

/// Whether a path leads through a list element that is stored at another position, has left that, and has another
/// value there.
fn has_moved(declared: &Expr, stored: &Stored, segments: &[Segment]) -> bool {
    let Some((first, rest)) = segments.split_first() else { return false };
    let child = match (declared, stored, first) {
        (Expr::Object(members), Stored::Object(earlier), Segment::Key(name)) => {
            members.get(name).zip(earlier.get(name))
        }
        (Expr::Array(items), Stored::Array(earlier), &Segment::Index(own)) => {
            let fits_at = |now: usize, before: usize| {
                items.get(now).zip(earlier.get(before)).is_some_and(|(item, sent)| fits(item, sent))
            };
            let kept_at = |index: usize| Some(subtree(earlier.get(index)?, rest)?.comparable());
            let was_at = |other: usize| {
                fits_at(own, other) && !fits_at(other, other) && kept_at(other) != kept_at(own)
            };
            if !fits_at(own, own) && (0..earlier.len()).any(was_at) {
                return true;
            }
            items.get(own).zip(earlier.get(own))
        }
        _ => None,
    };
    child.is_some_and(|(declared, stored)| has_moved(declared, stored, rest))
}

/// Whether a stored value has all the literals of a declared one.
fn fits(declared: &Expr, stored: &Stored) -> bool {
    let fits_child = |part: &Expr, at: Segment| stored.child(&at).is_some_and(|child| fits(part, &child));
    match declared {
        Expr::Leaf(_) => true,
        Expr::Plain(value) => same(value, &stored.comparable()),
        Expr::Array(items) => {
            items.iter().enumerate().all(|(index, item)| fits_child(item, Segment::Index(index)))
        }
        Expr::Object(members) => {
            members.iter().all(|(name, member)| fits_child(member, Segment::Key(name.clone())))
        }
    }
}

/// Whether a leaf stands for the stored value.
pub fn is_placeholder(leaf: &ExprLeaf) -> bool {
    match leaf {
        ExprLeaf::Once(inner) => matches!(&**inner, Expr::Leaf(inner) if is_placeholder(inner)),
        leaf => matches!(leaf, ExprLeaf::KeepPrevious),
    }
}

/// Whether an import or an ignored path has given a planned value to the placeholder at `path`.
fn supplies(after: &Planned, declared: &Expr, path: &Path) -> bool {
    if is_inside_leaf(after, &parent_of(path)) {
        return true;
    }
    match declared.at(&parent_of(path)) {
        // The next element takes the place of a dropped one, so it is the last that is missing.
        Some(Expr::Array(items)) => after.at(&parent_of(path).index(items.len() - 1)).is_some(),
        _ => after.at(path).is_some(),
    }
}

fn parent_of(path: &Path) -> Path {
    path.segments().split_last().map_or_default(|(_, parent)| parent.iter().cloned().collect())
}

/// Whether a step needs the value at a path. An imported object may have a write-only value that was never stored, and
/// that stays for as long as no step sends the value around it.
fn needs_value(step: &Step, schema: &Schema, previous: Option<&Stored>, path: &Path) -> bool {
    let around = match path.segments() {
        [Segment::Key(name), _, ..] if hint(schema, name).opaque && !hint(schema, name).write_only => {
            return true;
        }
        [_] => path.clone(),
        _ => parent_of(path),
    };
    let after = match (&step.action, &step.after) {
        (Action::Create | Action::Replace, _) => return true,
        (Action::Update, Some(after)) => after,
        _ => return false,
    };
    // The placeholder may have been moved away from that secret.
    let mut drops_secret = false;
    if let Some(previous) = previous {
        previous.for_each_leaf(&mut |at, leaf| {
            drops_secret |= leaf.digest().is_some() && after.at(at).is_none() && !is_inside_leaf(after, at);
        });
    }
    let changes_around = if let Patch::Final(patch) = &step.patch {
        patch.iter().any(|change| around.contains(&change.path) || change.path.contains(&around))
    } else {
        let before = previous.and_then(|sent| sent.at(&around)).map(|sent| sent.comparable());
        after.at(&around).and_then(|planned| planned.comparable()) != before
    };
    drops_secret || changes_around
}

/// The paths that keep a previous value although there is none, and that a new object needs because they are
/// secret or required. Each comes with whether it is secret.
fn lacking(properties: &Expr, schema: &Schema, previous: Option<&Stored>) -> Vec<(Path, bool)> {
    let mut lacking = Vec::new();
    properties.for_each_leaf(&mut |path, leaf| {
        let Some((Segment::Key(name), below)) = path.segments().split_first() else { return };
        let hint = hint(schema, name);
        let is_secret = is_private(hint) || crate::is_write_only(schema, path);
        let needed = is_secret || below.is_empty() && (hint.required || hint.required_on_create);
        let held = || previous.is_some_and(|previous| subtree(previous, path.segments()).is_some());
        if matches!(leaf, ExprLeaf::KeepPrevious) && needed && !held() {
            lacking.push((path.clone(), is_secret));
        }
    });
    lacking
}
