//! Has the program validate the Terraform roots that a source declares. It gets no variable, and reads no object.

use crate::consult::provider_checks::{MessageRedactor, display_message};
use formwork_core_model::group::is_root;
use formwork_core_model::reserved::{PROVIDERS, TARGET, WARNING};
use formwork_core_model::{
    Desired, Diagnostic, Diagnostics, ErrorCode, Expr, Json, Path, ResourceDesired, Secret, StackId,
    TargetName,
};
use formwork_engine::versions::VersionChoice;
use formwork_plugin::ValidateRequest;
use formwork_services::services::Services;
use serde_json::json;

/// The properties that identify a root's code.
const CODE_PROPERTIES: [&str; 3] = ["source", "checksum", "workspace"];
/// The setting of a target that names a root's checkout.
const WORKING_DIRECTORY: &str = "workingDirectory";

/// The result of validating roots.
#[derive(Debug, Default)]
pub struct RootValidation {
    /// The errors and the warnings, at the roots' `source`.
    pub found: Diagnostics,
    /// The labels of the roots that could not be validated. A warning says why.
    pub unchecked: Vec<String>,
}

/// Validates the code of the declared roots. That starts their providers on this machine, so call it only for its operator.
pub async fn validate_roots(services: &Services, desired: &Desired) -> RootValidation {
    let mut result = RootValidation::default();
    let all = desired.stacks.iter().flat_map(|stack| stack.resources.iter().map(move |own| (stack, own)));
    let roots: Vec<_> = all.filter(|(_, own)| is_root(&own.type_name, &own.properties)).collect();
    for (stack, root) in roots {
        let path = root.properties_path.key(CODE_PROPERTIES[0]);
        let about =
            |text: &str| display_message(&format!("`{}`: {text}", root.label), &MessageRedactor::default());
        let warning = |text: &str| Diagnostic::warning(ErrorCode::InvalidValue, path.clone(), about(text));
        let answer = match services.registry.plugin(&root.type_name) {
            Some(plugin) => {
                plugin.validate(request(&stack.id, root, desired)).await.map_err(|error| error.to_string())
            }
            None => Err("the plugin that runs it is not loaded".to_owned()),
        };
        let problems = answer.unwrap_or_else(|reason| {
            result.unchecked.push(root.label.to_string());
            let message = about(&format!("it was not validated: {reason}"));
            let failed = Diagnostic::warning(ErrorCode::UnreadableResource, path.clone(), message);
            result.found.push(failed.refined(ErrorCode::CheckFailed));
            Vec::new()
        });
        for problem in problems {
            result.found.push(if problem.path == Path::of([WARNING]) {
                warning(&problem.message).refined(ErrorCode::PluginWarning)
            } else {
                Diagnostic::error(ErrorCode::InvalidValue, path.clone(), about(&problem.message))
            });
        }
    }
    result.found.locate(|diagnostic| desired.source_map.place(&diagnostic.path));
    result
}

/// The request with a root's code and, under [`TARGET`], a configuration that names its checkout.
fn request(stack: &StackId, root: &ResourceDesired, desired: &Desired) -> ValidateRequest {
    let plain = |value: &Expr, name: &str| -> Json {
        value.at(&Path::of([name])).and_then(Expr::into_plain).unwrap_or_default()
    };

    let name = root.target.as_ref().map(TargetName::as_str);
    let target =
        desired.resources().find(|resource| resource.is_target() && Some(resource.label.as_str()) == name);
    let config = target.and_then(|target| target.as_target().config());
    let directory = config.map(|config| plain(&config, WORKING_DIRECTORY));
    let versions = VersionChoice::current().for_stack(stack).versions();

    let mut properties =
        json!({ TARGET: { "Targets": {}, WORKING_DIRECTORY: directory, PROVIDERS: versions } });
    for name in CODE_PROPERTIES {
        properties[name] = plain(&root.properties, name);
    }
    ValidateRequest {
        resource_type: root.type_name.clone(),
        label: root.label.clone(),
        properties: Secret::new(properties),
        secret_paths: Vec::new(),
    }
}
