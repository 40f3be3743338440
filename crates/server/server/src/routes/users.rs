//! `/users` and `/service-accounts`. Only the response to a login contains its token (INV-9).

use super::{Admitted, BodyReader, Id, RouteResult, json, ok, page};
use crate::app::App;
use crate::credential_views::{user as shown, warn_of_ended, warn_of_kept};
use crate::endpoint::Endpoint;
use crate::peer::{Peer, Source};
use crate::routing::{delete, get, patch, post, put};
use crate::{authentication, views};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use formwork_api::{
    self as wire, AttachPolicies, ChangePassword, CreateServiceAccount, CreateUser, Credentials, UpdateUser,
};
use formwork_control::{Gate, NewUser, Role, UserChange};
use formwork_secret::Secret;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let mut all = public();
    all.extend([
        Endpoint::new("/users/me", "getCurrentUser", "Get the user of the credential", get(me))
            .returns::<wire::User>(200)
            .refuses(&[401, 404]),
        Endpoint::new(
            "/users/me/password",
            "changePassword",
            "Change your own password, and end your logins",
            put(change_password),
        )
        .takes::<ChangePassword>()
        .answers_nothing()
        .refuses(&[400, 401, 403, 409, 413, 429]),
    ]);
    all.extend(administration());
    all
}

/// The routes that need no credential.
fn public() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            "/users/bootstrap",
            "bootstrapUser",
            "Create the first user, an admin",
            post(bootstrap),
        )
        .takes::<Credentials>()
        .returns::<wire::User>(201)
        .refuses(&[400, 401, 403, 409, 413])
        .open(),
        Endpoint::new("/users/login", "loginUser", "Log in", post(login))
            .takes::<Credentials>()
            .returns::<wire::Login>(200)
            .refuses(&[400, 401, 403, 413, 429])
            .open(),
    ]
}

/// The routes that manage users and service accounts.
fn administration() -> Vec<Endpoint> {
    let route = |path: &str, action: &str, summary: &str, handler| {
        Endpoint::for_action("users", action, path, summary, handler).refuses(&[401, 403])
    };
    let item = "/users/{user_id}";
    vec![
        route("/users", "CreateUser", "Create a user", post(create))
            .takes::<CreateUser>()
            .returns::<wire::User>(201)
            .refuses(&[400, 409, 413]),
        route("/users", "ListUsers", "List users", get(list)).returns_page::<wire::User>().refuses(&[400]),
        route(item, "GetUser", "Get a user", get(show)).returns::<wire::User>(200).refuses(&[404]),
        route(item, "DeleteUser", "Delete a user", delete(destroy)).answers_nothing().refuses(&[400, 404]),
        route(item, "UpdateUser", "Set a user's role, password or CI accounts", patch(update))
            .takes::<UpdateUser>()
            .returns::<wire::User>(200)
            .refuses(&[400, 404, 409, 413]),
        route(
            "/service-accounts",
            "CreateServiceAccount",
            "Create a service account: a user that only has keys and tokens",
            post(create_service_account),
        )
        .takes::<CreateServiceAccount>()
        .returns::<wire::User>(201)
        .refuses(&[400, 409, 413]),
        route(
            "/users/{user_id}/policies",
            "AttachUserPolicies",
            "Attach policies to a user, in place of those attached",
            put(attach),
        )
        .takes::<AttachPolicies>()
        .answers_nothing()
        .refuses(&[400, 404, 413]),
    ]
}

/// The most bytes of a body with a name and a password.
const CREDENTIALS_BODY: usize = 8 << 10;

/// Creates the first user. The caller must come over a socket that only the owner can use, or bring an admin's token.
async fn bootstrap(State(app): State<App>, peer: Peer, request: Request) -> RouteResult {
    let caller = authentication::caller(&app, request.headers()).await;
    // The owner's socket needs no token, but a token that is sent over it must be an admin's.
    let is_owner = peer.is_owner() && !app.options.has_shared_socket;
    if !is_owner || request.headers().contains_key(axum::http::header::AUTHORIZATION) {
        let gate = Gate::Admin { action: "users:CreateUser", srn_type: "user" };
        app.control.gatekeeper.check(&caller?.0, &gate).await?;
    }
    let body: Credentials = BodyReader::open(CREDENTIALS_BODY).read_open(&app, request).await?;
    let user = app.control.users.bootstrap(&body.username, Secret::new(body.password)).await?;
    json(StatusCode::CREATED, &shown(user))
}

async fn login(State(app): State<App>, Source(source): Source, request: Request) -> RouteResult {
    let body: Credentials = BodyReader::open(CREDENTIALS_BODY).read_open(&app, request).await?;
    let login = app.control.users.login(&body.username, Secret::new(body.password), &source).await?;
    ok(&views::login(login))
}

/// Returns the user of the request's credential.
async fn me(Admitted { app, principal, .. }: Admitted) -> RouteResult {
    ok(&shown(app.control.users.current(&principal).await?))
}

async fn create(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let gate = Gate::Admin { action: "users:CreateUser", srn_type: "user" };
    let body: CreateUser = BodyReader::new(gate, app.options.body).read(&app, &principal, request).await?;
    let new = NewUser {
        username: body.username,
        password: Secret::new(body.password),
        role: body.role.map_or(Role::User, views::role_of),
    };
    json(StatusCode::CREATED, &shown(app.control.users.create(&principal, new).await?))
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app.control.users.list(&principal, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, shown)
}

async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    ok(&shown(app.control.users.get(&principal, &id).await?))
}

/// Deletes a user, and warns about the keys and tokens that stop working too.
async fn destroy(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let ended = app.control.users.delete(&principal, &id).await?;
    Ok(warn_of_ended(StatusCode::NO_CONTENT.into_response(), &ended))
}

/// Changes a user's role, password or CI accounts. It warns about keys and tokens that outlive the old password.
async fn update(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let gate = Gate::Admin { action: "users:UpdateUser", srn_type: "user" };
    let body: UpdateUser = BodyReader::new(gate, CREDENTIALS_BODY).read(&app, &principal, request).await?;
    let change = UserChange {
        role: body.role.map(views::role_of),
        password: body.password.map(Secret::new),
        ci_accounts: body.ci_accounts,
    };
    let (user, kept) = app.control.users.update(&principal, &id, change).await?;
    Ok(warn_of_kept(ok(&shown(user))?, &kept))
}

async fn change_password(
    Admitted { app, principal, .. }: Admitted,
    Source(source): Source,
    request: Request,
) -> RouteResult {
    let body: ChangePassword = BodyReader::open(CREDENTIALS_BODY).read(&app, &principal, request).await?;
    let current = Secret::new(body.current_password);
    let new = Secret::new(body.password);
    let kept = app.control.users.change_password(&principal, current, new, &source).await?;
    Ok(warn_of_kept(StatusCode::NO_CONTENT.into_response(), &kept))
}

async fn create_service_account(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let gate = Gate::Admin { action: "users:CreateServiceAccount", srn_type: "user" };
    let body: CreateServiceAccount =
        BodyReader::new(gate, CREDENTIALS_BODY).read(&app, &principal, request).await?;
    let role = body.role.map_or(Role::User, views::role_of);
    let account = app.control.users.create_service_account(&principal, body.name, role).await?;
    json(StatusCode::CREATED, &shown(account))
}

/// Replaces the policies that are attached to a user.
async fn attach(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let reader = BodyReader::new(Gate::AttachPolicies(id.clone()), app.options.body);
    let body: AttachPolicies = reader.read(&app, &principal, request).await?;
    app.control.users.attach_policies(&principal, &id, body.policy_ids).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
