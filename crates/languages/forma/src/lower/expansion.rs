//! Reads the sources of a forma, and has the host expand each into resources.

use super::read::{text, text_at};
use super::shared::Member;
use super::values::{self, Lowered, ValueLocation};
use super::{ResourceHead, Stop, Walk, node};
use crate::{Forma, Resource};
use formwork_core_model::{
    Diagnostic, ErrorCode, Expr, ExprLeaf, Lifecycle, Path, Ref, RefTarget, Severity, SourceFile, SourceNode,
    Span, Visibility,
};
use formwork_forma_model::expansion::{
    Expanded, Expander, Expansion, ExpansionContext, Origin, Sharing, SourceCall,
};
use formwork_forma_model::observers::{Completeness, Observations, Observer};
use formwork_forma_model::references::Envelope;
use indexmap::IndexMap;
use pkl_core::Handle;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::convert::Infallible;
use std::sync::Arc;

/// The most times that a source is expanded again. Each time follows one more link in a chain of sources.
const MAX_ROUNDS: usize = 8;

/// A source whose resources are known, and not yet part of the forma.
pub(super) struct ExpandedSource {
    value: Handle,
    span: Span,
    label: Arc<str>,
    stack: Arc<str>,
    target: Arc<str>,
    /// The resources whose names its settings use.
    named: Vec<RefTarget>,
    resources: Vec<Expanded>,
    seen: Observations,
    /// The errors that count only if it does not wait.
    failure: Vec<Diagnostic>,
}

/// A source as the forma lists it, with its latest expansion.
struct ListedSource {
    /// It has no resources yet.
    source: ExpandedSource,
    renderer: Arc<str>,
    settings: Lowered,
    /// The settings, with the names that are known already.
    known: Expr,
    expansion: Expansion,
}

impl ListedSource {
    /// Expands the source, replacing any earlier result. `planned` has the other resources that it depends on.
    fn expand(&mut self, expander: &dyn Expander, forma: &Forma, planned: &[Expr]) {
        let target = &*self.source.target;
        let declared_target = forma.targets.iter().find(|declared| declared.label.as_str() == target);
        let stack = forma.stacks.iter().find(|stack| stack.label == self.source.stack);
        let stack_alias = stack.and_then(|stack| stack.alias.as_deref());
        self.expansion = expander.expand(&SourceCall {
            renderer: &self.renderer,
            label: &self.source.label,
            stack: &self.source.stack,
            settings: &self.known,
            target_config: declared_target.map(|declared| &declared.config),
            expansion_context: ExpansionContext {
                target,
                declared_target,
                stack_alias,
                planned,
                ..ExpansionContext::default()
            },
        });
    }
}

/// Takes from each chart the objects that it has looked up, and that another source declares too. The chart may leave them
/// out once it finds them, so it waits for them, or else is rejected.
fn yield_missed_objects(listed: &mut [ListedSource]) {
    for at in (0..listed.len()).rev() {
        let ListedSource { source, expansion, .. } = &listed[at];
        let is_elsewhere = |own: &Expanded| {
            let others = listed.iter().filter(|other| other.source.label != source.label);
            let others = others.filter(|other| other.source.stack == source.stack);
            let mut declared = others.flat_map(|other| &other.expansion.resources);
            declared.any(|other| other.label == own.label && other.schema.type_name == own.schema.type_name)
        };
        let is_contested = |own: &Expanded| {
            let mut asked = expansion.seen.asked.iter();
            own.sharing == Sharing::None
                && asked.any(|query| query.matches(own.schema.type_name.as_str(), &own.properties))
                && is_elsewhere(own)
        };
        if !expansion.seen.may_wait || !expansion.resources.iter().any(is_contested) {
            continue;
        }
        let contested: Vec<bool> = expansion.resources.iter().map(is_contested).collect();
        let expansion = &mut listed[at].expansion;
        for (mut resource, is_contested) in
            std::mem::take(&mut expansion.resources).into_iter().zip(contested)
        {
            if is_contested {
                let message =
                    format!("`{}` is declared more than once: another source has it too", resource.label);
                let error = Diagnostic::error(ErrorCode::DuplicateKey, Path::root(), message);
                expansion.found.push(error.refined(ErrorCode::DuplicateDeclaration));
            } else {
                // The positions have shifted, and these resources only hold the chart's place.
                resource.after.clear();
                expansion.resources.push(resource);
            }
        }
        expansion.seen.completeness = Completeness::Failed;
    }
}

