//! The private bytes of a module call: the module's Terraform state, and the facts that the plugin needs beside it.

use super::call::Call;
use super::inner_address;
use super::manifest::Manifest;
use super::providers::Providers;
use super::read_arguments::{Exchange, ReadsOfType};
use super::root::{IS_SECRET, VALUE};
use super::targeting::SkippedOutputs;
use crate::bridge::expiry::ended_lifetime;
use crate::directory::Directory;
use crate::failure::Failure;
use crate::json::is_blank;
use crate::local_files;
use crate::schema::Block;
use crate::secrets::Secrets;
use crate::state_file::ProviderConfig;
use crate::value::properties::Shape;
use formwork_core_model::group::CodeSummary;
use formwork_core_model::json::any_scalar;
use formwork_core_model::reserved::PUBLIC_TEXTS;
use formwork_model::module_call::{OUTPUTS, RESOURCES, SECRET_MARKS, UNSAVED};
use formwork_model::{Json, OMITTED_SECRETS, Path, Segment, canonical, canonical_bytes, sha256_hex};
use formwork_plugin::Private;
use formwork_secret::{for_each_text, hex, random_bytes};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

/// The version of this layout.
const FORMAT: u32 = 1;

/// One output of a module.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Output {
    pub(super) value: Json,
    pub(super) is_secret: bool,
}

/// The private bytes. All of it is secret.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct CallState {
    format: u32,
    /// The state as the program wrote it; empty before the first run.
    pub(super) state: String,
    /// The outputs of the last run that succeeded. A state has only those of a root module.
    pub(super) outputs: BTreeMap<String, Output>,
    /// Their types, by the names of the root's outputs, while they come from an import's plan and the state lacks them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) output_types: BTreeMap<String, Json>,
    /// The declaration of that run, or of the first while none has succeeded. An imported call may have none.
    pub(super) call: Option<Call>,
    /// The secrets of later declarations, which the state may have.
    pub(super) attempted_secrets: Vec<String>,
    /// The scope of each part of a target with several providers, when the last run started.
    pub(super) places: BTreeMap<String, String>,
    /// Where its relative paths started then.
    #[serde(default)]
    pub(super) directory: Option<Directory>,
    /// The last run that changed objects, and how often it has saved.
    pub(super) run: String,
    pub(super) saves: u64,
    /// The objects that this run had begun to create and that are not in the state, with their ids if it printed them.
    pub(super) unsaved: BTreeMap<String, Option<String>>,
    /// The objects that it planned to create and that are not in the state, until `unsaved` is known to be complete.
    #[serde(default)]
    pub(super) pending: BTreeSet<String>,
    /// The objects that runs have begun to change since the last one that succeeded; `None` if there was no such run. Each has
    /// the redacted attributes that it was left with, or null if its change did not end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attempted: Option<BTreeMap<String, Json>>,
    /// The resources, without keys, whose objects a destroy leaves. That holds even if the module is not installed then.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) kept_on_destroy: BTreeSet<String>,
    /// The addresses that state edits have emptied or filled since the last run that succeeded.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) edited: BTreeSet<String>,
    /// The versions of the providers when the last run started, by their short addresses.
    #[serde(default)]
    pub(super) providers: BTreeMap<String, String>,
    /// The files of the module in the last run that succeeded.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) files: super::edited_files::FileDigests,
    /// The arguments of each data source in that run, apart from those that contain a secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) read_arguments: BTreeMap<String, Map<String, Json>>,
    /// Whether sent code may have written the state, whatever the checksum in `call` is. The host reads both.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_attempted_sent_code: bool,
    /// Set if the last run was limited to some objects, so that the others may not follow `call` yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) partial_run: Option<SkippedOutputs>,
    /// The values of a root's sensitive variables in the files of its last run, and the earlier secrets that stay masked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) variable_secrets: Vec<String>,
    /// Those of them that its code has unmasked. They are recognised even as a short string or a number.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) whole_secrets: Vec<String>,
    /// The numbers in its sensitive variables, as texts. They are not searched for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) secret_numbers: Vec<String>,
    /// The credentials from a caller's environment that a script or a data source has copied into the state.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    caller_secrets: BTreeSet<String>,
    /// The texts that its last run's source has in the clear, and that contain a secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) public_texts: Vec<String>,
    /// An archive with that run's configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) code: Option<String>,
    /// The summary of a root's code in that run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) summary: Option<CodeSummary>,
    /// The serial of the state that a root was imported from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) imported_serial: Option<u64>,
    /// The outputs of the types whose providers are not installed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) type_outputs: super::watched::Outputs,
    /// Makes the marks of secret outputs and the digests of a summary unguessable.
    pub(super) salt: String,
}

