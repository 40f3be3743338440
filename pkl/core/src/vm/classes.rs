//! Creates classes at run time, checks their inheritance rules, and resolves type names to classes and aliases.
//! A class's prototype is the object that holds its default property definitions; every instance amends it.

use pkl_data::tree::ClassName;
use pkl_parser::Symbol;
use pkl_parser::ast::{ModifierKind, TypeId, TypeKind};
use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::Arc;

use super::amend::slot;
use super::{Known, Memo, Vm};
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::{Class, ClassKind, ClassMethod, ClassProperty, Object, PropertyKey, Role};
use crate::ir::{ClassIr, ClassMembers, Code, ImportIr, IrId, MemberSource, ModuleIr, Site, Ty, TyIx};
use crate::value::{ClassId, ModuleId, ObjectId, TypeAliasId, Value};

/// How many aliases may stand for one another.
const MAX_ALIASES: usize = 100;

const NOT_OPEN: &str = "By default, classes are closed for extension.\nTo make a class extensible, add an `open` modifier: `open class MyClass { ... }`";

/// The declaration that a type name refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resolved {
    Class(ClassId),
    Alias(TypeAliasId),
}

impl<'ir> Vm<'ir> {
    /// Makes a class that a module declares.
    pub(crate) fn declare_class(&mut self, module: ModuleId, ir: &'ir ClassIr) -> Result<ClassId> {
        let module_ir = self.module(module).ir;
        let is_any = &*module_ir.uri == "pkl:base" && &*self.text_of(ir.name) == "Any";
        let superclass = match ir.superclass {
            _ if is_any => None,
            None => Some(self.known(Known::Typed)?),
            Some(ty) => Some(self.superclass(module, ty)?),
        };
        self.make_class(module, ir, superclass, ClassKind::Declared)
    }

    /// Resolves the type after `extends`, and checks that the module may extend that class.
    fn superclass(&mut self, module: ModuleId, ty: TypeId) -> Result<ClassId> {
        let module_ir = self.module(module).ir;
        let node = module_ir.ast[ty];
        let locate = |error: Failure| error.in_module(module_ir, node.span);
        let superclass = self.extended_class(module, ty).map_err(locate)?;
        let modifiers = self.heap.class(superclass).modifiers;
        // The standard library may extend closed and external classes.
        let own = &*module_ir.uri;
        let open = modifiers.contains(ModifierKind::Open) || modifiers.contains(ModifierKind::Abstract);
        if !open && !own.starts_with("pkl:") {
            let name = self.class_name(superclass);
            let message = format!("Cannot extend non-open class `{name}`.");
            return Err(locate(Raised::new(ErrorCode::InvalidClass, message).with_hint(NOT_OPEN)));
        }
        if self.heap.class(superclass).kind == ClassKind::Declared
            && modifiers.contains(ModifierKind::External)
            && !own.starts_with("pkl:")
        {
            let name = self.class_name(superclass);
            let message = format!("Cannot extend external class `{name}`.");
            let hint = "External classes can only be extended by standard library classes.";
            return Err(locate(Raised::new(ErrorCode::InvalidClass, message).with_hint(hint)));
        }
        Ok(superclass)
    }

    /// The class that a type after `extends` stands for.
    fn extended_class(&mut self, module: ModuleId, mut ty: TypeId) -> Result<ClassId> {
        let ast = &self.module(module).ir.ast;
        while let TypeKind::Parenthesized(inner) = ast[ty].kind {
            ty = inner;
        }
        match ast[ty].kind {
            TypeKind::Module => self.class_of_module(module),
            TypeKind::Declared { name, .. } => {
                let path: Vec<Symbol> = ast[name].iter().map(|part| part.symbol).collect();
                let resolved = self.resolve_path(module, &path)?;
                self.class_behind(resolved)?.ok_or_else(|| {
                    let written = ast[ty].span.text(&self.module(module).ir.source);
                    Raised::new(ErrorCode::InvalidClass, format!("`{written}` is not a valid supertype."))
                })
            }
            _ => Err(Raised::new(ErrorCode::InvalidClass, "Not a valid superclass.")),
        }
    }

