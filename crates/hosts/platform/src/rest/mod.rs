//! The platform's objects over REST: the functions behind `/agents`, `/secrets`, … and the data
//! from which routes, commands and the OpenAPI document are made.

mod actions;
mod bytes;
mod error;
mod handlers;
mod list;
mod openapi;
mod prices;
mod routes;

pub use bytes::{FileBytes, MOST_FILE_BYTES};
pub use error::PlatformError;
pub use handlers::Made;
pub use list::{MaySee, RestList, page_where};
pub use openapi::{TypeSchemas, openapi_schemas, rest_schema};
pub use routes::rest_routes;
