//! Stops a rotation that would skip a user of its generator, because a patch has replaced that user's secret. The state no
//! longer has its declaration, and the patched secret would stay valid.

use super::untracked::untracked_rows;
use formwork_core_model::generator::{draws_again, is_generator};
use formwork_core_model::{ErrorCode, Row, Step};
use formwork_deploy::assess::GuardContext;
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_deploy::shared::secrets::users::with_users;
use formwork_planner::PatchMark;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_services::services::Services;

/// Refuses a plan for each such user of a generator that draws in it, unless the plan also ends the patch.
pub(crate) async fn check(
    services: &Services,
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, caller, .. } = *context;
    let ends_patch =
        |step: &Step| step.action.is_removal() || PatchMark::from_metadata(&step.metadata).is_none();
    let stays =
        |row: &Row| !plan.steps.iter().any(|step| step.row.existing() == Some(&row.id) && ends_patch(step));
    for draw in plan.steps.iter().filter(|step| is_generator(&step.type_name) && draws_again(step)) {
        let Some(generator) = draw.row.existing() else { continue };
        let sources =
            with_users(services, &plan.project, [generator.clone()].into()).await?.into_keys().collect();
        let is_patched = |row: &Row| {
            let may_be_user = row.stack == draw.stack && !row.references.contains(generator);
            PatchMark::from_metadata(row.declared_metadata())
                .is_some_and(|mark| mark.has_replaced_secret_of(row, &sources, may_be_user))
        };
        for (stack, row) in untracked_rows(services, &plan.project).await?.iter() {
            if is_patched(row) && stays(row) {
                let (name, label) = if caller.sees_row(row).await? {
                    (format!("`{stack}/{}`", row.label), shell_word(row.label.as_str()))
                } else {
                    ("a resource that you may not see".to_owned(), "LABEL".to_owned())
                };
                let message = format!(
                    "The new value of `{}` would not reach {name}, whose secret a patch has replaced. To end the patch, \
                     apply its forma with `--force={label}`.",
                    draw.label
                );
                assessment.refuse(RefusalKind::Rejected, ControlError::new(ErrorCode::Drifted, message));
            }
        }
    }
    Ok(())
}
