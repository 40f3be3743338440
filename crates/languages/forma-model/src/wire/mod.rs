//! Reads the wire format: an evaluated forma as the JSON that the CLI sends to the server. It has the same content,
//! without source locations.

mod places;
mod write;

pub use places::{Malformed, Places};
pub(crate) use write::{MASK, write_target};
pub use write::{add_defaults, masked, write, write_value};

use crate::extract::{FieldHint, Schema};
use crate::forma::{Description, Forma, Named, Policy, Resource, Stack, Target, TypeSchema};
use crate::implied::changed_at;
use crate::references::{self, Envelope};
use crate::{ClassDefaults, Lookup, Part, Safeguards, Selection, secret};
use formwork_core_model::json::any_member;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Lifecycle, Path, PathPattern, ProjectId, Ref, ReplaceOrder, TypeName,
};
use indexmap::IndexMap;
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The error for generators as the tool formae writes them. In Formwork they are ordinary resources and references.
const FOREIGN_GENERATOR: &str =
    "formae's JSON for generators is not supported: use the Pkl source, or the output of `formwork eval`";

/// The largest size of the lookups of all parts, in bytes of JSON.
const MAX_PART_LOOKUP_BYTES: usize = 64 << 20;

/// An error in reading a forma from JSON.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    /// The JSON has the wrong shape.
    #[error("this is not a forma in JSON")]
    Shape(#[from] serde_json::Error),
    /// A resource's type has no schema.
    #[error("the resource `{label}` has no `Schema`, and `Schemas` has none of its type `{type_name}`")]
    NoSchema {
        /// The resource.
        label: String,
        /// Its type.
        type_name: String,
    },
    /// A value is invalid.
    #[error("{path}: {message}")]
    Value {
        /// Where.
        path: String,
        /// What is wrong.
        message: String,
    },
}

/// The top level of the JSON.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Document {
    description: Option<Said>,
    #[serde(default)]
    properties: Option<IndexMap<Arc<str>, Json>>,
    #[serde(default)]
    stacks: Vec<Declared>,
    #[serde(default)]
    targets: Vec<DeclaredTarget>,
    #[serde(default)]
    policies: Vec<Json>,
    generators: Option<Vec<Json>>,
    #[serde(default)]
    schemas: SharedSchemas,
    #[serde(default)]
    resources: Vec<DeclaredResource>,
    /// The labels of stacks that must already exist.
    #[serde(default)]
    known_stacks: Vec<Arc<str>>,
    /// The labels of targets that must already exist.
    #[serde(default)]
    known_targets: Vec<Arc<str>>,
    #[serde(default)]
    outputs: IndexMap<Arc<str>, Json>,
    #[serde(default)]
    selection: Selection,
    source_inputs: Option<crate::SourceInputs>,
    #[serde(default)]
    lookups: Vec<Lookup>,
    #[serde(default)]
    lookup_questions: Vec<Json>,
    #[serde(default)]
    package_versions: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    sensitive_variables: Vec<crate::SensitiveVariable>,
    #[serde(default)]
    root_states: Vec<crate::RootState>,
    #[serde(default)]
    stack_providers: BTreeMap<String, BTreeMap<String, String>>,
    #[serde(default)]
    root_inputs: IndexMap<Arc<str>, Json>,
    #[serde(default)]
    parts: Vec<DeclaredPart>,
    #[serde(default)]
    waiting: Vec<crate::Waiting>,
}

/// A [`Part`] as the JSON has it.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct DeclaredPart {
    source: String,
    owner: Option<crate::PartOwner>,
    stacks: Vec<Arc<str>>,
    after: Vec<Arc<str>>,
    targets: Vec<String>,
    policies: Vec<Arc<str>>,
    known_stacks: Vec<Arc<str>>,
    source_inputs: Option<crate::SourceInputs>,
    properties: IndexMap<Arc<str>, Json>,
    /// Positions in the document's `Lookups`.
    lookups: Vec<usize>,
    outputs: IndexMap<Arc<str>, Json>,
    output_stack: Option<Arc<str>>,
    is_unevaluated: bool,
}

/// The schemas by type. The three texts are skipped: saved destroys up to 0.5.0 have them.
#[derive(Default, Deserialize)]
struct SharedSchemas {
    #[serde(rename = "$requires")]
    _requires: Option<String>,
    #[serde(rename = "$merged")]
    _merged: Option<String>,
    #[serde(rename = "$waiting")]
    _waiting: Option<String>,
    #[serde(flatten)]
    by_type: HashMap<String, Schema>,
}

