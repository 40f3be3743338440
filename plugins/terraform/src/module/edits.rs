//! Edits the state of a module call for `state rm` and `state mv`. No edit runs `tofu` or `terraform`, or stores
//! anything: the host commits the new states of both ends of a move together.
//!
//! A parcel holds the objects that are moved, between the edit that takes them and the one that puts them. A place
//! is the account or cluster that a provider configuration leads to.

use super::as_is::moves;
use super::call::Call;
use super::changes::Change;
use super::instances::{self, Instance, InstanceMove, parsed};
use super::on_destroy::OnDestroy;
use super::parcel::{Origin, Parcel, PlainResource};
use super::providers::{ConfiguredProvider, Providers, key_of, short};
use super::proxy::Sharing;
use super::root::working_directory;
use super::runner::{ResolvedCall, Runner};
use super::stored::{CallState, contains_secret};
use super::unsaved;
use crate::directory::Directory;
use crate::failure::Failure;
use crate::secrets::Secrets;
use crate::state_file::without_keys;
use crate::versions::check_not_newer;
use formwork_core_model::reserved::CODE;
use formwork_model::module_edit::{EDIT, Edit, Edited, PARCEL};
use formwork_model::{Json, NativeId, Path, Secret, canonical_bytes, sha256_hex};
use formwork_plugin::{Imported, Private};
use formwork_secret::{hex, random_bytes};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The call that an edit applies to.
#[derive(Clone, Copy)]
pub(super) struct EditRequest<'a> {
    pub(super) id: &'a NativeId,
    /// Its private bytes, or those of the plain resource to pack.
    pub(super) private: Option<&'a Private>,
    /// Its target, with the edit and the parcel.
    pub(super) config: &'a Secret<Json>,
}

impl EditRequest<'_> {
    /// Whether the call's providers run in the sandbox of sent code.
    fn is_strict(self) -> bool {
        self.config.expose().get(CODE).is_some()
    }
}

/// The result of an edit.
#[derive(Default)]
struct EditOutcome {
    /// The call's new state, if it has one.
    stored: Option<CallState>,
    edited: Edited,
    /// The text of the parcel.
    parcel: Option<String>,
}

impl Runner {
    /// Answers an import that carries an edit.
    pub(super) async fn edit(&self, request: EditRequest<'_>) -> Result<Imported, Failure> {
        let unknown = || Failure::rejected("the edit is unknown to this version of Formwork");
        let edit = Edit::deserialize(&request.config.expose()[EDIT]).map_err(|_| unknown())?;
        let given = || Parcel::parse(&request.config.expose()[PARCEL]);
        let outcome = match &edit {
            Edit::Remove(addresses) => EditOutcome { parcel: None, ..self.take(request, addresses)? },
            Edit::Take(address) => self.take(request, std::slice::from_ref(address))?,
            Edit::Rename { from, to } => self.rename(request, from, to)?,
            Edit::Pack { type_name, secret_paths, is_tainted } => {
                let resource = PlainResource { type_name, secret_paths, is_tainted: *is_tainted };
                let private = request.private.ok_or_else(unknown)?;
                self.packed(request, &Parcel::of_plain(resource, private, &self.providers_for(request))?)
            }
            Edit::Locate => self.locate(request, given()?).await?,
            Edit::Put(address) => self.put(request, given()?, address).await?,
            Edit::Convert => self.convert(request, given()?).await?,
            _ => return Err(unknown()),
        };
        let mut answer = Imported::new(request.id.clone(), json!({}), None);
        if let Some(mut stored) = outcome.stored {
            // With a new run id, no record of an earlier run, on any machine, can supersede the edited state.
            stored.run = hex(&random_bytes::<16>());
            stored.saves = 0;
            answer.properties = self.marked(&stored, stored.response(&self.0.providers));
            answer.private = Some(stored.private());
        }
        let result = json!({ EDIT: outcome.edited, PARCEL: outcome.parcel });
        Ok(answer.with_declaration(Secret::new(result), Vec::new()))
    }

