//! Builds the member `configuration` from declarations and from the reports of groups. Its constants may still be secret.

use super::{Layout, Place, ProviderType, full_name};
use crate::export::syntax::Names;
use crate::export::values::elements;
use crate::schema::{Block, Nesting};
use formwork_forma_model::plan_export::Expression;
use formwork_model::module_call::OUTPUTS;
use formwork_model::{Json, Path, Segment};
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

/// The properties of a call that set its variables.
const INPUTS: [&str; 2] = ["inputs", "secretInputs"];

pub(super) fn render(layout: &Layout<'_>) -> Json {
    if let Some(root) = layout.sole_root() {
        let providers = root.report()["provider_config"].as_object().cloned().unwrap_or_default();
        let module = root.report()["module"].as_object().cloned().unwrap_or_default();
        return json!({ "provider_config": providers, "root_module": module });
    }
    let mut builder =
        Builder { layout, providers: Map::new(), keys: BTreeMap::new(), aliases: Names::default() };
    let mut resources = Vec::new();
    let mut calls = Map::new();
    for place in layout.places.values() {
        let Some(declaration) = &place.resource.declaration else { continue };
        let mut block = match place.kind {
            Some(kind) => builder.resource(place, kind, declaration),
            None => builder.call(place, declaration),
        };
        let dependencies = builder.depends_on(place, declaration);
        if !dependencies.is_empty() {
            block["depends_on"] = json!(dependencies);
        }
        if place.kind.is_some() {
            resources.push(block);
        } else {
            calls.insert(place.name.clone(), block);
        }
    }
    resources.sort_by(|left, right| left["address"].as_str().cmp(&right["address"].as_str()));
    json!({ "provider_config": builder.providers, "root_module": { "resources": resources, "module_calls": calls } })
}

struct Builder<'a> {
    layout: &'a Layout<'a>,
    /// The member `provider_config`.
    providers: Map<String, Json>,
    /// The key in it of each target.
    keys: BTreeMap<String, String>,
    aliases: Names,
}