/// One object in a state.
struct StateObject<'s> {
    address: String,
    resource: &'s Json,
    instance: &'s Json,
}

impl CallState {
    /// The data of a call that has never run.
    pub(super) fn new() -> Self {
        Self {
            format: FORMAT,
            run: hex(&random_bytes::<16>()),
            salt: hex(&random_bytes::<32>()),
            ..Self::default()
        }
    }

    pub(super) fn parse(private: &Private) -> Result<Self, Failure> {
        let stored =
            serde_json::from_slice::<Self>(private.expose()).ok().filter(|stored| stored.format == FORMAT);
        stored.ok_or_else(|| {
            Failure::rejected("a newer version of Formwork stored the module's state. Upgrade Formwork")
        })
    }

    /// Serialises it for the host to store.
    pub(super) fn private(&self) -> Private {
        Private::new(serde_json::to_vec(self).expect("all its keys are strings"))
    }

    /// The state as JSON; null before the first run.
    pub(super) fn document(&self) -> Json {
        serde_json::from_str(&self.state).unwrap_or_default()
    }

    pub(super) fn has_objects(&self) -> bool {
        !objects(&self.document()).is_empty()
    }

    /// The addresses of the local files that were written in the checkout of `before`, and that this one never had.
    pub(super) fn files_only_in(&self, before: Option<&Directory>) -> Vec<String> {
        let Some((now, before)) = self.directory.as_ref().zip(before).filter(|(now, before)| now != before)
        else {
            return Vec::new();
        };
        let mut files = self.local_files();
        files.retain(|_, path| now.never_had(path, before));
        files.into_keys().collect()
    }

