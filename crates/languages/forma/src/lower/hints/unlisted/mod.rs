//! Warns of resources, stacks, targets and policies that a forma declares but does not list in `forma { }`.
//!
//! Pkl never evaluates such a declaration, so it is probed: evaluated within tight limits, ignoring errors. One that
//! other code uses is left alone: it may be a template, be listed under a condition, or stand for a resource of another
//! stack. A reference to an unlisted resource is reported where it is resolved.

mod mentions;
mod nested;

use super::top_level::DECLARING;
use crate::Forma;
use crate::lower::classes::ClassRole;
use crate::lower::sources::is_foreign;
use crate::lower::{Stop, Walk};
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span, Suggest};
use mentions::{Mention, Mentions, Receiver, mentions_in};
use pkl_core::{CodeSpan, Definition, Handle, Identity, Key, ObjectKind, SourceId, View};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// After this many probes have run out of steps, no more are made.
const MAX_EXHAUSTED: usize = 16;

/// The most members of one declaration that are searched, and how deep they may be nested.
const MAX_MEMBERS: usize = 256;
const MAX_DEPTH: usize = 3;

/// The place to list the forma's own declarations in.
const FORMA: &str = "`forma { }`";

/// A name whose value is an unlisted declaration, or holds one.
struct UnlistedDeclaration {
    code: CodeSpan,
    value: Handle,
    /// The role of the declaration.
    role: ClassRole,
    held: Option<Held>,
}

/// How a value holds declarations.
#[derive(Clone, Copy)]
enum Held {
    /// As the values that a spread gives, with this code after the name.
    Spread(&'static str),
    Otherwise,
}

impl UnlistedDeclaration {
    fn is_collection(&self) -> bool {
        self.held.is_some()
    }
}

/// The state of one search for unlisted declarations.
#[derive(Default)]
struct Search {
    listed: HashSet<Identity>,
    /// The author's modules that define the forma's members.
    sources: HashSet<SourceId>,
    /// The uses of names in each module, once they are needed.
    mentions: HashMap<SourceId, Mentions>,
    exhausted: usize,
    /// How many more members of the current declaration may be searched.
    members: usize,
    /// Whether the current declaration also holds something that is listed.
    holds_listed: bool,
}

impl Search {
    /// Runs a probe, unless too many have been slow.
    fn probe(&mut self, probe: impl FnOnce() -> Result<Handle, pkl_core::DetailedError>) -> Option<Handle> {
        if self.exhausted >= MAX_EXHAUSTED {
            return None;
        }
        let result = probe();
        self.exhausted +=
            usize::from(result.as_ref().is_err_and(|error| error.code == pkl_core::ErrorCode::LimitExceeded));
        result.ok()
    }
}

impl Walk<'_, '_, '_> {
    /// Checks the members of the module and the locals of `forma { }`, and then those of other objects.
    pub(super) fn check_unlisted(&mut self) -> Result<(), Stop> {
        let module = self.filled_module()?;
        let listing = self.session.property(self.contents, "listing")?;
        let mut definitions = self.session.definitions(module);
        definitions.extend(self.session.definitions(listing));
        let mut sources: HashSet<SourceId> =
            definitions.iter().map(|definition| definition.code.source).collect();
        sources.retain(|source| !is_foreign(&self.session.source(*source).0));
        let listed =
            self.hints.listed.iter().filter_map(|(value, _)| self.session.identity(*value)).collect();
        let mut search = Search { listed, sources, ..Search::default() };
        // Collect the other objects before the probes below create more.
        let nested = self.nested(&search);
        let checked = definitions.iter().map(|definition| definition.code).collect();
        definitions.retain(|definition| {
            search.sources.contains(&definition.code.source)
                && !definition.value.is_some_and(|value| self.is_listed(value, &search))
        });
        definitions.sort_by_key(|definition| definition.code.start);
        for definition in &definitions {
            if self.found.warnings().count() >= formwork_core_model::Diagnostics::MOST {
                break;
            }
            if let Some(declared) = self.unlisted(definition, &mut search) {
                self.report_unlisted(&declared, FORMA);
                self.hints.unlisted.insert(Arc::clone(&definition.name));
            }
        }
        // An item that has failed may be the one that was meant to list them.
        if !self.has_failed_item {
            self.check_nested(&nested, checked, &mut search);
        }
        Ok(())
    }

