//! Checks values against types. The items of listings and mappings are checked lazily, when they are read, so a check
//! may return a view: a wrapper of the object that carries the item type.

use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::Arc;

use super::amend::ObjectKind;
use super::force::Undefined;
use super::{Frame, Known, Resolved, Vm};
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::ClassKind;
use crate::ir::{Code, Ty, TyIx};
use crate::mutants::mutant;
use crate::value::{CheckId, ClassId, EnvId, ModuleId, ObjectId, TypeAliasId, Value};

/// The application of an alias to type arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct AppliedId(u32);

/// A type and what it needs to be checked later.
#[derive(Clone, Copy)]
pub(crate) struct TypeRef<'ir> {
    pub(crate) code: &'ir Code,
    pub(crate) ty: TyIx,
    pub(super) this: Value,
    pub(super) owner: ObjectId,
    pub(super) env: Option<EnvId>,
    /// The variables of the frame.
    pub(super) locals: Option<EnvId>,
    pub(super) alias: Option<AppliedId>,
}

/// The type arguments to which an alias was applied, with the frame that they are written in.
#[derive(Clone, Copy)]
struct Applied<'ir> {
    code: &'ir Code,
    args: &'ir [TyIx],
    /// Where the arguments are written. A check may come when that frame is gone, so its variables are kept.
    frame: Frame<'ir>,
    locals: Option<EnvId>,
}

/// The types of this evaluation that are checked lazily, and what is known of checks.
#[derive(Default)]
pub(crate) struct Checks<'ir> {
    pub(super) refs: Vec<TypeRef<'ir>>,
    /// Types that depend on nothing around them are one.
    pub(super) interned: FxHashMap<(usize, TyIx), CheckId>,
    applied: Vec<Applied<'ir>>,
    /// The default instances of classes.
    pub(super) instances: FxHashMap<ClassId, ObjectId>,
    /// Unchecked defaults of properties, which `new { … }` amends, by prototype and property name.
    pub(super) parents: FxHashMap<(ObjectId, pkl_parser::Symbol), Value>,
    /// Calls of deprecated methods that have been told: module, place and method.
    pub(super) warned: FxHashSet<(crate::ir::IrId, u32, usize)>,
    /// Aliases that are known not to contain themselves.
    pub(super) acyclic: FxHashSet<TypeAliasId>,
    /// Modules whose declarations have been verified.
    pub(super) verified: FxHashSet<ModuleId>,
    /// The objects of annotations that compute something, by module and place.
    pub(super) annotations: FxHashMap<(ModuleId, u32), Value>,
    /// Bodies whose properties objects of a class can have.
    pub(super) bodies: FxHashSet<(ClassId, usize)>,
}

impl Checks<'_> {
    /// The sizes of the tables of stored types, to which `release` rolls back.
    pub(super) fn mark(&self) -> (usize, usize) {
        (self.refs.len(), self.applied.len())
    }

    /// Forgets the types that were kept since, for values that are freed.
    pub(super) fn release(&mut self, (refs, applied): (usize, usize)) {
        self.refs.truncate(refs);
        self.applied.truncate(applied);
    }
}

/// How thorough a check is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    /// Members of listings and mappings are checked when they are read.
    Lazy {
        /// The value is an object that nothing else has seen.
        fresh: bool,
    },
    /// Everything is checked now.
    Eager,
}

impl<'ir> Vm<'ir> {
    /// Checks a value to a type; the result is the value, or a view of it that checks its members.
    pub(crate) fn check(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        self.check_value(value, code, ty, frame, false)
    }

    /// Like `check`. `fresh` says that nothing else has seen the object, so that it needs no view.
    pub(crate) fn check_value(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        fresh: bool,
    ) -> Result<Value> {
        let mode = if self.in_constraint { Mode::Eager } else { Mode::Lazy { fresh } };
        self.check_in(value, code, ty, frame, mode)
    }

    /// `value is type`
    pub(crate) fn is(&mut self, value: Value, code: &'ir Code, ty: TyIx, frame: &Frame<'ir>) -> Result<bool> {
        if self.admits(value, code, ty) {
            return Ok(true);
        }
        // `admits` and `refutes` are quick tests. The full check runs only if neither decides.
        if self.refutes(value, code, ty) {
            return Ok(false);
        }
        let result = self.attempt(|vm| vm.check_in(value, code, ty, frame, Mode::Eager));
        decide(result)
    }