    /// The addresses of the objects whose known lifetime has ended.
    pub(super) fn expired(&self) -> Vec<String> {
        let document = self.document();
        let has_ended = |object: &StateObject<'_>| {
            let provider_type = object.resource["type"].as_str().unwrap_or_default();
            ended_lifetime(provider_type, &object.instance["attributes"], None, jiff::Timestamp::now())
                .is_some()
        };
        objects(&document).into_iter().filter(has_ended).map(|object| object.address).collect()
    }

    /// The paths of the objects that are local files, by address.
    pub(super) fn local_files(&self) -> BTreeMap<String, String> {
        let file = |object: StateObject<'_>| {
            let path =
                local_files::path_of(object.resource["type"].as_str()?, &object.instance["attributes"])?;
            Some((object.address, path.to_owned()))
        };
        objects(&self.document()).into_iter().filter_map(file).collect()
    }

    /// The attributes of each object, by address.
    pub(super) fn attributes(&self) -> BTreeMap<String, Json> {
        let document = self.document();
        objects(&document)
            .into_iter()
            .map(|object| (object.address, object.instance["attributes"].clone()))
            .collect()
    }

    /// The types of the objects, each with its schema if its provider is installed.
    pub(super) fn blocks(&self, providers: &Providers) -> BTreeMap<String, Option<Arc<Block>>> {
        let providers = providers.in_versions(&self.providers);
        let typed = |object: StateObject<'_>| {
            Some((object.resource["type"].as_str()?.to_owned(), object.block(&providers)))
        };
        objects(&self.document()).into_iter().filter_map(typed).collect()
    }

    /// The value that distinguishes each object from another one at its address: its id, or else all its attributes.
    pub(super) fn identities(&self) -> BTreeMap<String, Json> {
        let identity = |object: StateObject<'_>| {
            let attributes = &object.instance["attributes"];
            (object.address, attributes.get("id").filter(|id| id.is_string()).unwrap_or(attributes).clone())
        };
        objects(&self.document()).into_iter().map(identity).collect()
    }

    /// The types of the state's resources, data sources included.
    pub(super) fn types(&self) -> HashSet<String> {
        let document = self.document();
        let resources = document["resources"].as_array().into_iter().flatten();
        resources.filter_map(|resource| resource["type"].as_str()).map(str::to_owned).collect()
    }

    /// The configurations of the providers that the state names.
    pub(super) fn provider_configs(&self) -> BTreeSet<ProviderConfig> {
        let document = self.document();
        let resources = document["resources"].as_array().into_iter().flatten();
        resources.filter_map(provider_of).filter(|config| !config.is_built_in()).collect()
    }

    /// Keeps those credentials of this caller and of earlier ones that the state has, so that they stay masked.
    pub(super) fn note_caller_secrets(&mut self, secrets: Vec<String>) {
        self.caller_secrets.extend(secrets);
        self.caller_secrets.retain(|secret| is_in_state(&self.state, secret));
    }

    /// The secrets of the objects that no public attribute or output repeats, such as a generated password.
    pub(super) fn hidden_values(&self, providers: &Providers) -> BTreeSet<String> {
        let providers = &providers.in_versions(&self.providers);
        let mut hidden = BTreeSet::new();
        let mut public = Vec::new();
        let document = self.document();
        for object in objects(&document) {
            let mut secret_attributes = BTreeSet::new();
            object.for_each_secret(providers, &mut |name, secret| {
                secret_attributes.insert(name.to_owned());
                for_each_text(secret, &mut |text| _ = hidden.insert(text.to_owned()));
            });
            for (_, value) in object.attributes().filter(|(name, _)| !secret_attributes.contains(*name)) {
                for_each_text(value, &mut |text| public.push(text));
            }
        }
        for output in self.outputs.values().filter(|output| !output.is_secret) {
            for_each_text(&output.value, &mut |text| public.push(text));
        }
        hidden.retain(|secret| public.iter().all(|text| !text.contains(secret.as_str())));
        hidden
    }

    /// The secrets among the inputs that were sent.
    pub(super) fn sent_secrets(&self) -> Secrets {
        let mut secrets = Secrets::default();
        secrets
            .add_all(self.attempted_secrets.iter().chain(&self.variable_secrets).chain(&self.caller_secrets));
        for secret in &self.whole_secrets {
            secrets.add_whole(secret);
        }
        if let Some(call) = &self.call {
            call.add_secrets(&mut secrets);
        }
        secrets.set_public(self.public_texts.clone());
        secrets
    }

    /// Adds the secrets of a declaration to those that the state may have.
    pub(super) fn note_attempted_secrets(&mut self, call: &Call) {
        let mut sent = self.sent_secrets();
        call.add_secrets(&mut sent);
        self.attempted_secrets = sent.texts().map(str::to_owned).collect();
    }

    /// The secrets among the inputs, and the sensitive values of the objects.
    pub(super) fn secrets(&self, providers: &Providers) -> Secrets {
        let providers = &providers.in_versions(&self.providers);
        let mut secrets = self.sent_secrets();
        for object in objects(&self.document()) {
            object.for_each_secret(providers, &mut |_, secret| secrets.add_texts(secret));
        }
        secrets
    }

    /// The objects that a killed run may have left outside the state, with their ids unless those are unknown or secret.
    pub(super) fn doubts(&self, providers: &Providers) -> BTreeMap<String, Option<String>> {
        let mut all: BTreeMap<_, _> = self.pending.iter().map(|address| (address.clone(), None)).collect();
        if !self.unsaved.is_empty() {
            let secrets = self.secrets(providers);
            let shown = |id: &Option<String>| id.clone().filter(|id| !secrets.occur_in(id));
            all.extend(self.unsaved.iter().map(|(address, id)| (address.clone(), shown(id))));
        }
        all
    }

    /// Records that no object is outside the state.
    pub(super) fn clear_doubts(&mut self) {
        self.unsaved.clear();
        self.pending.clear();
    }

    /// Takes the outputs from the state that a run has left.
    pub(super) fn read_outputs(&mut self, manifest: &Manifest, providers: &Providers) {
        let document = self.document();
        let value = |name: &str| document["outputs"][name]["value"].clone();
        let mut outputs = self.outputs_from(manifest, providers, self.sent_secrets(), value);
        match &self.partial_run {
            Some(skipped) => skipped.keep(&self.outputs, &mut outputs),
            None => self.output_types.clear(),
        }
        self.outputs = outputs;
    }

    /// Keeps the arguments of the data sources in the state that a run has left, for later plans to compare with.
    pub(super) fn keep_read_arguments(
        &mut self,
        exchanges: &[Exchange],
        secrets: &Secrets,
        providers: &Providers,
    ) {
        self.read_arguments.clear();
        let providers = providers.in_versions(&self.providers);
        let document = self.document();
        let mut by_type = BTreeMap::new();
        for source in instances(&document, "data") {
            let Some(provider) = provider_of(source.resource) else { continue };
            let kind = source.resource["type"].as_str().unwrap_or_default();
            let known = by_type.entry((provider.source.clone(), kind)).or_insert_with(|| {
                let block = providers.data_block_of(&provider.source, kind)?;
                Some((ReadsOfType::new(kind, &block, exchanges), block))
            });
            let Some((reads, block)) = &*known else { continue };
            let sent = reads.arguments(&source.instance["attributes"]);
            let Some(sent) = sent.and_then(|all| all.first()?.as_object()) else { continue };
            let mut public = Map::new();
            for (name, value) in sent.iter().filter(|(_, value)| !is_blank(value)) {
                let is_marked = source.marked(name, value).next().is_some();
                if !(is_marked || contains_secret(secrets, value) || has_sensitive(Some(block), name, value))
                {
                    public.insert(name.clone(), value.clone());
                }
            }
            self.read_arguments.insert(source.address, public);
        }
    }

    /// A module's outputs, given the secrets among its inputs and the value of each root output.
    ///
    /// The program loses the mark of a secret that an object returns in another attribute, as `terraform_data` does. So an
    /// output is also secret if it repeats a value that was marked when it went into an object. A schema's own marks do not
    /// count: a public value may well be stored in a sensitive attribute.
    pub(super) fn outputs_from(
        &self,
        manifest: &Manifest,
        providers: &Providers,
        mut secrets: Secrets,
        root: impl Fn(&str) -> Json,
    ) -> BTreeMap<String, Output> {
        let providers = &providers.in_versions(&self.providers);
        let document = self.document();
        let copied = passed_on(&document);
        for object in objects(&document) {
            let block = object.block(providers);
            for (name, value) in object.attributes() {
                if !has_sensitive(block.as_deref(), name, value) {
                    object.marked(name, value).for_each(|marked| secrets.add_texts(marked));
                }
            }
        }
        let all = manifest.outputs.iter().map(|output| {
            let value = root(&format!("{VALUE}{}", output.name));
            let is_secret = output.sensitive
                || root(&format!("{IS_SECRET}{}", output.name)) == true
                || contains_secret(&secrets, &value)
                || any_scalar(&value, &|scalar| !scalar.is_boolean() && is_among(&copied, scalar));
            (output.name.clone(), Output { value, is_secret })
        });
        all.collect()
    }

    /// The call's redacted properties, with the digests of the attributes that they leave out as secret.
    pub(super) fn response(&self, providers: &Providers) -> Json {
        let (mut properties, secret_digests) = self.rendered(providers, false);
        if !secret_digests.is_null() {
            properties[OMITTED_SECRETS] = json!({ RESOURCES: secret_digests });
        }
        properties
    }

    /// The call's properties. With `reveals`, the secret outputs are among them; the objects' secrets never are.
    pub(super) fn properties(&self, providers: &Providers, reveals: bool) -> Json {
        self.rendered(providers, reveals).0
    }

    /// A text that changes with the value of a secret output, and does not reveal it.
    pub(super) fn mark_of(&self, output: &Output) -> String {
        sha256_hex(format!("{}{}", self.salt, canonical(&output.value)).as_bytes())
    }

    /// The call's properties, and the digests of its secret attributes, by address and name. With
    /// `reveals`, the properties include the secret outputs.
    fn rendered(&self, providers: &Providers, reveals: bool) -> (Json, Json) {
        let providers = &providers.in_versions(&self.providers);
        let document = self.document();
        let secrets = self.secrets(providers);
        let copied = passed_on(&document);
        let is_copy = |scalar: &Json| scalar.is_number() && is_among(&copied, scalar);
        let mut resources = Map::new();
        let mut secret_digests = Json::Null;
        for object in objects(&document) {
            let mut hidden = BTreeSet::new();
            object.for_each_secret(providers, &mut |name, _| _ = hidden.insert(name.to_owned()));
            let mut shown = Map::new();
            for (name, value) in object.attributes().filter(|(_, value)| !is_blank(value)) {
                if hidden.contains(name) || contains_secret(&secrets, value) || any_scalar(value, &is_copy) {
                    secret_digests[&object.address][name] = sha256_hex(&canonical_bytes(value)).into();
                } else {
                    shown.insert(name.to_owned(), value.clone());
                }
            }
            resources.insert(object.address.clone(), Json::Object(shown));
        }
        let outputs = self.outputs.iter().filter(|(_, output)| reveals || !output.is_secret);
        let secret = self.outputs.iter().filter(|(_, output)| output.is_secret);
        let marks = secret.map(|(name, output)| (name.as_str(), self.mark_of(output)));
        let mut properties = json!({
            RESOURCES: resources,
            OUTPUTS: outputs.map(|(name, output)| (name.as_str(), output.value.clone())).collect::<Json>(),
            SECRET_MARKS: marks.collect::<Json>(),
        });
        let public = public_texts(&secrets, [&properties]);
        if !reveals && !public.is_empty() {
            properties[PUBLIC_TEXTS] = public.into();
        }
        let doubts = self.doubts(providers);
        if !doubts.is_empty() {
            properties[UNSAVED] = json!(doubts);
        }
        (properties, secret_digests)
    }
}

