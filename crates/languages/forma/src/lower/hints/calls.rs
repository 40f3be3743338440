//! Finds the inputs of calls to Terraform modules, to list them in hints and to mask the sensitive ones in excerpts.
//! They are hidden Pkl properties, which the rest of the walk never sees.

use super::scopes::Module;
use crate::lower::Walk;
use formwork_core_model::{SourceFile, SourceRange};
use formwork_forma_model::conceal::blank;
use pkl_core::{Handle, View};
use pkl_parser::ast::ExprKind;
use std::collections::{BTreeSet, HashSet};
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
        let Some(View::Object(names)) = self.probed(value, "_secretNames") else { return };
        for member in &names.members {
            if let Ok(View::String(name)) =
                self.session.value_of(member).and_then(|handle| self.session.view(handle))
            {
                self.hints.secret_inputs.insert(name);
            }
        }
    }

    /// The secrets to mask if the forma has errors. Otherwise they are masked by their values' places.
    pub(in crate::lower) fn unread_secrets(&mut self) -> UnreadSecrets {
        if !self.found.has_errors() {
            return UnreadSecrets::default();
        }
        for (value, _) in self.hints.listed.clone() {
            self.note_secret_inputs(value);
        }
        UnreadSecrets {
            names: std::mem::take(&mut self.hints.secret_inputs),
            lines: std::mem::take(&mut self.hints.secret_lines),
        }
    }
}

/// The parts of the sources that may hold a secret which was never read as one.
#[derive(Default)]
pub(in crate::lower) struct UnreadSecrets {
    names: HashSet<Arc<str>>,
    lines: HashSet<SourceRange>,
}

impl UnreadSecrets {
    /// Masks the quoted text of each property that has one of the names, and each string and number on the lines.
    pub(in crate::lower) fn mask(&self, file: SourceFile) -> SourceFile {
        let in_file = self.lines.iter().filter(|place| place.file == file.name);
        let lines: BTreeSet<u32> = in_file.flat_map(|place| place.line..=place.end_line).collect();
        if lines.is_empty() && !self.names.iter().any(|name| file.text.contains(&**name)) {
            return file;
        }
        let module = Module::parse(Arc::clone(&file.text));
        let mut text = file.text.to_string();
        for property in module.ast.properties() {
            if self.names.contains(module.name(property.name)) {
                blank(&mut text, property.name.span.end as usize..property.span.end as usize);
            }
        }
        let is_secret = |span: pkl_parser::Span| {
            let first_line = file.line_column(span.start).0;
            lines.range(first_line..).next().is_some_and(|line| *line <= file.line_column(span.end).0)
        };
        for expr in module.ast.exprs() {
            let range = expr.span.start as usize..expr.span.end as usize;
            match expr.kind {
                ExprKind::String(_) if is_secret(expr.span) => blank(&mut text, range),
                ExprKind::Int(_) | ExprKind::Float(_) if is_secret(expr.span) => {
                    let stars = "*".repeat(range.len());
                    text.replace_range(range, &stars);
                }
                _ => {}
            }
        }
        SourceFile::new(file.name, text)
    }
}
