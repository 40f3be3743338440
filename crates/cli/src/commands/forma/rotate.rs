//! `rotate`: makes a generator produce a new random value, and applies the resulting plan.

use super::options::{RequestOptions, RequestSource};
use super::refresh::RefreshOption;
use super::work::{PlanWorkflow, Route, StateEdit};
use crate::args::{FormaDecisions, Layout, Rotate};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{hint, plan};
use formwork_api::{FormaCommand, FormaCommandKind};
use formwork_client::forma::request;
use formwork_client::project::id::Source;
use std::sync::Arc;

pub(crate) async fn rotate(session: &Session, arguments: &Rotate) -> Result<Exit, CommandError> {
    let Rotate { approval, scope, .. } = arguments;
    let mut body = formwork_api::Rotation::default();
    body.project_id.clone_from(&scope.project_id);
    body.generator.clone_from(&arguments.generator);
    body.force = arguments.force;
    let decisions = FormaDecisions { adopt: Vec::new(), discard: Vec::new() };
    let work = PlanWorkflow {
        verb: "rotate",
        question: "Apply this plan?",
        route: Route::State(StateEdit::Rotate(body)),
        shown: plan::Options::default(),
        simulate: approval.simulate || approval.submit,
        submits: approval.submit,
        plan_out: None,
        yes: approval.yes,
        options: RequestOptions {
            decisions: &decisions,
            source: RequestSource::new(Source::of_working_directory()?, None),
            take_over: approval.take_over,
            refresh: RefreshOption::default(),
            restores: false,
        },
        output: &scope.output,
        layout: Layout::Summary,
        confirm: None,
        // Repeating this command would draw yet another value.
        again: Some(format!("{} apply", hint::program())),
    };
    let request = FormaCommand { force: arguments.force, ..request(FormaCommandKind::Apply, None) };
    let exit = work.run(session, request, Arc::default()).await?;
    // A dry run that finds changes is a success.
    Ok(if exit == Exit::Changes { Exit::Done } else { exit })
}
