//! The interpreter's core: evaluates an IR expression in a frame. `mutant!` marks a deliberate bug for mutation tests,
//! and is false in normal builds.

use super::native_calls::Call;
use super::{Frame, Known, Memo, Vm};
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::{Function, FunctionKind, PropertyKey};
use crate::host::TraceMode;
use crate::ir::{BinaryOp, Code, Expr, ExprIx, Inferred, Lambda, Lexical, Site};
use crate::mutants::mutant;
use crate::value::{EnvId, FunctionId, ObjectId, Value};

/// How many parameters a function literal may have.
const MAX_PARAMETERS: usize = 5;

impl<'ir> Vm<'ir> {
    /// Evaluates an expression; an error learns where it happened.
    #[inline(never)]
    pub(crate) fn eval(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        // Freeing temporary values costs time, so it starts only once the heap is large.
        if self.heap.has_taken(self.frees_from) && code.exprs[ix as usize].may_leave_garbage() {
            return self.eval_in_region(code, ix, frame);
        }
        self.eval_inner(code, ix, frame).map_err(|error| error.locate(code.module, code.spans[ix as usize]))
    }

    /// Evaluates an expression, and frees what was made on the way if its value needs none of it. Whatever the
    /// callers hold is older, so they need not tell what that is.
    #[inline(never)]
    fn eval_in_region(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        let region = self.heap.begin_region();
        let types = self.checks.mark();
        let result = self.eval_inner(code, ix, frame);
        if let Some(value) = self.heap.end_region(&region, result.as_ref().ok().copied()) {
            self.checks.release(types);
            return Ok(value);
        }
        result.map_err(|error| error.locate(code.module, code.spans[ix as usize]))
    }

    /// Like [`Vm::eval`], but handles variables and integer literals inline, since most operands are one of those.
    #[inline(always)]
    fn operand(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        match code.exprs[ix as usize] {
            Expr::Local(slot) => Ok(self.stack[frame.base + slot as usize]),
            Expr::Int(value) => Ok(Value::Int(value)),
            _ => self.eval(code, ix, frame),
        }
    }

    /// Evaluates the most frequent kinds of expression, and leaves the others to `eval_rare`.
    #[inline(always)]
    fn eval_inner(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        match &code.exprs[ix as usize] {
            Expr::Null => Ok(Value::NULL),
            Expr::Bool(value) => Ok(Value::boolean(*value)),
            Expr::Int(value) => Ok(Value::Int(*value)),
            Expr::Float(value) => Ok(Value::Float(*value)),
            Expr::String(text, site) => Ok(Value::String(self.literal(text, *site))),
            Expr::Local(slot) => Ok(self.stack[frame.base + *slot as usize]),
            Expr::Captured { depth, index } => Ok(self.captured(frame.env, *depth, *index)),
            Expr::This => Ok(frame.this),
            Expr::Binary { op, left, right } => self.binary(code, *op, *left, *right, frame),
            Expr::If { condition, then, otherwise } => {
                // Separate calls compile to a branch, which the processor can predict before the condition is known.
                if self.eval_condition(code, *condition, frame)? {
                    self.operand(code, *then, frame)
                } else {
                    self.eval(code, *otherwise, frame)
                }
            }
            Expr::Lexical(lexical) => self.lexical(code, *lexical, frame),
            Expr::CallLexical { level, name, args } => {
                let (this, _) = self.at_level(frame, *level);
                let found = self.method_of(this, *name)?;
                let base = self.push_args(code, args, frame)?;
                self.call_found(found, this, base, Some((code, ix)))
            }
            Expr::CallLocal { level, method, args } => {
                let (this, owner) = self.at_level(frame, *level);
                let base = self.push_args(code, args, frame)?;
                // A local method sees the variables that its object's body captured.
                let env = self.heap.object(owner).env;
                self.warn_of_deprecated(method, Some((code, ix)))?;
                self.run_method(method, this, owner, env, base)
            }
            Expr::CallMethod { receiver, name, args, null_safe } => {
                let receiver = self.operand(code, *receiver, frame)?;
                if *null_safe && receiver.is_null() {
                    return Ok(Value::NULL);
                }
                self.call_on(receiver, &Call { code, ix, name: *name, args }, frame)
            }
            Expr::Property { receiver, name, null_safe } => {
                let receiver = self.operand(code, *receiver, frame)?;
                if *null_safe && receiver.is_null() {
                    Ok(Value::NULL)
                } else if self.watch.names.is_empty() {
                    self.read_property(receiver, *name)
                } else {
                    self.read_watched(receiver, *name, code, ix, frame)
                }
            }
            Expr::Let { slot, ty, value, body } => {
                let mut value = self.eval(code, *value, frame)?;
                if let Some(ty) = ty {
                    value = self.check(value, code, *ty, frame)?;
                }
                self.stack[frame.base + *slot as usize] = value;
                self.eval(code, *body, frame)
            }
            Expr::Lambda(lambda) if lambda.arity <= MAX_PARAMETERS => {
                Ok(Value::Function(self.closure(lambda, frame)))
            }
            Expr::Is { operand, ty } => {
                let value = self.operand(code, *operand, frame)?;
                Ok(Value::boolean(self.is(value, code, *ty, frame)?))
            }
            Expr::Interpolated(parts) => self.interpolate(code, parts, frame),
            other => self.eval_rare(code, other, ix, frame),
        }
    }

