//! Writes the references in an extract, both to its own declarations and to resources outside it.

use super::tree::{Code, Member, Piece, Symbol};
use super::values::{Unwritable, ValueContext, ValueWriter, WriteResult, WrittenValue, takes};
use super::{ObservedPart, UNMANAGED};
use crate::extract::{Kind, ReferenceKind, ReferenceShape, TypeShape};
use crate::platform;
use formwork_core_model::generator::{self, GENERATION, is_generator};
use formwork_core_model::{Formula, Json, Path, Ref, RefPath, RefTarget, Segment, TypeName, Visibility};
use formwork_forma_model::references::{dotted, path as parsed_path};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The declarations that references can point to.
#[derive(Debug, Default)]
pub(super) struct Referents {
    pub(super) stacks: HashMap<Arc<str>, Symbol>,
    pub(super) targets: HashMap<Arc<str>, Symbol>,
    pub(super) policies: HashMap<Arc<str>, Symbol>,
    /// Stacks and targets that are only referenced as existing. Their symbols are already references.
    pub(super) existing: HashSet<Symbol>,
    /// The resources.
    pub(super) resources: Vec<ResourceReferent>,
    /// Indices into `resources`, by observed stack and label.
    pub(super) by_label: HashMap<(Arc<str>, Arc<str>), Vec<usize>>,
    /// The indices of the resources that cannot be written.
    pub(super) failed: HashSet<usize>,
}

/// A resource that can be referred to.
#[derive(Debug)]
pub(super) struct ResourceReferent {
    pub(super) symbol: Symbol,
    pub(super) type_name: Arc<str>,
    /// The stack and the label that it is declared with, which may differ from the observed ones.
    pub(super) stack: Arc<str>,
    pub(super) label: Arc<str>,
    /// The reference accessors that its class provides.
    pub(super) references: Vec<ReferenceShape>,
}

impl Referents {
    /// A reference to a stack or a target.
    pub(super) fn reference(&self, symbol: Symbol) -> Code {
        let name = Code::Name(symbol);
        if self.existing.contains(&symbol) { name } else { name.member("res") }
    }

    /// A reference to the stack, target or policy with this label: by its symbol in `declared`, or else by `class`.
    pub(super) fn named(&self, declared: &HashMap<Arc<str>, Symbol>, class: &str, label: &str) -> Code {
        declared.get(label).map_or_else(|| Code::existing(class, label), |symbol| self.reference(*symbol))
    }

    /// The index of the resource that a reference names; `None` unless exactly one writable resource matches.
    fn resource(&self, stack: &str, type_name: Option<&str>, label: &str) -> Option<usize> {
        let found = self.by_label.get(&(stack.into(), label.into()))?;
        let mut found = found
            .iter()
            .filter(|index| type_name.is_none_or(|name| *self.resources[**index].type_name == *name))
            .filter(|index| !self.failed.contains(index));
        let first = found.next()?;
        found.next().is_none().then_some(*first)
    }
}

impl ValueWriter<'_, '_> {
    /// Writes a reference, or its resolved value if the reference cannot be expressed.
    pub(super) fn reference(&mut self, to: &Ref, gave: Option<&Json>, shape: &TypeShape) -> WriteResult {
        let takes_references = takes(shape, &[Kind::Reference]);
        let why = match self.referred(to) {
            Ok(written) if takes_references => return Ok(written),
            Ok(_) => format!("It was a reference to `{to}`, which its type does not accept."),
            Err(error) => error,
        };
        let public_value = if to.visibility == Visibility::Clear { gave } else { None };
        let Some(gave) = public_value else {
            return Err(Unwritable::new(format!(
                "it refers to `{to}`, which cannot be expressed, and its value is not known"
            )));
        };
        self.resolved(gave, shape, ValueContext::default(), why)
    }

    /// Writes a string with references, or its resolved value if the references cannot be expressed.
    pub(super) fn embed(
        &mut self,
        formula: Option<&Formula>,
        parts: &[ObservedPart],
        gave: Option<&Json>,
        shape: &TypeShape,
        at: ValueContext,
    ) -> WriteResult {
        match (self.template(formula, parts, shape), gave) {
            (Err(_), Some(gave)) => {
                let why = "It was a string with references, which cannot be expressed here.";
                self.resolved(gave, shape, at, why.to_owned())
            }
            (written, _) => written,
        }
    }

