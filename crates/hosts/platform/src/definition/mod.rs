//! The trait that each built-in platform type (agent, tool, webhook…) implements, and its entry in the catalogue.
//! An object has properties, which users set, and a system part, which only the server writes.
//!
//! A link is an index entry from an object to an id or a name. A wire code is an error code of the API.

mod catalog;
mod context;

pub(crate) use catalog::WriteObserver;
pub use catalog::{Env, PlatformCatalog};
pub(crate) use context::{RevealedSecrets, WriteContext};

use crate::caller::CallerKind;
use crate::document::Document;
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::project;
use crate::references::{self, Reference};
use crate::route::RestRoute;
use formwork_core_model::{
    ActorId, CheckContext, Concurrency, ErrorCode, Expr, IamActions, ImmutableRule, Json, Kind, LookupRule,
    Path, ProjectId, PropertySchema, Replacement, RetryRule, Schema, SecretKeeping, Timestamp,
    TypeCapabilities, TypeRules, WriteOnlyRule,
};
use formwork_store_core::{DomainError, DomainTx, Link, StoredObject, UniqueKey};
use indexmap::IndexMap;
use std::{collections::BTreeSet, sync::Arc};

/// How long one call may take. In-process calls are one transaction each.
const TIMEOUT_MILLIS: u64 = 30_000;
/// The name of a signing secret in responses, and the credential that no formation may output.
pub(crate) const SIGNING_SECRET: &str = "secret";
/// The property of a versioned type that names the version which a write makes.
pub(crate) const LABEL: &str = "version_label";

/// The static description of a type.
pub(crate) struct Definition {
    /// The type's name in validation messages.
    pub(crate) title: &'static str,
    /// The type's name in other messages.
    pub(crate) noun: &'static str,
    pub(crate) id_prefix: &'static str,
    pub(crate) doc: &'static str,
    pub(crate) properties: Vec<(&'static str, PropertySchema)>,
    pub(crate) on_immutable: ImmutableRule,
    pub(crate) srn_type: &'static str,
    pub(crate) dependents: &'static [Dependents],
    pub(crate) route: &'static RestRoute,
    /// The fields that REST shows beyond id, project, times and declared properties, with the JSON Schema of
    /// each.
    pub(crate) extra_fields: &'static [Extra],
    /// The property that holds the parent's id, for a type that access policies address by its parent's resource
    /// name (SRN).
    pub(crate) srn_parent: Option<&'static str>,
    /// The properties that must not be given as secrets, because unique keys or checks need them unencrypted.
    pub(crate) non_secret_properties: &'static [&'static str],
    /// The properties that name an object. They must not contain invisible characters.
    pub(crate) name_properties: &'static [&'static str],
    /// The members of the system part that hold the ids of objects which are deleted with this one.
    pub(crate) owned_members: &'static [&'static str],
    /// The wire code of an object that is not there.
    pub(crate) not_found_code: ErrorCode,
    /// Describes the version records, for a type that keeps one for each change.
    pub(crate) versions: Option<&'static Versions>,
    /// Whether its list begins with the newest object.
    pub(crate) newest_first: bool,
    /// Whether the type's objects belong to a project or are global.
    pub(crate) scope: Scope,
    /// The members of the system part by which its list can be filtered.
    pub(crate) system_filters: &'static [&'static str],
    /// Whether an object may have an entry in the queue, which is removed when the object is deleted.
    pub(crate) is_queued: bool,
    /// Properties that the routes take and show but templates cannot declare.
    pub(crate) rest_properties: Vec<(&'static str, PropertySchema)>,
}

impl Definition {
    /// The defaults for a type with this route. Every type states its own names, `doc` and `properties`.
    pub(crate) fn usual(route: &'static RestRoute) -> Self {
        Self {
            title: "",
            noun: "",
            id_prefix: "",
            doc: "",
            properties: Vec::new(),
            // For most types the rule never applies: nothing of them is fixed, or no template declares them.
            on_immutable: ImmutableRule::Replace,
            srn_type: "",
            dependents: &[],
            route,
            extra_fields: &[],
            srn_parent: None,
            non_secret_properties: &[],
            name_properties: &["name"],
            owned_members: &[],
            not_found_code: ErrorCode::ResourceNotFound,
            versions: None,
            newest_first: false,
            scope: Scope::Project,
            system_filters: &[],
            is_queued: false,
            rest_properties: Vec::new(),
        }
    }
}

