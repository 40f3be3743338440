//! Builds the root module that the program runs: the providers' configurations, and the call of the installed module.

use super::as_is::{AsIs, layout};
use super::call::{Call, is_identifier, text};
use super::manifest::{FILES, FORMAT, InTerraform, MANIFEST_FILE, Manifest, UNACCEPTED_FILE};
use super::outside::is_in_name;
use super::providers::{ConfiguredProvider, HOSTS, Provider, Providers, short};
use super::reads::{self, Recorder};
use super::rewrite::Rewritten;
use super::sent::SentCode;
use super::stored::CallState;
use super::{CALL, caller, workspace};
use crate::failure::Failure;
use crate::provider::printable;
use crate::schema::{Block, Nesting};
use crate::secrets::Secrets;
use crate::value::Value;
use formwork_model::{Json, Secret};
use formwork_sandbox::Sandbox;
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The start of the name of a root output with the value of one of the module's.
pub(super) const VALUE: &str = "value_";
/// The start of the name of a root output that says whether that value is, or contains, a sensitive one.
pub(super) const IS_SECRET: &str = "secret_";

/// The resource in a root module that stands for a call's dependencies while they have changes to make.
pub(super) const PENDING: &str = "terraform_data.pending";

/// A module that is installed, or was sent.
pub(super) struct Module {
    pub(super) checksum: String,
    pub(super) files: PathBuf,
    pub(super) manifest: Manifest,
    /// Its configuration files, and those of the modules that it calls.
    pub(super) sources: Vec<Source>,
    /// Set if it came with code that was sent, whose files it keeps.
    pub(super) sent: Option<Arc<SentCode>>,
    /// Keeps the files of a root that came with its state.
    pub(super) unpacked: Option<workspace::RunDirectory>,
}

/// A configuration file of a module, or of one that it calls.
pub(super) struct Source {
    pub(super) directory: PathBuf,
    pub(super) name: String,
    pub(super) text: String,
}

impl Source {
    /// The configuration files of an installed module, whose files are in `files`.
    pub(super) fn read_all(files: &Path, manifest: &Manifest) -> std::io::Result<Vec<Self>> {
        let mut calls: Vec<_> = manifest.calls.iter().collect();
        if let Some(InTerraform::Usable(other)) = &manifest.terraform {
            calls.extend(&other.calls);
        }
        let called = calls.into_iter().map(|call| &call.directory);
        let directories: BTreeSet<&String> = called.chain([&manifest.directory]).collect();
        let mut sources = Vec::new();
        for directory in directories.into_iter().map(|directory| files.join(directory)) {
            for entry in std::fs::read_dir(&directory)? {
                let entry = entry?;
                let name = entry.file_name().to_string_lossy().into_owned();
                if workspace::is_configuration(&name) && !entry.file_type()?.is_dir() {
                    let text = String::from_utf8_lossy(&std::fs::read(entry.path())?).into_owned();
                    sources.push(Self { directory: directory.clone(), name, text });
                }
            }
        }
        Ok(sources)
    }

    /// Its text as the program gets it, if that differs.
    pub(super) fn rewritten(&self) -> Option<Rewritten> {
        Rewritten::from_text(&self.name, &self.text)
    }
}

impl Module {
    /// The directory of each module that it calls, and its own, each with the start of its resources' addresses.
    pub(super) fn directories(&self) -> impl Iterator<Item = (String, PathBuf)> {
        let called = self.manifest.calls.iter().map(|call| {
            (format!("module.{}.", call.key.replace('.', ".module.")), self.files.join(&call.directory))
        });
        called.chain([(String::new(), self.files.join(&self.manifest.directory))])
    }