/// Whether a string in the text of a state contains a secret.
pub(super) fn is_in_state(state: &str, secret: &str) -> bool {
    let quoted = Json::from(secret).to_string();
    // The program escapes these three characters too.
    let escaped = quoted.replace('&', "\\u0026").replace('<', "\\u003c").replace('>', "\\u003e");
    [quoted, escaped].iter().any(|text| state.contains(&text[1..text.len() - 1]))
}

/// The secrets that a `terraform_data` passes on without their marks. They may be numbers, or too short to be searched for.
fn passed_on(document: &Json) -> Vec<&Json> {
    let mut found = Vec::new();
    for object in objects(document).iter().filter(|object| object.resource["type"] == "terraform_data") {
        for (name, value) in object.attributes().filter(|(name, _)| *name == "input") {
            found.extend(object.marked(name, value));
        }
    }
    found
}

fn is_among(secrets: &[&Json], scalar: &Json) -> bool {
    !is_blank(scalar) && secrets.iter().any(|secret| any_scalar(secret, &|part| part == scalar))
}

fn provider_of(resource: &Json) -> Option<ProviderConfig> {
    ProviderConfig::parse(resource["provider"].as_str()?)
}

/// An object's address; a deposed one has its key after it.
pub(super) fn with_deposed(address: &str, deposed: &Json) -> String {
    let address = inner_address(address);
    deposed.as_str().map_or_else(|| address.to_owned(), |key| format!("{address} (deposed {key})"))
}