    /// Checks a value in the given mode, trying the quick test first, and adds the type's place to any error.
    pub(super) fn check_in(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        if self.admits(value, code, ty) {
            return Ok(value);
        }
        let result = self.check_type(value, code, ty, frame, mode);
        result.map_err(|error| error.locate(code.module, code.type_spans[ty as usize]))
    }

    /// The full check, according to the kind of type.
    fn check_type(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        match &code.types[ty as usize] {
            Ty::Unknown | Ty::Variable(_) => Ok(value),
            Ty::Named { path, args, site } => match self.resolve_named(code.module, path, *site)? {
                Resolved::Class(class) => {
                    self.check_class(value, class)?;
                    if args.is_empty() { Ok(value) } else { self.check_args(value, code, args, frame, mode) }
                }
                Resolved::Alias(alias) => self.check_alias(value, alias, code, args, frame, mode),
            },
            Ty::Nullable(inner) => {
                if value.is_null() {
                    Ok(value)
                } else {
                    self.check_in(value, code, *inner, frame, mode)
                }
            }
            Ty::Constrained { base, slot, constraints } => {
                let value = self.check_in(value, code, *base, frame, mode)?;
                self.stack[frame.base + *slot as usize] = value;
                // Each constraint sees the value as `this`, through the variable in `slot`.
                for &constraint in constraints {
                    self.stack[frame.base + *slot as usize] = value;
                    let outer = std::mem::replace(&mut self.in_constraint, true);
                    let checked = self.check_constraint(value, code, constraint, frame);
                    self.in_constraint = outer;
                    checked?;
                }
                Ok(value)
            }
            Ty::Union { members, literals, .. } => match (literals, value) {
                (Some(literals), Value::String(id)) if literals.contains(self.heap.text(id)) => Ok(value),
                (Some(_), _) => {
                    // A lookup among the literals hashes the value, which evaluates all of it and can fail.
                    self.force_deep(value, Undefined::Fails).map_err(fatal)?;
                    Err(self.union_mismatch(value, code, ty)?)
                }
                (None, _) => self.check_union(value, code, ty, members, frame, mode),
            },
            Ty::StringLiteral(text) => match value {
                Value::String(id) if self.heap.text(id) == &**text => Ok(value),
                _ => Err(self.union_mismatch(value, code, ty)?),
            },
            Ty::Module(level) => {
                let (module, _) = self.at_level(frame, *level);
                let class = self.class_of(module)?;
                self.check_class(value, class)?;
                Ok(value)
            }
            Ty::Nothing => {
                let class = self.class_of(value)?;
                let name = self.class_name(class);
                let shown = self.show_shallow(value)?;
                let message = format!(
                    "Expected `nothing`, but got type `{name}`.\n\n`nothing` is typically used as the return type of functions that throw errors.\nValue: {shown}"
                );
                Err(Raised::new(ErrorCode::TypeMismatch, message))
            }
            Ty::AliasParameter(position) => {
                let check = |vm: &mut Self, code, ty, frame: &_| vm.check_in(value, code, ty, frame, mode);
                Ok(self.with_argument(frame, *position, check)?.unwrap_or(value))
            }
            Ty::Function { params, .. } => {
                let class = self.known(Known::function(params.len()))?;
                self.check_class(value, class)?;
                Ok(value)
            }
        }
    }

    /// Runs `work` with the type that a parameter of the enclosing alias stands for, if it stands for one.
    pub(super) fn with_argument<T>(
        &mut self,
        frame: &Frame<'ir>,
        position: u32,
        work: impl FnOnce(&mut Self, &'ir Code, TyIx, &Frame<'ir>) -> Result<T>,
    ) -> Result<Option<T>> {
        let Some(applied) = frame.alias.map(|id| self.checks.applied[id.0 as usize]) else { return Ok(None) };
        let Some(&ty) = applied.args.get(position as usize) else { return Ok(None) };
        let base = self.stack.len();
        if let Some(locals) = applied.locals {
            self.stack.extend_from_slice(self.heap.env_values(locals));
        }
        let result = work(self, applied.code, ty, &Frame { base, ..applied.frame });
        self.stack.truncate(base);
        result.map(Some)
    }

    /// Fails unless the value is an instance of `class` or of a subclass.
    pub(crate) fn check_class(&mut self, value: Value, class: ClassId) -> Result<()> {
        let actual = self.class_of(value)?;
        let refused = mutant!(SubclassRefused) && matches!(value, Value::Object(_));
        if actual == class || (self.is_subclass(actual, class) && !refused) {
            Ok(())
        } else {
            Err(self.mismatch(class, value)?)
        }
    }