    /// Evaluates the kinds of expression that `eval_inner` does not handle.
    #[inline(never)]
    #[allow(clippy::too_many_lines, reason = "one arm for each kind of expression")]
    fn eval_rare(
        &mut self,
        code: &'ir Code,
        expr: &'ir Expr,
        ix: ExprIx,
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        match expr {
            Expr::ThisAt(1) if mutant!(WrongOuter) => Ok(frame.this),
            Expr::ThisAt(level) => Ok(self.at_level(frame, *level).0),
            Expr::Sometimes { lexical, otherwise } => {
                // A local inside a generator exists only if the generator ran for this very object.
                let (_, owner) = self.at_level(frame, lexical.level);
                let found = self.heap.find_property(owner, lexical.key);
                if found.is_some_and(|index| self.heap.slot(index).definer == owner) {
                    self.lexical(code, *lexical, frame)
                } else {
                    self.eval(code, *otherwise, frame)
                }
            }
            Expr::Implicit { name, this } => {
                let this = self.implicit_this(code, *this, frame)?;
                match self.find_property(this, *name)? {
                    Some(value) => {
                        self.note_read(this, *name, value, code, ix, frame);
                        Ok(value)
                    }
                    None => Err(self.unknown_name(code, *name, this)),
                }
            }
            Expr::Base { name, site } => self.base_property(*name, *site),
            Expr::SuperProperty { name } => {
                match self.super_property(frame.owner, PropertyKey::Named(*name), frame.this)? {
                    Some(value) => Ok(value),
                    None => Ok(Value::Object(self.empty_dynamic()?)),
                }
            }
            Expr::SuperSubscript(index) => {
                let key = self.eval(code, *index, frame)?;
                match self.super_item(frame.owner, key, frame.this)? {
                    Some(value) => Ok(value),
                    None => self.default_item(&Frame { key, ..*frame }),
                }
            }
            Expr::Inherited => self.inherited(frame),
            Expr::InferredParent(inferred) => self.inferred_parent(code, *inferred, frame),
            Expr::TypeDefault => self.declared_default(frame),
            Expr::CallBase { name, args } => {
                let base = self.push_args(code, args, frame)?;
                self.call_base(*name, base)
            }
            Expr::CallImplicit { name, args, this } => {
                let this = self.implicit_this(code, *this, frame)?;
                let found = self.implicit_method(code, this, *name)?;
                let base = self.push_args(code, args, frame)?;
                self.call_found(found, this, base, Some((code, ix)))
            }
            Expr::CallSuper { name, args } => {
                let found = self.super_method(frame, *name)?;
                let base = self.push_args(code, args, frame)?;
                let definer = self.class_definer(found.class);
                let this = if mutant!(SuperMethodReceiver) { Value::Object(definer) } else { frame.this };
                self.call_found(found, this, base, Some((code, ix)))
            }
            Expr::Collect { kind, args } => self.collect(code, *kind, args, frame),
            Expr::Subscript { receiver, index } => {
                let receiver = self.eval(code, *receiver, frame)?;
                let index = self.eval(code, *index, frame)?;
                self.subscript(receiver, index)
            }
            Expr::NonNull(operand) => {
                let value = self.eval(code, *operand, frame)?;
                if value.is_null() {
                    return Err(Raised::new(
                        ErrorCode::TypeMismatch,
                        "Expected a non-null value, but got `null`.",
                    ));
                }
                Ok(value)
            }
            Expr::Unary { op, operand } => {
                let value = self.eval(code, *operand, frame)?;
                self.unary(*op, value)
            }
            Expr::As { operand, ty } => {
                let value = self.eval(code, *operand, frame)?;
                self.check(value, code, *ty, frame)
            }
            Expr::Lambda(_) => {
                let message = "Function literals can have at most five parameters.";
                Err(Raised::new(ErrorCode::InvalidDeclaration, message))
            }
            Expr::New { ty, body } => {
                // `new T { … }` amends the default value of `T`.
                let parent = self.instance_parent(code, *ty, frame)?;
                let value = match body {
                    Some(body) => self.amend(parent, body, frame)?,
                    None => parent,
                };
                self.check_made(value, code, *ty, frame)
            }
            Expr::Amend { receiver, body } => {
                let parent = self.eval(code, *receiver, frame)?;
                self.amend(parent, body, frame)
            }
            Expr::Throw(message) => {
                let message = self.eval(code, *message, frame)?;
                match message {
                    Value::String(id) => Err(Raised::new(ErrorCode::Thrown, self.heap.text(id))),
                    other => Err(self.invalid_operand("throw", other)?),
                }
            }
            Expr::Trace(value) => self.traced(code, *value, ix, frame),
            Expr::Import { uri, glob, site } => match self.memo(*site) {
                Memo::Value(value) => Ok(value),
                _ => {
                    let ir = self.store.module(code.module);
                    let value = self.import(ir, uri, *glob)?;
                    self.remember(*site, Memo::Value(value));
                    Ok(value)
                }
            },
            Expr::Read { kind, uri } => {
                let uri = self.eval(code, *uri, frame)?;
                self.read(code.module, *kind, uri)
            }
            Expr::NotConst(what) => Err(self.not_const(*what)),
            Expr::ConstMember { receiver, member, then } => {
                let receiver = self.eval(code, *receiver, frame)?;
                self.check_const(receiver, *member)?;
                self.eval(code, *then, frame)
            }
            Expr::Misplaced(word) => {
                let message = match *word {
                    "outer" => "Top-level scope does not have an outer scope.".to_owned(),
                    word => format!("`{word}` cannot be used here."),
                };
                Err(Raised::new(ErrorCode::InvalidMember, message))
            }
            Expr::Null
            | Expr::Bool(_)
            | Expr::Int(_)
            | Expr::Float(_)
            | Expr::String(..)
            | Expr::Local(_)
            | Expr::Captured { .. }
            | Expr::This
            | Expr::Binary { .. }
            | Expr::If { .. }
            | Expr::Lexical(_)
            | Expr::CallLexical { .. }
            | Expr::CallLocal { .. }
            | Expr::CallMethod { .. }
            | Expr::Property { .. }
            | Expr::Is { .. }
            | Expr::Interpolated(_)
            | Expr::Let { .. } => unreachable!("handled by the caller"),
        }
    }

