//! The forma that declares the objects of a Terraform state. Providers only read and plan, and nothing is stored.

use super::{ExtractForma, ExtractFormat, ExtractInput, ExtractedForma, Extractor};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::APPLY;
use formwork_commands::records::from_rows::expression;
use formwork_core_model::wording::first_few;
use formwork_core_model::{
    Catalog as _, Json, Label, ProjectId, Row, RowId, Secret, Stored, TargetName, TypeName, name_problem,
    target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects, Purpose};
use formwork_deploy::locate::scopes::{Location, Scopes};
use formwork_deploy::shared::provisional_rows::{provisional_row, provisional_target_row};
use formwork_engine::{ImportQuestion, ImportedObject};
use formwork_forma_model::extract::{
    FoundResource, FoundStack, FoundTarget, Linkable, Linker, Loss, SecretsAs, Split, TerraformInstance,
    Unfollowed,
};
use formwork_forma_model::stack_id;
use formwork_forma_model::versions::SchemaLocation;
use formwork_identity::Principal;
use formwork_plugin::{ImportSource, Imported};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of objects in one request.
const MAX_OBJECTS: usize = 50_000;
/// The most problems that one error lists.
const MAX_LISTED: usize = 10;

/// The objects of a Terraform state, and where to declare them.
#[derive(Clone, Debug)]
pub struct ExtractTerraform {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The stack.
    pub stack: String,
    /// The targets that the forma declares. Any other target of an object must exist.
    pub targets: Vec<FoundTarget>,
    /// The objects.
    pub objects: Vec<TerraformObject>,
    /// The values of the outputs, by name.
    pub outputs: serde_json::Map<String, Json>,
}

/// One object of a Terraform state.
#[derive(Clone, Debug)]
pub struct TerraformObject {
    /// Its label.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Its target.
    pub target: TargetName,
    /// The name of its group.
    pub group: Option<Arc<str>>,
    /// The resources that it depends on, each as the positions of its objects.
    pub dependencies: Vec<Vec<usize>>,
    /// Its entry in the state.
    pub instance: TerraformInstance,
}