    /// Writes the value that references had, with a note that says why they are not written.
    fn resolved(&mut self, gave: &Json, shape: &TypeShape, at: ValueContext, why: String) -> WriteResult {
        let mut written = self.write(&super::Observed::Plain(gave.clone()), shape, at)?;
        written.notes.push(why);
        Ok(written)
    }

    /// Writes a string with references, if the type accepts one directly or inside `formae.value(…)`.
    fn template(
        &mut self,
        formula: Option<&Formula>,
        parts: &[ObservedPart],
        shape: &TypeShape,
    ) -> WriteResult {
        if takes(shape, &[Kind::Embedded, Kind::Reference]) {
            return self.embedded(formula, parts);
        }
        if !takes(shape, &[Kind::Secret]) {
            return Err(Unwritable::new("it is a string with references, which its type does not accept"));
        }
        let WrittenValue { code, notes } = self.embedded(formula, parts)?;
        Ok(WrittenValue { code: Code::formae("value", code), notes })
    }

    /// Writes a formula, or else the parts as `formae.embed("…")`.
    fn embedded(&mut self, formula: Option<&Formula>, parts: &[ObservedPart]) -> WriteResult {
        if let Some(formula) = formula {
            return self.formula(formula, parts);
        }
        let mut pieces = Vec::with_capacity(parts.len());
        let mut notes = Vec::new();
        for part in parts {
            pieces.push(match part {
                ObservedPart::Text(text) if formwork_forma_model::references::has_frame(text) => {
                    return Err(Unwritable::new("it contains a separator that is reserved for references"));
                }
                ObservedPart::Text(text) => Piece::Text(Arc::clone(text)),
                ObservedPart::Reference(to) => {
                    let written = self.referred(to).map_err(Unwritable::new)?;
                    notes.extend(written.notes);
                    Piece::Code(written.code)
                }
            });
        }
        Ok(WrittenValue { code: Code::formae("embed", Code::Interpolated(pieces)), notes })
    }

    /// Writes a reference as an expression, or returns the reason why it cannot be.
    pub(super) fn referred(&mut self, to: &Ref) -> Result<WrittenValue, String> {
        let known = self.known;
        let named = |declared, class, label: &str| Ok(known.named(declared, class, label).into());
        let (stack, type_name, label) = match &to.to {
            RefTarget::Stack(stack) => return named(&known.stacks, "StackResolvable", &stack.name),
            RefTarget::Target(target) => return named(&known.targets, "TargetResolvable", target.as_str()),
            RefTarget::Policy(policy) => return named(&known.policies, "PolicyResolvable", policy),
            RefTarget::Resource { stack, type_name, label } => {
                let stack = stack.as_ref().map(|stack| &*stack.name).or(self.stack).unwrap_or(UNMANAGED);
                (stack, type_name.as_ref(), label)
            }
        };
        let path = match &to.path {
            RefPath::Property(path) => path,
            RefPath::NativeId if type_name.is_some_and(|name| platform::is_platform_type(name.as_str())) => {
                &Path::of([platform::ID])
            }
            RefPath::NativeId => &Path::root(),
            RefPath::Output(_) => {
                return Err(format!("It was a reference to `{to}`, which a forma cannot express."));
            }
        };
        let found = self.known.resource(stack, type_name.map(TypeName::as_str), label.as_str());
        if let Some(position) = found {
            self.found.uses.push(position);
            let resource = &self.known.resources[position];
            // Prefer the class's accessor, such as `bucket.res.arn`, to an explicit `Resolvable`.
            let explicit = || resolvable(&resource.label, &resource.type_name, &resource.stack, path, to);
            return Ok(by_property(resource, path, to).unwrap_or_else(explicit).into());
        }
        // Outside the extract, only a managed resource of a known type can be referred to.
        let managed_type = if stack == UNMANAGED { None } else { type_name };
        let Some(type_name) = managed_type else {
            return Err(format!("It was a reference to `{to}`, which is not part of this extract."));
        };
        let code = resolvable(label.as_str(), type_name.as_str(), stack, path, to);
        let note = format!("`{label}` of the stack `{stack}` is not part of this extract.");
        Ok(WrittenValue { code, notes: vec![note] })
    }
}

