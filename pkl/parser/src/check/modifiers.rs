//! Checks that each modifier, such as `local` or `abstract`, is allowed on its declaration and beside the others.

use super::{Checker, Origin};
use crate::DiagnosticCode;
use crate::ast::{List, Modifier, ModifierKind, ModifierSet};

/// The kind of declaration that modifiers are applied to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeclarationKind {
    Module,
    AmendingModule,
    Class,
    TypeAlias,
    Property,
    Method,
    ObjectMember,
    ObjectMethod,
}

impl DeclarationKind {
    fn allows(self, kind: ModifierKind) -> bool {
        use ModifierKind as M;
        match self {
            Self::Module => matches!(kind, M::Abstract | M::Open),
            Self::AmendingModule => false,
            Self::Class => matches!(kind, M::Abstract | M::Open | M::External | M::Local),
            Self::TypeAlias => matches!(kind, M::External | M::Local),
            Self::Property => kind != M::Open,
            Self::Method => matches!(kind, M::Abstract | M::External | M::Local | M::Const),
            Self::ObjectMember | Self::ObjectMethod => matches!(kind, M::Local | M::Const),
        }
    }

    /// The name of such declarations in an error message.
    const fn plural(self) -> &'static str {
        match self {
            Self::Module => "modules",
            Self::AmendingModule => "modules that amend another module",
            Self::Class => "classes",
            Self::TypeAlias => "type aliases",
            Self::Property => "properties",
            Self::Method => "methods",
            Self::ObjectMember | Self::ObjectMethod => "object members",
        }
    }
}

impl ModifierSet {
    pub(super) const fn is_abstract(self) -> bool {
        self.contains(ModifierKind::Abstract)
    }

    pub(super) const fn is_external(self) -> bool {
        self.contains(ModifierKind::External)
    }

    pub(super) const fn is_local(self) -> bool {
        self.contains(ModifierKind::Local)
    }

    /// The modifiers that no object member can have.
    pub(super) fn without_local_and_const(self) -> Self {
        self.iter().filter(|kind| !DeclarationKind::ObjectMember.allows(*kind)).collect()
    }
}

impl Checker<'_> {
    /// Reports modifiers that are not allowed on a declaration, alone or together, and returns all of them as a set.
    pub(super) fn check_modifiers(
        &mut self,
        modifiers: List<Modifier>,
        declaration: DeclarationKind,
    ) -> ModifierSet {
        let ast = self.ast;
        let set = ast.modifier_set(modifiers);
        for modifier in &ast[modifiers] {
            if let Some(text) = self.modifier_error(modifier.kind, set, declaration) {
                self.report(DiagnosticCode::InvalidModifier, modifier.span, &text);
            }
        }
        set
    }

    /// The error message for the modifier `kind`, if it is wrong on a declaration or beside the others in `set`.
    fn modifier_error(
        &self,
        kind: ModifierKind,
        set: ModifierSet,
        declaration: DeclarationKind,
    ) -> Option<String> {
        use ModifierKind as M;
        let name = kind.as_str();
        if !declaration.allows(kind) {
            // The message mentions amending only if the modifier would be allowed on another module.
            let amends =
                declaration == DeclarationKind::AmendingModule && DeclarationKind::Module.allows(kind);
            let declaration = if declaration == DeclarationKind::AmendingModule && !amends {
                DeclarationKind::Module
            } else {
                declaration
            };
            return Some(format!("Modifier `{name}` is not applicable to {}.", declaration.plural()));
        }
        match kind {
            M::External if self.origin == Origin::User => {
                Some("External members can only be defined by standard library modules.".to_owned())
            }
            // If another modifier is not allowed here at all, report that one and no combinations.
            _ if set.iter().any(|other| !declaration.allows(other)) => None,
            M::Open if set.is_abstract() => Some(redundant(name, "abstract")),
            M::Hidden | M::Fixed if set.is_local() => Some(redundant(name, "local")),
            M::Const if declaration == DeclarationKind::ObjectMember && !set.is_local() => Some(
                "Modifier `const` can only be applied to object members that are also `local`.".to_owned(),
            ),
            _ => None,
        }
    }
}

fn redundant(name: &str, other: &str) -> String {
    format!("Modifier `{name}` is redundant here; just use `{other}`.")
}
