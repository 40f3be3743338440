//! Refuses values that an output format cannot represent. The checks run during the export, so that a message shows the
//! value as far as it was evaluated at that moment. Each check asks the renderer about an empty value of the same kind.

use pkl_data::error::{PathStep, RenderError, RenderErrorCode};
use pkl_data::tree::{Member, Tree, Typed};

use super::Exporter;
use crate::convert::{Converters, Step};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::PropertyKey;
use crate::value::{ObjectId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::{MemberKey, Vm};

/// An output format's rules for the values that it rejects.
pub(crate) struct Refusal<'r> {
    /// The format's name, if it has no objects with both elements and other members.
    pub(crate) mixed: Option<&'static str>,
    /// Renders a sample tree, which is empty or has one member, and returns the renderer's error.
    pub(crate) render: &'r dyn Fn(&Tree) -> Option<RenderError>,
}

impl<'r> Exporter<'r> {
    /// Creates an exporter that applies a format's rules.
    pub(crate) fn refusing(converters: Option<Converters>, refusal: Refusal<'r>) -> Self {
        let refuses_lists = refused_member(&refusal, Tree::Listing(Vec::new())).is_some();
        Self { refusal: Some(refusal), refuses_lists, ..Self::new(converters) }
    }

    /// Prefixes the current path to a renderer's error, stores it in `refused`, and returns the failure to raise.
    pub(super) fn refuse(&mut self, vm: &mut Vm<'_>, mut error: RenderError) -> Result<Failure> {
        let below = std::mem::take(&mut error.path);
        for step in self.path.clone() {
            error.path.push(match step {
                Step::Property(name) => PathStep::Property(vm.text_of(name)),
                Step::Element(index) => PathStep::Element(index as usize),
                Step::Entry(key) => PathStep::Entry(Exporter::new(None).export(vm, key)?),
            });
        }
        error.path.extend(below);
        let failure = Raised::new(ErrorCode::Render, error.message.clone());
        self.refused = Some(error);
        Ok(failure)
    }

    /// Fails if the format does not accept this kind of value at the top level.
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
        // The renderer described the empty sample, so show the real value in its place.
        let sentence = error.message.lines().next().unwrap_or_default();
        let message = if error.message.contains('\n') {
            format!("{sentence}\nValue: {}", vm.show_shallow(value)?)
        } else {
            sentence.to_owned()
        };
        Err(self.refuse(vm, RenderError { message, ..error })?)
    }

    /// Fails if the format cannot represent this kind of value.
    pub(super) fn check_value(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<()> {
        let Some(refusal) = &self.refusal else { return Ok(()) };
        let tree = without_members(vm, value)?;

        let refused = match (refusal.render)(&tree) {
            // The value is nested, so the rule for documents does not apply. Ask about it as a property.
            Some(error) if error.code == RenderErrorCode::UnsupportedDocument && !self.path.is_empty() => {
                refused_member(refusal, tree)
            }
            refused => refused,
        };
        let Some(mut error) = refused else { return Ok(()) };
        if error.code != RenderErrorCode::UnsupportedValue {
            return Ok(());
        }
        // The renderer described the empty sample, so show the real value in its place.
        if let (true, Some((sentence, _))) = (has_members(value), error.message.split_once('\n')) {
            let shown = vm.show_shallow(value)?;
            error.message = format!("{sentence}\nValue: {shown}");
            error.path.clear();
        }
        Err(self.refuse(vm, error)?)
    }

    /// Fails if the format cannot represent this key of `owner`. A renderer that omits nulls may accept the key of one.
    pub(super) fn check_key(
        &mut self,
        vm: &mut Vm<'_>,
        owner: Value,
        key: &Tree,
        value: Value,
    ) -> Result<()> {
        let Some(refusal) = &self.refusal else { return Ok(()) };
        let key = key.clone();
        let value = if value.is_null() { Tree::Null } else { Tree::Bool(true) };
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

    /// When rendering XML, fails if `object` is an `xml.Inline` whose value is another `Inline` or an element.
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
        // Evaluate the members, so that the message shows their values.
        for (_, place) in vm.members_of(inner) {
            vm.force(inner, place)?;
        }
        let message =
            format!("`xml.{kind}` is not supported here.\nValue: {}", vm.show_shallow(Value::Object(inner))?);
        let code = RenderErrorCode::UnsupportedValue;
        Err(self.refuse(vm, RenderError { code, message, hint: None, path: Vec::new() })?)
    }

    /// Fails if a `Dynamic` mixes elements with properties or entries and the format forbids that. XML elements may.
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

/// Whether some format rejects this kind of value, so that `check_value` is needed. Bytes are exempt, because
/// they are valid inside a value that is rendered verbatim.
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

/// The renderer's error for `value` as a property of a document, if it has one.
fn refused_member(refusal: &Refusal<'_>, value: Tree) -> Option<RenderError> {
    let error = (refusal.render)(&Tree::Dynamic(vec![Member::Property("member".into(), value)]))?;
    Some(RenderError { path: Vec::new(), ..error })
}

/// Replaces the value on the second line of a message about a key with `owner`, the text of the real object.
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
        scalar => Exporter::new(None).tree(vm, scalar)?,
    })
}
