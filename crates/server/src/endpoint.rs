//! The table of all routes.

use crate::guard::Pace;
use crate::router::App;
use crate::routes;
use axum::http::Method;
use axum::routing::MethodRouter;
use formwork_core_model::Json;

/// One route: what the router serves and what the OpenAPI document says of it.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Endpoint {
    pub(crate) method: Method,
    /// Below `/api/v1`, unless `unversioned`.
    pub(crate) path: String,
    pub(crate) unversioned: bool,
    /// Whether the OpenAPI document lists it.
    pub(crate) documented: bool,
    pub(crate) operation_id: String,
    pub(crate) tag: &'static str,
    pub(crate) summary: String,
    /// The action that authorises it.
    pub(crate) permission: Option<String>,
    /// Whether it needs no credential.
    pub(crate) open: bool,
    pub(crate) query: Vec<Parameter>,
    /// Whether it accepts a query parameter of any name.
    pub(crate) any_query: bool,
    /// The schema of its body.
    pub(crate) body: Option<Body>,
    /// Whether the body may be left out.
    pub(crate) body_optional: bool,
    /// The schema of its body as `multipart/form-data`, if it accepts that too.
    pub(crate) form: Option<Json>,
    /// Statuses of success, with the schemas of their bodies.
    pub(crate) success: Vec<(u16, Option<Json>)>,
    /// Statuses of errors.
    pub(crate) errors: Vec<u16>,
    pub(crate) pace: Pace,
    pub(crate) handler: MethodRouter<App>,
}

const EMERGENCY: Parameter = Parameter {
    name: formwork_api::EMERGENCY,
    kind: "string",
    doc: "The reason for applying the plan without the approval that it needs: one line of up to 500 characters. It needs a person's login and `stacks:EmergencyApply`. A saved plan does not keep it.",
};

/// The schema of a body.
pub(crate) enum Body {
    /// The schema itself.
    Is(Json),
    /// A function that builds the schema, called only for the OpenAPI document.
    Made(fn() -> Json),
}

impl Body {
    pub(crate) fn schema(&self) -> Json {
        match self {
            Self::Is(schema) => schema.clone(),
            Self::Made(make) => make(),
        }
    }
}

/// A query parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: &'static str,
    /// Its JSON Schema type.
    pub kind: &'static str,
    /// Its description in the OpenAPI document.
    pub doc: &'static str,
}

/// The query parameters that select a page of a list.
pub(crate) const PAGING: [Parameter; 2] = [
    Parameter { name: "limit", kind: "integer", doc: "How many items: 1 to 100, 50 if not given." },
    Parameter { name: "offset", kind: "integer", doc: "How many items to pass over." },
];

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

/// All routes, with their handlers.
pub(crate) fn table() -> Vec<Endpoint> {
    let mut all = routes::formations::endpoints();
    all.extend(routes::drift::endpoints());
    all.extend(routes::formae::endpoints());
    all.extend(routes::inventory::endpoints());
    all.extend(routes::state::endpoints());
    all.extend(routes::terraform::endpoints());
    all.extend(routes::lookups::endpoints());
    all.extend(routes::upkeep::endpoints());
    all.extend(routes::commands::endpoints());
    all.extend(routes::history::endpoints());
    all.extend(routes::reviews::endpoints());
    all.extend(routes::rules::endpoints());
    all.extend(routes::overview::endpoints());
    all.extend(routes::revisions::endpoints());
    all.extend(routes::purge::endpoints());
    all.extend(routes::plans::endpoints());
    all.extend(routes::operations::endpoints());
    all.extend(routes::projects::endpoints());
    all.extend(routes::tokens::endpoints());
    all.extend(routes::users::endpoints());
    all.extend(routes::logins::endpoints());
    all.extend(routes::sign_on::endpoints());
    all.extend(routes::console::endpoints());
    all.extend(routes::audit::endpoints());
    all.extend(routes::prices::endpoints());
    all.extend(routes::orchestrations::endpoints());
    all.extend(routes::files::endpoints());
    all.extend(routes::resources::endpoints());
    all.extend(routes::progress::endpoints());
    all.extend(routes::system::endpoints());
    for endpoint in all
        .iter_mut()
        .filter(|endpoint| formwork_api::accepts_project_rules(endpoint.method.as_str(), &endpoint.path))
    {
        endpoint.query.extend([crate::project_rules::PARAMETER, crate::parallelism::PARAMETER]);
    }
    for endpoint in &mut all {
        if formwork_api::accepts_emergency(endpoint.method.as_str(), &endpoint.path) {
            endpoint.query.push(EMERGENCY);
        }
    }
    all
}

