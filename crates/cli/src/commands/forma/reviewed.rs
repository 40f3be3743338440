//! `apply --review`: sends the source with the request to apply a review, for the server to compare their plans.

use super::work::{PlanWorkflow, Route};
use crate::args::{FormaApply, ReviewId};
use crate::commands::answer::{print_output, send_request};
use crate::commands::deploy::unknown_outcomes;
use crate::commands::review;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::{Session, lock_wait};
use crate::ui::say;
use formwork_api::{Client, FormaCommand, HttpMethod};
use formwork_core_model::SourceMap;
use serde_json::json;
use std::sync::Arc;

/// The query parameter that asks for the comparison.
const COMPARE: &str = "compare";

impl PlanWorkflow<'_> {
    /// Applies a source file. With `--review`, applies that review instead, provided that the source plans the same.
    pub(super) async fn run_source(
        &self,
        session: &Session,
        arguments: &FormaApply,
        request: FormaCommand,
        sources: Arc<SourceMap>,
    ) -> Result<Exit, CommandError> {
        let Some(id) = &arguments.review else { return self.run(session, request, sources).await };
        let review = ReviewId { id: id.clone(), output: self.output.clone() };
        Box::pin(self.apply_review(session, &review, request, &sources)).await
    }

    /// Asks the server to apply the review if `request` gives the same plan, and follows the operation. A dry run only
    /// compares the plans.
    async fn apply_review(
        &self,
        session: &Session,
        id: &ReviewId,
        mut request: FormaCommand,
        sources: &Arc<SourceMap>,
    ) -> Result<Exit, CommandError> {
        if !self.simulate
            && let Some(exit) = review::resume(session, id).await?
        {
            return Ok(exit);
        }
        if let (Some(forma), Some(file)) = (&mut request.forma, &self.options.source.file) {
            forma["SourceFile"] = file.as_str().into();
        }
        let body = match &self.route {
            Route::Formation(change) => change.proposal(),
            Route::Commands | Route::State(_) => json!({ "command": request }),
        };
        let decisions = self.options.decisions;
        let outcomes = unknown_outcomes(&decisions.adopt, &decisions.discard, "LABEL=ID")?;
        let outcomes = outcomes.map(|outcomes| outcomes.to_string());
        let path = format!("/reviews/{}/apply", Client::segment(&id.id));
        let send = async || {
            let mut query = self.options.query();
            query.push((COMPARE, "true"));
            query.extend(outcomes.as_deref().map(|outcomes| ("unknown_outcomes", outcomes)));
            if self.simulate {
                query.push(("simulate", "true"));
            }
            let query = session.in_environment(&query);
            let response = send_request(session, HttpMethod::Post, &path, &query, Some(&body), sources);
            if self.simulate { response.await } else { session.start(Box::pin(response)).await }
        };
        let mut response = lock_wait::retry(session, lock_wait::NEVER, send).await;
        if response.as_ref().is_err_and(|error| self.options.source.finds_moved(error)) {
            response = lock_wait::retry(session, lock_wait::NEVER, send).await;
        }
        let response = response?;
        if !self.simulate {
            return Box::pin(review::follow_applied(session, id, &response)).await;
        }
        print_output(&id.output, &response, || {
            say(format_args!("apply: the source plans the same as the review, which can be applied"));
            Ok(())
        })?;
        Ok(Exit::Changes)
    }
}
