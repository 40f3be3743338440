//! The table of all routes.

use crate::endpoint::Endpoint;
use crate::extension::{Extensions, RouteSpec};
use crate::openapi::document_of;
use crate::parameter::Parameter;
use crate::{extension_routes, routes};
use formwork_core_model::Json;

const EMERGENCY: Parameter = Parameter::string(
    formwork_api::EMERGENCY,
    "The reason for applying the plan without the approval that it needs: one line of up to 500 characters. It needs a person's login and `stacks:EmergencyApply`. A saved plan does not keep it.",
);

/// A route as a list shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointInfo {
    /// The HTTP method.
    pub method: String,
    /// The whole path, with its parameters in braces.
    pub path: String,
    /// The operation's id (`createFormation`); the command is the same in kebab-case.
    pub operation_id: String,
    /// The action that authorises it; `None` where authentication is enough.
    pub permission: Option<String>,
    /// Whether it needs no credential.
    pub open: bool,
    /// The names of its query parameters.
    pub query: Vec<&'static str>,
}

/// All routes, in the order of the OpenAPI document.
pub fn endpoints() -> Vec<EndpointInfo> {
    table()
        .into_iter()
        .filter(|endpoint| endpoint.documented)
        .map(|endpoint| EndpointInfo {
            path: endpoint.full_path(),
            method: endpoint.method.to_string(),
            query: endpoint.query.iter().map(|parameter| parameter.name).collect(),
            operation_id: endpoint.operation_id,
            open: endpoint.open,
            permission: endpoint.permission,
        })
        .collect()
}

/// The whole document (OpenAPI 3.1).
pub fn openapi_document() -> Json {
    openapi_document_with(&[])
}

/// The document of a server with these added routes.
pub fn openapi_document_with(added: &[RouteSpec]) -> Json {
    let mut served = table();
    extension_routes::extend(&mut served, 0, added);
    document_of(&served, &table())
}

/// The server's routes together with those that extensions add.
pub(crate) fn table_with(extensions: &Extensions) -> Vec<Endpoint> {
    let mut table = table();
    for (position, extension) in extensions.0.iter().enumerate() {
        extension_routes::extend(&mut table, position, extension.routes());
    }
    table
}

/// All routes, with their handlers.
pub(crate) fn table() -> Vec<Endpoint> {
    let groups = [
        ("formations", routes::formations::endpoints()),
        ("formae", routes::drift::endpoints()),
        ("formae", routes::formae::endpoints()),
        ("formae", routes::inventory::endpoints()),
        ("formae", routes::state::endpoints()),
        ("formae", routes::remote_state::endpoints()),
        ("formae", routes::terraform::endpoints()),
        ("formae", routes::lookups::endpoints()),
        ("formae", routes::upkeep::endpoints()),
        ("formae", routes::commands::endpoints()),
        ("formae", routes::history::endpoints()),
        ("reviews", routes::reviews::endpoints()),
        ("rules", routes::rules::endpoints()),
        ("formae", routes::module_code::endpoints()),
        ("formae", routes::overview::endpoints()),
        ("formations", routes::revisions::endpoints()),
        ("formations", routes::purge::endpoints()),
        ("formations", routes::plans::endpoints()),
        ("operations", routes::operations::endpoints()),
        ("projects", routes::projects::endpoints()),
        ("tokens", routes::tokens::endpoints()),
        ("users", routes::users::endpoints()),
        ("logins", routes::logins::endpoints()),
        ("auth", routes::sign_on::endpoints()),
        ("logins", routes::console::endpoints()),
        ("audit", routes::audit::endpoints()),
        ("projects", routes::prices::endpoints()),
        ("orchestrations", routes::orchestrations::endpoints()),
        ("files", routes::files::endpoints()),
        ("", routes::resources::endpoints()),
        ("system", routes::progress::endpoints()),
        ("system", routes::system::endpoints()),
    ];
    let mut all = Vec::new();
    for (tag, endpoints) in groups {
        for mut endpoint in endpoints {
            // A route may have a tag of its own, as those of the platform's types all do.
            if endpoint.tag.is_empty() {
                endpoint.tag = tag;
            }
            // The parameters that all routes which plan or start operations share are added here, once.
            if formwork_api::accepts_project_rules(endpoint.method.as_str(), &endpoint.path) {
                endpoint.query.extend([crate::project_rules::PARAMETER, crate::parallelism::PARAMETER]);
            }
            if formwork_api::accepts_emergency(endpoint.method.as_str(), &endpoint.path) {
                endpoint.query.push(EMERGENCY);
            }
            all.push(endpoint);
        }
    }
    all
}
