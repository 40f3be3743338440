//! Writes a forma in Pkl.

use crate::backend::Site;
use crate::model::{Address, Resource, Role, SECRET, Safeguard, Source};
use std::collections::BTreeSet;

/// The text of a forma. Each stack, target and container is a local that others refer to.
pub(crate) fn render(source: &Source, site: &dyn Site) -> String {
    let mut locals = Vec::new();
    let stacks: BTreeSet<&str> = source.resources.iter().map(|resource| resource.stack).collect();
    for stack in stacks {
        locals.push((stack.to_owned(), format!(r#"new formae.Stack {{ label = "{stack}" }}"#)));
    }
    for (role, target) in source.targets.iter().filter(|(role, _)| source.uses(**role)) {
        let label = &target.label;
        let config = site.config(role.place(), target.respelled);
        locals.push((
            local_of(*role),
            format!(r#"new formae.Target {{ label = "{label}"; config = {config} }}"#),
        ));
    }
    locals.extend(
        source.resources.iter().map(|resource| (resource.name.own(), declaration(resource, source, site))),
    );

    let mut lines =
        vec![r#"extends "@formae/forma.pkl""#.to_owned(), r#"import "@formae/formae.pkl""#.to_owned()];
    lines.extend(site.imports().iter().map(|import| format!("import {import}")));
    if source.has_secret() {
        lines.push("class Settings { @formae.Sensitive token: String }\nproperties: Settings".to_owned());
    }
    lines.extend(locals.iter().map(|(name, value)| format!("local {name} = {value}")));
    let names: Vec<&str> = locals.iter().map(|(name, _)| name.as_str()).collect();
    lines.push(format!("forma {{ {} }}\n", names.join("; ")));
    lines.join("\n")
}

fn local_of(role: Role) -> String {
    format!("at{role:?}")
}

fn declaration(resource: &Resource, source: &Source, site: &dyn Site) -> String {
    let Resource { label, stack, target, name, .. } = resource;
    let container =
        name.container().filter(|&name| source.at(Address { name, ..resource.address() }).is_some());
    let (class, properties) = site.declaration(resource, container.is_some());
    let properties = properties.replace(SECRET, r"\(properties.token)");
    let mut members =
        vec![format!(r#"label = "{label}"; stack = {stack}.res; target = {}.res"#, local_of(*target))];
    members.extend(resource.alias.iter().map(|alias| format!(r#"alias = "{alias}""#)));
    members.extend(resource.creates_first.then(|| r#"replaceOrder = "createFirst""#.to_owned()));
    if !resource.depends_on.is_empty() {
        let references: Vec<String> =
            resource.depends_on.iter().map(|name| format!("{}.res", name.own())).collect();
        members.push(format!("dependsOn {{ {} }}", references.join("; ")));
    }
    match resource.safeguard {
        Some(Safeguard::Protect) => members.push("formwork { protect = true }".to_owned()),
        Some(Safeguard::Retain) => members.push("formwork { retain = true }".to_owned()),
        None => {}
    }
    format!("new {class} {{ {}\n  {properties} }}", members.join("; "))
}
