//! Indexes a plan request: numbers the declared resources and the rows, and matches them with each other.
//!
//! `kind` is the index of a type.
//!
//! A tombstone is the row of a deleted resource.

use super::ambiguity::Separation;
use super::cause::declaration_place;
use super::matching::UncheckedMove;
use super::new_labels::NewLabels;
use crate::change::{IgnoredChanges, is_private};
use crate::graph::narrow;
use crate::{Import, ImportKey, PlanRequest};
use formwork_core_model::{
    Diagnostic, Diagnostics, EdgeKind, ErrorCode, Label, Matching, Mode, Object, Observation, Path,
    RefTarget, ResourceDesired, Row, RowId, RowRef, RowStatus, Schema, StackDesired, StackId, StackKey,
    Stored, Suggest, TARGET_STACK, TARGET_TYPE, TargetName, TypeAbilities, TypeCapabilities, TypeName,
    TypeRules, UnknownType, group,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A declared resource.
pub(crate) struct Node<'a> {
    /// Index of its stack in the request.
    pub(crate) stack: usize,
    pub(crate) resource: &'a ResourceDesired,
    /// Its position within its stack.
    pub(crate) position: u32,
    /// Index of its type.
    pub(crate) kind: usize,
    /// The optional calls that its type supports.
    pub(crate) abilities: TypeAbilities,
    /// Index of its row in the request.
    pub(crate) row: Option<usize>,
    /// The plan's reference to its row.
    pub(crate) name: RowRef,
    /// The paths whose changes it ignores.
    pub(crate) ignored: Option<IgnoredChanges>,
    /// The observation of its object, if that has ignored changes.
    pub(crate) live: Option<&'a Stored>,
}

impl Node<'_> {
    /// Whether it is a group of inner objects.
    pub(crate) fn is_group(&self) -> bool {
        group::is_group(&self.resource.type_name, self.abilities)
    }
}

/// The result of reading a row's object.
#[derive(Clone, Copy)]
pub(crate) enum ReadResult<'a> {
    /// It was not read, or the observation is of another object.
    NotRead,
    /// It exists, with these properties.
    Present(&'a Stored),
    /// It is gone.
    Gone,
    /// The read failed with this message.
    Failed(&'a str),
}

/// A resource type, with facts that are computed once for all its resources.
pub(crate) struct TypeEntry {
    pub(crate) name: TypeName,
    /// `None`: the catalog does not know it.
    pub(crate) rules: Option<Arc<dyn TypeRules>>,
    /// Whether it has a write-only or opaque key, at any depth.
    pub(crate) has_private: bool,
    /// Whether it has a runtime dependency edge.
    pub(crate) has_runtime_dependencies: bool,
    /// Whether it has an `attachesTo` edge.
    pub(crate) attaches: bool,
}

impl TypeEntry {
    pub(crate) fn schema(&self) -> Option<&Schema> {
        self.rules.as_deref().map(|rules| &**rules.schema())
    }

    pub(crate) fn abilities(&self) -> TypeAbilities {
        self.rules.as_deref().map_or_default(TypeRules::abilities)
    }

    pub(crate) fn capabilities(&self) -> Option<&TypeCapabilities> {
        self.rules.as_deref().map(TypeRules::capabilities)
    }
}

/// The result of looking up a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Referent {
    /// A declared resource.
    Node(u32),
    /// A row that is not declared and stays.
    Row(usize),
    /// Nothing.
    Nothing,
    /// More than one resource.
    Several,
}

/// An index over a plan request, which matches declared resources with rows.
pub(crate) struct RequestIndex<'a> {
    pub(crate) request: &'a PlanRequest<'a>,
    pub(crate) nodes: Vec<Node<'a>>,
    /// Parallel to the request's rows: the stack of each, after its move, if it is one of the request's.
    pub(crate) row_stacks: Vec<Option<usize>>,
    /// Parallel to the request's rows: the declared resource that each is matched with.
    pub(crate) row_nodes: Vec<Option<u32>>,
    /// Parallel to the request's rows.
    pub(crate) seen: Vec<ReadResult<'a>>,
    pub(crate) row_index: FxHashMap<&'a RowId, usize>,
    /// The rows that move to another stack or target.
    pub(crate) moved: FxHashSet<usize>,
    pub(super) unchecked: UncheckedMove,
    /// The declarations that keep the rows with their labels, whatever objects they name.
    pub(super) staying: FxHashSet<usize>,
    /// The declarations that have left the rows with their labels.
    pub(super) separations: Vec<Separation>,
    /// The declarations that have a moved row although they give its object another name, each with that row.
    pub(super) guessed_moves: Vec<(usize, usize)>,
    pub(super) new_labels: NewLabels,
    types: Vec<TypeEntry>,
    type_index: FxHashMap<TypeName, usize>,
    stack_index: FxHashMap<&'a StackKey, usize>,
    /// The name of the stack of the project's targets.
    targets: StackKey,
    labels: LabelIndex<'a>,
    row_labels: LabelIndex<'a>,
    /// The stacks of the request by their ids.
    stack_ids: FxHashMap<&'a StackId, usize>,
}