impl Endpoint {
    /// A prompt route without query or body.
    pub(crate) fn new(
        method: Method,
        path: impl Into<String>,
        operation_id: impl Into<String>,
        summary: impl Into<String>,
        handler: MethodRouter<App>,
    ) -> Self {
        Self {
            method,
            path: path.into(),
            unversioned: false,
            documented: true,
            operation_id: operation_id.into(),
            tag: "",
            summary: summary.into(),
            permission: None,
            open: false,
            query: Vec::new(),
            any_query: false,
            body: None,
            body_optional: false,
            form: None,
            success: Vec::new(),
            errors: Vec::new(),
            pace: Pace::Prompt,
            handler,
        }
    }

    /// A page for a browser, outside the API. Anyone may open it, and an identity provider adds parameters of its own.
    pub(crate) fn page(method: Method, path: &str, handler: MethodRouter<App>) -> Self {
        let page = Self::new(method, path, "", "", handler).unversioned().open();
        Self { documented: false, any_query: true, pace: Pace::Stranger, ..page }
    }

    pub(crate) fn tag(mut self, tag: &'static str) -> Self {
        self.tag = tag;
        self
    }

    pub(crate) fn permission(mut self, action: impl Into<String>) -> Self {
        self.permission = Some(action.into());
        self
    }

    /// Serves the route without a credential.
    pub(crate) fn open(mut self) -> Self {
        self.open = true;
        if self.method != Method::GET {
            self.pace = Pace::Stranger;
        }
        self
    }

    pub(crate) fn query(mut self, parameters: impl IntoIterator<Item = Parameter>) -> Self {
        self.query.extend(parameters);
        self
    }

    pub(crate) fn body(mut self, schema: Json) -> Self {
        self.body = Some(Body::Is(schema));
        self
    }

    /// With a body whose schema takes some making, which only the document does.
    pub(crate) fn body_of(mut self, make: fn() -> Json) -> Self {
        self.body = Some(Body::Made(make));
        self
    }

    pub(crate) fn optional_body(mut self, schema: Json) -> Self {
        self.body_optional = true;
        self.body(schema)
    }

    pub(crate) fn form(mut self, schema: Json) -> Self {
        self.form = Some(schema);
        self
    }

    /// Serves the route at its own path, outside `/api/v1`.
    pub(crate) fn unversioned(mut self) -> Self {
        self.unversioned = true;
        self
    }

    /// Documents a success status and the schema of its body.
    pub(crate) fn answers(mut self, status: u16, schema: Json) -> Self {
        self.success.push((status, Some(schema)));
        self
    }

    pub(crate) fn answers_nothing(mut self) -> Self {
        self.success.push((204, None));
        self
    }

    /// Documents the error statuses.
    pub(crate) fn refuses(mut self, statuses: &[u16]) -> Self {
        self.errors.extend(statuses);
        self
    }

    /// Exempts the route from the request timeout, because it may wait for an operation.
    pub(crate) fn patient(mut self) -> Self {
        self.pace = Pace::Patient;
        self
    }

    /// The path that clients ask for.
    pub(crate) fn full_path(&self) -> String {
        if self.unversioned { self.path.clone() } else { format!("/api/v1{}", self.path) }
    }
}
