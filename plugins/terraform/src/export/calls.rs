//! Exports module calls: their blocks, their objects in the state, and the files of local modules.

use super::installed::{Module, private_of, text_at};
use super::paths::apply_moves;
use super::resources::unreadable;
use super::syntax::{Body, Expression, quoted};
use super::typed::TypedCode;
use super::values::{EnclosingBlock, Slot, elements};
use super::writer::{ExportedResource, Writer, unsettled};
use crate::module::exported::{StoredCall, place_of};
use crate::module::manifest::Manifest;
use crate::schema::Type;
use crate::state_file::{ProviderConfig, without_keys};
use formwork_forma_model::export::{Declaration, DeclaredLeaf, ExportedFile, SnapshotResource};
use formwork_hcl::PrivateFile;
use formwork_model::{DeletionPolicy, Json, Path, Secret, Selector};
use formwork_secret::has_private_key;
use std::collections::BTreeSet;

/// The directory of a module's own package among its installed files.
const MAIN: &str = "main";
/// The directory into which `init` fetches modules.
const FETCHED: &str = ".terraform/modules";
/// The shortest secret that is looked for in a module's files, in bytes. A shorter one may be a common word.
const MIN_SECRET_BYTES_IN_FILE: usize = 12;

/// A call that is being written.
pub(super) struct Call<'c> {
    pub(super) resource: &'c SnapshotResource,
    pub(super) name: &'c str,
    pub(super) target: &'c str,
    pub(super) module: &'c Module,
    /// The directory that had its files while Formwork ran it.
    pub(super) place: String,
    /// The directory of its own package in the export.
    pub(super) directory: String,
}

