//! Modules of one evaluation: loaded once by URI, their classes and aliases made when first used.

use pkl_parser::ast::{ModifierKind, ModuleMember, PropertyValue};
use pkl_parser::{Span, Symbol};
use rustc_hash::FxHashMap;
use std::rc::Rc;
use std::sync::Arc;

use super::Vm;
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::{Class, ClassKind, Object, PropertyKey, Role, Shapes, TypeAlias};
use crate::ir::{MemberSource, ModuleIr};
use crate::value::{ClassId, ModuleId, ObjectId, TypeAliasId, Value};

const NOT_OPEN_MODULE: &str = "By default, modules are closed for extension.\nTo make a module extensible, add an `open` modifier: `open module my_module; ...`";
const NEEDS_LOCAL: &str = "extend rather than amend the parent module (which must be `open` for extension).";

/// A module of one evaluation.
pub(crate) struct ModuleState<'ir> {
    pub(crate) ir: &'ir ModuleIr,
    /// The module it amends or extends.
    pub(crate) base: Option<ModuleId>,
    /// `None` while it is being loaded.
    pub(crate) object: Option<ObjectId>,
    /// The object whose members the module's own declarations are.
    pub(crate) definer: Option<ObjectId>,
    /// The imports that names of types have led to.
    pub(crate) imports: Vec<Option<ModuleId>>,
    pub(crate) classes: Vec<Option<ClassId>>,
    pub(crate) aliases: Vec<Option<TypeAliasId>>,
    /// The objects of its annotations that hold nothing but constants, by their text.
    pub(super) annotations: FxHashMap<&'ir str, Value>,
}

