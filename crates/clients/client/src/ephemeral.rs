//! Keeps the values of the ephemeral variables of Terraform root modules out of a forma, and sends them beside it.

use crate::roots::RootDescription;
use formwork_api::{ApiError, ClientError, ErrorDetail};
use formwork_core_model::group::{CallView, EPHEMERAL_INPUTS, EphemeralValues, is_module_call};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Expr, ExprLeaf, Json, Path, Secret, Tree};
use formwork_forma::Forma;
use indexmap::IndexMap;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;

/// The properties in which a forma sets a root's variables.
const INPUTS: [&str; 2] = ["inputs", "secretInputs"];
/// The most bytes of values for a server, which takes 64 KiB for all headers of a request.
const MAX_HEADER_BYTES: usize = 48 << 10;

/// The values that a context and its clones have for ephemeral variables.
#[derive(Clone, Default)]
pub struct SuppliedValues(Arc<Mutex<Vec<EphemeralValues>>>);

impl SuppliedValues {
    /// Adds values, which take precedence. They replace any earlier ones for the same target, source and workspace.
    pub fn supply(&self, values: EphemeralValues) {
        let mut all = self.0.lock();
        all.retain(|earlier| !is_for_same_root(earlier, &values));
        if !values.is_empty() {
            all.push(values);
        }
    }

    /// The value of [`EPHEMERAL_HEADER`](formwork_api::EPHEMERAL_HEADER), in ASCII; `None` without values. Only a
    /// server in this process takes any size.
    pub(crate) fn header(&self, is_embedded: bool) -> Result<Option<Secret<String>>, ClientError> {
        let all = self.0.lock();
        if all.is_empty() {
            return Ok(None);
        }
        let mut text = String::new();
        for unit in serde_json::json!(without_repeats(&all)).to_string().encode_utf16() {
            match u8::try_from(unit) {
                Ok(byte @ b' '..=b'~') => text.push(byte.into()),
                _ => _ = write!(text, "\\u{unit:04x}"),
            }
        }
        if !is_embedded && text.len() > MAX_HEADER_BYTES {
            return Err(too_large(&all, text.len()));
        }
        Ok(Some(Secret::new(text)))
    }
}

/// Leaves out the texts that a root has already from an entry for more roots. A command supplies both from its environment.
fn without_repeats(all: &[EphemeralValues]) -> Vec<EphemeralValues> {
    let mut kept: Vec<EphemeralValues> = Vec::new();
    for mut values in all.iter().cloned() {
        values.environment.retain(|name, text| {
            let last = kept.iter().rfind(|earlier| earlier.names().any(|own| own == name.as_str()));
            !last.is_some_and(|earlier| {
                earlier.target.is_none()
                    && earlier.workspace.is_none()
                    && (earlier.source.is_none() || earlier.source == values.source)
                    && earlier.environment.get(name) == Some(&*text)
                    && !earlier.values.contains_key(name)
            })
        });
        kept.push(values);
    }
    kept
}

fn too_large(all: &[EphemeralValues], bytes: usize) -> ClientError {
    let names: BTreeSet<&str> = all.iter().flat_map(EphemeralValues::names).collect();
    let message = format!(
        "the ephemeral variables (`{}`) need {} KiB, and a request to a server takes {} KiB. Pass smaller values, or declare \
         the large one as `sensitive` instead",
        Vec::from_iter(names).join("`, `"),
        bytes.div_ceil(1 << 10),
        MAX_HEADER_BYTES >> 10
    );
    let body = ErrorDetail { code: ErrorCode::ValidationFailed.as_str().to_owned(), message, meta: None };
    ApiError { status: 431, body }.into()
}

fn is_for_same_root(left: &EphemeralValues, right: &EphemeralValues) -> bool {
    (&left.target, &left.source, &left.workspace) == (&right.target, &right.source, &right.workspace)
}

/// Supplies the ephemeral values of the `described` roots that a forma declares, and leaves only their names in it.
pub(crate) fn take_from(
    forma: &mut Forma,
    described: &[&RootDescription],
    supplied: &SuppliedValues,
) -> Diagnostics {
    let mut found = Diagnostics::default();
    let mut all: Vec<EphemeralValues> = Vec::new();
    let mut written = Vec::new();
    for root in forma.resources.iter_mut().filter(|resource| is_module_call(&resource.type_name)) {
        let description = description_of(&root.properties, described);
        let Some(description) = description.filter(|own| !own.ephemeral_variables.is_empty()) else {
            continue;
        };
        let mut values = EphemeralValues {
            target: Some(root.target.to_string()),
            source: Some(description.source.clone()),
            workspace: CallView::new(&root.properties).workspace().map(str::to_owned),
            ..description.ephemeral.clone()
        };
        let mut properties: IndexMap<Arc<str>, Expr> =
            root.properties.members().into_iter().flatten().collect();
        let (inputs, referring) = take_inputs(&mut properties, &description.ephemeral_variables);
        written.extend(inputs.values.values().cloned());
        values.extend(inputs);
        values.environment.retain(|name, _| !referring.contains(name));
        values.values.retain(|name, _| !referring.contains(name));
        if !values.is_empty() {
            let names: BTreeSet<&str> = values.names().collect();
            properties.insert(EPHEMERAL_INPUTS.into(), Expr::Plain(names.into_iter().collect()));
        }
        root.properties = Expr::object(properties);
        if all.iter().any(|other| is_for_same_root(other, &values) && *other != values) {
            let message = format!(
                "`{}` shares its directory, workspace and target with another root module, but has different ephemeral values",
                root.label
            );
            let error = Diagnostic::error(ErrorCode::InvalidValue, root.path.clone(), message);
            found.push(error.hint("give it a target of its own"));
        }
        all.push(values);
    }
    // A variable of the forma goes to the server with its value, unless it is sensitive.
    let feeds_one = |property: &&mut Json| written.iter().any(|value| repeats(value, &property["Value"]));
    for property in forma.properties.values_mut().filter(feeds_one) {
        *property =
            serde_json::json!({ "Flag": property["Flag"], "Type": property["Type"], "Sensitive": true });
    }
    for values in all {
        supplied.supply(values);
    }
    found
}