    /// Evaluates one constraint, which yields a Boolean or a function to apply to the value, and fails unless it holds.
    fn check_constraint(
        &mut self,
        value: Value,
        code: &'ir Code,
        constraint: u32,
        frame: &Frame<'ir>,
    ) -> Result<()> {
        let mut result = self.eval(code, constraint, frame).map_err(fatal)?;
        if let Value::Function(_) = result {
            result = self
                .apply(result, &[value])
                .map_err(|error| fatal(error.locate(code.module, code.spans[constraint as usize])))?;
        }
        match result {
            Value::True => Ok(()),
            Value::False if mutant!(ConstraintsIgnored) => Ok(()),
            Value::False => {
                let module = self.store.module(code.module);
                let span = code.spans[constraint as usize];
                let shown = self.show_shallow(value)?;
                let text = span.text(&module.source);
                let message = format!("Type constraint `{text}` violated.\nValue: {shown}");
                Err(violated(message, text).locate(code.module, span))
            }
            other => {
                let class = self.class_of(other)?;
                let name = self.class_name(class);
                let shown = self.show_shallow(other)?;
                let message = format!(
                    "Expected value of type `Boolean` or `Function`, but got type `{name}`.\nValue: {shown}"
                );
                let error = wrong_type(message, "Boolean | Function", name);
                Err(fatal(error.locate(code.module, code.spans[constraint as usize])))
            }
        }
    }

    /// Checks a value against the type that an alias, applied to `args`, stands for.
    fn check_alias(
        &mut self,
        value: Value,
        alias: TypeAliasId,
        code: &'ir Code,
        args: &'ir [TyIx],
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        // Each alias counts towards the depth limit, so that a cyclic alias ends in a stack overflow error.
        self.enter()?;
        let (target, inner) = self.enter_alias(alias, code, args, frame).inspect_err(|_| self.leave())?;
        let ty = target.ty.expect("the code of a type has a type");
        let result = self.check_in(value, target, ty, &inner, mode);
        self.stack.truncate(inner.base);
        self.leave();
        result
    }