impl Writer<'_> {
    /// Writes the `module` block of the resource at a position, and adds its objects to the state.
    pub(super) fn call(&mut self, position: usize, name: &str) -> Result<(), String> {
        let stack = self.stack;
        let catalog = self.catalog;
        let resource = &stack.resources[position];
        let address = format!("module.{name}");
        if !resource.deposed.is_empty() {
            self.notes.push(format!(
                "the replaced objects of `{address}` are not exported. Apply the stack to clean them up"
            ));
        }
        let Some(object) = &resource.current else { return Ok(()) };
        let stored = private_of(object).and_then(|private| StoredCall::read(&private, &address));
        let stored = stored.ok_or_else(|| unreadable(resource, "its state"))?;
        if stored.has_doubts {
            return Err(unsettled(&resource.label));
        }
        if stored.is_edited {
            self.notes.push(format!(
                "`state mv` or `state rm` has changed the objects of `{address}` since its last run, so the plan may delete or create them. Edit the forma to match, and apply it first"
            ));
        }
        let checksum = text_at(&resource.declaration, "checksum").unwrap_or_default();
        let module = catalog.modules.get(&checksum).ok_or_else(|| unreadable(resource, "its module"))?;

        // A local module's files are copied into the export. `init` fetches any other.
        let mut body = Body::default();
        let directory = if is_local(&module.manifest.source) {
            let directory = self.local_module(&checksum, module);
            let inner = module.manifest.directory.strip_prefix(MAIN).unwrap_or_default();
            body.leading.push(("source".to_owned(), Expression::text(&format!("./{directory}{inner}"))));
            directory
        } else {
            body.leading = remote_source(&module.manifest);
            format!("{FETCHED}/{name}")
        };
        let call =
            Call { resource, name, target: &object.target, module, place: place_of(&checksum), directory };
        body.leading.extend(self.passed_providers(&call)?);
        let mut owner =
            EnclosingBlock { is_call: true, ..EnclosingBlock::new(&address, name, &resource.references) };
        self.inputs(&mut owner, resource, &stored.properties, &mut body);
        // `depends_on` defers a module's data sources, so it has only the declared dependencies.
        let implied = resource.references.iter().copied().collect();
        body.trailing.extend(self.depends_on(resource, &address, &implied));
        self.blocks.push(body.block(&format!("module {}", quoted(name)), ""));
        self.copy_files_of_call(&call, &owner, &stored.resources);

        self.note_differences(&call, &address, object.deletion_policy);
        let mut written = outputs(&call, address, &stored);
        written.in_state = self.add_to_state(&call, stored.resources)?;
        self.written.insert(position, written);
        Ok(())
    }

    /// Adds a note for each way in which Terraform may treat the call differently from Formwork.
    fn note_differences(&mut self, call: &Call<'_>, address: &str, policy: DeletionPolicy) {
        let Call { resource, module, .. } = call;
        if policy != DeletionPolicy::Delete {
            self.notes.push(format!(
                "`{address}` loses its `protect` or `retain`: Terraform cannot guard a whole module"
            ));
        }
        if !resource.ignore_changes.is_empty() {
            self.notes.push(format!(
                "`{address}` has the applied values of its ignored inputs: a module has no `ignore_changes`"
            ));
        }
        if module.manifest.providers.iter().any(|required| !required.other_sources.is_empty()) {
            self.notes.push(format!(
                "`{address}` names one provider with several hosts, so it may need another `provider` block"
            ));
        }
        if resource.has_failed {
            self.notes.push(format!("the last run of `{address}` failed, so the plan may delete the objects that it created. Apply the stack first"));
        }
        let own = std::iter::once((&module.manifest.source, module.manifest.version.is_some()));
        let called = module.manifest.calls.iter().map(|called| (&called.source, called.version.is_some()));
        for (source, has_version) in own.chain(called) {
            if !(has_version || is_local(source) || source.contains("ref=")) {
                self.notes.push(format!(
                    "`{address}` uses `{source}` without a version, so `init` may fetch newer code"
                ));
            }
        }
        for called in &module.manifest.calls {
            let Some(version) = called.version.as_ref().map(|version| version.trim_start_matches('v')) else {
                continue;
            };
            // A constraint such as `~> 1.2.3` has a space before its number.
            let is_pinned = module.package.files.values().any(|file| {
                let code = String::from_utf8_lossy(&file.content);
                ["\"", "\"v", "\"= "].iter().any(|before| code.contains(&format!("{before}{version}\"")))
            });
            if !is_pinned {
                let source = &called.source;
                self.notes.push(format!("`{address}` was applied with version {version} of `{source}`, and `init` may choose a newer one"));
            }
        }
    }

    /// Adds the files of a local module once, and returns their directory.
    fn local_module(&mut self, checksum: &str, module: &Module) -> String {
        if let Some(directory) = self.local_modules.get(checksum) {
            return directory.clone();
        }
        let last = module.manifest.source.rsplit('/').find(|part| !part.is_empty()).unwrap_or_default();
        let directory = format!("modules/{}", self.names.claim("modules/", last));
        for (path, file) in &module.package.files {
            if let Some(inner) = path.strip_prefix(MAIN).filter(|inner| inner.starts_with('/')) {
                self.files.push(ExportedFile {
                    path: format!("{directory}{inner}"),
                    content: Secret::new(file.content.clone()),
                    is_secret: false,
                    is_executable: file.is_program,
                });
            }
        }
        self.local_modules.insert(checksum.to_owned(), directory.clone());
        directory
    }

    /// Makes the files of local modules secret if their names or their contents suggest it. Their code stays public.
    pub(super) fn hide_secret_module_files(&mut self) {
        let secret_texts: Vec<&str> =
            self.variables.secret_texts().filter(|text| text.len() >= MIN_SECRET_BYTES_IN_FILE).collect();
        for file in &mut self.files {
            let name = file.path.rsplit('/').next().unwrap_or_default().to_ascii_lowercase();
            let is_code = name.split('.').skip(1).any(|ending| matches!(ending, "tf" | "tofu"));
            let content = String::from_utf8_lossy(file.content.expose());
            let has_secret =
                has_private_key(&content) || secret_texts.iter().any(|text| content.contains(text));
            if PrivateFile::named(&name).is_some() || !is_code && has_secret {
                file.is_secret = true;
                self.notes.push(format!(
                    "`{}` may hold a secret, so `.gitignore` lists it and only you can read it. An archive of it has another checksum",
                    file.path
                ));
            }
        }
    }

    /// The position of the provider configuration that a call uses for the provider `source` and this alias.
    fn configuration_of(
        &mut self,
        call: &Call<'_>,
        source: &str,
        alias: Option<&str>,
    ) -> Result<usize, String> {
        let provider = self.catalog.position_of_address(source).ok_or_else(|| {
            format!(
                "`{}` needs the provider `{source}`. Run `formwork provider add {source}`.",
                call.resource.label
            )
        })?;
        Ok(self.configurations.for_module(self.catalog, call.target, provider, alias))
    }

    /// The `providers` argument, if the module does not simply inherit them.
    fn passed_providers(&mut self, call: &Call<'_>) -> Result<Option<(String, Expression)>, String> {
        let mut passed = Vec::new();
        for required in &call.module.manifest.providers {
            let default = self.configuration_of(call, &required.source, None)?;
            if required.has_placeholder
                || !required.aliases.is_empty()
                || self.configurations.has_alias(default)
            {
                passed.push((required.name.clone(), self.configurations.address(default)));
            }
            for alias in &required.aliases {
                let configuration = self.configuration_of(call, &required.source, Some(alias))?;
                passed
                    .push((format!("{}.{alias}", required.name), self.configurations.address(configuration)));
            }
        }
        // Its keys are addresses, which must not be quoted.
        let code = format!("{{\n{}  }}", super::syntax::aligned(&passed, "    "));
        Ok((!passed.is_empty()).then(|| ("providers".to_owned(), Expression::Code(code))))
    }

    /// Sets the module's variables. `applied` has the properties of the last run.
    fn inputs(
        &mut self,
        owner: &mut EnclosingBlock,
        resource: &SnapshotResource,
        applied: &Json,
        body: &mut Body,
    ) {
        for (group, is_secret) in [("inputs", false), ("secretInputs", true)] {
            let declared = resource.declaration.at(&Path::of([group])).unwrap_or_default();
            let inputs = self.expand_leaf(owner, &Path::of([group]), &declared, &applied[group]);
            for (name, mut input) in inputs.members().unwrap_or_default() {
                let slot = Slot::untyped(Path::root().key(name.clone()), &applied[group][&*name]);
                if is_ignored(resource, group, &name) {
                    input = without_references(&input);
                }
                // A sensitive variable is sensitive as a whole, so its parts need no variables of their own.
                let is_whole = is_secret && !matches!(input, Declaration::Leaf(_)) && is_stated(&input);
                let written = match input.as_plain() {
                    Some(plain) if is_secret => self.secret(owner, Some(plain.clone()), &slot),
                    _ if is_whole && !slot.stored.is_null() => {
                        self.secret(owner, Some(slot.stored.clone()), &slot)
                    }
                    _ => self.value(owner, &input, &slot),
                };
                let is_partly_marked = written.marks.iter().any(|mark| !mark.is_root());
                let written = if is_secret && is_partly_marked { written.sensitive() } else { written };
                body.set(&name, written.code);
            }
        }
        let nulls = resource.declaration.at(&Path::of(["nullInputs"])).as_ref().and_then(elements);
        for name in nulls.unwrap_or_default().iter().filter_map(|name| name.as_plain()?.as_str()) {
            body.set(name, Expression::literal(&Json::Null));
        }
    }

    /// Adds a call's objects to the state, and returns their addresses as dependencies.
    fn add_to_state(&mut self, call: &Call<'_>, resources: Vec<Json>) -> Result<BTreeSet<String>, String> {
        let outer = self.dependencies_in_state(call.resource);
        let mut addresses = BTreeSet::new();
        for mut entry in resources {
            let config = entry["provider"].as_str().and_then(ProviderConfig::parse);
            let config = config.ok_or_else(|| unreadable(call.resource, "its state"))?;
            if !config.is_built_in() {
                let configuration = self.configuration_of(call, &config.source, config.alias.as_deref())?;
                entry["provider"] = self.configurations.in_state(configuration).into();
            }
            let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
            let module = without_keys(&text("module"));
            if text("mode") == "managed" {
                addresses.insert(format!("{module}.{}.{}", text("type"), text("name")));
            }
            let moves = call.moved_directories(&module);
            for instance in entry["instances"].as_array_mut().into_iter().flatten() {
                apply_moves(&mut instance["attributes"], &moves);
                self.follow_moved_directories(call.resource, &mut instance["attributes"]);
                let own = instance["dependencies"].as_array().into_iter().flatten().filter_map(Json::as_str);
                let all: BTreeSet<String> = own.map(str::to_owned).chain(outer.iter().cloned()).collect();
                instance["dependencies"] = all.into_iter().collect();
            }
            self.state.push(entry);
        }
        Ok(addresses)
    }
}

