//! The variables that stand for secrets, and for values of resources that are not exported.

use super::syntax::{Body, Expression, Names, aligned, quoted};
use super::typed::TypedCode;
use formwork_model::Json;

/// The names that Terraform does not allow for a variable.
const RESERVED: [&str; 8] =
    ["source", "version", "providers", "count", "for_each", "lifecycle", "depends_on", "locals"];

pub(super) struct Variable {
    /// The text from which its name is made.
    pub(super) name: String,
    pub(super) description: String,
    /// `None` if Formwork does not have it.
    pub(super) value: Option<Json>,
    pub(super) is_secret: bool,
}

#[derive(Default)]
pub(super) struct Variables {
    names: Names,
    all: Vec<Variable>,
}

impl Variables {
    /// Declares a variable, unless there is one with this description and value, and returns its code.
    pub(super) fn declare(&mut self, mut variable: Variable) -> TypedCode {
        let is_same = |known: &&Variable| {
            known.description == variable.description
                && known.value == variable.value
                && known.is_secret == variable.is_secret
        };
        let known = self.all.iter().find(is_same).map(|known| known.name.clone());
        let is_new = known.is_none();
        if RESERVED.contains(&variable.name.as_str()) {
            variable.name.push_str("_value");
        }
        variable.name = known.unwrap_or_else(|| self.names.claim("", &variable.name));
        let code = Expression::Code(format!("var.{}", variable.name));
        let typed =
            TypedCode::new(code, variable.value.clone().unwrap_or_default()).marked_if(variable.is_secret);
        if is_new {
            self.all.push(variable);
        }
        typed
    }

    /// The text of `variables.tf`.
    pub(super) fn declarations(&self) -> String {
        let declaration = |variable: &Variable| {
            let mut body = Body::default();
            body.set("description", Expression::text(&variable.description));
            if variable.value.as_ref().is_some_and(Json::is_string) {
                body.set("type", Expression::Code("string".to_owned()));
            }
            match &variable.value {
                _ if variable.is_secret => body.set("sensitive", Expression::Code("true".to_owned())),
                // A default cannot call a function, as a heredoc without a final line break does.
                Some(value) => {
                    body.set("default", Expression::Code(Expression::literal(value).laid_out("  ")));
                }
                None => {}
            }
            body.block(&format!("variable {}", quoted(&variable.name)), "")
        };
        self.all.iter().map(declaration).collect::<Vec<_>>().join("\n")
    }

    /// The text of the variable file with the secrets.
    pub(super) fn secret_values(&self) -> String {
        let secret = self.all.iter().filter(|variable| variable.is_secret);
        let assignment = |variable: &Variable| {
            Some((variable.name.clone(), Expression::literal(variable.value.as_ref()?).laid_out("")))
        };
        aligned(&secret.filter_map(assignment).collect::<Vec<_>>(), "")
    }

    /// The secret values that are strings.
    pub(super) fn secret_texts(&self) -> impl Iterator<Item = &str> {
        let secret = self.all.iter().filter(|variable| variable.is_secret);
        secret.filter_map(|variable| variable.value.as_ref()?.as_str())
    }

    /// A note for each variable without a value.
    pub(super) fn notes(&self) -> Vec<String> {
        let note = |Variable { name, description, .. }: &Variable| {
            format!(
                "the variable `{name}` ({description}) has no value: it is not stored, or cannot be read. Set `TF_VAR_{name}`"
            )
        };
        self.all.iter().filter(|variable| variable.value.is_none()).map(note).collect()
    }
}
