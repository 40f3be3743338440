//! Extracts existing resources: generates the code that declares them, as a forma or as a template.

mod declared;
mod formation;
mod live;
mod output;
mod selection;
mod template;
mod terraform;

pub use terraform::{ExtractTerraform, TerraformObject};

use formwork_access::stacks::{PLAN, stack_request};
use formwork_access::{Authoriser, authorise};
use formwork_commands::planning::api_versions::of_row;
use formwork_commands::records::from_rows::{Rows, by_id, lifecycle_of, properties_of};
use formwork_commands::records::reaped::{ReapedTargets, reaped_targets};
use formwork_commands::records::selection::targets_of_others;
use formwork_commands::records::stacks::outputs::declarable_outputs;
use formwork_commands::records::stacks::policies::named_policies;
use formwork_commands::records::stacks::visible_stacks;
use formwork_commands::records::unmanaged::{UnmanagedDoc, found_docs};
use formwork_commands::template::FormationViews;
use formwork_core_model::generator::{GENERATION, is_generator};
use formwork_core_model::target::TargetView;
use formwork_core_model::{
    DeletionPolicy, ErrorCode, Json, Label, Lifecycle, ProjectId, Row, Stored, TargetName, TypeName,
    name_problem, target_stack, with_value,
};
use formwork_deploy::locate::scopes::{ScopeSource, Scopes};
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::observe::drift::{DriftFound, synced_drift};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::secrets::former_secrets;
use formwork_forma_model::allow_lists::empty_allow_lists;
use formwork_forma_model::extract::{
    ExtractWriter, Extracted, FoundPolicy, FoundResource, FoundStack, FoundTarget, Imports, Loss, Observed,
    Report, SecretsAs, Split,
};
use formwork_forma_model::versions::{Configs, SchemaLocation};
use formwork_forma_model::{Annotations, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{Query, RESOURCES};
use formwork_services::services::{Services, blocking};
use futures_util::future::BoxFuture;
use output::Renderer;
use selection::{Candidate, Selection};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A request to extract resources.
#[derive(Clone, Debug)]
pub struct ExtractForma {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// A query that selects the resources. By default, all of them.
    pub query: Option<String>,
    /// How to split the output into files.
    pub split: Split,
    /// The stack in which to declare unmanaged resources.
    pub new_stack: String,
    /// The output format.
    pub format: ExtractFormat,
    /// The location from which a Pkl forma imports its schema packages.
    pub location: SchemaLocation,
    /// How secrets are represented in Pkl.
    pub secrets: SecretsAs,
}

/// The output format of an extract.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExtractFormat {
    /// A forma in Pkl.
    #[default]
    Pkl,
    /// An evaluated forma in JSON.
    Json,
    /// The same in YAML.
    Yaml,
    /// The template of a formation, in YAML.
    Formation,
}

impl ExtractForma {
    fn validate(&self) -> Result<(), ControlError> {
        if self.split != Split::None && self.format != ExtractFormat::Pkl {
            return Err(ControlError::validation("only a forma in Pkl can be split into several files"));
        }
        if self.new_stack.is_empty() || self.new_stack.starts_with('$') {
            return Err(ControlError::validation("the label of a stack must not be empty or begin with `$`"));
        }
        let refused = |problem| Err(ControlError::validation(format!("the label of a stack {problem}")));
        name_problem(&self.new_stack).map_or(Ok(()), refused)
    }
}

/// An extracted forma, and the packages that its modules import.
#[derive(Clone, Debug)]
pub struct ExtractedForma {
    /// Files and reports.
    pub forma: Extracted,
    /// The import names of its schema packages.
    pub packages: Vec<String>,
    /// The URI of each package, if the published packages are used.
    pub published: BTreeMap<String, String>,
    /// The version that it is written for, of each package whose provider is installed in several.
    pub provider_versions: BTreeMap<String, String>,
}

/// The stacks, targets, policies and resources that an extract is written from.
#[derive(Default)]
struct ExtractInput {
    stacks: Vec<FoundStack>,
    targets: Vec<FoundTarget>,
    policies: Vec<FoundPolicy>,
    resources: Vec<FoundResource>,
    /// The configurations of all the resources' targets, including those that the principal may not see.
    configs: Configs,
    /// The answers of the providers that have declared unmanaged resources.
    imports: Imports,
    /// Reports of the items that were left out while the input was collected.
    reports: Vec<Report>,
    /// The resources that use a generated value and have strings with references, by stack and label.
    with_texts: BTreeSet<(Option<String>, String)>,
}