impl Extractor {
    /// Writes the forma that declares the objects of a Terraform state as they are now. One that no longer exists is
    /// reported and left out.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` if an object cannot be read or is managed already, if a target has none of its
    /// objects, or if the stack has other resources.
    pub fn extract_terraform<'a>(
        &'a self,
        principal: &'a Principal,
        request: ExtractTerraform,
    ) -> BoxFuture<'a, Result<ExtractedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
            let effect = Effect::Stack(request.stack.clone());
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, &project, Purpose::Apply, effect.into())
                .await?;
            check_project_exists(&self.services, &project).await?;
            let options = ExtractForma {
                project_id: None,
                query: None,
                split: Split::None,
                new_stack: request.stack.clone(),
                format: ExtractFormat::Pkl,
                location: SchemaLocation::Local,
                secrets: SecretsAs::Kept,
            };
            options.validate()?;
            self.pipeline.versions.adopt_to_apply([stack_id(&project, &request.stack)].into()).await?;
            self.pipeline.versions.check_installed(request.objects.iter().map(|object| &object.type_name))?;
            self.check_importable(&project, &request).await?;
            let imported = self.import_all(caller, &project, &request).await?;
            self.check_unmanaged(caller, &project, &request, &imported).await?;
            let input = extract_input(&project, request, imported);
            self.write_extract(options, project, input).await
        })
    }

    /// Checks the objects' number, labels, dependencies and types, and that the stack has no other resources.
    async fn check_importable(
        &self,
        project: &ProjectId,
        request: &ExtractTerraform,
    ) -> Result<(), ControlError> {
        let ExtractTerraform { stack, objects, .. } = request;
        if !(1..=MAX_OBJECTS).contains(&objects.len()) {
            return Err(ControlError::validation(format!(
                "An import must have from 1 to {MAX_OBJECTS} resources"
            )));
        }
        let mut names = BTreeSet::new();
        let problems = objects.iter().filter_map(|object| {
            let imports =
                self.services.catalog.get(&object.type_name).is_some_and(|rules| rules.abilities().imports);
            let problem = if let Some(problem) = name_problem(object.label.as_str()) {
                format!("a label {problem}")
            } else if !names.insert((&object.type_name, &object.label)) {
                "it is listed twice".to_owned()
            } else if object.dependencies.iter().flatten().any(|on| *on >= objects.len()) {
                "it depends on a resource that is not listed".to_owned()
            } else if !imports {
                format!(
                    "no running plugin can import `{}`; if an agent is running, restart it",
                    object.type_name
                )
            } else {
                return None;
            };
            Some(format!("`{}`: {problem}", object.label.as_str().escape_debug()))
        });
        check_no_problems(&problems.collect::<Vec<_>>())?;
        let rows = self.services.reader.rows(&stack_id(project, stack)).await?;
        match rows.iter().find(|row| row.is_live() && !names.contains(&(&row.type_name, &row.label))) {
            Some(other) => Err(ControlError::validation(format!(
                "Cannot import into the stack `{stack}`: it has other resources, such as `{}`. Choose a new stack",
                other.label
            ))),
            None => Ok(()),
        }
    }

    /// Each object with its declaration; `None` if it no longer exists.
    async fn import_all(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &ExtractTerraform,
    ) -> Result<Vec<Option<ImportedObject>>, ControlError> {
        let mut targets = self.services.reader.rows(&target_stack(project)).await?;
        targets.retain(|row| row.current.is_some());
        let mut used = Effects::default();
        for object in &request.objects {
            used.add_use(object.target.as_str());
        }
        caller.authorise(used).await?;
        // Add placeholders for the targets that the forma will declare, and authorise those too.
        let stored = targets.len();
        for target in &request.targets {
            let label = &target.label;
            if targets.iter().any(|row| row.label.as_str() == label.as_str()) {
                return Err(ControlError::validation(format!("The target `{label}` exists already")));
            }
            targets.push(new_target(project, target));
        }
        caller.authorise(self.pipeline.authoriser.new_target_effects(&targets[stored..])).await?;
        let uses: Vec<_> = request.objects.iter().map(|object| (&object.target, &object.type_name)).collect();
        self.pipeline.host.check_host_to_import(caller, project, &targets, &uses).await?;
        let stack = stack_id(project, &request.stack);
        let id = |position: usize| RowId::from(position.to_string());
        let asked = request.objects.iter().enumerate().map(|(position, object)| {
            let source = ImportSource::TerraformState(Secret::new(object.instance.expose().clone()));
            let row = provisional_row(
                id(position),
                &stack,
                &object.type_name,
                &object.label,
                &object.target,
                "".into(),
            );
            (row, ImportQuestion { source, wants_declaration: true, secret_paths: Vec::new() })
        });
        let mut answers =
            self.pipeline.importer.import_in_place(caller, project, asked.collect(), &targets).await?;
        let mut imported = Vec::new();
        let mut problems = BTreeMap::<_, Vec<_>>::new();
        // A target on which every object is gone is probably misconfigured, which is an error.
        let mut has_any = BTreeMap::new();
        for (position, object) in request.objects.iter().enumerate() {
            let answer = answers.remove(&id(position)).unwrap_or(Ok(None));
            *has_any.entry(&object.target).or_insert(false) |= !matches!(answer, Ok(None));
            match answer {
                Ok(found) => imported.push(found),
                Err(failure) => {
                    problems.entry((&object.target, failure.message)).or_default().push(&object.label);
                }
            }
        }
        // A target that cannot be configured fails all its objects alike.
        let problems = problems.into_iter().map(|((target, message), labels)| match &labels[..] {
            [only] => format!("`{only}`: {message}"),
            all => format!("{} resources on the target `{target}`: {message}", all.len()),
        });
        let empty = has_any.into_iter().filter(|(_, has_any)| !has_any).map(|(target, _)| {
            format!("the target `{target}` has none of its objects: check its account, region or directory")
        });
        check_no_problems(&problems.chain(empty).collect::<Vec<_>>())?;
        Ok(imported)
    }

    /// Rejects objects that a resource of another stack or label manages.
    async fn check_unmanaged(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &ExtractTerraform,
        imported: &[Option<ImportedObject>],
    ) -> Result<(), ControlError> {
        let stack = stack_id(project, &request.stack);
        let new_targets = request.targets.iter().map(|target| new_target(project, target).into());
        let mut scopes = Scopes::of_request(&self.pipeline.locator, caller).with_new_targets(new_targets);
        let mut problems = Vec::new();
        for (object, found) in request.objects.iter().zip(imported) {
            let Some(found) = found else { continue };
            let location = Location { project, stack: &stack, target: &object.target };
            let owners = scopes
                .owners(location, &object.type_name, &found.answer.native_id, Some(&found.stored))
                .await?;
            if owners.iter().any(|row: &Row| row.stack != stack || row.label != object.label) {
                problems.push(format!("`{}`: another resource manages it already", object.label));
            }
        }
        check_no_problems(&problems)
    }
}

