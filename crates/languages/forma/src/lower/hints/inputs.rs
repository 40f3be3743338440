//! Explains the mistakes in using a module of one's own: an input that takes no reference, and listing the module itself.

use super::conversions::{SCALARS, alternatives, simple_name};
use super::members::contains;
use super::scopes::Module;
use super::{code_at, is_path, own_place, span_of, value_place};
use crate::lower::Walk;
use crate::lower::classes::ClassRole;
use crate::lower::sources::is_foreign;
use pkl_core::{Detail, DetailedError, Handle, View};
use pkl_parser::ast::{Type, TypeKind};
use std::rc::Rc;

/// The collections. One that a block amends must be marked as the default of its union.
const COLLECTIONS: [&str; 5] = ["Listing", "Mapping", "List", "Set", "Map"];

/// Pkl's own aliases of plain types.
const ALIASES: [&str; 9] = ["Int8", "Int16", "Int32", "UInt", "UInt8", "UInt16", "UInt32", "Uri", "Char"];

/// The property in which a module lists its resources, by convention.
const RESOURCES: &str = "resources";

impl Walk<'_, '_, '_> {
    /// Suggests how to change the author's own type declaration so that it accepts the class `addition` too.
    /// `None` for a schema's property, whose type is the plugin's to choose.
    pub(super) fn widened(&mut self, error: &DetailedError, wanted: &str, addition: &str) -> Option<String> {
        let is_plain = |member: &&str| {
            let class = simple_name(member);
            member.starts_with('"') || SCALARS.contains(&class) || COLLECTIONS.contains(&class)
        };
        if !alternatives(wanted).iter().any(is_plain) {
            return None;
        }
        let (module, span) =
            self.failed_type(error).filter(|(module, _)| !module.text.contains("FieldHint"))?;
        let holds_place = |written: &&Type| written.span.start <= span.start && span.end <= written.span.end;
        let mut around: Vec<&Type> = module.ast.types().iter().filter(holds_place).collect();
        around.sort_by_key(|written| written.span.len());
        // A constraint is about the plain value, so it stays with that.
        let constraints =
            around.iter().skip(1).take_while(|outer| matches!(outer.kind, TypeKind::Constrained { .. }));
        let level = constraints.count();
        let failed = around.get(level)?.span;
        let whole = around.last()?.span;
        let old = failed.text(&module.text);
        // In a union, `*` marks the default type, which a block needs in order to amend it.
        let is_amended = alternatives(old).len() == 1 && matches!(simple_name(old), "Listing" | "Mapping");
        let mut union = format!("{}{old} | {addition}", if is_amended { "*" } else { "" });
        if around.get(level + 1).is_some_and(|outer| matches!(outer.kind, TypeKind::Nullable(_))) {
            union = format!("({union})");
        }
        let text = |start: u32, end: u32| pkl_parser::Span::new(start, end).text(&module.text);
        let new = [text(whole.start, failed.start), union.as_str(), text(failed.end, whole.end)].concat();
        let new = new.lines().map(str::trim).collect::<Vec<_>>().join(" ");
        // The declaration's name precedes the type.
        let before = text(0, whole.start).trim_end().strip_suffix([':', '='])?;
        let name = before.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next()?;
        let edit = if name.is_empty() {
            format!("declare the type `{new}`")
        } else {
            format!("declare `{name}: {new}`")
        };
        if module.imports().any(|import| import == "formae") {
            return Some(edit);
        }
        Some(format!("{edit}\nits file also needs `import \"@formae/formae.pkl\"`"))
    }

    /// The code of the type that a value lacks, if it is the author's.
    fn failed_type(&mut self, error: &DetailedError) -> Option<(Rc<Module>, pkl_parser::Span)> {
        let first = error.place()?;
        if !is_foreign(&first.uri) {
            let module = self.module_at(first)?;
            let span = span_of(&module, first);
            return Some((module, span));
        }
        // One of Pkl's aliases fails in its own definition. The trace then has only a read of the property.
        let own = error.trace.iter().map(|frame| &frame.place).filter(|place| !is_foreign(&place.uri));
        own.take(2).find_map(|place| {
            let module = self.module_at(place)?;
            if &*first.uri != "pkl:base" {
                return None;
            }
            let code = code_at(place);
            let named = module.ast.properties().iter().filter(|property| module.name(property.name) == code);
            let declared: Vec<_> = named.filter_map(|property| Some(module.ast[property.ty?].span)).collect();
            let alias = module.ast.types().iter().find(|written| {
                ALIASES.contains(&written.span.text(&module.text))
                    && declared.iter().any(|whole| whole.contains(written.span.start))
            })?;
            Some((Rc::clone(&module), alias.span))
        })
    }

    /// The hint for an object that is listed in place of the resources which it holds.
    pub(super) fn listed_object(&mut self, error: &DetailedError, class: &str) -> Option<String> {
        let class = self.session.class_named(class)?;
        let typed = self.session.class_named("Typed")?;
        if !self.session.is_subclass(class, typed) || self.classes.role(self.session, class).is_some() {
            return None;
        }
        let names = self.session.property_names(class);
        // The object itself is not available, so probe an instance of its class with nothing set.
        let object = self.session.blank(class);
        let is_spread = matches!(error.detail(), Some(Detail::NotIterable { .. }));
        let code = code_at(if is_spread { own_place(error)? } else { value_place(error)? });
        if is_spread && !code.starts_with("...") {
            return None;
        }
        let code = code.trim_start_matches('.');
        let holder = if is_path(code) { code } else { "NAME" };
        let mut items = Vec::new();
        if contains(&names, RESOURCES) {
            // Without its inputs, a list with a loop cannot be evaluated.
            let list = self.session.probe_property(object, RESOURCES).ok();
            let suffix = list.and_then(|list| self.spread(list)).unwrap_or_default();
            items.push(format!("...{holder}.{RESOURCES}{suffix}"));
        } else {
            let mut singles = Vec::new();
            let mut spread = Vec::new();
            for name in &names {
                let Ok(value) = self.session.probe_property(object, name) else {
                    // Without the inputs, a list with a `for` or a `when` fails. Only its code tells what it is.
                    if self.is_generated_list(object, name) {
                        items.push(format!("...{holder}.{name}"));
                    }
                    continue;
                };
                if self.is_resource(value) {
                    // An input of a resource's type has a blank one as its default.
                    let is_own = self.session.code_of_property(value, "label").is_some();
                    if is_own {
                        singles.push((self.session.identity(value), format!("{holder}.{name}")));
                    }
                    continue;
                }
                let mut held = self.values_in(value);
                held.retain(|item| self.is_resource(*item));
                if let Some(suffix) = self.spread(value)
                    && !held.is_empty()
                {
                    items.push(format!("...{holder}.{name}{suffix}"));
                    spread.extend(held.into_iter().map(|item| self.session.identity(item)));
                }
            }
            // A resource that is also in a list would be declared twice.
            items.extend(singles.into_iter().filter(|(id, _)| !spread.contains(id)).map(|(_, item)| item));
        }
        let naming = if is_path(code) { "" } else { "declare `local NAME = …` at the top level, and " };
        (!items.is_empty()).then(|| format!("{naming}list its resources: `{}`", items.join("; ")))
    }

    /// Whether a property's code is a `Listing` of objects with labels.
    fn is_generated_list(&mut self, object: Handle, name: &str) -> bool {
        let definitions = self.session.definitions(object);
        let Some(found) = definitions.iter().find(|definition| &*definition.name == name) else {
            return false;
        };
        let (_, text) = self.session.source(found.code.source);
        let code = text.get(found.code.start as usize..found.code.end as usize).unwrap_or_default();
        let head = code.split('{').next().unwrap_or_default();
        head.contains("Listing") && (head.contains("formae.Resource") || code.contains("label ="))
    }

    fn is_resource(&mut self, value: Handle) -> bool {
        matches!(self.role_of(value), Some(ClassRole::Resource | ClassRole::Source))
    }

    /// The values in a collection or an object, as far as they can be evaluated.
    fn values_in(&mut self, value: Handle) -> Vec<Handle> {
        match self.session.view(value) {
            Ok(View::Items(items)) => items,
            Ok(View::Map(entries)) => entries.into_iter().map(|(_, item)| item).collect(),
            Ok(View::Object(object)) => {
                object.members.iter().filter_map(|member| self.session.probe_member(member).ok()).collect()
            }
            _ => Vec::new(),
        }
    }
}
