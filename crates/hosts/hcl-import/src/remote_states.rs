//! Translates the outputs of other states into lookups of the stack that has them, or else into variables.
//!
//! `steps` are the attributes and indices that follow a name, and `holder` is the attribute of the data source that
//! holds the outputs.

use crate::data_sources::LOOKUP_SITE;
use crate::declarations::key_of;
use crate::freeze::Frozen;
use crate::literals::{strings, texts};
use crate::mentions::Mentions;
use crate::names::string;
use crate::scope::{Steps, attribute};
use crate::secrets::Secrecy;
use crate::stored::{is_within, sensitive_pointers};
use crate::term::{Gap, Term, Translated};
use crate::translator::{Section, Translator, site, warning};
use crate::{Cause, Source};
use formwork_core_model::setting_names::holds_credential;
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::hcl::edit::expr::TraversalOperator;
use formwork_hcl::hcl::edit::visit::{Visit, visit_traversal_operator};
use formwork_hcl::{Configuration, REMOTE_STATE, TopLevelBlock, Type, Variable};
use formwork_plugin_terraform::state_file::{Instance, StateFile, selects};
use formwork_secret::has_secret_form;
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};

/// The fewest hexadecimal digits that count as a generated id.
const SHORTEST_ID: usize = 8;
/// The attributes that hold outputs. The later ones have more of them.
const OUTPUT_ATTRIBUTES: [&str; 3] = ["nonsensitive_values", "values", "outputs"];

/// Whether a type of data source reads the outputs of another state.
pub fn is_remote_state(provider_type: &str) -> bool {
    ["terraform_remote_state", "tfe_outputs"].contains(&provider_type)
}

/// The values of the outputs of other states, by the names of the variables that may stand for them.
pub fn remote_values(configuration: &Configuration, state: &StateFile) -> BTreeMap<String, Json> {
    let value = |((address, output), name): ((String, String), String)| {
        let instance = state.data.iter().find(|instance| instance.address == address)?;
        Some((name, all_outputs(instance).remove(&output)?))
    };
    variable_names(configuration, state).into_iter().filter_map(value).collect()
}

/// The names of variables, in the form in which two of them collide.
pub(crate) struct VariableNames(BTreeSet<String>);

impl VariableNames {
    pub(crate) fn from_configuration(configuration: &Configuration) -> Self {
        Self(configuration.of_kind("variable").filter_map(|declared| declared.label(0)).map(folded).collect())
    }

    /// Takes a name that no variable has.
    pub(crate) fn take(&mut self, wish: &str) -> String {
        let mut name = wish.to_owned();
        let mut number = 1;
        while !self.0.insert(folded(&name)) {
            number += 1;
            name = format!("{wish}_{number}");
        }
        name
    }
}

/// A name in lower case and without separators, for comparison with others.
fn folded(name: &str) -> String {
    name.replace(['_', '-'], "").to_lowercase()
}

/// A variable that the configuration does not declare.
pub(crate) fn added_variable(name: String, description: String) -> Variable {
    Variable {
        name,
        description,
        kind: Type::Any,
        is_required: false,
        default: None,
        nullable: true,
        sensitive: false,
        ephemeral: false,
        deprecated: None,
    }
}

/// The name of the variable for each output, by the address of its instance and its own name.
fn variable_names(configuration: &Configuration, state: &StateFile) -> BTreeMap<(String, String), String> {
    let mut taken = VariableNames::from_configuration(configuration);
    let mut names = BTreeMap::new();
    for instance in state.data.iter().filter(|instance| is_remote_state(&instance.provider_type)) {
        let label = instance.address.splitn(3, '.').last().unwrap_or_default();
        for output in all_outputs(instance).keys() {
            let words = [label, output].map(|text| text.split(|letter: char| !letter.is_alphanumeric()));
            let words: Vec<&str> = words.into_iter().flatten().filter(|word| !word.is_empty()).collect();
            names.insert((instance.address.clone(), output.clone()), taken.take(&words.join("_")));
        }
    }
    names
}

/// The outputs in an attribute, which the state stores with their type.
fn outputs_in<'i>(instance: &'i Instance, holder: &str) -> Option<&'i Map<String, Json>> {
    instance.json.expose()["attributes"][holder]["value"].as_object()
}

