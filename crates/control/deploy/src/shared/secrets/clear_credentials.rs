//! The credentials that an earlier release kept in the state in the clear, such as the URL of a Slack webhook.
//!
//! The migration replaces them in rows. The history is not rewritten, so its reader masks them.

use formwork_core_model::{Catalog as _, Expr, Json, Object, Path};
use formwork_platform::Platform;

/// The paths of an object's credentials that are in the clear. The platform never returns a credential, so one in its
/// response is from an earlier release.
pub fn paths(object: &Object) -> Vec<Path> {
    let Some(rules) = Platform::catalog().get(&object.type_name) else { return Vec::new() };
    let response = object.echo.masked();
    let mut paths = rules.sensitive(&Expr::Plain(response.clone()));
    paths.retain(|path| path.get(&response).is_some_and(Json::is_string));
    paths
}