/// The managed objects of a state, deposed ones included.
fn objects(document: &Json) -> Vec<StateObject<'_>> {
    instances(document, "managed")
}

/// The instances of a state's resources of one mode.
fn instances<'s>(document: &'s Json, mode: &str) -> Vec<StateObject<'s>> {
    let prefix = if mode == "data" { "data." } else { "" };
    let mut all = Vec::new();
    for resource in
        document["resources"].as_array().into_iter().flatten().filter(|resource| resource["mode"] == mode)
    {
        let [module, kind, name] =
            ["module", "type", "name"].map(|key| resource[key].as_str().unwrap_or_default());
        for instance in resource["instances"].as_array().into_iter().flatten() {
            let key = &instance["index_key"];
            // An address quotes a key as HCL does.
            let key =
                if key.is_null() { String::new() } else { format!("[{}]", formwork_hcl::literal_text(key)) };
            let address = with_deposed(&format!("{module}.{prefix}{kind}.{name}{key}"), &instance["deposed"]);
            all.push(StateObject { address, resource, instance });
        }
    }
    all
}

impl<'s> StateObject<'s> {
    /// Its attributes. A state has one of dynamic type together with its type.
    fn attributes(&self) -> impl Iterator<Item = (&'s str, &'s Json)> + use<'s> {
        let instance = self.instance;
        instance["attributes"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, value)| (name.as_str(), dynamic_value(value).unwrap_or(value)))
    }

    /// Visits the values that the state or the schema marks as sensitive, each with the attribute that it is in.
    fn for_each_secret(&self, providers: &Providers, visit: &mut dyn FnMut(&str, &Json)) {
        let block = self.block(providers);
        for (name, value) in self.attributes() {
            for_each_sensitive(block.as_deref(), name, value, &mut |secret| visit(name, secret));
            self.marked(name, value).for_each(|secret| visit(name, secret));
            // The `output` of `terraform_data` is a copy of its `input`, without the sensitive marks.
            if self.resource["type"] == "terraform_data" && name == "output" {
                self.marked("input", value).for_each(|secret| visit(name, secret));
            }
        }
    }

    /// The schema of its type, if its provider is installed.
    fn block(&self, providers: &Providers) -> Option<Arc<Block>> {
        providers.block_of(&provider_of(self.resource)?.source, self.resource["type"].as_str()?)
    }

    /// The parts of an attribute's value that the state marks as sensitive.
    fn marked(&self, name: &'s str, value: &'s Json) -> impl Iterator<Item = &'s Json> + use<'s> {
        let marks = self.instance["sensitive_attributes"].as_array().into_iter().flatten();
        let own = marks
            .filter_map(Json::as_array)
            .filter(move |steps| steps.first().is_some_and(|step| step["value"] == name));
        own.map(move |steps| followed(&steps[1..], value)).filter(|part| !is_blank(part))
    }
}