/// The outputs in all holders of an instance, by name.
fn all_outputs(instance: &Instance) -> Map<String, Json> {
    OUTPUT_ATTRIBUTES
        .iter()
        .filter_map(|holder| outputs_in(instance, holder))
        .flatten()
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

/// Whether an output is marked as sensitive.
fn is_marked(instance: &Instance, name: &str) -> bool {
    if instance.provider_type == "tfe_outputs" {
        return outputs_in(instance, "nonsensitive_values").is_none_or(|public| !public.contains_key(name));
    }
    let own = format!("/outputs/{name}");
    sensitive_pointers(instance).iter().any(|mark| is_within(mark, &own) || is_within(&own, mark))
}

/// Whether a value with a name has a text, at any depth, that is named like a secret or is a URL with a password.
fn looks_secret(name: &str, value: &Json) -> bool {
    match value {
        Json::String(text) => {
            let by_name = holds_credential(name);
            let is_secret = by_name || has_secret_form(text);
            if is_secret {
                tracing::debug!(
                    target: "formwork::inference",
                    key = name,
                    by_name,
                    "an imported value looks like a secret"
                );
            }
            is_secret
        }
        Json::Array(items) => items.iter().any(|item| looks_secret(name, item)),
        Json::Object(members) => {
            members.iter().any(|(key, member)| looks_secret(key, member) || looks_secret(name, member))
        }
        _ => false,
    }
}

/// Whether an output of a state that no stack has taken over counts as secret.
fn is_sensitive(instance: &Instance, name: &str, value: &Json) -> bool {
    is_marked(instance, name) || instance.provider_type != "tfe_outputs" && looks_secret(name, value)
}

/// The stack into which a remote state has been imported, if there is one.
///
/// The outputs that both have must be equal. Among such stacks, the only one that has all of the state's public outputs
/// is chosen, or else the one that is named like the block or its workspace.
fn stack_of<'s>(source: &Source<'s>, declared: &TopLevelBlock, instance: &Instance) -> Option<&'s str> {
    if source.excluded.iter().any(|pattern| selects(pattern, &instance.address)) {
        return None;
    }
    let outputs = all_outputs(instance);
    let agrees = |own: &Map<String, Json>| {
        let shared: Vec<bool> = own
            .iter()
            .filter(|(_, value)| !value.is_null())
            .filter_map(|(name, value)| Some(outputs.get(name)? == value))
            .collect();
        !shared.is_empty() && !shared.contains(&false)
    };
    let is_complete = |own: &Map<String, Json>| {
        outputs.iter().all(|(name, value)| {
            own.contains_key(name) || value.is_null() || is_sensitive(instance, name, value)
        })
    };
    let stacks: Vec<_> =
        source.stacks.iter().filter(|(label, own)| *label != source.stack && agrees(own)).collect();
    let names = names_of(declared, instance);
    let named = names.into_iter().flatten().find_map(|name| stacks.iter().find(|(label, _)| *label == name));
    let complete: Vec<_> = stacks.iter().filter(|(_, own)| is_complete(own)).collect();
    let (label, _) = match complete[..] {
        [only] => *only,
        _ => *named?,
    };
    Some(label)
}

/// The key in the first step, if it is written out, and the other steps.
fn written_key(steps: Steps<'_>) -> Option<(Json, Steps<'_>)> {
    let (first, rest) = steps.split_first()?;
    Some((crate::literals::key_of(first.value())?, rest))
}

/// The names of attributes that expressions select, and other texts.
struct SelectedNames(BTreeSet<String>);

impl Visit for SelectedNames {
    fn visit_traversal_operator(&mut self, node: &TraversalOperator) {
        if let TraversalOperator::GetAttr(name) = node {
            self.0.insert(name.as_str().to_owned());
        }
        visit_traversal_operator(self, node);
    }
}

/// Whether a stack matches by more than equal values: by its name, or by a generated id that no other environment has.
fn is_certain_match(stack: &str, outputs: &Map<String, Json>, remote: RemoteState<'_>) -> bool {
    let is_id = |word: &str| {
        word.len() >= SHORTEST_ID
            && word.chars().all(|letter| letter.is_ascii_hexdigit())
            && word.contains(|letter: char| letter.is_ascii_digit())
            && word.contains(char::is_alphabetic)
    };
    let stored = all_outputs(remote.instance);
    let shared = outputs.iter().filter(|(name, _)| stored.contains_key(*name));
    let mut words = shared
        .flat_map(|(_, value)| strings(value))
        .flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric()));
    names_of(remote.declared, remote.instance).contains(&Some(stack)) || words.any(is_id)
}

/// The names by which a block knows its state: that of the workspace, and its own.
fn names_of<'b>(declared: &'b TopLevelBlock, instance: &'b Instance) -> [Option<&'b str>; 2] {
    [instance.json.expose()["attributes"]["workspace"].as_str(), declared.label(1)]
}