    /// Warns of a declaration. `list` names the place to list it in.
    fn report_unlisted(&mut self, declared: &UnlistedDeclaration, list: &str) {
        let Some(span) = self.sources.own_name(self.session, declared.code) else { return };
        let (_, text) = self.session.source(declared.code.source);
        let name = text.get(span.start as usize..span.end as usize).unwrap_or_default();
        let Some(kind) = kind_of(&declared.role) else { return };
        let hint = match declared.held {
            None if self.has_label(declared.value) => format!("add `{name}` to {list}"),
            None => format!("add `{name}` to the `policies {{ }}` of a stack"),
            Some(Held::Spread(suffix)) => format!("add `...{name}{suffix}` to {list}"),
            Some(Held::Otherwise) => format!("add each {kind} in it to {list}"),
        };
        let subject = if declared.is_collection() {
            format!("A {kind} in `{name}`")
        } else {
            format!("The {kind} `{name}`")
        };
        let message = format!("{subject} is ignored, because it is not listed");
        let mut warning = Diagnostic::warning(ErrorCode::UnknownKey, Path::root(), message).hint(hint);
        if matches!(declared.role, ClassRole::Resource) {
            warning = warning.note("if it was applied before, a reconcile of its stack deletes it");
        }
        let warning = self.located(warning.refined(ErrorCode::UnlistedDeclaration), span, declared.value);
        self.push(warning);
    }

    /// Adds the place of a declaration. Its secrets were never read, so nothing masks them: a line that may have one is
    /// named, but not shown.
    fn located(&mut self, warning: Diagnostic, span: Span, value: Handle) -> Diagnostic {
        let (Some(place), Some(file)) = (self.place(span), self.sources.file(span)) else { return warning };
        let line = file.line(place.line).to_owned();
        if !line.contains('"') || self.sets_no_secret(value, &line).unwrap_or(false) {
            warning.at(Some(place))
        } else {
            warning.note(format!("at: {place}"))
        }
    }

    /// Whether a line only sets properties of a declaration that are not secret.
    fn sets_no_secret(&mut self, value: Handle, line: &str) -> Option<bool> {
        let is_flat = line.matches('{').count() == 1 && !line.contains('(');
        if !matches!(self.role_of(value)?, ClassRole::Resource) {
            return Some(is_flat);
        }
        let class = self.session.class(value).ok()?;
        let plan = self.classes.plan(self.session, class).ok()?;
        Some(is_flat && !plan.fields.iter().any(|field| field.opaque && line.contains(&*field.name)))
    }

    /// A member of the forma itself, if it is unlisted and has no use. Scopes are ignored, so an equal name can only
    /// suppress a warning.
    fn unlisted(&mut self, definition: &Definition, search: &mut Search) -> Option<UnlistedDeclaration> {
        let code = definition.code;
        let (uri, _) = self.session.source(code.source);
        // Other formae may list the members of a shared module, and a misspelt `forma` has its own warning.
        if !self.is_local(definition)
            && (*uri != *self.session.uri()
                || Suggest::default().nearest(&definition.name, DECLARING).is_some())
        {
            return None;
        }
        let declared = self.declared(definition, search)?;
        let passive = self.passive_reads(declared.value);
        let sources: Vec<SourceId> = search.sources.iter().copied().collect();
        let is_used = sources.into_iter().any(|source| {
            self.mentions(source, &definition.name, search).iter().any(|mention| {
                let is_inside = source == code.source && (code.start..code.end).contains(&mention.offset);
                mention.receiver != Receiver::Other && !is_inside && !mention.reads_one_of(&passive)
            })
        });
        (!is_used).then_some(declared)
    }

    fn is_local(&mut self, definition: &Definition) -> bool {
        self.has_modifier(definition, "local")
    }

    /// Whether a modifier such as `local` precedes a member's name in the source.
    fn has_modifier(&mut self, definition: &Definition, modifier: &str) -> bool {
        let code = definition.code;
        let (_, text) = self.session.source(code.source);
        let before = code.name.and_then(|(start, _)| text.get(code.start as usize..start as usize));
        before.and_then(|before| before.lines().last()).is_some_and(|modifiers| modifiers.contains(modifier))
    }

    /// Whether this very object is an item of `forma { }`.
    fn is_listed(&self, value: Handle, search: &Search) -> bool {
        self.session.identity(value).is_some_and(|identity| search.listed.contains(&identity))
    }

    /// The unlisted declaration that a member is or holds.
    fn declared(&mut self, definition: &Definition, search: &mut Search) -> Option<UnlistedDeclaration> {
        let code = definition.code;
        let value = definition.value.or_else(|| search.probe(|| self.session.probe(definition)))?;
        match self.role_of(value) {
            Some(_) if self.is_listed(value, search) => None,
            Some(role) => {
                let is_whole =
                    kind_of(&role).is_some() && (matches!(role, ClassRole::Policy) || self.has_label(value));
                is_whole.then_some(UnlistedDeclaration { code, value, role, held: None })
            }
            // A collection that the forma has read is in use.
            None if definition.value.is_some() => None,
            None => {
                search.members = MAX_MEMBERS;
                search.holds_listed = false;
                let (role, depth) = self.held_declaration(value, 1, search)?;
                let spread = self.spread(value);
                let spread = if depth == 1 && !search.holds_listed { spread } else { None };
                let held = Some(spread.map_or(Held::Otherwise, Held::Spread));
                Some(UnlistedDeclaration { code, value, role, held })
            }
        }
    }

