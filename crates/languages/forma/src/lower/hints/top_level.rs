//! Explains the top-level members that a forma cannot have, or that Formwork does not read.

use super::{code_at, split_line};
use crate::lower::classes::ClassRole;
use crate::lower::{Stop, Walk};
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Path, Suggest};
use pkl_core::{Detail, SourcePlace};
use std::sync::Arc;

/// The top-level members that declare something. Pkl's own `output` is not one of them.
pub(super) const DECLARING: [&str; 4] = ["forma", "description", "properties", "outputs"];

const EXTENDS: &str = "write `extends` in place of `amends` at the top of the file";

/// The hint for a property that a module sets, although the module `amended` has none of that name.
pub(super) fn unknown_when_amending(
    name: &str,
    amended: &str,
    similar: &[Arc<str>],
    place: &SourcePlace,
) -> Option<String> {
    if code_at(place).trim_matches('`') != name || !is_top_level(place) {
        return None;
    }
    let is_direct = amended == "formae.Forma";
    let hint = match Suggest::default().nearest(name, DECLARING) {
        Some("outputs") if name == "outputs" => EXTENDS.to_owned(),
        Some("outputs") => format!("did you mean `outputs`? For that, also {EXTENDS}"),
        Some(near) if is_direct => return Some(format!("did you mean `{near}`?")),
        _ if is_direct || similar.is_empty() => format!("to add a property, {EXTENDS}"),
        _ => return None,
    };
    Some(if is_direct { hint } else { format!("{hint}\nonly an `open module` can be extended") })
}

/// Whether a place is outside every object, as far as its line tells.
fn is_top_level(place: &SourcePlace) -> bool {
    let before = split_line(place).0;
    !before.starts_with(char::is_whitespace) && !before.contains('{')
}

/// The hint for a class, a function or a typed property in a module that amends another.
pub(super) fn needs_extends(detail: &Detail, place: &SourcePlace) -> Option<String> {
    (*detail == Detail::NonLocalDeclaration || is_top_level(place)).then(|| EXTENDS.to_owned())
}

/// Whether an error is about a value or a member that does not fit Pkl's own `output`.
fn is_about_output(detail: &Detail) -> bool {
    let class = match detail {
        Detail::UnknownMember { owner: Some(owner), .. } => &owner.name,
        Detail::WrongType { expected: class, .. } | Detail::MisplacedMember { class, .. } => class,
        _ => return false,
    };
    &**class == "ModuleOutput"
}

/// The hint for a top-level member that Formwork does not read.
pub(in crate::lower) fn unread_hint(name: &str) -> String {
    match (name, Suggest::default().nearest(name, DECLARING)) {
        (_, Some(near)) => format!("did you mean `{near}`?"),
        ("variable" | "variables" | "vars" | "inputs" | "parameters", _) => {
            "for input variables, declare `class Settings { … }` and `properties: Settings`".to_owned()
        }
        ("locals", _) => "declare each value at the top level: `local name = value`".to_owned(),
        _ => "if it is a helper value, mark it `local` or `hidden`; a resource must be in `forma { }`"
            .to_owned(),
    }
}

/// The detail for a top-level member that is a misspelling of one which Formwork reads.
pub(in crate::lower) fn unread_detail(name: &str) -> Option<DiagnosticDetail> {
    let near = Suggest::default().nearest(name, DECLARING).filter(|near| *near != name)?;
    Some(DiagnosticDetail::MisspeltName { name: name.into(), meant: vec![near.into()] })
}

impl Walk<'_, '_, '_> {
    /// Warns of an `output` that is meant as `outputs`. Formwork never evaluates Pkl's `output`, so its errors would
    /// go unnoticed.
    pub(super) fn check_output(&mut self) -> Result<(), Stop> {
        let module = self.filled_module()?;
        let code = self.session.code_of_property(module, "output");
        let Some(span) = code.and_then(|code| self.sources.own_name(self.session, code)) else {
            return Ok(());
        };
        let is_misspelt = match self.session.probe_property(module, "output") {
            Ok(output) => {
                let value = self.session.probe_property(output, "value").ok();
                let role = value.and_then(|value| self.role_of(value));
                matches!(role, Some(ClassRole::Reference | ClassRole::Embedded))
            }
            Err(error) => error.detail().is_some_and(is_about_output),
        };
        if is_misspelt {
            let message = "`output` is ignored: it only sets how `pkl eval` prints the module";
            let warning = Diagnostic::warning(ErrorCode::UnknownKey, Path::root(), message);
            let detail =
                DiagnosticDetail::MisspeltName { name: "output".into(), meant: vec!["outputs".into()] };
            self.push(warning.at(self.place(span)).hint("did you mean `outputs`?").detail(detail));
        }
        Ok(())
    }
}