    /// A change that forces the first run of a call which a move has created, if its destroy depends on its module's
    /// code. Only a run stores which module the call has.
    pub(super) fn first_run(&self, resolved: &ResolvedCall, call: &Call) -> Option<Change> {
        if resolved.stored.edited.is_empty() {
            return None;
        }
        let module = self.module(resolved, call).ok()?;
        let on_destroy = OnDestroy::from_module(&module);
        let matters =
            module.mentions(&["provisioner"]) || on_destroy.needs_code() || !on_destroy.kept.is_empty();
        matters.then(|| Change::new(Path::of(["checksum"]), Json::Null, call.properties["checksum"].clone()))
    }

    /// A call's latest state, unless a run may still change it or has left objects in doubt.
    fn settled_state(&self, request: EditRequest<'_>) -> Result<CallState, Failure> {
        let stored = self.latest(request.id, request.private)?;
        let journal = self.journal()?;
        let is_open = journal.read(request.id)?.is_some_and(|record| record.outcome.is_none());
        if is_open && journal.try_lock(request.id)?.is_none() {
            return Err(Failure::rejected("a run of the module has not ended yet. Try again when it has"));
        }
        match unsaved::described(&stored.doubts(&self.0.providers)) {
            Some(doubts) => Err(Failure::rejected(format!(
                "{doubts}. Run `formwork plan` to see how to settle that first"
            ))),
            None => Ok(stored),
        }
    }

    /// The installed providers, in the versions that the request's target chooses.
    fn providers_for(&self, request: EditRequest<'_>) -> Providers {
        self.0.providers.for_target(request.config.expose())
    }

    /// The version of each provider of a parcel at its destination. None may be older than the one that wrote the objects.
    fn versions_for(
        &self,
        request: EditRequest<'_>,
        parcel: &Parcel,
    ) -> Result<BTreeMap<String, String>, Failure> {
        let chosen = self.providers_for(request).chosen_by_address();
        let mut versions = parcel.writers.clone();
        for (address, version) in &mut versions {
            if let Some(settings) = chosen.get(address) {
                check_not_newer(version, settings)?;
                version.clone_from(&settings.version);
            }
        }
        Ok(versions)
    }

    /// The outcome that hands a parcel to the host, with its description, and changes no state.
    fn packed(&self, request: EditRequest<'_>, parcel: &Parcel) -> EditOutcome {
        let edited = parcel.described(&self.providers_for(request));
        EditOutcome { stored: None, edited, parcel: Some(json!(parcel).to_string()) }
    }

    /// Removes objects from the call's state, and packs them into a parcel.
    fn take(&self, request: EditRequest<'_>, addresses: &[String]) -> Result<EditOutcome, Failure> {
        let mut stored = self.settled_state(request)?;
        let secrets = stored.secrets(&self.0.providers);
        let selectors = addresses.iter().map(|address| parsed(address)).collect::<Result<Vec<_>, _>>()?;
        let mut state = stored.document();
        let mut parcel = Parcel {
            from: addresses.first().cloned().unwrap_or_default(),
            instances: instances::take(&mut state, &selectors)?,
            directory: stored.directory.clone(),
            places: stored.places.clone(),
            is_from_sent_code: request.is_strict(),
            is_from_root: stored.root_call().is_some(),
            ..Parcel::default()
        };
        parcel.kept = self.kept_among(&stored, &parcel.instances);
        let used =
            parcel.instances.iter().filter_map(Instance::provider_config).map(|config| short(&config.source));
        parcel.writers = used
            .filter_map(|address| stored.providers.get(&address).cloned().map(|version| (address, version)))
            .collect();
        save(&mut stored, state);
        // A copy of a secret is recognised only if the original is known. So both the parcel and the remaining objects
        // record the secrets that they contain.
        parcel.secrets = contained(&secrets, &parcel.attributes());
        let known = stored.secrets(&self.0.providers);
        let mut copied = contained(&secrets, &stored.attributes());
        copied.retain(|text| known.texts().all(|other| other != text));
        stored.attempted_secrets.extend(copied);

        let mut outcome = self.packed(request, &parcel);
        outcome.edited.removed = parcel.instances.into_iter().map(|instance| instance.address).collect();
        Ok(EditOutcome { stored: Some(stored), ..outcome })
    }