/// The value at a state's path, or at its last step that can be followed.
fn followed<'v>(steps: &[Json], mut value: &'v Json) -> &'v Json {
    for segment in path_of(steps).segments() {
        let next = match segment {
            Segment::Key(key) => value.get(&**key),
            Segment::Index(index) => value.get(*index),
        };
        let Some(next) = next else { break };
        value = next;
    }
    value
}

/// The keys of a state's path, as far as it has strings and numbers.
pub(super) fn path_of(steps: &[Json]) -> Path {
    let segment = |step: &Json| {
        let selector = if step["type"] == "index" { &step["value"]["value"] } else { &step["value"] };
        match selector {
            Json::String(key) => Some(Segment::Key(key.as_str().into())),
            _ => usize::try_from(selector.as_u64()?).ok().map(Segment::Index),
        }
    };
    steps.iter().map_while(segment).collect()
}

/// The value of an attribute of dynamic type, which a state has together with its type.
pub(super) fn dynamic_value(attribute: &Json) -> Option<&Json> {
    attribute.as_object().filter(|members| members.len() == 2 && members.contains_key("type"))?.get("value")
}

/// Visits the parts of an attribute's value that its schema marks as sensitive.
pub(super) fn for_each_sensitive(
    block: Option<&Block>,
    name: &str,
    value: &Json,
    visit: &mut dyn FnMut(&Json),
) {
    fn descend(shape: Shape<'_>, value: &Json, visit: &mut dyn FnMut(&Json)) {
        match (shape, value) {
            (Shape::Secret, _) if !is_blank(value) => visit(value),
            (Shape::Object(_) | Shape::Objects(_), Json::Object(members)) => {
                for (key, member) in members {
                    descend(shape.member(key), member, visit);
                }
            }
            (Shape::Objects(_), Json::Array(items)) => {
                for item in items {
                    descend(shape.element(), item, visit);
                }
            }
            _ => {}
        }
    }
    if let Some(block) = block {
        descend(Shape::Object(block).member(name), value, visit);
    }
}

