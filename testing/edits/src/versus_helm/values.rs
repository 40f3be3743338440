//! A chart's values, and random edits of them.

use super::words::mark;
use crate::Dice;
use serde_json::{Value, json};

/// The keys that lead to a value.
type Path = Vec<String>;

/// The values that a user has set: the first ones, and the edits that have not been undone.
#[derive(Clone, Debug)]
pub(super) struct Values {
    first: Value,
    settings: Vec<(Path, Value)>,
}

impl Values {
    pub(super) fn new(first: Value) -> Self {
        Self { first, settings: Vec::new() }
    }

    pub(super) fn to_json(&self) -> Value {
        let mut values = if self.first.is_object() { self.first.clone() } else { json!({}) };
        for (path, value) in &self.settings {
            *path.iter().fold(&mut values, |parent, key| &mut parent[key]) = value.clone();
        }
        values
    }

    pub(super) fn to_pkl(&self) -> String {
        pkl(&self.to_json())
    }
}

fn pkl(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("List({})", items.iter().map(pkl).collect::<Vec<_>>().join(", ")),
        Value::Object(members) => {
            let entries = members.iter().map(|(key, member)| format!("{}, {}", json!(key), pkl(member)));
            format!("Map({})", entries.collect::<Vec<_>>().join(", "))
        }
        _ => value.to_string(),
    }
}

/// One change of the values.
pub(super) struct Edit {
    pub(super) description: String,
    /// The value that is set, or no longer set.
    pub(super) value: Value,
    /// The text that only this edit can have put into the values; `None` if it undoes another.
    pub(super) mark: Option<String>,
    /// The values after the edit.
    pub(super) values: Values,
}

/// Draws edits from a chart's own `values.yaml`.
pub(super) struct Editor {
    dice: Dice,
    defaults: Value,
    /// The templates that generate values.
    generating: Vec<String>,
    /// The paths that those templates name and that have not been drawn.
    near_generated: Vec<Path>,
    /// The other paths that have not been drawn.
    others: Vec<Path>,
    drawn: usize,
}

impl Editor {
    pub(super) fn new(seed: u64, defaults: Value, generating: Vec<String>) -> Self {
        let dice = Dice::new(seed);
        Self { dice, defaults, generating, near_generated: Vec::new(), others: Vec::new(), drawn: 0 }
    }

    /// The next edit; `None` if the chart has no value that can be edited.
    pub(super) fn draw(&mut self, values: &Values) -> Option<Edit> {
        let mut values = values.clone();
        // An undo is always used, and most other edits are not, since they change no object.
        if self.dice.one_in(12)
            && let Some((path, value)) = self.dice.take(&mut values.settings)
        {
            let description = format!("undo {} = {:.80}", path.join("."), value.to_string());
            return Some(Edit { description, value, mark: None, values });
        }
        if self.near_generated.is_empty() && self.others.is_empty() {
            self.refill();
        }
        let is_near = self.others.is_empty() || !self.near_generated.is_empty() && self.dice.one_in(2);
        let path = self.dice.take(if is_near { &mut self.near_generated } else { &mut self.others })?;
        self.drawn += 1;
        let mark = mark(self.drawn);
        let set = values.to_json();
        let old = [&set, &self.defaults]
            .into_iter()
            .find_map(|root| path.iter().try_fold(root, |parent, key| parent.get(key)))?;
        let key = path.last()?.clone();
        let value = changed(&key, old, &mark).unwrap_or_else(|| json!(mark));
        let description = format!("set {} = {:.80}", path.join("."), value.to_string());
        values.settings.retain(|(earlier, _)| *earlier != path);
        values.settings.push((path, value.clone()));
        Some(Edit { description, value, mark: Some(mark), values })
    }

    fn refill(&mut self) {
        let mut paths = Vec::new();
        collect_paths(&self.defaults, &[], &mut paths);
        for path in paths {
            let name = path[path.len().saturating_sub(2)..].join(".");
            let is_password = name.to_lowercase().ends_with("password");
            if is_password || self.generating.iter().any(|template| template.contains(&format!(".{name}"))) {
                self.near_generated.push(path);
            } else {
                self.others.push(path);
            }
        }
    }
}

