//! Suggests the right member when a name is not found.
//!
//! Pkl suggests any member with a similar name. Some members only say what a reference points to, and a forma that
//! reads one of those gets a constant in place of the resource's value, so they are never suggested.

use super::scopes::{Holder, Kind, Reach};
use super::{code_at, hinted, misspelt, noted, split_line, suggesting};
use crate::lower::Walk;
use crate::lower::classes::ClassRole;
use formwork_core_model::Suggest;
use pkl_core::{ClassHandle, Detail, DetailedError, ErrorCode, Handle, Key, SourcePlace, View};
use pkl_parser::ast::ObjectMemberKind;
use std::sync::Arc;

/// The members of a reference that are not properties of its resource.
const BOOKKEEPING: [&str; 8] =
    ["label", "type", "stack", "property", "visibility", "opaque", "jsonPath", "valueProperty"];

/// The properties of a resource that no author sets.
const INTERNAL: [&str; 3] = ["valueProperty", "managed", "res"];

/// The names by which other tools read a secret.
const SECRET_NAMES: [&str; 8] =
    ["value", "result", "password", "secret", "secretValue", "token", "text", "data"];

/// Properties of Pkl's strings and lists. A reference without one of them would give another value than was meant.
const COMPUTED: [&str; 12] = [
    "length", "isEmpty", "isBlank", "last", "rest", "keys", "values", "distinct", "chars", "md5", "sha1",
    "sha256",
];

/// The first line of a list of similar names, as Pkl words it.
const SIMILAR: &str = "Did you mean any of the following?";

