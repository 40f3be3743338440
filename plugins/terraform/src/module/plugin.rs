//! Implements [`ResourcePlugin`] for the [`Runner`] of Terraform modules. Each module call is one resource.
//!
//! Its private bytes hold the module's Terraform state. A run is one apply or destroy by the program.

use super::call::Call;
use super::changes::{self, Change};
use super::edits::EditRequest;
use super::jobs::Request;
use super::journal::Journal;
use super::messages::is_failed_check;
use super::parts::Part;
use super::proxy::{self, Sharing};
use super::root::working_directory;
use super::runner::{LONGEST_CALL, ModulePlan, ResolvedCall, Runner};
use super::stored::{CallState, public_texts};
use super::{LONGEST_RUN, TYPE, as_is, edited_files, identity, watched, workspace};
use crate::bridge::scope::or_address;
use crate::directory::Directory;
use crate::failure::Failure;
use crate::naming::WORKING_DIRECTORY_KEY;
use crate::provider::caller::{Caller, CommonDirectory};
use crate::provider::orphans;
use async_trait::async_trait;
use formwork_core_model::group::PARTLY_APPLIED;
use formwork_core_model::reserved::{GRACEFUL, PUBLIC_TEXTS, REPORT, UNWRITTEN};
use formwork_model::module_call::{NAMESPACE, PLANNED, READS, SECRET_MARKS, UNSAVED};
use formwork_model::module_edit::EDIT;
use formwork_model::{
    ClientToken, Json, LookupRule, NativeId, Path, RetryRule, TypeCapabilities, TypeName, sha256_hex,
};
use formwork_plugin::{
    CallContext, CallLimits, CancelRequest, CreateRequest, DeleteRequest, Finding, FindingCode,
    IdentifyRequest, ImportRequest, ImportSource, Imported, ObjectIdentity, Operation, Opinion,
    PlanChangeRequest, PluginError, PluginType, Private, ProgressResult, PropertyChange, PropertyProblem,
    ReadRequest, ReadResult, Receipts, ResourcePlugin, Scope, ScopeRequest, StatusRequest, TypeAbilities,
    UpdateRequest, ValidateRequest, WithPrivate,
};
use formwork_secret::{hex, random_bytes};
use std::time::Duration;

type PluginResult<T> = Result<T, PluginError>;

/// A limit for the host, which waits a little longer so that the plugin's more exact error arrives first.
fn host_timeout_millis(time: Duration) -> u64 {
    (time.as_secs() + 180) * 1000
}

/// The id of the run for a request: its client token, or a random one if it has none.
fn run_of(context: &CallContext) -> String {
    context.token.map_or_else(|| hex(&random_bytes::<32>()), |token| token.to_string())
}

/// The native id of a call, which is the same whenever its create or import is repeated.
fn id_for(origin: &str) -> NativeId {
    NativeId::new(format!("module-{}", &sha256_hex(origin.as_bytes())[..24]))
}

/// The change that hands the host a value under a reserved name.
fn for_host(name: &str, value: Json) -> PropertyChange {
    PropertyChange::new(Path::of([name]), None, Some(value))
}

/// The change that hands the host the new values of secret outputs, with their marks, as far as a plan knows them.
fn secret_outputs(stored: &CallState, planned: &ModulePlan) -> Option<PropertyChange> {
    let mut found = serde_json::Map::new();
    for (name, output) in &planned.outputs {
        let is_new = stored.outputs.get(name).is_none_or(|old| old.is_secret && old != output);
        if output.is_secret && is_new && !changes::is_unknown_output(&planned.output_changes, name) {
            let entry = serde_json::json!({ "value": output.value, "mark": stored.mark_of(output) });
            found.insert(name.clone(), entry);
        }
    }
    (!found.is_empty()).then(|| for_host(SECRET_MARKS, found.into()))
}

