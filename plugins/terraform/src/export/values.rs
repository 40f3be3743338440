//! Exports declared values as HCL expressions: literals, references, computations and secrets.
//!
//! A secret, and a reference to a resource outside the export, become variables. A computation that no expression can
//! repeat gets its present value.

use super::functions::translated;
use super::syntax::Expression;
use super::typed::TypedCode;
use super::variables::Variable;
use super::writer::Writer;
use crate::json::is_blank;
use crate::schema::Type;
use crate::value::properties::Shape;
use formwork_forma_model::export::{Computation, Declaration, DeclaredLeaf, Reference};
use formwork_model::module_call::OUTPUTS;
use formwork_model::{Formula, Function, Json, Operand, Path, Segment, Term, Tree, same};
use formwork_secret::repeats_secret;
use std::collections::BTreeSet;

/// The shortest public value that may have been declared and is recognised in a secret text, in bytes.
const MIN_PUBLIC_BYTES: usize = 10;

/// The block that is being written, and the references and strings that have been found in its values.
#[derive(Default)]
pub(super) struct EnclosingBlock {
    /// Its address, for messages.
    pub(super) address: String,
    /// The start of the names of its variables.
    pub(super) name: String,
    /// The resources that it was declared to refer to.
    pub(super) references: Vec<usize>,
    /// Whether exactly the secrets must be sensitive, because a module's state was written that way.
    pub(super) is_call: bool,
    /// The resources that its code mentions.
    pub(super) mentioned: BTreeSet<usize>,
    /// Each public string, with the place of its argument.
    pub(super) strings: Vec<(Path, String)>,
}

impl EnclosingBlock {
    pub(super) fn new(address: &str, name: &str, references: &[usize]) -> Self {
        Self {
            address: address.to_owned(),
            name: name.to_owned(),
            references: references.to_vec(),
            ..Self::default()
        }
    }
}

/// The place of a value in its block.
#[derive(Clone)]
pub(super) struct Slot<'s> {
    pub(super) path: Path,
    pub(super) kind: &'s Type,
    pub(super) shape: Shape<'s>,
    /// The value that the state has there. It gives the secrets that are not stored by themselves.
    pub(super) stored: &'s Json,
}

impl<'s> Slot<'s> {
    /// A place without a schema.
    pub(super) fn untyped(path: Path, stored: &'s Json) -> Self {
        Self { path, kind: &Type::Dynamic, shape: Shape::Plain, stored }
    }

    fn is_sensitive(&self) -> bool {
        matches!(self.shape, Shape::Secret)
    }
}

