//! Rejects an object that lacks a previous value or a required property.
//!
//! A declaration can ask to keep the *previous* value of a property: the one that was last sent.

use super::case::DeclaredResource;
use super::cause::declaration_place;
use super::draft::PlanDraft;
use super::resolve::subtree;
use crate::change::{DeclaredProperties, hint, is_private};
use formwork_core_model::{
    Diagnostic, DiagnosticCode, Expr, ExprLeaf, Json, Ownership, PatchOp, Path, ResourceDesired, Schema,
    Segment, Stored,
};

impl<'a> PlanDraft<'_, 'a> {
    /// Rejects a new object that needs a previous secret whose plaintext is not stored. This fails at plan time rather
    /// than during the apply. Other fields that were never stored are dropped.
    pub(crate) fn reject_missing_previous(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
    ) {
        if self.world.request.incomplete {
            return;
        }
        let resource = case.resource();
        for (path, secret) in lacking(&resource.properties, case.schema, previous) {
            let error = missing_previous_error(resource, &path, secret);
            let place = self.world.request.desired.source_map.place(&error.path);
            self.found.push(error.at(place));
        }
    }
}

impl PlanDraft<'_, '_> {
    /// Rejects a new object whose declaration lacks a `required` or `requiredOnCreate` property. If a declaration owns
    /// only its declared properties, its front end has already checked it.
    pub(crate) fn reject_incomplete(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let owns_all = self.world.stack(case.node.stack).ownership != Ownership::DeclaredOnly;
        if self.world.request.incomplete || !owns_all {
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
            let error = Diagnostic::error(DiagnosticCode::MissingProperty, path, text);
            let place = declaration_place(self.world, resource);
            self.found.push(error.at(place).hint("declare it"));
        }
    }

    /// Rejects an update that removes an object's required content, such as a file's text. The provider would
    /// leave the content as it is.
    pub(super) fn reject_removed_content(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        bag: &DeclaredProperties<'_>,
        patch: &[PatchOp],
    ) {
        let resource = case.resource();
        let contents = self.world.request.hints.contents(&resource.type_name);
        for content in contents.iter().filter(|content| content.required) {
            let mut spellings = content.properties.iter().chain(&content.secret_property);
            if spellings.clone().any(|spelling| bag.0.iter().any(|(name, _)| **name == **spelling)) {
                continue;
            }
            let is_removed = |name: &&String| patch.iter().any(|change| change.path == Path::of([*name]));
            let Some(name) = spellings.find(is_removed) else { continue };
            let path = resource.properties_path.key(name.as_str());
            let text = format!("`{}` does not declare `{name}`, which cannot be removed", resource.label);
            let error = Diagnostic::error(DiagnosticCode::MissingProperty, path, text);
            let hint =
                format!("declare it, or add `{name}` to the resource's ignored changes to leave it as it is");
            self.found.push(error.at(declaration_place(self.world, resource)).hint(hint));
        }
    }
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

fn missing_previous_error(resource: &ResourceDesired, path: &Path, secret: bool) -> Diagnostic {
    let full = resource.properties_path.join(path);
    let what = format!("`{}.{path}` keeps its previous value", resource.label);
    let (code, message) = if secret {
        let why = "but the resource must be created and the secret's plaintext is not available";
        (DiagnosticCode::SecretUnavailable, format!("{what}, {why}"))
    } else {
        let why = "but the resource must be created and has none";
        (DiagnosticCode::MissingParameter, format!("{what}, {why}"))
    };
    Diagnostic::error(code, full, message).hint("supply the value")
}
