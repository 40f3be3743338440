//! The result of one translation ([`Draft`]), and the failures of its evaluation that the next one avoids
//! ([`Corrections`]).

use crate::data_sources::LOOKUP_SITE;
use crate::term::Gap;
use crate::validations::VALIDATION_SITE;
use crate::{Cause, Warning};
use formwork_plugin_terraform::state_file::selects;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The way in which the translation of a site has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    Evaluation,
    Instances,
    Value,
}

impl Failure {
    /// The reason that the next draft gives for leaving the site untranslated.
    pub(crate) fn gap(self) -> Gap {
        match self {
            Self::Evaluation => Gap::because(Cause::EvaluationFailed, "its translation does not evaluate"),
            Self::Instances => {
                Gap::because(Cause::DiffersFromState, "it gives other instances than the state has")
            }
            Self::Value => Gap::because(Cause::DiffersFromState, "it gives another value than the state has"),
        }
    }
}

/// Terraform's answer to a question about the value of an expression.
pub enum ConsoleAnswer {
    /// The value.
    Value(Json),
    /// It is sensitive.
    Secret,
    /// It is not known, for this reason.
    Unknown(String),
}

/// The answers and failures from earlier drafts.
#[derive(Default)]
pub struct Corrections {
    /// The answers to their questions.
    pub answers: BTreeMap<String, ConsoleAnswer>,
    /// The sites whose translation failed. A site is an argument, a loop, a local or an output.
    pub(crate) failed: BTreeMap<String, Failure>,
    /// The arguments of the last draft that are not equal to the state's. Their providers decide whether they fit.
    pub(crate) doubts: Vec<Doubt>,
    /// The secret variables that no resource may use, since another argument would not follow them.
    pub(crate) frozen_secrets: BTreeSet<String>,
}

/// An argument of one instance, which the provider may have stored in a form of its own.
pub(crate) struct Doubt {
    site: String,
    label: String,
    key: String,
}

/// The labels and values that the state has for the instances of one block.
pub(crate) struct ExpectedInstances {
    pub(crate) address: String,
    pub(crate) labels: BTreeSet<String>,
    /// Whether it may have further instances, as a module call without objects has.
    pub(crate) may_have_more: bool,
    /// The arguments that are calculated: the label, the name and the state's value of each.
    pub(crate) values: Vec<(String, String, Json)>,
}

/// A Pkl file.
pub struct Part {
    /// Its name.
    pub name: String,
    /// Its text.
    pub text: String,
}

/// A translation.
pub struct Draft {
    /// The forma. It is not formatted, so that its lines can be traced.
    pub text: String,
    /// The files that it imports, which belong beside it. They are not formatted either.
    pub parts: Vec<Part>,
    /// The differences from the configuration, each with its file and line.
    pub warnings: Vec<Warning>,
    /// The values that the user must write. The text has a `throw` for each.
    pub refusals: Vec<String>,
    /// The expressions in HCL whose values are needed. If there are any, the text is incomplete.
    pub questions: BTreeSet<String>,
    /// The site of each line, by the name of the file.
    pub(crate) sites: BTreeMap<String, Vec<String>>,
    pub(crate) expected: Vec<ExpectedInstances>,
    /// The secret variables behind arguments that keep the state's values.
    pub(crate) frozen_secrets: BTreeSet<String>,
    /// The state's values of the outputs, by their names.
    pub(crate) outputs: BTreeMap<String, Json>,
}

impl Corrections {
    /// Whether only a plan can tell if the last draft fits the state.
    pub fn has_doubts(&self) -> bool {
        !self.doubts.is_empty()
    }

    /// Marks the doubtful arguments that a plan changes as failed. `is_changed` gets a label and an argument's name.
    /// Returns whether the next draft will differ.
    pub fn learn_from_plan(&mut self, is_changed: impl Fn(&str, &str) -> bool) -> bool {
        let before = self.failed.len();
        for Doubt { site, label, key } in self.doubts.drain(..) {
            if is_changed(&label, &key) {
                self.failed.insert(site, Failure::Value);
            }
        }
        self.failed.len() > before
    }

    /// Whether a translation has given a result that differs from the state.
    pub fn has_mismatch(&self) -> bool {
        self.failed.values().any(|failure| *failure != Failure::Evaluation)
    }
}

impl Draft {
    /// The sites of some lines, each given by its file's name and counted from 1.
    fn sites_of<'d>(&'d self, lines: &'d [(String, usize)]) -> impl Iterator<Item = &'d String> {
        let sites = lines.iter().filter_map(|(file, line)| self.sites.get(file)?.get(line.checked_sub(1)?));
        sites.filter(|site| !site.is_empty())
    }

    /// Whether its evaluation makes lookups.
    pub fn has_lookups(&self) -> bool {
        self.sites.values().flatten().any(|site| site.starts_with(LOOKUP_SITE))
    }

    /// The address of a data source whose lookup is at one of these lines.
    pub fn lookup_at<'d>(&'d self, lines: &'d [(String, usize)]) -> Option<&'d str> {
        self.sites_of(lines).find_map(|site| site.strip_prefix(LOOKUP_SITE))
    }