    /// Like [`Vm::operand`], and also inline for string literals and lambdas, the usual arguments of library methods.
    #[inline(always)]
    pub(super) fn eval_argument(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        match &code.exprs[ix as usize] {
            Expr::String(text, site) => Ok(Value::String(self.literal(text, *site))),
            Expr::Lambda(lambda) if lambda.arity <= MAX_PARAMETERS => {
                Ok(Value::Function(self.closure(lambda, frame)))
            }
            _ => self.operand(code, ix, frame),
        }
    }

    /// A condition, which must be a `Boolean`.
    #[inline(always)]
    pub(crate) fn eval_condition(&mut self, code: &'ir Code, ix: ExprIx, frame: &Frame<'ir>) -> Result<bool> {
        match self.eval(code, ix, frame)? {
            Value::False => Ok(false),
            Value::True => Ok(true),
            other => {
                Err(self.not_of_class(Known::Boolean, other)?.locate(code.module, code.spans[ix as usize]))
            }
        }
    }

    /// Reads the captured variable `index` of the environment that is `depth` levels out from `env`.
    #[inline]
    fn captured(&self, env: Option<EnvId>, depth: u32, index: u32) -> Value {
        let mut id = env.expect("code that uses captured variables has them");
        if mutant!(WrongCapture)
            && depth > 0
            && let Some(&value) = self.heap.env_values(id).get(index as usize)
        {
            return value;
        }
        for _ in 0..depth {
            id = self.heap.env_parent(id).expect("an environment is as deep as its scopes");
        }
        self.heap.env_values(id)[index as usize]
    }

