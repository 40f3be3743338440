//! Suggests the class that is meant by a module's name, by a misspelt name, or by a name without its module.

use super::members::list;
use super::scopes::Module;
use super::{code_at, hinted, misspelt, noted};
use crate::lower::Walk;
use formwork_core_model::Suggest;
use pkl_core::{Detail, DetailedError, SourcePlace};
use pkl_parser::ast::{Class, ExprKind, ModifierKind};
use std::rc::Rc;
use std::sync::Arc;

/// The most imports that are searched for a class. Each is loaded and parsed.
const MAX_IMPORTS: usize = 64;

impl Walk<'_, '_, '_> {
    /// Explains a type that does not exist.
    pub(super) fn unknown_class(
        &mut self,
        error: &DetailedError,
        place: &SourcePlace,
    ) -> Option<DetailedError> {
        let Detail::UnknownType { name } = error.detail()? else { return None };
        let code = code_at(place);
        // A qualified name: look for a similar class in that module.
        if let Some((import, _)) = code.split('<').next()?.split_once('.') {
            let imported = self.imported(place, import)?;
            let names: Vec<Arc<str>> =
                classes(&imported).map(|class| imported.name(class.name).into()).collect();
            return match Suggest::default().nearest(name, names.iter().map(|name| &**name)) {
                Some(near) => Some(misspelt(error, near)),
                None if import == "formae" || names.is_empty() => None,
                None => Some(noted(error, &list("its classes", &names))),
            };
        }
        let module = self.module_at(place)?;
        // A bare name: look for the same name in each import, and then for a similar one in this module.
        for import in module.imports().take(MAX_IMPORTS) {
            let Some(imported) = self.imported(place, import) else { continue };
            if classes(&imported).any(|class| imported.name(class.name) == &**name) {
                return Some(misspelt(error, &format!("{import}.{name}")));
            }
        }
        let own = module.ast.classes().iter().map(|class| module.name(class.name));
        Suggest::default().nearest(name, own).map(|near| misspelt(error, near))
    }

    /// Explains `new NAME { … }` around a place, where `NAME` is an imported module and one of its classes is meant.
    /// `property` is the one that the body sets and the module lacks.
    pub(super) fn module_for_class(
        &mut self,
        error: &DetailedError,
        place: &SourcePlace,
        property: Option<&str>,
    ) -> Option<DetailedError> {
        let module = self.module_at(place)?;
        let offset = module.offset(place.line, place.column);
        let around = module.ast.exprs().iter().filter(|expr| expr.span.contains(offset));
        let written = around.filter_map(|expr| match expr.kind {
            ExprKind::New { ty: Some(written), .. } => Some(module.ast[written].span),
            _ => None,
        });
        let import = written.max()?.text(&module.text);
        let imported = self.imported(place, import)?;
        let declares = |class: &Class| {
            imported.properties_of(class).any(|declared| Some(imported.name(declared.name)) == property)
        };
        let is_resource = |class: &Class| {
            let mut annotations = imported.ast[class.annotations].iter();
            annotations.any(|annotation| {
                let name = imported.ast[annotation.ty].span.text(&imported.text);
                name.ends_with("ResourceHint") && !name.ends_with("SubResourceHint")
            })
        };
        // Offer the module's resource classes, or else those that have the property.
        let mut meant: Vec<&Class> = classes(&imported).filter(|class| is_resource(class)).collect();
        if meant.is_empty() {
            meant = classes(&imported).filter(|class| declares(class)).collect();
        }
        let names: Vec<Arc<str>> = meant.iter().map(|class| imported.name(class.name).into()).collect();
        let hint = match &names[..] {
            [] => return None,
            [only] => format!("`{import}` is a module: write `new {import}.{only}`"),
            [first, ..] => format!(
                "`{import}` is a module: name one of its classes, as in `new {import}.{first}`\n{}",
                list("its classes", &names)
            ),
        };
        Some(hinted(error, &hint))
    }

    /// The syntax of the module that the one at a place imports under a name.
    fn imported(&mut self, place: &SourcePlace, import: &str) -> Option<Rc<Module>> {
        let source = self.session.imported_source(&place.uri, import).ok()??;
        Some(self.syntax_of(source))
    }
}

/// The classes of a module that others can instantiate.
fn classes(module: &Module) -> impl Iterator<Item = &Class> {
    module.ast.classes().iter().filter(|class| {
        let modifiers = module.ast.modifier_set(class.modifiers);
        !modifiers.contains(ModifierKind::Local) && !modifiers.contains(ModifierKind::Abstract)
    })
}