/// Writes a reference as an explicit `Resolvable`, which needs no declaration of its resource.
fn resolvable(label: &str, type_name: &str, stack: &str, path: &Path, to: &Ref) -> Code {
    let output = dotted(path);
    if generator::outputs(&type_name.into()).contains(&output.as_str()) {
        let members = vec![
            Member::property("genLabel", Code::text(label)),
            Member::property("genStack", Code::existing("StackResolvable", stack)),
            Member::property("output", Code::text(output)),
        ];
        return Code::of_formae("GeneratorOutput", members);
    }
    let class = if to.json.is_some() { "SecretValueResolvable" } else { "Resolvable" };
    let mut members = Vec::new();
    let mut say = |name: &str, value| members.push(Member::property(name, value));
    say("label", Code::text(label));
    let prefix = if platform::is_platform_type(type_name) { platform::PREFIX } else { "" };
    say("type", Code::text(format!("{prefix}{type_name}")));
    say("stack", Code::text(stack));
    if !path.segments().is_empty() {
        say("property", Code::text(dotted(path)));
    }
    if let Some(json) = &to.json {
        say("jsonPath", Code::text(dotted(json)));
    } else if to.visibility == Visibility::Opaque {
        say("visibility", Code::text("Opaque"));
    }
    Code::of_formae(class, members)
}

/// Writes a reference using the class's accessor for the property, or for the nearest property that contains
/// it.
fn by_property(resource: &ResourceReferent, path: &Path, to: &Ref) -> Option<Code> {
    let res = || Code::Name(resource.symbol).member("res");
    let Some(wanted) = keys(path) else {
        // The resource's native id. A class without references may have no `res`.
        let is_plain = to.json.is_none() && to.visibility == Visibility::Clear;
        return (is_plain && !resource.references.is_empty()).then(res);
    };
    if let [output] = wanted.as_slice()
        && is_generator(&TypeName::from(&*resource.type_name))
    {
        let is_offered = output == GENERATION
            || generator::outputs(&TypeName::from(&*resource.type_name)).contains(&output.as_str());
        return is_offered.then(|| Code::Name(resource.symbol).member("gen").member(output.as_str()));
    }
    let found = resource.references.iter().filter_map(|shape| {
        let own = keys(&parsed_path(&shape.property))?;
        wanted.strip_prefix(&own[..]).map(|rest| (shape, rest.to_vec()))
    });
    // Take the accessor that covers most of the path, and select the rest with `at`.
    let (shape, rest) = found.min_by_key(|(_, rest)| rest.len())?;
    let member = res().member(shape.name.as_str());
    let is_secret = matches!(shape.kind, ReferenceKind::Secret | ReferenceKind::Secrets);
    let at = |code: Code, key: &String| code.call("at", vec![Code::text(key.as_str())]);
    let code = match (shape.kind, &rest[..]) {
        (ReferenceKind::Secrets, [key]) => at(member, key),
        (ReferenceKind::Secrets, _) => return None,
        (_, []) => member,
        (ReferenceKind::Mapping, keys) => keys.iter().fold(member, at),
        (ReferenceKind::Listing, [first, more @ ..]) => {
            let index = member.call("at", vec![Code::Int(first.parse().ok().filter(|index| *index >= 0)?)]);
            more.iter().fold(index, at)
        }
        _ => return None,
    };
    match &to.json {
        Some(json) if is_secret => Some(code.call("json", vec![Code::text(dotted(json))])),
        Some(_) => None,
        None if to.visibility == Visibility::Opaque && !is_secret => Some(code.member("opaque")),
        None => Some(code),
    }
}

/// A path's segments as strings; `None` for the root.
fn keys(path: &Path) -> Option<Vec<String>> {
    let segment = |segment: &Segment| match segment {
        Segment::Key(key) => key.to_string(),
        Segment::Index(index) => index.to_string(),
    };
    let keys: Vec<String> = path.segments().iter().map(segment).collect();
    (!keys.is_empty()).then_some(keys)
}
