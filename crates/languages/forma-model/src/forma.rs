//! An evaluated forma, with the source location of each value.
//!
//! This form lies between Pkl and [`Desired`](formwork_core_model::Desired). References use the labels that the author
//! wrote, and nothing has been compared with the state yet.

use crate::conceal::{blank, blank_secret_defaults, blank_source};
use crate::extract::{ConfigSchema, FieldHint, Schema, TerraformInstance};
use crate::{Safeguards, SourceInputs};
use formwork_core_model::{
    Children, Diagnostic, ErrorCode, Expr, Json, Label, NativeId, Path, ReplaceOrder, SourceFile, SourceMap,
    SourceRange, Span, TargetName, TypeName,
};
use indexmap::IndexMap;
use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// For the [path](Resource::path) of each resource, the paths of the values that are only defaults of its classes.
pub type ClassDefaults = BTreeMap<Path, Vec<Path>>;

/// The declarations of a forma.
///
/// [`source_map`](Self::source_map) is indexed by the paths of the forma's JSON form, such as
/// `Resources[0].Properties.BucketName`.
#[derive(Clone, Debug, Default)]
pub struct Forma {
    /// The message shown before the forma is applied.
    pub description: Option<Description>,
    /// Values that can be given on the command line, by name.
    pub properties: IndexMap<Arc<str>, Json>,
    /// The stacks that it declares.
    pub stacks: Vec<Stack>,
    /// The targets that it declares.
    pub targets: Vec<Target>,
    /// The policies that its stacks, and others, can refer to.
    pub policies: Vec<Policy>,
    /// The resources, in the order of their declaration.
    pub resources: Vec<Resource>,
    /// The values that the source does not write. A patch gives them only to new objects.
    pub defaults: ClassDefaults,
    /// Stacks that must exist already, by label.
    pub known_stacks: Vec<Named>,
    /// Targets that must exist already, by label.
    pub known_targets: Vec<Named>,
    /// Named values to show after an apply; they belong to [`output_stack`](Self::output_stack).
    pub outputs: IndexMap<Arc<str>, Expr>,
    /// The resources that the user singles out for this apply.
    pub selection: Selection,
    /// The variables that it was evaluated with, if the client has recorded them.
    pub inputs: Option<SourceInputs>,
    /// The lookups that it was evaluated with.
    pub lookups: Vec<crate::Lookup>,
    /// For each lookup, its `target` and `arguments` as they were sent, with which a saved plan repeats it. Empty if the
    /// client has not recorded them.
    pub lookup_questions: Vec<formwork_core_model::Secret<Json>>,
    /// The API versions of the schema packages that its project has in place of the plugins', by namespace. The client
    /// has checked the declared targets against those packages.
    pub package_versions: BTreeMap<String, Vec<String>>,
    /// The variables of its root modules for which a server may use the stored values.
    pub sensitive_variables: Vec<SensitiveVariable>,
    /// The Terraform states that its root modules take the place of.
    pub root_states: Vec<crate::RootState>,
    /// The versions of providers that the lock files of some stacks have, by the stacks' labels and the plugins' names.
    /// They take precedence over those of the request.
    pub stack_providers: BTreeMap<String, BTreeMap<String, String>>,
    /// For a request of planned outputs: references to its resources from roots downstream, by any names. The answer names
    /// those that are not known before the apply.
    pub root_inputs: IndexMap<Arc<str>, Expr>,
    /// The files that it was [merged](Self::merge) from, upstream first. Empty for a single forma. The parts have the
    /// `properties`, `inputs` and top-level `outputs` then.
    pub parts: Vec<crate::Part>,
    /// The files that are left out of a merged forma, and the charts that its plan leaves as they are.
    pub waiting: Vec<crate::Waiting>,
    /// The charts that have looked objects up. Only the client that has evaluated the forma knows them.
    pub observers: Vec<crate::observers::Observer>,
    /// The source location of each declaration.
    pub source_map: Arc<SourceMap>,
}

/// A variable of a Terraform root module that is sensitive, and not ephemeral. Only the client reads the root's code.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct SensitiveVariable {
    /// The root's stack.
    pub stack: String,
    /// The root's label.
    pub label: String,
    /// The variable's name.
    pub name: String,
    /// Whether Terraform parses the text of its `TF_VAR_NAME` as an expression.
    pub is_parsed: bool,
    /// Whether the caller has given it a value. A server finds that out by itself.
    #[serde(skip)]
    pub is_given: bool,
    /// Whether it has no default. A server does not need to know.
    #[serde(skip)]
    pub is_required: bool,
}

/// Resources that are singled out for one apply, each as `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
pub struct Selection {
    /// If not empty, only these and what they depend on are applied.
    pub only: Vec<String>,
    /// Whether `only` names what to destroy. A server that would ignore `only` in a destroy rejects this member.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub destroy: bool,
    /// These, and all that depends on them, are left as they are.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// In a destroy, the stacks that were last applied from another file, which no longer declares them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<String>,
    /// These are replaced even if nothing changed.
    pub replace: Vec<String>,
    /// These are no longer declared, and their objects are deleted before any other is written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub delete_first: Vec<String>,
    /// The objects of these may be overwritten: they have drifted, or are adopted by their label and differ.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub force: Vec<String>,
    /// Whether every object that is adopted by its label may be changed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub update_adopted: bool,
    /// Whether the drifted resources whose declarations have not changed are left as they are.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keep_drift: bool,
    /// Targets, by label, whose objects the user says are at the address that is declared now.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub readdress: Vec<String>,
    /// If not empty, the apply only adopts these objects, and makes no writing call.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub adopt: Vec<Adoption>,
}

