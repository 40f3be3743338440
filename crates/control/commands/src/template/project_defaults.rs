//! Values that a template inherits from its project. Agents and chats that name neither a provider nor a route
//! use the project's default model route, and a deploy fails if there is none.

use super::Formations;
use formwork_access::projects::project_settings;
use formwork_core_model::{
    Action, Desired, Diagnostic, ErrorCode, Json, Path, Plan, ProjectId, Step, Tree, TypeName,
};
use formwork_platform::Platform;
use formwork_services::error::ControlError;

impl Formations {
    /// Warnings for the steps that would fail because the project has no default model route.
    pub(crate) async fn missing_model_warnings(
        &self,
        project: &ProjectId,
        plan: &Plan,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let inheriting: Vec<&Step> = plan.steps.iter().filter(|step| will_inherit(step)).collect();
        if inheriting.is_empty()
            || project_settings(&self.services, project).await?.default_model_route_id.is_some()
        {
            return Ok(Vec::new());
        }
        let lacking = inheriting.into_iter().map(|step| {
            let message = format!(
                "'{}' names no {}, and the project has no default model route to inherit",
                step.label,
                bindings(&step.type_name)
            );
            let hint = format!(
                "name one, or set the project's `default_model_route_id` (update-project --project-id {project})"
            );
            let path = Path::of(["resources", step.label.as_str(), "properties"]);
            let warning = Diagnostic::warning(ErrorCode::MissingProperty, path, message);
            Diagnostic { place: step.place.clone(), hint: Some(hint), ..warning }
        });
        Ok(lacking.collect())
    }
}

/// Warnings for the resources that inherit the default model route of their project.
pub(crate) fn inherited_model_warnings(desired: &Desired) -> Vec<Diagnostic> {
    let inheriting =
        desired.resources().filter(|resource| lacks_model_binding(&resource.type_name, &resource.properties));
    let taken = inheriting.map(|resource| {
        let message = format!(
            "'{}' names no {}: it inherits the default model route of its project, which must have one",
            resource.label,
            bindings(&resource.type_name)
        );
        Diagnostic::warning(ErrorCode::MissingProperty, resource.properties_path.clone(), message)
    });
    taken.collect()
}

/// The properties by which a type can name its model, as words for a message.
fn bindings(type_name: &TypeName) -> String {
    Platform::model_bindings(type_name).join(" or ")
}

/// Whether a step's new object will inherit its project's model. An update keeps the properties that it omits, so only
/// its dry run can tell.
fn will_inherit(step: &Step) -> bool {
    matches!(step.action, Action::Create | Action::Replace)
        && step.after.as_ref().is_some_and(|after| lacks_model_binding(&step.type_name, after))
}

/// Whether the type uses a model and the properties set none of its model bindings.
fn lacks_model_binding<L: Clone>(type_name: &TypeName, properties: &Tree<L>) -> bool {
    let names = Platform::model_bindings(type_name);
    let is_named = |name: &&str| {
        let value = properties.at(&Path::of([*name]));
        value.is_some_and(|value| !matches!(value, Tree::Plain(Json::Null)))
    };
    !names.is_empty() && !names.iter().any(is_named)
}
