//! Lets a host check what a program does with some strings, such as those that stand for values of the host.

use pkl_parser::Symbol;
use rustc_hash::FxHashMap;

use crate::detail::DetailedError;
use crate::error::{ErrorCode, Raised, Result};
use crate::native::NativeMethod;
use crate::session::Session;
use crate::value::Value;
use crate::vm::Vm;

/// A finished call of a guarded member of the standard library.
#[derive(Debug)]
#[non_exhaustive]
pub struct GuardedCall<'a> {
    /// The name of the method or property.
    pub member: &'static str,
    /// The receiver; `None` if it is an object, such as a renderer.
    pub receiver: Option<&'a str>,
    /// The first argument, if it is a string, or its pattern if it is a `Regex`.
    pub argument: Option<&'a str>,
    /// The result if it is a string, or its strings if it is a list.
    pub results: Vec<&'a str>,
}

/// A host's check of the calls on some strings. Type constraints are not checked, since they produce no value.
pub trait StringGuard {
    /// The names of the guarded members, of `String` or of objects. A string's subscript is `[]`.
    fn members(&self) -> Vec<&'static str>;

    /// Whether to check a call on this string, or an object's call that returned it.
    fn concerns(&self, text: &str) -> bool;

    /// Checks a call.
    ///
    /// # Errors
    /// The message with which the call fails.
    fn check(&self, call: &GuardedCall<'_>) -> std::result::Result<(), String>;
}

/// A host's guard, with the names of its guarded members interned.
pub(crate) struct Guard {
    members: FxHashMap<Symbol, &'static str>,
    host: Box<dyn StringGuard>,
}

impl<E: From<DetailedError>> Session<'_, '_, E> {
    /// Checks the calls in the rest of this evaluation.
    pub fn guard_strings(&mut self, host: Box<dyn StringGuard>) {
        let vm = self.vm();
        let members = host.members().into_iter().map(|name| (vm.store.symbol(name), name)).collect();
        vm.guard = Some(Box::new(Guard { members, host }));
    }
}

impl Vm<'_> {
    /// Calls the Rust implementation of the library member `name`, then lets the host's guard check the call.
    #[inline(always)]
    pub(crate) fn run_native(
        &mut self,
        native: NativeMethod,
        name: Symbol,
        this: Value,
        args: &[Value],
    ) -> Result<Value> {
        if self.guard.is_none() {
            return native(self, this, args);
        }
        let result = native(self, this, args)?;
        self.check_guarded(name, this, args, result).map(|()| result)
    }

    /// Checks the character that a subscript took from a string.
    pub(crate) fn check_subscript(&mut self, text: Value, result: Value) -> Result<()> {
        if self.guard.is_none() {
            return Ok(());
        }
        let name = self.store.symbol("[]");
        self.check_guarded(name, text, &[], result)
    }

    /// Passes a finished call to the host's guard, if both the member and the string are guarded.
    #[inline(never)]
    fn check_guarded(&self, name: Symbol, this: Value, args: &[Value], result: Value) -> Result<()> {
        let text = |value: Value| match value {
            Value::String(id) => Some(self.heap.text(id)),
            _ => None,
        };
        let subject = if matches!(this, Value::Object(_)) { text(result) } else { text(this) };
        let (Some(guard), Some(subject)) = (&self.guard, subject) else { return Ok(()) };
        let Some(&member) = guard.members.get(&name) else { return Ok(()) };
        if self.in_constraint || !guard.host.concerns(subject) {
            return Ok(());
        }
        let argument = args.first().and_then(|first| match *first {
            Value::Regex(id) => Some(self.heap.regex(id).pattern()),
            other => text(other),
        });
        let results = match result {
            Value::List(id) => self.heap.list(id).iter().copied().filter_map(text).collect(),
            other => text(other).into_iter().collect(),
        };
        let call = GuardedCall { member, receiver: text(this), argument, results };
        guard.host.check(&call).map_err(|message| Raised::new(ErrorCode::InvalidArgument, message))
    }
}
