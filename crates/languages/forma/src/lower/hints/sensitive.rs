//! Rejects `@formae.Sensitive` where it would protect nothing: Formwork tracks secrets only from input variables.

use super::scopes::Module;
use crate::lower::Walk;
use crate::lower::sources::is_foreign;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_parser::ast::{ModifierKind, Property};

const ANNOTATION: &str = "formae.Sensitive";

impl Walk<'_, '_, '_> {
    /// Checks the author's files that the forma's values come from. Only a file with the annotation is parsed.
    pub(super) fn check_sensitive(&mut self) {
        for (file, module) in
            self.suspect_files(|file| !is_foreign(&file.name) && file.text.contains(ANNOTATION))
        {
            for property in misplaced(&module) {
                let message = format!(
                    "`@{ANNOTATION}` cannot protect `{}`, because it is not an input variable",
                    module.name(property.name)
                );
                let hint = "declare it without `local` in the class of `properties`, or write `formae.value(…).opaque`";
                let place = Span { file, start: property.name.span.start, end: property.name.span.end };
                let error = Diagnostic::error(ErrorCode::InvalidValue, Path::root(), message);
                self.push(error.at(self.place(place)).hint(hint));
            }
        }
    }
}

/// The marked properties that are `local`, or at the top level of a forma. Another module may be a variable's type.
fn misplaced(module: &Module) -> Vec<&Property> {
    let ast = &module.ast;
    let is_local = |property: &&Property| ast.modifier_set(property.modifiers).contains(ModifierKind::Local);
    let is_forma = module.top_level().any(|property| module.name(property.name) == "forma");
    let mut found: Vec<&Property> =
        module.top_level().filter(|property| is_forma || is_local(property)).collect();
    found.extend(ast.classes().iter().flat_map(|class| module.properties_of(class)).filter(is_local));
    found.retain(|property| {
        ast[property.annotations].iter().any(|annotation| {
            let code: String = annotation.span.text(&module.text).split_whitespace().collect();
            ast[annotation.ty].span.text(&module.text) == ANNOTATION && !code.ends_with("{value=false}")
        })
    });
    found
}
