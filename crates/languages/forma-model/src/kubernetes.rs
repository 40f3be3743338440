//! The secrets in Kubernetes objects that no schema marks.

use formwork_core_model::{Expr, Path, TypeName};

/// The paths of the values of a Secret that is declared as a custom resource.
pub fn secret_values(type_name: &TypeName, properties: &Expr) -> Vec<Path> {
    let has = |name: &str, wanted: &str| {
        properties.at(&Path::of([name])).and_then(Expr::into_plain).is_some_and(|value| value == wanted)
    };
    if type_name.as_str() != "K8S::Custom::Resource" || !has("kind", "Secret") || !has("apiVersion", "v1") {
        return Vec::new();
    }
    let mut paths = Vec::new();
    for path in ["data", "stringData"].map(|field| Path::of(["extraFields", field])) {
        let Some(values) = properties.at(&path) else { continue };
        match values.members() {
            Some(members) => paths.extend(members.into_iter().map(|(key, _)| path.key(key))),
            None => paths.push(path),
        }
    }
    paths
}
