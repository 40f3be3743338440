//! What the class of a value alone tells of whether it has a type: most checks, and most of `is`.
//!
//! Nothing is resolved or evaluated here. Where a name was never resolved the answer is that it can't be told, and the
//! whole check is made, with whatever errors that has.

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

    #[inline(never)]
    fn admits_otherwise(&self, value: Value, code: &Code, ty: &Ty) -> bool {
        let by_name = |ty: &Ty| match ty {
            Ty::Named { args, site, .. } => args.is_empty() && self.is_instance(value, *site) == Some(true),
            _ => false,
        };
        match (ty, value) {
            (Ty::Unknown | Ty::Variable(_), _) | (Ty::Nullable(_), Value::Null(_)) => true,
            (Ty::Nullable(inner), _) => by_name(&code.types[*inner as usize]),
            // For these the other members of a union are resolved too.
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

    fn named_class(&self, site: Site) -> Option<ClassId> {
        match self.memo(site) {
            Memo::Class(class) => Some(class),
            _ => None,
        }
    }
}