/// The description from which a root has its properties. One directory may be read with several sets of variable files.
pub(crate) fn description_of<'d>(
    properties: &Expr,
    described: &[&'d RootDescription],
) -> Option<&'d RootDescription> {
    let call = CallView::new(properties);
    let files =
        properties.at(&Path::of(["variableFiles"])).and_then(|files| literal(&files)).unwrap_or_default();
    let has_files = |root: &&RootDescription| {
        root.variable_files.len() == files.as_object().map_or(0, serde_json::Map::len)
            && root.variable_files.iter().all(|(key, text)| files[key] == *text)
    };
    let is_own = |root: &&RootDescription| call.is_root() && call.source() == Some(root.source.as_str());
    let own = || described.iter().copied().filter(is_own);
    own().find(has_files).or_else(|| own().next())
}

/// Whether a forma sets a variable of a root among its inputs.
pub(crate) fn is_input(properties: &Expr, name: &str) -> bool {
    let groups = INPUTS.into_iter().filter_map(|group| members_of(&properties.at(&Path::of([group]))?));
    groups.flatten().any(|(own, _)| *own == *name)
}

/// Removes the inputs with these names, and returns their values. Also returns the names of those that stay, because they
/// refer to a resource.
fn take_inputs(
    properties: &mut IndexMap<Arc<str>, Expr>,
    names: &[String],
) -> (EphemeralValues, BTreeSet<String>) {
    let mut taken = EphemeralValues::default();
    let mut referring = BTreeSet::new();
    for group in INPUTS {
        let Some(members) = properties.get(group).and_then(members_of) else { continue };
        let mut inputs: IndexMap<Arc<str>, Expr> = members.into_iter().collect();
        let count = inputs.len();
        for name in names {
            match inputs.get(name.as_str()).map(literal) {
                Some(Some(value)) => {
                    inputs.shift_remove(name.as_str());
                    taken.values.insert(name.clone(), value);
                }
                Some(None) => _ = referring.insert(name.clone()),
                None => {}
            }
        }
        if inputs.is_empty() && count > 0 {
            properties.shift_remove(group);
        } else if inputs.len() < count {
            properties.insert(group.into(), Expr::object(inputs));
        }
    }
    (taken, referring)
}

/// The members of an object, which may be secret as a whole.
fn members_of(value: &Expr) -> Option<Vec<(Arc<str>, Expr)>> {
    let Tree::Leaf(ExprLeaf::Secret(whole)) = value else { return value.members() };
    let secret = |member: &Json| Expr::Leaf(ExprLeaf::Secret(Secret::new(member.clone())));
    Some(
        whole
            .expose()
            .as_object()?
            .iter()
            .map(|(name, member)| (name.as_str().into(), secret(member)))
            .collect(),
    )
}

/// A value with its secrets in the clear; `None` if it has a reference.
fn literal(value: &Expr) -> Option<Json> {
    let plain = value.try_map::<Infallible, ()>(&mut |_, leaf| match leaf {
        ExprLeaf::Secret(secret) => Ok(Some(Tree::Plain(secret.expose().clone()))),
        _ => Err(()),
    });
    plain.ok()??.into_plain()
}

/// Whether a value has a string of a variable of the forma in it.
fn repeats(value: &Json, variable: &Json) -> bool {
    let mut texts = Vec::new();
    formwork_secret::for_each_text(value, &mut |text| texts.push(text.to_owned()));
    let mut is_repeated = !variable.is_null() && !variable.is_boolean() && value == variable;
    formwork_secret::for_each_text(variable, &mut |part| {
        // A short string may occur in it by chance.
        is_repeated |= texts
            .iter()
            .any(|text| !part.is_empty() && text == part || part.len() >= 8 && text.contains(part));
    });
    is_repeated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_ascii_and_has_only_the_latest_values_of_a_root() {
        let supplied = SuppliedValues::default();
        let with = |text: &str| EphemeralValues {
            environment: [("token".to_owned(), text.to_owned())].into(),
            ..EphemeralValues::default()
        };
        supplied.supply(with("old"));
        supplied.supply(with("é\n\u{7f}🔑"));
        let header = supplied.header(false).expect("it fits").expect("it has values");
        assert!(header.expose().bytes().all(|byte| byte.is_ascii_graphic()));
        let read: Vec<EphemeralValues> = serde_json::from_str(header.expose()).expect("JSON");
        assert_eq!(read, [with("é\n\u{7f}🔑")]);

        supplied.supply(EphemeralValues::default());
        assert!(supplied.header(false).expect("it fits").is_none());
    }

    #[test]
    fn a_value_that_is_too_large_for_a_server_is_named_and_counted_once() {
        let supplied = SuppliedValues::default();
        let environment = [("token".to_owned(), "x".repeat(MAX_HEADER_BYTES))].into();
        let values = EphemeralValues { environment, ..EphemeralValues::default() };
        supplied.supply(values.clone());
        supplied.supply(EphemeralValues { source: Some("./infra".to_owned()), ..values });
        assert!(supplied.header(true).is_ok());
        assert!(
            supplied.header(false).is_err_and(|error| error.to_string().contains("(`token`) need 49 KiB"))
        );
    }
}
