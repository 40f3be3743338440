//! Merges the formae of several files into one, so that they are planned together.

use crate::{Description, Forma, Named, Part, Policy, Resource, Stack, Target, wire};
use formwork_core_model::{
    Children, Diagnostic, Diagnostics, ErrorCode, Members, Path, SourceFile, SourceMap, SourceNode, Span,
};
use indexmap::IndexMap;
use std::collections::HashMap;
use std::sync::Arc;

/// The list in the source map that holds the repeated declarations of a target or a policy.
const REPEATED: &str = "Repeated";

/// Formae that contradict each other.
#[derive(Debug, thiserror::Error)]
#[error("the formae cannot be planned together")]
pub struct MergeError {
    /// The contradictions, each with both locations.
    pub diagnostics: Diagnostics,
    /// The sources that they point into, with their secrets masked.
    pub map: Box<SourceMap>,
}

impl Forma {
    /// Merges single formae, each given with its source file and the stacks that it comes [after](Part::after).
    ///
    /// Targets and policies that several declare alike are kept once. The caller sets the result's
    /// [`selection`](Self::selection) and [`waiting`](Self::waiting).
    ///
    /// # Errors
    /// Two files have the same stack, or declare a target or a policy differently.
    pub fn merge(formae: Vec<(String, Self, Vec<Arc<str>>)>) -> Result<Self, MergeError> {
        let mut merger = Merger::default();
        for (source, forma, after) in formae {
            merger.add(source, forma, after);
        }
        merger.finish()
    }

    /// The stacks that a single forma declares, or gives resources or outputs, each with its first mention.
    fn own_stacks(&self) -> IndexMap<Arc<str>, Path> {
        let declared = self.stacks.iter().map(|stack| (&stack.label, &stack.path));
        let filled = self.resources.iter().map(|resource| (&resource.stack, &resource.path));
        let has_outputs =
            |known: &&Named| !self.outputs.is_empty() && self.output_stack() == Some(&*known.label);
        let with_outputs = self.known_stacks.iter().filter(has_outputs);
        let mut found = IndexMap::new();
        for (label, path) in declared.chain(filled).chain(with_outputs.map(|own| (&own.label, &own.path))) {
            found.entry(Arc::clone(label)).or_insert_with(|| path.clone());
        }
        found
    }
}

/// The source map of one forma, with the number that each of its files has in the merged one.
struct Renumbered {
    map: Arc<SourceMap>,
    numbers: Vec<u16>,
}

impl Renumbered {
    /// A copy of the node at a path, or of its nearest ancestor without the children.
    fn node(&self, path: &Path) -> SourceNode {
        let mut node = &self.map.root;
        for segment in path.segments() {
            let Some(child) = node.child(segment) else { return self.leaf(node) };
            node = child;
        }
        self.tree(node)
    }

    fn tree(&self, node: &SourceNode) -> SourceNode {
        let children = match &node.children {
            Children::None => Children::None,
            Children::Array(items) => Children::Array(items.iter().map(|item| self.tree(item)).collect()),
            Children::Object(members) => {
                object(members.iter().map(|(name, member)| (Arc::clone(name), self.tree(member))))
            }
        };
        SourceNode { children, ..self.leaf(node) }
    }

    fn leaf(&self, node: &SourceNode) -> SourceNode {
        let moved = |span: Span| Span {
            file: self.numbers.get(usize::from(span.file)).copied().unwrap_or(u16::MAX),
            ..span
        };
        SourceNode { span: moved(node.span), key: node.key.map(moved), children: Children::None }
    }
}

fn object(members: impl Iterator<Item = (Arc<str>, SourceNode)>) -> Children {
    Children::Object(Members::from(members.collect::<Vec<_>>()))
}

/// The source map of the merged forma, while it grows.
#[derive(Default)]
struct Sources {
    files: Vec<SourceFile>,
    /// The nodes of each top-level list, such as `Resources`.
    lists: IndexMap<&'static str, Vec<SourceNode>>,
}

impl Sources {
    /// Adds the files of a forma. A module that several formae import is kept once.
    fn add_files(&mut self, map: Arc<SourceMap>) -> Renumbered {
        let mut numbers = Vec::new();
        for file in &map.files {
            let known = self.files.iter().position(|own| own.name == file.name && own.text == file.text);
            let at = known.unwrap_or_else(|| {
                self.files.push(file.clone());
                self.files.len() - 1
            });
            numbers.push(u16::try_from(at).unwrap_or(u16::MAX));
        }
        Renumbered { map, numbers }
    }