/// Objects that refer to one that is to be deleted.
pub(crate) struct Dependents {
    pub(crate) type_name: &'static str,
    /// The links that count.
    pub(crate) fields: &'static [&'static str],
    pub(crate) rule: DependentRule,
}

impl Dependents {
    /// Dependents that are deleted with the object.
    pub(crate) const fn cascading(type_name: &'static str, fields: &'static [&'static str]) -> Self {
        Self { type_name, fields, rule: DependentRule::Cascade }
    }

    /// Dependents that block the delete, even a forced one. See [`DependentRule::Block`].
    pub(crate) const fn blocking(
        type_name: &'static str,
        fields: &'static [&'static str],
        code: ErrorCode,
        count: &'static str,
    ) -> Self {
        Self { type_name, fields, rule: DependentRule::Block { code, count, force: false } }
    }
}

/// How a delete treats the objects that refer to the deleted one.
pub(crate) enum DependentRule {
    /// They are deleted too.
    Cascade,
    /// They stay, and the fields that name the object are cleared.
    Detach,
    /// They are agents, which stay and lose their bindings of the tool.
    Unbind,
    /// They block it.
    Block {
        code: ErrorCode,
        /// How the refusal's facts name their number.
        count: &'static str,
        /// Whether `force` deletes them instead. Only REST can force: a formation never takes
        /// something with it that its template does not name.
        force: bool,
    },
}

/// The versions of one type: a type of records that only the routes show.
pub(crate) struct Versions {
    pub(crate) title: &'static str,
    pub(crate) noun: &'static str,
    pub(crate) id_prefix: &'static str,
    /// The properties whose change makes a version. An empty list stands for all.
    pub(crate) watched: &'static [&'static str],
    pub(crate) route: &'static RestRoute,
}

impl Versions {
    /// The property that holds the id of the versioned object, which is the list's only filter.
    pub(crate) fn parent_property(&self) -> &'static str {
        self.route.list_filters[0]
    }

    /// The rule that deletes an object's versions with it.
    fn dependents(&'static self) -> Dependents {
        Dependents::cascading(self.route.type_name, self.route.list_filters)
    }
}

/// A parsed filter of a type's list.
pub(crate) enum Filter {
    /// Objects that link to this id.
    Linked(Link),
    /// Objects that pass a test.
    Test(Box<dyn Fn(&Document) -> bool + Send + Sync>),
}

/// Where a type's objects live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// In one project each.
    Project,
    /// Outside all projects, where only the admin role reaches.
    Global,
}