/// A declared resource, and its object in a Terraform state.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Adoption {
    /// The resource's stack.
    pub stack: String,
    /// Its type.
    #[serde(rename = "Type")]
    pub type_name: TypeName,
    /// Its label.
    pub label: Label,
    /// The object.
    pub instance: TerraformInstance,
}

impl Forma {
    /// The flags of a resource, with those of its stack where it sets none.
    pub fn safeguards_of(&self, resource: &Resource) -> Safeguards {
        let stack = self.stacks.iter().find(|stack| stack.label == resource.stack);
        resource.safeguards.or(stack.map_or_default(|stack| stack.safeguards))
    }

    /// The stack that the outputs belong to: the first that has resources here, or else the first.
    pub fn output_stack(&self) -> Option<&str> {
        let named = || {
            self.stacks
                .iter()
                .map(|stack| &*stack.label)
                .chain(self.known_stacks.iter().map(|stack| &*stack.label))
        };
        named()
            .find(|label| self.resources.iter().any(|resource| *resource.stack == **label))
            .or_else(|| named().next())
    }

    /// An error for each stack, target, policy or resource that is declared again, with the path of its first declaration.
    /// The alias of a stack counts as a declaration of that label.
    pub fn repetitions(&self) -> Vec<(Diagnostic, &Path)> {
        let stacks = self.stacks.iter().map(|stack| (format!("stack `{}`", stack.label), &stack.path));
        let targets = self.targets.iter().map(|target| (format!("target `{}`", target.label), &target.path));
        let policies =
            self.policies.iter().map(|policy| (format!("policy `{}`", policy.label), &policy.path));
        let resources = self.resources.iter().map(|resource| {
            let what = format!(
                "resource `{}` of type `{}` in the stack `{}`",
                resource.label, resource.type_name, resource.stack
            );
            (what, &resource.path)
        });
        let mut first = HashMap::new();
        let mut found = Vec::new();
        for (what, path) in stacks.chain(targets).chain(policies).chain(resources) {
            if let Some(before) = first.get(&what).copied() {
                let message = format!("The {what} is declared more than once");
                let error = Diagnostic::error(ErrorCode::DuplicateKey, path.clone(), message);
                found.push((error.refined(ErrorCode::DuplicateDeclaration), before));
            } else {
                first.insert(what, path);
            }
        }
        // A stack that is only referred to is no repetition, but an alias must not take its label.
        for named in &self.known_stacks {
            first.entry(format!("stack `{}`", named.label)).or_insert(&named.path);
        }
        for stack in &self.stacks {
            let Some(alias) = &stack.alias else { continue };
            if let Some(before) = first.insert(format!("stack `{alias}`"), &stack.path) {
                let message =
                    format!("The alias `{alias}` is already the label or alias of a stack of this forma");
                let error =
                    Diagnostic::error(ErrorCode::ConflictingProperties, stack.path.key("Alias"), message);
                found.push((error.refined(ErrorCode::AliasConflict), before));
            }
        }
        found
    }

    /// The outputs of its stacks, and then those at its top level.
    pub fn all_outputs(&self) -> impl Iterator<Item = Output<'_>> {
        let own =
            self.stacks.iter().map(|stack| (Some(&*stack.label), stack.path.key("Outputs"), &stack.outputs));
        let top_level = (self.output_stack(), Path::of(["Outputs"]), &self.outputs);
        let declared = own.chain([top_level]).flat_map(|(stack, base, outputs)| {
            outputs.iter().map(move |(name, value)| Output {
                stack,
                name,
                value,
                path: base.key(name.clone()),
            })
        });
        declared.chain(self.parts.iter().flat_map(crate::Part::top_level_outputs))
    }

    /// Returns the source location of a resource, or of one of its properties.
    pub fn declared_at(&self, resource: &Resource, property: Option<&str>) -> Option<SourceRange> {
        let property = property.map(|name| resource.path.key("Properties").key(name));
        self.source_map.key_place(property.as_ref().unwrap_or(&resource.path))
    }

    /// Returns the source files with the quoted text of each secret masked, for use in diagnostics.
    pub fn redacted_source(&self) -> SourceMap {
        let mut spans: Vec<Span> = Vec::new();
        let configs =
            self.targets.iter().map(|target| (Cow::Owned(target.shown_config()), target.path.key("Config")));
        let properties = self
            .resources
            .iter()
            .map(|resource| (resource.shown_properties(), crate::desire::properties_path(&resource.path)));
        let outputs = self.all_outputs().map(|output| (Cow::Borrowed(output.value), output.path));
        for (value, base) in configs.chain(properties).chain(outputs) {
            value.for_each_leaf(&mut |path, leaf| {
                if leaf.states_secret() {
                    spans.extend(self.source_map.node(&base.join(path)).map(|node| node.span));
                }
            });
        }
        // The resources of a source have no properties in the text, so their secrets lead to its whole declaration.
        let grouped = self.resources.iter().filter(|resource| resource.group.is_some());
        let nodes = grouped.filter_map(|resource| self.source_map.node(&resource.path));
        let mut sources: Vec<Span> =
            nodes.filter(|node| matches!(node.children, Children::None)).map(|node| node.span).collect();
        sources.dedup();
        spans.dedup();
        let files = self.source_map.files.iter().zip(0u16..).map(|(file, number)| {
            let mut text = file.text.to_string();
            blank_secret_defaults(&mut text);
            for span in spans.iter().filter(|span| span.file == number) {
                let mask = if sources.contains(span) { blank_source } else { blank };
                mask(&mut text, span.start as usize..span.end as usize);
            }
            SourceFile::new(file.name.clone(), text)
        });
        SourceMap { files: files.collect(), root: self.source_map.root.clone() }
    }
}

