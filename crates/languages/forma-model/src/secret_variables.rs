//! Hides the variables of a forma that are not marked as secret, but are used as secrets.

use crate::dependent::marked;
use crate::forma::Forma;
use crate::implied::children;
use crate::inputs::add_scalars;
use crate::literals::without_prefix;
use crate::wire::MASK;
use formwork_core_model::json::edit_scalars;
use formwork_core_model::setting_names::{OBJECT_NAMES, is_only_credential, shows_destination};
use formwork_core_model::{Expr, ExprLeaf, Json, Part, Path, Secret, Segment, as_text};
use formwork_secret::{REDACTED, Redactor, may_be_word, repeats_variable};
use indexmap::IndexMap;
use std::borrow::Cow;
use std::sync::Arc;

/// The scalars of a forma, as text.
#[derive(Default)]
struct Texts {
    secret: Vec<String>,
    public: Vec<String>,
}

impl Forma {
    /// The variables as they may be shown. A value is masked if a secret contains it, and nothing public does.
    pub(crate) fn shown_variables(&self) -> IndexMap<Arc<str>, Json> {
        let mut variables = self.properties.clone();
        if variables.is_empty() {
            return variables;
        }
        let texts = self.texts();
        for variable in variables.values_mut() {
            for key in ["Value", "Default"] {
                if let Some(value) = variable.get_mut(key) {
                    texts.mask(value);
                }
            }
        }
        variables
    }

    /// The texts that the masked form hides: those in secrets, and the values of variables that only secrets contain.
    pub fn hidden_texts(&self) -> Vec<Secret<String>> {
        let texts = self.texts();
        let mut values = Vec::new();
        for variable in self.properties.values() {
            add_scalars(&variable["Value"], &mut values);
        }
        values.retain(|value| texts.is_only_secret(value));
        texts.secret.iter().chain(&values).map(|text| Secret::new(without_prefix(text).to_owned())).collect()
    }

    /// Makes secret each property, output and target's setting that repeats a secret environment variable: one that is a whole
    /// secret elsewhere, or a part of one and named like a credential. `variables` has the names and values of all that were read.
    pub fn mark_copies(&mut self, variables: &[(&str, &str)]) {
        if variables.is_empty() {
            return;
        }
        let texts = self.texts();
        let mut copied = Redactor::new();
        for &(name, value) in variables {
            let is_used =
                |secret: &String| secret == value || is_only_credential(name) && secret.contains(value);
            // A weak password may equal a user's name by chance.
            let is_shared =
                may_be_word(value) && variables.iter().filter(|(_, other)| *other == value).count() > 1;
            if texts.secret.iter().any(is_used) && !is_shared && !self.shows_anyway(value) {
                copied.add(&Secret::new(value.to_owned()));
            }
        }
        if copied.is_empty() {
            return;
        }
        let properties = self.resources.iter_mut().map(|resource| &mut resource.properties);
        let outputs = self.stacks.iter_mut().flat_map(|stack| stack.outputs.values_mut());
        for value in properties.chain(outputs).chain(self.outputs.values_mut()) {
            *value = with_secret_copies(std::mem::take(value), &copied);
        }
        // A setting that merely became a secret would look changed, which may replace its target.
        for target in &mut self.targets {
            add_copying_keys(&target.config, &[], &copied, &mut target.secret_keys);
        }
    }

    /// Whether a text is in the source, or in the name of a resource or of its object.
    fn shows_anyway(&self, text: &str) -> bool {
        let mut names = Vec::new();
        for resource in &self.resources {
            names.push(resource.label.to_string());
            for (key, value) in resource.properties.members().unwrap_or_default() {
                if resource.schema.identifies(&key) || OBJECT_NAMES.contains(&&*key) {
                    add_literals(&value, &mut names);
                }
            }
        }
        names.iter().any(|name| name.contains(text))
            || self.source_map.files.iter().any(|file| file.text.contains(text))
    }

    fn texts(&self) -> Texts {
        let mut texts = Texts::default();
        for resource in &self.resources {
            texts.add(&resource.properties, &resource.shown_properties());
            texts.public.push(resource.label.to_string());
        }
        for target in &self.targets {
            texts.add(&target.config, &target.shown_config());
            texts.public.push(target.label.to_string());
        }
        for output in self.all_outputs() {
            texts.add(output.value, output.value);
        }
        texts.public.extend(self.stacks.iter().map(|stack| stack.label.to_string()));
        texts
    }
}