    /// The module that a call names: the one that was sent, or else one in the directory of installed modules.
    pub(super) fn open(modules: &Path, sent: Option<&Arc<SentCode>>, call: &Call) -> Result<Self, Failure> {
        let checksum = call.checksum()?.to_owned();
        let directory = sent.and_then(|sent| sent.modules()).unwrap_or(modules).join(&checksum);
        let manifest = std::fs::read(directory.join(MANIFEST_FILE)).ok();
        let manifest = manifest.and_then(|bytes| serde_json::from_slice::<Manifest>(&bytes).ok());
        let manifest = manifest.filter(|manifest| manifest.format == FORMAT).ok_or_else(|| {
            // A server that accepts sent code has refused an unknown version before it asks this plugin.
            if sent.is_none() && call.workspace().is_some() && crate::confinement::policy().is_some() {
                return Failure::rejected(
                    "the server does not have this version of the root module, and does not accept code that is sent. Restart \
                     it with `FORMWORK_SENT_CODE=on` and `FORMWORK_ALLOWED_PROVIDERS=TERRAFORM`, and attach a policy with \
                     `targets:SendCode`. Or run `formwork module install` there",
                );
            }
            Failure::rejected(format!(
                "the module `{}` is not installed in this version. Run `formwork module install` in the project; a server \
                 runs only the modules that its operator has installed in that way, unless it has `FORMWORK_SENT_CODE=on`",
                call.properties["source"].as_str().unwrap_or_default()
            ))
        })?;
        if manifest.is_root != call.workspace().is_some() {
            return Err(Failure::rejected(
                "only a root module has a `workspace`, and it needs one. Use the module's generated class",
            ));
        }
        let files = directory.join(FILES);
        let sources = Source::read_all(&files, &manifest).map_err(|error| {
            Failure::Unavailable(format!("cannot read the module's files in `{}`: {error}", files.display()))
        })?;
        Ok(Self { checksum, files, manifest, sources, sent: sent.cloned(), unpacked: None })
    }

    /// Makes an edit that the operator applies count as installed, so that others can plan its stack.
    pub(super) fn accept(&self) {
        // Most modules have no mark. If one stays, the refusal says how to install the module.
        let _ = std::fs::remove_file(self.files.with_file_name(UNACCEPTED_FILE));
    }

    /// The module as it is read by the program with this default registry.
    pub(super) fn read_by(mut self, host: &str) -> Result<Self, Failure> {
        if host == HOSTS[0] {
            return Ok(self);
        }
        match self.manifest.terraform.take() {
            None => {}
            Some(InTerraform::Usable(manifest)) => {
                self.manifest = Manifest { is_root: self.manifest.is_root, ..*manifest }
            }
            Some(InTerraform::Unusable(reason)) => {
                return Err(Failure::rejected(format!(
                    "Terraform ignores the module's `.tofu` files, and cannot run the rest: {}. Set `FORMWORK_TERRAFORM` to \
                     the path of `tofu`",
                    printable(&reason)
                )));
            }
        }
        Ok(self)
    }

    /// Whether its configuration, or that of a module that it calls, has one of these words.
    pub(super) fn mentions(&self, words: &[&str]) -> bool {
        let found = self.sources.iter().find(|source| words.iter().any(|word| source.text.contains(word)));
        if let Some(source) = found {
            tracing::debug!(target: "formwork::inference", file = ?source.name, ?words, "a module may use a feature");
        }
        found.is_some()
    }

    /// The relative path of its files, from the root module and from where providers run.
    pub(super) fn place(&self) -> String {
        format!("{}/{}", workspace::MODULES, &self.checksum[..12])
    }

    /// The path of a directory among its files, which is `path.module` there.
    fn path_of(&self, directory: &str) -> String {
        if matches!(directory, "" | ".") { self.place() } else { format!("{}/{directory}", self.place()) }
    }

    /// A line of a file that the program names, as the module's user would find it.
    pub(super) fn location(&self, file: &str, line: u64) -> Option<String> {
        // A template's path is absolute.
        let within = &if self.manifest.is_root {
            layout::in_package(&self.manifest, file)?
        } else {
            PathBuf::from(file.split_once(&format!("{}/", self.place()))?.1)
        };
        let path = self.files.join(within);
        let source = self.sources.iter().find(|source| source.directory.join(&source.name) == path);
        let line = source.and_then(Source::rewritten).map_or(line, |rewritten| rewritten.original_line(line));
        let (origin, relative) = self.origin_of(within)?;
        let relative = format!("{relative}:{line}");
        Some(if origin.starts_with(['.', '/']) {
            format!("{}/{relative}", origin.trim_start_matches("./").trim_end_matches('/'))
        } else {
            format!("{relative} of {origin}")
        })
    }

