//! How a user names one resource: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.

use formwork_core_model::group::module_call_type;
use formwork_core_model::{Row, Suggest, name_problem};
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;

/// The most candidates that an error lists.
const MAX_LISTED: usize = 10;

/// The stack, type and label that identify a resource.
#[derive(Clone, Copy, Debug)]
pub struct Address<'a> {
    pub stack: &'a str,
    pub type_name: &'a str,
    pub label: &'a str,
}

impl<'a> Address<'a> {
    /// The address of a row in the stack with this label.
    pub(crate) fn from_row(stack: &'a str, row: &'a Row) -> Self {
        Self { stack, type_name: row.type_name.as_str(), label: row.label.as_str() }
    }

    /// The longest form. Labels and stacks may contain slashes, so names are compared whole and never split.
    pub(crate) fn full(&self) -> String {
        format!("{}/{}/{}", self.stack, self.type_name, self.label)
    }

    /// Whether `name` is this address in one of its three forms.
    fn matches(&self, name: &str) -> bool {
        let Some(prefix) = name.strip_suffix(self.label) else { return false };
        let rest = prefix.strip_prefix(self.stack).and_then(|rest| rest.strip_prefix('/'));
        prefix.is_empty()
            || rest.is_some_and(|rest| rest.is_empty() || rest.strip_suffix('/') == Some(self.type_name))
    }
}

