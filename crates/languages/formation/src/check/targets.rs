//! Checks a resource's `target`: the resource of the same template that configures its provider.

use super::{Checker, Labels};
use crate::check::properties::TypeInfo;
use crate::item::Item;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Label, Path, TARGET_TYPE};

impl Checker<'_> {
    /// Checks that a resource has a `target` exactly if its type needs one, and that it is of the type's namespace.
    pub(super) fn target(
        &mut self,
        resource: Item<'_>,
        declared: Option<Item<'_>>,
        path: &Path,
        labels: &Labels,
        info: Option<&TypeInfo>,
    ) -> Option<(Label, Path)> {
        let path = path.key("target");
        // `None` if the type is unknown, and `Some(None)` if it takes no target.
        let namespace = info.map(|info| info.rules.target_namespace());
        let Some(declared) = declared else {
            if let (Some(info), Some(Some(namespace))) = (info, namespace) {
                let message = format!("{} requires a target, but none is specified", info.sentence_title());
                let mut error = Diagnostic::error(ErrorCode::MissingProperty, path, message);
                error.hint = Some(in_words(&of_namespace(labels, namespace), namespace));
                self.report.push(resource.key_span(), error);
            }
            return None;
        };
        if let (Some(info), Some(None)) = (info, namespace) {
            let message = format!("{} does not accept a target", info.sentence_title());
            self.error(declared.key_span(), ErrorCode::UnknownKey, path, message);
            return None;
        }
        let Some(name) = declared.value.as_str() else {
            let message = "`target` must be a string: the logical id of a target";
            self.error(declared.span(), ErrorCode::WrongType, path, message);
            return None;
        };
        let problem = match labels.get(name) {
            None => Some(format!("target references unknown resource '{name}'")),
            Some(other) if type_of(other) != Some(TARGET_TYPE) => {
                Some(format!("'{name}' is not a target: its type is not `{TARGET_TYPE}`"))
            }
            Some(other) => match (namespace_of(other), namespace.flatten()) {
                (Some(theirs), Some(ours)) if theirs != ours => {
                    Some(format!("'{name}' is a target of `{theirs}`, not of `{ours}`"))
                }
                _ => None,
            },
        };
        let Some(message) = problem else { return Some((name.into(), path)) };
        let candidates: Vec<&str> = match namespace.flatten() {
            Some(namespace) => of_namespace(labels, namespace),
            None => targets(labels).map(|(name, _)| name).collect(),
        };
        let mut error = Diagnostic::error(ErrorCode::UnknownReference, path, message);
        error.hint = self.suggest.hint(name, candidates.iter().copied());
        self.report.push(declared.span(), error);
        None
    }
}

fn type_of(declaration: &Json) -> Option<&str> {
    declaration.get("type")?.as_str()
}

/// The namespace of a target, if the template says it outright.
fn namespace_of(declaration: &Json) -> Option<&str> {
    declaration.get("properties")?.get("namespace")?.as_str()
}

/// The template's targets, each with its logical id.
fn targets(labels: &Labels) -> impl Iterator<Item = (&str, &Json)> {
    let is_target = |(_, declaration): &(&str, &Json)| type_of(declaration) == Some(TARGET_TYPE);
    labels.iter().map(|(name, declaration)| (name.as_str(), declaration)).filter(is_target)
}

/// The targets of a namespace, and those of which the template doesn't say it outright.
fn of_namespace<'a>(labels: &'a Labels, namespace: &str) -> Vec<&'a str> {
    let fits = |declaration| namespace_of(declaration).is_none_or(|theirs| theirs == namespace);
    targets(labels).filter(|(_, declaration)| fits(*declaration)).map(|(name, _)| name).collect()
}

/// The hint for a resource without a target: choose one of `targets`, or declare one.
fn in_words(targets: &[&str], namespace: &str) -> String {
    match targets {
        [] => format!(
            "declare one: `type: {TARGET_TYPE}`, with `namespace: {namespace}` and its `config` as properties"
        ),
        names => format!("set `target` to one of: {}", names.join(", ")),
    }
}