    /// The source that one of its files comes from, and the file's path from there.
    pub(super) fn origin_of(&self, within: &Path) -> Option<(&str, String)> {
        // The first call that leads into a package is the one that fetched it.
        let calls = self.manifest.calls.iter().map(|call| (&call.source, &call.directory));
        let mut entries = std::iter::once((&self.manifest.source, &self.manifest.directory)).chain(calls);
        let (origin, directory) =
            entries.find(|(_, directory)| Path::new(directory).iter().next() == within.iter().next())?;
        let (up, rest) = Path::new(directory)
            .ancestors()
            .enumerate()
            .find_map(|(up, ancestor)| Some((up, within.strip_prefix(ancestor).ok()?)))?;
        Some((origin, format!("{}{}", "../".repeat(up), rest.display())))
    }

    /// The list of installed modules that `init` would write.
    pub(super) fn records(&self) -> Json {
        let path = self.path_of(&self.manifest.directory);
        let mut records = vec![
            json!({ "Key": "", "Source": "", "Dir": "." }),
            json!({ "Key": "this", "Source": format!("./{path}"), "Dir": path }),
        ];
        for call in &self.manifest.calls {
            let mut record = json!({ "Key": format!("this.{}", call.key), "Source": call.source, "Dir": self.path_of(&call.directory) });
            if let Some(version) = &call.version {
                record["Version"] = version.trim_start_matches('v').into();
            }
            records.push(record);
        }
        json!({ "Modules": records })
    }
}

/// A provider that a run needs.
pub(super) struct NeededProvider {
    pub(super) provider: Arc<Provider>,
    /// Its address, with the host that the program expects.
    pub(super) address: String,
    /// The directory in which it runs.
    pub(super) directory: PathBuf,
    /// Its name in the root module.
    name: String,
    /// The bodies of its `provider` blocks, by alias.
    blocks: BTreeMap<Option<String>, Json>,
    /// Those of them that come from the call's target.
    pub(super) targets: BTreeMap<Option<String>, TargetBlock>,
}

/// A target's configuration of a provider, in each of its forms.
#[derive(Clone)]
pub(super) struct TargetBlock {
    pub(super) declared: Secret<Json>,
    /// The body of its `provider` block, without an alias.
    pub(super) body: Json,
    pub(super) encoded: Vec<u8>,
}

impl NeededProvider {
    /// The text of its `provider` block, unless it has several.
    pub(super) fn sole_configuration(&self) -> Option<String> {
        if self.blocks.len() == 1 { self.blocks.values().next().map(Json::to_string) } else { None }
    }
}

/// Everything that is written for one run.
pub(super) struct Root {
    pub(super) module: Option<Module>,
    /// Set if that module is the root itself.
    pub(super) as_is: Option<AsIs>,
    pub(super) providers: Vec<NeededProvider>,
    /// The directory at which relative paths start.
    pub(super) directory: PathBuf,
    /// The secrets of the targets, the inputs and the state.
    pub(super) secrets: Secrets,
    pub(super) configuration: Json,
    /// The command's `--parallelism`. It can lower the program's own, but not raise it.
    pub(super) parallelism: Option<u64>,
    /// Unset while a root's applied code reads its objects, since the providers may have been upgraded.
    pub(super) checks_versions: bool,
    /// The result of `plantimestamp()`.
    pub(super) plan_time: String,
    /// Set for a plan whose reads may have to be repeated.
    pub(super) recorder: Option<Arc<Recorder>>,
    /// Set if it runs code that was sent, or reads a state that such code wrote.
    pub(super) sent: Option<Arc<SentCode>>,
    /// Set for a plan of sent code that uses [`fileset`](super::filesets).
    pub(super) checked_path: Option<String>,
    /// The types of the state's resources.
    stored_types: HashSet<String>,
}

