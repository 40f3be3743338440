//! Warns of declarations in classes, imported modules, functions and nested objects that are not listed in `forma { }`,
//! and are therefore ignored.
//!
//! Nothing outside its scope can list a `local`, so one without a use there is always reported. Another forma may list
//! any other member, so such a member is reported only if its object shows that it was forgotten.

use super::mentions::Receiver;
use super::{MAX_MEMBERS, Search, UnlistedDeclaration, kind_of};
use crate::lower::Walk;
use crate::lower::hints::scopes::{Holder, Kind, Module};
use crate::lower::sources::is_foreign;
use formwork_core_model::Diagnostics;
use pkl_core::{CodeSpan, Definition, Handle, Key, ObjectKind, SourceId, View};
use pkl_parser::Span;
use pkl_parser::ast::ExprKind;
use std::collections::HashSet;
use std::sync::Arc;

/// The most declarations whose scopes are looked up, each in passes over a module's syntax.
const MAX_LOOKUPS: usize = 256;

/// The place to list a declaration in, if its object has no list.
const ANY_LIST: &str = "a list that is spread into `forma { }`";

/// The objects of an evaluation that the author's code has made, as they were before any probe.
#[derive(Default)]
pub(super) struct Nested {
    /// The objects that are no declarations themselves, with the members that the author defines.
    owners: Vec<(Handle, Vec<Definition>)>,
    /// The declarations that exist but are not listed, with their bodies.
    unlisted: Vec<(Handle, CodeSpan)>,
    /// The modules that have made any of the objects.
    sources: HashSet<SourceId>,
}

/// How an object takes part in the forma.
enum Participation {
    /// Nothing in it is listed.
    None,
    /// Some of its members are listed.
    Members,
    /// It has a list whose items are listed. A hint names the list with these words.
    List(String),
}

