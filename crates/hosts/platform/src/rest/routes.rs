//! The table of routes, from which the server, the CLI and the OpenAPI document are generated.

use crate::registry;
use crate::route::RestRoute;
use std::sync::LazyLock;

static ROUTES: LazyLock<Vec<RestRoute>> =
    LazyLock::new(|| registry::catalog().entries().map(|entry| *entry.definition().route).collect());

/// The routes of all types, in the order of the types.
pub fn rest_routes() -> &'static [RestRoute] {
    &ROUTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_routes_read_as_documented() {
        let lines: Vec<String> = rest_routes().iter().map(line).collect();
        insta::assert_snapshot!(lines.join("\n"));
    }

    fn line(route: &RestRoute) -> String {
        let gates: Vec<String> = route.operations().map(|operation| gate(route, operation)).collect();
        let actions: Vec<String> =
            route.actions.iter().map(|action| format!("{:?} …/{}", action.method, action.path)).collect();
        format!(
            "{} {}/{{{}}} {:?}{} {:?} create={} delete={:?} force={} {} {}",
            route.type_name,
            route.path,
            route.id_param,
            route.update_modes,
            route.update_suffix,
            route.list_filters,
            route.create_status,
            route.delete_status,
            route.force,
            gates.join(" "),
            actions.join(" "),
        )
        .trim_end()
        .to_owned()
    }

    fn gate(route: &RestRoute, operation: &str) -> String {
        let permission = route.permission(operation);
        if permission.ends_with(&format!(":{operation}")) {
            permission
        } else {
            format!("{operation}({permission})")
        }
    }
}
