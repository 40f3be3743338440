//! The properties of a class by name, inherited ones too. Most classes of a big package, and most classes of modules,
//! are never asked for them.

use pkl_parser::Symbol;
use pkl_parser::ast::ModifierKind;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::Heap;
use crate::ir;
use crate::value::ClassId;

/// A declared property as a class sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClassProperty<'ir> {
    /// The most derived declaration.
    pub(crate) member: &'ir ir::Member,
    /// The class that declares it.
    pub(crate) class: ClassId,
    /// The nearest declaration with a type, and its class.
    pub(crate) typed: Option<(&'ir ir::Member, ClassId)>,
    pub(crate) modifiers: ir::Modifiers,
}

/// The properties of a class.
pub(crate) type Properties<'ir> = FxHashMap<Symbol, ClassProperty<'ir>>;

impl<'ir> Heap<'ir> {
    /// The properties of a class.
    #[inline]
    pub(crate) fn properties_of(&self, class: ClassId) -> &Properties<'ir> {
        self.class(class).properties.get_or_init(|| self.gather_properties(class))
    }

    /// Merges a class's own properties over those of its superclass. The recursion is one class deep at most, because
    /// declaring the subclass already gathered the superclass's properties.
    #[cold]
    fn gather_properties(&self, class: ClassId) -> Properties<'ir> {
        let record = self.class(class);
        let inherited = record.superclass.map(|superclass| self.properties_of(superclass));
        let count = inherited.map_or(0, Properties::len) + record.members.named_properties().count();
        let mut properties = Properties::with_capacity_and_hasher(count, FxBuildHasher);
        properties.extend(inherited.into_iter().flatten());
        for (name, member) in record.members.named_properties() {
            let overridden = properties.get(&name);
            // An override without a type inherits the type, and any override inherits `hidden`.
            let typed = match member.ty {
                Some(_) => Some((member, class)),
                None => overridden.and_then(|overridden| overridden.typed),
            };
            let mut modifiers = member.modifiers;
            if overridden.is_some_and(|overridden| overridden.modifiers.contains(ModifierKind::Hidden)) {
                modifiers = modifiers.with(ModifierKind::Hidden);
            }
            properties.insert(name, ClassProperty { member, class, typed, modifiers });
        }
        properties
    }
}