/// Generates formae and templates from the state, from discovered resources and from Terraform state.
pub struct Extractor {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    formation_views: Arc<FormationViews>,
    pipeline: Arc<Pipeline>,
}

impl Extractor {
    pub(crate) fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        formation_views: &Arc<FormationViews>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            formation_views: formation_views.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Extracts the resources that the principal may see as a forma: managed ones as they were last applied, and
    /// unmanaged ones as they are now. The output never contains secrets. A query that matches none of these
    /// may match a formation, which is extracted as a template.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` if the query matches nothing; `VALIDATION_FAILED` for an invalid query, for targets of
    /// one namespace that use different API versions, and for schemas that can't be read.
    pub fn extract<'a>(
        &'a self,
        principal: &'a Principal,
        request: ExtractForma,
    ) -> BoxFuture<'a, Result<ExtractedForma, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let query = Query::maybe(request.query.as_deref(), &RESOURCES)?;
            request.validate()?;
            let mut input = ExtractInput::default();
            // Unmanaged resources and targets belong to no stack, so they need the right to list all stacks.
            let sees_all = authorise::may(principal, &stack_request("stacks:ListStacks", &project, "*"));
            let mut closed = BTreeSet::new();
            let mut found = Vec::new();
            if sees_all {
                closed = self.pipeline.authoriser.unlisted_targets(principal, &project).await?;
                let mut skipped = targets_of_others(&*self.services.reader, principal, &project).await?;
                skipped.extend(closed.iter().cloned());
                found = found_docs(&self.services, &project).await?;
                found.retain(|doc| !skipped.contains(doc.target.as_str()));
            }
            let selection = self.selection(principal, &project, &query, &found).await?;
            let omits_defaults =
                found.iter().any(|doc| doc.is_default && query.passes(doc) && !selection.has_unmanaged(doc));
            found.retain(|doc| selection.has_unmanaged(doc));
            self.add_managed(principal, &project, &selection, &mut input).await?;
            let discovered = self.add_unmanaged(&project, found, &mut input).await?;
            if input.resources.is_empty() {
                if omits_defaults && !query.is_empty() {
                    let message = "The query matches only the cloud's default objects. To extract them, add `default:true`.";
                    return Err(ControlError::new(ErrorCode::ResourceNotFound, message));
                }
                return self.extract_formation(principal, &project, &query, &request).await;
            }
            // The code is for the project that asks, if it has a lock file.
            let stacks = input.stacks.iter().map(|stack| stack_id(&project, &stack.label)).collect();
            self.pipeline.versions.adopt(stacks).await?;
            if !discovered.is_empty() {
                let rows = self.pipeline.locator.rows_of(&project).await?;
                let mut former = former_secrets::load(&*self.services.reader, &project).await?;
                former_secrets::add_managed(&mut former, &rows, self.services.catalog.hints());
                self.read_found(principal, &project, discovered, &former, &mut input).await?;
                self.declare_found(principal, &project, &rows, &former, &mut input).await?;
                self.guard_content(principal, &project, &mut input).await?;
            }
            self.add_targets(&project, &mut input).await?;
            // The caller may not see the targets, but `configs` still selects their API versions.
            input.targets.retain(|target| sees_all && !closed.contains(target.label.as_str()));
            self.add_policies(&project, &mut input).await?;
            self.write_extract(request, project, input).await
        })
    }

    /// Renders the collected input on a blocking thread, and adds the reports that were made while it was collected.
    async fn write_extract(
        &self,
        request: ExtractForma,
        project: ProjectId,
        mut input: ExtractInput,
    ) -> Result<ExtractedForma, ControlError> {
        let output = Renderer {
            request,
            project,
            catalog: self.services.catalog.clone(),
            schemas: self.services.schemas.clone(),
            writer: self.writer()?,
        };
        let reports = std::mem::take(&mut input.reports);
        let with_texts = std::mem::take(&mut input.with_texts);
        let mut written = blocking::spawn(move || output.render(input)).await??;
        for report in &mut written.forma.reports {
            if matches!(report.loss, Loss::Secret { flag: Some(_) })
                && with_texts.contains(&(report.stack.clone(), report.label.clone()))
            {
                report.message.push_str(
                    ". If it has a generated value in it, write its `formae.embed` again: a passed value follows no rotation",
                );
            }
        }
        written.forma.reports.extend(reports);
        written.provider_versions = self.pipeline.versions.chosen_among_several(&written.packages);
        Ok(written)
    }

    fn writer(&self) -> Result<Arc<dyn ExtractWriter>, ControlError> {
        let missing = || {
            ControlError::new(
                ErrorCode::InternalError,
                "Cannot extract: this server was built without a writer",
            )
        };
        self.services.writer.clone().ok_or_else(missing)
    }

    /// Prepares a query. If it has tags, any object that the principal may see can pass them on to its parts.
    async fn selection<'q>(
        &self,
        principal: &Principal,
        project: &ProjectId,
        query: &'q Query,
        found: &[UnmanagedDoc],
    ) -> Result<Selection<'q>, ControlError> {
        let mut candidates: Vec<Candidate> = Vec::new();
        if query.mentions("tag") {
            candidates.extend(found.iter().map(Candidate::unmanaged));
            for stack in
                visible_stacks(&self.services, principal, project, &Query::default(), "stack").await?
            {
                let rows = self.services.reader.rows(&stack.id).await?;
                candidates.extend(rows.iter().filter_map(|row| row.current.as_ref()).map(Candidate::managed));
            }
        }
        Ok(Selection::new(query, &candidates, &self.services.catalog))
    }

    /// Adds the managed resources that match a query, and their stacks.
    async fn add_managed(
        &self,
        principal: &Principal,
        project: &ProjectId,
        selection: &Selection<'_>,
        input: &mut ExtractInput,
    ) -> Result<(), ControlError> {
        let reaped = reaped_targets(&self.services, project).await?;
        for stack in visible_stacks(&self.services, principal, project, selection.query, "stack").await? {
            let label: Arc<str> = stack.doc.label.as_str().into();
            let before = input.resources.len();
            let rows = self.services.reader.rows(&stack.id).await?;
            let mut known = by_id(&rows);
            let may_plan = authorise::may(principal, &stack_request(PLAN, project, &label));
            let synced = KnownDrift::load(&*self.services.reader, &stack.id).await?;
            for row in &rows {
                if row.is_live() && selection.has_row(&label, row) {
                    let properties = properties_of(&self.services, project, row, &mut known).await?;
                    let lifecycle = lifecycle_of(&self.services, project, row, &mut known).await?;
                    if row.declared_metadata().texts_slot().is_some() {
                        input.with_texts.insert((Some(label.to_string()), row.label.to_string()));
                    }
                    match managed(&label, row, properties, lifecycle) {
                        Some(found) if reaped.hides(row) => {
                            input.reports.push(found.report(
                                String::new(),
                                Loss::Unreadable,
                                ReapedTargets::REASON,
                            ));
                        }
                        Some(found) => {
                            if may_plan && let Some(drift) = synced_drift(&self.services, row, &synced) {
                                input.reports.push(drift_report(&found, &drift.found));
                            }
                            input.resources.push(found);
                        }
                        None => {}
                    }
                }
            }
            // A stack is extracted only if one of its resources is.
            if input.resources.len() > before {
                let (outputs, unavailable) =
                    declarable_outputs(&self.services, principal, project, stack.doc.outputs).await?;
                input.reports.extend(unavailable.iter().map(|name| output_left_out(&label, name)));
                input.stacks.push(FoundStack {
                    safeguards: stack.doc.safeguards,
                    outputs,
                    label,
                    description: stack.doc.description,
                    policies: Some(stack.doc.policies),
                });
            }
        }
        Ok(())
    }

    /// Adds the discovered objects that are still unmanaged. Returns their records, by their positions in the input.
    async fn add_unmanaged(
        &self,
        project: &ProjectId,
        found: Vec<UnmanagedDoc>,
        input: &mut ExtractInput,
    ) -> Result<BTreeMap<usize, UnmanagedDoc>, ControlError> {
        let mut discovered = BTreeMap::new();
        let mut scopes = Scopes::new(&self.pipeline.locator, ScopeSource::Records);
        for doc in found {
            if doc.is_unmanaged(project, &mut scopes).await? {
                let properties = self.declarable(&doc.type_name, &doc.properties);
                discovered.insert(input.resources.len(), doc.clone());
                input.resources.push(FoundResource {
                    native_id: Some(doc.native_id),
                    properties,
                    ..blank_resource(doc.label.as_str().into(), doc.type_name, doc.target)
                });
            }
        }
        Ok(discovered)
    }

    /// Adds the targets of the collected resources.
    async fn add_targets(&self, project: &ProjectId, input: &mut ExtractInput) -> Result<(), ControlError> {
        let used: BTreeSet<TargetName> =
            input.resources.iter().map(|resource| resource.target.clone()).collect();
        for row in self.services.reader.rows(&target_stack(project)).await? {
            let label = TargetName::from(row.label.as_str());
            let Some(object) = row.current.as_ref() else { continue };
            if !used.contains(&label) {
                continue;
            }
            let target = TargetView::new(&object.sent);
            let declared = properties_of(&self.services, project, &row, &mut Rows::new()).await?;
            input.configs.extend(of_row(&row));
            input.targets.push(FoundTarget {
                label,
                namespace: target.namespace().unwrap_or_default().into(),
                config: TargetView::new(&declared).config().unwrap_or_default(),
                discoverable: target.is_discoverable(),
                place: target.place().map(str::to_owned),
                reaping: target.reaping().as_ref().map(Stored::masked).filter(|reaping| !reaping.is_null()),
            });
        }
        Ok(())
    }

    /// Adds the shared policies that the collected stacks refer to.
    async fn add_policies(&self, project: &ProjectId, input: &mut ExtractInput) -> Result<(), ControlError> {
        let references = input.stacks.iter().flat_map(|stack| stack.policies.iter().flatten());
        let names = references.filter_map(|policy| policy["$ref"].as_str()?.strip_prefix("policy://"));
        let names: BTreeSet<&str> = names.collect();
        if !names.is_empty() {
            let named = named_policies(&self.services, project).await?;
            let shared = named.into_iter().filter(|(label, _)| names.contains(label.as_str()));
            input.policies =
                shared.map(|(label, config)| FoundPolicy { label: label.into(), config }).collect();
        }
        Ok(())
    }
}