/// The message that is shown before the forma is applied.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Said {
    #[serde(default)]
    text: String,
    #[serde(default)]
    confirm: bool,
}

/// A stack as the JSON declares it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Declared {
    label: Arc<str>,
    alias: Option<Arc<str>>,
    description: Option<String>,
    policies: Option<Vec<Json>>,
    protect: Option<bool>,
    retain: Option<bool>,
    outputs: Option<IndexMap<Arc<str>, Json>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DeclaredTarget {
    label: String,
    namespace: Arc<str>,
    #[serde(default)]
    config: Json,
    config_schema: Option<crate::extract::ConfigSchema>,
    /// The key paths of the configuration's secret-typed values.
    #[serde(default)]
    secret_keys: Vec<Vec<String>>,
    #[serde(default = "yes")]
    discoverable: bool,
    reaping: Option<Json>,
    place: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DeclaredResource {
    label: String,
    group: Option<Arc<str>>,
    #[serde(rename = "Type")]
    type_name: String,
    stack: Arc<str>,
    target: String,
    alias: Option<String>,
    replace_order: Option<ReplaceOrder>,
    protect: Option<bool>,
    retain: Option<bool>,
    import_id: Option<String>,
    holds_only_secret: Option<crate::SecretHolders>,
    #[serde(default)]
    distinct: bool,
    #[serde(default)]
    depends_on: Vec<Json>,
    #[serde(default)]
    ignore_changes: Vec<String>,
    #[serde(default)]
    defaults: Vec<Path>,
    schema: Option<Schema>,
    #[serde(default)]
    properties: Json,
}

/// The default of `discoverable`.
fn yes() -> bool {
    true
}

/// Reads a forma from JSON text.
///
/// # Errors
/// The text is not a valid forma.
pub fn read(text: &[u8], project: &ProjectId) -> Result<Forma, WireError> {
    from_document(serde_json::from_slice(text)?, project)
}

/// Reads a forma from a JSON value.
///
/// # Errors
/// The value is not a valid forma.
pub fn from_json(json: Json, project: &ProjectId) -> Result<Forma, WireError> {
    from_document(serde_json::from_value(json)?, project)
}

/// Reads one value that [`write_value`] wrote.
///
/// # Errors
/// The value has an incomplete reference.
pub fn read_value(json: Json, project: &ProjectId) -> Result<Expr, WireError> {
    Reader { project, shared: HashMap::new(), known: HashMap::new() }.value(json, &Path::root())
}

/// Converts the deserialised JSON to a forma with an empty source map.
fn from_document(document: Document, project: &ProjectId) -> Result<Forma, WireError> {
    if document.generators.is_some_and(|generators| !generators.is_empty()) {
        return Err(WireError::Value {
            path: "Generators".to_owned(),
            message: FOREIGN_GENERATOR.to_owned(),
        });
    }
    // Known stacks and known targets share the list `Resolvables` in source paths, stacks first.
    let known = |labels: Vec<Arc<str>>, before: usize| {
        let path = |at| Path::of(["Resolvables"]).index(before + at);
        let named = labels.into_iter().enumerate().map(|(at, label)| Named { label, path: path(at) });
        named.collect::<Vec<_>>()
    };
    let known_stacks = known(document.known_stacks, 0);
    let known_targets = known(document.known_targets, known_stacks.len());
    let mut reader = Reader { project, shared: document.schemas.by_type, known: HashMap::new() };
    let mut defaults = ClassDefaults::new();
    for (index, resource) in document.resources.iter().enumerate() {
        if !resource.defaults.is_empty() {
            defaults.insert(Path::of(["Resources"]).index(index), resource.defaults.clone());
        }
    }
    let resources = document.resources.into_iter().enumerate();
    let targets = document.targets.into_iter().enumerate();
    let policies = document.policies.into_iter().enumerate();
    let stacks = document.stacks.into_iter().enumerate();
    check_lookup_copies(&document.parts, &document.lookups)?;
    let parts = document.parts.into_iter().enumerate();
    let parts = parts.map(|(index, part)| reader.part(index, part, &document.lookups));
    let forma = Forma {
        parts: parts.collect::<Result<_, _>>()?,
        waiting: document.waiting,
        observers: Vec::new(),
        outputs: reader.outputs(document.outputs, &Path::root())?,
        selection: document.selection,
        inputs: document.source_inputs,
        lookups: document.lookups,
        lookup_questions: document
            .lookup_questions
            .into_iter()
            .map(formwork_core_model::Secret::new)
            .collect(),
        package_versions: document.package_versions,
        sensitive_variables: document.sensitive_variables,
        root_states: document.root_states,
        stack_providers: document.stack_providers,
        root_inputs: reader.outputs(document.root_inputs, &Path::root())?,
        description: document.description.map(|said| Description { text: said.text, confirm: said.confirm }),
        properties: document.properties.unwrap_or_default(),
        stacks: stacks.map(|(index, stack)| reader.stack(index, stack)).collect::<Result<_, _>>()?,
        targets: targets.map(|(index, target)| reader.target(index, target)).collect::<Result<_, _>>()?,
        policies: policies.map(|(index, policy)| Reader::policy(index, policy)).collect::<Result<_, _>>()?,
        resources: resources
            .map(|(index, resource)| reader.resource(index, resource))
            .collect::<Result<_, _>>()?,
        defaults,
        known_stacks,
        known_targets,
        source_map: Arc::default(),
    };
    check_parts(&forma)?;
    Ok(forma)
}

/// Limits the copies of lookups that parts get. A short document can name a large lookup often.
fn check_lookup_copies(parts: &[DeclaredPart], lookups: &[Lookup]) -> Result<(), WireError> {
    if parts.is_empty() {
        return Ok(());
    }
    let sizes: Vec<usize> = lookups.iter().map(Lookup::size).collect();
    let named = parts.iter().flat_map(|part| &part.lookups);
    let total = named.filter_map(|at| sizes.get(*at).copied()).fold(0, usize::saturating_add);
    if total <= MAX_PART_LOOKUP_BYTES {
        return Ok(());
    }
    let message = format!("the lookups of all formae can have at most {} MiB", MAX_PART_LOOKUP_BYTES >> 20);
    Err(WireError::Value { path: "Parts".to_owned(), message })
}

/// Checks that each stack of a merged forma belongs to exactly one part.
fn check_parts(forma: &Forma) -> Result<(), WireError> {
    if !forma.is_merged() {
        return Ok(());
    }
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for label in forma.parts.iter().flat_map(|part| &part.stacks) {
        *counts.entry(&**label).or_default() += 1;
    }
    let declared = forma.stacks.iter().map(|stack| &*stack.label);
    let filled = forma.resources.iter().map(|resource| &*resource.stack);
    let mut used = declared.chain(filled).chain(forma.all_outputs().filter_map(|output| output.stack));
    match used.find(|label| counts.get(label) != Some(&1)) {
        Some(label) => Err(WireError::Value {
            path: "Parts".to_owned(),
            message: format!("the stack `{label}` must belong to exactly one part"),
        }),
        None => Ok(()),
    }
}

/// Converts declarations from their JSON form.
struct Reader<'a> {
    project: &'a ProjectId,
    /// The entries of `Schemas` that no resource has used yet, by type.
    shared: HashMap<String, Schema>,
    /// The schemas that resources have used, by type.
    known: HashMap<String, Vec<Arc<TypeSchema>>>,
}

