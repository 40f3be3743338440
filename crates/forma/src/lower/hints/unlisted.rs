//! Warns of resources, stacks, targets and policies that a forma declares but does not list in `forma { }`.
//!
//! Pkl never evaluates such a declaration, so it is probed. One that other code uses is left alone: it may be a
//! template, be listed under a condition, or stand for a resource of another stack. A reference to an unlisted resource
//! is reported where it is resolved.

use super::members::contains;
use super::scopes::Module;
use super::top_level::DECLARING;
use crate::Forma;
use crate::lower::classes::Meaning;
use crate::lower::sources::is_foreign;
use crate::lower::{Stop, Walk};
use formwork_core_model::{Diagnostic, DiagnosticCode, ErrorCode, Path, Suggest};
use pkl_core::{Definition, Handle, Identity, Key, Members, SourceId, View};
use pkl_parser::ast::ExprKind;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// After this many probes have run out of steps, no more are made.
const MAX_EXHAUSTED: usize = 16;

/// The most members of one declaration that are searched, and how deep they may be nested.
const MAX_MEMBERS: usize = 256;
const MAX_DEPTH: usize = 3;

/// A place where a name is used.
struct Mention {
    source: SourceId,
    offset: u32,
    /// The property that is read from it there, if that is all.
    reads: Option<Arc<str>>,
}

/// The state of one search for unlisted declarations.
struct Search {
    listed: HashSet<Identity>,
    /// The author's modules that define the forma's members.
    sources: HashSet<SourceId>,
    /// The uses of each name in those modules, once they are needed.
    mentions: Option<HashMap<Arc<str>, Vec<Mention>>>,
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
            usize::from(result.as_ref().is_err_and(|it| it.code == pkl_core::ErrorCode::LimitExceeded));
        result.ok()
    }
}