impl Runner {
    /// Plans a call, and returns the changes of its declaration, its objects and its outputs.
    async fn opinion(&self, context: &CallContext, request: &PlanChangeRequest) -> Result<Opinion, Failure> {
        let call = Call::new(request.properties.expose(), &request.unknown_paths, &request.secret_paths);
        let stored =
            request.native_id.as_ref().map(|id| self.latest(id, request.private.as_ref())).transpose()?;
        let before = stored.as_ref().and_then(|stored| stored.directory.clone());
        let stored = stored.unwrap_or_else(CallState::new);
        let sharing = Sharing::from_context(context, &request.target_config);
        let mut resolved = self.resolve_call(stored, Some(&call), &request.target_config, sharing).await?;
        resolved.has_pending_dependencies = request.pending_dependencies;
        let call = match self.declared_call(&mut resolved)? {
            Some(declared) => declared,
            None => self.without_ephemeral(&mut resolved, call)?,
        };
        let other_file = self.other_file_in_checkout(&resolved, &call);
        let declared = call.clone();
        let call = self.with_applied_code(&resolved, call);
        self.check_outside_files(&resolved, &call, before.as_ref())?;
        let planned = self.plan(&resolved, &call, context.operation.is_some()).await?;
        // A new call gets a marker, and an existing one the changes of its declaration.
        let mut all = match (&request.native_id, &resolved.stored.call) {
            (None, _) => vec![Change::new(Path::of([PLANNED]), Json::Null, true.into())],
            (Some(_), Some(old)) => changes::of_declaration(old, &call),
            (Some(_), None) => Vec::from_iter(self.first_run(&resolved, &call)),
        };
        all.extend(planned.objects.iter().cloned());
        // A provider's first read turns many a null into `{}`, and an output that repeats it is no reason for a run.
        let is_idle = all.is_empty()
            && planned.outputs.keys().eq(resolved.stored.outputs.keys())
            && planned.output_changes.iter().all(Change::swaps_blanks);
        if !is_idle {
            all.extend(planned.output_changes.iter().cloned());
        }
        // Only a run settles the doubts, so there is one even if no object changes.
        if !resolved.stored.doubts(&self.0.providers).is_empty() {
            all.push(Change::new(Path::of([UNSAVED]), true.into(), Json::Null));
        }
        // Likewise, only a whole run ends a partial one.
        if all.is_empty() && resolved.stored.partial_run.is_some() && planned.skipped_outputs.is_none() {
            all.push(Change::new(Path::of([PARTLY_APPLIED]), true.into(), Json::Null));
        }
        let mut opinion = Opinion::default();
        opinion.changes = all.iter().flat_map(Change::shown_in_parts).collect();
        let values = opinion.changes.iter().flat_map(|change| change.before.iter().chain(&change.after));
        let public = public_texts(&planned.secrets, values);
        if !public.is_empty() && context.operation.is_none() {
            opinion.changes.push(for_host(PUBLIC_TEXTS, public.into()));
        }
        // A read alone is no reason for a run: that of a `check` block is in every plan.
        if !all.is_empty() && context.operation.is_none() {
            opinion.changes.extend(planned.deferred_reads.iter().map(Part::shown));
            let host = self.host(&resolved).await?;
            let module = self.module(&resolved, &call)?.read_by(host)?;
            super::declarations::add(&module, host, &mut opinion.changes);
            if resolved.stored.summary.is_some() {
                // A run stores the declared version, even if the applied one plans the same.
                let module = self.module(&resolved, &declared)?.read_by(host)?;
                opinion.changes.extend(resolved.stored.code_change(&module, &declared, &self.0.providers));
            }
            // An operation has the reads already.
            if let Some(reads) = &planned.reads {
                opinion.changes.push(for_host(READS, serde_json::json!(reads)));
            }
        }
        if request.native_id.is_some() && !is_idle && context.operation.is_none() {
            opinion.changes.extend(secret_outputs(&resolved.stored, &planned));
        }
        if !all.is_empty() {
            opinion.warnings.extend(self.edited_files(&resolved, &call));
        }
        if request.prior_properties.as_ref().is_some_and(|prior| prior[REPORT] == true) {
            opinion.changes.push(Box::pin(self.report(&resolved, &call, &planned)).await?);
        }
        opinion.warnings.extend(as_is::variables::background_warning(&call, resolved.sent.as_deref()));
        // A module's deprecations are not the user's to fix, so its empty plan has only its failed checks.
        let is_shown =
            |warning: &&String| !all.is_empty() || call.workspace().is_some() || is_failed_check(warning);
        opinion.warnings.extend(planned.warnings.iter().filter(is_shown).cloned());
        opinion.findings.extend(other_file);
        if request.native_id.is_none()
            && let Some(name) = call.workspace()
            && as_is::other_state::exists(&self.module(&resolved, &call)?, resolved.checkout.as_deref(), name)
        {
            opinion.findings.push(Finding::new(FindingCode::StateElsewhere));
        }
        Ok(opinion)
    }

