//! Reads the values of a root's variables from its properties. Nothing here does I/O.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::group::variable_file_order;
use formwork_core_model::{Expr, ExprLeaf, Json, Path, Ref, Secret, as_text, same};
use formwork_hcl::{SplitFile, is_shallow, split_variable_file};
use serde_json::Map;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

/// The properties in which a forma sets variables.
pub(super) const INPUTS: [&str; 2] = ["inputs", "secretInputs"];
/// The properties with the `TF_VAR_*`: as `NAME=VALUE` in Base64, and those of sensitive variables as they are.
pub(super) const PUBLIC_ENVIRONMENT: &str = "environmentInputs";
pub(super) const SECRET_ENVIRONMENT: &str = "secretEnvironmentInputs";
/// The property with the variable files, in Base64.
pub(super) const FILES: &str = "variableFiles";

/// The value of a variable. It has no `Debug`, since it may be secret.
#[derive(Clone, PartialEq)]
pub(super) enum Value {
    /// The text of a `TF_VAR_*`.
    Text(String),
    Literal(Json),
    Reference(Ref),
    /// Any other expression.
    Computed,
}

impl Value {
    /// Whether it is there to be read, without resolving anything.
    pub(super) fn is_known(&self) -> bool {
        matches!(self, Self::Text(_) | Self::Literal(_))
    }

    /// Whether two values are certainly equal. With `is_parsed`, a text is an expression.
    pub(super) fn equals(&self, other: &Self, is_parsed: bool) -> bool {
        let (Some(left), Some(right)) = (self.json(is_parsed), other.json(is_parsed)) else {
            return self == other && *self != Self::Computed;
        };
        // A text cannot say whether it is a string, a number or a Boolean.
        let has_text = matches!(self, Self::Text(_)) || matches!(other, Self::Text(_));
        let is_scalar = |value: &Json| value.is_string() || value.is_number() || value.is_boolean();
        same(&left, &right)
            || has_text && is_scalar(&left) && is_scalar(&right) && as_text(&left) == as_text(&right)
    }

    fn json(&self, is_parsed: bool) -> Option<Json> {
        match self {
            Self::Text(text) if is_parsed => {
                let (values, _) = split("", &format!("value = (\n{text}\n)\n"), &|_| true)?;
                values.get("value").cloned()
            }
            Self::Text(text) => Some(text.as_str().into()),
            Self::Literal(value) => Some(value.clone()),
            Self::Reference(_) | Self::Computed => None,
        }
    }
}

/// The values in a root's properties, by their sources. A later source takes precedence.
#[derive(Default)]
pub(super) struct Values {
    pub(super) environment: BTreeMap<String, String>,
    pub(super) in_files: Map<String, Json>,
    pub(super) inputs: BTreeMap<String, Value>,
    /// The keys and the texts of the files that have more than literals. They may set any variable that they mention.
    unread_files: Vec<(String, String)>,
}

impl Values {
    pub(super) fn from_expr(properties: &Expr) -> Self {
        let mut values = Self::default();
        for (name, encoded) in mapping(properties, PUBLIC_ENVIRONMENT).unwrap_or_default() {
            let assignment = decoded(&encoded).unwrap_or_default();
            let text = assignment.split_once('=').unwrap_or_default().1;
            values.environment.insert(name, text.to_owned());
        }
        for (name, text) in mapping(properties, SECRET_ENVIRONMENT).unwrap_or_default() {
            values.environment.insert(name, as_text(&text));
        }
        for (key, text) in files(properties).unwrap_or_default() {
            match split(&key, &text, &|_| true) {
                Some((own, _)) => values.in_files.extend(own),
                None => values.unread_files.push((key, text)),
            }
        }
        for (name, input) in INPUTS.into_iter().filter_map(|group| members(properties, group)).flatten() {
            let value = match input {
                Expr::Leaf(ExprLeaf::Ref(reference)) => Value::Reference(reference),
                other => literal(&other).map_or(Value::Computed, Value::Literal),
            };
            values.inputs.insert(name.to_string(), value);
        }
        let nulls = properties.at(&Path::of(["nullInputs"])).and_then(Expr::into_plain).unwrap_or_default();
        for name in nulls.as_array().into_iter().flatten() {
            values.inputs.insert(as_text(name), Value::Literal(Json::Null));
        }
        values
    }

