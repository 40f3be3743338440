//! Random templates over all types of the platform, and random edits of them.
//!
//! `choices.json` has the values of each property, with the types in the order of their references. A key that ends with `!`
//! is always declared, and one that begins with `+` stands for several properties. In a value, `@TYPE` is a reference and
//! `#` a name.

use formwork_control::JsonMap;
use formwork_core_model::Json;
use formwork_platform::Platform;
use serde_json::json;

/// The name of the objects that exist beside the formation.
pub(super) const TAKEN: &str = "taken";

pub(super) struct Generator {
    state: u64,
    choices: JsonMap,
    /// The number of logical ids that it has made.
    labels: usize,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self { state: seed, choices: serde_json::from_str(include_str!("choices.json")).unwrap(), labels: 0 }
    }

    /// A number below `bound`, by SplitMix64.
    fn below(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 33).unwrap() % bound
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        (!all.is_empty()).then(|| all[self.below(all.len())].clone())
    }

    fn types(&self) -> Vec<String> {
        self.choices.keys().cloned().collect()
    }

    /// The resources of a first template.
    pub(super) fn resources(&mut self) -> JsonMap {
        let mut resources = JsonMap::new();
        for type_name in self.types() {
            for _ in 0..[0, 1, 1, 1, 1, 2][self.below(6)] {
                self.add(&mut resources, &type_name, false);
            }
        }
        resources
    }

    /// The resources after a few edits, some of which cannot be deployed. Consecutive turns go through all types.
    pub(super) fn edited(&mut self, resources: &JsonMap, turn: usize) -> JsonMap {
        let mut resources = resources.clone();
        for type_name in self.types().iter().cycle().skip(turn * 3 % self.choices.len()).take(3) {
            if let Some(label) = self.pick(&labels_of(&resources, type_name)) {
                self.redeclare(&mut resources, &label);
            }
        }
        for _ in 0..=self.below(5) {
            let labels: Vec<String> = resources.keys().cloned().collect();
            let Some(label) = self.pick(&labels) else { break };
            match self.below(8) {
                0 => {
                    let type_name = resources[&label]["type"].as_str().unwrap().to_owned();
                    self.add(&mut resources, &type_name, true);
                }
                1 => self.remove(&mut resources, &label),
                2 => {
                    // A reference to these blocks their delete.
                    let used = ["secret", "guardrail", "model_route"].map(|name| labels_of(&resources, name));
                    if let Some(label) = self.pick(&used.concat()) {
                        self.remove(&mut resources, &label);
                    }
                }
                3 => {
                    let has_alias = self.below(2) == 0;
                    resources = relabelled(&resources, &label, has_alias);
                }
                _ => self.redeclare(&mut resources, &label),
            }
        }
        resources
    }

    /// Gives a resource other properties, only more, or one other value. With several immutable properties, as in a
    /// quota, a wholly new declaration is nearly always refused.
    fn redeclare(&mut self, resources: &mut JsonMap, label: &str) {
        let type_name = resources[label]["type"].as_str().unwrap().to_owned();
        let Some(mut properties) = self.properties(resources, &type_name, label, true) else { return };
        let old = resources[label]["properties"].as_object().unwrap().clone();
        let edited: JsonMap = match self.below(3) {
            0 => properties.clone().into_iter().chain(old).collect(),
            1 => {
                let mut changes = Vec::from_iter(properties.clone());
                changes.retain(|(key, value)| old.get(key) != Some(value));
                old.into_iter().chain(self.pick(&changes)).collect()
            }
            _ => properties.clone(),
        };
        if is_valid(&type_name, &edited) {
            properties = edited;
        }
        resources[label]["properties"] = Json::Object(properties);
    }

    fn add(&mut self, resources: &mut JsonMap, type_name: &str, may_collide: bool) {
        self.labels += 1;
        let label = format!("{}{}", type_name.replace('_', ""), self.labels);
        if let Some(properties) = self.properties(resources, type_name, &label, may_collide) {
            resources.insert(label, json!({ "type": type_name, "properties": properties }));
        }
    }

    /// Removes a resource. Each reference to it is omitted or set to `null`, or else its resource goes too.
    fn remove(&mut self, resources: &mut JsonMap, label: &str) {
        resources.shift_remove(label);
        let reference = json!({ "ref": label }).to_string();
        let others: Vec<String> = resources.keys().cloned().collect();
        for other in others {
            let Some(resource) = resources.get_mut(&other) else { continue };
            let type_name = resource["type"].as_str().unwrap().to_owned();
            let properties = resource["properties"].as_object_mut().unwrap();
            let before = properties.clone();
            if self.below(2) == 0 {
                properties.retain(|_, value| !value.to_string().contains(&reference));
            } else {
                for value in properties.values_mut().filter(|value| value.to_string().contains(&reference)) {
                    *value = Json::Null;
                }
            }
            if *properties != before && !is_valid(&type_name, properties) {
                self.remove(resources, &other);
            }
        }
    }

    /// Properties that are valid by themselves, if it finds some.
    fn properties(
        &mut self,
        resources: &JsonMap,
        type_name: &str,
        label: &str,
        may_collide: bool,
    ) -> Option<JsonMap> {
        let mut names = vec![label.to_owned(); 6];
        if may_collide {
            names.push(TAKEN.to_owned());
            names.extend(labels_of(resources, type_name));
        }
        let choices = self.choices[type_name].as_object().unwrap().clone();
        (0..10).find_map(|_| {
            let name = self.pick(&names)?;
            let mut properties = JsonMap::new();
            for (key, values) in &choices {
                let is_needed = key.ends_with('!');
                if !is_needed && self.below(5) < 3 {
                    continue;
                }
                let choice = self.pick(values.as_array()?)?;
                match self.filled(choice, resources, &name) {
                    Some(Json::Object(several)) if key.starts_with('+') => properties.extend(several),
                    Some(value) => {
                        properties.insert(key.trim_end_matches('!').to_owned(), value);
                    }
                    None if is_needed => return None,
                    None => {}
                }
            }
            is_valid(type_name, &properties).then_some(properties)
        })
    }

    /// A choice with its references and names; `None` if there is nothing to refer to.
    fn filled(&mut self, choice: Json, resources: &JsonMap, name: &str) -> Option<Json> {
        match choice {
            Json::String(text) => match text.strip_prefix('@') {
                Some(type_name) => Some(json!({ "ref": self.pick(&labels_of(resources, type_name))? })),
                None => Some(text.replace('#', name).into()),
            },
            Json::Array(items) => items.into_iter().map(|item| self.filled(item, resources, name)).collect(),
            Json::Object(members) => {
                let member = |(key, value): (String, Json)| Some((key, self.filled(value, resources, name)?));
                members.into_iter().map(member).collect::<Option<JsonMap>>().map(Json::Object)
            }
            other => Some(other),
        }
    }
}