/// A message shown before a forma is applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The text of the message.
    pub text: String,
    /// Whether the user must confirm it.
    pub confirm: bool,
}

/// A label with its source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The name.
    pub label: Arc<str>,
    /// Its path in the source map.
    pub path: Path,
}

/// An output as a forma declares it.
#[derive(Clone, Debug)]
pub struct Output<'a> {
    /// Its stack; `None` if the forma names no stack.
    pub stack: Option<&'a str>,
    /// Its name.
    pub name: &'a str,
    /// Its value.
    pub value: &'a Expr,
    /// Where it stands in the source map.
    pub path: Path,
}

/// A stack.
#[derive(Clone, Debug)]
pub struct Stack {
    /// Its name.
    pub label: Arc<str>,
    /// The label that it had before.
    pub alias: Option<Arc<str>>,
    /// Its description. `None` keeps the stored one.
    pub description: Option<String>,
    /// Its inline policies, and `{"$ref": "policy://…"}` for shared ones. `None` if it sets no policies.
    pub policies: Option<Vec<Json>>,
    /// The flags that its resources inherit.
    pub safeguards: Safeguards,
    /// The outputs that it declares itself.
    pub outputs: IndexMap<Arc<str>, Expr>,
    /// Its path in the source map.
    pub path: Path,
}

/// A target.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its name.
    pub label: TargetName,
    /// The namespace of its resource types.
    pub namespace: Arc<str>,
    /// The plugin's configuration for this target.
    pub config: Expr,
    /// The hints from the annotations of the configuration's class.
    pub config_schema: Option<ConfigSchema>,
    /// The keys that lead to each value of the configuration that is secret by its type, or as a copy of a secret.
    pub secret_keys: Vec<Vec<String>>,
    /// Whether resources are discovered there.
    pub discoverable: bool,
    /// The rule for removing its resources from the state when it is unreachable.
    pub reaping: Option<Json>,
    /// The name that the source gives to the place behind it.
    pub place: Option<String>,
    /// Its path in the source map.
    pub path: Path,
}

/// A policy with a name.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// Its name.
    pub label: Arc<str>,
    /// The policy in its JSON form.
    pub config: Json,
    /// Its path in the source map.
    pub path: Path,
}

/// A resource.
#[derive(Clone, Debug)]
pub struct Resource {
    /// Its name among those of its type in its stack.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Its stack.
    pub stack: Arc<str>,
    /// Its target; empty for a type of the [platform](crate::platform).
    pub target: TargetName,
    /// The name of the group that the author put it in.
    pub group: Option<Arc<str>>,
    /// The label that it had before.
    pub alias: Option<Label>,
    /// Its replacement order. `None` uses the default of its type.
    pub replace_order: Option<ReplaceOrder>,
    /// The objects that a rotation may replace, if the declaration says so.
    pub holds_only_secret: Option<crate::SecretHolders>,
    /// Whether the source says that no other resource has its object.
    pub is_distinct: bool,
    /// Its own `protect` and `retain`.
    pub safeguards: Safeguards,
    /// The existing object that it imports.
    pub import_id: Option<NativeId>,
    /// Its `dependsOn` and `ignoreChanges`.
    pub lifecycle: formwork_core_model::Lifecycle,
    /// Its properties by the keys that the provider knows.
    pub properties: Expr,
    /// The schema of its type, shared by all resources of a class.
    pub schema: Arc<TypeSchema>,
    /// Its path in the source map.
    pub path: Path,
}

/// The schema of a resource type, as a forma carries it.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeSchema {
    /// The type.
    pub type_name: TypeName,
    /// The part of the schema that is included in the JSON form.
    pub schema: Schema,
    /// Hints of objects within mappings, with `*` for each key.
    pub member_hints: IndexMap<String, FieldHint>,
    /// The write-only keys that are not secret, with dotted paths for nested objects.
    pub not_secret: Vec<String>,
    /// The keys that aren't nested, with the name that each has in Pkl.
    pub names: IndexMap<Arc<str>, Arc<str>>,
}
