//! Checks a forma before anything is changed: against plugins' target schemas, against the id rules of types,
//! and by asking the plugins.

use formwork_core_model::group::{is_module_call, may_borrow_target};
use formwork_core_model::{
    Catalog, CheckContext, Desired, Diagnostic, Diagnostics, ErrorCode, Expr, Json, LookupRule,
    ResourceDesired, Row, TypeRules, is_target_stack,
};
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::target_config::{TargetConfig, misconfigured};
use std::collections::{BTreeMap, BTreeSet};

/// Checks that a forma's targets match their plugins' schemas, that its resources follow the rules of their types,
/// and that no two declare the same object. `targets` are the rows of the project's targets.
///
/// # Errors
/// Every problem, with its source location.
pub(crate) fn check_valid(
    services: &Services,
    forma: &Forma,
    desired: &Desired,
    targets: &[Row],
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    for target in &forma.targets {
        let shapes = services.catalog.configs(&target.namespace);
        let label = target.label.as_str();
        let namespace = &*target.namespace;
        let declared =
            TargetConfig { label, namespace, config: &target.config, path: target.path.key("Config") };
        for problem in misconfigured(&declared, &shapes) {
            let place = forma.source_map.place(&problem.path);
            found.push(problem.at(place));
        }
    }
    if let Some(call) = desired.resources().find(|resource| is_module_call(&resource.type_name))
        && services.catalog.get(&call.type_name).is_none()
    {
        found.push(no_terraform(call).at(forma.source_map.place(&call.path)));
    }
    let problems = rule_violations(desired, &namespaces(forma, targets), &*services.catalog);
    found.extend(problems.iter().map(|problem| problem.clone().at(forma.source_map.place(&problem.path))));
    // Report the values that are a secret's mask instead of the secret.
    found.extend(forma.masks());
    found.extend(declared_twice(desired, &*services.catalog));
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// The error for a root or a module call where the plugin that runs them is not loaded.
fn no_terraform(call: &ResourceDesired) -> Diagnostic {
    let message = format!(
        "Cannot run `{}`: the server has no Terraform module or provider installed, and does not accept code that is sent",
        call.label
    );
    Diagnostic::error(ErrorCode::UnknownType, call.path.clone(), message).hint(
        "restart the server with `FORMWORK_SENT_CODE=on` and `FORMWORK_ALLOWED_PROVIDERS=TERRAFORM`, and attach a policy \
         with `targets:SendCode`. Or run `formwork module install` there, and restart it. Without a server, \
         run the command again",
    )
}

/// Rejects a forma that declares something twice. Evaluation does that for Pkl, but a forma may arrive as JSON.
pub(crate) fn check_no_repetition(forma: &Forma) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    for (error, first) in forma.repetitions() {
        let place = forma.source_map.place(&error.path);
        found.push(error.at(place).related("first here", forma.source_map.place(first)));
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// The namespace of each target that a forma declares or may refer to.
fn namespaces<'a>(forma: &'a Forma, targets: &'a [Row]) -> BTreeMap<&'a str, String> {
    let stored =
        targets.iter().filter_map(|row| Some((row.label.as_str(), row.as_target().namespace()?.to_owned())));
    stored
        .chain(forma.targets.iter().map(|target| (target.label.as_str(), target.namespace.to_string())))
        .collect()
}

/// Checks resources against the rules of their types, as for a template.
fn rule_violations(
    desired: &Desired,
    namespaces: &BTreeMap<&str, String>,
    catalog: &dyn Catalog,
) -> Diagnostics {
    let mut found = Diagnostics::default();
    let mut reported = BTreeSet::new();
    for resource in desired.resources() {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        if let Some(why) = rules.unavailable() {
            if reported.insert(why.to_owned()) {
                let message = format!("`{}` cannot be used now: {why}", resource.type_name);
                found.push(Diagnostic::error(ErrorCode::TypeUnavailable, resource.path.clone(), message));
            }
            continue;
        }
        found.extend(misplaced(resource, &*rules, namespaces));
        let base = resource.properties_path.clone();
        rules.check(&resource.properties, &mut CheckContext { base, found: &mut found });
    }
    found
}

/// The error for a resource whose target does not suit its type. A target of another namespace would give its plugin
/// another plugin's credentials.
fn misplaced(
    resource: &ResourceDesired,
    rules: &dyn TypeRules,
    namespaces: &BTreeMap<&str, String>,
) -> Option<Diagnostic> {
    let ResourceDesired { label, type_name, target, path, .. } = resource;
    let error = |message| Diagnostic::error(ErrorCode::InvalidValue, path.key("Target"), message);
    let Some(needs) = rules.target_namespace() else {
        let message =
            || format!("`{label}` has a target, but a resource of type `{type_name}` does not accept one");
        return target.is_some().then(|| error(message()).hint("leave `target` out"));
    };
    let but = match target {
        None => "it has none".to_owned(),
        // A module call uses a provider's own target. Its plugin says if that is not one.
        Some(_) if may_borrow_target(type_name) => return None,
        Some(target) => {
            // The planner reports a target that does not exist.
            let has = namespaces.get(target.as_str()).filter(|has| !has.eq_ignore_ascii_case(needs))?;
            format!("`{target}` is a target of `{has}`")
        }
    };
    let hint = target_hint(needs, namespaces);
    Some(error(format!("`{label}` needs a target of `{needs}`, but {but}")).hint(hint))
}

/// The hint that says how a resource gets a target of a namespace. Its Pkl snippet works whether or not the
/// target is declared `local`.
fn target_hint(needs: &str, namespaces: &BTreeMap<&str, String>) -> String {
    let fitting = namespaces.iter().filter(|(_, has)| has.eq_ignore_ascii_case(needs));
    let labels: Vec<&str> = fitting.map(|(label, _)| *label).collect();
    let code = |label: &str| format!("`target = new formae.TargetResolvable {{ label = \"{label}\" }}`");
    match labels.as_slice() {
        [] => format!("declare a target of `{needs}`"),
        [only] => format!("write {}", code(only)),
        [first, ..] => format!("choose one of `{}`, as in {}", labels.join("`, `"), code(first)),
    }
}

/// Errors for resources that declare the same object: their type has user-chosen ids, and they have the same id on the
/// same target.
fn declared_twice(desired: &Desired, catalog: &dyn Catalog) -> Vec<Diagnostic> {
    let mut first: BTreeMap<_, &ResourceDesired> = BTreeMap::new();
    let mut found = Vec::new();
    let stacks = desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
    for resource in stacks.flat_map(|stack| &stack.resources) {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        let LookupRule::ByNativeId(path) = &rules.capabilities().lookup else { continue };
        let Some(Expr::Plain(Json::String(id))) = resource.properties.at(path) else { continue };
        let key = (&resource.type_name, &resource.target, id);
        let Some(other) = first.get(&key) else {
            first.insert(key, resource);
            continue;
        };
        let place =
            |resource: &ResourceDesired| desired.source_map.place(&resource.properties_path.join(path));
        let message = format!(
            "`{}` and `{}` are the same object: both have the {path} `{}`",
            resource.label, other.label, key.2
        );
        let twice =
            Diagnostic::error(ErrorCode::ConflictingProperties, resource.properties_path.join(path), message)
                .refined(ErrorCode::DuplicateObject);
        found.push(twice.at(place(resource)).related(format!("`{}` has it here", other.label), place(other)));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_for_a_wrong_target_names_each_that_fits() {
        let targets = [("a", "LOCAL"), ("b", "local"), ("c", "NET")];
        let namespaces = BTreeMap::from(targets.map(|(label, namespace)| (label, namespace.to_owned())));
        assert_eq!(
            target_hint("LOCAL", &namespaces),
            "choose one of `a`, `b`, as in `target = new formae.TargetResolvable { label = \"a\" }`"
        );
        assert_eq!(
            target_hint("NET", &namespaces),
            "write `target = new formae.TargetResolvable { label = \"c\" }`"
        );
        assert_eq!(target_hint("K8S", &namespaces), "declare a target of `K8S`");
    }
}