    /// The finding for a root whose checkout does not have the files of the declared version.
    fn other_file_in_checkout(&self, resolved: &ResolvedCall, call: &Call) -> Option<Finding> {
        let checkout = resolved.checkout.as_deref().filter(|_| call.workspace().is_some())?;
        as_is::checkout::finding(&self.module(resolved, call).ok()?, checkout, &resolved.stored)
    }

    /// Fails if a call that may read files in the server's directory loses it, by becoming sent code or with its grant.
    fn check_outside_files(
        &self,
        resolved: &ResolvedCall,
        call: &Call,
        before: Option<&Directory>,
    ) -> Result<(), Failure> {
        let Some(sent) = &resolved.sent else { return Ok(()) };
        let module = self.module(resolved, call)?;
        let looks_outside = |opening: &str| {
            let mut arguments = module.sources.iter().flat_map(|source| source.text.split(opening).skip(1));
            arguments.any(|text| !text.trim_start().trim_start_matches("\"${").starts_with("path.module"))
        };
        let usual = working_directory(&self.0.directory, &resolved.targets, None);
        if !module.manifest.is_root
            && before == Some(&Directory::from_path(&usual))
            && ["file(", "fileexists(", "fileset("].into_iter().any(looks_outside)
        {
            sent.require_directory(&usual)?;
        }
        Ok(())
    }

    /// Names the files that have changed since a call last ran.
    fn edited_files(&self, resolved: &ResolvedCall, call: &Call) -> Option<String> {
        if resolved.stored.call.as_ref().is_some_and(|old| old.checksum().ok() == call.checksum().ok()) {
            return None;
        }
        edited_files::describe(&self.module(resolved, call).ok()?, &resolved.stored.files)
    }

    /// A call's state after its objects were read, and the addresses of those that nobody has deleted: expired ones, and
    /// files that this checkout never had. Its secret outputs need no read: they change only with an apply.
    async fn read_call(
        &self,
        context: &CallContext,
        request: &ReadRequest,
        private: Option<&Private>,
    ) -> Result<(CallState, Vec<String>), Failure> {
        let stored = self.latest(&request.native_id, private)?;
        if !request.redact_sensitive {
            return Ok((stored, Vec::new()));
        }
        let before = stored.directory.clone();
        let config = &request.target_config;
        let mut resolved =
            self.resolve_call(stored, None, config, Sharing::from_context(context, config)).await?;
        let mut unwritten = resolved.stored.files_only_in(before.as_ref());
        let expired = resolved.stored.expired();
        let objects = resolved.stored.root_call().map(|_| resolved.stored.attributes());
        self.refresh(&mut resolved).await?;
        if let Some(objects) = objects {
            let applied = request.prior_properties.as_ref();
            unwritten.extend(resolved.stored.changed_by_nobody(&objects, applied, before.as_ref()));
        }
        unwritten.extend(
            expired.into_iter().filter(|address| !resolved.stored.attributes().contains_key(address)),
        );
        // The next plan must see that sent code has lost the grant of its working directory.
        let usual = working_directory(&self.0.directory, &resolved.targets, None);
        if resolved.sent.is_some() && before == Some(Directory::from_path(&usual)) {
            resolved.stored.directory = before;
        }
        Ok((resolved.stored, unwritten))
    }
}

#[async_trait]
impl ResourcePlugin for Runner {
    fn namespace(&self) -> &str {
        NAMESPACE
    }

    fn reviews_changes(&self) -> bool {
        false
    }

    /// The one type, that of module calls. It cannot be listed, and is never retried.
    fn types(&self) -> Vec<PluginType> {
        let capabilities = TypeCapabilities {
            list: false,
            retry: RetryRule::Never,
            lookup: LookupRule::Token,
            timeout_millis: host_timeout_millis(self.0.call_timeout.max(LONGEST_CALL)),
            ..TypeCapabilities::of_plugin()
        };
        vec![PluginType { name: TYPE.into(), capabilities }]
    }