impl Call<'_> {
    /// The former and the new directory of each package whose `path.module` an object of a module can have. `module` is an
    /// address without keys.
    pub(super) fn moved_directories(&self, module: &str) -> Vec<(String, String)> {
        // `module.a.module.b.module.c` gives `b.c`: the key of the module within this call.
        let key = module.split('.').skip(3).step_by(2).collect::<Vec<_>>().join(".");
        let mut fetched: Vec<_> =
            self.module.manifest.calls.iter().filter(|call| !is_local(&call.source)).collect();
        // Formwork has one copy of a package, and Terraform one for each call. The nearest call is the likeliest.
        fetched.sort_by_key(|call| {
            std::cmp::Reverse((format!("{key}.").starts_with(&format!("{}.", call.key)), call.key.len()))
        });
        let mut moves = vec![(format!("{}/{MAIN}", self.place), self.directory.clone())];
        for call in fetched {
            let package = call.directory.split('/').next().unwrap_or_default();
            moves
                .push((format!("{}/{package}", self.place), format!("{FETCHED}/{}.{}", self.name, call.key)));
        }
        moves
    }
}

/// Describes the exported call and its outputs, for the resources that refer to it.
fn outputs(call: &Call<'_>, address: String, stored: &StoredCall) -> ExportedResource<'static> {
    let moves = call.moved_directories(&address);
    let mut secret_outputs = BTreeSet::new();
    let mut inferred_outputs = BTreeSet::new();
    let mut members = Vec::new();
    for (name, output) in &stored.outputs {
        let is_declared =
            call.module.manifest.outputs.iter().any(|declared| declared.name == *name && declared.sensitive);
        if output.is_secret && !is_declared {
            secret_outputs.insert(name.clone());
        }
        let mut value = output.value.clone();
        apply_moves(&mut value, &moves);
        let mut member = TypedCode::new(Expression::Code(String::new()), value).marked_if(is_declared);
        match &output.kind {
            Some(kind) if *kind != Type::Dynamic => member.kind.clone_from(kind),
            _ => _ = inferred_outputs.insert(name.clone()),
        }
        members.push((name.clone(), member));
    }
    ExportedResource {
        whole: TypedCode { code: Expression::Code(address.clone()), ..TypedCode::object(members) },
        address,
        block: None,
        secret_outputs,
        inferred_outputs,
        in_state: BTreeSet::new(),
        moved_directory: moves.into_iter().next(),
    }
}

/// Whether a module's source is a path on this machine.
pub(super) fn is_local(source: &str) -> bool {
    source.starts_with(['.', '/'])
}

/// The arguments `source` and `version` of a module that `init` fetches.
fn remote_source(manifest: &Manifest) -> Vec<(String, Expression)> {
    let mut source = manifest.source.clone();
    let address = manifest.source.split('?').next().unwrap_or_default();
    let package = address.replacen("://", ":", 1);
    let package = package.split("//").next().unwrap_or_default();
    let is_shorthand =
        ["github.com/", "bitbucket.org/", "git@"].iter().any(|start| address.starts_with(start));
    let is_repository =
        address.contains("://") && !address.contains("::") && package.strip_suffix(".git").is_some();
    let is_scp = !address.contains("://") && !address.contains("::") && address.contains('@');
    // Spell out `git::`, which Formwork does not require.
    if is_repository || is_scp && !is_shorthand {
        source.insert_str(0, "git::");
    }
    // Only a registry's module takes `version`. That of a repository goes into `ref=`.
    let mut version = manifest.version.as_deref();
    if is_shorthand || source.starts_with("git::") {
        if !source.contains("ref=")
            && let Some(reference) = version
        {
            source = format!("{source}{}ref={reference}", if source.contains('?') { '&' } else { '?' });
        }
        version = None;
    }
    let mut arguments = vec![("source".to_owned(), Expression::text(&source))];
    arguments.extend(
        version.map(|version| ("version".to_owned(), Expression::text(version.trim_start_matches('v')))),
    );
    arguments
}

/// Whether `ignoreChanges` covers all or part of the input `name` in `group` (`inputs` or `secretInputs`).
fn is_ignored(resource: &SnapshotResource, group: &str, name: &str) -> bool {
    let allows = |selector: &Selector, key: &str| {
        *selector == Selector::Each || selector.names_provider_key(key, false)
    };
    let mut patterns = resource.ignore_changes.iter();
    patterns.any(|pattern| {
        pattern.selectors().iter().zip([group, name]).all(|(selector, key)| allows(selector, key))
    })
}

/// Whether a value has only plain data and secrets that were stated as they are.
fn is_stated(declared: &Declaration) -> bool {
    let mut is_stated = true;
    declared.for_each_leaf(&mut |_, leaf| {
        is_stated &= matches!(leaf, DeclaredLeaf::Secret { value: Some(_), .. });
    });
    is_stated
}

/// A declaration with the values that were sent in place of its references.
fn without_references(declared: &Declaration) -> Declaration {
    declared.map_leaves(|_, leaf| match leaf {
        DeclaredLeaf::Computed(computation) => {
            let secret = || Declaration::Leaf(DeclaredLeaf::Secret { value: None, digest: None });
            computation.sent.clone().map_or_else(secret, Declaration::Plain)
        }
        DeclaredLeaf::Secret { .. } => Declaration::Leaf(leaf.clone()),
    })
}