fn labels_of(resources: &JsonMap, type_name: &str) -> Vec<String> {
    let of_type = resources.iter().filter(|(_, resource)| resource["type"] == type_name);
    of_type.map(|(label, _)| label.clone()).collect()
}

fn relabelled(resources: &JsonMap, label: &str, has_alias: bool) -> JsonMap {
    let new = format!("{label}new");
    let text = json!(resources).to_string();
    let text = text.replace(&json!({ "ref": label }).to_string(), &json!({ "ref": new }).to_string());
    let mut resources: JsonMap = serde_json::from_str(&text).unwrap();
    let mut resource = resources.shift_remove(label).unwrap();
    if has_alias && resource.get("alias").is_none() {
        resource["alias"] = label.into();
    }
    resources.insert(new, resource);
    resources
}

fn is_valid(type_name: &str, properties: &JsonMap) -> bool {
    !Platform::check(&type_name.into(), &with_ids(json!(properties)), &[]).has_errors()
}

/// A value with a string in place of each reference.
fn with_ids(value: Json) -> Json {
    match value {
        Json::Object(members) if members.contains_key("ref") => "id".into(),
        Json::Object(members) => members.into_iter().map(|(key, member)| (key, with_ids(member))).collect(),
        Json::Array(items) => items.into_iter().map(with_ids).collect(),
        other => other,
    }
}