/// Whether its schema marks any part of an attribute's value as sensitive.
pub(super) fn has_sensitive(block: Option<&Block>, name: &str, value: &Json) -> bool {
    let mut is_found = false;
    for_each_sensitive(block, name, value, &mut |_| is_found = true);
    is_found
}

/// Whether a value has one of the secrets in it.
pub(super) fn contains_secret(secrets: &Secrets, value: &Json) -> bool {
    match value {
        Json::String(text) => secrets.occur_in(text),
        Json::Number(number) => secrets.has_number(number),
        Json::Array(items) => items.iter().any(|item| contains_secret(secrets, item)),
        Json::Object(members) => {
            members.iter().any(|(key, member)| secrets.occur_in(key) || contains_secret(secrets, member))
        }
        _ => false,
    }
}

/// The strings in these values that contain a secret only where the source has it in the clear. The host would hide them.
pub(super) fn public_texts<'v>(secrets: &Secrets, values: impl IntoIterator<Item = &'v Json>) -> Vec<String> {
    let mut found = BTreeSet::new();
    for value in values {
        for_each_text(value, &mut |text| {
            if secrets.are_public_in(text) {
                found.insert(text);
            }
        });
    }
    found.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module::manifest;

    #[test]
    fn a_callers_credential_is_kept_only_while_the_state_has_it() {
        let state = r#"{"input": "db://u:old\u0026\"pin@h"}"#.to_owned();
        let mut stored = CallState { state, ..CallState::new() };
        stored.note_caller_secrets(vec!["old&\"pin".to_owned(), "unused-token".to_owned()]);
        stored.note_caller_secrets(vec!["next-token".to_owned()]);
        assert_eq!(stored.sent_secrets().texts().collect::<Vec<_>>(), ["old&\"pin"]);
        stored.state.clear();
        stored.note_caller_secrets(Vec::new());
        assert_eq!(stored.sent_secrets().texts().count(), 0);
    }

    #[test]
    fn an_output_that_repeats_a_secret_input_of_an_object_is_secret() {
        let object = |name: &str, input: Json| {
            let instance = json!({ "attributes": { "input": input, "output": input },
                "sensitive_attributes": [[{ "type": "get_attr", "value": "input" }]] });
            json!({ "mode": "managed", "type": "terraform_data", "name": name, "instances": [instance] })
        };
        let copy = json!({ "mode": "managed", "type": "a_b", "name": "c", "instances": [{ "attributes": { "pin": 4711 } }] });
        let resources = [object("long", "HUNTER22".into()), object("pin", 4711.into()), copy];
        let stored = CallState { state: json!({ "resources": resources }).to_string(), ..CallState::new() };
        let outputs = vec![manifest::Output { name: "o".to_owned(), sensitive: false }];
        let manifest = Manifest { outputs, ..Manifest::default() };
        let providers = Providers::new(Vec::new());
        let is_secret = |value: Json| {
            stored.outputs_from(&manifest, &providers, Secrets::default(), |_| value.clone())["o"].is_secret
        };
        assert!(is_secret("db://u:HUNTER22@h".into()) && is_secret(json!({ "pin": 4711 })));
        assert!(!is_secret(json!(["public", 47])));
        assert!(!stored.properties(&providers, false).to_string().contains("4711"));
    }
}