    /// The type that an alias stands for, and a frame on the stack in which it is checked.
    pub(super) fn enter_alias(
        &mut self,
        alias: TypeAliasId,
        code: &'ir Code,
        args: &'ir [TyIx],
        frame: &Frame<'ir>,
    ) -> Result<(&'ir Code, Frame<'ir>)> {
        self.check_stack()?;
        let record = self.heap.alias(alias);
        let ir = record.ir;
        let module = record.module;
        let target = self.store.alias_type(ir);
        let object = self.module_object(module)?;
        let owner = self.module(module).definer.unwrap_or(object);
        let applied = if args.is_empty() {
            None
        } else {
            let id = AppliedId(u32::try_from(self.checks.applied.len()).expect("memory is limited"));
            self.heap.charge(size_of::<Applied<'_>>());
            let variables = &self.stack[frame.base..frame.base + code.frame_size as usize];
            let locals = (!variables.is_empty()).then(|| self.heap.add_env(None, variables));
            self.checks.applied.push(Applied { code, args, frame: *frame, locals });
            Some(id)
        };
        let base = self.push_frame(target.frame_size);
        let inner = Frame { alias: applied, ..Frame::new(Value::Object(object), owner, None, base) };
        Ok((target, inner))
    }

    /// Checks the contents of a collection, pair or reference against its class's type arguments. A list, map or pair
    /// is copied if the check replaces one of its items with a view.
    fn check_args(
        &mut self,
        value: Value,
        code: &'ir Code,
        args: &'ir [TyIx],
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        match value {
            Value::List(_) | Value::Set(_) => {
                if self.is_trivial(code, args[0]) || mutant!(ListUnchecked) {
                    return Ok(value);
                }
                let items = self.collection_items(value).unwrap_or_default();
                // Hashing has already evaluated a set's items, so a lazy check would gain nothing.
                let mode = if matches!(value, Value::Set(_)) { Mode::Eager } else { mode };
                match self.check_all(&items, code, args[0], frame, mode)? {
                    None => Ok(value),

                    Some(checked) => Ok(Value::List(self.heap.add_list(checked))),
                }
            }
            Value::Map(id) => {
                let value_type = args.get(1).copied().unwrap_or(args[0]);
                let admits = |all: &[Value], ty| all.iter().all(|one| self.admits(*one, code, ty));
                if admits(self.heap.map_keys(id), args[0]) && admits(self.heap.map_values(id), value_type) {
                    return Ok(value);
                }
                let keys = self.heap.map_keys(id).to_vec();
                let values = self.heap.map_values(id).to_vec();
                let checked_keys = self.check_all(&keys, code, args[0], frame, Mode::Eager)?;
                let checked_values = self.check_all(&values, code, value_type, frame, mode)?;
                if checked_keys.is_none() && checked_values.is_none() {
                    return Ok(value);
                }
                let keys = checked_keys.unwrap_or(keys);
                let pairs: Vec<(Value, Value)> =
                    keys.into_iter().zip(checked_values.unwrap_or(values)).collect();
                self.make_map(&pairs)
            }
            Value::Pair(id) => {
                let (first, second) = *self.heap.pair(id);
                let new_first = self.check_in(first, code, args[0], frame, mode)?;
                let new_second =
                    self.check_in(second, code, args.get(1).copied().unwrap_or(args[0]), frame, mode)?;
                if identical(first, new_first) && identical(second, new_second) {
                    return Ok(value);
                }
                Ok(Value::Pair(self.heap.add_pair((new_first, new_second))))
            }
            Value::Object(object) if self.is_reference(object) => {
                self.check_reference(object, code, args, frame)?;
                Ok(value)
            }
            Value::Object(object) => {
                let kind = self.object_kind(self.heap.object(object).class)?;
                match kind {
                    ObjectKind::Listing => self.check_object(object, code, args[0], frame, mode),
                    ObjectKind::Mapping => {
                        // Keys are checked at once. Values may wait until they are read.
                        if !self.is_trivial(code, args[0]) {
                            let keys = self
                                .heap
                                .object(object)
                                .items
                                .map(|items| self.heap.items(items).keys.clone());
                            self.check_all(&keys.unwrap_or_default(), code, args[0], frame, Mode::Eager)?;
                        }
                        match args.get(1) {
                            Some(&ty) => self.check_object(object, code, ty, frame, mode),
                            None => Ok(value),
                        }
                    }
                    _ => Ok(value),
                }
            }
            _ => Ok(value),
        }
    }

    /// Checks values one by one; `None` if none of them changes by it.
    fn check_all(
        &mut self,
        values: &[Value],
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Option<Vec<Value>>> {
        let mode = if mode == Mode::Eager { mode } else { Mode::Lazy { fresh: false } };
        let mut changed: Option<Vec<Value>> = None;
        for (position, &value) in values.iter().enumerate() {
            self.tick()?;
            let checked = self.check_in(value, code, ty, frame, mode)?;
            match &mut changed {
                Some(changed) => changed.push(checked),
                None if identical(value, checked) => {}
                None => {
                    let mut copy = values[..position].to_vec();
                    copy.push(checked);
                    changed = Some(copy);
                }
            }
        }
        Ok(changed)
    }

    /// Whether a type accepts every value: `unknown`, a type variable or `Any`. Aliases are not followed.
    fn is_trivial(&mut self, code: &'ir Code, ty: TyIx) -> bool {
        match &code.types[ty as usize] {
            Ty::Unknown | Ty::Variable(_) => true,
            Ty::Nullable(inner) => self.is_trivial(code, *inner),
            Ty::Named { .. } => match self.resolve_type(code, ty) {
                Ok(Some(Resolved::Class(class))) => self.is_known(class, Known::Any),
                _ => false,
            },
            _ => false,
        }
    }

    /// Checks the elements or values of a listing or mapping, or sees to it that they are when read.
    fn check_object(
        &mut self,
        object: ObjectId,
        code: &'ir Code,
        ty: TyIx,
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        if self.is_trivial(code, ty) {
            return Ok(Value::Object(object));
        }
        let mode = if mutant!(ElementsCheckedEagerly) { Mode::Eager } else { mode };
        let Mode::Lazy { fresh } = mode else {
            let mut values = self.elements(object)?;
            values.extend(self.entries(object)?.into_iter().map(|(_, value)| value));
            for value in values {
                self.check_in(value, code, ty, frame, mode)?;
            }
            return Ok(Value::Object(object));
        };
        let check = self.type_ref(code, ty, frame);
        let record = self.heap.object(object);
        if record.check == Some(check) {
            return Ok(Value::Object(object));
        }
        // Only a new object without an item type can be changed in place. Any other gets a view.
        if fresh && record.check.is_none() {
            self.heap.object_mut(object).check = Some(check);
            return Ok(Value::Object(object));
        }
        Ok(Value::Object(self.view(object, check)))
    }

    /// The error for a value that is not an instance of `expected`.
    #[cold]
    pub(crate) fn mismatch(&mut self, expected: ClassId, value: Value) -> Result<Failure> {
        let name = self.class_name(expected);
        let actual = self.class_of(value)?;
        if name != self.class_name(actual) {
            return self.mismatch_text(&name, value);
        }
        // Two different classes have the same name, so the message names their modules.
        let place = |class: ClassId| {
            let record = self.heap.class(class);
            let word = if record.kind == ClassKind::Module { "by" } else { "in" };
            format!("`{name}` defined {word} module `{}`", self.module(record.module).ir.uri)
        };
        let expected = place(expected);
        let actual = place(actual);
        let message =
            format!("Module version conflict: Expected value of type {expected}, but got type {actual}.");
        Ok(Raised::new(ErrorCode::TypeMismatch, message))
    }

    /// The error for a value that is not an instance of a class of the base module.
    #[cold]
    pub(crate) fn not_of_class(&mut self, expected: Known, value: Value) -> Result<Failure> {
        let class = self.known(expected)?;
        self.mismatch(class, value)
    }

    /// Copies a string out of the heap, and fails for any other value.
    pub(crate) fn expect_text(&mut self, value: Value) -> Result<String> {
        match value {
            Value::String(id) => Ok(self.heap.text(id).to_owned()),
            other => Err(self.not_of_class(Known::String, other)?),
        }
    }

    /// The parts of a `Pair`, or a type error for any other value.
    pub(crate) fn expect_pair(&mut self, value: Value) -> Result<(Value, Value)> {
        match value {
            Value::Pair(id) => Ok(*self.heap.pair(id)),
            other => Err(self.not_of_class(Known::Pair, other)?),
        }
    }

    /// The error for a value that does not have the type that is written as `expected`.
    pub(crate) fn mismatch_text(&mut self, expected: &str, value: Value) -> Result<Failure> {
        if value.is_null() {
            let message = format!("Expected value of type `{expected}`, but got `null`.");
            return Ok(wrong_type(message, expected, "Null".into()));
        }
        let name = self.type_name(value)?;
        let shown = self.show_shallow(value)?;
        let message = format!("Expected value of type `{expected}`, but got type `{name}`.\nValue: {shown}");
        Ok(wrong_type(message, expected, name.into()))
    }
}

/// The error for a value of the class `actual`, where the type `expected` is declared.
pub(super) fn wrong_type(message: String, expected: &str, actual: Arc<str>) -> Failure {
    Raised::new(ErrorCode::TypeMismatch, message)
        .with_detail(Detail::WrongType { expected: expected.into(), actual })
}

/// The error for the constraint with this source text.
fn violated(message: String, source: &str) -> Failure {
    Raised::new(ErrorCode::ConstraintViolated, message)
        .with_detail(Detail::ViolatedConstraint { source: source.into() })
}

/// The error for an integer that is no byte.
pub(crate) fn not_a_byte(shown: &dyn std::fmt::Display) -> Failure {
    let source = "isBetween(0, 255)";
    violated(format!("Type constraint `{source}` violated.\nValue: {shown}"), source)
}

/// Marks an error as one that `is` and union checks must propagate, instead of taking it as a mismatch.
fn fatal(mut error: Failure) -> Failure {
    error.fatal = true;
    error
}

/// Whether an error says no more than that a value isn't of a type.
pub(super) fn is_type_mismatch(error: &Failure) -> bool {
    !error.fatal && matches!(error.code, ErrorCode::TypeMismatch | ErrorCode::ConstraintViolated)
}

/// Turns the result of a check into that of `is`: a mismatch is `false`, and any other error is propagated.
fn decide(result: Result<Value>) -> Result<bool> {
    match result {
        Ok(_) => Ok(true),
        Err(error) if is_type_mismatch(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Whether two values are one and the same.
fn identical(left: Value, right: Value) -> bool {
    match (left, right) {
        (Value::Object(a), Value::Object(b)) => a == b,
        (Value::List(a), Value::List(b)) => a == b,
        (Value::Set(a), Value::Set(b)) => a == b,
        (Value::Map(a), Value::Map(b)) => a == b,
        (Value::Pair(a), Value::Pair(b)) => a == b,
        // A check changes no other kind of value.
        _ => true,
    }
}