impl Builder<'_> {
    fn resource(&mut self, place: &Place<'_>, kind: ProviderType<'_>, declaration: &Expression) -> Json {
        json!({
            "address": place.address,
            "mode": kind.mode(),
            "type": kind.name,
            "name": place.name,
            "provider_config_key": self.provider_key(&place.resource.target, kind.source),
            "expressions": self.body(kind.block, declaration),
            "schema_version": place.report()["resource_changes"][0]["schema_version"].as_u64().unwrap_or_default(),
        })
    }

    /// The key of a target's configuration. The first target of a provider has no alias.
    fn provider_key(&mut self, target: &str, source: &str) -> String {
        if let Some(key) = self.keys.get(target) {
            return key.clone();
        }
        let name = source.rsplit('/').next().unwrap_or_default();
        let mut entry = json!({ "name": name, "full_name": full_name(source) });
        let mut key = name.to_owned();
        if self.providers.contains_key(name) {
            let alias = self.aliases.claim(name, target);
            key = format!("{name}.{alias}");
            entry["alias"] = alias.into();
        }
        let provider = self.layout.catalog.providers.iter().find(|provider| provider.source == source);
        if let Some((provider, config)) = provider.zip(self.layout.plan.targets.get(target)) {
            entry["expressions"] = self.body(&provider.block, config);
        }
        self.providers.insert(key.clone(), entry);
        self.keys.insert(target.to_owned(), key.clone());
        key
    }

    /// An element of `module_calls`. The group's providers get keys that begin with its address.
    fn call(&mut self, place: &Place<'_>, declaration: &Expression) -> Json {
        let report = place.report();
        let rekeyed = |key: &str| {
            let own = if place.resource.is_root { None } else { key.strip_prefix("module.this") };
            match own {
                Some(rest) => format!("{}{rest}", place.address),
                None if key.contains(':') => format!("{}.{key}", place.address),
                None => format!("{}:{key}", place.address),
            }
        };
        for (key, entry) in report["provider_config"].as_object().into_iter().flatten() {
            let key = rekeyed(key);
            // A module's placeholder for a provider does not replace the configuration that it is given.
            if entry["expressions"].is_object() || !self.providers.contains_key(&key) {
                let mut entry = entry.clone();
                entry["module_address"] = key.rsplit_once(':').map(|(module, _)| module).into();
                self.providers.insert(key, entry);
            }
        }
        let mut module = if report["module"].is_object() { report["module"].clone() } else { json!({}) };
        rekey(&mut module, &rekeyed);
        let groups = INPUTS.iter().filter_map(|group| declaration.at(&Path::of([*group]))?.members());
        let arguments: Json =
            groups.flatten().map(|(name, value)| (name.to_string(), self.expression(&value))).collect();
        let source = declaration.at(&Path::of(["source"])).and_then(Expression::into_plain);
        json!({ "source": source.unwrap_or_else(|| "".into()), "expressions": arguments, "module": module })
    }

    /// The expressions of a block's arguments and nested blocks.
    fn body(&self, block: &Block, declared: &Expression) -> Json {
        let mut body = Map::new();
        for (name, value) in declared.members().unwrap_or_default() {
            if value.as_plain().is_some_and(Json::is_null) {
                continue;
            }
            let written = match (block.blocks.get(&*name), block.attributes.get(&*name)) {
                (None, Some(attribute)) if attribute.is_secret() && value.as_plain().is_some() => json!({}),
                (Some(nested), _) if !matches!(value, Expression::Leaf(_)) => match nested.nesting {
                    Nesting::Single | Nesting::Group => self.body(&nested.block, &value),
                    Nesting::Map => {
                        let labelled = value.members().unwrap_or_default().into_iter();
                        labelled
                            .map(|(label, item)| (label.to_string(), self.body(&nested.block, &item)))
                            .collect()
                    }
                    Nesting::List | Nesting::Set => {
                        let items = elements(&value).unwrap_or_else(|| vec![value.clone()]);
                        items.iter().map(|item| self.body(&nested.block, item)).collect()
                    }
                },
                // No expression can stand for blocks, and a property such as `dependsOn` is not the provider's.
                (Some(_), _) | (None, None) => continue,
                (None, Some(_)) => self.expression(&value),
            };
            body.insert(name.to_string(), written);
        }
        body.into()
    }

    /// A constant, or the references of a value: for each the attribute, and then its resource.
    fn expression(&self, value: &Expression) -> Json {
        if let Some(constant) = value.as_plain() {
            return json!({ "constant_value": constant });
        }
        let mut references = Vec::new();
        value.for_each_leaf(&mut |_, operands| {
            for (position, path) in &operands.0 {
                let Some(place) = self.layout.places.get(position) else { continue };
                let attribute = match path.segments() {
                    [Segment::Key(first), Segment::Key(name), ..]
                        if place.kind.is_none() && &**first == OUTPUTS =>
                    {
                        &**name
                    }
                    [Segment::Key(name), ..] => &**name,
                    _ => "id",
                };
                references.extend([format!("{}.{attribute}", place.address), place.address.clone()]);
            }
        });
        if references.is_empty() { json!({}) } else { json!({ "references": references }) }
    }

    /// The addresses of the dependencies that a declaration does not mention.
    fn depends_on(&self, place: &Place<'_>, declaration: &Expression) -> BTreeSet<&str> {
        let mut positions: BTreeSet<usize> = place.resource.references.iter().copied().collect();
        declaration.for_each_leaf(&mut |_, operands| {
            for (position, _) in &operands.0 {
                positions.remove(position);
            }
        });
        positions
            .iter()
            .filter_map(|position| Some(self.layout.places.get(position)?.address.as_str()))
            .collect()
    }
}

/// Changes the provider keys of a module's resources, and of those in the modules that it calls.
fn rekey(module: &mut Json, rekeyed: &dyn Fn(&str) -> String) {
    for resource in module.get_mut("resources").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some(Json::String(key)) = resource.get_mut("provider_config_key") {
            *key = rekeyed(key);
        }
    }
    for (_, call) in module.get_mut("module_calls").and_then(Json::as_object_mut).into_iter().flatten() {
        if let Some(inner) = call.get_mut("module") {
            rekey(inner, rekeyed);
        }
    }
}