impl Walk<'_, '_, '_> {
    /// Expands the listed sources, and indexes their resources for references and dependencies.
    pub(super) fn expand_sources(
        &mut self,
        forma: &Forma,
        heads: &[ResourceHead],
    ) -> Result<Vec<ExpandedSource>, Stop> {
        if self.listed_sources.is_empty() {
            return Ok(Vec::new());
        }
        let without_sources = self.stacks.clone();
        let mut listed = Vec::new();
        for (value, span) in std::mem::take(&mut self.listed_sources) {
            let source = self.source(value, span, forma, heads);
            let Some(source) = self.recovered(source, span)?.flatten() else {
                self.has_unexpanded_source = true;
                continue;
            };
            if source.expansion.seen.completeness != Completeness::Whole {
                self.unrendered_in = Some(Arc::clone(&source.source.stack));
            }
            // The settings of the next source may refer to these resources.
            self.index_resources(&source.source, &source.expansion.resources, heads)?;
            listed.push(source);
        }
        self.expand_outdated(&mut listed, forma, heads)?;
        // Discard the provisional index, and build it again from the final expansions.
        self.stacks = without_sources;
        self.source_resources.clear();
        self.unrendered_in = None;
        yield_missed_objects(&mut listed);

        let mut expanded: Vec<ExpandedSource> = Vec::new();
        for ListedSource { mut source, settings, expansion, .. } in listed {
            let mut has_failed = false;
            for diagnostic in expansion.found {
                let diagnostic = self.placed_in_settings(diagnostic, &settings);
                let is_error = diagnostic.severity == Severity::Error;
                if is_error && expansion.seen.completeness == Completeness::Failed {
                    source.failure.push(diagnostic);
                } else {
                    has_failed |= is_error;
                    self.push(diagnostic);
                }
            }
            if expansion.seen.completeness != Completeness::Whole {
                self.unrendered_in = Some(Arc::clone(&source.stack));
            }
            if has_failed {
                self.has_unexpanded_source = true;
                continue;
            }
            if let Some(first) = expanded.iter().find(|other| other.label == source.label) {
                let message = format!("The source `{}` is declared more than once", source.label);
                let error = Diagnostic::error(ErrorCode::DuplicateKey, Path::root(), message)
                    .refined(ErrorCode::DuplicateDeclaration);
                self.push(error.at(self.place(source.span)).related("first here", self.place(first.span)));
                continue;
            }
            self.index_resources(&source, &expansion.resources, heads)?;
            expanded.push(ExpandedSource { resources: expansion.resources, seen: expansion.seen, ..source });
        }
        Ok(expanded)
    }

    /// Records a source's resources, so that references find their stack and `dependsOn` can name the source.
    fn index_resources(
        &mut self,
        source: &ExpandedSource,
        resources: &[Expanded],
        heads: &[ResourceHead],
    ) -> Result<(), Stop> {
        let is_default = self.default_stack.as_ref() == Some(&source.stack);
        let mut addresses = Vec::with_capacity(resources.len());
        for resource in resources {
            let type_name: Arc<str> = resource.schema.type_name.as_str().into();
            let label: Arc<str> = resource.label.as_str().into();
            let stack = Some(Arc::clone(&source.stack));
            let key = (Arc::clone(&type_name), Arc::clone(&label));
            // A shared resource may merge with another of its label, so it must not make that ambiguous.
            let is_declared = resource.sharing != Sharing::None
                && heads.iter().any(|head| head.label == label && head.type_name == type_name);
            let stacks = self.stacks.entry(key).or_default();
            if !is_declared && stacks.iter().all(|(other, _)| *other != stack) {
                stacks.push((stack.clone(), is_default));
            }
            let envelope =
                Envelope { label: Some(label), type_name: Some(type_name), stack, ..Envelope::default() };
            let reference =
                envelope.of_whole_resource().and_then(|envelope| envelope.resolved(self.project).ok());
            addresses.push(reference.ok_or_else(|| Stop::unexpected("Source"))?.to);
        }
        self.source_resources.insert(Arc::clone(&source.label), addresses);
        Ok(())
    }

    /// Expands again each source that depends on other resources of the forma, until all have seen the same ones.
    fn expand_outdated(
        &mut self,
        listed: &mut [ListedSource],
        forma: &Forma,
        heads: &[ResourceHead],
    ) -> Result<(), Stop> {
        let Some(expander) = self.expander else { return Ok(()) };
        // The resources that are declared in Pkl, cached by type and target.
        let mut by_hand: HashMap<(String, Arc<str>), Vec<Expr>> = HashMap::new();
        for _ in 0..MAX_ROUNDS {
            let mut is_settled = true;
            for at in 0..listed.len() {
                let Some(interest) = &listed[at].expansion.interest else { continue };
                let type_name = interest.type_name();
                let target = &listed[at].source.target;
                let mut planned = match by_hand.entry((type_name.to_owned(), Arc::clone(target))) {
                    Entry::Occupied(known) => known.get().clone(),
                    Entry::Vacant(new) => new.insert(self.preview(heads, type_name, target)?).clone(),
                };
                for (position, other) in listed.iter().enumerate() {
                    if position != at && other.source.target == *target {
                        let resources = other.expansion.resources.iter();
                        let of_type =
                            resources.filter(|resource| resource.schema.type_name.as_str() == type_name);
                        planned.extend(of_type.map(|resource| resource.properties.clone()));
                    }
                }
                if interest.is_outdated_by(&planned) {
                    listed[at].expand(expander, forma, &planned);
                    is_settled = false;
                }
            }
            if is_settled {
                break;
            }
        }
        Ok(())
    }

    /// The properties of the resources of a type at a target that are declared in Pkl. Their mistakes are reported when
    /// they are read for good.
    fn preview(&mut self, heads: &[ResourceHead], type_name: &str, target: &str) -> Result<Vec<Expr>, Stop> {
        let mut all = Vec::new();
        for head in heads.iter().filter(|head| &*head.type_name == type_name) {
            if head.target.as_deref().or(self.default_target.as_deref()) != Some(target) {
                continue;
            }
            let plan = self.classes.plan(self.session, head.class)?;
            // Discard the diagnostics of this early read.
            let found = std::mem::take(&mut self.found);
            let reported = std::mem::take(&mut self.reported);
            let fields = self.fields(head.value, &plan, ValueLocation::new(head.span));
            self.found = found;
            self.reported = reported;
            all.push(values::object(fields?.0, head.span).value);
        }
        Ok(all)
    }

    /// Reads and expands a source. Returns `None` if it cannot be read, which is then reported.
    fn source(
        &mut self,
        value: Handle,
        span: Span,
        forma: &Forma,
        heads: &[ResourceHead],
    ) -> Result<Option<ListedSource>, Stop> {
        let label = text_at(self.session, value, "label")?;
        let renderer = text_at(self.session, value, "renderer")?;
        let stack = self.label_of(value, "stack")?.or_else(|| self.default_stack.clone());
        let namespace = self.session.find_property(value, "targetNamespace")?;
        let namespace = namespace.map(|namespace| text(self.session, namespace)).transpose()?;
        let target = self.label_of(value, "target")?;
        let target = target.or_else(|| self.only_target(namespace.as_deref()?, forma));
        let target = target.or_else(|| self.default_target.clone());
        let settings = self.value(value, ValueLocation::keeping_nulls(span))?;
        // A value that failed is missing from the settings, and no program should run without it.
        if self.found.has_errors() {
            return Ok(None);
        }
        let (Some(stack), Some(target)) = (stack, target) else {
            let message =
                format!("The source `{label}` needs a stack and a target: add them to `forma {{ }}`");
            self.report(span, ErrorCode::MissingProperty, message);
            return Ok(None);
        };
        let Some(expander) = self.expander else {
            let message =
                format!("The source `{label}` cannot be rendered: this program supports no sources");
            self.report(span, ErrorCode::TypeUnavailable, message);
            return Ok(None);
        };
        let (known, named) = self.with_declared_names(&settings.value, heads);
        let (resources, seen, failure) = Default::default();
        let source = ExpandedSource { value, span, label, stack, target, named, resources, seen, failure };
        let mut listed = ListedSource { source, renderer, settings, known, expansion: Expansion::default() };
        listed.expand(expander, forma, &[]);
        Ok(Some(listed))
    }

    /// Gives a diagnostic of the expander that has no location that of the nearest setting on its path.
    fn placed_in_settings(&mut self, mut diagnostic: Diagnostic, settings: &Lowered) -> Diagnostic {
        let path = std::mem::take(&mut diagnostic.path);
        if diagnostic.place.is_none() {
            diagnostic.place = self.place(settings.node.nearest(path.segments()).span);
        }
        diagnostic
    }

    /// The settings with each reference to a declared resource's identifier replaced by its value, and those resources.
    /// A source is rendered before any reference is resolved, but such a value is known already.
    fn with_declared_names(&mut self, settings: &Expr, heads: &[ResourceHead]) -> (Expr, Vec<RefTarget>) {
        let mut named = Vec::new();
        let Ok(known) = settings.try_map(&mut |_, leaf| {
            if let ExprLeaf::Ref(reference) = leaf
                && let Some(name) = self.declared_name(reference, heads)
            {
                named.push(reference.to.clone());
                return Ok::<_, Infallible>(Some(Expr::Plain(name.to_string().into())));
            }
            Ok(Some(Expr::Leaf(leaf.clone())))
        });
        (known.unwrap_or_default(), named)
    }

    /// The value of a reference, if it selects the identifier of a declared resource and that is a public string.
    fn declared_name(&mut self, reference: &Ref, heads: &[ResourceHead]) -> Option<Arc<str>> {
        let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = &reference.to
        else {
            return None;
        };
        let head = heads.iter().find(|head| {
            (&*head.label, &*head.type_name) == (label.as_str(), type_name.as_str())
                && head
                    .stack
                    .as_ref()
                    .or(self.default_stack.as_ref())
                    .is_some_and(|name| **name == *stack.name)
        })?;
        let schema = self.classes.schema(self.session, head.class).ok()?;
        let identifier = schema.schema.identifier.strip_prefix("$.")?;
        let selected = formwork_forma_model::wire::write_value(&Expr::Leaf(ExprLeaf::Ref(reference.clone())));
        if reference.visibility == Visibility::Opaque || selected["$property"] != identifier {
            return None;
        }
        let mut value = head.value;
        for name in identifier.split('.') {
            value = self.session.find_property(value, name).ok()??;
        }
        text(self.session, value).ok()
    }

    /// Adds the resources of the sources to the forma, and each shared object only once.
    pub(super) fn add_sources(
        &mut self,
        sources: Vec<ExpandedSource>,
        forma: &mut Forma,
    ) -> Result<(), Stop> {
        let mut members = Vec::new();
        for source in sources {
            let first = forma.resources.len();
            for (offset, resource) in source.resources.iter().enumerate() {
                if resource.sharing != Sharing::None {
                    members.push(Member {
                        position: first + offset,
                        sharing: resource.sharing,
                        span: source.span,
                    });
                }
            }
            self.add_source(source, forma)?;
        }
        self.merge_shared(&members, forma);
        Ok(())
    }

    /// Adds one source's resources to the forma. Each inherits the source's stack, target and dependencies.
    fn add_source(&mut self, source: ExpandedSource, forma: &mut Forma) -> Result<(), Stop> {
        let ExpandedSource { value, span, label, stack, target, named, resources, seen, failure } = source;
        if !seen.asked.is_empty() || seen.completeness != Completeness::Whole {
            let [stack, label, target] = [&stack, &label, &target].map(Arc::clone);
            forma.observers.push(Observer { stack, label, target, seen, failure });
        }
        let listed = self.source_dependencies(value, span);
        let mut shared = self.recovered(listed, span)?.unwrap_or_default();
        shared.extend(named);
        let own = self.source_resources.get(&label).cloned().unwrap_or_default();
        let origins = self.origins(&resources);
        for (resource, origin) in resources.into_iter().zip(origins) {
            let mut depends_on = Vec::new();
            for on in shared.iter().chain(resource.after.iter().filter_map(|at| own.get(*at))) {
                if !depends_on.contains(on) {
                    depends_on.push(on.clone());
                }
            }
            let span = origin.unwrap_or(span);
            self.nodes.resources.push(SourceNode { key: Some(span), ..node(span) });
            forma.resources.push(Resource {
                label: resource.label,
                type_name: resource.schema.type_name.clone(),
                stack: Arc::clone(&stack),
                target: target.as_ref().into(),
                group: Some(Arc::clone(&label)),
                alias: resource.alias,
                replace_order: resource.replace_order,
                holds_only_secret: None,
                safeguards: resource.safeguards,
                import_id: resource.import_id,
                is_distinct: false,
                lifecycle: Lifecycle::new(depends_on, resource.ignore_changes),
                properties: resource.properties,
                schema: resource.schema,
                path: Path::of(["Resources"]).index(forma.resources.len()),
            });
        }
        Ok(())
    }

    /// The span of each resource that is written in a file. The source map gets an outline of each file, which is blank
    /// apart from the summaries.
    fn origins(&mut self, resources: &[Expanded]) -> Vec<Option<Span>> {
        let mut files: IndexMap<&Arc<str>, Vec<&Origin>> = IndexMap::new();
        for origin in resources.iter().filter_map(|resource| resource.origin.as_ref()) {
            files.entry(&origin.file).or_default().push(origin);
        }
        let mut spans = HashMap::new();
        for (name, mut origins) in files {
            origins.sort_by_key(|origin| origin.line);
            origins.dedup_by_key(|origin| origin.line);
            let mut outline = String::new();
            let mut line = 1;
            let mut ranges = Vec::new();
            for origin in origins {
                outline.extend(std::iter::repeat_n('\n', origin.line.saturating_sub(line)));
                line = origin.line;
                let start = outline.len();
                outline.push_str(&origin.summary.replace('\n', " "));
                ranges.push((line, start, outline.len()));
            }
            let Some(file) = self.sources.add_file(SourceFile::new(Arc::clone(name), outline)) else { break };
            for (line, start, end) in ranges {
                let range = u32::try_from(start).ok().zip(u32::try_from(end).ok());
                spans.extend(range.map(|(start, end)| ((name, line), Span { file, start, end })));
            }
        }
        let span = |origin: &Origin| spans.get(&(&origin.file, origin.line)).copied();
        resources.iter().map(|resource| resource.origin.as_ref().and_then(span)).collect()
    }
}