/// The inputs from which a root module is built.
pub(super) struct RootInputs<'a> {
    pub(super) providers: &'a Providers,
    pub(super) targets: &'a [ConfiguredProvider],
    /// The program's default registry.
    pub(super) host: &'a str,
    /// The directory in which Formwork was started, or the checkout that the target names.
    pub(super) directory: &'a Path,
    pub(super) is_checkout: bool,
    pub(super) stored: &'a CallState,
    /// The request's values for ephemeral variables.
    pub(super) ephemeral: &'a [formwork_core_model::group::EphemeralValues],
    pub(super) sent: Option<&'a Arc<SentCode>>,
}

/// The directory at which a call's relative paths start, given the one in which Formwork was started.
pub(super) fn working_directory(
    started: &Path,
    targets: &[ConfiguredProvider],
    sent: Option<&Arc<SentCode>>,
) -> PathBuf {
    let declared = targets.iter().find_map(|configured| configured.target.directory.as_deref());
    permitted(std::iter::once(started).chain(declared).collect(), sent)
}

/// A working directory, or the one that sent code gets in its place.
fn permitted(directory: PathBuf, sent: Option<&Arc<SentCode>>) -> PathBuf {
    match sent {
        Some(sent) => sent.working_directory(directory),
        None => directory,
    }
}

impl Root {
    /// A root module with a call. Without one it has only providers, which is enough to read or delete the state's objects.
    pub(super) fn new(parts: &RootInputs<'_>, called: Option<(Module, &Call)>) -> Result<Self, Failure> {
        let mut root = Self {
            module: None,
            as_is: None,
            providers: Vec::new(),
            directory: working_directory(parts.directory, parts.targets, parts.sent),
            secrets: parts.stored.secrets(parts.providers),
            configuration: json!({}),
            parallelism: None,
            checks_versions: true,
            plan_time: reads::now(),
            recorder: None,
            checked_path: None,
            sent: parts.sent.cloned(),
            stored_types: parts.stored.types(),
        };
        root.secrets.add_all(parts.targets.iter().flat_map(|configured| configured.target.secrets.texts()));
        if let Some(sent) = parts.sent {
            root.secrets.extend(&Secrets::of_environment(&sent.environment));
        }
        if let Some((module, call)) = called {
            let mut module = module.read_by(parts.host)?;
            if module.manifest.is_root && parts.is_checkout {
                layout::follow_links(&mut module.manifest, parts.directory);
            }
            call.add_secrets(&mut root.secrets);
            if module.manifest.is_root {
                root.add_own_root(parts, &module, call)?;
            } else {
                root.add_call(parts, &module, call)?;
            }
            root.secrets.add_all(caller::secrets(&root));
            let public = super::clear_text::searchable(&module, call, &root.secrets);
            root.secrets.set_public(public);
            root.module = Some(module);
        } else {
            root.secrets.add_all(caller::secrets(&root));
        }
        // The state's objects need their providers too, even if the module does not use those any more.
        for config in parts.stored.provider_configs() {
            let wanted = short(&config.source);
            let same = root.providers.iter().find(|needed| needed.provider.short() == wanted);
            let address = same.map_or(wanted, |needed| needed.address.clone());
            root.add_provider(parts, &address, config.alias.as_deref())?;
        }
        if root.as_is.is_some() {
            return Ok(root);
        }
        for needed in &root.providers {
            let required = &mut root.configuration["terraform"]["required_providers"];
            required[&needed.name] = json!({ "source": needed.address });
            root.configuration["provider"][&needed.name] = needed.blocks.values().cloned().collect();
        }
        Ok(root)
    }

    /// The sandbox of the program and its providers.
    pub(super) fn sandbox(&self) -> Option<Sandbox> {
        self.sent.as_ref().map(|sent| sent.sandbox.clone()).or_else(crate::confinement::sandbox)
    }

