//! Validates a template without deploying it, and reports all diagnostics at once.

use super::Templates;
use super::masked_parameters::drop_masks;
use super::plan::{PLACEHOLDER_ID, UNNAMED};
use super::prepare::CheckedTemplate;
use super::project_defaults::inherited_model_warnings;
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{Catalog as _, Diagnostic, Diagnostics, ErrorCode, Path, StackKey};
use formwork_formation::{Supplied, Template, invalid_parameters, missing_parameters, unknown_parameters};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::request::input::{Parameters, TemplateInput, supplied};
use futures_util::future::BoxFuture;

/// The actions that each allow a caller's validation to call handlers.
const HANDLER_ACTIONS: [&str; 4] = [
    "formations:ValidateFormation",
    "formations:PlanFormation",
    "formations:CreateFormation",
    "formations:UpdateFormation",
];

const NOT_ASKED: &str =
    "Handlers of custom types were not called: that requires `formations:ValidateFormation` in a project.";

/// A request to validate a template.
#[derive(Clone, Debug)]
pub struct ValidateFormation {
    /// The template.
    pub template: TemplateInput,
    /// The parameter values. `None` skips checking them; an empty object does not.
    pub parameters: Option<Parameters>,
}

/// The result of a validation.
#[derive(Clone, Debug)]
pub struct Validation {
    /// Whether it may be deployed.
    pub valid: bool,
    /// The errors and warnings.
    pub found: Diagnostics,
}

/// Whether the handlers of custom types check the declarations too.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Handlers {
    Asked,
    NotAsked,
    /// They are not, but Terraform providers are.
    OnlyProviders,
}

impl Templates {
    /// Validates a template. It needs no project and changes nothing. Handlers of custom types are
    /// called only if there are no other errors and the principal may validate formations in some
    /// project: they are the operator's servers, and logging in is not enough to call them.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`: an output would publish a credential, which a script must not overlook;
    /// `FORMATION_HANDLER_FAILED`: a handler failed to validate; `RATE_LIMITED`.
    pub fn validate<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ValidateFormation,
    ) -> BoxFuture<'a, Result<Validation, ControlError>> {
        Box::pin(async move {
            let validation = self.validate_with(principal, request, Handlers::Asked).await?;
            if validation.found.errors().any(|error| error.code == ErrorCode::ExposedCredential) {
                return Err(ControlError::invalid_template(&validation.found));
            }
            Ok(validation)
        })
    }

    /// Validates a template without calling any handler. Plugins are asked, because they get no target for this.
    ///
    /// # Errors
    /// A plugin failed to validate. An invalid template is not an error: the result reports it.
    pub fn validate_offline<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ValidateFormation,
    ) -> BoxFuture<'a, Result<Validation, ControlError>> {
        Box::pin(async move { self.validate_with(principal, request, Handlers::NotAsked).await })
    }

    /// [`validate_offline`](Self::validate_offline), and then the validation of the template's Terraform providers.
    ///
    /// # Errors
    /// The same; `FORBIDDEN` if the principal may not validate formations in any project, or not start a provider.
    pub fn validate_with_providers<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ValidateFormation,
    ) -> BoxFuture<'a, Result<Validation, ControlError>> {
        Box::pin(async move {
            if !self.may_call_handlers(principal).await? {
                let message = "Starting providers requires `formations:ValidateFormation` in a project.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
            self.validate_with(principal, request, Handlers::OnlyProviders).await
        })
    }

    /// Checks the template, then its parameters, then its desired state. Each stage runs only if no error was found
    /// before.
    async fn validate_with(
        &self,
        principal: &Principal,
        request: &ValidateFormation,
        handlers: Handlers,
    ) -> Result<Validation, ControlError> {
        let (template, mut found) = self.check_sent(&request.template).await;
        let mut supplied = supplied(request.parameters.as_ref(), false);
        if !found.has_errors()
            && request.parameters.is_some()
            && let Some(template) = &template
        {
            if let Err(error) = drop_masks(template, &*self.services.catalog, &mut supplied) {
                found.extend(error.diagnostics);
            }
            found.extend(invalid_parameters(template, &supplied));
            found.extend(missing_parameters(template, &supplied));
            found.extend(unknown_parameters(template, &supplied));
        }
        let is_template = template.is_some();
        if !found.has_errors()
            && let Some(template) = template
        {
            self.check_lowered(principal, template, &supplied, handlers, &mut found).await?;
        }
        Ok(Validation { valid: is_template && !found.has_errors(), found })
    }

    /// Lowers a template that is valid so far, which checks it with the parameter values, then
    /// calls the handlers.
    async fn check_lowered(
        &self,
        principal: &Principal,
        template: Template,
        supplied: &Supplied,
        handlers: Handlers,
        found: &mut Diagnostics,
    ) -> Result<(), ControlError> {
        let mut checked = CheckedTemplate { template, warnings: Vec::new(), verbatim: None };
        let key = StackKey::new("".into(), UNNAMED);
        let desired = match self.lower(&mut checked, supplied, PLACEHOLDER_ID.into(), key, false) {
            Ok(desired) => desired,
            Err(error) => {
                found.extend(error.diagnostics);
                return Ok(());
            }
        };
        found.extend(inherited_model_warnings(&desired));
        found.extend(formwork_platform::models::ignored_temperatures(&desired));
        found.extend(self.misconfigured_targets(&desired, desired.resources()).iter().cloned());
        // Only the resources of plugins have a target.
        let asked: Vec<_> = desired
            .resources()
            .filter(|resource| handlers == Handlers::Asked || resource.target.is_some())
            .collect();
        let takes_handlers = asked.iter().any(|resource| {
            let rules = self.services.catalog.get(&resource.type_name);
            self.services.catalog.is_outside(&resource.type_name)
                && rules.is_some_and(|rules| rules.capabilities().validate)
        });
        if takes_handlers && !self.may_call_handlers(principal).await? {
            found.push(Diagnostic::warning(ErrorCode::HandlerNotAsked, Path::root(), NOT_ASKED));
            return Ok(());
        }
        found.extend(
            self.pipeline
                .provider_planner
                .ask_handlers_of(principal, &desired, asked.into_iter())
                .await?
                .iter()
                .cloned(),
        );
        if handlers == Handlers::OnlyProviders && !found.has_errors() {
            found.extend(
                self.pipeline.provider_planner.ask_providers(principal, &desired).await?.iter().cloned(),
            );
        }
        Ok(())
    }

    /// Whether the principal may validate, plan or deploy formations in any project.
    async fn may_call_handlers(&self, principal: &Principal) -> Result<bool, ControlError> {
        for action in HANDLER_ACTIONS {
            let reach = self
                .authoriser
                .reach(principal, principal.scope.as_ref(), action, FORMATION_SRN_TYPE)
                .await?;
            if reach.is_none_or(|projects| !projects.is_empty()) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
