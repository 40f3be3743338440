//! Builds the declarations of an extract: policies, stacks, targets and resources.

use super::index::Index;
use super::labels::{Resource, labelled};
use super::references::{Referents, ResourceReferent};
use super::resources::{Head, NOT_EXTRACTABLE, omission_report, report_on};
use super::symbols::Symbols;
use super::tree::{Code, Symbol};
use super::values::{Unwritable, ValueWriter, WriteFindings};
use super::{ExtractRequest, FoundStack, FoundTarget, Loss, Report, UNMANAGED};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The maximum number of failed attempts to match a class, across all objects of one declaration.
pub(super) const MAX_TRIES: usize = 10_000;

/// A declaration of a policy, a stack, a target or a resource.
pub(super) struct Declaration {
    pub(super) symbol: Symbol,
    pub(super) kind: Kind,
    pub(super) notes: Vec<String>,
    pub(super) code: Code,
}

impl Declaration {
    /// A declaration without notes.
    fn new(symbol: Symbol, kind: Kind, code: Code) -> Self {
        Self { symbol, kind, notes: Vec::new(), code }
    }
}

/// The kind of a declaration.
pub(super) enum Kind {
    Policy,
    Stack,
    Target,
    Resource { stack: Arc<str>, type_name: Arc<str> },
}

/// All declarations of an extract, with their symbols and reports.
pub(super) struct DeclarationSet {
    pub(super) symbols: Symbols,
    pub(super) declarations: Vec<Declaration>,
    pub(super) reports: Vec<Report>,
}

/// A resource by the stack, type and label that it is declared with; a target has an empty stack and type.
pub(super) type Key = [String; 3];

/// For each resource or target, the dotted paths at which an earlier attempt evaluated to other values.
pub(super) type MismatchedPaths = BTreeMap<Key, Vec<String>>;

pub(super) fn target_key(label: &str) -> Key {
    [String::new(), String::new(), label.to_owned()]
}

/// Builds all declarations of a request.
pub(super) fn declared(request: &ExtractRequest<'_>, mismatched_paths: &MismatchedPaths) -> DeclarationSet {
    let index = Index::new(request.packages);
    let mut reports = Vec::new();
    let resources = sorted(request, &index, &mut reports);
    let places = StacksAndTargets::new(request, &resources);
    let mut symbols = Symbols::new(request.formae);
    // Give everything a symbol before writing anything, so that references can point in any direction.
    let mut known = places.known(&mut symbols, request);
    for resource in &resources {
        let class = index.of_resource(resource.found).first().copied();
        let symbol = symbols.declare(&resource.label, class.map_or("", |class| class.shape.name.as_str()));
        let observed = (resource.observed_stack(), resource.found.label.as_str().into());
        known.by_label.entry(observed).or_default().push(known.resources.len());
        known.resources.push(ResourceReferent {
            symbol,
            type_name: resource.found.type_name.as_str().into(),
            stack: Arc::clone(&resource.stack),
            label: resource.label.as_str().into(),
            references: class.map_or_default(|class| class.shape.references.clone()),
        });
    }
    let mut writing =
        DeclarationWriter { request, index, symbols, known, flags: BTreeSet::new(), mismatched_paths };
    let mut declarations = writing.policies(&mut reports);
    // First, because outputs and configurations refer only to resources that can be written.
    let written = writing.resources(&resources, &places);
    declarations.extend(writing.stacks(&places, &mut reports));
    declarations.extend(writing.targets(&places, &mut reports));
    for (position, (resource, (code, found))) in resources.iter().zip(written).enumerate() {
        reports.extend(super::resources::reports(resource.found, &found));
        match code {
            Ok(code) => declarations.push(Declaration {
                symbol: writing.known.resources[position].symbol,
                kind: Kind::Resource {
                    stack: Arc::clone(&resource.stack),
                    type_name: resource.found.type_name.as_str().into(),
                },
                notes: super::resources::notes(resource.found),
                code,
            }),
            Err(error) => {
                reports.push(resource.found.report(error.path.join("."), Loss::LeftOut, error.message));
            }
        }
    }
    DeclarationSet { symbols: writing.symbols, declarations, reports }
}

/// The resources that are extracted, in order.
pub(super) fn sorted<'a>(
    request: &ExtractRequest<'a>,
    index: &Index<'_>,
    reports: &mut Vec<Report>,
) -> Vec<Resource<'a>> {
    let (extracted, mut others): (Vec<_>, Vec<_>) = request.resources.iter().partition(|resource| {
        index.of_type(resource.type_name.as_str()).first().is_none_or(|class| class.shape.extractable)
    });
    others.sort_by_key(|resource| (&resource.stack, &resource.type_name, &resource.label));
    reports.extend(others.into_iter().map(|resource| omission_report(resource, NOT_EXTRACTABLE.to_owned())));
    labelled(extracted.into_iter(), request.new_stack, reports)
}

