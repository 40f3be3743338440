//! `/logins` and `/whoami`. No response here contains a token (INV-9).

use super::{Admitted, Id, RouteResult, ok, page};
use crate::credential_views as views;
use crate::endpoint::Endpoint;
use crate::parameter::Parameter;
use crate::routing::{delete, get};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use formwork_api as wire;
use formwork_core_model::ActorId;

const ACTOR: Parameter = Parameter::string("actor", "Only the logins of this user or sign-on rule.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/whoami", "whoami", "Describe the credential of the request", get(whoami))
            .returns::<wire::Identity>(200)
            .refuses(&[401]),
        Endpoint::new("/logins", "listLogins", "List your own logins, or as an admin all", get(list))
            .permission("logins:ListLogins")
            .query([ACTOR])
            .returns_page::<wire::LoginEntry>()
            .refuses(&[400, 401]),
        Endpoint::new(
            "/logins/{login_id}",
            "deleteLogin",
            "End one of your own logins, or as an admin any; the id `current` logs out",
            delete(destroy),
        )
        .permission("logins:DeleteLogin")
        .answers_nothing()
        .refuses(&[400, 401, 403, 404]),
    ]
}

async fn whoami(Admitted { app, principal, .. }: Admitted) -> RouteResult {
    let identity = app.control.logins.identity(&principal).await?;
    ok(&views::identity(principal, identity))
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let actor = query.text(ACTOR.name).map(ActorId::from);
    let found = app.control.logins.list(&principal, actor.as_ref(), slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, |login| views::login(login, &principal))
}

async fn destroy(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    app.control.logins.delete(&principal, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
