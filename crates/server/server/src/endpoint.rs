//! The description of one route, from which the router and the OpenAPI document are made.

use crate::app::App;
use crate::parameter::Parameter;
use crate::routing::MethodHandler;
use crate::schema;
use axum::http::Method;
use axum::routing::MethodRouter;
use formwork_api::FormaAnswer;
use formwork_core_model::Json;
use serde_json::Map;
use utoipa::ToSchema;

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
    /// Each adds the schemas of a type that the route takes or returns to the OpenAPI description.
    pub(crate) wire_types: Vec<fn(&mut Map<String, Json>)>,
    pub(crate) pace: Pace,
    pub(crate) handler: MethodRouter<App>,
}

/// Which concurrency pool and which timeout apply to a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It answers soon: bounded in time.
    Prompt,
    /// It may wait for an operation: bounded in number, and by the life of its credential.
    Patient,
    /// It accepts unauthenticated writes: bounded in time, and in number by a pool of its own.
    Stranger,
}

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

/// The query parameters that select a page of a list.
pub(crate) const PAGING: [Parameter; 2] = [
    Parameter::integer("limit", "How many items: 1 to 100, 50 if not given."),
    Parameter::integer("offset", "How many items to pass over."),
];

impl Endpoint {
    /// An authenticated route with the usual timeout, and without query parameters or a body.
    pub(crate) fn new(
        path: impl Into<String>,
        operation_id: impl Into<String>,
        summary: impl Into<String>,
        handler: MethodHandler,
    ) -> Self {
        Self {
            method: handler.method,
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
            wire_types: Vec::new(),
            pace: Pace::Prompt,
            handler: handler.router,
        }
    }

    /// A route that needs the permission `module:action`. Its operation is named after the action.
    pub(crate) fn for_action(
        module: &'static str,
        action: &str,
        path: &str,
        summary: &str,
        handler: MethodHandler,
    ) -> Self {
        let mut id = action.to_owned();
        id[..1].make_ascii_lowercase();
        Self::new(path, id, summary, handler).tag(module).permission(format!("{module}:{action}"))
    }

    /// A page for a browser, outside the API. Anyone may open it, and an identity provider adds parameters of its own.
    pub(crate) fn page(path: &str, handler: MethodHandler) -> Self {
        let page = Self::new(path, "", "", handler).unversioned().open();
        Self { documented: false, any_query: true, pace: Pace::Stranger, ..page }
    }

    pub(crate) fn tag(mut self, tag: &'static str) -> Self {
        self.tag = tag;
        self
    }

    /// Records the action that authorises the route. The use case, not the router, checks it.
    pub(crate) fn permission(mut self, action: impl Into<String>) -> Self {
        self.permission = Some(action.into());
        self
    }

    /// Serves the route without a credential.
    pub(crate) fn open(mut self) -> Self {
        self.open = true;
        if self.method != Method::GET {
            // Unauthenticated writes have a small pool and a short timeout of their own.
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

    /// Sets a body whose schema is built only when the OpenAPI document needs it.
    pub(crate) fn body_of(mut self, make: fn() -> Json) -> Self {
        self.body = Some(Body::Made(make));
        self
    }

    pub(crate) fn optional_body(mut self, schema: Json) -> Self {
        self.body_optional = true;
        self.body(schema)
    }

    /// Documents that the body may also be `multipart/form-data`, with this schema.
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

    /// The body is a `T`.
    pub(crate) fn takes<T: ToSchema>(mut self) -> Self {
        self.wire_types.push(schema::add::<T>);
        self.body(schema::reference(&T::name()))
    }

    /// The body is a `T`, or is left out.
    pub(crate) fn may_take<T: ToSchema>(self) -> Self {
        Self { body_optional: true, ..self.takes::<T>() }
    }

    /// A response with this status is a `T`.
    pub(crate) fn returns<T: ToSchema>(mut self, status: u16) -> Self {
        self.wire_types.push(schema::add::<T>);
        self.answers(status, schema::reference(&T::name()))
    }

    /// The response is an array of `T`.
    pub(crate) fn returns_list<T: ToSchema>(mut self) -> Self {
        self.wire_types.push(schema::add::<T>);
        self.answers(200, schema::list_of(&T::name()))
    }

    /// The response is a page of `T`, which the query selects.
    pub(crate) fn returns_page<T: ToSchema>(mut self) -> Self {
        self.wire_types.push(schema::add::<T>);
        self.query(PAGING).answers(200, schema::page_of(&T::name()))
    }

    /// Documents the success status 204, which has no body.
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

    /// The route plans a command, and may start it.
    pub(crate) fn starts_command(self) -> Self {
        self.returns::<FormaAnswer>(200)
            .returns::<FormaAnswer>(202)
            .refuses(&[400, 401, 403, 404, 409])
            .patient()
    }

    /// The path that clients ask for.
    pub(crate) fn full_path(&self) -> String {
        if self.unversioned { self.path.clone() } else { format!("/api/v1{}", self.path) }
    }
}