/// A provisional row for a target that the forma will declare.
fn new_target(project: &ProjectId, FoundTarget { label, namespace, config, .. }: &FoundTarget) -> Row {
    let sent = serde_json::json!({ "namespace": &**namespace, "config": config.as_plain() });
    provisional_target_row(&target_stack(project), &label.as_str().into(), Stored::Plain(sent))
}

fn check_no_problems(problems: &[String]) -> Result<(), ControlError> {
    if problems.is_empty() {
        return Ok(());
    }
    let listed = first_few(problems, MAX_LISTED);
    Err(ControlError::validation(format!("Nothing was imported:\n  {}", listed.join("\n  "))))
}

/// Builds the input of the extract from the imported objects, with references between them.
fn extract_input(
    project: &ProjectId,
    request: ExtractTerraform,
    imported: Vec<Option<ImportedObject>>,
) -> ExtractInput {
    let ExtractTerraform { stack, targets, objects, outputs, .. } = request;
    let stack: Arc<str> = stack.into();
    let mut input = ExtractInput { targets, ..ExtractInput::default() };
    // Deleted objects are dropped, which shifts the positions that dependencies refer to.
    let mut count = 0..;
    let positions: Vec<Option<usize>> =
        imported.iter().map(|found| found.as_ref().and_then(|_| count.next())).collect();
    let mut linkable = Vec::new();
    for (object, found) in objects.into_iter().zip(imported) {
        let resource = FoundResource {
            stack: Some(Arc::clone(&stack)),
            native_id: found.as_ref().map(|found| found.answer.native_id.clone()),
            group: object.group.clone(),
            replace_order: object.instance.replace_order(),
            deletion_policy: object.instance.deletion_policy(),
            ..super::blank_resource(object.label.clone(), object.type_name.clone(), object.target.clone())
        };
        let report = |loss, message: &str| resource.report(String::new(), loss, message);
        let Some(ImportedObject { answer, .. }) = found else {
            input.reports.push(report(Loss::Gone, "it no longer exists, so it is not imported"));
            continue;
        };
        input.reports.extend(answer.warnings.iter().map(|warning| report(Loss::Differs, warning)));
        linkable.push(to_link(object, answer, &positions));
        input.resources.push(resource);
    }
    let mut linker = Linker::new(&linkable, project, &stack);
    for (resource, declaration) in input.resources.iter_mut().zip(linker.declarations()) {
        resource.properties = declaration;
    }
    for Unfollowed { object, path, source } in linker.unfollowed() {
        let message = format!(
            "it may be made from a secret of `{source}`, but the code keeps its current value and will not follow that \
             secret. Replace the placeholder with a reference"
        );
        input.reports.push(input.resources[*object].report(path.to_string(), Loss::Differs, message));
    }
    let outputs = outputs.iter().filter(|(_, value)| !value.is_null());
    let outputs =
        outputs.map(|(name, value)| (name.as_str().into(), expression(&linker.output(name, value))));
    input.stacks.push(FoundStack {
        label: Arc::clone(&stack),
        outputs: outputs.collect(),
        ..FoundStack::default()
    });
    input
}

/// An imported object with its secrets and dependencies, as input for finding references. `positions` has each
/// object's position among those that still exist.
fn to_link(object: TerraformObject, imported: Imported, positions: &[Option<usize>]) -> Linkable {
    let TerraformObject { label, type_name, dependencies, instance, .. } = object;
    let mut linkable = super::declared::linkable(label, type_name, imported);
    linkable.secret_paths.extend(instance.sensitive_paths(linkable.declaration.expose()));
    linkable.secrets = instance.secrets(&linkable.properties);
    linkable.public_words = instance.public_words();
    let existing = |group: Vec<usize>| group.into_iter().filter_map(|on| positions[on]).collect();
    linkable.dependencies = Some(dependencies.into_iter().map(existing).collect());
    linkable
}