    /// The addresses of the objects among these that a destroy of their call leaves.
    fn kept_among(&self, stored: &CallState, objects: &[Instance]) -> BTreeSet<String> {
        let kept = self.on_destroy(stored).kept;
        let addresses = objects.iter().map(|instance| &instance.address);
        addresses.filter(|address| kept.contains(&without_keys(address))).cloned().collect()
    }

    /// Moves objects to another address within the same call.
    fn rename(&self, request: EditRequest<'_>, from: &str, to: &str) -> Result<EditOutcome, Failure> {
        let mut stored = self.settled_state(request)?;
        let from = parsed(from)?;
        let mut state = stored.document();
        let taken = instances::take(&mut state, std::slice::from_ref(&from))?;
        let kept = self.kept_among(&stored, &taken);
        let mut edited = Edited::default();
        edited.moved = instances::put(
            &mut state,
            taken,
            InstanceMove { from: &from, to: &parsed(to)?, is_within_call: true },
        )?;
        if edited.moved.iter().all(|(new, old)| new == old) {
            return Err(Failure::rejected("it is at that address already"));
        }
        keep_on_destroy(&mut stored, &edited, &kept);
        save(&mut stored, state);
        Ok(EditOutcome { stored: Some(stored), edited, parcel: None })
    }

    /// Records the settings and the scope of each provider configuration in a parcel that moves to another target.
    async fn locate(&self, request: EditRequest<'_>, mut parcel: Parcel) -> Result<EditOutcome, Failure> {
        let targets = self.0.providers.configured(request.config.expose(), &self.0.directory)?;
        let mut origins = BTreeMap::new();
        for name in parcel.instances.iter().filter_map(configuration_name) {
            let target = targets.iter().find(|target| target.key() == name && !target.provider.is_bare());
            let Some(target) = target else { continue };
            if origins.contains_key(&name) {
                continue;
            }
            let scope = target.scope(&self.0.directory).await?.to_string();
            if let Some(before) = parcel.places.get(&name).filter(|before| **before != scope) {
                return Err(Failure::rejected(format!(
                    "its objects of `{name}` are in `{before}`, but its target now leads to `{scope}`. Revert the target"
                )));
            }
            origins.insert(name, Origin { settings: settings_of(target), scope });
        }
        parcel.origins = Some(origins);
        Ok(self.packed(request, &parcel))
    }

    /// Adds the objects of a parcel to the call's state, at the address `to`.
    async fn put(
        &self,
        request: EditRequest<'_>,
        mut parcel: Parcel,
        to: &str,
    ) -> Result<EditOutcome, Failure> {
        let mut stored =
            if request.private.is_some() { self.settled_state(request)? } else { CallState::new() };
        if parcel.is_from_sent_code && request.private.is_some() && !request.is_strict() {
            return Err(leaves_sandbox());
        }
        stored.has_attempted_sent_code |= parcel.is_from_sent_code;
        if stored.root_call().is_some() {
            let state = stored.document();
            for instance in &mut parcel.instances {
                moves::enter(instance, &state, to);
            }
        } else if parcel.origins.is_some() {
            // A parcel has origins only if it comes from another target.
            let resolved = self.resolve_call(stored, None, request.config, Sharing::Alone).await?;
            self.choose_providers(&mut parcel, &resolved.targets).await?;
            stored = resolved.stored;
        } else {
            keep_places(&parcel, &mut stored)?;
        }
        stored.providers.extend(self.versions_for(request, &parcel)?);
        if let Some(before) = &parcel.directory {
            stored
                .directory
                .get_or_insert_with(|| before.clone())
                .check_since(before, &parcel.attributes())?;
        }
        if let Some(instance) = parcel.instances.iter().find(|instance| has_own_provider(instance)) {
            return Err(own_provider(instance));
        }
        let mut state = stored.document();
        if !state["resources"].is_array() {
            state = json!({ "version": 4, "terraform_version": "1.7.0", "serial": 0, "lineage": stored.run, "resources": [] });
        }
        let arrival = InstanceMove { from: &parsed(&parcel.from)?, to: &parsed(to)?, is_within_call: false };
        let mut edited = Edited::default();
        edited.moved = instances::put(&mut state, parcel.instances, arrival)?;
        keep_on_destroy(&mut stored, &edited, &parcel.kept);
        save(&mut stored, state);
        stored.attempted_secrets.extend(parcel.secrets);
        Ok(EditOutcome { stored: Some(stored), edited, parcel: None })
    }