/// A multimap from stack and label to indices, in order. `first` holds the head of each chain, and `next` the
/// links.
#[derive(Default)]
struct LabelIndex<'a> {
    first: FxHashMap<(usize, &'a str), u32>,
    next: Vec<Option<u32>>,
}

impl<'a> LabelIndex<'a> {
    fn new(entries: &[Option<(usize, &'a Label)>]) -> Self {
        let mut chains = Self { first: FxHashMap::default(), next: vec![None; entries.len()] };
        chains.first.reserve(entries.len());
        for (at, entry) in entries.iter().enumerate().rev() {
            if let Some((stack, label)) = entry {
                chains.next[at] = chains.first.insert((*stack, label.as_str()), narrow(at));
            }
        }
        chains
    }

    /// The indices of the entries with this stack and label, in order.
    fn find(&self, stack: usize, label: &str) -> impl Iterator<Item = usize> {
        let first = self.first.get(&(stack, label)).copied();
        std::iter::successors(first, |at| self.next[*at as usize]).map(|at| at as usize)
    }
}

impl<'a> RequestIndex<'a> {
    /// Indexes the request. Reports the declared types that the catalog does not know, and ambiguous renames.
    pub(crate) fn new(request: &'a PlanRequest<'a>, found: &mut Diagnostics) -> Self {
        Self::assuming(request, UncheckedMove::Impossible, found)
    }

    /// Like [`new`](Self::new), with an assumption about the changes of target that the caller has not checked.
    pub(super) fn assuming(
        request: &'a PlanRequest<'a>,
        unchecked: UncheckedMove,
        found: &mut Diagnostics,
    ) -> Self {
        let index = Self::build(request, unchecked, FxHashSet::default());
        index.report_unknown_types(found);
        found.extend(index.guessed_moves.iter().map(|(node, row)| index.ambiguous_move(*node, *row)));
        let mut renames = index.guessed_separations();
        renames.retain(|separation| index.could_rename(separation.node, separation.row));
        if renames.is_empty() {
            return index;
        }
        found.extend(renames.iter().map(|separation| index.ambiguous_separation(*separation)));
        // Index again with the ambiguous declarations on the rows with their labels. A caller that leaves those
        // declarations out of the plan then leaves out those rows too.
        Self::build(request, unchecked, renames.iter().map(|separation| separation.node).collect())
    }

    /// Builds the index without reporting anything. The nodes in `staying` keep the rows with their labels.
    pub(super) fn build(
        request: &'a PlanRequest<'a>,
        unchecked: UncheckedMove,
        staying: FxHashSet<usize>,
    ) -> Self {
        let desired = request.desired;
        let stacks = || desired.stacks.iter().enumerate();
        let stack_ids: FxHashMap<_, _> = stacks().map(|(at, stack)| (&stack.id, at)).collect();
        let row_stacks: Vec<Option<usize>> =
            request.rows.iter().map(|row| stack_ids.get(&row.stack).copied()).collect();
        // Stacks that are only referred to come after those of the request.
        let known = || request.known.iter().zip(desired.stacks.len()..);
        let known_ids: FxHashMap<_, _> = known().map(|((_, id), at)| (id, at)).collect();
        let of = |row: &Row| stack_ids.get(&row.stack).or_else(|| known_ids.get(&row.stack)).copied();
        let row_labels: Vec<_> = request.rows.iter().map(|row| of(row).map(|at| (at, &row.label))).collect();
        let row_index: FxHashMap<_, _> =
            request.rows.iter().enumerate().map(|(at, row)| (&row.id, at)).collect();
        let mut index = Self {
            request,
            nodes: Vec::with_capacity(desired.stacks.iter().map(|stack| stack.resources.len()).sum()),
            row_nodes: vec![None; request.rows.len()],
            seen: seen(request, &row_index),
            row_stacks,
            row_index,
            moved: FxHashSet::default(),
            unchecked,
            staying,
            separations: Vec::new(),
            guessed_moves: Vec::new(),
            new_labels: NewLabels::default(),
            types: Vec::new(),
            type_index: FxHashMap::default(),
            stack_index: known()
                .map(|((key, _), at)| (key, at))
                .chain(stacks().map(|(at, stack)| (&stack.key, at)))
                .collect(),
            targets: StackKey::new(desired.project.clone(), TARGET_STACK),
            labels: LabelIndex::default(),
            row_labels: LabelIndex::new(&row_labels),
            stack_ids,
        };
        index.add_nodes();
        index.add_types();
        index
    }

    /// Creates a node for each declared resource, and matches it with a row: by label, by alias, and then as a
    /// move.
    fn add_nodes(&mut self) {
        let desired = self.request.desired;
        for (stack, declared) in desired.stacks.iter().enumerate() {
            for (position, resource) in declared.resources.iter().enumerate() {
                let node = narrow(self.nodes.len());
                let row = match &resource.handling.follows {
                    Some(row) => self.row_index.get(row).copied(),
                    None => self.match_row(stack, declared.matching, resource),
                };
                if let Some(row) = row {
                    self.row_nodes[row] = Some(node);
                }
                let kind = self.intern(&resource.type_name);
                let position = match row {
                    Some(row) if resource.handling.keeps_position() => self.request.rows[row].position,
                    _ if resource.handling.unordered => 0,
                    _ => narrow(position),
                };
                // A placeholder until `name_rows` runs.
                let name = RowRef::New(node);
                let abilities = self.types[kind].abilities();
                let ignored = IgnoredChanges::from_metadata(&resource.metadata);
                self.nodes.push(Node {
                    stack,
                    resource,
                    position,
                    kind,
                    abilities,
                    row,
                    name,
                    ignored,
                    live: None,
                });
            }
        }
        self.match_aliases();
        let labels: Vec<_> = self.nodes.iter().map(|node| Some((node.stack, &node.resource.label))).collect();
        self.labels = LabelIndex::new(&labels);
        self.match_moves();
        self.name_rows();
    }

    /// Assigns each node its row reference. New rows are numbered in order.
    fn name_rows(&mut self) {
        let mut new = 0;
        for node in &mut self.nodes {
            if let Some(row) = node.row {
                node.name = RowRef::Existing(self.request.rows[row].id.clone());
            } else {
                node.name = RowRef::New(new);
                new += 1;
            }
        }
    }

    /// Finds the unclaimed row of a declared resource, preferring a live row to a tombstone.
    fn match_row(&self, stack: usize, matching: Matching, resource: &ResourceDesired) -> Option<usize> {
        let candidates = self.row_labels.find(stack, resource.label.as_str());
        let mut fitting = candidates.filter(|at| {
            self.row_nodes[*at].is_none() && matches(matching, &self.request.rows[*at], resource)
        });
        let first = fitting.next()?;
        if self.request.rows[first].is_live() {
            return Some(first);
        }
        Some(fitting.find(|at| self.request.rows[*at].is_live()).unwrap_or(first))
    }

    /// The sorted ids of all rows with a label in a stack, whatever their type or status.
    pub(crate) fn rows_labelled(&self, stack: &StackId, label: &Label) -> Vec<RowId> {
        let stack = self.stack_ids.get(stack).into_iter();
        let rows = stack.flat_map(|stack| self.row_labels.find(*stack, label.as_str()));
        let mut ids: Vec<RowId> = rows.map(|row| self.request.rows[row].id.clone()).collect();
        ids.sort_unstable();
        ids
    }

    /// The index of a stack that is declared or referred to.
    pub(super) fn stack_named(&self, key: &StackKey) -> Option<usize> {
        self.stack_index.get(key).copied()
    }

    /// The index of a stack of the request.
    pub(super) fn stack_with_id(&self, id: &StackId) -> Option<usize> {
        self.stack_ids.get(id).copied()
    }

    /// The rows that have a label in a stack before any move.
    pub(super) fn rows_named(&self, stack: usize, label: &str) -> impl Iterator<Item = usize> {
        self.row_labels.find(stack, label)
    }

    /// The row of a referent.
    pub(crate) fn row_of(&self, found: Referent) -> Option<&'a Row> {
        let row = match found {
            Referent::Node(node) => self.node(node).row?,
            Referent::Row(row) => row,
            Referent::Nothing | Referent::Several => return None,
        };
        Some(&self.request.rows[row])
    }

    /// Matches resources that have no live row with the row of their alias. Runs after all others are matched
    /// by label.
    fn match_aliases(&mut self) {
        let all = self.request.rows;
        let is_live = |row: usize| all[row].is_live();
        for node in 0..self.nodes.len() {
            let Node { stack, resource, row, .. } = self.nodes[node];
            let Some(alias) = &resource.alias else { continue };
            if row.is_some_and(is_live) {
                continue;
            }
            let matching = match self.stack(stack).matching {
                Matching::Label | Matching::TypeLabel => Matching::TypeLabel,
                Matching::TypeLabelTarget => Matching::TypeLabelTarget,
            };
            let found = self.row_labels.find(stack, alias.as_str()).find(|at| {
                let row = &self.request.rows[*at];
                self.row_nodes[*at].is_none() && row.is_live() && matches(matching, row, resource)
            });
            self.claim(node, found);
        }
    }

    /// Indexes the types that occur only in rows, because deleting their objects still needs them.
    fn add_types(&mut self) {
        let rows = self.request.rows;
        for row in rows {
            for object in row.current.iter().chain(&row.deposed) {
                self.intern(&object.type_name);
            }
            if let Some(intent) = &row.intent {
                self.intern(&intent.type_name);
            }
        }
    }

    /// The index of a type. The first call for a type looks it up in the catalog.
    fn intern(&mut self, name: &TypeName) -> usize {
        if let Some(at) = self.type_index.get(name) {
            return *at;
        }
        let at = self.types.len();
        let rules = self.request.catalog.get(name);
        let has_private = rules.as_ref().is_some_and(|rules| {
            rules.schema().properties.values().any(|property| {
                is_private(&property.hint)
                    || property.within.as_ref().is_some_and(|within| within.has(&is_private))
            })
        });
        let has_edges = |kind| rules.as_ref().is_some_and(|rules| rules.schema().has_edges(kind));
        let has_runtime_dependencies = has_edges(EdgeKind::RuntimeDependency);
        let attaches = has_edges(EdgeKind::AttachesTo);
        self.types.push(TypeEntry {
            name: name.clone(),
            rules,
            has_private,
            has_runtime_dependencies,
            attaches,
        });
        self.type_index.insert(name.clone(), at);
        at
    }

    fn report_unknown_types(&self, found: &mut Diagnostics) {
        let mut unknown = self.nodes.iter().filter(|node| self.types[node.kind].rules.is_none()).peekable();
        if unknown.peek().is_none() {
            return;
        }
        let names = self.request.catalog.names();
        let mut suggest = Suggest::default();
        let mut missed = BTreeSet::new();
        for node in unknown {
            let name = &node.resource.type_name;
            let why = UnknownType::new(name, &names);
            // A missing plugin is reported once, not for each of its types.
            if let UnknownType::NoPlugin(namespace) = &why
                && !missed.insert((*namespace).to_owned())
            {
                continue;
            }
            let path = node.resource.path.key("type");
            let place = self.request.desired.source_map.place(&path);
            found.push(why.told(name, path, &mut suggest).at(place));
        }
    }

    /// A declared resource.
    pub(crate) fn node(&self, node: u32) -> &Node<'a> {
        &self.nodes[node as usize]
    }