/// The stacks and targets. Those that are only referenced by label have the value `None`.
struct StacksAndTargets {
    stacks: BTreeMap<Arc<str>, Option<FoundStack>>,
    targets: BTreeMap<Arc<str>, Option<FoundTarget>>,
}

impl StacksAndTargets {
    /// Collects the request's stacks and targets, and adds those that only its resources name.
    fn new(request: &ExtractRequest<'_>, resources: &[Resource<'_>]) -> Self {
        let is_managed = |stack: &&FoundStack| *stack.label != *UNMANAGED;
        let mut stacks = BTreeMap::new();
        for stack in request.stacks.iter().filter(is_managed) {
            stacks.insert(Arc::clone(&stack.label), Some(stack.clone()));
        }
        let mut targets = BTreeMap::<Arc<str>, _>::new();
        for target in request.targets {
            targets.insert(target.label.as_str().into(), Some(target.clone()));
        }
        for resource in resources {
            let is_managed = resource.found.managed_stack().is_some();
            stacks.entry(Arc::clone(&resource.stack)).or_insert_with(|| {
                (!is_managed)
                    .then(|| FoundStack { label: Arc::clone(&resource.stack), ..FoundStack::default() })
            });
            if resource.found.has_target() {
                targets.entry(resource.found.target.as_str().into()).or_default();
            }
        }
        Self { stacks, targets }
    }

    /// Declares the symbols of everything except resources.
    fn known(&self, symbols: &mut Symbols, request: &ExtractRequest<'_>) -> Referents {
        let mut known = Referents::default();
        let policies: BTreeSet<&Arc<str>> = request.policies.iter().map(|policy| &policy.label).collect();
        for label in policies {
            known.policies.insert(Arc::clone(label), symbols.declare(label, "policy"));
        }
        for (label, stack) in &self.stacks {
            let symbol = symbols.declare(label, "stack");
            known.stacks.insert(Arc::clone(label), symbol);
            if stack.is_none() {
                known.existing.insert(symbol);
            }
        }
        for (label, target) in &self.targets {
            let symbol = symbols.declare(label, "target");
            known.targets.insert(Arc::clone(label), symbol);
            if target.is_none() {
                known.existing.insert(symbol);
            }
        }
        known
    }
}

type WrittenResource = (Result<Code, Unwritable>, WriteFindings);

/// The state that is shared while writing all declarations.
struct DeclarationWriter<'w, 'a> {
    request: &'w ExtractRequest<'a>,
    index: Index<'a>,
    symbols: Symbols,
    known: Referents,
    flags: BTreeSet<String>,
    mismatched_paths: &'w MismatchedPaths,
}

impl DeclarationWriter<'_, '_> {
    /// Writes one declaration, with its own findings and its own budget of attempts.
    fn values<T>(
        &mut self,
        label: &str,
        resource: Option<&Resource<'_>>,
        write: impl FnOnce(&mut ValueWriter<'_, '_>) -> T,
    ) -> (T, WriteFindings) {
        let stack = resource.map(Resource::observed_stack);
        let key = resource.map_or_else(|| target_key(label), Resource::key);
        let mut values = ValueWriter {
            index: &self.index,
            symbols: &mut self.symbols,
            known: &self.known,
            secrets: self.request.secrets,
            flags: &mut self.flags,
            label,
            stack: stack.as_deref(),
            managed: resource.is_some_and(|resource| resource.found.managed_stack().is_some()),
            public_texts: resource.map_or(&[], |resource| &resource.found.public_texts),
            mismatched_paths: self.mismatched_paths.get(&key).map_or(&[], Vec::as_slice),
            path: Vec::new(),
            found: WriteFindings::default(),
            tries: MAX_TRIES,
        };
        let written = write(&mut values);
        (written, values.found)
    }

    /// Writes the named policies. One that cannot be written is reported, and loses its symbol.
    fn policies(&mut self, reports: &mut Vec<Report>) -> Vec<Declaration> {
        let policies: BTreeMap<&Arc<str>, _> =
            self.request.policies.iter().map(|policy| (&policy.label, policy)).collect();
        let mut declared = Vec::new();
        for (label, policy) in policies {
            match super::policies::policy(&policy.config) {
                Ok(code) => declared.push(Declaration::new(self.known.policies[label], Kind::Policy, code)),
                Err(error) => {
                    self.known.policies.remove(label);
                    reports.push(left_out_report(label, &error));
                }
            }
        }
        declared
    }

