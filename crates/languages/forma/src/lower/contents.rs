//! The order in which a forma is read, and the dispatch on each item that it lists.

use super::classes::{ClassRole, Classes};
use super::hints::{DOCUMENT_MARK, Hints, WATCHED};
use super::read::{flag_at, string, text_at, view_at};
use super::sources::Sources;
use super::values::ValueLocation;
use super::{FormaRequest, Nodes, Stop, Walk, contents_of, node, properties_of};
use crate::{Description, Forma, Named};
use formwork_core_model::{Diagnostics, ErrorCode, Json, Path, SourceMap, Span};
use pkl_core::{ClassHandle, DetailedSession, Handle, View};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

impl<'w, 's, 'ir> Walk<'w, 's, 'ir> {
    /// Reads the session's module as a forma. Returns it with the errors and warnings that did not stop the walk.
    pub(super) fn run(
        session: &'w mut DetailedSession<'s, 'ir>,
        request: &'w FormaRequest<'_>,
    ) -> Result<(Forma, Diagnostics), Stop> {
        let leaks = super::leaks::Leaks::default();
        // The guard and the watch below must be installed before the forma's values are evaluated.
        session.guard_strings(Box::new(leaks.clone()));
        let contents = contents_of(session)?;
        session.watch(&[WATCHED.as_slice(), &[DOCUMENT_MARK]].concat());
        let classes = Classes::new(session, contents)?;
        let mut walk = Self {
            session,
            project: request.project,
            drawn: request.drawn,
            expander: request.expander,
            contents,
            classes,
            sources: Sources::new(request.base),
            leaks,
            found: Diagnostics::default(),
            reported: HashSet::new(),
            stacks: HashMap::new(),
            default_stack: None,
            default_target: None,
            pending: Vec::new(),
            stack_values: Vec::new(),
            listed_sources: Vec::new(),
            source_resources: HashMap::new(),
            has_unexpanded_source: false,
            unrendered_in: None,
            has_failed_item: false,
            nodes: Nodes::default(),
            defaults: formwork_forma_model::ClassDefaults::new(),
            amended_defaults: Vec::new(),
            hints: Hints::default(),
        };
        let forma = walk.forma().map_err(|stop| walk.explain_stop(stop))?;
        // After an error, secret inputs may never have been read, so mask them in the sources.
        let secrets = walk.unread_secrets();
        let files = walk.sources.into_files().into_iter().map(|file| secrets.mask(file)).collect();
        let source_map = SourceMap { files, root: walk.nodes.into_root() };
        Ok((Forma { source_map: Arc::new(source_map), defaults: walk.defaults, ..forma }, walk.found))
    }

    /// Reads all declarations, and then checks them.
    fn forma(&mut self) -> Result<Forma, Stop> {
        let description = self.description()?;
        let properties = properties_of(self.session, self.contents)?;
        let mut forma = Forma { description, properties, ..Forma::default() };
        let mut resources = Vec::new();
        let View::Object(listing) = view_at(self.session, self.contents, "listing")? else {
            return Err(Stop::unexpected("forma"));
        };
        for member in &listing.members {
            let span = member.place.and_then(|code| self.sources.own(self.session, code)).unwrap_or_default();
            let value = self.session.value_of(member);
            let Some(value) = self.recovered(value, span)? else { continue };
            let span = self.declared_at(value, span);
            self.hints.listed.push((value, span));
            self.item(value, span, &mut forma, &mut resources)?;
        }
        self.has_failed_item = self.found.has_errors();
        if !self.has_failed_item {
            self.default_stack = string(view_at(self.session, self.contents, "defaultStack")?);
            self.default_target = string(view_at(self.session, self.contents, "defaultTarget")?);
        }
        let mut classes: Vec<ClassHandle> = Vec::new();
        let mut seen = HashSet::new();
        classes.extend(resources.iter().map(|(_, class, _)| *class).filter(|class| seen.insert(*class)));
        self.classes.prepare(self.session, &classes)?;
        // Index the resources by label first, since configurations, sources and properties may refer to any of them.
        let resources = self.resource_heads(resources, &forma)?;
        self.targets(&mut forma)?;
        let sources = self.expand_sources(&forma, &resources)?;
        for found in &resources {
            let resource = self.resource(found, forma.resources.len())?;
            forma.resources.extend(resource);
        }
        self.add_sources(sources, &mut forma)?;
        let has_outputs = self.outputs(&mut forma)?;
        self.check_silent_mistakes(&forma)?;
        self.check_unknown_members(has_outputs)?;
        self.check(&forma);
        forma.hold_unrendered();
        Ok(forma)
    }

    /// Returns the location of a declaration: its entry in the listing, or its `label` if the entry is only a name.
    fn declared_at(&mut self, value: Handle, listed: Span) -> Span {
        let text = self
            .sources
            .file(listed)
            .and_then(|file| file.text.get(listed.start as usize..listed.end as usize));
        if text.is_none_or(|text| text.starts_with("new") || text.contains('{')) {
            return listed;
        }
        let code = self.session.code_of_property(value, "label");
        code.and_then(|code| self.sources.own(self.session, code)).unwrap_or(listed)
    }

    /// Reads one item of the listing. Resources are only collected here.
    fn item(
        &mut self,
        value: Handle,
        span: Span,
        forma: &mut Forma,
        resources: &mut Vec<(Handle, ClassHandle, Span)>,
    ) -> Result<(), Stop> {
        let class = self.session.class(value)?;
        match self.classes.meaning(self.session, class)? {
            ClassRole::Resource => resources.push((value, class, span)),
            ClassRole::Source => self.listed_sources.push((value, span)),
            ClassRole::Stack => {
                let stack = self.stack(value, span, forma.stacks.len());
                forma.stacks.extend(self.recovered(stack, span)?);
            }
            ClassRole::Target => {
                let target = self.target(value, span, forma.targets.len());
                forma.targets.extend(self.recovered(target, span)?);
            }
            ClassRole::Policy => {
                let policy = self.policy(value, span, forma.policies.len());
                forma.policies.extend(self.recovered(policy, span)?.flatten());
            }
            meaning @ (ClassRole::StackReference | ClassRole::TargetReference) => {
                let View::String(label) = view_at(self.session, value, "label")? else {
                    self.report(span, ErrorCode::InvalidValue, "This reference has no label");
                    return Ok(());
                };
                let path = Path::of(["Resolvables"]).index(self.nodes.resolvables.len());
                self.nodes.resolvables.push(node(span));
                let list = match meaning {
                    ClassRole::StackReference => &mut forma.known_stacks,
                    _ => &mut forma.known_targets,
                };
                list.push(Named { label, path });
            }
            _ => {}
        }
        Ok(())
    }

    /// Reads the message that is shown before an apply, if there is one.
    fn description(&mut self) -> Result<Option<Description>, Stop> {
        let description = self.session.property(self.contents, "description")?;
        if matches!(self.session.view(description)?, View::Null) {
            return Ok(None);
        }
        let text = text_at(self.session, description, "text")?.to_string();
        Ok(Some(Description { text, confirm: flag_at(self.session, description, "confirm")? }))
    }

    /// Reads a value that holds only plain data.
    pub(super) fn json(&mut self, value: Handle) -> Result<Json, Stop> {
        let lowered = self.value(value, ValueLocation::new(Span::default()))?;
        Ok(lowered.value.into_plain().unwrap_or_default())
    }
}