impl<'ir> Vm<'ir> {
    pub(crate) fn module(&self, id: ModuleId) -> &ModuleState<'ir> {
        &self.modules[id.index()]
    }

    /// The object of a module. It fails while the module is being loaded, which means that it amends or extends itself.
    pub(crate) fn module_object(&self, id: ModuleId) -> Result<ObjectId> {
        self.module(id).object.ok_or_else(|| {
            let ir = self.module(id).ir;
            let verb = if ir.link.as_ref().is_some_and(|link| link.extends) { "extend" } else { "amend" };
            let message = format!("Module `{}` cannot {verb} itself.", ir.name);
            Raised::new(ErrorCode::InvalidDeclaration, message)
        })
    }

    /// Loads `pkl:base`, unless it is loaded already.
    pub(crate) fn base_module(&mut self) -> Result<ModuleId> {
        self.load_ir(self.store.base())
    }

    /// The module that was evaluated first: the host's.
    pub(crate) fn main_module(&self) -> Option<&'ir ModuleIr> {
        self.modules.iter().map(|module| module.ir).find(|ir| !ir.uri.starts_with("pkl:"))
    }

    /// The module that a piece of code belongs to.
    pub(crate) fn module_of(&self, id: crate::ir::IrId) -> ModuleId {
        self.module_of_ir[&id]
    }

    /// The module whose own object this is.
    pub(crate) fn module_with_object(&self, object: ObjectId) -> Option<ModuleId> {
        self.module_of_object.get(&object).copied()
    }

    /// Treats separately stored code, such as a host's expression, as part of a loaded module.
    pub(super) fn adopt(&mut self, code: crate::ir::IrId, module: ModuleId) {
        self.module_of_ir.insert(code, module);
    }

    /// Loads the module at an absolute URI.
    pub(crate) fn load_module(&mut self, uri: &str) -> Result<ModuleId> {
        if let Some(&known) = self.module_of_uri.get(uri) {
            return Ok(known);
        }
        // Loading counts towards the depth limit, since a chain of modules recurses without evaluating anything.
        self.enter()?;
        let loaded = self.read_and_load(uri);
        self.leave();
        let id = loaded?;
        self.module_of_uri.insert(uri.into(), id);
        Ok(id)
    }

    /// Checks that a module is allowed, then reads and instantiates it.
    fn read_and_load(&mut self, uri: &str) -> Result<ModuleId> {
        self.check_limits()?;
        self.readers.check_module(uri)?;
        // A probe, the host's bounded evaluation of an unused member, must not download anything.
        if ["http:", "https:", "package:"].iter().any(|scheme| uri.starts_with(scheme)) {
            self.refuse_in_probe()?;
        }
        // A module with two URIs, such as one of a local dependency, is loaded only once.
        let other = self.readers.other_uri(uri);
        if let Some(&known) = other.as_deref().and_then(|other| self.module_of_uri.get(other)) {
            return Ok(known);
        }
        let ir = self.read_ir(uri)?;
        let id = self.load_ir(ir)?;
        if let Some(other) = other {
            self.module_of_uri.insert(other.into(), id);
        }
        Ok(id)
    }

    /// Takes a module's IR from the prefetcher, or reads and parses it. The source counts towards the memory limit.
    fn read_ir(&mut self, uri: &str) -> Result<&'ir ModuleIr> {
        let ready = self.ahead.take(uri).map(|id| self.store.module(id));
        let source = match ready {
            Some(ir) => Arc::clone(&ir.source),
            None => self.readers.read_module(uri)?.into(),
        };
        self.heap.charge(source.len());
        self.check_limits()?;
        ready.map_or_else(|| self.store.add(uri, source), Ok)
    }

    /// Makes the object of a module that was read.
    pub(crate) fn load_ir(&mut self, ir: &'ir ModuleIr) -> Result<ModuleId> {
        if let Some(&known) = self.module_of_ir.get(&ir.id) {
            return Ok(known);
        }
        let id = ModuleId::at(self.modules.len());
        self.modules.push(ModuleState {
            ir,
            base: None,
            object: None,
            definer: None,
            imports: vec![None; ir.imports.len()],
            classes: vec![None; ir.classes.len()],
            aliases: vec![None; ir.aliases.len()],
            annotations: FxHashMap::default(),
        });
        // Register the module before instantiating it, so that a cycle finds it. A failure undoes that.
        self.module_of_ir.insert(ir.id, id);
        self.module_of_uri.insert(Arc::clone(&ir.uri), id);
        let made = self.make_module(id, ir);
        self.heap.pin();
        if let Err(error) = made {
            self.module_of_ir.remove(&ir.id);
            self.module_of_uri.remove(&ir.uri);
            return Err(error);
        }
        Ok(id)
    }

    /// Validates a module's header, loads its parent, and creates its object.
    fn make_module(&mut self, id: ModuleId, ir: &'ir ModuleIr) -> Result<()> {
        if let Some(error) = crate::store::too_new(ir) {
            return Err(error.leave(|| ir.name.to_string()));
        }
        for import in &ir.imports {
            crate::reader::check_import(&import.uri, import.glob)
                .map_err(|error| error.in_module(ir, import.span))?;
        }
        if let Some(orphan) = ir.orphan {
            return Err(super::eval::unknown_parent().in_module(ir, orphan));
        }
        let base = match &ir.link {
            None => None,
            Some(link) => {
                let locate = |error: Failure| error.in_module(ir, link.span);
                let uri = self.resolve_uri(ir, &link.uri).map_err(locate)?;
                let base = self.load_module(&uri).map_err(locate)?;
                self.module_object(base).map_err(locate)?;
                Some((base, link))
            }
        };
        self.modules[id.index()].base = base.map(|(base, _)| base);
        match base {
            Some((base, link)) if !link.extends => self.amend_module(id, ir, base),
            _ => self.extend_module(id, ir, base.map(|(base, link)| (base, link.span))),
        }
    }

    /// Creates the class and the object of a module that extends `base`, or that has no parent.
    fn extend_module(
        &mut self,
        id: ModuleId,
        ir: &'ir ModuleIr,
        base: Option<(ModuleId, Span)>,
    ) -> Result<()> {
        let superclass = match base {
            Some((base, span)) => {
                let object = self.module_object(base)?;
                let class = self.heap.object(object).class;
                let parent = self.module(base).ir;
                if !parent.class.modifiers.contains(ModifierKind::Open)
                    && !parent.class.modifiers.contains(ModifierKind::Abstract)
                {
                    let message = format!("Cannot extend non-open module `{}`.", parent.name);
                    return Err(Raised::new(ErrorCode::InvalidClass, message)
                        .with_hint(NOT_OPEN_MODULE)
                        .in_module(ir, span));
                }
                Some(class)
            }
            None if &*ir.uri == "pkl:base" => None,
            None => Some(self.known(super::Known::Module)?),
        };
        let class = self.make_class(id, &ir.class, superclass, ClassKind::Module)?;
        let prototype = self.heap.class(class).prototype;
        let object = self.new_instance(class);
        self.heap.object_mut(object).role = Role::Module;
        self.module_of_object.insert(object, id);
        let state = &mut self.modules[id.index()];
        state.object = Some(object);
        state.definer = Some(prototype);
        if superclass.is_none() { self.let_base_be_a_module(class, object) } else { Ok(()) }
    }

    /// Makes the base module's class extend `Module`, which that module itself declares.
    fn let_base_be_a_module(&mut self, class: ClassId, object: ObjectId) -> Result<()> {
        let superclass = self.known(super::Known::Module)?;
        let inherited = self.heap.class(superclass);
        let parent = inherited.prototype;
        let mut display = inherited.display.to_vec();
        let mut methods = inherited.methods.clone();
        let record = self.heap.class_mut(class);
        display.push(class);
        Rc::make_mut(&mut methods).extend(record.methods.iter());
        record.superclass = Some(superclass);
        record.display = display.into();
        record.properties.take();
        record.methods = methods;
        let prototype = record.prototype;
        self.heap.object_mut(prototype).parent = Some(parent);
        // The prototype and the object exist already, so copy in the slots that they would have inherited.
        let keys = self.heap.shapes.get(self.heap.object(parent).shape).keys().to_vec();
        for target in [prototype, object] {
            for &key in &keys {
                if self.heap.find_property(target, key).is_none() {
                    let index = self.heap.find_property(parent, key).expect("the key is of this object");
                    let mut slot = *self.heap.slot(index);
                    slot.forget_all();
                    self.put_property(target, key, slot);
                }
            }
        }
        Ok(())
    }

    /// Creates the object of a module that amends `base`. It keeps the parent's class, and only overrides properties.
    fn amend_module(&mut self, id: ModuleId, ir: &'ir ModuleIr, base: ModuleId) -> Result<()> {
        let parent = self.module_object(base)?;
        let class = self.heap.object(parent).class;
        let members = self.store.class_members(ir, &ir.class);
        let copy = self.with_fresh_slots(parent);
        let object = self.heap.add_object(Object { parent: Some(parent), ..copy });
        self.module_of_object.insert(object, id);
        let state = &mut self.modules[id.index()];
        state.object = Some(object);
        state.definer = Some(object);
        check_amending(ir)?;
        self.check_instantiable(class).map_err(|error| {
            let span = ir.link.as_ref().map_or_default(|link| link.span);
            error.in_module(ir, span)
        })?;
        // Install the module's properties over the inherited ones.
        let mut seen = rustc_hash::FxHashSet::default();
        for member in &members.properties {
            let Some(key) = member.key else { continue };
            let leave = |error: Failure| error.in_module(ir, member.name_span);
            if let (
                PropertyKey::Named(name),
                MemberSource::Expr(_) | MemberSource::Bodies(_) | MemberSource::Default,
            ) = (key, member.source)
            {
                let amends = matches!(member.source, MemberSource::Bodies(_));
                self.check_assignable(class, name, amends).map_err(leave)?;
            }
            if !seen.insert(key) {
                let name = member.name.map_or_default(|name| self.text_of(name));
                return Err(leave(super::amend::duplicate(&name)));
            }
            self.put_property(object, key, super::amend::slot(member, object, None));
        }
        Ok(())
    }

    /// A class that a module itself declares.
    pub(crate) fn declared_class(&mut self, module: ModuleId, name: Symbol) -> Result<Option<ClassId>> {
        let ir = self.module(module).ir;
        match ir.classes.iter().position(|class| class.name == name) {
            Some(position) => self.class_at(module, position).map(Some),
            None => Ok(None),
        }
    }

    /// The class at a position among a module's classes.
    pub(crate) fn class_at(&mut self, module: ModuleId, position: usize) -> Result<ClassId> {
        if let Some(known) = self.module(module).classes[position] {
            return Ok(known);
        }
        let ir = &self.module(module).ir.classes[position];
        let id = self.module(module).ir.id;
        // A class that is needed during its own declaration is among its own superclasses.
        if self.declaring.contains(&(module, position)) {
            let name = self.text_of(ir.name);
            let message = if self.declaring.last() == Some(&(module, position)) {
                format!("Class `{}#{name}` cannot extend itself.", self.module(module).ir.name)
            } else {
                "Cyclic class inheritance.".to_owned()
            };
            return Err(Raised::new(ErrorCode::InvalidClass, message).locate(id, ir.span));
        }
        self.declaring.push((module, position));
        let declared = self.declare_class(module, ir);
        self.declaring.pop();
        let class = declared?;
        if &*self.module(module).ir.uri == "pkl:base" {
            let name = self.text_of(self.heap.class(class).name);
            self.note_known(&name, class);
        }
        self.modules[module.index()].classes[position] = Some(class);
        Ok(class)
    }

    /// The alias at a position among a module's aliases.
    pub(crate) fn alias_at(&mut self, module: ModuleId, position: usize) -> TypeAliasId {
        if let Some(known) = self.module(module).aliases[position] {
            return known;
        }
        let ir = self.module(module).ir;
        let alias = &ir.aliases[position];
        let name = self.text_of(alias.name);
        let display_name = if &*ir.name == "pkl.base" { name } else { format!("{}#{name}", ir.name).into() };
        self.heap.pin();
        let id = self.heap.add_alias(TypeAlias { name: alias.name, module, ir: alias, display_name });
        self.modules[module.index()].aliases[position] = Some(id);
        id
    }

    /// The name of a class as messages show it.
    pub(crate) fn class_name(&self, class: ClassId) -> Arc<str> {
        Arc::clone(&self.heap.class(class).display_name)
    }

    /// The heap's record of a class.
    pub(crate) fn class(&self, class: ClassId) -> &Class<'ir> {
        self.heap.class(class)
    }

    pub(crate) const EMPTY_SHAPE: crate::value::ShapeId = Shapes::EMPTY;
}