impl Writer<'_> {
    /// The expression of a declared value.
    pub(super) fn value(
        &mut self,
        owner: &mut EnclosingBlock,
        declared: &Declaration,
        slot: &Slot<'_>,
    ) -> TypedCode {
        if let Declaration::Leaf(leaf) = declared {
            return self.leaf(owner, leaf, slot);
        }
        if let Some(plain) = declared.as_plain().filter(|plain| slot.is_sensitive() && !is_blank(plain)) {
            // The literal of an object needs all of its type's members.
            let public = Slot { shape: Shape::Plain, ..slot.clone() };
            let complete =
                self.value(&mut EnclosingBlock::default(), &Declaration::Plain(plain.clone()), &public);
            return self.secret(owner, Some(complete.value), slot);
        }
        let is_collection = matches!(slot.kind, Type::List(_) | Type::Set(_));
        if !is_collection && let Some(members) = declared.members() {
            let mut written = Vec::new();
            for (key, member) in &members {
                let below = Slot {
                    path: slot.path.key(key.clone()),
                    kind: slot.kind.member(key),
                    shape: slot.shape.member(key),
                    stored: &slot.stored[&**key],
                };
                written.push((key.to_string(), self.value(owner, member, &below)));
            }
            if let (Type::Object(types), Shape::Plain | Shape::Secret) = (slot.kind, slot.shape) {
                let missing = types.keys().filter(|key| members.iter().all(|(own, _)| **own != ***key));
                written.extend(missing.map(|key| (key.clone(), TypedCode::literal(&Json::Null))));
            }
            return TypedCode::object(written);
        }
        let Some(items) = elements(declared) else {
            let plain = declared.as_plain().unwrap_or(&Json::Null);
            owner.strings.extend(plain.as_str().map(|text| (slot.path.clone(), text.to_owned())));
            return TypedCode::literal(plain);
        };
        let stored = counterparts(&items, slot.stored, matches!(slot.kind, Type::Set(_)));
        let mut written = Vec::new();
        for (index, (item, stored)) in items.iter().zip(stored).enumerate() {
            let below = Slot {
                path: slot.path.index(index),
                kind: slot.kind.element(index),
                shape: slot.shape.element(),
                stored,
            };
            written.push(self.value(owner, item, &below));
        }
        TypedCode::list(written)
    }

    /// The expression of a secret or a computed value.
    fn leaf(&mut self, owner: &mut EnclosingBlock, leaf: &DeclaredLeaf, slot: &Slot<'_>) -> TypedCode {
        let stored = Some(slot.stored.clone()).filter(|stored| !stored.is_null());
        let computation = match leaf {
            DeclaredLeaf::Secret { value: Some(value), .. } => {
                return self.secret(owner, Some(value.expose().clone()), slot);
            }
            DeclaredLeaf::Secret { value: None, .. } => return self.secret_text(owner, stored, slot),
            DeclaredLeaf::Computed(computation) => computation,
        };
        let code = self.computed(owner, computation, slot);
        let written = code.unwrap_or_else(|| self.frozen(owner, computation, stored, slot));
        // Make the code's sensitivity match the declaration. For a module call it must match exactly.
        if computation.is_secret {
            let is_hidden = !owner.is_call && (slot.is_sensitive() || written.is_marked());
            return if is_hidden { written } else { written.sensitive() };
        }
        if !written.is_marked() {
            owner.strings.extend(written.value.as_str().map(|text| (slot.path.clone(), text.to_owned())));
        }
        if owner.is_call { written.nonsensitive() } else { written }
    }

    /// Declares a sensitive variable for the value at a slot, and returns its code.
    pub(super) fn secret(
        &mut self,
        owner: &EnclosingBlock,
        value: Option<Json>,
        slot: &Slot<'_>,
    ) -> TypedCode {
        self.variables.declare(variable_for(owner, slot, value, true))
    }

    /// Whether the resource of a reference has been written.
    pub(super) fn is_exported(&self, reference: &Reference) -> bool {
        reference.resource.is_some_and(|position| self.written.contains_key(&position))
    }

    /// The code of a computation; `None` if it has none.
    fn computed(
        &mut self,
        owner: &mut EnclosingBlock,
        computation: &Computation,
        slot: &Slot<'_>,
    ) -> Option<TypedCode> {
        let Computation { term, operands, sent, is_secret } = computation;
        let is_reference = matches!(term, Term::Operand(_));
        let mut codes: Vec<Option<TypedCode>> =
            operands.iter().map(|operand| self.referred(operand, is_reference)).collect();
        // The operands that refer to something outside the export, and so need variables.
        let foreign: Vec<usize> =
            (0..operands.len()).filter(|position| !self.is_exported(&operands[*position])).collect();
        // Try the translation with empty code for those operands first, so that a failure declares no variable.
        let mut values = Vec::new();
        for position in &foreign {
            let own = operands[*position].value.as_ref().map(|value| value.expose().clone());
            let stored = Some(slot.stored.clone()).filter(|stored| *is_secret && !stored.is_null());
            let value = if is_reference { sent.clone().or(stored).or(own) } else { own };
            if value.is_some() || is_reference {
                codes[*position] =
                    Some(TypedCode::new(Expression::Code(String::new()), value.clone().unwrap_or_default()));
            }
            values.push(value);
        }
        let trial = translated(term, &codes)?;
        let has_foreign = foreign.iter().any(|position| codes[*position].is_some());
        if has_foreign && sent.as_ref().is_some_and(|sent| !same(sent, &trial.value)) {
            return None;
        }
        for (position, value) in foreign.into_iter().zip(values) {
            let operand = &operands[position];
            if codes[position].is_none() {
                continue;
            }
            let is_secret = operand.is_secret && sent.is_none() || is_reference && *is_secret;
            let mut variable = variable_for(owner, slot, value, is_secret);
            if !operand.name.is_empty() {
                variable.name.clone_from(&operand.name);
                variable.description.clone_from(&operand.name);
                self.notes
                    .push(format!("`{}` is not in the export, so a variable stands for it", operand.name));
            }
            codes[position] = Some(self.variables.declare(variable));
        }
        owner.mentioned.extend(operands.iter().filter_map(|operand| operand.resource));
        match term {
            Term::Call(Function::Text, parts) if *is_secret => {
                self.secret_template(owner, parts, &codes, slot)
            }
            _ => translated(term, &codes),
        }
    }

    /// A secret text. Its literal parts count as secret, so they go into a variable.
    fn secret_template(
        &mut self,
        owner: &EnclosingBlock,
        parts: &[Term],
        codes: &[Option<TypedCode>],
        slot: &Slot<'_>,
    ) -> Option<TypedCode> {
        let whole = translated(&Term::Call(Function::Text, parts.to_vec()), codes)?;
        let mut frame = FormatArguments::default();
        for part in parts {
            match part {
                Term::Literal(Json::String(text)) => frame.add_text(text),
                other => {
                    frame.add_value(translated(&Term::Call(Function::Text, vec![other.clone()]), codes)?);
                }
            }
        }
        Some(self.formatted(owner, frame, whole.value, slot))
    }

    /// Adds the note that a computed value is exported as its present value.
    pub(super) fn note_frozen(&mut self, owner: &EnclosingBlock, path: &Path) {
        self.notes.push(format!(
            "`{path}` of `{}` has its present value, and does not follow its references: no expression gives the same",
            owner.address
        ));
    }

    /// Writes the present value of a computation that has no code: as a literal, or as a variable if it is secret.
    fn frozen(
        &mut self,
        owner: &EnclosingBlock,
        computation: &Computation,
        stored: Option<Json>,
        slot: &Slot<'_>,
    ) -> TypedCode {
        if let Some(sent) = &computation.sent {
            self.note_frozen(owner, &slot.path);
            return self.value(&mut EnclosingBlock::default(), &Declaration::Plain(sent.clone()), slot);
        }
        let known = |operand: &Reference| match (&operand.value, self.referred(operand, true)) {
            (Some(value), _) => Operand::Known(value.expose().clone()),
            (None, Some(part)) => Operand::Known(part.value),
            (None, None) => Operand::Missing,
        };
        let operands: Vec<Operand> = computation.operands.iter().map(known).collect();
        let value = stored.or_else(|| Formula::new(computation.term.clone())?.evaluate(&operands).ok()?);
        // An output's secret document has secret keys too, so it is written like a resource's.
        let is_stated = |operand: &Reference| operand.is_secret && operand.name.is_empty();
        let references: Vec<usize> =
            computation.operands.iter().filter_map(|operand| operand.resource).collect();
        if computation.operands.iter().any(is_stated)
            && !references.is_empty()
            && value.as_ref().is_some_and(Json::is_string)
        {
            let mut document = EnclosingBlock::new(&owner.address, &owner.name, &references);
            return self.secret_text(&mut document, value, slot);
        }
        self.note_frozen(owner, &slot.path);
        let is_hidden = |operand: &Reference| {
            operand.is_secret || operand.value.is_none() && self.referred(operand, true).is_some()
        };
        let is_secret = computation.is_secret || computation.operands.iter().any(is_hidden);
        if is_secret {
            self.secret(owner, value, slot)
        } else {
            TypedCode::literal(&value.unwrap_or_default())
        }
    }

    /// The code of a reference to an exported resource. Unless it is `alone`, a structure must have exactly the members
    /// that Formwork sees, since a function would write the others too.
    fn referred(&self, reference: &Reference, is_alone: bool) -> Option<TypedCode> {
        let written = self.written.get(&reference.resource?)?;
        let path = reference.path.as_ref()?;
        let mut part = if let Some(block) = written.block {
            written.whole.select(Shape::Object(block), path)?
        } else {
            let [Segment::Key(group), Segment::Key(name), rest @ ..] = path.segments() else { return None };
            if **group != *OUTPUTS {
                return None;
            }
            let mut output = written.whole.step(&Segment::Key(name.clone()))?;
            output.is_inferred = written.inferred_outputs.contains(&**name);
            let part = output.select(Shape::Plain, &rest.iter().cloned().collect())?;
            if written.secret_outputs.contains(&**name) { part.sensitive() } else { part }
        };
        if let Some(inner) = &reference.json {
            if let Some(text) = part.value.as_str() {
                let parsed = serde_json::from_str(text).ok()?;
                part = TypedCode::call("jsondecode", vec![part], parsed);
            }
            part = part.select(Shape::Plain, inner)?;
        }
        if part.is_primitive() || written.block.is_none() {
            return Some(part);
        }
        let is_faithful = reference.value.as_ref().is_none_or(|seen| {
            same(seen.expose(), &part.value)
                || is_alone && could_be_stored_as(&Declaration::Plain(seen.expose().clone()), &part.value)
        });
        is_faithful.then_some(part)
    }

    /// A secret that is known only from the state. It may be a text with references, whose parts Formwork does not store.
    /// The values of the resources that it was declared to refer to become references again.
    fn secret_text(&mut self, owner: &mut EnclosingBlock, value: Option<Json>, slot: &Slot<'_>) -> TypedCode {
        let Some(text) = value.as_ref().and_then(Json::as_str) else {
            return self.secret(owner, value, slot);
        };
        let candidates = self.recognisable(&owner.references, text);
        let mut frame = FormatArguments::default();
        // Split the text at each known value, taking the earliest first and the longest of those.
        let mut rest = text;
        loop {
            let found = candidates.iter().filter_map(|(position, part)| {
                let own = part.value.as_str()?;
                Some((rest.find(own)?, own.len(), *position, part))
            });
            let Some((start, length, position, part)) =
                found.min_by_key(|(start, length, ..)| (*start, usize::MAX - length))
            else {
                break;
            };
            frame.add_text(&rest[..start]);
            frame.add_value(part.clone());
            owner.mentioned.insert(position);
            rest = &rest[start + length..];
        }
        frame.add_text(rest);
        if frame.arguments.is_empty() {
            if !owner.references.is_empty() {
                self.notes.push(format!(
                    "`{}` of `{}` is a variable with its present value, and follows no reference",
                    slot.path, owner.address
                ));
            }
            return self.secret(owner, value, slot);
        }
        self.formatted(owner, frame, text.into(), slot)
    }

    /// The attributes and outputs of these resources that occur in a text, and are too long to do so by chance.
    fn recognisable(&self, references: &[usize], text: &str) -> Vec<(usize, TypedCode)> {
        let mut found = Vec::new();
        for position in references {
            let Some(written) = self.written.get(position) else { continue };
            for (name, value) in written.whole.value.as_object().into_iter().flatten() {
                let Some(own) = value.as_str().filter(|own| repeats_secret(text, own)) else {
                    continue;
                };
                let Some(part) = written.whole.step(&Segment::Key(name.as_str().into())) else { continue };
                let attribute = written.block.and_then(|block| block.attributes.get(name));
                let is_generated =
                    attribute.is_some_and(|attribute| name == "id" || !attribute.is_settable());
                if written.secret_outputs.contains(name) {
                    found.push((*position, part.sensitive()));
                } else if part.is_marked() || is_generated || own.len() >= MIN_PUBLIC_BYTES {
                    found.push((*position, part));
                }
            }
        }
        found
    }

    /// A call of `format` whose pattern is in a secret variable.
    fn formatted(
        &mut self,
        owner: &EnclosingBlock,
        mut frame: FormatArguments,
        value: Json,
        slot: &Slot<'_>,
    ) -> TypedCode {
        if frame.pattern == "%[1]s" && frame.arguments.len() == 1 {
            return frame.arguments.remove(0).sensitive();
        }
        let mut variable = variable_for(owner, slot, Some(frame.pattern.into()), true);
        variable.name.push_str("_format");
        variable.description.insert_str(0, "the format of ");
        frame.arguments.insert(0, self.variables.declare(variable));
        TypedCode::call("format", frame.arguments, value)
    }
}

