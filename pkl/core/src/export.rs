//! Exports a value of the evaluation's heap as an owned `Tree`. On the way it evaluates the members, applies the
//! renderer's converters, and refuses values that the output format cannot represent.

mod json;
mod refusal;

pub(crate) use refusal::Refusal;

use pkl_data::error::RenderError;
use pkl_data::tree::{ClassName, MAX_DEPTH, Member, Tree, Typed};
use pkl_parser::Symbol;
use std::sync::Arc;

use crate::convert::{Converters, Step};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::Heap;
use crate::value::{ObjectId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::iterate::MemberKey;
use crate::vm::{MemberRef, Vm};
use refusal::may_be_refused;

/// Walks a value recursively to build its tree, and tracks the path from the root for converters and errors.
pub(crate) struct Exporter<'r> {
    converters: Option<Converters>,
    /// The renderer, for the annotations that convert properties.
    pub(crate) renderer: Option<Value>,
    refusal: Option<Refusal<'r>>,
    /// Whether the format has no lists, whatever is in them.
    refuses_lists: bool,
    /// The renderer's error for the value that stopped the export, if the format cannot represent one.
    pub(crate) refused: Option<RenderError>,
    path: Vec<Step>,
    depth: usize,
}

impl Exporter<'_> {
    pub(crate) fn new(converters: Option<Converters>) -> Self {
        Self {
            converters,
            renderer: None,
            refusal: None,
            refuses_lists: false,
            refused: None,
            path: Vec::new(),
            depth: 0,
        }
    }

    /// A value, and all values in it, as a tree.
    pub(crate) fn export(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<Tree> {
        let converted = self.converted(vm, value)?;
        self.export_converted(vm, converted)
    }

    /// Applies the converter that matches `value` or the current path, if there is one.
    fn converted(&self, vm: &mut Vm<'_>, value: Value) -> Result<Value> {
        match &self.converters {
            Some(converters) => converters.convert(vm, value, &self.path),
            None => Ok(value),
        }
    }

    /// Exports a value to which no further converter applies, one nesting level down.
    fn export_converted(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<Tree> {
        self.descend(vm, value)?;
        let tree = self.tree(vm, value);
        self.depth -= 1;
        tree
    }

    /// Enters one nesting level, after checking the limits. The caller decrements `depth` afterwards.
    #[inline]
    fn descend(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<()> {
        vm.check_stack()?;
        vm.tick()?;
        if self.depth >= MAX_DEPTH {
            let message = format!("A value is nested more than {MAX_DEPTH} deep.");
            return Err(Raised::new(ErrorCode::Render, message));
        }
        self.depth += 1;
        if self.depth == 1 && self.path.is_empty() {
            self.check_document(vm, value)?;
        }
        Ok(())
    }

    /// Whether a non-object value is exported unchanged: no converter can apply, and the depth limit is not reached.
    #[inline(always)]
    fn stays(&self, vm: &Vm<'_>, value: Value) -> bool {
        self.depth < MAX_DEPTH && !self.converters.as_ref().is_some_and(|all| all.may_convert(vm, value))
    }

    /// The fast path for a null, Boolean, integer or string that no converter applies to. It needs no path tracking.
    #[inline(always)]
    fn plain(&self, vm: &Vm<'_>, value: Value) -> Option<Tree> {
        if !self.stays(vm, value) {
            return None;
        }
        match value {
            Value::Null(_) => Some(Tree::Null),
            Value::False | Value::True => Some(Tree::Bool(value.is_true())),
            Value::Int(value) => Some(Tree::Int(value)),
            Value::String(id) => Some(Tree::String(vm.heap.shared_text(id))),
            _ => None,
        }
    }

    /// Converts and exports the member at `step` of an object (`owner`) or of a collection (`None`).
    fn member(&mut self, vm: &mut Vm<'_>, owner: Option<ObjectId>, step: Step, value: Value) -> Result<Tree> {
        if let Some(tree) = self.plain(vm, value) {
            return Ok(tree);
        }
        self.path.push(step);
        let converted = self.converted(vm, value);
        self.converted_member(vm, owner, converted)
    }

    /// Exports a property or element. A member of a render directive is not converted and adds no step to the path.
    /// The values inside such a member are converted, except for the attributes of an XML element.
    fn member_of_object(
        &mut self,
        vm: &mut Vm<'_>,
        object: ObjectId,
        step: Step,
        value: Value,
    ) -> Result<Tree> {
        if !self.converters.as_ref().is_some_and(|all| all.is_of_directive(vm, object, step)) {
            return self.member(vm, Some(object), step, value);
        }
        let is_attributes = matches!(step, Step::Property(name) if name == vm.words.attributes);
        let suspended = self.converters.take_if(|_| is_attributes);
        let tree = self.export_converted(vm, value);
        self.converters = self.converters.take().or(suspended);
        tree
    }

    /// Exports the converted member at the end of the path, and pops that step.
    fn converted_member(
        &mut self,
        vm: &mut Vm<'_>,
        owner: Option<ObjectId>,
        converted: Result<Value>,
    ) -> Result<Tree> {
        let result = converted.and_then(|converted| self.export_converted(vm, converted));
        let result = result.map_err(|error| self.with_path_hint(vm, owner, error));
        self.path.pop();
        result
    }

    /// Adds the rendered path as a hint to an error about an undefined property of `owner`.
    #[cold]
    fn with_path_hint(&self, vm: &mut Vm<'_>, owner: Option<ObjectId>, mut error: Failure) -> Failure {
        if error.code == ErrorCode::UndefinedValue
            && error.hint.is_none()
            && let Some((object, name)) = error.undefined
            && owner.is_some_and(|owner| vm.is_or_views(owner, object))
        {
            error.hint = self.rendering_hint(vm, name);
        }
        error
    }

    /// The hint with the path of the undefined property `name`, a sibling of the member at the end of the path.
    fn rendering_hint(&self, vm: &mut Vm<'_>, name: Symbol) -> Option<String> {
        let mut path = String::new();
        let owner = &self.path[..self.path.len().saturating_sub(1)];
        for step in owner.iter().chain([&Step::Property(name)]) {
            match *step {
                Step::Property(name) => {
                    if !path.is_empty() {
                        path.push('.');
                    }
                    path.push_str(&vm.text_of(name));
                }
                Step::Entry(Value::String(key)) => path.extend(["[", vm.heap.text(key), "]"]),
                Step::Entry(key) => {
                    let key = vm.show_shallow(key).ok()?;
                    path.extend(["[", &key, "]"]);
                }
                Step::Element(index) => path.extend(["[", &index.to_string(), "]"]),
            }
        }
        let uri = &vm.main_module()?.uri;
        Some(format!("The above error occurred when rendering path `{path}` of module `{uri}`."))
    }

    /// Builds the tree of a converted value according to its kind, after checking that the format accepts it.
    fn tree(&mut self, vm: &mut Vm<'_>, value: Value) -> Result<Tree> {
        if may_be_refused(value) || self.refuses_lists && matches!(value, Value::List(_) | Value::Set(_)) {
            self.check_value(vm, value)?;
        }
        Ok(match value {
            Value::Null(_) => Tree::Null,
            Value::False | Value::True => Tree::Bool(value.is_true()),
            Value::Int(value) => Tree::Int(value),
            Value::Float(value) => Tree::Float(value),
            Value::String(id) => Tree::String(vm.heap.shared_text(id)),
            Value::Bytes(id) => Tree::Bytes(Arc::clone(vm.heap.bytes_of(id))),
            Value::Duration(id) => Tree::Duration(*vm.heap.duration(id)),
            Value::DataSize(id) => Tree::DataSize(*vm.heap.data_size(id)),
            Value::Regex(id) => Tree::Regex(vm.heap.regex(id).pattern().into()),
            Value::IntSeq(id) => Tree::IntSeq(*vm.heap.int_seq(id)),
            Value::Pair(id) => {
                let (first, second) = *vm.heap.pair(id);
                // Its parts are not converted, only what is in them.
                let first = self.export_converted(vm, first)?;
                let second = self.export_converted(vm, second)?;
                Tree::Pair(Box::new((first, second)))
            }
            Value::List(id) => Tree::List(self.items(vm, |heap| heap.list(id))?),
            Value::Set(id) => Tree::Set(self.items(vm, |heap| heap.set(id))?),
            Value::Map(id) => {
                let mut entries = Vec::with_capacity(vm.heap.map_keys(id).len());
                while let Some(&key) = vm.heap.map_keys(id).get(entries.len()) {
                    let member = vm.heap.map_values(id)[entries.len()];
                    match (self.plain(vm, key), self.plain(vm, member)) {
                        (Some(key @ Tree::String(_)), Some(member)) => entries.push((key, member)),
                        _ => entries.push(self.entry(vm, value, key, member)?),
                    }
                }
                Tree::Map(entries)
            }
            Value::Class(id) => Tree::Class(vm.class_name_of(id)),
            Value::TypeAlias(id) => {
                let alias = vm.heap.alias(id);
                let ir = vm.module(alias.module).ir;
                let name = ClassName::new(Arc::clone(&ir.name), vm.text_of(alias.name));
                Tree::TypeAlias(name.at(Arc::clone(&ir.uri)).into())
            }
            Value::Function(id) => Tree::Function { parameters: vm.heap.function(id).arity },
            Value::Object(object) => self.object(vm, object)?,
        })
    }

    /// Exports the elements of a list or set. `items` borrows them anew each time, since exporting changes the heap.
    fn items(
        &mut self,
        vm: &mut Vm<'_>,
        items: impl for<'h> Fn(&'h Heap<'_>) -> &'h [Value],
    ) -> Result<Vec<Tree>> {
        let count = items(&vm.heap).len();
        let mut trees = Vec::with_capacity(count);
        for index in (0..).take(count) {
            let item = items(&vm.heap)[index as usize];
            trees.push(self.member(vm, None, Step::Element(index), item)?);
        }
        Ok(trees)
    }

    /// An entry of an object or map. Key and value are converted before any of them is refused.
    fn entry(&mut self, vm: &mut Vm<'_>, owner: Value, key: Value, value: Value) -> Result<(Tree, Tree)> {
        let object = match owner {
            Value::Object(object) => Some(object),
            _ => None,
        };
        if let Some(text @ Tree::String(_)) = self.plain(vm, key) {
            return Ok((text, self.member(vm, object, Step::Entry(key), value)?));
        }
        // A key is converted by its class only.
        let converted_key = match &self.converters {
            Some(converters) => converters.convert_key(vm, key)?,
            None => key,
        };
        self.path.push(Step::Entry(converted_key));
        let converted = self.converted(vm, value);
        let exported = match converted {
            // The value's error is reported below, so a placeholder does for the key.
            Err(_) => Ok(Tree::Null),
            Ok(value) => self.key(vm, owner, converted_key, value),
        };
        match exported {
            Ok(exported) => Ok((exported, self.converted_member(vm, object, converted)?)),
            Err(error) => {
                self.path.pop();
                Err(error)
            }
        }
    }

    /// Exports a converted key, and checks that the format accepts it. `value` is the entry's converted value.
    fn key(&mut self, vm: &mut Vm<'_>, owner: Value, key: Value, value: Value) -> Result<Tree> {
        // The key is exported on its own: outside the path, and without the format's checks of values.
        let path = std::mem::take(&mut self.path);
        let refusal = self.refusal.take();
        let exported = self.export_converted(vm, key);
        self.refusal = refusal;
        self.path = path;
        let exported = exported?;
        if !matches!(exported, Tree::String(_)) {
            self.check_key(vm, owner, &exported, value)?;
        }
        Ok(exported)
    }

    /// Evaluates all members of an object, before any of them is gone into.
    fn force_members(
        &mut self,
        vm: &mut Vm<'_>,
        object: ObjectId,
        listed: &[(MemberKey, MemberRef)],
    ) -> Result<()> {
        if vm.heap.object(object).is_module() {
            vm.verify(object)?;
        }
        // The order of evaluation can differ from the order of output.
        let ordered = vm.has_several_unevaluated(listed).then(|| vm.reordered(object, listed)).flatten();
        for &(key, place) in ordered.as_deref().unwrap_or(listed) {
            if let Err(error) = vm.force(object, place) {
                self.path.push(key);
                let error = self.with_path_hint(vm, Some(object), error);
                self.path.pop();
                return Err(error);
            }
        }
        Ok(())
    }

    /// Exports a `Dynamic`'s elements as a `Listing`, which a converter may replace if the format has no lists.
    fn as_listing(&mut self, vm: &mut Vm<'_>, object: ObjectId) -> Result<Tree> {
        let elements = vm.elements(object)?;
        let listing = vm.make_listing(&elements)?;
        let converted = self.converted(vm, listing)?;
        self.export_converted(vm, converted)
    }

    /// Exports the visible members of a `Dynamic`, `Listing`, `Mapping` or typed object.
    fn object(&mut self, vm: &mut Vm<'_>, object: ObjectId) -> Result<Tree> {
        let class = vm.heap.object(object).class;
        if vm.is_reference(object) {
            let format = self.refusal.as_ref().and_then(|refusal| refusal.mixed);
            return Err(vm.unrendered_reference(object, format)?);
        }
        let kind = vm.object_kind(class)?;
        let listed = vm.members_of(object);
        let conversions = if kind == ObjectKind::Typed && self.renderer.is_some() {
            vm.conversions_of(class)?
        } else {
            None
        };
        // Only the vector for this kind of object is filled.
        let room = |wanted| if kind == wanted { listed.len() } else { 0 };
        let mut properties = Vec::with_capacity(room(ObjectKind::Typed));
        let mut entries = Vec::with_capacity(room(ObjectKind::Mapping));
        let mut elements = Vec::with_capacity(room(ObjectKind::Listing));
        let mut members = Vec::with_capacity(room(ObjectKind::Dynamic));
        self.force_members(vm, object, &listed)?;
        // Refuse what the format cannot represent before descending into any member.
        self.check_inline(vm, object)?;
        if kind == ObjectKind::Listing && self.refuses_lists {
            self.check_value(vm, Value::Object(object))?;
        }
        if kind == ObjectKind::Dynamic && vm.element_count(object) > 0 {
            let keys: Vec<_> = listed.iter().map(|&(key, _)| key).collect();
            self.check_mixed(vm, object, &keys)?;
            if self.refuses_lists && !self.path.is_empty() {
                return self.as_listing(vm, object);
            }
        }
        for (key, place) in listed {
            let mut value = vm.force(object, place)?;
            match key {
                MemberKey::Property(mut symbol) => {
                    // `ConvertProperty` annotations may change both the name and the value.
                    if let (Some(renderer), Some(annotations)) =
                        (self.renderer, conversions.as_ref().and_then(|all| all.get(&symbol)))
                    {
                        (symbol, value) = vm.convert_property(renderer, annotations, symbol, value)?;
                    }
                    let name = vm.name_string(symbol);
                    let name = vm.heap.shared_text(name);
                    let tree = self.member_of_object(vm, object, key, value)?;
                    if kind == ObjectKind::Dynamic {
                        members.push(Member::Property(name, tree));
                    } else {
                        properties.push((name, tree));
                    }
                }
                MemberKey::Entry(key) => {
                    let (exported, tree) = self.entry(vm, Value::Object(object), key, value)?;
                    if kind == ObjectKind::Dynamic {
                        members.push(Member::Entry(exported, tree));
                    } else {
                        entries.push((exported, tree));
                    }
                }
                MemberKey::Element(_) => {
                    let tree = self.member_of_object(vm, object, key, value)?;
                    if kind == ObjectKind::Dynamic {
                        members.push(Member::Element(tree));
                    } else {
                        elements.push(tree);
                    }
                }
            }
        }
        Ok(match kind {
            ObjectKind::Dynamic => Tree::Dynamic(members),
            ObjectKind::Listing => Tree::Listing(elements),
            ObjectKind::Mapping => Tree::Mapping(entries),
            ObjectKind::Typed => Tree::Typed(Box::new(Typed { class: vm.class_name_of(class), properties })),
        })
    }
}