/// Whether `name` matches at least one of these resources.
pub(crate) fn is_named(name: &str, all: &[Address<'_>]) -> bool {
    all.iter().any(|address| address.matches(name))
}

/// The index of the one resource that `name` matches. `among` names the searched set in errors: "in the forma".
///
/// # Errors
/// `VALIDATION_FAILED` if it matches none, or several.
pub fn find(name: &str, all: &[Address<'_>], among: &str) -> Result<usize, ControlError> {
    let mut found: Vec<usize> = (0..all.len()).filter(|at| all[*at].matches(name)).collect();
    // A full address wins over a label or stack that happens to be spelled the same.
    if found.iter().any(|at| all[*at].full() == name) {
        found.retain(|at| all[*at].full() == name);
    }
    match found.as_slice() {
        [one] => Ok(*one),
        [] => {
            // Terraform joins a call and an address in it with a dot.
            let in_call =
                all.iter().filter(|call| call.type_name == module_call_type().as_str()).find_map(|call| {
                    let rest = name
                        .strip_prefix(call.label)
                        .or_else(|| name.strip_prefix("module.")?.strip_prefix(call.label));
                    Some(format!("{}/{}", call.label, ObjectAddress::parse(rest?.strip_prefix('.')?)?))
                });
            let label = name.rsplit('/').next().unwrap_or(name);
            let near = Suggest::default().nearest(label, all.iter().map(|address| address.label));
            let near = all.iter().find(|address| address.label == label || Some(address.label) == near);
            let meant = in_call
                .or_else(|| by_terraform_name(name, all))
                .or_else(|| near.map(Address::full))
                .or_else(|| in_only_call(name, all));
            let hint = meant.map_or_default(|meant| format!(" Did you mean `{meant}`?"));
            Err(ControlError::validation(format!("There is no resource `{name}` {among}.{hint}"))
                .with_meta(serde_json::json!({ "refusal": "unknown-address" })))
        }
        several => {
            let names: Vec<String> = several.iter().take(MAX_LISTED).map(|at| all[*at].full()).collect();
            let count = several.len();
            let names = names.join("`, `");
            Err(ControlError::validation(format!(
                "`{name}` matches {count} resources {among}. Use one of `{names}`."
            )))
        }
    }
}

/// The resource that Terraform's `TYPE.NAME` or `TYPE.NAME[KEY]` may mean: one with the label `NAME` or `NAME-KEY`.
fn by_terraform_name(name: &str, all: &[Address<'_>]) -> Option<String> {
    let folded = |text: &str| text.replace(|letter: char| !letter.is_alphanumeric(), "").to_lowercase();
    let (path, key) = name.strip_suffix(']').and_then(|rest| rest.rsplit_once('[')).unwrap_or((name, ""));
    let (prefix, label) = path.rsplit_once('.')?;
    let kind = folded(prefix.rsplit('.').next()?);
    let labels = [folded(label), folded(label) + folded(key).as_str()];
    // An object's address that ends like a call's label is still in that call.
    let is_possible =
        |address: &&Address<'_>| kind == "module" || address.type_name != module_call_type().as_str();
    let named = all.iter().filter(is_possible).filter(|address| labels.contains(&folded(address.label)));
    let meant =
        named.max_by_key(|address| (folded(address.type_name).ends_with(&kind), address.label.len()))?;
    let is_unique = all.iter().filter(|address| address.label == meant.label).count() == 1;
    Some(if is_unique { meant.label.to_owned() } else { meant.full() })
}

/// The name as `CALL/ADDRESS`, if it is an object's address and all calls have one label.
fn in_only_call(name: &str, all: &[Address<'_>]) -> Option<String> {
    let address = ObjectAddress::parse(name)?;
    let mut calls = all.iter().filter(|call| call.type_name == module_call_type().as_str());
    let label = calls.next()?.label;
    calls.all(|call| call.label == label).then(|| format!("{label}/{address}"))
}

/// Parses the destination of a move: `LABEL`, `STACK/`, `STACK/LABEL` or `STACK/TYPE/LABEL`. Omitted parts come
/// from the source. A stack's label ends at the first slash, unless the type follows later or it is one of
/// `stacks`.
///
/// # Errors
/// `VALIDATION_FAILED` for another type, or a label that is not allowed.
pub(crate) fn destination<'a>(
    name: &'a str,
    source: Address<'a>,
    stacks: &[&'a str],
    is_type: impl Fn(&str) -> bool,
) -> Result<Address<'a>, ControlError> {
    let invalid = |why: String| ControlError::validation(format!("Cannot move to `{name}`: {why}."));
    let in_stack = |stack: &&'a str| Some((*stack, name.strip_prefix(*stack)?.strip_prefix('/')?));
    let known = stacks.iter().filter_map(in_stack).max_by_key(|(stack, _)| stack.len());
    let (stack, label) = if let Some(parts) = name.split_once(&format!("/{}/", source.type_name)) {
        parts
    } else if let Some((stack, label)) = known.or_else(|| name.split_once('/')) {
        if let Some((other, _)) = label.split_once('/').filter(|(first, _)| is_type(first)) {
            return Err(invalid(format!(
                "a move cannot change the type `{}` to `{other}`",
                source.type_name
            )));
        }
        (stack, label)
    } else {
        (source.stack, name)
    };
    if name.is_empty() || stack.is_empty() || stack.starts_with('$') {
        return Err(invalid(
            "write `LABEL`, `STACK/LABEL` or `STACK/`; a stack cannot begin with `$`".to_owned(),
        ));
    }
    let label = if label.is_empty() { source.label } else { label };
    for (what, text, old) in [("stack", stack, source.stack), ("label", label, source.label)] {
        if text != old
            && let Some(problem) = name_problem(text)
        {
            return Err(invalid(format!("the {what} {problem}")));
        }
    }
    Ok(Address { stack, label, ..source })
}

/// Reads a name as `CALL/ADDRESS`. Returns the index of the call among `groups`, and the address; `None` if the name begins
/// with none of them.
///
/// # Errors
/// `VALIDATION_FAILED` if several have that name, or if no address follows it.
pub(crate) fn split(
    name: &str,
    groups: &[Address<'_>],
    among: &str,
) -> Result<Option<(usize, ObjectAddress)>, ControlError> {
    if let Some((call, address)) = ObjectAddress::splits(name).find(|(call, _)| is_named(call, groups)) {
        return Ok(Some((find(call, groups, among)?, address)));
    }
    // Explain a name that begins with a call and goes on with a malformed address.
    let mut halves = name.match_indices('/').map(|(at, _)| (&name[..at], &name[at + 1..]));
    match halves.rfind(|(call, rest)| rest.contains(['.', '[']) && is_named(call, groups)) {
        Some((call, rest)) => Err(ControlError::validation(format!(
            "`{rest}` is not the address of an object in `{call}`. Write `TYPE.NAME`, `TYPE.NAME[0]` or \
             `module.NAME.TYPE.NAME[\"KEY\"]`, in single quotes for a shell."
        ))),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moved(name: &str) -> Result<String, String> {
        let source = Address { stack: "a", type_name: "T", label: "db" };
        let to = destination(name, source, &["a", "eu/prod"], |name| ["T", "U"].contains(&name));
        to.map(|address| format!("{} {}", address.stack, address.label)).map_err(|error| error.message)
    }

    #[test]
    fn a_destination_takes_what_it_leaves_out_from_the_source() {
        for (name, expected) in [
            ("new", "a new"),
            ("b/", "b db"),
            ("b/new", "b new"),
            ("b/T/new", "b new"),
            ("a/etc/hosts", "a etc/hosts"),
            ("eu/prod/new", "eu/prod new"),
            ("us/prod/T/new", "us/prod new"),
        ] {
            assert_eq!(moved(name).as_deref(), Ok(expected), "{name}");
        }
    }

    #[test]
    fn a_destination_with_another_type_or_an_invalid_name_is_rejected() {
        for name in ["", "/new", "$targets/new", "b/U/new", "new ", "b\n/new"] {
            assert!(moved(name).is_err_and(|message| message.starts_with("Cannot move to")), "{name}");
        }
    }

    fn found(name: &str) -> Result<usize, String> {
        let at = |stack, type_name, label| Address { stack, type_name, label };
        let all = [at("a", "T", "db"), at("b", "T", "db"), at("b", "U", "db"), at("b", "T", "etc/hosts")];
        find(name, &all, "here").map_err(|error| error.message)
    }

    #[test]
    fn a_name_needs_only_as_many_parts_as_make_it_unique() {
        assert_eq!(["a/db", "b/U/db", "etc/hosts", "b/etc/hosts"].map(found), [0, 2, 3, 3].map(Ok));
    }

    #[test]
    fn an_address_of_terraform_is_answered_with_the_label() {
        let at = |type_name, label| Address { stack: "s", type_name, label };
        let all = [
            at("C::Topic", "alerts"),
            at("C::Topic", "dead-letters"),
            at("C::Queue", "dead-letters"),
            at("C::Queue", "jobs-eu"),
        ];
        for (name, meant) in [
            ("c_topic.alerts", "alerts"),
            ("module.app.c_topic.alerts[0]", "alerts"),
            ("c_topic.dead_letters", "s/C::Topic/dead-letters"),
            (r#"c_queue.jobs["eu"]"#, "jobs-eu"),
        ] {
            let message = find(name, &all, "here").expect_err(name).message;
            assert!(message.ends_with(&format!("Did you mean `{meant}`?")), "{message}");
        }
    }

    #[test]
    fn an_ambiguous_or_unknown_name_is_answered_with_the_candidates() {
        assert_eq!(
            found("b/db"),
            Err("`b/db` matches 2 resources here. Use one of `b/T/db`, `b/U/db`.".to_owned())
        );
        assert_eq!(found("c/db"), Err("There is no resource `c/db` here. Did you mean `a/T/db`?".to_owned()));
    }
}