/// One type: the rules that its schema cannot express.
pub(crate) trait PlatformType: Send + Sync + 'static {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition;

    /// Returns the test for the objects that get a generated signing secret; `None` if the type has no such secrets.
    fn needs_signing_secret(&self) -> Option<fn(&Json) -> bool> {
        None
    }

    /// The fields that are returned only once, in the response that creates an object over REST.
    fn list_revealed_fields(&self) -> &'static [&'static str] {
        if self.needs_signing_secret().is_some() { &[SIGNING_SECRET] } else { &[] }
    }

    /// Rewrites the body of a request into properties, where the REST API has other names or shapes for them.
    ///
    /// # Errors
    /// A refusal of an invalid body.
    fn rewrite_body(&self, members: &mut serde_json::Map<String, Json>) -> Result<(), Refusal> {
        let _ = members;
        Ok(())
    }

    /// The static check beyond the schema: the same for templates and for REST bodies.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        let _ = (properties, findings);
    }

    /// Reports values that the routes accept but that templates and formae may not declare.
    fn check_declared(&self, properties: Node<'_>, findings: &mut Findings) {
        let _ = (properties, findings);
    }

    /// Adds the warnings that every declaration of this type gets, whatever its properties.
    fn warn_when_declared(&self, findings: &mut Findings) {
        let _ = findings;
    }

    /// The wire code of a wrong JSON type of this property.
    fn wire_code(&self, property: &str) -> ErrorCode {
        let _ = property;
        ErrorCode::ValidationFailed
    }

    /// The wire code of an attempt to change this property, which cannot change.
    fn immutable_code(&self, property: &str) -> ErrorCode {
        let _ = property;
        ErrorCode::ValidationFailed
    }

    /// Fills in defaults that depend on the time or on other properties, and normalises values that have several
    /// spellings. Invalid values are left as they are.
    fn complete_properties(&self, properties: &mut serde_json::Map<String, Json>, now: Timestamp) {
        let _ = (properties, now);
    }

    /// Removes the content that the project's settings forbid storing. It is not called for a global type.
    ///
    /// # Errors
    /// A fault of the store.
    fn drop_unretained_content(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &mut serde_json::Map<String, Json>,
    ) -> Result<(), DomainError> {
        let _ = (tx, project, properties);
        Ok(())
    }

    /// Finds the paths of credentials, which are stored encrypted. Properties that the schema marks as opaque are
    /// encrypted in any case.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        let _ = properties;
        Vec::new()
    }

    /// Whether a property with this value limits what the object may do or keep, so that clearing it lifts a limit.
    fn imposes_limit(&self, property: &str, value: &Json) -> bool {
        let _ = (property, value);
        false
    }

    /// Collects the ids of other objects that the schema's `refers_to` does not cover, such as nested ones.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        let _ = (properties, found);
    }

    /// The refusal of an id that is not in the project.
    fn refuse_missing_reference(&self, reference: &Reference, usual: Refusal) -> Refusal {
        let _ = reference;
        usual
    }

    /// The properties that say where its model comes from, for a type that has one. An object that
    /// names none of them inherits its project's default route.
    fn model_bindings(&self) -> &'static [&'static str] {
        &[]
    }

    /// The links (index entries) that follow from the object's system part.
    fn system_links(&self, system: &serde_json::Map<String, Json>) -> Vec<Link> {
        let _ = system;
        Vec::new()
    }

    /// The keys under which the object must be unique in its project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        let _ = properties;
        Vec::new()
    }

    /// The refusal for a unique key that is taken; `None` selects the default one.
    fn refuse_taken_key(&self, key: &str, properties: &Json) -> Option<Refusal> {
        let _ = (key, properties);
        None
    }

    /// Checks the properties against other stored objects and the project's settings. It is not called for a global
    /// type.
    ///
    /// # Errors
    /// A refusal.
    fn check_against_store(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &Json,
    ) -> Result<(), DomainError> {
        let _ = (tx, project, properties);
        Ok(())
    }

    /// Runs just before a validated object is created or updated. It updates the system part and related records,
    /// and may still refuse the write. It is not called for a global type.
    ///
    /// # Errors
    /// A refusal, or a fault of the store.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        let _ = (tx, context);
        Ok(())
    }

    /// Runs after an object is deleted. It deletes related records that are neither owned nor dependents.
    ///
    /// # Errors
    /// A fault of the store.
    fn clean_up_after_delete(&self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
        let _ = (tx, object);
        Ok(())
    }

    /// Carries out one of the route's actions on an object.
    ///
    /// # Errors
    /// A refusal, or a fault of the store.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        let _ = tx;
        let message = format!("There is no operation {}", act.operation);
        Err(Refusal::new(ErrorCode::ResourceNotFound, message).into())
    }

    /// Parses one of the route's list filters, where it is not the value of a property;
    /// `project_id` means the same everywhere.
    ///
    /// # Errors
    /// A refusal of a value that makes no sense.
    fn parse_filter(&self, name: &str, value: &str) -> Result<Filter, Refusal> {
        let _ = value;
        Err(Refusal::invalid(format!("Unknown query parameter(s): {name}")))
    }

    /// Adds the fields of a REST response that are computed from the properties, whose secrets are masked. Each must
    /// be listed in `extra_fields` too.
    fn add_derived_fields(&self, properties: &Json, members: &mut serde_json::Map<String, Json>) {
        let _ = (properties, members);
    }
}

/// An action on an object, as a route asks for it.
pub(crate) struct Act<'a> {
    /// Which of the route's actions.
    pub(crate) operation: &'static str,
    pub(crate) env: Env<'a>,
    pub(crate) entry: &'a TypeEntry,
    /// The object to act on.
    pub(crate) object: StoredObject,
    /// Who asked for it.
    pub(crate) actor: &'a ActorId,
    pub(crate) actor_kind: CallerKind,
    /// The request body, whose JSON types have been checked.
    pub(crate) body: &'a serde_json::Map<String, Json>,
}