impl Walk<'_, '_, '_> {
    /// Explains an unknown property or method.
    pub(super) fn unknown_member(
        &mut self,
        error: &DetailedError,
        place: &SourcePlace,
    ) -> Option<DetailedError> {
        let Detail::UnknownMember { name, owner, .. } = error.detail()? else { return None };
        let name = &**name;
        let Some(owner) = owner else { return self.unknown_name(error, name, place) };
        let class = &*owner.name;
        let code = code_at(place);
        // The error covers only the name if a body sets the member. A read includes its receiver.
        let is_assigned = code.trim_matches('`') == name;
        if code.strip_prefix("module.") == Some(name) && self.is_local_of_module(name, place) {
            let hint = format!("`module.` cannot read a `local`: rename `{name}`, and use that name");
            return Some(hinted(error, &hint));
        }
        if class == "formae#SecretMapAccessor" && !is_assigned {
            return Some(hinted(error, &format!("for the secret with this key, write `.at(\"{name}\")`")));
        }
        if owner.is_module && is_assigned {
            return self.module_for_class(error, place, Some(name));
        }
        let class = self.session.class_named(class)?;
        let Some(role) = self.classes.role(self.session, class) else {
            return is_assigned.then(|| self.unknown_in_block(error, name, class)).flatten();
        };
        // An instance with nothing set, whose members can be listed.
        let blank = self.session.blank(class);
        self.note_secret_inputs(blank);
        match role {
            ClassRole::Resource if is_assigned => Some(self.unknown_assigned(error, name, class)),
            ClassRole::Resource => Some(self.unknown_of_resource(error, name, blank)),
            ClassRole::Reference | ClassRole::Embedded if !is_assigned => {
                Some(self.unknown_of_reference(error, name, blank))
            }
            _ if is_assigned => self.unknown_in_block(error, name, class),
            _ => None,
        }
    }

    /// Explains a property that the body of a nested block, a configuration or a module sets, but its class lacks.
    fn unknown_in_block(
        &mut self,
        error: &DetailedError,
        name: &str,
        class: ClassHandle,
    ) -> Option<DetailedError> {
        let names = self.assignable(class);
        if let Some(near) = Suggest::default().nearest(name, names.iter().map(|name| &**name)) {
            return Some(misspelt(error, near));
        }
        let has_similar = !similar(error, |_| true).is_empty();
        (!has_similar && !names.is_empty()).then(|| noted(error, &list("its properties", &names)))
    }

    /// The properties of a class that an author sets. A hidden one often has a fixed twin with a capital, for the output.
    fn assignable(&mut self, class: ClassHandle) -> Vec<Arc<str>> {
        let all = self.session.property_names(class);
        let has_twins =
            all.iter().any(|name| all.iter().any(|other| other != name && other.eq_ignore_ascii_case(name)));
        let is_output = |name: &str| has_twins && name.starts_with(char::is_uppercase);
        let is_offered =
            |name: &str| !name.starts_with(['$', '_']) && !INTERNAL.contains(&name) && !is_output(name);
        all.iter().filter(|name| is_offered(name)).cloned().collect()
    }

    /// Whether a name is declared as a `local` at the top level of the module that a place is in.
    fn is_local_of_module(&mut self, name: &str, place: &SourcePlace) -> bool {
        let Some(module) = self.module_at(place) else { return false };
        let bindings = module.bindings(name, module.offset(place.line, place.column));
        bindings
            .iter()
            .any(|binding| binding.kind == Kind::Property { holder: Holder::Module, reach: Reach::Local })
    }

    /// Whether the innermost block around a place declares a name. Only a generator's header fails to see such a name.
    fn is_of_own_block(&mut self, name: &str, place: &SourcePlace) -> bool {
        let Some(module) = self.module_at(place) else { return false };
        let offset = module.offset(place.line, place.column);
        let around = module.ast.bodies().iter().filter(|body| body.span.contains(offset));
        around.min_by_key(|body| body.span.len()).is_some_and(|body| {
            module.ast[body.members].iter().any(|member| {
                matches!(member.kind, ObjectMemberKind::Property(id) if module.name(module.ast[id].name) == name)
            })
        })
    }

    /// Explains a name without a receiver.
    fn unknown_name(
        &mut self,
        error: &DetailedError,
        name: &str,
        place: &SourcePlace,
    ) -> Option<DetailedError> {
        if error.code == ErrorCode::UnknownProperty {
            if self.is_of_own_block(name, place) {
                let hint = format!(
                    "`...`, `for` and `when` cannot read their own block: declare `{name}` outside it"
                );
                return Some(hinted(error, &hint));
            }
            if self.has_variable(name) {
                return Some(hinted(error, &format!("for the input variable, write `properties.{name}`")));
            }
            let source = self.session.source_at(&place.uri)?;
            let is_label = |label: &str| source.contains(&format!("label = \"{label}\""));
            if let Some(label) = label_after_type(name, place).filter(|label| is_label(label)) {
                let hint = format!("write `{label}.res.PROPERTY`, where `{label}` is the resource's `local`");
                return Some(hinted(error, &hint));
            }
            if is_label(name) {
                let hint = format!(
                    "a label is not a name: declare it as `local {name} = new …`, and list `{name}` in `forma {{ }}`"
                );
                return Some(hinted(error, &hint));
            }
        }
        super::by_detail(error).or_else(|| {
            let names = similar(error, |other| other != "valueProperty" && other != "managed");
            Some(with_similar(error, &names))
        })
    }

    /// Explains a property that a resource's body sets, but its class lacks.
    fn unknown_assigned(&mut self, error: &DetailedError, name: &str, class: ClassHandle) -> DetailedError {
        let resource = self.session.blank(class);
        let settable = self.settable(resource);
        let hint = match name {
            "count" | "for_each" | "forEach" => {
                "to declare several, put the resource in `for (item in items) { … }`; for none or one, use `when`"
            }
            "depends_on" => "write `dependsOn { other }`",
            "provider" => "write `target = other.res`, where `other` is a `formae.Target`",
            "lifecycle" => "use `formwork { protect = true }`, `replaceOrder` or `ignoreChanges { … }`",
            "protect" | "retain" | "importId" | "distinct" => {
                return hinted(error, &format!("write `formwork {{ {name} = … }}`"));
            }
            _ => {
                let mut offered = self.assignable(class);
                offered.retain(|other| &**other != "type" || contains(&settable, other));
                if let Some(near) = Suggest::default().nearest(name, offered.iter().map(|other| &**other)) {
                    return misspelt(error, near);
                }
                let names = similar(error, |other| contains(&offered, other));
                if !names.is_empty() {
                    return with_similar(error, &names);
                }
                let known = match self.inputs_of(resource) {
                    Some(inputs) if inputs.is_empty() => "the module has no inputs".to_owned(),
                    Some(inputs) => list("its inputs", &inputs),
                    None => list("its properties", &settable),
                };
                return noted(error, &known);
            }
        };
        hinted(error, hint)
    }

    /// Explains a property that is read from a resource, but may belong to the reference to it.
    fn unknown_of_resource(&mut self, error: &DetailedError, name: &str, resource: Handle) -> DetailedError {
        let settable = self.settable(resource);
        let reference = self.session.probe_property(resource, "res").ok();
        let offered = reference.map_or_default(|handle| self.referable(handle));
        let meant = reference.and_then(|handle| self.meant_reference(name, handle, &offered));
        let declared = Suggest::default().nearest(name, settable.iter().map(|other| &**other).chain(["res"]));
        let hint = match (meant, declared) {
            (Some(meant), declared) if declared.is_none() || contains(&offered, name) => {
                format!("write `.res.{meant}`")
            }
            _ if name == "id" && reference.is_some() => {
                "for its id, write `.res` in place of `.id`".to_owned()
            }
            (_, Some(declared)) => return misspelt(error, declared),
            _ if offered.is_empty() => format!("use one of its properties\n{}", list("it has", &settable)),
            _ => format!("refer to one of its values through `.res`\n{}", list("`.res` has", &offered)),
        };
        hinted(error, &hint)
    }

    /// Explains a member that is read from a reference.
    fn unknown_of_reference(
        &mut self,
        error: &DetailedError,
        name: &str,
        reference: Handle,
    ) -> DetailedError {
        let offered = self.referable(reference);
        // A method is no replacement for a property, unless only its parentheses are missing.
        let is_method = |shown: &str| {
            let is_called = error.code == ErrorCode::UnknownMethod || shown.split('(').next() == Some(name);
            is_called && shown.ends_with(')') && !is_internal_method(shown)
        };
        let near = similar(error, |shown| contains(&offered, shown) || is_method(shown));
        let mut meant = self.meant_reference(name, reference, &offered);
        let hint = match meant.clone() {
            Some(meant) => format!("did you mean `{meant}`?"),
            None if name == "id" && !offered.is_empty() => "for its id, write `.res` alone".to_owned(),
            None if name == "first" => "write `.at(0)` in place of `.first`".to_owned(),
            None if name == "base64" => "write `formae.base64(…)` around the reference".to_owned(),
            None if offered.is_empty() && COMPUTED.contains(&name) => {
                format!("a reference has its value only during the apply, so Pkl cannot compute its `{name}`")
            }
            None if !near.is_empty() => {
                meant = Some(near[0].to_owned());
                format!("did you mean `{}`?", near[0])
            }
            None if error.code == ErrorCode::UnknownMethod => {
                "a reference has its value only during the apply, so Pkl's methods cannot be used on it"
                    .to_owned()
            }
            None if offered.is_empty() => {
                format!(
                    "remove `.{name}`, since this is the reference; for a key in it, write `.at(\"{name}\")`"
                )
            }
            None => "refer to one of the resource's values".to_owned(),
        };
        let hint =
            if offered.is_empty() { hint } else { format!("{hint}\n{}", list("`.res` has", &offered)) };
        suggesting(&hinted(error, &hint), meant.as_deref().as_slice())
    }

    /// The code, after `.res.`, of the value that a wrong name most likely means.
    fn meant_reference(&mut self, name: &str, reference: Handle, offered: &[Arc<str>]) -> Option<String> {
        let near = Suggest::default().nearest(name, offered.iter().map(|other| &**other));
        let holder = self.probed(reference, "valueProperty");
        let sounds_secret = SECRET_NAMES.contains(&name)
            || name.starts_with("value")
            || matches!(holder, Some(View::String(holder)) if holder.eq_ignore_ascii_case(name));
        let is_secret =
            contains(offered, "secretValue") && near.map_or(sounds_secret, |other| other == "secretValue");
        if is_secret {
            return Some(self.secret_of(reference).to_owned());
        }
        near.map(str::to_owned)
    }

    /// The code that reads the secret from a reference to the resource which holds it.
    pub(super) fn secret_of(&mut self, reference: Handle) -> &'static str {
        let secret = self.session.probe_property(reference, "secretValue").ok();
        if secret.is_some_and(|handle| self.role_of(handle).is_none()) {
            "secretValue.at(\"KEY\")"
        } else {
            "secretValue"
        }
    }

    /// The properties of a reference that refer to a value of its resource.
    pub(super) fn referable(&mut self, reference: Handle) -> Vec<Arc<str>> {
        let Ok(class) = self.session.class(reference) else { return Vec::new() };
        let base = self.session.class_named("formae#Resolvable");
        let inherited = base.map_or_default(|base| self.session.property_names(base));
        let mut names = self.session.property_names(class);
        if matches!(self.classes.role(self.session, class), Some(ClassRole::Embedded)) {
            names.clear();
        }
        names.retain(|name| {
            !name.starts_with('$') && !BOOKKEEPING.contains(&&**name) && !inherited.contains(name)
        });
        names
    }

    /// The visible properties of a resource that a forma can set, its type's own first.
    pub(super) fn settable(&mut self, resource: Handle) -> Vec<Arc<str>> {
        let Ok(View::Object(object)) = self.session.view(resource) else { return Vec::new() };
        let base = self.session.class_named("formae#Resource");
        let inherited = base.map_or_default(|base| self.session.property_names(base));
        let names = object.members.into_iter().filter_map(|member| match member.key {
            Key::Property(name) if &*name != "managed" => Some(name),
            _ => None,
        });
        let mut names: Vec<Arc<str>> = names.collect();
        names.sort_by_key(|name| inherited.contains(name));
        names
    }
}