    /// The properties whose reads do not make use of a declaration as a whole.
    fn passive_reads(&mut self, value: Handle) -> Vec<Arc<str>> {
        match self.role_of(value) {
            Some(ClassRole::Resource) => {
                let mut names = self.settable(value);
                // These two build a reference by hand.
                names.retain(|name| !matches!(&**name, "label" | "stack"));
                names
            }
            Some(ClassRole::Policy) => vec![Arc::from("res")],
            _ => Vec::new(),
        }
    }

    /// Whether a declaration has a label. One without can only be a template, or an inline policy.
    fn has_label(&mut self, value: Handle) -> bool {
        match self.session.probe_property(value, "label") {
            Ok(label) => !matches!(self.session.view(label), Ok(View::Null)),
            Err(error) => error.code != pkl_core::ErrorCode::UndefinedValue,
        }
    }

    /// The role and the depth of the first unlisted declaration inside a collection or an object.
    fn held_declaration(
        &mut self,
        value: Handle,
        depth: usize,
        search: &mut Search,
    ) -> Option<(ClassRole, usize)> {
        if depth > MAX_DEPTH || self.session.is_module(value) {
            return None;
        }
        let mut held = match self.session.view(value).ok()? {
            View::Items(items) => items,
            View::Map(entries) => entries.into_iter().map(|(_, value)| value).collect(),
            View::Object(object) => {
                let mut held = Vec::new();
                let items = object.members.iter().filter(|member| !matches!(member.key, Key::Property(_)));
                for member in items.take(search.members) {
                    held.extend(search.probe(|| self.session.probe_member(member)));
                }
                for property in self.session.definitions(value).iter().take(search.members) {
                    // Every module has Pkl's own `output`, which holds the module again.
                    if &*property.name != "output" {
                        held.extend(search.probe(|| self.session.probe(property)));
                    }
                }
                held
            }
            _ => return None,
        };
        held.truncate(search.members);
        search.members -= held.len();
        held.into_iter().find_map(|value| match self.role_of(value) {
            _ if self.is_listed(value, search) => {
                search.holds_listed = true;
                None
            }
            Some(role) => (kind_of(&role).is_some() && self.has_label(value)).then_some((role, depth)),
            None => self.held_declaration(value, depth + 1, search),
        })
    }

    /// The code after a collection's name that gives its values for a spread; `None` for an object with properties.
    pub(super) fn spread(&mut self, value: Handle) -> Option<&'static str> {
        match self.session.view(value).ok()? {
            View::Items(_) => Some(""),
            View::Map(_) => Some(".values"),
            View::Object(object) if object.kind == ObjectKind::Mapping => Some(".toMap().values"),
            View::Object(object) if object.kind == ObjectKind::Typed => None,
            View::Object(object) => {
                object.members.iter().all(|member| matches!(member.key, Key::Element(_))).then_some("")
            }
            _ => None,
        }
    }

    /// The uses of a name in a module.
    fn mentions(&mut self, source: SourceId, name: &str, search: &mut Search) -> Vec<Mention> {
        let mentions = search.mentions.entry(source).or_insert_with(|| mentions_in(&self.syntax_of(source)));
        mentions.get(name).cloned().unwrap_or_default()
    }

    /// Warns of a reference that is listed in place of its resource.
    pub(super) fn check_listed_references(&mut self, forma: &Forma) {
        for index in 0..self.hints.listed.len() {
            let (value, span) = self.hints.listed[index];
            if !matches!(self.role_of(value), Some(ClassRole::Reference)) {
                continue;
            }
            let texts = ["type", "label", "stack"].map(|name| self.optional_text(value, name).ok().flatten());
            let [Some(type_name), Some(label), stack] = texts else {
                continue;
            };
            let is_elsewhere =
                stack.is_some_and(|stack| forma.stacks.iter().all(|declared| declared.label != stack));
            let key = (Arc::from(crate::platform::type_name(&type_name)), label);
            if is_elsewhere || &*type_name == "Formae::Policy" || self.stacks.contains_key(&key) {
                continue;
            }
            let message = "A reference in `forma { }` declares nothing";
            let warning = Diagnostic::warning(ErrorCode::UnknownKey, Path::root(), message)
                .hint("list the resource itself, without `.res`")
                .refined(ErrorCode::UnlistedDeclaration);
            self.push(warning.at(self.place(span)));
        }
    }
}

/// The noun for a role in a warning; `None` if objects of that role are not declarations.
fn kind_of(role: &ClassRole) -> Option<&'static str> {
    match role {
        ClassRole::Resource => Some("resource"),
        ClassRole::Source => Some("source"),
        ClassRole::Stack => Some("stack"),
        ClassRole::Target => Some("target"),
        ClassRole::Policy => Some("policy"),
        _ => None,
    }
}