    /// Writes each stack as a declaration, or as a reference if the request does not include it.
    fn stacks(&mut self, places: &StacksAndTargets, reports: &mut Vec<Report>) -> Vec<Declaration> {
        let mut declared = Vec::new();
        for (label, stack) in &places.stacks {
            let (code, found) = self.values(label, None, |values| match stack {
                Some(stack) => values.stack_of(stack),
                None => Code::existing("StackResolvable", label),
            });
            reports.extend(loss_reports(label, &found));
            declared.push(Declaration::new(self.known.stacks[label], Kind::Stack, code));
        }
        declared
    }

    /// Writes each target as a declaration, or as a reference if the request lacks it or it cannot be written.
    fn targets(&mut self, places: &StacksAndTargets, reports: &mut Vec<Report>) -> Vec<Declaration> {
        let mut declared = Vec::new();
        for (label, target) in &places.targets {
            let (code, found) = self.values(label, None, |values| match target {
                Some(target) => values.target_of(target),
                None => Ok(Code::existing("TargetResolvable", label)),
            });
            reports.extend(loss_reports(label, &found));
            let mut notes = Vec::new();
            let code = code.unwrap_or_else(|error| {
                notes.push(format!(
                    "It is referenced as existing, because it cannot be declared: {}.",
                    error.message
                ));
                reports.push(left_out_report(label, &error));
                Code::existing("TargetResolvable", label)
            });
            declared.push(Declaration { symbol: self.known.targets[label], kind: Kind::Target, notes, code });
        }
        declared
    }

    /// Writes the resources. If one cannot be written, those that refer to it are written again without its
    /// symbol.
    fn resources(&mut self, resources: &[Resource<'_>], places: &StacksAndTargets) -> Vec<WrittenResource> {
        let mut written: Vec<WrittenResource> = Vec::with_capacity(resources.len());
        let mut users: HashMap<usize, Vec<usize>> = HashMap::new();
        let mut failed = Vec::new();
        for (position, resource) in resources.iter().enumerate() {
            written.push(self.resource(resource, places));
            for used in &written[position].1.uses {
                users.entry(*used).or_default().push(position);
            }
            if written[position].0.is_err() {
                failed.push(position);
            }
        }
        while let Some(position) = failed.pop() {
            self.known.failed.insert(position);
            for user in users.remove(&position).unwrap_or_default() {
                if written[user].0.is_err() {
                    continue;
                }
                self.forget_flags(&written[user].1);
                written[user] = self.resource(&resources[user], places);
                if written[user].0.is_err() {
                    failed.push(user);
                }
            }
        }
        written
    }

    /// Releases the names of the `-p` inputs that a discarded declaration took for its secrets.
    fn forget_flags(&mut self, found: &WriteFindings) {
        for (_, loss, _) in &found.losses {
            if let Loss::Secret { flag: Some(flag) } = loss {
                self.flags.remove(flag);
            }
        }
    }

    /// Writes one resource with its label, stack, target and options.
    fn resource(&mut self, resource: &Resource<'_>, places: &StacksAndTargets) -> WrittenResource {
        let reference = |symbol: Option<&Symbol>| symbol.map(|symbol| self.known.reference(*symbol));
        let target = reference(self.known.targets.get(resource.found.target.as_str()));
        let stack = reference(self.known.stacks.get(&resource.stack));
        let head = Head {
            label: &resource.label,
            alias: resource.alias.as_deref(),
            safeguards: self.request.safeguards_of(resource.found),
            import_id: self.request.import_id_of(resource.found),
            // If there is only one stack or target, it is the default and can be omitted.
            stack: if places.stacks.len() > 1 { stack } else { None },
            target: if places.targets.len() > 1 { target } else { None },
        };
        self.values(&resource.label, Some(resource), |values| values.resource_of(resource.found, &head))
    }
}

/// A report that a stack, target or policy is left out.
fn left_out_report(label: &str, error: &Unwritable) -> Report {
    report_on(label, &error.path.join("."), Loss::LeftOut, &error.message)
}

/// The reports for the losses in a stack or target.
fn loss_reports<'f>(label: &'f str, found: &'f WriteFindings) -> impl Iterator<Item = Report> + 'f {
    found.losses.iter().map(move |(path, loss, message)| report_on(label, path, loss.clone(), message))
}
