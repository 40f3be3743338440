//! Explains the mistakes in using a module of one's own: an input that takes no reference, and listing the module itself.

use super::conversions::{SCALARS, alternatives, simple_name};
use super::members::contains;
use super::{code_at, is_path, span_of, value_place};
use crate::lower::Walk;
use crate::lower::classes::Meaning;
use crate::lower::sources::is_foreign;
use pkl_core::{DetailedError, Handle, View};
use pkl_parser::ast::{Type, TypeKind};

/// The collections. One that a block amends must be marked as the default of its union.
const COLLECTIONS: [&str; 5] = ["Listing", "Mapping", "List", "Set", "Map"];

/// The property in which a module lists its resources, by convention.
const RESOURCES: &str = "resources";

impl Walk<'_, '_, '_> {
    /// The author's declaration whose type a value lacks, as it must be written to accept the class `addition` too.
    /// `None` for a schema's property, whose type is the plugin's to choose.
    pub(super) fn widened(&mut self, error: &DetailedError, wanted: &str, addition: &str) -> Option<String> {
        let is_plain = |member: &&str| {
            let class = simple_name(member);
            member.starts_with('"') || SCALARS.contains(&class) || COLLECTIONS.contains(&class)
        };
        let place = error.place().filter(|place| !is_foreign(&place.uri))?;
        let module = self.module_at(place).filter(|module| !module.text.contains("FieldHint"))?;
        if !alternatives(wanted).iter().any(is_plain) {
            return None;
        }
        let span = span_of(&module, place);
        let holds_place = |written: &&Type| written.span.start <= span.start && span.end <= written.span.end;
        let mut around: Vec<&Type> = module.ast.types().iter().filter(holds_place).collect();
        around.sort_by_key(|written| written.span.len());
        // A constraint is about the plain value, so it stays with that.
        let constraints =
            around.iter().skip(1).take_while(|outer| matches!(outer.kind, TypeKind::Constrained { .. }));
        let level = constraints.count();
        let (failed, whole) = (around.get(level)?.span, around.last()?.span);
        let old = failed.text(&module.text);
        let is_amended = alternatives(old).len() == 1 && matches!(simple_name(old), "Listing" | "Mapping");
        let mut union = format!("{}{old} | {addition}", if is_amended { "*" } else { "" });
        if around.get(level + 1).is_some_and(|outer| matches!(outer.kind, TypeKind::Nullable(_))) {
            union = format!("({union})");
        }
        let text = |start: u32, end: u32| pkl_parser::Span::new(start, end).text(&module.text);
        let new = [text(whole.start, failed.start), union.as_str(), text(failed.end, whole.end)].concat();
        let new = new.lines().map(str::trim).collect::<Vec<_>>().join(" ");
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

    /// The hint for an object that is listed in place of the resources which it holds.
    pub(super) fn listed_object(&mut self, error: &DetailedError, class: &str) -> Option<String> {
        let (class, typed) = (self.session.class_named(class)?, self.session.class_named("Typed")?);
        if !self.session.is_subclass(class, typed) || self.classes.role(self.session, class).is_some() {
            return None;
        }
        let (names, object) = (self.session.property_names(class), self.session.blank(class));
        let code = code_at(value_place(error)?);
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
                let Ok(value) = self.session.probe_property(object, name) else { continue };
                if self.is_resource(value) {
                    // An input of a resource's type has a blank one as its default.
                    let is_own = self.session.code_of_property(value, "label").is_some();
                    singles
                        .extend(is_own.then(|| (self.session.identity(value), format!("{holder}.{name}"))));
                    continue;
                }
                let mut held = self.values_in(value);
                held.retain(|item| self.is_resource(*item));
                if let Some(suffix) = self.spread(value).filter(|_| !held.is_empty()) {
                    items.push(format!("...{holder}.{name}{suffix}"));
                    spread.extend(held.into_iter().map(|item| self.session.identity(item)));
                }
            }
            items.extend(singles.into_iter().filter(|(id, _)| !spread.contains(id)).map(|(_, item)| item));
        }
        let naming = if is_path(code) { "" } else { "declare it as `local NAME = …`, and " };
        (!items.is_empty()).then(|| format!("{naming}list its resources: `{}`", items.join("; ")))
    }

    fn is_resource(&mut self, value: Handle) -> bool {
        matches!(self.role_of(value), Some(Meaning::Resource | Meaning::Source))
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
