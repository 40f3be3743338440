//! Calls methods and applies function values. Arguments lie on the value stack from an index `base` on, and become the
//! first variables of the callee's frame.

use pkl_parser::Symbol;
use smallvec::SmallVec;

use super::{Frame, Known, Memo, Vm};
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::{ClassMethod, Function, FunctionKind};
use crate::ir::{Code, ExprIx, Lambda, LambdaCode, Method, MethodKind, Parameter};
use crate::mutants::mutant;
use crate::value::{EnvId, FunctionId, ObjectId, Value};

/// The expression that makes a call, and its program.
pub(crate) type CallSite<'ir> = (&'ir Code, ExprIx);

/// Arguments that were taken from the stack.
type Arguments = SmallVec<Value, 5>;

/// The error for a call with the wrong number of arguments.
#[cold]
pub(crate) fn wrong_count(expected: usize, got: usize) -> Failure {
    Raised::new(
        ErrorCode::WrongArgumentCount,
        format!("Expected {expected} function arguments but got {got}."),
    )
}

impl<'ir> Vm<'ir> {
    /// Calls a method by name with the arguments from `base` on. The place is that of the call, if it is written
    /// in a program.
    pub(crate) fn call_method_at(
        &mut self,
        receiver: Value,
        name: Symbol,
        base: usize,
        place: Option<CallSite<'ir>>,
    ) -> Result<Value> {
        let found = self.method_of(receiver, name)?;
        self.call_found(found, receiver, base, place)
    }