/// One instance of a data source that reads another state.
#[derive(Clone, Copy)]
struct RemoteState<'a> {
    declared: &'a TopLevelBlock,
    instance: &'a Instance,
}

impl<'a> Translator<'a> {
    /// Translates a reference to the remote state at `address`. Consumes the steps whose keys are written out, and
    /// returns the others.
    pub(crate) fn remote_state<'s>(
        &mut self,
        address: &str,
        steps: Steps<'s>,
    ) -> Translated<(Term, Steps<'s>)> {
        let missing = || Gap::because(Cause::RemoteState, format!("the state has no outputs of `{address}`"));
        let source = self.source;
        let (declared, _) = *self.blocks.get(address).ok_or_else(missing)?;
        let instances = source.state.data.iter().filter(|instance| instance.resource == address);
        let remotes: Vec<RemoteState<'a>> =
            instances.map(|instance| RemoteState { declared, instance }).collect();
        if declared.attribute("count").or_else(|| declared.attribute("for_each")).is_none() {
            return self.within_remote(*remotes.first().ok_or_else(missing)?, steps);
        }
        if let Some((key, rest)) = written_key(steps)
            && let Some(remote) = remotes.iter().find(|remote| *key_of(remote.instance) == key)
        {
            return self.within_remote(*remote, rest);
        }
        let mut entries = Vec::new();
        // The instance is chosen by a calculation, or not at all, so the term has every instance in the state.
        for remote in remotes {
            let key = key_of(remote.instance).as_str().unwrap_or_default().to_owned();
            entries.push((key, self.within_remote(remote, &[])?.0));
        }
        self.note_fixed_choice(declared, format!("`{address}` has the state's instances"));
        let all = if declared.attribute("count").is_some() {
            Term::list(entries.into_iter().map(|(_, term)| term).collect())
        } else {
            Term::object(entries)
        };
        Ok((all, steps))
    }

    /// Translates the output that `steps` name in one instance, or else all its outputs. Returns the unused steps.
    fn within_remote<'s>(
        &mut self,
        remote: RemoteState<'a>,
        steps: Steps<'s>,
    ) -> Translated<(Term, Steps<'s>)> {
        let Some((holder, rest)) = attribute(steps) else {
            let holder = if remote.instance.provider_type == "tfe_outputs" {
                "nonsensitive_values"
            } else {
                "outputs"
            };
            return Ok((
                Term::object(vec![(holder.to_owned(), self.remote_outputs(remote, holder)?)]),
                steps,
            ));
        };
        if let Some((Json::String(name), after)) = written_key(rest)
            && let Some(value) = outputs_in(remote.instance, holder).and_then(|outputs| outputs.get(&name))
        {
            return Ok((self.remote_output(remote, &name, value)?, after));
        }
        Ok((self.remote_outputs(remote, holder)?, rest))
    }

    /// An object with the outputs in `holder` that the configuration names, or that a stack publishes.
    fn remote_outputs(&mut self, remote: RemoteState<'a>, holder: &str) -> Translated {
        let outputs = outputs_in(remote.instance, holder).ok_or_else(|| {
            let reason = format!("`{holder}` of `{}` has no outputs", remote.instance.address);
            Gap::because(Cause::RemoteState, reason)
        })?;
        let source = self.source;
        let public = stack_of(source, remote.declared, remote.instance).map(|stack| &source.stacks[stack]);
        let mut named = SelectedNames(texts(source.configuration, source.variables).0);
        for declared in &source.configuration.blocks {
            named.visit_body(&declared.block.body);
        }
        let mut entries = Vec::new();
        for (name, value) in outputs {
            // An output that nothing here uses may be a secret without a mark.
            if named.0.contains(name)
                || public.and_then(|own| own.get(name)).is_some_and(|own| !own.is_null())
            {
                entries.push((name.clone(), self.remote_output(remote, name, value)?));
            } else {
                let message = format!(
                    "the outputs of `{}` that the configuration does not name are left out: they may be secret",
                    remote.instance.address
                );
                self.warnings.push(warning(Cause::RemoteState, remote.declared, None, &message));
            }
        }
        Ok(Term::object(entries))
    }

    /// One output of another state: a lookup if a stack publishes it, or else a new variable.
    fn remote_output(&mut self, remote: RemoteState<'a>, name: &str, value: &Json) -> Translated {
        let RemoteState { declared, instance } = remote;
        let address = &instance.address;
        self.once(&format!("{address}.{name}"), |this| {
            let source = this.source;
            let stack = stack_of(source, declared, instance);
            // A stack knows which outputs are secret, and an import leaves out some of those.
            let is_hidden = match stack {
                Some(stack) => is_marked(instance, name) || source.stacks[stack].get(name).is_none_or(Json::is_null),
                None => is_sensitive(instance, name, value),
            };
            let is_secret = !value.is_null() && is_hidden || !this.withheld.allows_all(value, Secrecy::Open);
            if let Some(stack) = stack && !is_hidden && !is_secret {
                this.note_fixed_choice(declared, format!("`{address}` always reads the stack `{stack}`"));
                if !is_certain_match(stack, &source.stacks[stack], remote) {
                    let message = format!(
                        "`{address}` reads the stack `{stack}`, chosen only because its outputs are equal. If it is another \
                         environment's, correct its name in the code"
                    );
                    this.warnings.push(warning(Cause::RemoteState, declared, None, &message));
                }
                return Ok(this.stack_lookup(remote, stack, name, value));
            }
            let message = match stack {
                Some(stack) => format!(
                    "the output `{name}` of `{address}` is a variable, which does not follow it: it is secret, or the stack \
                     `{stack}` lacks it"
                ),
                None => format!(
                    "the outputs of `{address}` are variables, which do not follow them: no stack has these outputs. \
                     Import that state first to get lookups"
                ),
            };
            this.warnings.push(warning(Cause::RemoteState, declared, None, &message));
            let mut names = variable_names(source.configuration, source.state);
            let own = names.remove(&(address.clone(), name.to_owned())).unwrap_or_default();
            let description =
                format!("The output `{name}` of `{address}`. Once a stack has it, use `lookup.stack` in its place.");
            let variable = Variable { is_required: this.has_unknown_secrets(instance), ..added_variable(own, description) };
            Ok(this.property(&variable, Some(value), is_secret))
        })
    }

    /// Whether a data source has outputs that may be sensitive without a mark, and so stay out of the code.
    /// `terraform_remote_state` drops the marks, and only a stack with the same outputs knows them.
    pub(crate) fn has_unknown_secrets(&self, instance: &Instance) -> bool {
        let declared = self.blocks.get(&instance.resource).filter(|_| instance.provider_type == REMOTE_STATE);
        declared.is_some_and(|(declared, _)| stack_of(self.source, declared, instance).is_none())
    }

    /// Warns if a block calculates which state to read, since the translation fixes that choice, and pins the variables
    /// behind the calculation.
    fn note_fixed_choice(&mut self, declared: &'a TopLevelBlock, outcome: String) {
        let mentions = Mentions::from_body(&declared.block.body);
        let is_fixed = |address: &String| address.starts_with("local.") || address.starts_with("path.");
        let outer = self.current.replace(declared);
        if !self.reached(mentions.clone()).iter().all(is_fixed) {
            let gap = Gap::because(Cause::RemoteState, "it calculates which state to read");
            self.freeze(Frozen { span: None, mentions, outcome, gap: &gap });
        }
        self.current = outer;
    }

    /// Defines the lookup of a stack's outputs, and returns the term for the output `name`, whose value is `value`.
    fn stack_lookup(&mut self, remote: RemoteState<'a>, stack: &str, name: &str, value: &Json) -> Term {
        let address = &remote.instance.address;
        let label = remote.declared.label(1).unwrap_or_default();
        let symbol = self.names.symbol(address, &[label, &format!("stack_{label}")]);
        let text = format!(
            "{}\n{}local {symbol} = {}.stack({}).outputs",
            site(&format!("{LOOKUP_SITE}{address}")),
            self.block_comments(remote.declared),
            self.lookup_module(),
            string(stack)
        );
        self.define(&symbol, Section::Local, text);
        self.assign_file(&symbol, remote.declared);
        let name = if name == "default" { "default_" } else { name };
        let mut code = format!("{symbol}.{}", pkl_data::identifier::in_source(name));
        if value.is_array() || value.is_object() {
            code = format!("{}({code})", self.collection_function());
        }
        Term::new(code, Term::of_json(value).ty).framed(HOLE)
    }

    /// The symbol of a function that turns `List`s and `Map`s into the collections of a term, at any depth.
    fn collection_function(&mut self) -> String {
        let function = self.names.symbol("function converted", &["converted"]);
        let text = format!(
            "{}\n// A looked-up value with the collections that properties accept.\n\
             local function {function}(value) =\n\
             if (value is List) value.map((part) -> {function}(part)).toListing()\n\
             else if (value is Map) value.mapValues((_, part) -> {function}(part)).toMapping()\n\
             else value",
            site("")
        );
        self.define(&function, Section::Local, text);
        function
    }
}
