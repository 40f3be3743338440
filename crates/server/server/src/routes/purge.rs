//! `/formations/purge-secret-outputs`: lets an admin remove credentials from the stored outputs of formations.

use super::{Admitted, RouteResult, detached, ok};
use crate::endpoint::Endpoint;
use crate::parameter::Parameter;
use crate::routing::post;
use formwork_api as wire;

const DRY_RUN: Parameter = Parameter::boolean("dry_run", "Only list the outputs, without removing them.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            "/formations/purge-secret-outputs",
            "purgeFormationSecretOutputs",
            "Remove credentials from the outputs of old records",
            post(purge),
        )
        .permission("formations:PurgeSecretOutputs")
        .query([DRY_RUN])
        .returns::<wire::SecretOutputPurge>(200)
        .refuses(&[400, 401, 403])
        // It reads every formation.
        .patient(),
    ]
}

async fn purge(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let dry_run = query.flag(DRY_RUN.name, false)?;
    let purge =
        detached(async move { app.control.formations.purge_secret_outputs(&principal, dry_run).await })
            .await?;
    ok(&purge)
}