    /// Looks up a method in the receiver's class. Callers do this first, so that an unknown method is reported before
    /// any argument is evaluated.
    #[inline(always)]
    pub(super) fn method_of(&mut self, receiver: Value, name: Symbol) -> Result<ClassMethod<'ir>> {
        let class = self.class_of(receiver)?;
        match self.heap.class(class).methods.get(&name).copied() {
            Some(found) => Ok(found),
            None => Err(self.unknown_method(class, name)),
        }
    }

    /// Calls a method that was found, with the arguments from `base` on.
    #[inline(always)]
    pub(super) fn call_found(
        &mut self,
        found: ClassMethod<'ir>,
        receiver: Value,
        base: usize,
        place: Option<CallSite<'ir>>,
    ) -> Result<Value> {
        self.warn_of_deprecated(found.method, place)?;
        let owner = self.class_definer(found.class);
        self.run_method(found.method, receiver, owner, None, base)
    }

    /// Calls a method by name.
    pub(crate) fn call_method(&mut self, receiver: Value, name: Symbol, args: &[Value]) -> Result<Value> {
        let base = self.stack.len();
        self.stack.extend_from_slice(args);
        self.call_method_at(receiver, name, base, None)
    }

    /// The method that a call without receiver means, which isn't in scope: one of `this`.
    pub(super) fn implicit_method(
        &mut self,
        code: &'ir Code,
        receiver: Value,
        name: Symbol,
    ) -> Result<ClassMethod<'ir>> {
        let class = self.class_of(receiver)?;
        match self.heap.class(class).methods.get(&name).copied() {
            Some(found) => Ok(found),
            None => Err(self.unknown_call(code, name, receiver)),
        }
    }

    /// Calls a top-level method of `pkl:base` with the arguments from `base` on.
    pub(crate) fn call_base(&mut self, name: Symbol, base: usize) -> Result<Value> {
        let module = self.base_module()?;
        let object = self.module_object(module)?;
        self.call_method_at(Value::Object(object), name, base, None)
    }

    /// The method that `super.name()` means.
    pub(super) fn super_method(&mut self, frame: &Frame<'ir>, name: Symbol) -> Result<ClassMethod<'ir>> {
        let owner = self.heap.object(frame.owner);
        // Only code in a class or module body, and not in an object body, can call `super.method()`.
        if !owner.is_prototype() {
            return Err(Raised::new(ErrorCode::InvalidMember, "Cannot invoke a supermethod from here."));
        }
        let class = self.heap.class(owner.class).superclass;
        let found = class.and_then(|class| self.heap.class(class).methods.get(&name).copied());
        match found {
            Some(found) => Ok(found),
            None => match class {
                Some(class) => Err(self.unknown_method(class, name)),
                None => {
                    let name = self.text_of(name);
                    let error =
                        Raised::new(ErrorCode::UnknownMethod, format!("Cannot find method `{name}`."));
                    Err(error.with_detail(Detail::UnknownMember { name, owner: None, similar: Vec::new() }))
                }
            },
        }
    }

    /// Warns that a method is deprecated, once for each call site.
    #[inline]
    pub(crate) fn warn_of_deprecated(
        &mut self,
        method: &'ir Method,
        place: Option<CallSite<'ir>>,
    ) -> Result<()> {
        match place {
            Some((code, ix)) if method.annotated => self.warn_of_annotated(method, code, ix),
            _ => Ok(()),
        }
    }

    /// Evaluates a method's annotations, and traces a warning for `@Deprecated` unless this call site has had one.
    #[cold]
    fn warn_of_annotated(&mut self, method: &'ir Method, code: &'ir Code, ix: ExprIx) -> Result<()> {
        let place = (code.module, code.spans[ix as usize].start, std::ptr::from_ref(method).addr());
        if !self.checks.warned.insert(place) {
            return Ok(());
        }
        let declared = self.store.module(method.module);
        let module = self.module_of(method.module);
        let annotations = declared.ast[method.ast].annotations;
        let deprecated = self.known(Known::Deprecated)?;
        for annotation in self.annotation_objects(module, &declared.scope, annotations)? {
            if self.class_of(annotation)? != deprecated {
                continue;
            }
            let message = self.store.symbol("message");
            let why = match self.read_property(annotation, message)? {
                Value::String(id) => format!(": {}", self.heap.text(id)),
                _ => String::new(),
            };
            let name = self.method_name(method);
            let caller = self.store.module(code.module);
            let (line, ..) = crate::store::line_of(caller, place.1);
            (self.trace)(&format!("WARN: Method `{name}` is deprecated{why} ({}, line {line})", caller.uri));
        }
        Ok(())
    }

    /// Runs a method whose arguments are on the stack from `base` on, and takes them off.
    pub(crate) fn run_method(
        &mut self,
        method: &'ir Method,
        this: Value,
        owner: ObjectId,
        env: Option<EnvId>,
        base: usize,
    ) -> Result<Value> {
        let got = self.stack.len() - base;
        // `function.apply(…)` applies the function directly, which checks the arguments against its own parameters.
        if let (Value::Function(function), MethodKind::External) = (this, method.kind)
            && method.name == self.words.apply
        {
            let args = Arguments::from(&self.stack[base..]);
            self.stack.truncate(base);
            return self.apply(Value::Function(function), &args);
        }
        if got != method.arity {
            let error = wrong_count(method.arity, got).locate(method.module, method.span);
            return Err(error.leave(|| self.method_name(method)));
        }
        self.enter()?;
        let result = self.run_method_body(method, this, owner, env, base);
        self.leave();
        self.stack.truncate(base);
        result
    }

    /// Checks the arguments' types, evaluates the method's body or calls its native, and checks the result's type.
    fn run_method_body(
        &mut self,
        method: &'ir Method,
        this: Value,
        owner: ObjectId,
        env: Option<EnvId>,
        base: usize,
    ) -> Result<Value> {
        let lowered = self.store.method_code(method);
        let code = &lowered.code;
        self.fill_frame(base, code.frame_size);
        let frame = Frame::new(this, owner, env, base);
        let leave = |vm: &Self, error: Failure| error.leave(|| vm.method_name(method));
        if !mutant!(ArgumentsUnchecked) {
            self.check_arguments(&lowered.params, code, &frame).map_err(|error| leave(self, error))?;
        }
        let result = match method.kind {
            MethodKind::Expr(_) => self.eval(code, code.root, &frame),
            // A failure inside a library method is shown at the call.
            MethodKind::External => {
                let native = self.native_method(method, owner)?;
                return match self.stack[base..base + method.arity] {
                    [] => self.run_native(native, method.name, this, &[]),
                    [only] => self.run_native(native, method.name, this, &[only]),
                    ref several => {
                        let args = Arguments::from(several);
                        self.run_native(native, method.name, this, &args)
                    }
                };
            }
            MethodKind::Abstract => {
                let message = format!("Cannot invoke abstract method `{}`.", self.method_name(method));
                Err(Raised::new(ErrorCode::InvalidMember, message).locate(method.module, method.span))
            }
        };
        // `admits` is a quick test by class. The full check runs only if that is not conclusive.
        let checked = match (result, lowered.result) {
            (Ok(value), Some(ty)) if !self.admits(value, code, ty) => self.check(value, code, ty, &frame),
            (result, _) => result,
        };
        checked.map_err(|error| leave(self, error))
    }

    /// The Rust implementation of an `external` method, cached after the first call.
    fn native_method(&mut self, method: &'ir Method, owner: ObjectId) -> Result<crate::native::NativeMethod> {
        if let Memo::Native(native) = self.memo(method.site) {
            return Ok(native);
        }
        self.find_native_method(method, owner)
    }

    /// Looks up an `external` method in the table of natives by its qualified name, and caches it.
    #[cold]
    fn find_native_method(
        &mut self,
        method: &'ir Method,
        owner: ObjectId,
    ) -> Result<crate::native::NativeMethod> {
        let name = self.native_name(owner, method.name);
        match crate::native::method(&name) {
            Some(native) => {
                self.remember(method.site, Memo::Native(native));
                Ok(native)
            }
            None => Err(Raised::new(ErrorCode::Unsupported, format!("Method `{name}` is not supported."))),
        }
    }

    /// The value of an `external` property.
    pub(crate) fn native_property(
        &mut self,
        member: &'ir crate::ir::Member,
        definer: ObjectId,
        this: Value,
    ) -> Result<Value> {
        let place = std::ptr::from_ref(member).addr();
        let symbol = member.name.expect("an external property has a name");
        if let Some(&native) = self.natives.get(&place) {
            return self.run_native(native, symbol, this, &[]);
        }
        let name = self.native_name(definer, symbol);
        match crate::native::property(&name) {
            Some(native) => {
                self.natives.insert(place, native);
                self.run_native(native, symbol, this, &[])
            }
            None => Err(Raised::new(ErrorCode::Unsupported, format!("Property `{name}` is not supported."))),
        }
    }

    /// The name by which a native implementation is registered: `module#Class.member`, `module#member`.
    fn native_name(&self, owner: ObjectId, name: Symbol) -> String {
        let class = self.heap.class(self.heap.object(owner).class);
        let module = self.module(class.module).ir;
        let name = self.text_of(name);
        match class.kind {
            crate::heap::ClassKind::Module => format!("{}#{name}", module.name),
            crate::heap::ClassKind::Declared => {
                format!("{}#{}.{name}", module.name, self.text_of(class.name))
            }
        }
    }

    /// Applies a function value.
    pub(crate) fn apply(&mut self, function: Value, args: &[Value]) -> Result<Value> {
        self.apply_in_loop(function, args)
    }

    /// Like [`Vm::apply`], but always inlined, for the few natives whose loops dominate run time.
    #[inline(always)]
    pub(crate) fn apply_in_loop(&mut self, function: Value, args: &[Value]) -> Result<Value> {
        let Value::Function(id) = function else {
            return Err(self.not_of_class(Known::Function, function)?);
        };
        self.apply_function(id, args)
    }

    /// Applies a function.
    #[inline(always)]
    pub(crate) fn apply_function(&mut self, id: FunctionId, args: &[Value]) -> Result<Value> {
        // Fast path: an already lowered lambda whose only variables are its untyped parameters.
        if let FunctionKind::Lambda { lambda, this, owner, env, alias } = self.heap.function(id).kind
            && let Some(LambdaCode { code, is_plain: true, .. }) = lambda.code.get()
            && lambda.arity == args.len()
        {
            self.enter()?;
            let base = self.stack.len();
            self.stack.extend(args.iter().copied());
            let frame = Frame { alias, ..Frame::new(this, owner, env, base) };
            let result = self.eval(code, code.root, &frame);
            self.stack.truncate(base);
            self.leave();
            return result.map_err(|error| error.leave(|| self.function_name(lambda.module)));
        }
        self.check_and_apply(id, args)
    }

    /// The general path of `apply_function`: checks the number of arguments, then runs any kind of function.
    #[inline(never)]
    fn check_and_apply(&mut self, id: FunctionId, args: &[Value]) -> Result<Value> {
        let function = self.heap.function(id);
        if function.arity != args.len() {
            let error = wrong_count(function.arity, args.len());
            return Err(match function.kind {
                FunctionKind::Lambda { lambda, .. } => {
                    error.locate(lambda.module, lambda.span).leave(|| self.function_name(lambda.module))
                }
                _ => error,
            });
        }
        self.enter()?;
        let result = match self.heap.function(id).kind {
            FunctionKind::Lambda { lambda, this, owner, env, alias } => {
                self.run_lambda(lambda, this, owner, env, alias, args)
            }
            rare => self.run_function(rare, args),
        };
        self.leave();
        result
    }

    /// Runs a function according to its kind. The caller has checked the number of arguments.
    #[inline(never)]
    fn run_function(&mut self, kind: FunctionKind<'ir>, args: &[Value]) -> Result<Value> {
        match kind {
            FunctionKind::Identity(None) => Ok(args[0]),
            FunctionKind::Identity(Some(check)) => self.check_member(check, args[0]),
            FunctionKind::TypeDefault(check) => self.default_of_check(check),
            FunctionKind::Lambda { lambda, this, owner, env, alias } => {
                self.run_lambda(lambda, this, owner, env, alias, args)
            }
            FunctionKind::Amended { base: inner, body, this, owner, env, locals, arguments } => {
                // `(function) { body }`: call the original function, then amend its result with the body.
                let mut parent = self.check_and_apply(inner, args)?;
                if mutant!(AmendedFunctionForgets)
                    && let FunctionKind::Amended { base, .. } = self.heap.function(inner).kind
                {
                    parent = self.check_and_apply(base, args)?;
                }
                // If this function was itself such a result, the body's parameters are the first call's arguments.
                let earlier = arguments.map(|id| Arguments::from(self.heap.env_values(id)));
                let args = earlier.as_deref().unwrap_or(args);
                let base = self.stack.len();
                if let Some(locals) = locals {
                    self.stack.extend_from_slice(self.heap.env_values(locals));
                }
                let frame = Frame::new(this, owner, env, base);
                let wanted = self.store.body(body).params.len();
                let has_params = wanted > 0;
                if has_params && wanted != args.len() {
                    let message =
                        format!("Expected a function with {wanted} parameters, but got {}.", args.len());
                    let lowered = self.store.body(body);
                    return Err(Raised::new(ErrorCode::WrongArgumentCount, message)
                        .locate(lowered.module, lowered.span)
                        .leave(|| self.function_name(lowered.module)));
                }
                let result = match parent {
                    Value::Null(default) => {
                        // Amending null amends the default that it carries, or else an empty `Dynamic`.
                        let object = match default.map(|id| *self.heap.null_default(id)) {
                            Some(Value::Object(object)) => object,
                            _ => self.empty_dynamic()?,
                        };
                        self.amend_object(object, body, &frame, if has_params { args } else { &[] })
                            .map(Value::Object)
                    }
                    Value::Object(object) => self
                        .amend_object(object, body, &frame, if has_params { args } else { &[] })
                        .map(Value::Object),
                    Value::Function(next) if has_params => {
                        // The result is a function again, so the amendment waits for its call, and keeps the arguments.
                        let arguments = Some(self.heap.add_env(None, args));
                        let kind =
                            FunctionKind::Amended { base: next, body, this, owner, env, locals, arguments };
                        let arity = self.heap.function(next).arity;
                        Ok(Value::Function(self.heap.add_function(Function { arity, kind })))
                    }
                    other => self.amend(other, body, &frame),
                };
                self.stack.truncate(base);
                result.map_err(|error| {
                    let lowered = self.store.body(body);
                    error.locate(lowered.module, lowered.span).leave(|| self.function_name(lowered.module))
                })
            }
        }
    }

    /// Evaluates a lambda's body in a new frame, after checking the arguments' types.
    #[inline(always)]
    fn run_lambda(
        &mut self,
        lambda: &'ir Lambda,
        this: Value,
        owner: ObjectId,
        env: Option<EnvId>,
        alias: Option<super::types::AppliedId>,
        args: &[Value],
    ) -> Result<Value> {
        let LambdaCode { params, code, .. } = self.store.lambda_code(lambda);
        let base = self.stack.len();
        for &arg in args {
            self.stack.push(arg);
        }
        self.fill_frame(base, code.frame_size);
        let frame = Frame { alias, ..Frame::new(this, owner, env, base) };
        let result =
            self.check_arguments(params, code, &frame).and_then(|()| self.eval(code, code.root, &frame));
        self.stack.truncate(base);
        result.map_err(|error| error.leave(|| self.function_name(lambda.module)))
    }

    /// Checks the first variables of a frame to the types of parameters.
    #[inline(always)]
    fn check_arguments(&mut self, params: &[Parameter], code: &'ir Code, frame: &Frame<'ir>) -> Result<()> {
        for (param, position) in params.iter().zip(frame.base..) {
            if let Some(ty) = param.ty
                && !self.admits(self.stack[position], code, ty)
            {
                self.stack[position] = self.check(self.stack[position], code, ty, frame)?;
            }
        }
        Ok(())
    }
}