    /// A row's object with its latest properties: the observed ones, or else the provider's last response.
    pub(crate) fn row_object(&self, row: usize) -> Option<(&'a Object, &'a Stored)> {
        let object = self.request.rows[row].current.as_ref()?;
        let answered = match self.seen[row] {
            ReadResult::Present(properties) => properties,
            _ => &object.echo,
        };
        Some((object, answered))
    }

    /// The object of a declared resource: its row's, or the one that it imports.
    pub(crate) fn object_of(&self, node: u32) -> Option<(&'a Object, &'a Stored)> {
        let node = self.node(node);
        let own = node.row.and_then(|row| self.row_object(row));
        let imported = || {
            let object = self.import_of(node.resource)?.current.as_ref()?;
            Some((object, &object.echo))
        };
        // An import takes the place of an object that is gone.
        let is_gone = node.row.is_some_and(|row| matches!(self.seen[row], ReadResult::Gone));
        if is_gone { imported().or(own) } else { own.or_else(imported) }
    }

    /// The row of a resource as it will be after its import.
    fn import_of(&self, resource: &ResourceDesired) -> Option<&'a Row> {
        match self.request.imports.get(&ImportKey::from_resource(resource)?)? {
            Import::Free(row) | Import::AsItIs(row) => Some(row),
            Import::Adopted | Import::Gone(_) | Import::Refused(_) => None,
        }
    }

    /// A stack of the request.
    pub(crate) fn stack(&self, stack: usize) -> &'a StackDesired {
        &self.request.desired.stacks[stack]
    }

    /// A type by its index.
    pub(crate) fn kind(&self, kind: usize) -> &TypeEntry {
        &self.types[kind]
    }

    /// The index of a type that a declaration or a row has.
    pub(crate) fn kind_of(&self, name: &TypeName) -> Option<usize> {
        self.type_index.get(name).copied()
    }

    /// The rules of a type that a declaration or a row has.
    pub(crate) fn rules_of(&self, name: &TypeName) -> Option<&dyn TypeRules> {
        self.types[self.kind_of(name)?].rules.as_deref()
    }

    /// The row with an id.
    pub(crate) fn row_with_id(&self, id: &RowId) -> Option<&'a Row> {
        self.row_index.get(id).map(|at| &self.request.rows[*at])
    }

    /// The abilities of a type that a declaration or a row has.
    pub(crate) fn abilities(&self, name: &TypeName) -> TypeAbilities {
        self.kind_of(name).map_or_default(|kind| self.types[kind].abilities())
    }

    /// Whether this stack's undeclared rows are removed. Never true for a stack that is only referred to.
    pub(crate) fn removes(&self, stack: usize) -> bool {
        self.request.desired.stacks.get(stack).is_some_and(|stack| stack.mode == Mode::Reconcile)
    }

    /// Whether an undeclared row is removed.
    pub(crate) fn is_removed(&self, row: usize) -> bool {
        self.request.going.contains(&self.request.rows[row].id)
            || self.row_stacks[row].is_some_and(|stack| self.removes(stack))
    }

    /// Whether the plan replaces a target that is named in `stack`. The objects on it are deleted first.
    pub(crate) fn is_target_replaced(&self, stack: usize, target: &TargetName) -> bool {
        let Referent::Node(node) = self.find_target(stack, target) else { return false };
        let node = self.node(node);
        !node.resource.handling.fixed.is_empty()
            && node.row.is_some_and(|row| self.request.rows[row].current.is_some())
    }

    /// Whether a project's target is reaped and not declared again. No calls are made to such a target.
    pub(crate) fn is_reaped_target(&self, target: &TargetName) -> bool {
        let Some(targets) = self.stack_index.get(&self.targets) else { return false };
        let mut rows = self.row_labels.find(*targets, target.as_str());
        rows.any(|at| self.row_nodes[at].is_none() && self.request.rows[at].is_reaped())
    }

    /// Looks up a reference that occurs in `stack`.
    pub(crate) fn find(&self, stack: usize, target: &RefTarget) -> Referent {
        let (other, type_name, label) = match target {
            RefTarget::Resource { stack, type_name, label } => (stack, type_name, label),
            RefTarget::Target(target) => return self.find_target(stack, target),
            RefTarget::Stack(_) | RefTarget::Policy(_) => return Referent::Nothing,
        };
        let stack = other.as_ref().map_or(Some(stack), |key| self.stack_named(key));
        let type_name = type_name.as_ref().map(TypeName::as_str);
        stack.map_or(Referent::Nothing, |stack| self.find_name(stack, label.as_str(), type_name))
    }

    /// The live row that a stored reference in `stack` points to, even if the plan removes it.
    pub(crate) fn find_row(&self, stack: usize, target: &RefTarget) -> Option<usize> {
        let RefTarget::Resource { stack: other, type_name, label } = target else { return None };
        let stack = other.as_ref().map_or(Some(stack), |key| self.stack_index.get(key).copied())?;
        let fits = |row: &Row| type_name.as_ref().is_none_or(|wanted| *wanted == row.type_name);
        let mut rows = self.row_labels.find(stack, label.as_str());
        rows.find(|at| self.request.rows[*at].is_live() && fits(&self.request.rows[*at]))
    }

    /// The target of this name: the stack's own, or the project's.
    pub(crate) fn find_target(&self, stack: usize, target: &TargetName) -> Referent {
        let find_in = |stack| self.find_name(stack, target.as_str(), Some(TARGET_TYPE));
        match (find_in(stack), self.stack_index.get(&self.targets)) {
            (Referent::Nothing, Some(targets)) => find_in(*targets),
            (found, _) => found,
        }
    }

    /// Looks up a label in a stack: a declared resource, or else an undeclared row that stays.
    fn find_name(&self, stack: usize, label: &str, type_name: Option<&str>) -> Referent {
        let fits = |name: &TypeName| type_name.is_none_or(|wanted| wanted == name.as_str());
        let mut nodes = self.labels.find(stack, label);
        let mut nodes = nodes.by_ref().filter(|at| fits(&self.nodes[*at].resource.type_name));
        match (nodes.next(), nodes.next()) {
            (Some(only), None) => return Referent::Node(narrow(only)),
            (Some(_), Some(_)) => return Referent::Several,
            _ => {}
        }
        if self.removes(stack) {
            return Referent::Nothing;
        }
        let mut rows = self.row_labels.find(stack, label).filter(|at| {
            let row = &self.request.rows[*at];
            row.current.is_some() && fits(&row.type_name) && !self.request.going.contains(&row.id)
        });
        match (rows.next(), rows.next()) {
            // The row may be declared under a new label.
            (Some(only), None) => self.row_nodes[only].map_or(Referent::Row(only), Referent::Node),
            (Some(_), Some(_)) => Referent::Several,
            _ => Referent::Nothing,
        }
    }

    /// An error at a resource's declaration.
    pub(crate) fn resource_error(
        &self,
        resource: &ResourceDesired,
        code: ErrorCode,
        message: String,
    ) -> Diagnostic {
        Diagnostic::error(code, resource.path.clone(), message).at(declaration_place(self, resource))
    }

    /// An error at a path among a resource's properties.
    pub(crate) fn property_error(
        &self,
        resource: &ResourceDesired,
        path: &Path,
        code: ErrorCode,
        message: String,
    ) -> Diagnostic {
        let full = resource.properties_path.join(path);
        let place = self.request.desired.source_map.place(&full);
        Diagnostic::error(code, full, message).at(place)
    }
}