/// A resource as it was last applied; `None` if it has no object.
fn managed(
    stack: &Arc<str>,
    row: &Row,
    mut properties: Observed,
    lifecycle: Lifecycle,
) -> Option<FoundResource> {
    let object = row.current.as_ref()?;
    // Formwork sets the generation itself, so the code must not declare it.
    if is_generator(&row.type_name)
        && let Observed::Plain(Json::Object(members)) = &mut properties
    {
        members.shift_remove(GENERATION);
    }
    // An earlier release may have applied such a list. The resource means the same without it.
    for list in empty_allow_lists(row.type_name.as_str(), &properties) {
        properties = with_value(&properties, &list, None);
    }
    let annotations = Annotations::of_row(row);
    Some(FoundResource {
        stack: Some(Arc::clone(stack)),
        native_id: Some(object.native_id.clone()),
        properties,
        group: annotations.group,
        replace_order: annotations.replace_order,
        holds_only_secret: annotations.holds_only_secret,
        is_distinct: annotations.is_distinct,
        lifecycle,
        deletion_policy: object.deletion_policy,
        ..blank_resource(row.label.clone(), row.type_name.clone(), object.target.name.clone())
    })
}

/// Warns that a managed resource is written as it was applied, and not as the last sync found it.
fn drift_report(resource: &FoundResource, drift: &DriftFound) -> Report {
    let message = if matches!(drift, DriftFound::Gone) {
        "the last sync found it deleted, but the code still declares it"
    } else {
        "the last sync found it changed, but the code has the applied values. `formwork drift --absorb` writes the live ones"
    };
    resource.report(String::new(), Loss::Differs, message)
}

fn output_left_out(stack: &str, name: &str) -> Report {
    Report {
        label: stack.to_owned(),
        type_name: None,
        stack: None,
        path: format!("Outputs.{name}"),
        loss: Loss::PropertyLeftOut,
        message:
            "it is secret, or refers to a resource that does not exist or that you may not list. Add it to \
                  `outputs`, or an apply removes it"
                .to_owned(),
    }
}

/// An unmanaged resource without an object, properties or annotations.
fn blank_resource(label: Label, type_name: TypeName, target: TargetName) -> FoundResource {
    FoundResource {
        label,
        type_name,
        stack: None,
        target,
        version: None,
        native_id: None,
        group: None,
        alias: None,
        replace_order: None,
        holds_only_secret: None,
        is_distinct: false,
        notes: Vec::new(),
        public_texts: Vec::new(),
        lifecycle: Lifecycle::default(),
        deletion_policy: DeletionPolicy::Delete,
        properties: Observed::default(),
    }
}
