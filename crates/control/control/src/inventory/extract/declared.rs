//! Asks providers that support import for the declarations of unmanaged objects.
//!
//! The result of such a provider's read is not a valid declaration: it includes defaults and mutually exclusive
//! properties.

use super::{ExtractInput, Extractor};
use formwork_core_model::reserved::REPLACEMENT;
use formwork_core_model::{
    Catalog as _, Json, Label, PluginHints, ProjectId, Row, RowId, Secret, TypeName, target_stack,
};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_engine::{FormerSecrets, ImportQuestion};
use formwork_forma_model::extract::{Linkable, Loss, ManagedObject, Origin, declare_parts_once};
use formwork_identity::Principal;
use formwork_plugin::{ImportSource, Imported};
use formwork_services::error::ControlError;

impl Extractor {
    /// Replaces the properties of those objects by declarations, which have each part only once. An object
    /// that is gone or cannot be read is reported and left out.
    pub(super) async fn declare_found(
        &self,
        principal: &Principal,
        project: &ProjectId,
        rows: &[Row],
        former: &FormerSecrets,
        input: &mut ExtractInput,
    ) -> Result<(), ControlError> {
        let imports = |name| self.services.catalog.get(name).is_some_and(|rules| rules.abilities().imports);
        let stack = target_stack(project);
        // These objects have no rows, so each request is identified by its position.
        let id = |position: usize| RowId::from(position.to_string());
        let requests = input.resources.iter().enumerate().filter_map(|(position, resource)| {
            let native_id = resource.native_id.clone()?;
            if resource.stack.is_some() || !imports(&resource.type_name) {
                return None;
            }
            let row = provisional_row(
                id(position),
                &stack,
                &resource.type_name,
                &resource.label,
                &resource.target,
                native_id.clone(),
            );
            let source = ImportSource::Known { native_id, private: None };
            Some((row, ImportQuestion { source, wants_declaration: true, secret_paths: Vec::new() }))
        });
        let requests: Vec<_> = requests.collect();
        if requests.is_empty() {
            return Ok(());
        }
        let mut effects = Effects::default();
        for target in requests.iter().filter_map(|(row, _)| row.target()) {
            effects.add_use(target.as_str());
        }
        let caller = &self.pipeline.authoriser.authorise(principal, project, Purpose::List, effects).await?;
        let mut answers = self
            .pipeline
            .importer
            .import_in_place(caller, project, requests, &self.services.reader.rows(&stack).await?)
            .await?;
        for (position, mut resource) in std::mem::take(&mut input.resources).into_iter().enumerate() {
            let report = |loss, message: &str| resource.report(String::new(), loss, message);
            match answers.remove(&id(position)) {
                None => input.resources.push(resource),
                Some(Ok(None)) => input.reports.push(report(Loss::Gone, "it no longer exists")),
                Some(Err(failure)) => input.reports.push(report(Loss::Unreadable, &failure.message)),
                Some(Ok(Some(mut found))) => {
                    // The plugin does not know which values were secret while the object was managed.
                    if let Some(native_id) = &resource.native_id {
                        let declaration = found.answer.declaration.as_ref().map(Secret::expose);
                        let paths = former.paths(&resource.type_name, native_id);
                        let paths = paths
                            .filter(|path| declaration.is_some_and(|declared| path.get(declared).is_some()));
                        found.answer.secret_paths.extend(paths.cloned());
                    }
                    if let Some(declaration) = &found.answer.declaration {
                        // The declaration may respell a JSON string, which only the properties then have as it was.
                        for values in [declaration.expose(), &found.answer.properties] {
                            let recognised =
                                former.recognise(&resource.type_name, values, &self.services.key);
                            found.answer.secret_paths.extend(recognised.into_iter().map(|(path, _)| path));
                        }
                    }
                    for (loss, warning) in take_warnings(&mut found.answer) {
                        input.reports.push(report(loss, &warning));
                    }
                    let object = linkable(resource.label.clone(), resource.type_name.clone(), found.answer);
                    input.imports.declare(&mut resource, object);
                    input.resources.push(resource);
                }
            }
        }
        let hints = self.services.catalog.hints();
        let managed: Vec<_> = rows.iter().filter_map(|row| whole_or_part(row, hints)).collect();
        input.reports.extend(declare_parts_once(&mut input.resources, &managed, &input.imports, hints));
        Ok(())
    }
}

/// Takes the plugin's warnings, each with its consequence, and the mark of a replacement out of an answer.
fn take_warnings(answer: &mut Imported) -> Vec<(Loss, String)> {
    let mut replacement = Json::Null;
    if let Some(declaration) = &mut answer.declaration
        && let Some(mut members) = declaration.expose().as_object().cloned()
        && let Some(mark) = members.shift_remove(REPLACEMENT)
    {
        replacement = mark;
        *declaration = Secret::new(Json::Object(members));
    }
    let with_loss = |warning: String| {
        let loss = if replacement == warning { Loss::WouldReplace } else { Loss::Differs };
        (loss, warning)
    };
    std::mem::take(&mut answer.warnings).into_iter().map(with_loss).collect()
}

/// The object of a row, if its type repeats other objects or is repeated in one.
fn whole_or_part(row: &Row, hints: &PluginHints) -> Option<ManagedObject> {
    let object = row.current.as_ref()?;
    if hints.inline_parts(&row.type_name).is_empty() && hints.as_inline_part(&row.type_name).is_none() {
        return None;
    }
    Some(ManagedObject {
        target: row.target()?.as_str().to_owned(),
        type_name: row.type_name.clone(),
        declared: object.sent.masked(),
        properties: object.echo.masked(),
    })
}

/// An imported object of which no dependencies are known.
pub(super) fn linkable(label: Label, type_name: TypeName, imported: Imported) -> Linkable {
    Linkable {
        label,
        type_name,
        declaration: imported.declaration.unwrap_or_else(|| Secret::new(Json::Null)),
        secret_paths: imported.secret_paths,
        properties: imported.properties,
        secrets: Vec::new(),
        public_words: std::collections::BTreeSet::new(),
        dependencies: None,
        origin: Origin::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_marked_warning_is_a_replacement_and_the_mark_is_not_declared() {
        let declaration = Secret::new(json!({ "name": "a", REPLACEMENT: "replaced" }));
        let mut answer = Imported::new("a".into(), json!({}), None).with_declaration(declaration, Vec::new());
        answer.warnings = vec!["deprecated".to_owned(), "replaced".to_owned()];
        let losses: Vec<Loss> = take_warnings(&mut answer).into_iter().map(|(loss, _)| loss).collect();
        assert_eq!(losses, [Loss::Differs, Loss::WouldReplace]);
        assert_eq!(*answer.declaration.expect("kept").expose(), json!({ "name": "a" }));
    }
}
