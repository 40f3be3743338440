//! Queries to a provider during an operation: the changes that an update would make now, and the values of a data
//! source.

use crate::calls::Calls;
use crate::calls::answer::{CallNotMade, response_or_failure};
use crate::calls::receipts::{OpenCall, StopMode};
use crate::private::{send_reads, with_requests};
use crate::secrets::data::DataSecrecy;
use crate::secrets::inject::without_secrets;
use crate::secrets::provider_held::SecretSources;
use crate::secrets::redact::OperationRedactor;
use crate::targets::TargetLocation;
use formwork_core_model::reserved::GRACEFUL;
use formwork_core_model::{Failure, OperationErrorCode, Secret};
use formwork_engine_core::{AskAnswer, AskCall};
use formwork_planner::data_id;
use formwork_plugin::{CallContext, CancelRequest, DataRequest, PlanChangeRequest, PropertyProblem};

/// How long a plugin may take to stop a call, in milliseconds.
const CANCEL_MILLIS: u64 = 5_000;

impl Calls {
    /// Asks the provider, with the secrets filled in.
    pub(crate) async fn ask_provider(
        &self,
        call: AskCall,
        location: &TargetLocation,
        sources: &SecretSources,
    ) -> AskAnswer {
        self.try_asking(call, location, sources).await.unwrap_or_else(AskAnswer::Failed)
    }

    /// Reads a data source if the call has no object, and otherwise asks for the changes that its update would make.
    async fn try_asking(
        &self,
        call: AskCall,
        location: &TargetLocation,
        sources: &SecretSources,
    ) -> Result<AskAnswer, Failure> {
        let AskCall { step, row, type_name, object, properties, secrets, dependencies, deadline, .. } = call;
        let plugin = self.shared.registry.require(&type_name)?;
        let config = self.target_config(&*plugin, location).await?;
        let filled = self.filled(&*plugin, step, &row, &properties, secrets, sources, deadline).await;
        let (properties, secret_paths) = filled.map_err(CallNotMade::into_failure)?;
        let context = CallContext { step: Some(step), row: Some(row.clone()), ..self.context(deadline) };
        let redactor = self.secrets.of_step(Some(step));
        // A question without an object is the read of a data source.
        let Some((native_id, prior)) = object else {
            let mut request = DataRequest::new(type_name.clone(), config, properties);
            request.secret_paths = secret_paths;
            let response = self.bounded(&*plugin, deadline, plugin.read_data(&context, request)).await;
            let result = response_or_failure(response, &redactor)?;
            check_no_problems(&result.problems, &redactor)?;
            let secrecy = DataSecrecy {
                shared: &self.shared,
                redactor: OperationRedactor::clone(&redactor),
                declared: self.declared(step),
                row: Some(&row),
                dependencies: &dependencies,
            };
            let (values, private) = secrecy.conceal(&result).await?;
            self.private.put(&row, &type_name, &data_id(&values), private);
            return Ok(AskAnswer::Data(values));
        };
        let private = self
            .private_of(&*plugin, &row, &type_name, &native_id)
            .await
            .map_err(CallNotMade::into_failure)?;
        let config = with_requests(config, self.attachments.requested.get(&step));
        let mut request =
            PlanChangeRequest::new(type_name, config, properties).with_object(native_id, private);
        request.secret_paths = secret_paths;
        request.prior_properties = Some(without_secrets(&prior));
        send_reads(&mut request.target_config, self.shown_reads(step));
        let response = self.bounded(&*plugin, deadline, plugin.plan_change(&context, request)).await;
        let opinion = response_or_failure(response, &redactor)?;
        check_no_problems(&opinion.problems, &redactor)?;
        let changes = opinion.changes.into_iter().map(|change| change.path).collect();
        Ok(AskAnswer::Opinion { changes, replaces: !opinion.replace_paths.is_empty() })
    }

    /// Asks a plugin to stop an unfinished call.
    pub(crate) async fn stop_call(&self, call: OpenCall, location: &TargetLocation, mode: StopMode) {
        let (Ok(plugin), Some(request_id)) = (self.shared.registry.require(&call.type_name), call.request_id)
        else {
            return;
        };
        let Ok(config) = self.config(location).await.map(|config| config.for_plugin(&*plugin)) else {
            return;
        };
        let mut config = config.into_exposed();
        if mode == StopMode::Graceful
            && let Some(members) = config.as_object_mut()
        {
            members.insert(GRACEFUL.to_owned(), true.into());
        }
        let config = Secret::new(config);
        let context = CallContext {
            step: Some(call.step),
            ..self.context(self.shared.clock.now().plus(CANCEL_MILLIS))
        };
        let cancel = async {
            plugin.cancel(&context, CancelRequest::new(call.type_name, request_id, config)).await;
            Ok(())
        };
        self.bounded(&*plugin, context.deadline, cancel).await;
    }
}

/// Fails if the provider has reported problems with a step's final values.
fn check_no_problems(problems: &[PropertyProblem], redactor: &OperationRedactor) -> Result<(), Failure> {
    if problems.is_empty() {
        return Ok(());
    }
    let text = |problem: &PropertyProblem| {
        if problem.path.is_root() {
            problem.message.clone()
        } else {
            format!("`{}`: {}", problem.path, problem.message)
        }
    };
    let message = redactor.text(&problems.iter().map(text).collect::<Vec<_>>().join("; "));
    Err(Failure { code: OperationErrorCode::InvalidRequest.as_str().to_owned(), message, meta: None })
}