    fn class_of_module(&self, module: ModuleId) -> Result<ClassId> {
        Ok(self.heap.object(self.module_object(module)?).class)
    }

    /// Makes a class and its prototype.
    pub(crate) fn make_class(
        &mut self,
        module: ModuleId,
        ir: &'ir ClassIr,
        superclass: Option<ClassId>,
        kind: ClassKind,
    ) -> Result<ClassId> {
        let module_ir = self.module(module).ir;
        let members = self.store.class_members(module_ir, ir);
        // The enclosing object of a declared class is its module.
        let (this, enclosing_owner) = match kind {
            ClassKind::Module => (Value::NULL, None),
            ClassKind::Declared => {
                let object = self.module_object(module).ok();
                (object.map_or(Value::NULL, Value::Object), self.module(module).definer)
            }
        };
        let id = ClassId::at(self.heap.class_count());
        // Start from the superclass's properties, methods and ancestors (`display`).
        let (shape, slots, parent, mut methods, mut display) = match superclass {
            None => (Self::EMPTY_SHAPE, 0, None, Rc::default(), Vec::new()),
            Some(superclass) => {
                let class = self.heap.class(superclass);
                let prototype = self.heap.object(class.prototype);
                (
                    prototype.shape,
                    prototype.slots,
                    Some(class.prototype),
                    Rc::clone(&class.methods),
                    class.display.to_vec(),
                )
            }
        };
        display.push(id);
        // Asking for these here keeps `Heap::properties_of` from recursing up a long chain of classes later.
        let inherited = superclass.map_or(0, |superclass| self.heap.properties_of(superclass).len());
        self.charge_class(display.len(), inherited, methods.len())?;
        if let Some(superclass) = superclass {
            self.check_overrides(ir, members, superclass)?;
        }
        // The method table is shared with the superclass until the first insertion copies it.
        for method in &members.methods {
            if method.modifiers.contains(ModifierKind::Local) {
                continue;
            }
            Rc::make_mut(&mut methods).insert(method.name, ClassMethod { method, class: id });
        }
        let len = self.heap.shapes.get(shape).len();
        let slots = self.heap.inherit_slots_of_superclass(slots, len);
        let prototype = self.heap.add_object(Object {
            class: id,
            parent,
            enclosing_this: this,
            enclosing_owner,
            shape,
            slots,
            items: None,
            check: None,
            env: None,
            body: None,
            role: Role::Prototype,
            forced: false,
        });
        let (display_name, full_name) = self.class_names(module_ir, ir.name, kind);
        let made = self.heap.add_class(Class {
            kind,
            name: ir.name,
            module,
            ir,
            superclass,
            display: display.into(),
            modifiers: ir.modifiers,
            prototype,
            members,
            properties: OnceCell::new(),
            methods,
            display_name,
            full_name: full_name.into(),
        });
        debug_assert_eq!(made, id);
        self.fill_prototype(prototype, &members.properties);
        Ok(id)
    }

    /// The name of a class in messages, and outside of the evaluation.
    fn class_names(&self, module: &ModuleIr, name: Symbol, kind: ClassKind) -> (Arc<str>, ClassName) {
        let text = self.text_of(name);
        let (shown, full) = match kind {
            ClassKind::Module => (Arc::clone(&module.name), ClassName::module(Arc::clone(&module.name))),
            ClassKind::Declared => {
                let full = ClassName::new(Arc::clone(&module.name), Arc::clone(&text));
                let shown = if &*module.name == "pkl.base" {
                    text
                } else {
                    [&module.name, "#", &text].concat().into()
                };
                (shown, full)
            }
        };
        (shown, full.at(Arc::clone(&module.uri)))
    }