    /// The value that a variable gets, if it is set.
    pub(super) fn get(&self, name: &str) -> Option<Value> {
        if let Some(input) = self.inputs.get(name) {
            return Some(input.clone());
        }
        if self.unread_files.iter().any(|(_, text)| text.contains(name)) {
            return Some(Value::Computed);
        }
        let in_file = self.in_files.get(name).cloned().map(Value::Literal);
        in_file.or_else(|| self.environment.get(name).cloned().map(Value::Text))
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        self.environment.keys().chain(self.in_files.keys()).chain(self.inputs.keys())
    }

    /// The names of those known values for which `given` has no known value. A reference may fail to resolve.
    pub(super) fn omitted_by(&self, given: &Self) -> Vec<String> {
        let is_known = |values: &Self, name: &str| values.get(name).is_some_and(|value| value.is_known());
        let mut names: Vec<String> =
            self.names().filter(|name| is_known(self, name) && !is_known(given, name)).cloned().collect();
        // The plugin takes the literals of such a file too.
        for file in self.unread_files.iter().filter(|file| !given.unread_files.contains(file)) {
            names.push(file.0.clone());
        }
        names
    }

    /// Whether `all` has each of these values.
    pub(super) fn are_among(&self, all: &Self) -> bool {
        let is_shared = |name: &String| {
            self.get(name).zip(all.get(name)).is_some_and(|(own, other)| own.equals(&other, false))
        };
        self.names().all(is_shared) && self.unread_files.iter().all(|file| all.unread_files.contains(file))
    }
}

/// Cuts variables out of a file that a caller has sent; `None` unless it has only literals.
pub(super) fn split(key: &str, text: &str, is_taken: &dyn Fn(&str) -> bool) -> Option<SplitFile> {
    if is_shallow(key, text) { split_variable_file(key, text, is_taken) } else { None }
}

/// The keys and the texts of a root's variable files, in Terraform's order; `None` if one cannot be read.
pub(super) fn files(properties: &Expr) -> Option<Vec<(String, String)>> {
    let mut files = Vec::new();
    for (key, encoded) in mapping(properties, FILES)? {
        files.push((key, decoded(&encoded)?));
    }
    files.sort_by(|(left, _), (right, _)| variable_file_order(left).cmp(&variable_file_order(right)));
    Some(files)
}

/// A property with its secrets in the clear, which is empty if it is absent; `None` if it has a reference.
pub(super) fn mapping(properties: &Expr, name: &str) -> Option<Map<String, Json>> {
    match literal(&properties.at(&Path::of([name])).unwrap_or_else(Expr::empty_object))? {
        Json::Object(members) => Some(members),
        Json::Null => Some(Map::new()),
        _ => None,
    }
}

/// The members of a property, which may be absent, or secret as a whole; `None` if their names are not known.
pub(super) fn members(properties: &Expr, name: &str) -> Option<Vec<(Arc<str>, Expr)>> {
    match properties.at(&Path::of([name])) {
        None | Some(Expr::Plain(Json::Null)) => Some(Vec::new()),
        Some(Expr::Leaf(ExprLeaf::Secret(whole))) => {
            let secret = |member: &Json| Expr::Leaf(ExprLeaf::Secret(Secret::new(member.clone())));
            let all = whole.expose().as_object()?;
            Some(all.iter().map(|(key, member)| (key.as_str().into(), secret(member))).collect())
        }
        Some(other) => other.members(),
    }
}

/// A value with its secrets in the clear; `None` if it has a reference.
pub(super) fn literal(value: &Expr) -> Option<Json> {
    let plain = value.try_map::<Infallible, ()>(&mut |_, leaf| match leaf {
        ExprLeaf::Secret(secret) => Ok(Some(secret.expose().clone().into())),
        _ => Err(()),
    });
    plain.ok()??.into_plain()
}

fn decoded(encoded: &Json) -> Option<String> {
    String::from_utf8(STANDARD.decode(encoded.as_str()?).ok()?).ok()
}