    /// Makes a user's module the root, with the providers that it configures itself.
    fn add_own_root(&mut self, parts: &RootInputs<'_>, module: &Module, call: &Call) -> Result<(), Failure> {
        if !parts.targets.is_empty() {
            return Err(Failure::rejected(
                "a root configures its own providers, and would ignore those of its target. Give it a target whose \
                 `terraform.Providers` has only a `workingDirectory`",
            ));
        }
        let as_is = AsIs::new(parts, module, call)?;
        if let Some(directory) = as_is.copied_directory(module) {
            self.directory = directory;
        }
        self.secrets.extend(&as_is.variables.secrets);
        self.secrets.extend(&as_is.variables.ephemeral_secrets);
        self.as_is = Some(as_is);
        for required in &module.manifest.providers {
            for source in std::iter::once(&required.source).chain(&required.other_sources) {
                self.add_provider(parts, source, None)?;
            }
        }
        for needed in &self.providers {
            self.secrets.extend(&Secrets::of_environment(&needed.provider.environment));
        }
        Ok(())
    }

    /// Adds the `module` block, its providers, and two root outputs for each of the module's.
    fn add_call(&mut self, parts: &RootInputs<'_>, module: &Module, call: &Call) -> Result<(), Failure> {
        let mut arguments = call.arguments()?;
        arguments
            .insert("source".to_owned(), format!("./{}", module.path_of(&module.manifest.directory)).into());
        let mut passed = Map::new();
        for required in &module.manifest.providers {
            let name = self.add_provider(parts, &required.source, None)?;
            for source in &required.other_sources {
                self.add_provider(parts, source, None)?;
            }
            if required.has_placeholder || !required.aliases.is_empty() {
                passed.insert(required.name.clone(), name.as_str().into());
            }
            for alias in &required.aliases {
                self.add_provider(parts, &required.source, Some(alias))?;
                passed.insert(format!("{}.{alias}", required.name), format!("{name}.{alias}").into());
            }
        }
        if !passed.is_empty() {
            arguments.insert("providers".to_owned(), passed.into());
        }
        self.configuration["module"]["this"] = arguments.into();
        for name in
            module.manifest.outputs.iter().map(|output| &output.name).filter(|name| is_identifier(name))
        {
            let outputs = &mut self.configuration["output"];
            outputs[format!("{VALUE}{name}")] =
                json!({ "value": format!("${{{CALL}.{name}}}"), "sensitive": true });
            // The first test finds a mark beside unknown parts. Without one the result must stay unknown for as long as the
            // value does, because an apply keeps a result that its plan knew.
            let is_secret = format!(
                "${{issensitive(coalescelist([true], [{CALL}.{name}])) ? true : \
                 sha1(jsonencode({CALL}.{name})) == \"\" || issensitive(jsonencode({CALL}.{name}))}}"
            );
            outputs[format!("{IS_SECRET}{name}")] = json!({ "value": is_secret, "sensitive": true });
        }
        Ok(())
    }

    /// Makes the call depend on a resource that is to be created, so that a plan leaves its data sources to the apply. Such a
    /// plan is only shown.
    pub(super) fn defer_reads(&mut self) {
        self.configuration["resource"] = json!({ "terraform_data": { "pending": {} } });
        self.configuration["module"]["this"]["depends_on"] = json!([PENDING]);
    }

