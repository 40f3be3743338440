//! Reads a resource's `dependsOn` and `ignoreChanges`.

use super::classes::ClassRole;
use super::options::OPTIONS;
use super::read::{string, text};
use super::values::{Lowered, ValueLocation};
use super::{Stop, Walk, node};
use formwork_core_model::{
    Children, Diagnostic, ErrorCode, Expr, ExprLeaf, Lifecycle, Path, PathPattern, Ref, RefTarget,
    SourceNode, Span, Suggest,
};
use formwork_forma_model::references::Envelope;
use indexmap::IndexMap;
use pkl_core::{ClassHandle, Handle, View};
use std::sync::Arc;

/// How deep the lists in `dependsOn` may be nested.
const MAX_DEPTH: usize = 16;

const NOT_A_DEPENDENCY: &str = "`dependsOn` takes resources, references to resources and lists of them";

/// A value and where it is written.
type LocatedValue = (Handle, Span);

impl Walk<'_, '_, '_> {
    /// The options of a resource, with the source locations of its dependencies if it has any.
    pub(super) fn lifecycle(
        &mut self,
        resource: Handle,
        class: ClassHandle,
        span: Span,
    ) -> Result<(Lifecycle, Option<SourceNode>), Stop> {
        let plan = self.classes.plan(self.session, class)?;
        // Both options may be set on the resource itself or in its `formwork` block.
        let mut holders = [Some(resource), None];
        if plan.has_option(OPTIONS) {
            holders[1] = self.session.find_property(resource, OPTIONS)?;
        }
        let mut dependencies = Vec::new();
        let mut paths = Vec::new();
        for (name, found) in [("dependsOn", &mut dependencies), ("ignoreChanges", &mut paths)] {
            // Skip the resource itself if its type has its own property of this name.
            for holder in holders.into_iter().skip(usize::from(!plan.has_option(name))).flatten() {
                if let Some(value) = self.session.find_property(holder, name)? {
                    self.flatten(value, span, 0, found)?;
                }
            }
        }
        let mut lifecycle = Lifecycle::default();
        let mut nodes = IndexMap::new();
        for (value, span) in dependencies {
            for to in self.depended_on(value, span)? {
                nodes.entry(Arc::<str>::from(Lifecycle::address(&to))).or_insert_with(|| node(span));
                lifecycle.depends_on.push(to);
            }
        }
        for (value, span) in paths {
            lifecycle.ignore_changes.extend(self.ignored_path(class, value, span)?);
        }
        let nodes = (!nodes.is_empty()).then(|| SourceNode {
            span,
            key: None,
            children: Children::Object(nodes.into_iter().collect()),
        });
        Ok((lifecycle, nodes))
    }

    /// The resources that a source's `dependsOn` names.
    pub(super) fn source_dependencies(&mut self, source: Handle, span: Span) -> Result<Vec<RefTarget>, Stop> {
        let mut listed = Vec::new();
        let mut found = Vec::new();
        let value = self.session.property(source, "dependsOn")?;
        self.flatten(value, span, 0, &mut listed)?;
        for (value, span) in listed {
            found.extend(self.depended_on(value, span)?);
        }
        Ok(found)
    }

    /// The resource that a dependency names, or all those of a source.
    fn depended_on(&mut self, value: Handle, span: Span) -> Result<Vec<RefTarget>, Stop> {
        let class = self.session.class(value)?;
        if !matches!(self.classes.meaning(self.session, class)?, ClassRole::Source) {
            return Ok(self.dependency(value, span)?.map(|reference| reference.to).into_iter().collect());
        }
        let label = self.optional_text(value, "label")?.unwrap_or_default();
        let resources = self.source_resources.get(&label).cloned();
        if resources.is_none() && !self.found.has_errors() {
            let message = format!("There is no source `{label}` in the forma: add it to `forma {{ }}`");
            self.report(span, ErrorCode::UnknownReference, message);
        }
        Ok(resources.unwrap_or_default())
    }

    /// Lowers a `dependsOn` that is a property of its type, as for a Terraform provider, to a list of references.
    pub(super) fn dependencies_as_value(
        &mut self,
        value: Handle,
        at: ValueLocation,
    ) -> Result<Option<Lowered>, Stop> {
        if matches!(self.session.view(value)?, View::Null) {
            return Ok(None);
        }
        let mut listed = Vec::new();
        self.flatten(value, at.span, 0, &mut listed)?;
        let mut values = Vec::new();
        let mut nodes = Vec::new();
        for (value, span) in listed {
            let class = self.session.class(value)?;
            let lowered: Vec<Expr> = match self.classes.meaning(self.session, class)? {
                ClassRole::Resource => self
                    .dependency(value, span)?
                    .map(|reference| Expr::Leaf(ExprLeaf::Ref(reference)))
                    .into_iter()
                    .collect(),
                ClassRole::Source => {
                    let all = self.depended_on(value, span)?.into_iter();
                    all.map(|to| Expr::Leaf(ExprLeaf::Ref(Ref::to(to)))).collect()
                }
                _ => vec![self.value(value, ValueLocation::new(span))?.value],
            };
            nodes.extend(lowered.iter().map(|_| node(span)));
            values.extend(lowered);
        }
        let node = SourceNode { span: at.span, key: None, children: Children::Array(nodes) };
        Ok(Some(Lowered { value: Expr::array(values), node, defaults: Vec::new() }))
    }

    /// Collects the values in lists and mappings. Each has the location of its outermost entry.
    fn flatten(
        &mut self,
        value: Handle,
        span: Span,
        depth: usize,
        into: &mut Vec<LocatedValue>,
    ) -> Result<(), Stop> {
        let mut parts = Vec::new();
        match self.session.view(value)? {
            View::Null => {}
            _ if depth > MAX_DEPTH => {
                let message =
                    format!("`dependsOn` has lists that are nested more than {MAX_DEPTH} levels deep");
                self.report(span, ErrorCode::InputTooLarge, message);
            }
            View::Items(items) => parts.extend(items.iter().map(|item| (*item, span))),
            View::Map(entries) => parts.extend(entries.iter().map(|(_, item)| (*item, span))),
            View::Object(object)
                if matches!(object.kind, pkl_core::ObjectKind::Listing | pkl_core::ObjectKind::Mapping) =>
            {
                for member in &object.members {
                    let code = if depth == 0 { member.place } else { None };
                    let own = code.and_then(|code| self.sources.own(self.session, code));
                    let span = own.unwrap_or(span);
                    let item = self.session.value_of(member);
                    parts.extend(self.recovered(item, span)?.map(|item| (item, span)));
                }
            }
            _ => into.push((value, span)),
        }
        parts.into_iter().try_for_each(|(part, span)| self.flatten(part, span, depth + 1, into))
    }

    /// A reference to the resource that a dependency names. Returns `None`, after reporting it, if it names none.
    fn dependency(&mut self, value: Handle, span: Span) -> Result<Option<Ref>, Stop> {
        let class = self.session.class(value)?;
        let (type_name, stack) = match self.classes.meaning(self.session, class)? {
            ClassRole::Resource => {
                let schema = self.classes.schema(self.session, class)?;
                (Some(schema.type_name.as_str().into()), self.label_of(value, "stack")?)
            }
            ClassRole::Reference => (self.optional_text(value, "type")?, self.optional_text(value, "stack")?),
            _ => (None, None),
        };
        let label = if type_name.is_some() { self.optional_text(value, "label")? } else { None };
        let envelope = Envelope { label, type_name, stack, ..Envelope::default() }.of_whole_resource();
        let resolved = envelope
            .ok_or_else(|| NOT_A_DEPENDENCY.to_owned())
            .and_then(|envelope| self.resolve_envelope(envelope));
        Ok(resolved.map_err(|message| self.report(span, ErrorCode::UnknownReference, message)).ok())
    }

    /// Reads a property if it exists and is a string.
    pub(super) fn optional_text(&mut self, object: Handle, name: &str) -> Result<Option<Arc<str>>, Stop> {
        self.optional(object, name).map(string)
    }

    /// A path with the provider's keys. Returns `None`, after reporting it, if the class does not have it.
    fn ignored_path(
        &mut self,
        class: ClassHandle,
        path: Handle,
        span: Span,
    ) -> Result<Option<PathPattern>, Stop> {
        let written = text(self.session, path)?;
        let plan = self.classes.plan(self.session, class)?;
        if let Some(known) = plan.ignored_paths.borrow().get(&written) {
            return Ok(Some(known.clone()));
        }
        // `@formae` translates the Pkl names in the path to the provider's keys.
        let result = self.session.call_method(plan.value, "translated", &[path])?;
        let problem = match (self.optional_text(result, "problem")?, self.optional_text(result, "path")?) {
            (Some(problem), _) => problem.to_string(),
            (None, keys) => match keys.unwrap_or_default().parse::<PathPattern>() {
                Ok(pattern) => {
                    plan.ignored_paths.borrow_mut().insert(written, pattern.clone());
                    return Ok(Some(pattern));
                }
                Err(problem) => problem.to_string(),
            },
        };
        let message = format!("The path `{written}` in `ignoreChanges` {problem}");
        let mut error = Diagnostic::error(ErrorCode::UnknownProperty, Path::root(), message);
        if let (Some(unknown), View::Items(names)) =
            (self.optional_text(result, "missing")?, self.optional(result, "names")?)
        {
            let names = names.iter().map(|name| text(self.session, *name)).collect::<Result<Vec<_>, _>>()?;
            error.hint = Suggest::default().hint(&unknown, names.iter().map(|name| &**name));
        }
        self.push(error.at(self.place(span)));
        Ok(None)
    }
}
