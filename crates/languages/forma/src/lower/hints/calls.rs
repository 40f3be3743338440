//! Finds the inputs of calls to Terraform modules, to list them in hints and to mask the sensitive ones in excerpts.
//! They are hidden Pkl properties, which the rest of the walk never sees.

use super::outputs::{SENSITIVE, strings_beside_flags};
use super::scopes::Module;
use crate::lower::Walk;
use formwork_core_model::SourceFile;
use formwork_forma_model::conceal::blank;
use pkl_core::{Handle, View};
use std::collections::HashSet;
use std::sync::Arc;

const CALL: &str = "formae.terraform#Module";

impl Walk<'_, '_, '_> {
    /// The inputs of a module's call; `None` for any other resource.
    pub(super) fn inputs_of(&mut self, resource: Handle) -> Option<Vec<Arc<str>>> {
        let base = self.session.class_named(CALL)?;
        let class = self.session.class(resource).ok()?;
        let inherited = self.session.property_names(base);
        let mut names = self.session.property_names(class);
        let is_call = class != base && inherited.iter().all(|name| names.contains(name));
        names.retain(|name| &**name != "res" && !inherited.contains(name));
        is_call.then_some(names)
    }

    /// Remembers the names of a value's sensitive inputs, if it is a module's call.
    pub(super) fn note_secret_inputs(&mut self, value: Handle) {
        if !self.session.has_property(value, "secretInputs") {
            return;
        }
        let names =
            self.session.probe_property(value, "_secretNames").and_then(|handle| self.session.view(handle));
        let Ok(View::Object(names)) = names else { return };
        for member in &names.members {
            if let Ok(View::String(name)) =
                self.session.value_of(member).and_then(|handle| self.session.view(handle))
            {
                self.hints.secret_inputs.insert(name);
            }
        }
    }

    /// The names of the sensitive inputs, if the forma has errors. Otherwise its secrets are masked by their values' places.
    pub(in crate::lower) fn unread_secrets(&mut self) -> HashSet<Arc<str>> {
        if !self.found.has_errors() {
            return HashSet::new();
        }
        for (value, _) in self.hints.listed.clone() {
            self.note_secret_inputs(value);
        }
        std::mem::take(&mut self.hints.secret_inputs)
    }
}

/// Masks the quoted text of each property that has one of these names. If one is `sensitive`, it masks all strings
/// of that object, whose entries and elements have no names.
pub(in crate::lower) fn masked(file: SourceFile, names: &HashSet<Arc<str>>) -> SourceFile {
    if !names.iter().any(|name| file.text.contains(&**name)) {
        return file;
    }
    let module = Module::parse(Arc::clone(&file.text));
    let mut text = file.text.to_string();
    for property in
        module.ast.properties().iter().filter(|property| names.contains(module.name(property.name)))
    {
        blank(&mut text, property.name.span.end as usize..property.span.end as usize);
    }
    if names.contains(SENSITIVE) {
        for string in strings_beside_flags(&module, &file.text) {
            blank(&mut text, string);
        }
    }
    SourceFile::new(file.name, text)
}