    /// Adds a configuration of a provider, and returns the provider's name in the root module.
    fn add_provider(
        &mut self,
        parts: &RootInputs<'_>,
        source: &str,
        alias: Option<&str>,
    ) -> Result<String, Failure> {
        let provider = parts.providers.by_address(source)?;
        let address = if source.split('/').count() == 3 {
            source.to_ascii_lowercase()
        } else {
            format!("{}/{}", parts.host, short(source))
        };
        let name = provider.installed.settings.provider_name().to_owned();
        let is_its_configuration = |configured: &&ConfiguredProvider| {
            Arc::ptr_eq(&configured.provider, &provider) && configured.alias.as_deref() == alias
        };
        let configured = parts.targets.iter().find(is_its_configuration);
        let target = configured.map(|configured| &configured.target);
        if target.is_none() && !provider.is_bare() && self.as_is.is_none() {
            // Without a configuration it would use whatever credentials the machine has.
            let wanted = alias.map_or_else(|| name.clone(), |alias| format!("{name}.{alias}"));
            return Err(Failure::rejected(format!(
                "its target does not configure the module's provider `{wanted}`. Set its `target` to a target of `{}`, or \
                 to one with `terraform.Providers` that has the entry `{wanted}`",
                provider.installed.settings.namespace
            )));
        }
        let mut body = target.map_or_default(|configured| body(&provider.block, &configured.config));
        let block = configured.map(|configured| TargetBlock {
            declared: configured.declared.clone(),
            body: Json::Object(body.clone()),
            encoded: configured.target.encoded().to_vec(),
        });
        body.extend(alias.map(|alias| ("alias".to_owned(), Json::from(alias))));
        let at = self
            .providers
            .iter()
            .position(|needed| needed.address == address)
            .unwrap_or(self.providers.len());
        if at == self.providers.len() {
            let is_taken = self.providers.iter().any(|needed| needed.name == name);
            let own = target
                .and_then(|target| target.directory.as_deref())
                .map(|relative| permitted(parts.directory.join(relative), parts.sent));
            self.providers.push(NeededProvider {
                provider,
                address,
                directory: own.unwrap_or_else(|| self.directory.clone()),
                name: if is_taken { format!("{name}{at}") } else { name },
                blocks: BTreeMap::new(),
                targets: BTreeMap::new(),
            });
        }
        let needed = &mut self.providers[at];
        needed.blocks.insert(alias.map(str::to_owned), body.into());
        if let Some(block) = block {
            needed.targets.insert(alias.map(str::to_owned), block);
        }
        Ok(needed.name.clone())
    }

    /// The words of the module and the types of the state, which include every type that the run can need.
    pub(super) fn words(&self) -> HashSet<String> {
        let sources = self.module.iter().flat_map(|module| &module.sources);
        let written: HashSet<&str> =
            sources.flat_map(|source| source.text.split(|character| !is_in_name(character))).collect();
        let mut words = self.stored_types.clone();
        words.extend(written.into_iter().map(str::to_owned));
        words
    }

    /// A state with the providers' addresses of this run. The other program, or another version of the module, may have
    /// written it with another registry's.
    pub(super) fn readdressed(&self, state: &str) -> String {
        let spelled = |address: &str| format!("provider[\\\"{address}\\\"]");
        let mut state = state.to_owned();
        for needed in &self.providers {
            for other in HOSTS.map(|host| format!("{host}/{}", needed.provider.short())) {
                if self.providers.iter().all(|needed| needed.address != other) {
                    state = state.replace(&spelled(&other), &spelled(&needed.address));
                }
            }
        }
        state
    }
}

/// Converts a provider's configuration, or a block in it, to Terraform's JSON syntax. Nulls and empty blocks are
/// omitted.
pub(super) fn body(block: &Block, value: &Value) -> Map<String, Json> {
    let mut members = Map::new();
    for (name, member) in value.members().filter(|(_, member)| !member.is_null()) {
        let found = match block.blocks.get(name) {
            None => expression(member),
            Some(nested) if nested.nesting == Nesting::Map => {
                member.members().map(|(label, object)| (label.clone(), body(&nested.block, object))).collect()
            }
            Some(nested) => {
                member.objects(nested.nesting).into_iter().map(|object| body(&nested.block, object)).collect()
            }
        };
        if !(block.blocks.contains_key(name) && member.is_empty()) {
            members.insert(name.clone(), found);
        }
    }
    members
}

/// Converts a value to Terraform's JSON syntax, with its strings escaped so that they are not read as templates.
fn expression(value: &Value) -> Json {
    match value.plain() {
        Value::Bool(flag) => (*flag).into(),
        Value::Number(number) => number.to_json(),
        Value::String(plain) => text(plain).into(),
        Value::List(elements) | Value::Set(elements) => elements.iter().map(expression).collect(),
        Value::Map(members) => members.iter().map(|(key, member)| (text(key), expression(member))).collect(),
        Value::Null | Value::Unknown | Value::Dynamic(..) => Json::Null,
    }
}