    /// Marks the sites of these lines, at which evaluation failed, as failed. Returns whether the next draft will
    /// differ.
    pub fn learn_from_errors(&self, lines: &[(String, usize)], corrections: &mut Corrections) -> bool {
        let before = corrections.failed.len();
        for site in self.sites_of(lines) {
            corrections.failed.insert(site.clone(), Failure::Evaluation);
        }
        // The error of a property's default has no line.
        if lines.is_empty() && self.sites.values().flatten().any(|site| site == VALIDATION_SITE) {
            corrections.failed.insert(VALIDATION_SITE.to_owned(), Failure::Evaluation);
        }
        corrections.failed.len() > before
    }

    /// Compares the evaluated outputs with the state's. They have null for references and secrets. Returns whether the next
    /// draft will differ.
    pub fn learn_from_outputs(
        &self,
        evaluated: &BTreeMap<String, Json>,
        corrections: &mut Corrections,
    ) -> bool {
        let before = corrections.failed.len();
        for (name, stored) in &self.outputs {
            if evaluated.get(name).is_some_and(|own| !is_same_output(own, stored)) {
                corrections.failed.entry(format!("output.{name}")).or_insert(Failure::Value);
            }
        }
        corrections.failed.len() > before
    }

    /// Compares the evaluated resources with the state. They are given by label, with null for references and secrets.
    /// Returns whether the next draft will differ.
    pub fn learn_from_values(
        &self,
        evaluated: &BTreeMap<String, Json>,
        corrections: &mut Corrections,
    ) -> bool {
        let before = corrections.failed.len();
        corrections.doubts.clear();
        if !self.frozen_secrets.is_subset(&corrections.frozen_secrets) {
            corrections.frozen_secrets.extend(self.frozen_secrets.iter().cloned());
            return true;
        }
        for ExpectedInstances { address, labels, may_have_more, values } in &self.expected {
            // The labels of a block's instances begin with its address, so they are adjacent in the map.
            let near = evaluated.range(address.clone()..).map(|(label, _)| label);
            let own =
                near.take_while(|label| label.starts_with(address)).filter(|label| selects(address, label));
            let has_all = labels.iter().all(|label| evaluated.contains_key(label));
            if !has_all || !may_have_more && own.count() > labels.len() {
                corrections.failed.insert(address.clone(), Failure::Instances);
                continue;
            }
            for (label, key, stored) in values {
                if evaluated.get(label).is_some_and(|own| !could_be_stored_as(&own[key], stored)) {
                    let site = format!("{address}/{key}");
                    corrections.doubts.push(Doubt { site, label: label.clone(), key: key.clone() });
                }
            }
        }
        corrections.failed.len() > before
    }
}

/// Whether a text could be the digest that a provider stores in place of a value.
pub(crate) fn is_digest(text: &str) -> bool {
    matches!(text.len(), 40 | 64) && text.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// Whether an evaluated output equals the state's. Null stands for an unknown part, and matches anything.
///
/// This is stricter than [`could_be_stored_as`], since no provider rewrites an output.
fn is_same_output(own: &Json, stored: &Json) -> bool {
    match (own, stored) {
        (Json::Null, _) => true,
        (Json::Array(items), Json::Array(others)) => {
            items.len() == others.len()
                && items.iter().zip(others).all(|(item, other)| is_same_output(item, other))
        }
        (Json::Object(members), Json::Object(others)) => {
            members.iter().all(|(key, member)| is_same_output(member, &stored[key]))
                && others.iter().all(|(key, other)| other.is_null() || members.contains_key(key))
        }
        (Json::Number(number), Json::Number(other)) => number.as_f64() == other.as_f64(),
        _ => own == stored,
    }
}

/// Whether a provider could have stored this value for a declared one.
fn could_be_stored_as(declared: &Json, stored: &Json) -> bool {
    match (declared, stored) {
        (Json::Null, _) => true,
        (Json::Array(items), Json::Null) => items.is_empty(),
        (Json::Object(members), Json::Null) => members.is_empty(),
        (Json::String(text), Json::Null) => text.is_empty(),
        (Json::Array(items), Json::Array(others)) => {
            // The list may be a set, which is stored in another order and without duplicates.
            items.len() >= others.len()
                && items.iter().all(|item| others.iter().any(|other| could_be_stored_as(item, other)))
        }
        (Json::Object(_), Json::Array(others)) => {
            // A single nested block is stored as a list of one.
            matches!(&others[..], [only] if could_be_stored_as(declared, only))
        }
        // A dynamic value is stored with its type.
        (_, Json::Object(typed))
            if typed.len() == 2 && typed.contains_key("type") && typed.contains_key("value") =>
        {
            could_be_stored_as(declared, &stored["value"]) || declared.is_object()
        }
        (Json::Object(members), Json::Object(_)) => {
            members.iter().all(|(key, member)| could_be_stored_as(member, &stored[key]))
        }
        (Json::String(text), Json::String(other)) => {
            let document = |text: &str| serde_json::from_str::<Json>(text).ok().filter(Json::is_object);
            let is_same_document = document(text).is_some_and(|parsed| Some(parsed) == document(other));
            text == other || is_digest(other) || is_same_document
        }
        (Json::Number(number), Json::Number(other)) => number.as_f64() == other.as_f64(),
        _ => declared == stored,
    }
}
