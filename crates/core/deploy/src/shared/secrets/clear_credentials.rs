//! The credentials that an earlier release kept in the state in the clear, such as the URL of a Slack webhook.
//!
//! Only an operation can write a resource's record, so they stay there until the next apply. Code that shows the record
//! masks them.

use formwork_core_model::target::is_target;
use formwork_core_model::{Expr, Json, Object, Path, mask};
use formwork_services::types::catalog::TypeCatalog;

/// The paths of an object's credentials that are in the clear. The platform never returns a credential, so one in its
/// response is from an earlier release.
pub fn paths(object: &Object, catalog: &TypeCatalog) -> Vec<Path> {
    if catalog.is_outside(&object.type_name) || is_target(&object.type_name) {
        return Vec::new();
    }
    let Some(rules) = formwork_core_model::Catalog::get(catalog, &object.type_name) else {
        return Vec::new();
    };
    let response = object.echo.masked();
    let mut paths = rules.sensitive(&Expr::Plain(response.clone()));
    paths.retain(|path| path.get(&response).is_some_and(Json::is_string));
    paths
}

/// Masks an object's plaintext credentials in `shown`, which holds its properties or attributes.
pub(crate) fn masked(mut shown: Json, object: &Object, catalog: &TypeCatalog) -> Json {
    for path in paths(object, catalog) {
        if let Some(value) = path.get_mut(&mut shown) {
            *value = mask();
        }
    }
    shown
}