/// The label in what looks like one of Terraform's references: `p` in `random_pet.p.id`.
fn label_after_type<'p>(name: &str, place: &'p SourcePlace) -> Option<&'p str> {
    let (label, _) = split_line(place).1.strip_prefix(name)?.strip_prefix('.')?.split_once('.')?;
    (name.contains('_') && label != "res" && super::is_path(label)).then_some(label)
}

pub(super) fn contains(names: &[Arc<str>], name: &str) -> bool {
    names.iter().any(|other| &**other == name)
}

/// Formats names as the note `title: a, b`.
pub(super) fn list(title: &str, names: &[Arc<str>]) -> String {
    format!("{title}: {}", names.join(", "))
}

/// Whether a method, as Pkl displays it, is one that should not be suggested for a reference.
fn is_internal_method(shown: &str) -> bool {
    [
        "envelope(",
        "toString(",
        "getProperty",
        "hasProperty(",
        "getClass(",
        "toMap(",
        "toDynamic(",
        "ifNonNull(",
    ]
    .iter()
    .any(|prefix| shown.starts_with(prefix))
}

/// The similar names that Pkl suggests, as far as they are wanted.
fn similar(error: &DetailedError, is_wanted: impl Fn(&str) -> bool) -> Vec<&str> {
    let Some(Detail::UnknownMember { similar, .. }) = error.detail() else { return Vec::new() };
    similar.iter().map(|name| &**name).filter(|name| is_wanted(name)).collect()
}

/// The error with these similar names as its notes, in place of Pkl's.
fn with_similar(error: &DetailedError, names: &[&str]) -> DetailedError {
    let mut listed = suggesting(error, names);
    listed.hint = (!names.is_empty()).then(|| format!("{SIMILAR}\n{}", names.join("\n")));
    listed
}