/// The arguments of `format`.
#[derive(Default)]
struct FormatArguments {
    pattern: String,
    arguments: Vec<TypedCode>,
}

impl FormatArguments {
    fn add_text(&mut self, text: &str) {
        self.pattern.push_str(&text.replace('%', "%%"));
    }

    fn add_value(&mut self, value: TypedCode) {
        self.arguments.push(value);
        let verb = format!("%[{}]s", self.arguments.len());
        self.pattern.push_str(&verb);
    }
}

/// A variable that is named and described after a place in a block.
fn variable_for(owner: &EnclosingBlock, slot: &Slot<'_>, value: Option<Json>, is_secret: bool) -> Variable {
    Variable {
        name: format!("{} {}", owner.name, slot.path),
        description: format!("{} of {}", slot.path, owner.address),
        value,
        is_secret,
    }
}

/// The elements of a list. An object stands for a list with only itself.
pub(super) fn elements<L: Clone>(declared: &Tree<L>) -> Option<Vec<Tree<L>>> {
    match declared {
        Tree::Object(_) | Tree::Plain(Json::Object(_)) => Some(vec![declared.clone()]),
        _ => declared.items(),
    }
}

/// The element of a stored list or set for each declared one; null where that is in doubt.
pub(super) fn counterparts<'s>(items: &[Declaration], stored: &'s Json, is_set: bool) -> Vec<&'s Json> {
    if !is_set || items.len() == 1 && stored.as_array().is_some_and(|all| all.len() == 1) {
        return (0..items.len()).map(|index| &stored[index]).collect();
    }
    let mut found = vec![&Json::Null; items.len()];
    if items.iter().all(|item| item.as_plain().is_some()) {
        return found;
    }
    let mut free: Vec<&Json> = stored.as_array().into_iter().flatten().collect();
    // An element with few candidates chooses first. Those that remain differ only in their secrets, and a set has no order.
    let mut order: Vec<usize> = (0..items.len()).collect();
    order.sort_by_cached_key(|index| {
        free.iter().filter(|element| could_be_stored_as(&items[*index], element)).count()
    });
    for index in order {
        if let Some(position) = free.iter().position(|element| could_be_stored_as(&items[index], element)) {
            found[index] = free.remove(position);
        }
    }
    found
}

/// Whether a stored value can have come from a declared one. Providers add members, and convert between primitives.
fn could_be_stored_as(declared: &Declaration, stored: &Json) -> bool {
    let known = |value: &Json| could_be_stored_as(&Declaration::Plain(value.clone()), stored);
    match (declared, stored) {
        (Declaration::Leaf(DeclaredLeaf::Secret { value, .. }), _) => {
            value.as_ref().is_none_or(|value| known(value.expose()))
        }
        (Declaration::Leaf(DeclaredLeaf::Computed(computation)), _) => {
            computation.sent.as_ref().is_none_or(known)
        }
        (Declaration::Plain(plain), _) if plain.is_null() || is_blank(plain) && is_blank(stored) => true,
        (_, Json::Array(all)) => elements(declared).is_some_and(|items| {
            items.len() == all.len()
                && items.iter().all(|item| all.iter().any(|element| could_be_stored_as(item, element)))
        }),
        (_, Json::Object(_)) => declared.members().is_some_and(|members| {
            members.iter().all(|(key, member)| could_be_stored_as(member, &stored[&**key]))
        }),
        (Declaration::Plain(plain), _) => formwork_model::as_text(plain) == formwork_model::as_text(stored),
        _ => false,
    }
}