impl Walk<'_, '_, '_> {
    /// Checks the members of the module, and the locals of `forma { }`.
    pub(super) fn check_unlisted(&mut self) -> Result<(), Stop> {
        let module = self.filled_module()?;
        let listing = self.session.property(self.contents, "listing")?;
        let mut definitions = self.session.definitions(module);
        definitions.extend(self.session.definitions(listing));
        let mut sources: HashSet<SourceId> = definitions.iter().map(|it| it.code.source).collect();
        sources.retain(|source| !is_foreign(&self.session.source(*source).0));
        let listed =
            self.hints.listed.iter().filter_map(|(value, _)| self.session.identity(*value)).collect();
        let mut search =
            Search { listed, sources, mentions: None, exhausted: 0, members: 0, holds_listed: false };
        definitions.retain(|it| {
            let identity = it.value.and_then(|value| self.session.identity(value));
            search.sources.contains(&it.code.source)
                && !identity.is_some_and(|it| search.listed.contains(&it))
        });
        definitions.sort_by_key(|it| it.code.start);
        for definition in &definitions {
            if self.found.warnings().count() >= formwork_core_model::Diagnostics::MOST {
                break;
            }
            if let Some(warning) = self.unlisted(definition, &mut search) {
                let warning = self.located(warning, definition);
                self.push(warning);
                self.hints.unlisted.insert(Arc::clone(&definition.name));
            }
        }
        Ok(())
    }

    /// Adds the place of a declaration. Its secrets were never read, so nothing masks them: a line that may have one is
    /// named, but not shown.
    fn located(&mut self, warning: Diagnostic, definition: &Definition) -> Diagnostic {
        let Some(span) = self.sources.own_name(self.session, definition.code) else { return warning };
        let (Some(place), Some(file)) = (self.place(span), self.sources.file(span)) else { return warning };
        let line = file.line(place.line).to_owned();
        if !line.contains('"') || self.sets_no_secret(definition, &line).unwrap_or(false) {
            warning.at(Some(place))
        } else {
            warning.note(format!("at: {place}"))
        }
    }

    /// Whether a line only sets properties of a declaration that are not secret.
    fn sets_no_secret(&mut self, definition: &Definition, line: &str) -> Option<bool> {
        let value = self.session.probe(definition).ok()?;
        let is_flat = line.matches('{').count() == 1 && !line.contains('(');
        if !matches!(self.role_of(value)?, Meaning::Resource) {
            return Some(is_flat);
        }
        let class = self.session.class(value).ok()?;
        let plan = self.classes.plan(self.session, class).ok()?;
        Some(is_flat && !plan.fields.iter().any(|field| field.opaque && line.contains(&*field.name)))
    }

    fn unlisted(&mut self, definition: &Definition, search: &mut Search) -> Option<Diagnostic> {
        let (uri, text) = self.session.source(definition.code.source);
        let (start, end) = definition.code.name?;
        let name = text.get(start as usize..end as usize)?;
        let modifiers =
            text.get(definition.code.start as usize..start as usize)?.lines().last().unwrap_or_default();
        // Other formae may list the members of a shared module, and a misspelt `forma` has its own warning.
        if !modifiers.contains("local")
            && (*uri != *self.session.uri() || Suggest::default().nearest(name, DECLARING).is_some())
        {
            return None;
        }
        let value = definition.value.or_else(|| search.probe(|| self.session.probe(definition)))?;
        let (message, hint, role) = match self.role_of(value) {
            Some(role) => {
                let (kind, hint) = match (kind_of(&role)?, self.has_label(value)) {
                    (kind, true) => (kind, format!("add `{name}` to `forma {{ }}`")),
                    ("policy", false) => {
                        ("policy", format!("add `{name}` to the `policies {{ }}` of a stack"))
                    }
                    _ => return None,
                };
                (format!("The {kind} `{name}` is ignored, because it is not listed"), hint, role)
            }
            // A collection that the forma has read is in use.
            None if definition.value.is_some() => return None,
            None => {
                (search.members, search.holds_listed) = (MAX_MEMBERS, false);
                let (role, depth) = self.held_declaration(value, 1, search)?;
                let hint = match self.spread(value).filter(|_| depth == 1 && !search.holds_listed) {
                    Some(suffix) => format!("add `...{name}{suffix}` to `forma {{ }}`"),
                    None => format!("add each {} in it to `forma {{ }}`", kind_of(&role)?),
                };
                (
                    format!("A {} in `{name}` is ignored, because it is not listed", kind_of(&role)?),
                    hint,
                    role,
                )
            }
        };
        // These reads do not make use of the declaration as a whole.
        let passive = match self.role_of(value) {
            Some(Meaning::Resource) => {
                let mut names = self.settable(value);
                // These two build a reference by hand.
                names.retain(|it| !matches!(&**it, "label" | "stack"));
                names
            }
            Some(Meaning::Policy) => vec![Arc::from("res")],
            _ => Vec::new(),
        };
        let is_inside = |it: &Mention| {
            it.source == definition.code.source
                && (definition.code.start..definition.code.end).contains(&it.offset)
        };
        let is_use =
            |it: &Mention| !is_inside(it) && !it.reads.as_ref().is_some_and(|it| contains(&passive, it));
        if self.mentions(search).get(&definition.name).is_some_and(|all| all.iter().any(is_use)) {
            return None;
        }
        let warning = Diagnostic::warning(DiagnosticCode::UnknownKey, Path::root(), message).hint(hint);
        let warning = match role {
            Meaning::Resource => {
                warning.note("if it was applied before, a reconcile of its stack deletes it")
            }
            _ => warning,
        };
        Some(warning.refined(ErrorCode::UnlistedDeclaration))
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
    ) -> Option<(Meaning, usize)> {
        if depth > MAX_DEPTH || self.session.is_module(value) {
            return None;
        }
        let mut held = match self.session.view(value).ok()? {
            View::Items(items) => items,
            View::Map(entries) => entries.into_iter().map(|(_, value)| value).collect(),
            View::Object(object) => {
                let mut held = Vec::new();
                let items = object.members.iter().filter(|it| !matches!(it.key, Key::Property(_)));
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
            _ if self.session.identity(value).is_some_and(|it| search.listed.contains(&it)) => {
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
            View::Object(object) if object.kind == Members::Entries => Some(".toMap().values"),
            View::Object(object) if object.kind == Members::Properties => None,
            View::Object(object) => {
                object.members.iter().all(|it| matches!(it.key, Key::Element(_))).then_some("")
            }
            _ => None,
        }
    }

    fn mentions<'s>(&mut self, search: &'s mut Search) -> &'s HashMap<Arc<str>, Vec<Mention>> {
        search.mentions.get_or_insert_with(|| {
            let mut mentions = HashMap::new();
            for source in &search.sources {
                let (uri, text) = self.session.source(*source);
                add_mentions(&self.parsed(&uri, &text), *source, &mut mentions);
            }
            mentions
        })
    }

    /// Warns of a reference that is listed in place of its resource.
    pub(super) fn check_listed_references(&mut self, forma: &Forma) {
        for index in 0..self.hints.listed.len() {
            let (value, span) = self.hints.listed[index];
            if !matches!(self.role_of(value), Some(Meaning::Reference)) {
                continue;
            }
            let [Some(type_name), Some(label), stack] = ["type", "label", "stack"].map(|name| {
                if let Ok(View::String(text)) = self.optional(value, name) { Some(text) } else { None }
            }) else {
                continue;
            };
            let is_elsewhere = stack.is_some_and(|stack| forma.stacks.iter().all(|it| it.label != stack));
            let key = (Arc::from(crate::platform::type_name(&type_name)), label);
            if is_elsewhere || &*type_name == "Formae::Policy" || self.stacks.contains_key(&key) {
                continue;
            }
            let message = "A reference in `forma { }` declares nothing";
            let warning = Diagnostic::warning(DiagnosticCode::UnknownKey, Path::root(), message)
                .hint("list the resource itself, without `.res`")
                .refined(ErrorCode::UnlistedDeclaration);
            self.push(warning.at(self.place(span)));
        }
    }
}

fn kind_of(role: &Meaning) -> Option<&'static str> {
    match role {
        Meaning::Resource => Some("resource"),
        Meaning::Source => Some("source"),
        Meaning::Stack => Some("stack"),
        Meaning::Target => Some("target"),
        Meaning::Policy => Some("policy"),
        _ => None,
    }
}

/// Adds the uses of names in a module. Scopes are ignored, so a namesake can only suppress a warning.
fn add_mentions(module: &Module, source: SourceId, mentions: &mut HashMap<Arc<str>, Vec<Mention>>) {
    let mut reads = HashMap::new();
    for expr in module.ast.exprs() {
        if let ExprKind::Member { receiver, name, args: None, .. } = expr.kind {
            reads.insert(module.ast[receiver].span, module.name(name));
        }
    }
    for expr in module.ast.exprs() {
        let name = match expr.kind {
            ExprKind::Name(name) => name,
            ExprKind::Member { receiver, name, .. }
                if matches!(
                    module.ast[receiver].kind,
                    ExprKind::Module | ExprKind::This | ExprKind::Outer
                ) =>
            {
                name
            }
            _ => continue,
        };
        let reads = reads.get(&expr.span).map(|name| Arc::from(*name));
        let mention = Mention { source, offset: expr.span.start, reads };
        mentions.entry(module.name(name).into()).or_default().push(mention);
    }
}