    /// Counts a class's tables towards the memory limit. They include all that is inherited, so a long chain adds up.
    fn charge_class(&mut self, superclasses: usize, properties: usize, methods: usize) -> Result<()> {
        let bytes = superclasses * size_of::<ClassId>()
            + properties * size_of::<(Symbol, ClassProperty<'_>)>()
            + methods * size_of::<(Symbol, ClassMethod<'_>)>();
        self.check_room(bytes)?;
        self.heap.charge(bytes);
        Ok(())
    }

    /// Adds a class's own properties to its prototype, whose slots are the newest of the arena.
    fn fill_prototype(&mut self, prototype: ObjectId, members: &'ir [crate::ir::Member]) {
        // External properties have no slot: a native computes them on each read.
        let stored = |member: &&'ir crate::ir::Member| !matches!(member.source, MemberSource::External);
        let keys = members.iter().filter(stored).filter_map(|member| member.key);
        let shape = self.heap.object(prototype).shape;
        let grown = self.heap.shapes.grow_once(shape, keys);
        self.heap.object_mut(prototype).shape = grown;
        // New keys are in the order of their members.
        let mut filled = self.heap.shapes.get(shape).len();
        for (key, member) in members.iter().filter(stored).filter_map(|member| Some((member.key?, member))) {
            let slot = slot(member, prototype, None);
            if self.heap.shapes.get(grown).keys().get(filled) == Some(&key) {
                self.heap.add_slots([slot]);
                filled += 1;
            } else {
                self.put_property(prototype, key, slot);
            }
        }
    }

    /// Checks the modifiers of each property that overrides an inherited one.
    fn check_overrides(&self, class: &ClassIr, members: &ClassMembers, superclass: ClassId) -> Result<()> {
        let inherited = self.heap.properties_of(superclass);
        for (name, member) in members.named_properties() {
            if let Some(&overridden) = inherited.get(&name) {
                self.check_override(class, member, overridden)?;
            }
        }
        Ok(())
    }

    /// Fails unless a property is `fixed` and `const` exactly if the property that it overrides is.
    fn check_override(
        &self,
        class: &ClassIr,
        member: &crate::ir::Member,
        inherited: ClassProperty<'ir>,
    ) -> Result<()> {
        for kind in [ModifierKind::Fixed, ModifierKind::Const] {
            let before = inherited.modifiers.contains(kind);
            let now = member.modifiers.contains(kind);
            if before == now {
                continue;
            }
            let name = member.name.map_or_default(|name| self.text_of(name));
            let owner = self.class_name(inherited.class);
            let word = kind.as_str();
            let message = if before {
                format!("Missing modifier `{word}`.")
            } else {
                format!("Modifier `{word}` cannot be applied to property `{name}`.")
            };
            let (must, other) =
                if before { ("must", word.to_owned()) } else { ("cannot", format!("non-{word}")) };
            let hint = format!(
                "Property `{name}` {must} be declared {word}, because it overrides a {other} property on parent class `{owner}`."
            );
            let class_name = self.text_of(class.name);
            return Err(Raised::new(ErrorCode::InvalidDeclaration, message)
                .with_hint(hint)
                .locate(member.module, member.name_span)
                .leave(|| class_name.to_string()));
        }
        Ok(())
    }

    /// Follows aliases to the class that they stand for; `None` if they end at another kind of type or never end.
    pub(super) fn class_behind(&mut self, mut resolved: Resolved) -> Result<Option<ClassId>> {
        for _ in 0..MAX_ALIASES {
            let alias = match resolved {
                Resolved::Class(class) => return Ok(Some(class)),
                Resolved::Alias(alias) => alias,
            };
            let code = self.store.alias_type(self.heap.alias(alias).ir);
            let ty = code.ty.expect("the code of a type has a type");
            if let Ty::Module(_) = code.types[ty as usize] {
                return self.class_of_module(self.heap.alias(alias).module).map(Some);
            }
            match self.resolve_type(code, ty)? {
                Some(next) => resolved = next,
                None => break,
            }
        }
        Ok(None)
    }

    /// Resolves a type name of the form `Name` or `import.Name` in a module.
    pub(crate) fn resolve_path(&mut self, module: ModuleId, path: &[Symbol]) -> Result<Resolved> {
        match *path {
            [name] => match self.find_type(module, name)? {
                Some(found) => Ok(found),
                None => Err(self.unknown_type(module, name)),
            },
            [import, name] => {
                let Some(target) = self.find_import(module, import)? else {
                    return Err(self.unknown_import(module, import));
                };
                match self.find_own_type(target, name)? {
                    Some(found) => Ok(found),
                    None => {
                        let name = self.text_of(name);
                        let module = &self.module(target).ir.name;
                        let message = format!("Cannot find type `{name}` in module `{module}`.");
                        Err(Raised::new(ErrorCode::UnknownType, message)
                            .with_detail(Detail::UnknownType { name }))
                    }
                }
            }
            _ => {
                let parts: Vec<_> = path.iter().map(|part| self.text_of(*part)).collect();
                Err(Raised::new(ErrorCode::UnknownType, format!("Invalid type name `{}`.", parts.join("."))))
            }
        }
    }

    /// The error for the first part of `name.Type`, when that is not the import of a single module.
    fn unknown_import(&self, module: ModuleId, name: Symbol) -> Failure {
        let text = self.text_of(name);
        if self.module(module).ir.imports.iter().any(|import| import.name == name) {
            return self.unknown_type(module, name);
        }
        let declared = self.module(module).ir.names.properties.get(&name);
        if declared.is_some_and(|found| matches!(found.key, PropertyKey::Local(_))) {
            let message = format!("Expected `{text}` to be a module import, but it is not.");
            return Raised::new(ErrorCode::UnknownType, message);
        }
        Raised::new(ErrorCode::UnknownType, format!("Cannot find module import `{text}`."))
            .with_detail(Detail::UnknownImport { name: text })
    }

    /// The error for a name that is not a type in the module.
    fn unknown_type(&self, module: ModuleId, name: Symbol) -> Failure {
        let ir = self.module(module).ir;
        let text = self.text_of(name);
        if ir.names.properties.contains_key(&name) {
            let message = format!("Expected `{text}` to be a type, but it is not.");
            return Raised::new(ErrorCode::UnknownType, message);
        }
        let hint = format!(
            "Searched in the following places:\n* Module `{}` and any supermodules\n* Module `pkl#base`",
            ir.name
        );
        Raised::new(ErrorCode::UnknownType, format!("Cannot find type `{text}`."))
            .with_hint(hint)
            .with_detail(Detail::UnknownType { name: text })
    }

    /// A type by its simple name: declared or imported here, of the base, or declared in what the module
    /// builds on.
    fn find_type(&mut self, module: ModuleId, name: Symbol) -> Result<Option<Resolved>> {
        if let Some(found) = self.declared_type(module, name)? {
            return Ok(Some(found));
        }
        if let Some(imported) = self.find_import(module, name)? {
            return Ok(Some(Resolved::Class(self.class_of_module(imported)?)));
        }
        let base = self.base_module()?;
        if let Some(found) = self.declared_type(base, name)? {
            return Ok(Some(found));
        }
        self.find_own_type(module, name)
    }

    /// A class or alias that a module declares or inherits.
    pub(crate) fn find_own_type(&mut self, module: ModuleId, name: Symbol) -> Result<Option<Resolved>> {
        let mut current = Some(module);
        while let Some(id) = current {
            if let Some(found) = self.declared_type(id, name)? {
                return Ok(Some(found));
            }
            current = self.module(id).base;
        }
        Ok(None)
    }

    /// A class or alias that a module itself declares.
    fn declared_type(&mut self, module: ModuleId, name: Symbol) -> Result<Option<Resolved>> {
        if let Some(class) = self.declared_class(module, name)? {
            return Ok(Some(Resolved::Class(class)));
        }
        let ir = self.module(module).ir;
        let position = ir.aliases.iter().position(|alias| alias.name == name);
        Ok(position.map(|position| Resolved::Alias(self.alias_at(module, position))))
    }

    /// Loads the module that `module` imports as `name`; `None` if there is no such import, or it is a glob.
    pub(crate) fn find_import(&mut self, module: ModuleId, name: Symbol) -> Result<Option<ModuleId>> {
        let ir = self.module(module).ir;
        let Some(at) = ir.imports.iter().position(|import| import.name == name && !import.glob) else {
            return Ok(None);
        };
        if let Some(known) = self.module(module).imports[at] {
            return Ok(Some(known));
        }
        let imported = self.load_import(ir, &ir.imports[at])?;
        // Cache only a fully loaded module: one that is still being loaded may yet fail.
        self.modules[module.index()].imports[at] = self.module(imported).object.map(|_| imported);
        Ok(Some(imported))
    }

    /// Loads an import. The result is cached by directory, since neighbouring modules mostly import the same few URIs.
    fn load_import(&mut self, ir: &'ir ModuleIr, import: &'ir ImportIr) -> Result<ModuleId> {
        // A triple-dot import (`.../x.pkl`) depends on the module's name too, so its key is the whole URI.
        let directory = if import.uri.starts_with("...") { None } else { ir.uri.rfind('/') };
        let key = (directory.map_or(&*ir.uri, |slash| &ir.uri[..=slash]), &*import.uri);
        if let Some(&known) = self.imported.get(&key) {
            return Ok(known);
        }
        let uri = self.resolve_uri(ir, &import.uri)?;
        let imported = self.load_module(&uri).map_err(|error| error.locate(ir.id, import.span))?;
        if self.module(imported).object.is_some() {
            self.imported.insert(key, imported);
        }
        Ok(imported)
    }

    /// Resolves a type name in the module `code`, rejects a cyclic alias, and caches the result for `site`.
    pub(crate) fn resolve_named(&mut self, code: IrId, path: &[Symbol], site: Site) -> Result<Resolved> {
        match self.memo(site) {
            Memo::Class(class) => return Ok(Resolved::Class(class)),
            Memo::Alias(alias) => return Ok(Resolved::Alias(alias)),
            _ => {}
        }
        let module = self.module_of(code);
        let resolved = self.resolve_path(module, path)?;
        if let Resolved::Alias(alias) = resolved {
            self.check_acyclic(alias, &mut Vec::new())?;
        }
        self.remember(
            site,
            match resolved {
                Resolved::Class(class) => Memo::Class(class),
                Resolved::Alias(alias) => Memo::Alias(alias),
            },
        );
        Ok(resolved)
    }

    /// Resolves a named type, and adds its place to any error; `None` for other kinds of type.
    pub(crate) fn resolve_type(&mut self, code: &'ir Code, ty: TyIx) -> Result<Option<Resolved>> {
        match &code.types[ty as usize] {
            Ty::Named { path, site, .. } => self
                .resolve_named(code.module, path, *site)
                .map(Some)
                .map_err(|error| error.locate(code.module, code.type_spans[ty as usize])),
            _ => Ok(None),
        }
    }

    /// Fails unless `class` has the property and an object body may set it. `amends` only selects the message's verb.
    pub(crate) fn check_assignable(&mut self, class: ClassId, name: Symbol, amends: bool) -> Result<()> {
        let verb = if amends { "amend" } else { "assign to" };
        let found = self.heap.properties_of(class).get(&name).map(|property| property.modifiers);
        match found {
            Some(modifiers)
                if modifiers.contains(ModifierKind::Fixed) || modifiers.contains(ModifierKind::Const) =>
            {
                let word = if modifiers.contains(ModifierKind::Fixed) { "fixed" } else { "const" };
                let text = self.text_of(name);
                Err(Raised::new(ErrorCode::FixedProperty, format!("Cannot {verb} {word} property `{text}`.")))
            }
            Some(modifiers) if modifiers.contains(ModifierKind::External) => {
                let text = self.text_of(name);
                Err(Raised::new(
                    ErrorCode::FixedProperty,
                    format!("Cannot {verb} external property `{text}`."),
                ))
            }
            Some(_) => Ok(()),
            None => Err(self.unknown_property_of_class(class, name)),
        }
    }
}
