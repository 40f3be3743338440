//! The builder with which each module of the runtime declares its HTTP routes, and the request that a handler gets.

use crate::{Caller, Error, Permit, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::{Json, ProjectId};
use formwork_server::{Admission, Parameter};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::sync::Arc;

pub use formwork_server::{Reply, RouteSpec};

pub(crate) type Handler = Box<dyn Fn(Arc<Runtime>, Call) -> BoxFuture<'static, Result<Reply>> + Send + Sync>;

/// A route and its handler. One with the method and path of a route of the server replaces that route.
pub struct Route {
    pub(crate) spec: RouteSpec,
    pub(crate) handler: Handler,
}

impl Route {
    /// A route that answers promptly and has no query or body. `path` is below `/api/v1`.
    pub fn new<F>(
        method: Method,
        path: &'static str,
        operation_id: &'static str,
        summary: &'static str,
        handler: fn(Arc<Runtime>, Call) -> F,
    ) -> Self
    where
        F: Future<Output = Result<Reply>> + Send + 'static,
    {
        let boxed: Handler = Box::new(move |runtime, call| Box::pin(handler(runtime, call)));
        Self::with_boxed_handler(method, path, operation_id, summary, boxed)
    }

    /// The body of [`Self::new`]. It is not generic, so that it is compiled once and not for every handler.
    fn with_boxed_handler(
        method: Method,
        path: &'static str,
        operation_id: &'static str,
        summary: &'static str,
        handler: Handler,
    ) -> Self {
        let spec = RouteSpec {
            method,
            path,
            operation_id,
            tag: path.split('/').nth(1).unwrap_or_default(),
            summary,
            permission: None,
            query: Vec::new(),
            body: None,
            answers: Vec::new(),
            errors: vec![400, 401, 403, 404],
            admission: Admission::Prompt,
        };
        Self { spec, handler }
    }

    /// Documents the action that the handler checks.
    #[must_use]
    pub fn permission(mut self, action: &'static str) -> Self {
        self.spec.permission = Some(action);
        self
    }

    /// Adds a query parameter with its JSON Schema type.
    #[must_use]
    pub fn query(mut self, name: &'static str, kind: &'static str, doc: &'static str) -> Self {
        self.spec.query.push(Parameter { name, kind, doc });
        self
    }

    /// Takes a body of these fields: name, JSON Schema type (`any` for none), meaning. A name that ends in `*` is
    /// required. The server rejects unknown and missing fields; the handler checks the types.
    #[must_use]
    pub fn body(mut self, fields: &[(&str, &str, &str)]) -> Self {
        let mut schema = json!({ "type": "object", "additionalProperties": false, "properties": {} });
        for (name, kind, doc) in fields {
            let field = &mut schema["properties"][name.trim_end_matches('*')];
            *field = json!({ "description": doc });
            if *kind != "any" {
                field["type"] = json!(kind);
            }
        }
        let required: Vec<&str> = fields.iter().filter_map(|(name, ..)| name.strip_suffix('*')).collect();
        if !required.is_empty() {
            schema["required"] = json!(required);
        }
        self.spec.body = Some(schema);
        self.spec.errors.push(413);
        self
    }

    /// Documents a status of success whose body is an object.
    #[must_use]
    pub fn answers(self, status: u16) -> Self {
        self.answers_with(status, (status != 204).then(|| json!({ "type": "object" })))
    }

    /// Documents a status of success with the schema of its body.
    #[must_use]
    pub fn answers_with(mut self, status: u16, schema: Option<Json>) -> Self {
        self.spec.answers.push((status, schema));
        self
    }

    /// Documents more statuses of errors.
    #[must_use]
    pub fn refuses(mut self, statuses: &[u16]) -> Self {
        self.spec.errors.extend(statuses);
        self
    }

    /// Lifts the request timeout, for a route that waits for work.
    #[must_use]
    pub fn patient(mut self) -> Self {
        self.spec.admission = Admission::Patient;
        self
    }

    /// Serves the route outside `/api/v1`, to unauthenticated clients. The handler reads `request.raw`.
    #[must_use]
    pub fn for_strangers(mut self) -> Self {
        self.spec.admission = Admission::Stranger;
        self
    }
}

/// A request, as a handler gets it.
pub struct Call {
    /// The parsed request: `body`, `query`, `headers`, `raw`.
    pub request: formwork_server::Call,
}

impl Call {
    /// Who asks. For a request from a built-in tool it has the lineage and tool context of the calling work.
    pub fn caller(&self) -> Result<Caller> {
        let principal = self.request.principal.clone();
        let principal = principal.ok_or_else(|| Error::internal("a route for strangers has no caller"))?;
        let carried = self.request.carried.as_ref().and_then(|carried| carried.0.downcast_ref::<Caller>());
        Ok(match carried {
            Some(carried) => Caller { principal, ..carried.clone() },
            None => Caller::new(principal),
        })
    }

    /// Authorises a mutating action on the object that the path names first. Returns who asks, and that object.
    pub async fn authorise(
        &self,
        runtime: &Runtime,
        action: &str,
        type_name: &str,
    ) -> Result<(Caller, Record, Permit)> {
        let caller = self.caller()?;
        let record = runtime.named(&caller, type_name, self.id(0)).await?;
        let permit = runtime.authorise(&caller, action, &record).await?;
        Ok((caller, record, permit))
    }

    /// Whether a built-in tool sent the request.
    pub fn is_from_tool(&self) -> bool {
        self.request.carried.is_some()
    }

    /// The value of the path's parameter at this index.
    pub fn id(&self, index: usize) -> &str {
        self.request.path.get(index).map_or("", String::as_str)
    }

    /// A query parameter. An empty one counts as absent.
    pub fn query(&self, name: &str) -> Option<&str> {
        self.request.query.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// A query parameter that is `true` or `false`; false if absent.
    pub fn flag(&self, name: &str) -> Result<bool> {
        match self.query(name) {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => Err(Error::invalid(format!("`{name}` must be `true` or `false`"))),
        }
    }

    /// The project that the body's `project_id` names, else the caller's own.
    pub fn project(&self, caller: &Caller) -> Result<ProjectId> {
        #[derive(serde::Deserialize)]
        struct Within {
            project_id: Option<String>,
        }
        caller.project(self.body::<Within>()?.project_id.as_deref())
    }

    /// The body as a type. A field that is null counts as absent.
    pub fn body<T: DeserializeOwned>(&self) -> Result<T> {
        serde_path_to_error::deserialize(crate::records::present(&self.request.body))
            .map_err(|error| Error::invalid(format!("`{}` is not valid: {}", error.path(), error.inner())))
    }
}
