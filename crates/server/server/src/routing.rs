//! Replaces the functions of `axum::routing` with ones that first give every handler the same type.
//!
//! Axum wraps a handler in several generic services. With a type for each handler, the compiler generates all of them for
//! each route, and proves for each that the handler's future is `Send`.

use crate::app::App;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::Method;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use futures_util::future::BoxFuture;
use std::sync::Arc;

type Answer = BoxFuture<'static, Response>;

#[derive(Clone)]
struct BoxedHandler(Arc<dyn Fn(Request, App) -> Answer + Send + Sync>);

impl Handler<(), App> for BoxedHandler {
    type Future = Answer;

    fn call(self, request: Request, app: App) -> Answer {
        (self.0)(request, app)
    }
}

/// A handler, with the one method that it serves.
pub(crate) struct MethodHandler {
    pub(crate) method: Method,
    pub(crate) router: MethodRouter<App>,
}

pub(crate) fn on<T>(method: Method, handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    let filter = MethodFilter::try_from(method.clone()).unwrap_or(MethodFilter::POST);
    let boxed = BoxedHandler(Arc::new(move |request, app| handler.clone().call(request, app)));
    MethodHandler { method, router: axum::routing::on(filter, boxed) }
}

pub(crate) fn get<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    on(Method::GET, handler)
}

pub(crate) fn post<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    on(Method::POST, handler)
}

pub(crate) fn put<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    on(Method::PUT, handler)
}

pub(crate) fn patch<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    on(Method::PATCH, handler)
}

pub(crate) fn delete<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodHandler {
    on(Method::DELETE, handler)
}
