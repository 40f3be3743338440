//! Fast type tests that need only the class of a value. They decide most type checks and most uses of `is`.
//!
//! Nothing is resolved or evaluated here. If a type's name has not been resolved yet, both tests return false, and the
//! caller runs the full check, which reports any errors.

use super::{Memo, Vm};
use crate::ir::{Code, Site, Ty, TyIx};
use crate::mutants::mutant;
use crate::value::{ClassId, Value};

impl Vm<'_> {
    /// Whether a check would surely pass, and leave the value as it is.
    #[inline(always)]
    pub(super) fn admits(&self, value: Value, code: &Code, ty: TyIx) -> bool {
        let ty = &code.types[ty as usize];
        if let Ty::Named { args, site, .. } = ty
            && args.is_empty()
            && self.named_class(*site).is_some_and(|wanted| self.made_class_of(value) == Some(wanted))
        {
            return true;
        }
        if let (Ty::Function { params, .. }, Value::Function(id)) = (ty, value) {
            return self.heap.function(id).arity == params.len();
        }
        self.admits_otherwise(value, code, ty)
    }

    /// The less common cases of `admits`: subclasses, nullable types, and the first alternative of a union.
    #[inline(never)]
    fn admits_otherwise(&self, value: Value, code: &Code, ty: &Ty) -> bool {
        let by_name = |ty: &Ty| match ty {
            Ty::Named { args, site, .. } => args.is_empty() && self.is_instance(value, *site) == Some(true),
            _ => false,
        };
        match (ty, value) {
            (Ty::Unknown | Ty::Variable(_), _) | (Ty::Nullable(_), Value::Null(_)) => true,
            (Ty::Nullable(inner), _) => by_name(&code.types[*inner as usize]),
            // For these values the full check resolves the union's other alternatives too, which can fail.
            (Ty::Union { .. }, Value::Object(_) | Value::List(_) | Value::Map(_)) => false,
            (Ty::Union { members, .. }, _) => by_name(&code.types[members[0] as usize]),
            _ => by_name(ty),
        }
    }

    /// Whether a check would surely fail, for no other reason than the value's class.
    pub(super) fn refutes(&self, value: Value, code: &Code, ty: TyIx) -> bool {
        let by_name = |ty: &TyIx| match &code.types[*ty as usize] {
            Ty::Named { site, .. } => self.is_instance(value, *site) == Some(false),
            _ => false,
        };
        match &code.types[ty as usize] {
            Ty::Union { members, .. } => members.iter().all(by_name),
            _ => by_name(&ty),
        }
    }

    /// Whether a value is of the class that is named at a site; `None` if that can't be told.
    fn is_instance(&self, value: Value, site: Site) -> Option<bool> {
        let actual = self.made_class_of(value)?;
        let wanted = self.named_class(site)?;
        (!mutant!(SubclassRefused)).then(|| actual == wanted || self.is_subclass(actual, wanted))
    }

    /// The class that the type name at `site` has been resolved to, if it has.
    fn named_class(&self, site: Site) -> Option<ClassId> {
        match self.memo(site) {
            Memo::Class(class) => Some(class),
            _ => None,
        }
    }
}