    /// Turns a parcel's only object into the form in which a plain resource imports it.
    async fn convert(&self, request: EditRequest<'_>, mut parcel: Parcel) -> Result<EditOutcome, Failure> {
        if parcel.is_from_sent_code {
            return Err(leaves_sandbox());
        }
        let instance = parcel.to_plain(request.id.as_str())?;
        self.versions_for(request, &parcel)?;
        let targets = self.0.providers.configured(request.config.expose(), &self.0.directory)?;
        self.choose_providers(&mut parcel, &targets).await?;
        if let Some(before) = &parcel.directory {
            let directory = Directory::from_path(&working_directory(&self.0.directory, &targets, None));
            directory.check_since(before, &parcel.attributes())?;
        }
        Ok(EditOutcome { parcel: Some(instance.to_string()), ..EditOutcome::default() })
    }

    /// Gives each object of a located parcel the configuration, among those of its new target, that leads to it.
    async fn choose_providers(
        &self,
        parcel: &mut Parcel,
        targets: &[ConfiguredProvider],
    ) -> Result<(), Failure> {
        let Some(origins) = &parcel.origins else { return Ok(()) };
        let mut chosen: BTreeMap<String, Option<String>> = BTreeMap::new();
        for instance in &mut parcel.instances {
            let config = instance.provider_config().filter(|config| config.module.is_empty());
            let config = config.ok_or_else(|| own_provider(instance))?;
            if config.is_built_in() {
                continue;
            }
            let provider = short(&config.source);
            let name = key_of(&config);
            if !chosen.contains_key(&name) {
                let mut candidates: Vec<&ConfiguredProvider> =
                    targets.iter().filter(|target| target.provider.short() == provider).collect();
                // Prefer the same alias, and then the default configuration.
                candidates.sort_by_key(|target| (target.alias != config.alias, target.alias.is_some()));
                let alias = if self.0.providers.by_address(&config.source)?.is_bare() {
                    None
                } else if parcel.is_from_root {
                    moves::leave(instance, &candidates, &self.0.directory).await?.alias.clone()
                } else {
                    self.leading_to(origins.get(&name), &candidates, &provider).await?.alias.clone()
                };
                chosen.insert(name.clone(), alias);
            }
            let alias = chosen[&name].as_ref().map_or_default(|alias| format!(".{alias}"));
            instance.provider = format!("provider[\"{}\"]{alias}", config.source).into();
        }
        Ok(())
    }