fn collect_paths(value: &Value, parent: &[String], paths: &mut Vec<Path>) {
    for (key, member) in value.as_object().into_iter().flatten() {
        let path = [parent, std::slice::from_ref(key)].concat();
        // Such an edit would only name a namespace that does not exist.
        if key.to_lowercase().contains("namespace") {
            continue;
        }
        if changed(key, member, "").is_some() {
            paths.push(path);
        } else {
            collect_paths(member, &path, paths);
        }
    }
}

/// Another value that is likely to be valid for a key; `None` if its shape is unknown.
fn changed(key: &str, old: &Value, mark: &str) -> Option<Value> {
    let key = key.to_lowercase();
    let ends_with = |endings: &[&str]| endings.iter().any(|ending| key.ends_with(*ending));
    match old {
        Value::Bool(flag) => Some(json!(!flag)),
        // From a file Helm reads a million as `1e+06`, which Formwork deliberately avoids.
        Value::Number(number) => number.as_i64().filter(|old| *old < 999_999).map(|old| json!(old + 1)),
        Value::String(text) => changed_text(text, mark).map(Value::from),
        Value::Null if ends_with(&["name", "password", "tag"]) => Some(json!(mark)),
        Value::Object(members) if ends_with(&["labels", "annotations", "nodeselector", "env"]) => {
            let mut members = members.clone();
            members.insert(mark.to_owned(), json!(mark));
            Some(Value::Object(members))
        }
        Value::Array(items) => {
            let item = if ends_with(&["env", "envs", "envvars"]) {
                json!({"name": mark, "value": mark})
            } else if ends_with(&["tolerations"]) {
                json!({"key": mark, "operator": "Exists"})
            } else if ends_with(&["args", "flags"]) || items.first().is_some_and(Value::is_string) {
                json!(mark)
            } else {
                return None;
            };
            Some(items.iter().cloned().chain([item]).collect())
        }
        _ => None,
    }
}

fn changed_text(text: &str, mark: &str) -> Option<String> {
    let unit = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    if let Ok(amount) = text[..text.len() - unit.len()].parse::<u32>()
        && unit.chars().all(|letter| letter.is_ascii_alphabetic())
    {
        return Some(format!("{}{unit}", u64::from(amount) + 1));
    }
    // A word with a capital is most likely one of a few that Kubernetes allows.
    let is_enumerated = text.starts_with(|letter: char| letter.is_ascii_uppercase())
        && text.chars().all(|letter| letter.is_ascii_alphabetic());
    match text {
        "" => Some(mark.to_owned()),
        "IfNotPresent" => Some("Always".to_owned()),
        "Always" => Some("IfNotPresent".to_owned()),
        "ClusterIP" => Some("NodePort".to_owned()),
        _ if is_enumerated => None,
        _ if text.contains('\n') => Some(format!("{text}\n# {mark}\n")),
        _ => Some(format!("{text}-{mark}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_keep_the_shape_of_each_value_and_can_be_undone() {
        let defaults =
            json!({"db": {"host": "db", "size": "8Gi", "on": true}, "podLabels": {}, "volumes": []});
        let mut editor = Editor::new(1, defaults, vec!["{{ .Values.db.host }}".to_owned()]);
        let mut values = Values::new(json!({"first": [1]}));
        let mut descriptions = String::new();
        for _ in 0..100 {
            let edit = editor.draw(&values).unwrap();
            descriptions.push_str(&edit.description);
            values = edit.values;
        }
        for expected in
            ["db.host = \"db-mark", "db.size = \"9Gi\"", "db.on = false", "podLabels = {\"mark", "undo"]
        {
            assert!(descriptions.contains(expected), "{expected}: {descriptions}");
        }
        assert!(!descriptions.contains("volumes"));
        assert!(values.to_pkl().starts_with("Map(\"first\", List(1)"));
    }
}
