//! Checks and errors for code that may refer only to `const` members: const members themselves, type aliases, and
//! class and annotation bodies when they refer to their module.

use pkl_parser::ast::ModifierKind;

use super::Vm;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::ir::{Barrier, NotConst};
use crate::value::Value;

impl Vm<'_> {
    /// Fails if the receiver has `member` and it is not const. A missing member is reported later, when it is used.
    pub(super) fn check_const(&mut self, receiver: Value, member: NotConst) -> Result<()> {
        let class = self.class_of(receiver)?;
        let modifiers = match member {
            NotConst::Property(name) => {
                self.heap.properties_of(class).get(&name).map(|property| property.modifiers)
            }
            NotConst::Method(name) => {
                self.heap.class(class).methods.get(&name).map(|found| found.method.modifiers)
            }
            NotConst::This | NotConst::Outer | NotConst::Module(_) => None,
        };
        match modifiers {
            Some(modifiers) if !modifiers.contains(ModifierKind::Const) => Err(self.not_const(member)),
            _ => Ok(()),
        }
    }

    /// The error for a reference to something that is not const.
    pub(super) fn not_const(&self, what: NotConst) -> Failure {
        let (verb, kind, name) = match what {
            NotConst::Property(name) => ("reference", "property", self.text_of(name)),
            NotConst::Method(name) => ("call", "method", self.text_of(name)),
            NotConst::This => {
                let message = "Cannot reference `this` from here because it is not `const`.";
                return Raised::new(ErrorCode::NotConst, message);
            }
            NotConst::Outer => {
                let message = "Cannot reference `outer` from here because it's not `const`.";
                return Raised::new(ErrorCode::NotConst, message);
            }
            NotConst::Module(barrier) => {
                let place = match barrier {
                    Barrier::Const(name) | Barrier::Alias(name) => {
                        format!("from const property `{}`", self.text_of(name))
                    }
                    Barrier::Class => "within a class body".to_owned(),
                    Barrier::Annotation => "within an annotation body".to_owned(),
                };
                return Raised::new(ErrorCode::NotConst, format!("Cannot reference `module` {place}."));
            }
        };
        let message = format!("Cannot {verb} {kind} `{name}` from here because it is not `const`.");
        let hint = format!(
            "To fix, do either of:\n1. Add modifier `const` to {kind} `{name}`\n2. Self-import this module, and reference this {kind} from the import."
        );
        Raised::new(ErrorCode::NotConst, message).with_hint(hint)
    }
}