/// A read-only field of a REST response.
pub(crate) struct Extra {
    pub(crate) name: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) nullable: bool,
    /// Without it, the value is the member `name` of the system part.
    pub(crate) value: Option<ComputeExtra>,
}

/// Computes the value of an [`Extra`] from the system part.
type ComputeExtra = fn(&serde_json::Map<String, Json>) -> Json;

impl Extra {
    /// Shows the member of the system part that has this name, or null.
    pub(crate) const fn new(name: &'static str, kind: &'static str) -> Self {
        Self { name, kind, nullable: true, value: None }
    }

    pub(crate) const fn never_null(self) -> Self {
        Self { nullable: false, ..self }
    }

    /// Computes the value from the whole system part instead.
    pub(crate) const fn computed(self, value: ComputeExtra) -> Self {
        Self { value: Some(value), ..self }
    }

    pub(crate) fn value_in(&self, system: &serde_json::Map<String, Json>) -> Json {
        match self.value {
            Some(compute) => compute(system),
            None => system.get(self.name).cloned().unwrap_or_default(),
        }
    }
}

/// A type with everything that is computed from its definition once.
pub(crate) struct TypeEntry {
    kind: &'static dyn PlatformType,
    definition: Definition,
    /// The properties that templates can declare.
    schema: Arc<Schema>,
    /// All properties of an object: those of `schema`, and those that only the routes can set.
    stored: Arc<Schema>,
    capabilities: TypeCapabilities,
    /// The versions of an object, as what goes with it.
    versions: Option<Dependents>,
}

impl TypeEntry {
    /// Builds the schemas and capabilities of a type.
    pub(crate) fn new(kind: &'static dyn PlatformType) -> Self {
        let mut definition = kind.define();
        let mut properties: IndexMap<Arc<str>, PropertySchema> =
            definition.properties.drain(..).map(|(name, property)| (name.into(), property)).collect();
        let of = |properties| Schema {
            type_name: definition.route.type_name.into(),
            doc: definition.doc.into(),
            properties,
        };
        let schema = Arc::new(of(properties.clone()));
        // The stored schema also has the properties that only the REST API can set.
        properties
            .extend(definition.rest_properties.drain(..).map(|(name, property)| (name.into(), property)));
        if definition.versions.is_some() {
            let doc = "A label for the version that this write creates.";
            properties.insert(LABEL.into(), PropertySchema::new(Kind::String, doc).nullable());
        }
        let stored = Arc::new(of(properties));
        let capabilities = capabilities(kind, &definition);
        let versions = definition.versions.map(Versions::dependents);
        Self { kind, definition, schema, stored, capabilities, versions }
    }