impl Walk<'_, '_, '_> {
    /// Collects the objects to search.
    pub(super) fn nested(&mut self, search: &Search) -> Nested {
        let mut nested = Nested::default();
        for object in self.session.distinct_objects() {
            let body = self.session.body_of(object).filter(|body| self.is_own(body.source));
            nested.sources.extend(body.map(|body| body.source));
            if let Some(role) = self.role_of(object) {
                let is_unlisted = kind_of(&role).is_some() && !self.is_listed(object, search);
                if is_unlisted && let Some(body) = body {
                    nested.unlisted.push((object, body));
                }
                continue;
            }
            let mut definitions = self.session.definitions(object);
            definitions.retain(|definition| self.is_own(definition.code.source));
            nested.sources.extend(definitions.iter().map(|definition| definition.code.source));
            if !definitions.is_empty() {
                nested.owners.push((object, definitions));
            }
        }
        nested.owners.reverse();
        nested.unlisted.reverse();
        nested
    }

    /// Whether a module is the author's, and not built in or from a package.
    fn is_own(&mut self, source: SourceId) -> bool {
        !is_foreign(&self.session.source(source).0)
    }

    /// Checks the members of the objects, except those that are `checked`, and the variables of `let`.
    pub(super) fn check_nested(
        &mut self,
        nested: &Nested,
        mut checked: HashSet<CodeSpan>,
        search: &mut Search,
    ) {
        search.sources.extend(&nested.sources);
        let mut lookups = MAX_LOOKUPS;
        for (owner, definitions) in &nested.owners {
            let mut part = None;
            for definition in definitions {
                if lookups == 0 || self.found.warnings().count() >= Diagnostics::MOST {
                    return;
                }
                let is_local = self.is_local(definition);
                // A member that was read without a use of its name is reached by reflection.
                if checked.contains(&definition.code) || !is_local && definition.value.is_some() {
                    continue;
                }
                let Some(declared) = self.declared(definition, search) else { continue };
                lookups -= 1;
                let part = part.get_or_insert_with(|| self.part(*owner, definitions, search));
                let is_forgotten = if is_local {
                    !self.is_used_in_scope(definition, declared.value, search)
                } else {
                    self.is_forgotten_member(definition, &declared, part, search)
                };
                if is_forgotten {
                    let list = if let Participation::List(list) = part { list.as_str() } else { ANY_LIST };
                    self.report_unlisted(&declared, list);
                }
                if is_forgotten || is_local {
                    checked.insert(definition.code);
                }
            }
        }
        // Spend the remaining lookups on declarations that are bound by `let`.
        for (value, body) in nested.unlisted.iter().take(lookups) {
            if let Some(declared) = self.unused_variable(*value, *body, search) {
                self.report_unlisted(&declared, "the list that this code returns");
            }
        }
    }

    /// Determines whether an object contributes to `forma { }`: through a list, through single members, or not at all.
    fn part(&mut self, owner: Handle, definitions: &[Definition], search: &mut Search) -> Participation {
        if self.lists_any(owner, search) {
            return Participation::List("the list that it is declared in".to_owned());
        }
        let mut part = Participation::None;
        for definition in definitions {
            let Some(value) = definition.value else { continue };
            if self.is_listed(value, search) {
                if matches!(part, Participation::None) {
                    part = Participation::Members;
                }
            } else if self.lists_any(value, search) {
                part = Participation::List(format!("`{}`", definition.name));
                // A local list is more likely a part of the whole one.
                if !self.is_local(definition) {
                    break;
                }
            }
        }
        part
    }

    /// Whether a value is a list with an item that is listed in the forma.
    fn lists_any(&mut self, value: Handle, search: &mut Search) -> bool {
        let items: Vec<Handle> = match self.session.view(value) {
            Ok(View::Items(items)) => items,
            Ok(View::Object(object)) if object.kind != ObjectKind::Typed => {
                let elements = object.members.iter().filter(|member| matches!(member.key, Key::Element(_)));
                let elements = elements.take(MAX_MEMBERS);
                elements.filter_map(|member| search.probe(|| self.session.probe_member(member))).collect()
            }
            _ => return false,
        };
        items.into_iter().any(|item| self.is_listed(item, search))
    }

    /// The properties whose reads do not count as a use of a declaration. `res` is among them if a reference to the
    /// declaration has failed, because that error does not say where to list it.
    fn idle_reads(&mut self, value: Handle) -> Vec<Arc<str>> {
        let mut names = self.passive_reads(value);
        if matches!(self.probed(value, "label"), Some(View::String(label)) if self.hints.missing.contains(&label))
        {
            names.push(Arc::from("res"));
        }
        names
    }

    /// Whether other code uses a local. A name that means another declaration is no use.
    fn is_used_in_scope(&mut self, definition: &Definition, value: Handle, search: &mut Search) -> bool {
        let code = definition.code;
        let idle = self.idle_reads(value);
        let module = self.syntax_of(code.source);
        let means_it = |offset: u32| {
            let meant = module.bindings(&definition.name, offset).into_iter().next();
            meant.is_none_or(|binding| code.name.is_some_and(|(start, _)| binding.at == start))
        };
        let mut mentions = self.mentions(code.source, &definition.name, search);
        mentions.retain(|mention| {
            !(code.start..code.end).contains(&mention.offset) && !mention.reads_one_of(&idle)
        });
        mentions.len() > MAX_LOOKUPS
            || mentions.iter().any(|mention| match mention.receiver {
                Receiver::None => means_it(mention.offset),
                Receiver::Keyword => true,
                Receiver::Other => false,
            })
    }

    /// Whether a member that is not local was meant to be listed.
    fn is_forgotten_member(
        &mut self,
        definition: &Definition,
        declared: &UnlistedDeclaration,
        part: &Participation,
        search: &mut Search,
    ) -> bool {
        let code = definition.code;
        let Some((start, _)) = code.name else { return false };
        let bindings = self.syntax_of(code.source).bindings(&definition.name, start);
        let kind = bindings.into_iter().find(|binding| binding.at == start).map(|binding| binding.kind);
        let Some(Kind::Property { holder, .. }) = kind else { return false };
        let is_expected = match holder {
            // A further visible list beside a listed one is an option for other formae.
            Holder::Class if declared.is_collection() => {
                matches!(part, Participation::None) || self.has_modifier(definition, "hidden")
            }
            Holder::Class => !matches!(part, Participation::None),
            Holder::Module => !declared.is_collection() && matches!(part, Participation::List(_)),
            Holder::Body | Holder::Amendment => false,
        };
        if !is_expected {
            return false;
        }
        // The member counts as forgotten only if its name occurs nowhere outside its own definition.
        let sources: Vec<SourceId> = search.sources.iter().copied().collect();
        sources.into_iter().all(|source| {
            let mentions = self.mentions(source, &definition.name, search);
            let is_inside = |offset: u32| source == code.source && (code.start..code.end).contains(&offset);
            mentions.iter().all(|mention| is_inside(mention.offset))
        })
    }

    /// The declaration that a body has made, if it is the value of a `let` whose variable has no use.
    fn unused_variable(
        &mut self,
        value: Handle,
        body: CodeSpan,
        search: &mut Search,
    ) -> Option<UnlistedDeclaration> {
        if !self.session.source(body.source).1.contains("let") || !self.has_label(value) {
            return None;
        }
        let module = self.syntax_of(body.source);
        let (name, scope) = variable_made_by(&module, body)?;
        let idle = self.idle_reads(value);
        let text: Arc<str> = module.name(name).into();
        let is_used = self.mentions(body.source, &text, search).iter().any(|mention| {
            mention.receiver == Receiver::None
                && scope.contains(mention.offset)
                && !mention.reads_one_of(&idle)
        });
        if is_used {
            return None;
        }
        let code = CodeSpan { name: Some((name.span.start, name.span.end)), ..body };
        Some(UnlistedDeclaration { code, value, role: self.role_of(value)?, held: None })
    }
}

/// The variable of the `let` whose value a body makes, and the code in which it is in scope.
fn variable_made_by(module: &Module, made: CodeSpan) -> Option<(pkl_parser::ast::Name, Span)> {
    let ast = &module.ast;
    ast.exprs().iter().find_map(|expr| {
        let ExprKind::Let { variable, value, body: scope } = expr.kind else { return None };
        let (ExprKind::New { body, .. } | ExprKind::Amend { body, .. }) = ast[value].kind else {
            return None;
        };
        let name = ast[variable].first()?.name?;
        (ast[body].span.end == made.end).then_some((name, ast[scope].span))
    })
}
