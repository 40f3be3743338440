//! What a format has no place for, found out while the value is walked: messages show values as they are then.

use pkl_data::error::{PathStep, RenderError, RenderErrorCode};
use pkl_data::tree::{Member, Tree, Typed};

use super::{Export, Exporter};
use crate::convert::{Converters, Step};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::PropertyKey;
use crate::value::{ObjectId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::{MemberKey, Vm};

/// What a renderer refuses before it looks any further.
pub(crate) struct Refusal<'r> {
    /// The format's name, if it has no objects with both elements and other members.
    pub(crate) mixed: Option<&'static str>,
    /// What is wrong with a value, or with a document, whose members are left out but for one key.
    pub(crate) render: &'r dyn Fn(&Tree) -> Option<RenderError>,
}

impl<'r> Exporter<'r> {
    /// For a renderer that refuses some values.
    pub(crate) fn refusing(converters: Option<Converters>, refusal: Refusal<'r>) -> Self {
        let refuses_lists = refused_member(&refusal, Tree::Listing(Vec::new())).is_some();
        Self { refusal: Some(refusal), refuses_lists, ..Self::new(Export::Strict, converters) }
    }

    /// Notes what is refused, at or below the end of the path.
    pub(super) fn refuse(&mut self, vm: &mut Vm<'_>, mut error: RenderError) -> Result<Failure> {
        let below = std::mem::take(&mut error.path);
        for step in self.path.clone() {
            error.path.push(match step {
                Step::Property(name) => PathStep::Property(vm.text_of(name)),
                Step::Element(index) => PathStep::Element(index as usize),
                Step::Entry(key) => PathStep::Entry(Exporter::new(Export::Strict, None).export(vm, key)?),
            });
        }
        error.path.extend(below);
        let failure = Raised::new(ErrorCode::Render, error.message.clone());
        self.refused = Some(error);
        Ok(failure)
    }