    pub(crate) fn kind(&self) -> &'static dyn PlatformType {
        self.kind
    }

    pub(crate) fn definition(&self) -> &Definition {
        &self.definition
    }

    pub(crate) fn name(&self) -> &'static str {
        self.definition.route.type_name
    }

    pub(crate) fn srn_parent(&self) -> Option<&'static str> {
        self.definition.srn_parent
    }

    pub(crate) fn is_global(&self) -> bool {
        self.definition.scope == Scope::Global
    }

    /// The project of an object that is created in `project`: that one, or `None` for a global type.
    pub(crate) fn home<'p>(&self, project: &'p ProjectId) -> Option<&'p ProjectId> {
        (!self.is_global()).then_some(project)
    }

    /// Whether an object is of this type, and is in this project or global.
    pub(crate) fn owns(&self, object: &StoredObject, project: &ProjectId) -> bool {
        object.type_name == self.name() && object.project.as_ref() == self.home(project)
    }

    /// The kinds of object that refer to one of this type, its versions included.
    pub(crate) fn dependents(&self) -> impl Iterator<Item = &Dependents> {
        self.definition.dependents.iter().chain(&self.versions)
    }

    /// The refusal for an id that does not exist or that the caller may not see. Both get the same message.
    pub(crate) fn not_found(&self, id: &str) -> Refusal {
        Refusal::new(self.definition.not_found_code, format!("{} not found: {id}", self.definition.noun))
    }

    /// The schema of what an object holds, which is what the routes take and show.
    pub(crate) fn stored_schema(&self) -> &Arc<Schema> {
        &self.stored
    }

    /// The paths that the type always treats as secret: its opaque properties and its credentials.
    pub(crate) fn secret_places(&self, properties: Node<'_>) -> Vec<Path> {
        let opaque = self.stored.properties.iter().filter(|(_, property)| property.hint.opaque);
        let mut paths: Vec<Path> = opaque
            .filter(|(name, _)| properties.member(name).is_some())
            .map(|(name, _)| Path::root().key(name.clone()))
            .collect();
        paths.extend(self.kind.find_credentials(properties));
        paths
    }

    /// The ids in these properties.
    pub(crate) fn references(&self, properties: &Json) -> Vec<Reference> {
        let mut found = Vec::new();
        for (name, property) in &self.stored.properties {
            // Where a property may refer to several types, the type itself says to which it does.
            let [to] = &property.refers_to[..] else { continue };
            references::at(properties, &[name], to.as_str(), &mut found);
        }
        self.kind.collect_references(properties, &mut found);
        found
    }

    /// Whether an object with these properties takes its model from its project.
    pub(crate) fn inherits_model(&self, properties: &Json) -> bool {
        let bindings = self.kind.model_bindings();
        let is_named = |name: &&str| properties.get(*name).is_some_and(|value| !value.is_null());
        !bindings.is_empty() && !bindings.iter().any(is_named)
    }

    /// The distinct links of an object with these properties and this system part.
    pub(crate) fn links(&self, properties: &Json, system: &serde_json::Map<String, Json>) -> Vec<Link> {
        let mut links: BTreeSet<Link> = self.references(properties).iter().map(Reference::link).collect();
        links.extend(self.kind.system_links(system));
        if self.inherits_model(properties) {
            links.insert(project::inheriting());
        }
        links.into_iter().collect()
    }
}

impl TypeRules for TypeEntry {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn title(&self) -> &str {
        self.definition.title
    }

    /// Runs all static checks of a declared object, and adds their diagnostics under the object's path.
    fn check(&self, properties: &Expr, context: &mut CheckContext<'_>) {
        let mut findings = Findings::default();
        self.kind.check_declared(Node::from_expression(properties), &mut findings);
        self.kind.check(Node::from_expression(properties), &mut findings);
        self.kind.warn_when_declared(&mut findings);
        crate::not_running::warn(self.name(), Node::from_expression(properties), &mut findings);
        for mut diagnostic in findings.into_diagnostics() {
            diagnostic.path = context.base.join(&diagnostic.path);
            context.found.push(diagnostic);
        }
    }

    /// The paths of the credentials in a declared object.
    fn sensitive(&self, properties: &Expr) -> Vec<Path> {
        self.kind.find_credentials(Node::from_expression(properties))
    }
}

/// Describes a type to the planner and the engine: its permissions, and how calls for it behave.
fn capabilities(kind: &dyn PlatformType, definition: &Definition) -> TypeCapabilities {
    let route = definition.route;
    let action = |operation: &str| -> Arc<str> { route.permission(operation).into() };
    // Only a type that can be both created and deleted has permissions for a deploy.
    let iam = route.create.zip(route.delete).map(|(create, delete)| IamActions {
        srn_type: definition.srn_type.into(),
        create: action(create),
        update: route.update.map(action),
        delete: action(delete),
        admin_only: definition.scope == Scope::Global,
    });
    let blocks = definition.dependents.iter().any(|found| matches!(found.rule, DependentRule::Block { .. }));
    TypeCapabilities {
        read: true,
        list: true,
        retry: RetryRule::ByCode,
        lookup: LookupRule::Token,
        replacement: Replacement::Declared,
        write_only: WriteOnlyRule::Digest,
        on_immutable: definition.on_immutable.clone(),
        settle_millis: 0,
        timeout_millis: TIMEOUT_MILLIS,
        validate: false,
        delete_blockers: blocks,
        secrets: SecretKeeping::Provider,
        concurrency: Concurrency::Serial,
        outputs: Vec::new(),
        credential_outputs: kind.needs_signing_secret().map(|_| SIGNING_SECRET.into()).into_iter().collect(),
        iam,
    }
}
