//! Replaces the functions of `axum::routing` with ones that first give every handler the same type.
//!
//! Axum wraps a handler in several generic services. With a type for each handler, the compiler generates all of them for
//! each route, and proves for each that the handler's future is `Send`.

use crate::app::App;
use axum::extract::Request;
use axum::handler::Handler;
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

pub(crate) fn on<T>(
    methods: MethodFilter,
    handler: impl Handler<T, App, Future = Answer>,
) -> MethodRouter<App> {
    axum::routing::on(methods, BoxedHandler(Arc::new(move |request, app| handler.clone().call(request, app))))
}

pub(crate) fn get<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodRouter<App> {
    on(MethodFilter::GET, handler)
}

pub(crate) fn post<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodRouter<App> {
    on(MethodFilter::POST, handler)
}

pub(crate) fn put<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodRouter<App> {
    on(MethodFilter::PUT, handler)
}

pub(crate) fn patch<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodRouter<App> {
    on(MethodFilter::PATCH, handler)
}

pub(crate) fn delete<T>(handler: impl Handler<T, App, Future = Answer>) -> MethodRouter<App> {
    on(MethodFilter::DELETE, handler)
}