    /// Appends a node to a list, and returns its path.
    fn push(&mut self, list: &'static str, node: SourceNode) -> Path {
        let nodes = self.lists.entry(list).or_default();
        nodes.push(node);
        Path::of([list]).index(nodes.len() - 1)
    }

    fn into_map(self) -> SourceMap {
        // The whole has no location: one in the first file would be wrong for the others.
        let span = Span { file: u16::MAX, start: 0, end: 0 };
        let node = |children| SourceNode { span, key: None, children };
        let lists = self.lists.into_iter().map(|(name, items)| (name.into(), node(Children::Array(items))));
        SourceMap { files: self.files, root: node(object(lists)) }
    }
}

/// A declaration that an earlier file contradicts.
struct Conflict {
    error: Diagnostic,
    first: Path,
}

#[derive(Default)]
struct Merger {
    merged: Forma,
    sources: Sources,
    /// The file of each stack, and the path of its first mention.
    owners: HashMap<Arc<str>, (String, Path)>,
    /// The targets that an earlier file has declared too.
    repeated_targets: Vec<Target>,
    known_stacks: IndexMap<Arc<str>, SourceNode>,
    known_targets: IndexMap<Arc<str>, SourceNode>,
    conflicts: Vec<Conflict>,
}

impl Merger {
    fn add(&mut self, source: String, mut forma: Forma, after: Vec<Arc<str>>) {
        let from = self.sources.add_files(Arc::clone(&forma.source_map));
        let stacks = forma.own_stacks();
        for (label, path) in &stacks {
            self.claim_stack(&source, label, SourceNode { children: Children::None, ..from.node(path) });
        }
        self.add_description(&source, forma.description.take());
        self.add_lookups(&forma);
        let members = ["Properties", "Outputs"].map(|name| (Arc::from(name), from.node(&Path::of([name]))));
        let node = SourceNode { children: object(members.into_iter()), ..from.leaf(&from.map.root) };
        let part = Part {
            source,
            owner: None,
            stacks: stacks.into_keys().collect(),
            after,
            targets: forma.targets.iter().map(|target| target.label.clone()).collect(),
            policies: forma.policies.iter().map(|policy| Arc::clone(&policy.label)).collect(),
            known_stacks: forma.known_stacks.iter().map(|known| Arc::clone(&known.label)).collect(),
            output_stack: forma.output_stack().map(Arc::from),
            inputs: forma.inputs,
            properties: forma.properties,
            lookups: forma.lookups,
            outputs: forma.outputs,
            is_unevaluated: false,
            path: self.sources.push("Parts", node),
        };
        for stack in forma.stacks {
            let path = self.sources.push("Stacks", from.node(&stack.path));
            self.merged.stacks.push(Stack { path, ..stack });
        }
        for resource in forma.resources {
            let path = self.sources.push("Resources", from.node(&resource.path));
            if let Some(defaults) = forma.defaults.remove(&resource.path) {
                self.merged.defaults.insert(path.clone(), defaults);
            }
            self.merged.resources.push(Resource { path, ..resource });
        }
        for target in forma.targets {
            self.add_target(&part.source, &from, target);
        }
        for policy in forma.policies {
            self.add_policy(&part.source, &from, policy);
        }
        for Named { label, path } in forma.known_stacks {
            self.known_stacks.entry(label).or_insert_with(|| from.node(&path));
        }
        for Named { label, path } in forma.known_targets {
            self.known_targets.entry(label).or_insert_with(|| from.node(&path));
        }
        for (namespace, versions) in forma.package_versions {
            self.merged.package_versions.entry(namespace).or_insert(versions);
        }
        self.merged.sensitive_variables.extend(forma.sensitive_variables);
        self.merged.root_states.extend(forma.root_states);
        self.merged.stack_providers.extend(forma.stack_providers);
        self.merged.waiting.extend(forma.waiting);
        self.merged.observers.extend(forma.observers);
        self.merged.parts.push(part);
    }

    fn claim_stack(&mut self, source: &str, label: &Arc<str>, mention: SourceNode) {
        let path = self.sources.push("Mentions", mention);
        let Some((other, first)) = self.owners.get(label) else {
            self.owners.insert(Arc::clone(label), (source.to_owned(), path));
            return;
        };
        let message = format!("The stack `{label}` is in both `{other}` and `{source}`");
        let hint = "give one of the stacks another label, or list only one of the files under `formae`";
        self.conflicts.push(conflict(path, first, message, hint));
    }

