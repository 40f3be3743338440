//! Checks the `parameters` section.

use super::Checker;
use crate::item::Item;
use crate::template::{Parameter, parameter_path};
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path};
use std::sync::Arc;

const PARAMETER_KEYS: [&str; 9] = [
    "type",
    "default",
    "description",
    "no_echo",
    "use_previous_value",
    "allowed_values",
    "pattern",
    "min_length",
    "max_length",
];

impl Checker<'_> {
    /// Reads the declarations. A broken one counts as declared, so that its uses are no second
    /// error.
    pub(super) fn declare_parameters(&mut self, section: Item<'_>) {
        let Some(members) = section.members() else {
            let path = Path::of(["parameters"]);
            let code = ErrorCode::WrongType;
            return self.error(section.span(), code, path, "`parameters` must be an object");
        };
        for (name, item) in members {
            self.check_chosen_name("a parameter", &name, item, &parameter_path(name.as_str()));
            let name = name.to_arc();
            let parameter = self.parameter(&name, item);
            if item.value.get("default").is_none() {
                let message =
                    format!("Parameter '{name}' has no default value and must be provided at deploy time");
                let code = ErrorCode::ParameterWithoutDefault;
                let warning = Diagnostic::warning(code, parameter_path(&name), message);
                self.report.push(item.key_span(), warning);
            }
            self.parameters.insert(name, parameter);
        }
        self.used = vec![false; self.parameters.len()];
    }

    /// Reads and checks one declaration.
    fn parameter(&mut self, name: &str, item: Item<'_>) -> Parameter {
        let path = parameter_path(name);
        if !item.value.is_object() {
            let message = "Parameter declaration must be an object";
            self.error(item.span(), ErrorCode::WrongType, path, message);
            return Parameter::default();
        }
        // Reports the unknown keys.
        self.sections("parameter", item, &path, &PARAMETER_KEYS);
        self.parameter_type(item, &path);
        let parameter = Parameter {
            default: self.text(item, &path, "default"),
            description: self.text(item, &path, "description"),
            no_echo: self.flag(item, &path, "no_echo"),
            use_previous_value: self.flag(item, &path, "use_previous_value"),
            constraints: self.constraints(item, &path),
            used: false,
        };
        if let Some(default) = item.get("default") {
            self.check_default(name, default, &parameter.constraints, parameter.no_echo, &path);
        }
        parameter
    }

    /// Reports a `type` other than `string`.
    fn parameter_type(&mut self, parameter: Item<'_>, path: &Path) {
        let Some(declared) = parameter.get("type") else { return };
        let (code, message) = match declared.value {
            Json::String(text) if text == "string" => return,
            Json::String(text) => {
                let message = format!("Parameters have the type 'string'; there is no type '{text}'");
                (ErrorCode::InvalidValue, message)
            }
            _ => (ErrorCode::WrongType, "`type` must be a string".to_owned()),
        };
        let diagnostic = Diagnostic::error(code, path.key("type"), message);
        self.report.push(declared.span(), diagnostic.hint("write `string`, or leave it out"));
    }

    /// Reads an optional member that must be a string.
    pub(super) fn text(&mut self, parameter: Item<'_>, path: &Path, key: &'static str) -> Option<Arc<str>> {
        let declared = parameter.get(key)?;
        if let Json::String(text) = declared.value {
            return Some(text.as_str().into());
        }
        self.not_a_string(declared, path.key(key), format!("`{key}` must be a string"));
        None
    }

    /// Reports a value that is not a string, with a hint if quotes would make it one.
    pub(super) fn not_a_string(&mut self, item: Item<'_>, path: Path, message: impl Into<String>) {
        let mut diagnostic = Diagnostic::error(ErrorCode::WrongType, path, message);
        diagnostic.hint =
            matches!(item.value, Json::Number(_) | Json::Bool(_)).then(|| "quote it".to_owned());
        self.report.push(item.span(), diagnostic);
    }

    /// Reads an optional member that must be a Boolean; `false` if it is absent or invalid.
    fn flag(&mut self, parameter: Item<'_>, path: &Path, key: &'static str) -> bool {
        let Some(declared) = parameter.get(key) else { return false };
        declared.value.as_bool().unwrap_or_else(|| {
            let message = format!("`{key}` must be a boolean");
            self.error(declared.span(), ErrorCode::WrongType, path.key(key), message);
            false
        })
    }

    /// Notes which parameters are used, and warns of those that are not and of doubtful defaults.
    pub(super) fn check_parameter_uses(&mut self, section: Item<'_>) {
        for ((name, parameter), used) in self.parameters.iter_mut().zip(&self.used) {
            parameter.used = *used;
            let Some(item) = section.get(name) else { continue };
            if !used {
                let message = format!("Parameter '{name}' is declared but nothing uses it");
                let code = ErrorCode::UnusedParameter;
                let warning = Diagnostic::warning(code, parameter_path(name), message);
                self.report.push(item.key_span(), warning);
            }
            if parameter.use_previous_value
                && let Some(default) = item.get("default")
            {
                let message =
                    format!("Parameter '{name}' has a default, so `use_previous_value` has no effect");
                let path = parameter_path(name).key("default");
                let warning = Diagnostic::warning(ErrorCode::InvalidValue, path, message)
                    .hint("an update that omits the parameter gets the default. To keep its value, remove `default`");
                self.report.push(default.key_span(), warning);
            }
            if parameter.no_echo
                && let Some(default) = item.get("default")
            {
                let message = format!(
                    "Parameter '{name}' is `no_echo`, but its default can be read by everyone who can read the \
                     template"
                );
                let path = parameter_path(name).key("default");
                let warning = Diagnostic::warning(ErrorCode::ExposedCredential, path, message);
                self.report.push(default.key_span(), warning);
            }
        }
    }
}