impl Reader<'_> {
    fn stack(&self, index: usize, stack: Declared) -> Result<Stack, WireError> {
        let path = Path::of(["Stacks"]).index(index);
        Ok(Stack {
            label: stack.label,
            alias: stack.alias,
            description: stack.description,
            policies: stack.policies,
            safeguards: Safeguards { protect: stack.protect, retain: stack.retain },
            outputs: self.outputs(stack.outputs.unwrap_or_default(), &path)?,
            path,
        })
    }

    fn part(&self, index: usize, part: DeclaredPart, lookups: &[Lookup]) -> Result<Part, WireError> {
        let path = Path::of(["Parts"]).index(index);
        let wrong = |message| WireError::Value { path: path.key("Lookups").to_string(), message };
        let mut own = Vec::new();
        for at in part.lookups {
            own.push(lookups.get(at).cloned().ok_or_else(|| wrong(format!("there is no lookup {at}")))?);
        }
        Ok(Part {
            source: part.source,
            owner: part.owner,
            stacks: part.stacks,
            after: part.after,
            targets: part.targets.into_iter().map(Into::into).collect(),
            policies: part.policies,
            known_stacks: part.known_stacks,
            inputs: part.source_inputs,
            properties: part.properties,
            lookups: own,
            outputs: self.outputs(part.outputs, &path)?,
            output_stack: part.output_stack,
            is_unevaluated: part.is_unevaluated,
            path,
        })
    }

    /// The outputs of the stack or part at a path, or of the forma.
    fn outputs(
        &self,
        outputs: IndexMap<Arc<str>, Json>,
        owner: &Path,
    ) -> Result<IndexMap<Arc<str>, Expr>, WireError> {
        let read = |(name, value): (Arc<str>, Json)| {
            let value = self.value(value, &owner.key("Outputs").key(Arc::clone(&name)))?;
            Ok((name, value))
        };
        outputs.into_iter().map(read).collect()
    }

    fn target(&self, index: usize, target: DeclaredTarget) -> Result<Target, WireError> {
        let path = Path::of(["Targets"]).index(index);
        Ok(Target {
            label: target.label.into(),
            namespace: target.namespace,
            config: self.value(target.config, &path.key("Config"))?,
            config_schema: target.config_schema,
            secret_keys: target.secret_keys,
            discoverable: target.discoverable,
            reaping: target.reaping,
            place: target.place,
            path,
        })
    }

    fn policy(index: usize, config: Json) -> Result<Policy, WireError> {
        let path = Path::of(["Policies"]).index(index);
        let Some(label) = config.get("Label").and_then(Json::as_str).map(Arc::from) else {
            let message = "a policy outside of a stack must have a `Label`".to_owned();
            return Err(WireError::Value { path: path.to_string(), message });
        };
        Ok(Policy { label, config, path })
    }

    fn resource(&mut self, index: usize, resource: DeclaredResource) -> Result<Resource, WireError> {
        let path = Path::of(["Resources"]).index(index);
        let schema = self.schema(resource.schema, &resource.label, &resource.type_name)?;
        let mut properties = self.value(resource.properties, &path.key("Properties"))?;
        // A property that the schema marks as secret is one, even if the JSON has it as plain data.
        for (key, hint) in &schema.schema.hints {
            if hint.opaque {
                let keys: Vec<&str> = key.split('.').collect();
                properties = changed_at(properties, &keys, &secret);
            }
        }
        let lifecycle = self.lifecycle(&resource.depends_on, &resource.ignore_changes, &path)?;
        Ok(Resource {
            lifecycle,
            label: resource.label.into(),
            type_name: schema.type_name.clone(),
            stack: resource.stack,
            target: resource.target.into(),
            group: resource.group,
            alias: resource.alias.map(Into::into),
            replace_order: resource.replace_order,
            holds_only_secret: resource.holds_only_secret,
            is_distinct: resource.distinct,
            safeguards: Safeguards { protect: resource.protect, retain: resource.retain },
            import_id: resource.import_id.map(formwork_core_model::NativeId::new),
            properties,
            schema,
            path,
        })
    }

    /// Parses `DependsOn` and `IgnoreChanges` of the resource at `path`.
    fn lifecycle(
        &self,
        dependencies: &[Json],
        ignored: &[String],
        path: &Path,
    ) -> Result<Lifecycle, WireError> {
        let wrong = |key: &str, message| WireError::Value { path: path.key(key).to_string(), message };
        let dependency = |json: &Json| {
            let envelope = Envelope::read(json)
                .and_then(Envelope::of_whole_resource)
                .filter(|envelope| envelope.stack.is_some());
            let envelope =
                envelope.ok_or_else(|| "each must refer to a resource, with its type and stack".to_owned());
            envelope
                .and_then(|envelope| self.reference(&envelope))
                .map(|reference| reference.to)
                .map_err(|why| wrong("DependsOn", why))
        };
        let pattern = |text: &String| {
            text.parse::<PathPattern>()
                .map_err(|problem| wrong("IgnoreChanges", format!("`{text}` {problem}")))
        };
        let dependencies = dependencies.iter().map(dependency).collect::<Result<_, _>>()?;
        Ok(Lifecycle::new(dependencies, ignored.iter().map(pattern).collect::<Result<_, _>>()?))
    }

    /// Returns the schema of a resource. Equal schemas are shared.
    fn schema(
        &mut self,
        own: Option<Schema>,
        label: &str,
        type_name: &str,
    ) -> Result<Arc<TypeSchema>, WireError> {
        let known = self.known.entry(type_name.to_owned()).or_default();
        let schema = match own {
            Some(schema) => schema,
            None => match (known.first(), self.shared.remove(type_name)) {
                (Some(known), None) => return Ok(Arc::clone(known)),
                (_, Some(schema)) => schema,
                (None, None) => {
                    let label = label.to_owned();
                    let type_name = type_name.to_owned();
                    return Err(WireError::NoSchema { label, type_name });
                }
            },
        };
        if let Some(known) = known.iter().find(|known| known.schema == schema) {
            return Ok(Arc::clone(known));
        }
        let made = Arc::new(TypeSchema {
            type_name: TypeName::from(crate::platform::type_name(type_name)),
            schema,
            member_hints: IndexMap::<String, FieldHint>::new(),
            not_secret: Vec::new(),
            names: IndexMap::new(),
        });
        known.push(Arc::clone(&made));
        Ok(made)
    }

    /// Parses a value, with its references (`$res`), embedded strings (`$embed`) and `$value` wrappers.
    fn value(&self, json: Json, path: &Path) -> Result<Expr, WireError> {
        let wrong = |message| WireError::Value { path: path.to_string(), message };
        Ok(match json {
            // Most values have no leaf, and need not be taken apart and put together again.
            json if !may_have_leaf(&json) => Expr::Plain(json),
            Json::Array(items) => Expr::array(
                items
                    .into_iter()
                    .enumerate()
                    .map(|(index, item)| self.value(item, &path.index(index)))
                    .collect::<Result<_, _>>()?,
            ),
            Json::Object(members) => {
                let json = Json::Object(members);
                if let Some(envelope) = Envelope::read(&json) {
                    return Ok(Expr::Leaf(ExprLeaf::Ref(self.reference(&envelope).map_err(wrong)?)));
                }
                if json.get("$gen") == Some(&Json::Bool(true)) {
                    return Err(wrong(FOREIGN_GENERATOR.to_owned()));
                }
                if json.get("$embed") == Some(&Json::Bool(true)) {
                    let template = json.get("$template").and_then(Json::as_str).unwrap_or_default();
                    let value = references::parts(template, &mut |envelope| self.reference(&envelope))
                        .map_err(wrong)?;
                    let is_opaque = json.get("$opaque") == Some(&Json::Bool(true));
                    return Ok(if is_opaque { secret(value) } else { value });
                }
                let Json::Object(members) = json else { return Ok(json.into()) };
                if let Some(wrapped_value) = wrapped_value(&members) {
                    return Ok(wrapped_value);
                }
                let members = members.into_iter().map(|(key, member)| {
                    let key: Arc<str> = key.into();
                    if !member.is_object() && !member.is_array() {
                        return Ok((key, Expr::Plain(member)));
                    }
                    let path = path.key(Arc::clone(&key));
                    Ok((key, self.value(member, &path)?))
                });
                Expr::object(members.collect::<Result<_, WireError>>()?)
            }
            plain => Expr::Plain(plain),
        })
    }

    fn reference(&self, envelope: &Envelope) -> Result<Ref, String> {
        envelope.resolved(self.project)
    }
}

/// Whether a value has a key with which a reference, an embedding or a [`wrapped_value`] value is written.
fn may_have_leaf(json: &Json) -> bool {
    any_member(json, &|key, _| matches!(key, "$res" | "$gen" | "$embed" | "$value"))
}

/// Reads a `$value` wrapper with its visibility and strategy; `None` if the members are plain data.
fn wrapped_value(members: &serde_json::Map<String, Json>) -> Option<Expr> {
    let value = members.get("$value")?;
    let visibility = members.get("$visibility")?;
    let strategy = members.get("$strategy")?;
    let is_kept = members.get("$hashed") == Some(&Json::Bool(true));
    let mut value = if is_kept { Expr::Leaf(ExprLeaf::KeepPrevious) } else { Expr::Plain(value.clone()) };
    if visibility == "Opaque" {
        value = secret(value);
    }
    Some(if strategy == "SetOnce" { Expr::Leaf(ExprLeaf::Once(Box::new(value))) } else { value })
}