    /// The receiver and the definer so many objects outward.
    #[inline]
    pub(crate) fn at_level(&self, frame: &Frame<'ir>, level: u32) -> (Value, ObjectId) {
        let mut this = frame.this;
        let mut owner = frame.owner;
        for _ in 0..level {
            let object = self.heap.object(owner);
            this = object.enclosing_this;
            owner = object.enclosing_owner.unwrap_or(owner);
        }
        (this, owner)
    }

    /// Reads a property of a lexically enclosing object.
    fn lexical(&mut self, code: &'ir Code, lexical: Lexical, frame: &Frame<'ir>) -> Result<Value> {
        let (this, owner) = self.at_level(frame, lexical.level);
        if let Value::Object(object) = this
            && let Some(index) = self.heap.find_property(object, lexical.key)
        {
            return self.force(object, super::MemberRef::Property(index));
        }
        match lexical.key {
            PropertyKey::Named(name) => match self.find_property(this, name)? {
                Some(value) => Ok(value),
                None => Err(self.unknown_name(code, name, this)),
            },
            // A local of a class whose instances aren't objects, or of a prototype.
            PropertyKey::Local(_) => match self.heap.find_property(owner, lexical.key) {
                Some(index) => {
                    let slot = *self.heap.slot(index);
                    self.run_member(slot.member, slot.definer, slot.env, this, Value::NULL)
                }
                None => Err(self.unknown_property(this, lexical.name)?),
            },
        }
    }

    /// The receiver of an unqualified name: the variable `this` in a constraint or predicate, otherwise the frame's.
    fn implicit_this(&mut self, code: &'ir Code, this: Option<ExprIx>, frame: &Frame<'ir>) -> Result<Value> {
        match this {
            Some(variable) => self.eval(code, variable, frame),
            None => Ok(frame.this),
        }
    }

    /// Reads a top-level property of `pkl:base`, and caches it for `site`.
    fn base_property(&mut self, name: pkl_parser::Symbol, site: Site) -> Result<Value> {
        if let Memo::Value(value) = self.memo(site) {
            return Ok(value);
        }
        let base = self.base_module()?;
        let object = self.module_object(base)?;
        let value = self.read_property(Value::Object(object), name)?;
        self.remember(site, Memo::Value(value));
        Ok(value)
    }

    /// Puts arguments on the stack and returns where they begin.
    #[inline(always)]
    pub(super) fn push_args(
        &mut self,
        code: &'ir Code,
        args: &[ExprIx],
        frame: &Frame<'ir>,
    ) -> Result<usize> {
        let base = self.stack.len();
        for &arg in args {
            let value = self.operand(code, arg, frame)?;
            self.stack.push(value);
        }
        Ok(base)
    }

    /// Creates a function value for a lambda, capturing the frame's visible variables.
    #[inline(never)]
    fn closure(&mut self, lambda: &'ir Lambda, frame: &Frame<'ir>) -> FunctionId {
        // Once the lambda has been lowered, it is known whether capturing can be skipped.
        let needs_none = lambda.code.get().is_some_and(|code| !code.captures);
        let env = if lambda.visible == 0 || needs_none {
            frame.env
        } else {
            let values = &self.stack[frame.base..frame.base + lambda.visible as usize];
            Some(self.heap.add_env(frame.env, values))
        };
        let kind =
            FunctionKind::Lambda { lambda, this: frame.this, owner: frame.owner, env, alias: frame.alias };
        self.heap.add_function(Function { arity: lambda.arity, kind })
    }

    /// Evaluates `trace(value)`: reports the source text and the value to the host, and returns the value.
    fn traced(&mut self, code: &'ir Code, value: ExprIx, ix: ExprIx, frame: &Frame<'ir>) -> Result<Value> {
        let result = self.eval(code, value, frame)?;
        let shown = match self.trace_mode {
            TraceMode::Compact => self.show(result)?,
            TraceMode::Pretty => self.show_lines(result)?,
        };
        let module = self.store.module(code.module);
        let span = code.spans[value as usize];
        let (line, ..) = crate::store::line_of(module, code.spans[ix as usize].start);
        let source = span.text(&module.source);
        let told = match self.trace_mode {
            TraceMode::Compact => format!("{source} = {shown} "),
            TraceMode::Pretty => super::show::equation(source, &shown),
        };
        (self.trace)(&format!("TRACE: {told}({}, line {line})", module.uri));
        Ok(result)
    }