/// Whether a row with the right label also has the type and target that the matching rule demands.
fn matches(matching: Matching, row: &Row, resource: &ResourceDesired) -> bool {
    let same_type = row.type_name == resource.type_name;
    match matching {
        Matching::Label => true,
        Matching::TypeLabel => same_type,
        Matching::TypeLabelTarget => same_type && matches_target(row, resource),
    }
}

/// Whether a row is on a resource's declared target. A tombstone has no target, so it matches any.
pub(super) fn matches_target(row: &Row, resource: &ResourceDesired) -> bool {
    let declared = resource.target.as_ref().map_or("", TargetName::as_str);
    row.target().is_none_or(|target| target.as_str() == declared)
}

/// The observation of each row. One of an object other than the row's current one is ignored.
fn seen<'a>(request: &'a PlanRequest<'a>, row_index: &FxHashMap<&'a RowId, usize>) -> Vec<ReadResult<'a>> {
    let mut seen = vec![ReadResult::NotRead; request.rows.len()];
    for (id, observation) in request.observations {
        let Some(&at) = row_index.get(id) else { continue };
        let current = request.rows[at].current.as_ref().map(|object| &object.native_id);
        seen[at] = match observation {
            Observation::Present { native_id, properties, .. } if current == Some(native_id) => {
                ReadResult::Present(properties)
            }
            Observation::Gone { native_id, .. } if current == Some(native_id) => ReadResult::Gone,
            Observation::Failed { message, .. } => ReadResult::Failed(message),
            _ => ReadResult::NotRead,
        };
    }
    seen
}

/// Whether a row was deleted and has nothing left at a provider.
pub(crate) fn is_tombstone(row: &Row) -> bool {
    row.status == RowStatus::Deleted && !row.is_live()
}

/// The stack that a row is in before the plan runs.
pub(crate) fn stack_key<'a>(index: &RequestIndex<'a>, row: &Row) -> Option<&'a StackKey> {
    let declared = index.request.desired.stacks.iter().map(|stack| (&stack.key, &stack.id));
    declared.chain(index.request.known).find(|(_, id)| **id == row.stack).map(|(key, _)| key)
}