    /// Shows each message under the name of its file.
    fn add_description(&mut self, source: &str, description: Option<Description>) {
        let Some(Description { text, confirm }) = description else { return };
        let text = format!("{source}: {text}");
        match &mut self.merged.description {
            Some(all) => {
                all.text = format!("{}\n{text}", all.text);
                all.confirm |= confirm;
            }
            None => self.merged.description = Some(Description { text, confirm }),
        }
    }

    fn add_lookups(&mut self, forma: &Forma) {
        let merged = &mut self.merged;
        for (at, lookup) in forma.lookups.iter().enumerate() {
            if merged.lookups.contains(lookup) {
                continue;
            }
            // A question has the position of its lookup, so those that were not recorded go last.
            match forma.lookup_questions.get(at) {
                Some(question) => {
                    merged.lookups.insert(merged.lookup_questions.len(), lookup.clone());
                    merged.lookup_questions.push(question.clone());
                }
                None => merged.lookups.push(lookup.clone()),
            }
        }
    }

    fn add_target(&mut self, source: &str, from: &Renumbered, target: Target) {
        let node = from.node(&target.path);
        let first = self.merged.targets.iter().find(|first| first.label == target.label);
        let other = self.merged.parts.iter().find(|part| part.targets.contains(&target.label));
        let Some((first, other)) = first.zip(other) else {
            let path = self.sources.push("Targets", node);
            self.merged.targets.push(Target { path, ..target });
            return;
        };
        let path = self.sources.push(REPEATED, node);
        if wire::write_target(first) != wire::write_target(&target) {
            let subject = format!("target `{}`", target.label);
            self.conflicts.push(difference(&subject, (&other.source, &first.path), (source, &path)));
        }
        self.repeated_targets.push(Target { path, ..target });
    }

    fn add_policy(&mut self, source: &str, from: &Renumbered, policy: Policy) {
        let node = from.node(&policy.path);
        let first = self.merged.policies.iter().find(|first| first.label == policy.label);
        let other = self.merged.parts.iter().find(|part| part.policies.contains(&policy.label));
        let Some((first, other)) = first.zip(other) else {
            let path = self.sources.push("Policies", node);
            self.merged.policies.push(Policy { path, ..policy });
            return;
        };
        if first.config != policy.config {
            let path = self.sources.push(REPEATED, node);
            let subject = format!("policy `{}`", policy.label);
            self.conflicts.push(difference(&subject, (&other.source, &first.path), (source, &path)));
        }
    }

    fn finish(self) -> Result<Forma, MergeError> {
        let Self {
            mut merged, mut sources, repeated_targets, known_stacks, known_targets, conflicts, ..
        } = self;
        // A stack or target that one file refers to need not exist yet if another declares it.
        for (label, node) in known_stacks {
            if !merged.stacks.iter().any(|stack| stack.label == label) {
                merged.known_stacks.push(Named { label, path: sources.push("Resolvables", node) });
            }
        }
        for (label, node) in known_targets {
            if !merged.targets.iter().any(|target| *target.label.as_str() == *label) {
                merged.known_targets.push(Named { label, path: sources.push("Resolvables", node) });
            }
        }
        merged.source_map = Arc::new(sources.into_map());
        if !repeated_targets.is_empty() {
            // The merged forma no longer knows where these have their secrets, so it could not mask them later.
            let repeated =
                Forma { targets: repeated_targets, source_map: merged.source_map, ..Forma::default() };
            merged.source_map = Arc::new(repeated.redacted_source());
        }
        if conflicts.is_empty() {
            return Ok(merged);
        }
        let map = merged.redacted_source();
        let mut diagnostics = Diagnostics::default();
        for Conflict { error, first } in conflicts {
            let place = map.place(&error.path);
            diagnostics.push(error.at(place).related("first here", map.place(&first)));
        }
        Err(MergeError { diagnostics, map: Box::new(map) })
    }
}

fn conflict(path: Path, first: &Path, message: String, hint: &str) -> Conflict {
    let error = Diagnostic::error(ErrorCode::DuplicateKey, path, message)
        .refined(ErrorCode::DuplicateDeclaration)
        .hint(hint);
    Conflict { error, first: first.clone() }
}

/// The conflict of two declarations, each with its file.
fn difference(subject: &str, first: (&str, &Path), second: (&str, &Path)) -> Conflict {
    let message = format!("`{}` and `{}` declare the {subject} differently", first.0, second.0);
    let hint = "declare it in one module that both import, or give one of them another label";
    conflict(second.1.clone(), first.1, message, hint)
}

#[cfg(test)]
mod tests;