    /// Whether a whole document of this kind is refused.
    pub(super) fn check_document(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<()> {
        let Some(refusal) = &self.refusal else { return Ok(()) };
        let Some(error) = (refusal.render)(&without_members(vm, value)?) else { return Ok(()) };
        // A format without lists has no text for an object by itself either, whatever is in that.
        let class = vm.class_of(value)?;
        let is_plain_object = matches!(value, Value::Object(_))
            && !vm.class(class).full_name.is_render_directive()
            && vm.object_kind(class)? != ObjectKind::Listing;
        if error.code != RenderErrorCode::UnsupportedDocument && !(self.refuses_lists && is_plain_object) {
            return Ok(());
        }
        let sentence = error.message.lines().next().unwrap_or_default();
        let message = if error.message.contains('\n') {
            format!("{sentence}\nValue: {}", vm.show_shallow(value)?)
        } else {
            sentence.to_owned()
        };
        Err(self.refuse(vm, RenderError { message, ..error })?)
    }

    /// Whether the format has nothing for a value.
    pub(super) fn check_value(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<()> {
        let Some(refusal) = &self.refusal else { return Ok(()) };
        let tree = without_members(vm, value)?;

        let refused = match (refusal.render)(&tree) {
            // It is no document, which it may not be either.
            Some(error) if error.code == RenderErrorCode::UnsupportedDocument && !self.path.is_empty() => {
                refused_member(refusal, tree)
            }
            refused => refused,
        };
        let Some(mut error) = refused else { return Ok(()) };
        if error.code != RenderErrorCode::UnsupportedValue {
            return Ok(());
        }
        if let (true, Some((sentence, _))) = (has_members(value), error.message.split_once('\n')) {
            let shown = vm.show_shallow(value)?;
            error.message = format!("{sentence}\nValue: {shown}");
            error.path.clear();
        }
        Err(self.refuse(vm, error)?)
    }

    /// Whether the format has no place for a key of this object or map. That of a null may be left out with it.
    pub(super) fn check_key(
        &mut self,
        vm: &mut Vm<'_>,
        owner: Value,
        key: &Tree,
        value: Option<Value>,
    ) -> Result<()> {
        let Some(refusal) = &self.refusal else { return Ok(()) };
        let key = key.clone();
        let value = if value.is_some_and(Value::is_null) { Tree::Null } else { Tree::Bool(true) };
        let alone = match without_members(vm, owner)? {
            Tree::Map(_) => Tree::Map(vec![(key, value)]),
            Tree::Dynamic(_) => Tree::Dynamic(vec![Member::Entry(key, value)]),
            _ => Tree::Mapping(vec![(key, value)]),
        };
        let Some(mut error) = (refusal.render)(&alone) else { return Ok(()) };
        if error.code != RenderErrorCode::UnsupportedKey {
            return Ok(());
        }
        error.path.clear();
        error.message = with_owner(&error.message, &vm.show_shallow(owner)?);
        Err(self.refuse(vm, error)?)
    }

    /// XML has no place for an `Inline` or an element that is the value of an `Inline`.
    pub(super) fn check_inline(&mut self, vm: &mut Vm<'_>, object: ObjectId) -> Result<()> {
        let is_inline =
            |vm: &Vm<'_>, object| vm.class(vm.heap.object(object).class).full_name.is("pkl.xml", "Inline");
        if self.refusal.as_ref().is_none_or(|refusal| refusal.mixed != Some("XML")) || !is_inline(vm, object)
        {
            return Ok(());
        }
        let Value::Object(inner) = vm.read_property(Value::Object(object), vm.words.value)? else {
            return Ok(());
        };
        let kind = if is_inline(vm, inner) {
            "Inline"
        } else if vm.heap.find_property(inner, PropertyKey::Named(vm.words.xml_marker)).is_some() {
            "Element"
        } else {
            return Ok(());
        };
        for (_, place) in vm.members_of(inner) {
            vm.force(inner, place)?;
        }
        let message =
            format!("`xml.{kind}` is not supported here.\nValue: {}", vm.show_shallow(Value::Object(inner))?);
        let code = RenderErrorCode::UnsupportedValue;
        Err(self.refuse(vm, RenderError { code, message, hint: None, path: Vec::new() })?)
    }

    /// Whether a `Dynamic` with these members is refused.
    pub(super) fn check_mixed(
        &mut self,
        vm: &mut Vm<'_>,
        object: ObjectId,
        listed: &[MemberKey],
    ) -> Result<()> {
        let Some(format) = self.refusal.as_ref().and_then(|refusal| refusal.mixed) else { return Ok(()) };
        let shown = listed.iter().filter(|key| matches!(key, MemberKey::Element(_))).count();
        let marker = vm.words.xml_marker;
        let is_element = listed.iter().any(|key| matches!(key, MemberKey::Property(name) if *name == marker));
        // Elements that are shown as entries count too.
        if vm.element_count(object) == 0 || shown == listed.len() || is_element {
            return Ok(());
        }
        let shown = vm.show_shallow(Value::Object(object))?;
        let message = format!(
            "Cannot render object with both elements and properties/entries as {format}.\nObject: {shown}"
        );
        let code = RenderErrorCode::MixedMembers;
        Err(self.refuse(vm, RenderError { code, message, hint: None, path: Vec::new() })?)
    }
}

/// Whether some format has nothing for values like this one, whatever is in it. Bytes have a place in what is
/// rendered as it is.
pub(super) fn may_be_refused(value: Value) -> bool {
    match value {
        Value::Null(_)
        | Value::False
        | Value::True
        | Value::Int(_)
        | Value::String(_)
        | Value::Bytes(_)
        | Value::List(_)
        | Value::Set(_)
        | Value::Map(_)
        | Value::Object(_) => false,
        Value::Float(value) => !value.is_finite(),
        _ => true,
    }
}

/// Whether messages show other values in a value.
fn has_members(value: Value) -> bool {
    matches!(value, Value::Pair(_) | Value::List(_) | Value::Set(_) | Value::Object(_))
}

/// What is wrong with a value as a property.
fn refused_member(refusal: &Refusal<'_>, value: Tree) -> Option<RenderError> {
    let error = (refusal.render)(&Tree::Dynamic(vec![Member::Property("member".into(), value)]))?;
    Some(RenderError { path: Vec::new(), ..error })
}

/// A message about a key, of its three lines the second about the object as it is.
fn with_owner(message: &str, owner: &str) -> String {
    let mut lines: Vec<String> = message.split('\n').map(str::to_owned).collect();
    if let [_, shown, .., _] = &mut lines[..]
        && let Some((label, _)) = shown.split_once(": ")
    {
        *shown = format!("{label}: {owner}");
    }
    lines.join("\n")
}

/// A value of the same kind, with nothing in it.
fn without_members(vm: &mut Vm<'_>, value: Value) -> Result<Tree> {
    Ok(match value {
        Value::List(_) => Tree::List(Vec::new()),
        Value::Set(_) => Tree::Set(Vec::new()),
        Value::Map(_) => Tree::Map(Vec::new()),
        Value::Pair(_) => Tree::Pair(Box::new((Tree::Null, Tree::Null))),
        Value::Object(object) => {
            let class = vm.heap.object(object).class;
            match vm.object_kind(class)? {
                ObjectKind::Dynamic => Tree::Dynamic(Vec::new()),
                ObjectKind::Listing => Tree::Listing(Vec::new()),
                ObjectKind::Mapping => Tree::Mapping(Vec::new()),
                ObjectKind::Typed => {
                    Tree::Typed(Box::new(Typed { class: vm.class_name_of(class), properties: Vec::new() }))
                }
            }
        }
        scalar => Exporter::new(Export::Strict, None).tree(vm, scalar)?,
    })
}
