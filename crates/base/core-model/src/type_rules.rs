//! The rules of resource types, which the front ends, the planner and the engine consult.

use crate::{
    ConfigShape, Diagnostic, Diagnostics, Discovery, Expr, NativeId, Parent, Path, ResourceKind, Schema,
    TypeCapabilities, TypeName,
};
use std::sync::Arc;

/// The rules of one resource type, without I/O. Implemented by the platform, by custom types and
/// by plugin schemas; the same object serves the template, the REST route and the planner, so that
/// what the template may do and what the route may do cannot differ.
pub trait TypeRules: Send + Sync {
    /// The type's properties.
    fn schema(&self) -> &Arc<Schema>;

    /// How the engine may treat the type.
    fn capabilities(&self) -> &TypeCapabilities;

    /// The optional calls that the type answers.
    fn abilities(&self) -> crate::TypeAbilities {
        crate::TypeAbilities::default()
    }

    /// The exact program that plans for the type, if that is not its plugin: a provider's address, version and hash.
    fn provider_version(&self) -> Option<&str> {
        None
    }

    /// The type's name in messages. For most types this is the type name.
    fn title(&self) -> &str {
        self.schema().type_name.as_str()
    }

    /// The namespace whose targets its resources name; `None` for a type that needs no target.
    fn target_namespace(&self) -> Option<&str> {
        None
    }

    /// How its unmanaged objects are found; `None` for a type that is not discovered.
    fn discovery(&self) -> Option<&Discovery> {
        None
    }

    /// The parent type, and the properties that link a child to its parent. The links decide which children a runtime
    /// dependency waits for.
    fn parent(&self) -> Option<&Parent> {
        self.discovery().and_then(|discovery| discovery.parent.as_ref())
    }

    /// Whether a resource may be recreated on another target, without its data.
    fn portable(&self) -> bool {
        false
    }

    /// The paths of the properties that identify an object: those that become part of its native id or, after
    /// discovery, its label. They must not be secret, because ids and labels are stored and shown in the clear.
    fn identity(&self) -> &[Path] {
        &[]
    }

    /// The write-only keys whose strings are not secret. The paths have no indices, and `*` is any key of a mapping.
    fn not_secret(&self) -> &[Path] {
        &[]
    }

    /// The names of the values that only the provider sets and that references can use.
    fn provider_outputs(&self) -> Vec<Arc<str>> {
        self.capabilities().outputs.clone()
    }

    /// An object's place in the order of its target; `None` if only references order it.
    fn tier(&self, properties: crate::TextAt<'_>) -> Option<crate::Tier> {
        let _ = properties;
        None
    }

    /// Whether a create with these properties makes the object with this id. A resource that imports such an id is
    /// created if the object does not exist.
    fn declares_id(&self, native_id: &NativeId, properties: crate::TextAt<'_>) -> bool {
        let _ = (native_id, properties);
        false
    }

    /// The path of a value that only says how to create an object. An object that exists without it does not get it.
    fn create_option(&self) -> Option<Path> {
        None
    }

    /// Whether a change of a create-only property is tried with a dry run before it is planned as a replacement. The
    /// answer's changes then name the create-only paths that the provider accepts in place.
    fn tries_create_only(&self) -> bool {
        false
    }

    /// The name that an object shares with others of its target. If a failed apply began to update one of them, its
    /// restore updates them all, even those that do not differ. `properties` has masks for secrets and unknown values.
    fn restore_group(&self, properties: &crate::Json) -> Option<String> {
        let _ = properties;
        None
    }

    /// The reason why no update leads back from the properties `after` to those `before`, as a clause.
    fn one_way_change(&self, before: crate::TextAt<'_>, after: crate::TextAt<'_>) -> Option<String> {
        let _ = (before, after);
        None
    }

    /// The hooks of a step; `None` if its resource never has any.
    fn hooks(&self, query: &crate::HookQuery<'_>) -> Option<crate::StepHooks> {
        let _ = query;
        None
    }

    /// The reason why the type cannot be used, if its plugin or provider is broken. Its schema may then be unknown, so
    /// that its properties are not checked.
    fn unavailable(&self) -> Option<&str> {
        None
    }

    /// Runs the checks that the schema cannot express. Any value, at any depth, may be an expression, so a check must
    /// skip values that are not known yet.
    fn check(&self, properties: &Expr, context: &mut CheckContext<'_>) {
        let _ = (properties, context);
    }

    /// The paths that hold credentials although the schema does not mark them opaque, such as a tool's header. The
    /// front end makes these values secret, so that no plan, row or event shows them (INV-9).
    fn sensitive(&self, properties: &Expr) -> Vec<Path> {
        let _ = properties;
        Vec::new()
    }
}

/// Collects the diagnostics of [`TypeRules::check`].
pub struct CheckContext<'a> {
    /// The path of the properties bag in the source.
    pub base: Path,
    /// The diagnostics found so far.
    pub found: &'a mut Diagnostics,
}

impl CheckContext<'_> {
    /// Adds the diagnostic that `build` makes from the full source path of `at`, a path below the properties.
    pub fn report(&mut self, at: &Path, build: impl FnOnce(Path) -> Diagnostic) {
        let path = self.base.join(at);
        self.found.push(build(path));
    }
}

/// The types that exist.
pub trait Catalog: Send + Sync {
    /// The rules of a type.
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>>;

    /// The abilities of a type; the defaults for an unknown one.
    fn abilities_of(&self, name: &TypeName) -> crate::TypeAbilities {
        self.get(name).map_or_default(|rules| rules.abilities())
    }

    /// The kind of a type's resources.
    fn kind_of(&self, name: &TypeName) -> ResourceKind {
        ResourceKind::from_type(name, self.abilities_of(name))
    }

    /// All type names, in the order in which messages list them.
    fn names(&self) -> Vec<TypeName>;

    /// Whether a key of a target's configuration can change without replacing the target. By default it cannot.
    fn config_may_change(&self, _namespace: &str, _key: &str) -> bool {
        false
    }

    /// The alternative shapes of configuration that a namespace's targets can have; empty if none is declared.
    fn configs(&self, _namespace: &str) -> Vec<ConfigShape> {
        Vec::new()
    }
}
