//! A cache of natives, by class and name. A call that hits it needs neither the class's method table nor a frame.

use pkl_parser::Symbol;

use super::{Frame, Memo, Vm};
use crate::error::Result;
use crate::ir::{Code, ExprIx, Method, MethodCode};
use crate::native::NativeMethod;
use crate::value::{ClassId, Value};

/// The size of the cache. It is direct-mapped: an entry replaces any other at its position.
const REMEMBERED: usize = 256;
/// The most parameters that a cached method may have.
const MOST_PARAMETERS: usize = 2;

#[derive(Clone, Copy)]
struct NativeCall<'ir> {
    class: ClassId,
    name: Symbol,
    native: NativeMethod,
    declared: &'ir MethodCode,
}

/// The natives that an evaluation called last.
pub(super) struct NativeCalls<'ir>(Box<[Option<NativeCall<'ir>>; REMEMBERED]>);

impl Default for NativeCalls<'_> {
    fn default() -> Self {
        Self(Box::new([None; REMEMBERED]))
    }
}

/// The cache position of a class's method.
fn position(class: ClassId, name: Symbol) -> usize {
    name.index().wrapping_add(class.index().wrapping_mul(31)) % REMEMBERED
}

/// `receiver.name(args)` as it is written.
pub(super) struct Call<'ir> {
    pub(super) code: &'ir Code,
    pub(super) ix: ExprIx,
    pub(super) name: Symbol,
    pub(super) args: &'ir [ExprIx],
}

impl<'ir> Vm<'ir> {
    /// Calls a method of a value.
    #[inline(always)]
    pub(super) fn call_on(&mut self, receiver: Value, call: &Call<'ir>, frame: &Frame<'ir>) -> Result<Value> {
        let class = self.class_of(receiver)?;
        let fits = |known: &NativeCall<'_>| {
            known.class == class && known.name == call.name && known.declared.params.len() == call.args.len()
        };
        let Some(NativeCall { native, declared, .. }) =
            self.native_calls.0[position(class, call.name)].filter(fits)
        else {
            return self.find_and_call(class, receiver, call, frame);
        };
        let mut args = [Value::NULL; MOST_PARAMETERS];
        let mut admitted = true;
        let args = &mut args[..call.args.len()];
        for ((value, &arg), param) in args.iter_mut().zip(call.args).zip(&declared.params) {
            *value = self.eval_argument(call.code, arg, frame)?;
            admitted &= param.ty.is_none_or(|ty| self.admits(*value, &declared.code, ty));
        }
        // The quick test by class was not enough for some argument, so take the path with full type checks.
        if !admitted {
            return self.call_method(receiver, call.name, args);
        }
        self.enter()?;
        let result = self.run_native(native, call.name, receiver, args);
        self.leave();
        result
    }

    /// Handles a cache miss: looks the method up, caches it if possible, and calls it in the general way.
    #[inline(never)]
    fn find_and_call(
        &mut self,
        class: ClassId,
        receiver: Value,
        call: &Call<'ir>,
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        let found = self.method_of(receiver, call.name)?;
        self.remember_native(class, found.method);
        let base = self.push_args(call.code, call.args, frame)?;
        self.call_found(found, receiver, base, Some((call.code, call.ix)))
    }

    /// Caches a method whose native is already resolved. An annotated method is left out, because it may be deprecated
    /// and then needs a warning for each call site.
    fn remember_native(&mut self, class: ClassId, method: &'ir Method) {
        if let Memo::Native(native) = self.memo(method.site)
            && !method.annotated
            && method.arity <= MOST_PARAMETERS
        {
            let name = method.name;
            let declared = self.store.method_code(method);
            self.native_calls.0[position(class, name)] = Some(NativeCall { class, name, native, declared });
        }
    }
}