impl Texts {
    /// Adds a declared value. `shown` is the same with a secret wherever its type implies one.
    fn add(&mut self, declared: &Expr, shown: &Expr) {
        match shown {
            Expr::Plain(value) => add_scalars(value, &mut self.public),
            Expr::Leaf(leaf) if is_secret(leaf) => add_literals(declared, &mut self.secret),
            Expr::Leaf(_) => add_literals(declared, &mut self.public),
            Expr::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.add(&declared.child(&Segment::Index(index)).unwrap_or_default(), item);
                }
            }
            Expr::Object(members) => {
                for (name, member) in members {
                    self.add(&declared.child(&Segment::Key(Arc::clone(name))).unwrap_or_default(), member);
                }
            }
        }
    }

    /// Masks each string and number in a value that occurs only in secrets.
    fn mask(&self, value: &mut Json) {
        edit_scalars(value, &|scalar| {
            if (scalar.is_string() || scalar.is_number()) && self.is_only_secret(&as_text(scalar)) {
                *scalar = MASK.into();
            }
        });
    }

    /// Whether some secret contains `text`, and no public text does.
    fn is_only_secret(&self, text: &str) -> bool {
        // The redactor also finds the usual encodings, such as Base64.
        let mut redactor = Redactor::new();
        redactor.add(&Secret::new(text.to_owned()));
        let is_in_secret =
            |secret: &String| secret.contains(text) || matches!(redactor.redact(secret), Cow::Owned(_));
        let is_in_public = |public: &String| repeats_variable(public, text);
        !text.is_empty() && self.secret.iter().any(is_in_secret) && !self.public.iter().any(is_in_public)
    }
}

/// A value in which each string that contains one of the `secrets` is secret.
fn with_secret_copies(value: Expr, secrets: &Redactor) -> Expr {
    match &value {
        Expr::Leaf(leaf) if is_secret(leaf) => value,
        Expr::Leaf(_) | Expr::Plain(Json::String(_)) => {
            let mut texts = Vec::new();
            add_literals(&value, &mut texts);
            let is_copy = texts.iter().any(|text| secrets.redact(text) != *text);
            if is_copy { marked(&value, None, &Path::root(), &mut Vec::new()) } else { value }
        }
        _ => children(value, &|_, child| with_secret_copies(child, secrets)),
    }
}

/// Adds the keys that lead to each setting with one of the `secrets`, unless that is all of an address, a region or the like.
fn add_copying_keys(value: &Expr, keys: &[String], secrets: &Redactor, found: &mut Vec<Vec<String>>) {
    if let Expr::Plain(Json::String(text)) = value {
        let redacted = secrets.redact(text);
        let is_destination = redacted == REDACTED && keys.last().is_some_and(|key| shows_destination(key));
        if redacted != *text && !is_destination && !found.iter().any(|known| known == keys) {
            found.push(keys.to_vec());
        }
    }
    for item in (0..).map_while(|index| value.child(&Segment::Index(index))) {
        add_copying_keys(&item, keys, secrets, found);
    }
    for (key, member) in value.members().unwrap_or_default() {
        add_copying_keys(&member, &[keys, &[key.to_string()]].concat(), secrets, found);
    }
}

/// Whether the masked form of a forma hides a leaf.
fn is_secret(leaf: &ExprLeaf) -> bool {
    match leaf {
        ExprLeaf::Once(inner) => matches!(&**inner, Expr::Leaf(leaf) if is_secret(leaf)),
        _ => leaf.states_secret(),
    }
}

/// Adds all that the source spells out in a value.
fn add_literals(value: &Expr, texts: &mut Vec<String>) {
    match value {
        Expr::Plain(value) => add_scalars(value, texts),
        Expr::Array(items) => items.iter().for_each(|item| add_literals(item, texts)),
        Expr::Object(members) => members.values().for_each(|member| add_literals(member, texts)),
        Expr::Leaf(ExprLeaf::Secret(secret)) => add_scalars(secret.expose(), texts),
        Expr::Leaf(ExprLeaf::Once(inner)) => add_literals(inner, texts),
        Expr::Leaf(ExprLeaf::Template(parts)) => add_parts(parts, texts),
        Expr::Leaf(ExprLeaf::Formula(formula, parts)) => {
            texts.push(formula.program().to_string());
            add_parts(parts, texts);
        }
        Expr::Leaf(ExprLeaf::Ref(_) | ExprLeaf::KeepPrevious) => {}
    }
}

/// Adds the literal text and the secrets of a template's or formula's parts.
fn add_parts(parts: &[Part], texts: &mut Vec<String>) {
    for part in parts {
        match part {
            Part::Text(text) => texts.push(text.to_string()),
            Part::Secret(secret) => add_scalars(secret.expose(), texts),
            Part::Ref(_) => {}
        }
    }
}