    fn abilities(&self, _: &TypeName) -> TypeAbilities {
        TypeAbilities::default().with_plans().with_imports().with_receipts().with_groups_objects()
    }

    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        // A run's lock says whether it still goes on, so recovery need not wait.
        CallLimits::default().with_poll_limit_millis(host_timeout_millis(LONGEST_RUN)).with_orphan_millis(0)
    }

    /// The account or cluster behind a target. With several providers it is that of the first, so that a call can move
    /// there from that provider's own target.
    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> PluginResult<Scope> {
        let targets = self.0.providers.configured(request.target_config.expose(), &self.0.directory)?;
        let Some(first) = targets.first() else {
            // Only the program knows where a root's providers lead.
            let is_root = request.target_config.expose()[WORKING_DIRECTORY_KEY].is_string();
            return Ok(if is_root { Scope::default() } else { Scope::only_place("terraform") });
        };
        let scope = if first.is_borrowed {
            first.scope_once(&self.0.directory).await?
        } else {
            let common = self.0.journal.get().map(|journal| CommonDirectory::above(journal.directory()));
            Caller::from_context(context, common).scope(first.scope(&self.0.directory)).await?
        };
        let provider = &first.provider;
        Ok(or_address(scope, &provider.installed.settings, &provider.environment, &first.declared))
    }

    async fn create(&self, context: &CallContext, request: CreateRequest) -> PluginResult<ProgressResult> {
        Ok(self.create_with_private(context, request).await?.result)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> PluginResult<ReadResult> {
        Ok(self.read_with_private(context, request, None).await?.result)
    }

    async fn update(&self, context: &CallContext, request: UpdateRequest) -> PluginResult<ProgressResult> {
        Ok(self.update_with_private(context, request, None).await?.result)
    }

    async fn delete(&self, context: &CallContext, request: DeleteRequest) -> PluginResult<ProgressResult> {
        Ok(self.delete_with_private(context, request, None).await?.result)
    }

    async fn status(&self, context: &CallContext, request: StatusRequest) -> PluginResult<ProgressResult> {
        Ok(self.status_with_private(context, request).await?.result)
    }

    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        let run = run_of(context);
        let declared = Some((&request.properties, &request.secret_paths[..]));
        let operation = Operation::Create;
        let id = id_for(&run);
        let config = &request.target_config;
        let sharing = Sharing::of_change(context);
        Ok(self.submit(Request { operation, run, id, config, sharing, private: None, declared }).await)
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        let declared = Some((&request.desired_properties, &request.secret_paths[..]));
        let operation = Operation::Update;
        let id = request.native_id.clone();
        let config = &request.target_config;
        let sharing = Sharing::of_change(context);
        Ok(self
            .submit(Request { operation, run: run_of(context), id, config, sharing, private, declared })
            .await)
    }

    async fn delete_with_private(
        &self,
        context: &CallContext,
        request: DeleteRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        let operation = Operation::Delete;
        let id = request.native_id.clone();
        let config = &request.target_config;
        let sharing = Sharing::of_change(context);
        Ok(self
            .submit(Request { operation, run: run_of(context), id, config, sharing, private, declared: None })
            .await)
    }

    async fn status_with_private(
        &self,
        _: &CallContext,
        request: StatusRequest,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        Ok(self.poll(&request.request_id).await?)
    }

    /// Refreshes a call's objects, and reports its properties. A call is never reported as absent.
    async fn read_with_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ReadResult>> {
        let found = self.read_call(context, &request, private.as_ref()).await;
        let ReadRequest { resource_type, native_id, redact_sensitive, .. } = request;
        Ok(match found {
            Ok((stored, unwritten)) => {
                let properties = if redact_sensitive {
                    stored.response(&self.0.providers)
                } else {
                    stored.properties(&self.0.providers, true)
                };
                let mut properties = self.marked(&stored, properties);
                if redact_sensitive {
                    let before = private.as_ref().and_then(|private| CallState::parse(private).ok());
                    let before = before.map_or_default(|before| before.attributes());
                    self.add_unwatched(&stored, &before, &mut properties);
                    self.add_declared(&stored, &mut properties);
                    watched::add_attempted(&stored, &mut properties);
                }
                for address in unwritten {
                    properties[UNWRITTEN]["resources"][address] = true.into();
                }
                // A run that still goes on will save its objects.
                if let Some(members) =
                    properties.as_object_mut().filter(|members| members.contains_key(UNSAVED))
                    && matches!(self.journal().and_then(|journal| journal.try_lock(&native_id)), Ok(None))
                {
                    members.shift_remove(UNSAVED);
                }
                WithPrivate::new(
                    ReadResult::present(resource_type, native_id, properties),
                    Some(stored.private()),
                )
            }
            Err(failure) => {
                ReadResult::failure(resource_type, native_id, failure.code(), failure.to_string()).into()
            }
        })
    }

    /// Plans the module. Rejections are part of the result, and not an error.
    async fn plan_change(&self, context: &CallContext, request: PlanChangeRequest) -> PluginResult<Opinion> {
        match self.opinion(context, &request).await {
            Err(Failure::Rejected(problems)) => Ok(problems
                .into_iter()
                .fold(Opinion::default(), |opinion, problem| opinion.reject(problem.path, problem.message))),
            other => Ok(other?),
        }
    }

    /// Validates a root's code.
    async fn validate(&self, request: ValidateRequest) -> PluginResult<Vec<PropertyProblem>> {
        match Box::pin(self.validate_root(request.properties.expose())).await {
            Ok(problems) | Err(Failure::Rejected(problems)) => Ok(problems),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn identify_objects(
        &self,
        _: &CallContext,
        request: IdentifyRequest,
    ) -> PluginResult<Vec<ObjectIdentity>> {
        Ok(identity::identify(&request.resources))
    }

    /// Imports a call from a Terraform state, or returns a known one. The host also sends the edits of `state mv` and
    /// `state rm` this way, in the target's configuration.
    async fn import(&self, context: &CallContext, request: ImportRequest) -> PluginResult<Option<Imported>> {
        if let ImportSource::Known { native_id, private } = &request.source
            && !request.target_config.expose()[EDIT].is_null()
        {
            let id = if private.is_some() { native_id.clone() } else { id_for(native_id.as_str()) };
            let edit = EditRequest { id: &id, private: private.as_ref(), config: &request.target_config };
            return Ok(Some(Box::pin(self.edit(edit)).await?));
        }
        let (id, found) = match &request.source {
            ImportSource::Known { native_id, private } => {
                (native_id.clone(), Some((self.latest(native_id, private.as_ref())?, Vec::new())))
            }
            ImportSource::TerraformState(instance) => {
                let instance = instance.expose();
                let id = id_for(&format!("{} {}", instance["lineage"], instance["address"]));
                let sharing = Sharing::from_context(context, &request.target_config);
                (id, self.adopt(instance, &request.target_config, sharing).await?)
            }
            _ => {
                let message = "a call has no id to import; use `formwork import terraform --source`";
                return Err(Failure::rejected(message).into());
            }
        };
        Ok(found.map(|(stored, warnings)| {
            let properties = self.marked(&stored, stored.properties(&self.0.providers, false));
            let mut imported = Imported::new(id, properties, Some(stored.private()));
            imported.warnings.extend(warnings);
            imported
        }))
    }

    /// Takes the host's directory for the records of runs, after removing the workspaces and provider processes that an
    /// earlier process left there.
    async fn attach_receipts(&self, given: Receipts) -> PluginResult<()> {
        workspace::sweep(&given.directory);
        // A killed run may have borrowed a bridge's provider, and a plan of only calls does not start that bridge.
        for receipts in CommonDirectory::above(&given.directory).entries() {
            orphans::end_all(&proxy::records(&receipts)).await;
        }
        self.0.journal.get_or_init(|| Journal::new(given.directory, given.key));
        Ok(())
    }

    /// Removes the records of runs whose outcomes the host has stored.
    async fn release_receipts(&self, tokens: &[ClientToken]) {
        for token in tokens {
            self.release(&token.to_string());
        }
    }

    async fn cancel(&self, _: &CallContext, request: CancelRequest) {
        self.stop_run(&request.request_id, request.target_config.expose()[GRACEFUL] == true);
    }

    /// Waits for all runs to end, and then stops the providers.
    async fn shut_down(&self) {
        self.0.jobs.finish().await;
        tokio::join!(self.0.proxies.shut_down(), self.0.providers.shut_down());
    }
}