/// Fails if an amending module declares a class, alias, method or typed property that is not `local`, or defines a
/// local property with a body.
fn check_amending(ir: &ModuleIr) -> Result<()> {
    let local = |modifiers| ir.ast.modifier_set(modifiers).contains(ModifierKind::Local);
    for member in &ir.ast[ir.ast.root().members] {
        let (what, span) = match *member {
            ModuleMember::Class(id) if !local(ir.ast[id].modifiers) => ("class", ir.ast[id].name.span),
            ModuleMember::TypeAlias(id) if !local(ir.ast[id].modifiers) => {
                ("typealias", ir.ast[id].name.span)
            }
            ModuleMember::Method(id) if !local(ir.ast[id].modifiers) => ("method", ir.ast[id].name.span),
            ModuleMember::Property(id) => {
                let property = &ir.ast[id];
                let invalid = |message| Raised::new(ErrorCode::InvalidDeclaration, message);
                let error = match (local(property.modifiers), property.value) {
                    (false, _) if property.ty.is_some() => {
                        invalid("A non-local object property cannot have a type annotation.")
                            .with_detail(Detail::NonLocalTypedProperty)
                    }
                    (true, PropertyValue::Bodies(_)) => {
                        invalid("A local property definition cannot be amended.")
                    }
                    _ => continue,
                };
                return Err(error.in_module(ir, ir.ast[id].name.span));
            }
            _ => continue,
        };
        let mut name = what.to_owned();
        name[..1].make_ascii_uppercase();
        let message = format!("{name} needs a `local` modifier.");
        return Err(Raised::new(ErrorCode::InvalidDeclaration, message)
            .with_hint(format!("To define a non-local {what}, {NEEDS_LOCAL}"))
            .with_detail(Detail::NonLocalDeclaration)
            .in_module(ir, span));
    }
    Ok(())
}