    /// The value that `member { … }` amends: the parent's definition of the member, or else its default.
    fn inherited(&mut self, frame: &Frame<'ir>) -> Result<Value> {
        let member = frame.member.expect("only a member's own code refers to what it inherits");
        // Only a property has a key. An element or entry is identified by `frame.key`.
        if let Some(key) = member.key {
            return match self.super_property(frame.owner, key, frame.this)? {
                Some(value) => Ok(value),
                None => self.declared_default(frame),
            };
        }
        match self.super_item(frame.owner, frame.key, frame.this)? {
            Some(value) => Ok(value),
            None => self.default_item(frame),
        }
    }

    /// Applies the receiver's `default` function to the key or index that is being defined.
    fn default_item(&mut self, frame: &Frame<'ir>) -> Result<Value> {
        match self.find_property(frame.this, self.words.default)? {
            Some(Value::Function(_)) if mutant!(DefaultIgnored) => Ok(Value::Object(self.empty_dynamic()?)),
            Some(function @ Value::Function(_)) if mutant!(DefaultKeyWrong) => {
                self.apply(function, &[Value::Int(0)])
            }
            Some(function @ Value::Function(_)) => self.apply(function, &[frame.key]).map_err(|mut error| {
                // Attribute a missing value to `default`, so that the renderer can add the path as a hint.
                if let (ErrorCode::UndefinedValue, None, Value::Object(object)) =
                    (error.code, error.undefined, frame.this)
                {
                    error.undefined = Some((object, self.words.default));
                }
                error
            }),
            Some(other) => Ok(other),
            None => Ok(Value::Object(self.empty_dynamic()?)),
        }
    }

    /// The value that a `new { … }` without a type amends.
    fn inferred_parent(&mut self, code: &'ir Code, inferred: Inferred, frame: &Frame<'ir>) -> Result<Value> {
        match (inferred, frame.member) {
            (Inferred::Type(ty), _) => match self.default_of_type(code, ty, frame)? {
                Some(value) => Ok(value),
                None => Err(unknown_parent()),
            },
            (Inferred::Dynamic, _) => self.empty_dynamic().map(Value::Object),
            (Inferred::Member, Some(member)) if member.key.is_none() => self.default_item(frame),
            (Inferred::Member, Some(_)) => self.property_default(frame),
            _ => Err(unknown_parent()),
        }
    }

    /// Evaluates a binary operator. `&&`, `||` and `??` evaluate their right operand only when it is needed.
    fn binary(
        &mut self,
        code: &'ir Code,
        op: BinaryOp,
        left: ExprIx,
        right: ExprIx,
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        let left = self.operand(code, left, frame)?;
        match op {
            BinaryOp::And | BinaryOp::Or => {
                let (Value::False | Value::True) = left else {
                    return Err(self.invalid_left_operand(op.as_str(), left)?);
                };
                // Short circuit: `true || …` or `false && …`.
                if left.is_true() == (op == BinaryOp::Or) {
                    if mutant!(LogicIsEager) {
                        self.eval(code, right, frame)?;
                    }
                    return Ok(left);
                }
                let right = self.eval(code, right, frame)?;
                match right {
                    Value::False | Value::True => Ok(right),
                    _ => Err(self.invalid_operands(op.as_str(), left, right)?),
                }
            }
            BinaryOp::Coalesce => {
                if left.is_null() {
                    return self.eval(code, right, frame);
                }
                if mutant!(CoalesceIsEager) {
                    self.eval(code, right, frame)?;
                }
                Ok(left)
            }
            BinaryOp::Pipe => {
                let right = self.eval(code, right, frame)?;
                match right {
                    Value::Function(_) => self.apply(right, &[left]),
                    _ => Err(self.invalid_operands("|>", left, right)?),
                }
            }
            _ => match (left, self.operand(code, right, frame)?) {
                (Value::Int(left), Value::Int(right)) => self.operate_ints(op, left, right),
                (_, right) => self.operate(op, left, right),
            },
        }
    }
}

/// The error for a `new { … }` whose parent cannot be inferred.
pub(super) fn unknown_parent() -> crate::error::Failure {
    Raised::new(ErrorCode::UnknownParent, "Cannot tell which parent to amend.").with_hint(
        "Please specify a parent explicitly, for example `new Person { ... }` instead of `new { ... }`.",
    )
}