    /// The first candidate that leads to the same account or cluster as `origin`: it has equal settings, or an equal
    /// scope.
    async fn leading_to<'c>(
        &self,
        origin: Option<&Origin>,
        candidates: &[&'c ConfiguredProvider],
        provider: &str,
    ) -> Result<&'c ConfiguredProvider, Failure> {
        let origin = origin.ok_or_else(|| {
            Failure::rejected(format!(
                "its old target does not configure `{provider}`, so its place is unknown"
            ))
        })?;
        if candidates.is_empty() {
            return Err(Failure::rejected(format!("the new target does not configure `{provider}`")));
        }
        for candidate in candidates.iter().copied() {
            if settings_of(candidate) == origin.settings
                || !origin.scope.is_empty()
                    && candidate.scope(&self.0.directory).await?.as_str() == origin.scope
            {
                return Ok(candidate);
            }
        }
        Err(Failure::rejected(if origin.scope.is_empty() {
            format!(
                "the new target has other settings for `{provider}`, which cannot tell whether they lead to the same \
                 place. Give both targets the same settings first"
            )
        } else {
            format!("the object is in `{}`, and the new target leads elsewhere", origin.scope)
        }))
    }
}

/// Makes an edited document the call's state.
fn save(stored: &mut CallState, mut state: Json) {
    state["serial"] = (state["serial"].as_u64().unwrap_or_default() + 1).into();
    let current_addresses = |document: &Json| {
        let current = instances::addresses(document).into_iter().filter(|address| address.deposed.is_none());
        current.map(|address| address.to_string()).collect::<BTreeSet<_>>()
    };
    let before = current_addresses(&stored.document());
    let after = current_addresses(&state);
    // An edit that undoes an earlier one leaves nothing to apply.
    stored.edited = &stored.edited ^ &(&before ^ &after);
    stored.state = state.to_string();
}

/// Lets a destroy leave the moved objects that were `kept` at their old addresses, until the module's next run decides.
fn keep_on_destroy(stored: &mut CallState, edited: &Edited, kept: &BTreeSet<String>) {
    let moved = edited.moved.iter().filter(|(_, old)| kept.contains(*old));
    stored.kept_on_destroy.extend(moved.map(|(new, _)| without_keys(new)));
}

/// The secrets that occur in these objects.
fn contained(secrets: &Secrets, objects: &BTreeMap<String, Json>) -> Vec<String> {
    let occurs = |text: &&str| {
        let mut alone = Secrets::default();
        alone.add(text);
        objects.values().any(|attributes| contains_secret(&alone, attributes))
    };
    secrets.texts().filter(occurs).map(str::to_owned).collect()
}

/// The name of an object's provider configuration, as a call's places have it.
fn configuration_name(instance: &Instance) -> Option<String> {
    instance.provider_config().as_ref().map(key_of)
}

/// The checksum of a provider configuration's settings.
fn settings_of(target: &ConfiguredProvider) -> String {
    sha256_hex(&canonical_bytes(target.declared.expose()))
}

/// Carries the places of a parcel's objects over to another call on the same target.
fn keep_places(parcel: &Parcel, stored: &mut CallState) -> Result<(), Failure> {
    let configs = stored.provider_configs();
    for name in parcel.instances.iter().filter_map(configuration_name) {
        let Some(place) = parcel.places.get(&name) else { continue };
        let is_used = configs.iter().any(|config| key_of(config) == name);
        if let Some(own) = stored.places.get(&name).filter(|own| is_used && *own != place) {
            return Err(Failure::rejected(format!(
                "the object is in `{place}`, and the other call's objects of `{name}` are in `{own}`"
            )));
        }
        stored.places.insert(name, place.clone());
    }
    Ok(())
}

/// Whether an object belongs to a `provider` block inside its module, which no other call or target has.
fn has_own_provider(instance: &Instance) -> bool {
    instance.provider_config().is_none_or(|config| !config.module.is_empty())
}

/// The error for an object that cannot leave its call, because it uses a `provider` block of its own module.
fn own_provider(instance: &Instance) -> Failure {
    Failure::rejected(format!(
        "`{}` uses a `provider` block of its own module, so it cannot leave the call. Remove it from the state, and import it",
        instance.address
    ))
}

/// The error for a move after which a provider would act on sent code's state with the server's credentials.
fn leaves_sandbox() -> Failure {
    Failure::rejected(
        "code that was sent wrote its state, so it can move only to another call of such code. Remove it from the state, \
         and import it",
    )
}
