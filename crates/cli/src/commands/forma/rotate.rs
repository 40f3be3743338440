//! `rotate`: makes a generator produce a new random value, and applies the resulting plan.

use super::work::{PlanWorkflow, StateEdit};
use crate::args::Rotate;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::hint;
use formwork_api::{FormaCommand, FormaCommandKind};
use formwork_client::forma::request;
use std::sync::Arc;

pub(crate) async fn rotate(session: &Session, arguments: &Rotate) -> Result<Exit, CommandError> {
    let Rotate { approval, scope, .. } = arguments;
    let body = formwork_api::Rotation {
        project_id: scope.project_id.clone(),
        generator: arguments.generator.clone(),
        force: arguments.force,
        ..Default::default()
    };
    let mut work = PlanWorkflow::for_state_edit("rotate", StateEdit::Rotate(body), approval, scope)?;
    // Repeating this command would draw yet another value.
    work.again = Some(format!("{} apply", hint::program()));
    let request = FormaCommand { force: arguments.force, ..request(FormaCommandKind::Apply, None) };
    Ok(work.run(session, request, Arc::default()).await?.changes_as_done())
}
