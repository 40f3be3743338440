//! Finds the values of sensitive attributes, which no other part of the code may repeat.
//!
//! A variable, a local or a loop may hold such a value without being marked, and would be written for the sake of its
//! other uses.

use crate::bodies::{content, members};
use crate::declarations::DeclarationKind;
use crate::inputs::InputSearch;
use crate::literals::{Literals, strings, texts, variable_of};
use crate::mentions::Mentions;
use crate::names::{escaped, escaped_lines, string};
use crate::shape::{Fields, Shape, fields};
use crate::stored::{is_within, sensitive_pointers};
use crate::term::{Gap, Term, Translated, WORD};
use crate::translator::{Translator, warning};
use crate::{Cause, provider_of};
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::Variable;
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::hcl::edit::structure::Body;
use formwork_plugin_terraform::generate::Level;
use formwork_rules::matches_parts;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The shortest secret that is looked for inside other strings, in bytes.
const MIN_DISTINCTIVE_BYTES: usize = 8;
/// The attributes that name an object. Some providers mark any value as sensitive, such as a parameter with a region.
const NAMING_ATTRIBUTES: [&str; 6] = ["arn", "filename", "id", "name", "region", "tags"];

/// How much of a value is known to be public.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Secrecy {
    Open,
    /// It is made from something that also holds a secret, unknown to Terraform.
    Doubtful,
    /// It is made from a sensitive variable.
    Secret,
}

/// The secret values, which must not appear in the generated code.
#[derive(Default)]
pub(crate) struct WithheldSecrets {
    values: BTreeSet<String>,
    /// Their spellings in Pkl.
    spellings: BTreeSet<String>,
    /// The texts that the configuration has in the clear.
    written: BTreeSet<String>,
    /// The variables that are secret although the configuration does not say so.
    implicit_secret_variables: BTreeSet<String>,
    /// The addresses behind sensitive arguments. A variable among them may hold a part of a secret.
    pub(crate) ingredients: BTreeSet<String>,
}

impl WithheldSecrets {
    /// Whether a string is a short secret, or contains a longer one.
    fn is_revealed_by(&self, text: &str) -> bool {
        self.values.iter().any(|secret| {
            if secret.len() < MIN_DISTINCTIVE_BYTES { text == secret } else { text.contains(secret) }
        })
    }

    /// Whether a free text has a secret, however short.
    pub(crate) fn occurs_in(&self, text: &str) -> bool {
        self.values.iter().any(|value| text.contains(value))
    }

    /// Whether a string from the state or from Terraform can be written.
    pub(crate) fn allows(&self, text: &str, secrecy: Secrecy) -> bool {
        !self.is_revealed_by(text) && (secrecy != Secrecy::Doubtful || self.written.contains(text))
    }

    /// Whether every string in a value can be written.
    pub(crate) fn allows_all(&self, value: &Json, secrecy: Secrecy) -> bool {
        strings(value).into_iter().all(|text| self.allows(text, secrecy))
    }

    /// Fails if some code has a secret.
    pub(crate) fn check(&self, code: &str) -> Translated<()> {
        if self.spellings.iter().any(|spelling| code.contains(spelling)) {
            Err(Gap::secret())
        } else {
            Ok(())
        }
    }

    /// Fails if a string with interpolations could evaluate to a secret, of which its literal text would reveal a part.
    pub(crate) fn check_template(&self, template: &Term) -> Translated<()> {
        let parts: Vec<String> = template.frame.split([HOLE, WORD]).map(str::to_owned).collect();
        let is_telling = parts.iter().map(String::len).sum::<usize>() >= MIN_DISTINCTIVE_BYTES
            && !template.shows_no_secret();
        let gives_secret = is_telling && self.values.iter().any(|secret| matches_parts(&parts, secret));
        if gives_secret { Err(Gap::secret()) } else { Ok(()) }
    }
}

/// Visits the strings of a stored value, each with whether its schema marks it as sensitive.
fn visit_stored<'v>(value: &'v Json, shape: &Shape, is_secret: bool, visit: &mut dyn FnMut(&'v str, bool)) {
    match (value, shape) {
        (Json::Array(items), Shape::List(element) | Shape::Set(element)) => {
            for item in items {
                visit_stored(item, element, is_secret, visit);
            }
        }
        (Json::Array(items), Shape::One(fields)) => {
            for item in items {
                visit_stored(item, &Shape::Object(fields.clone()), is_secret, visit);
            }
        }
        (Json::Object(members), Shape::Map(element)) => {
            for member in members.values() {
                visit_stored(member, element, is_secret, visit);
            }
        }
        (Json::Object(_), Shape::Object(fields)) => {
            for (key, field) in fields.iter() {
                visit_stored(&value[key], &field.shape, is_secret || field.is_secret, visit);
            }
        }
        _ => {
            for text in strings(value) {
                visit(text, is_secret);
            }
        }
    }
}

/// The arguments that are sensitive, whether or not the state has their values.
#[derive(Default)]
struct SensitiveArguments {
    values: Vec<Json>,
    /// The variables that are such an argument.
    variables: BTreeSet<String>,
    /// The values that they are made from.
    mentions: Mentions,
}

impl SensitiveArguments {
    /// Records the values that a sensitive argument may have, and the variable if its expression is just a variable.
    fn add(&mut self, expression: &Expression, literals: &Literals<'_>) {
        self.values.extend(literals.possible(expression));
        self.mentions.1.extend(Mentions::from_expression(expression).1);
        self.variables.extend(variable_of(expression).map(str::to_owned));
    }

    /// Records the sensitive arguments of a body and of its nested blocks.
    fn add_body(&mut self, body: &Body, fields: &Fields, literals: &Literals<'_>) {
        for member in members(&[body]) {
            let Some(field) = fields.get(member.key) else { continue };
            if field.is_secret || field.is_write_only || field.shape.has_secret() {
                self.mentions.1.extend(member.mentions().1);
            }
            if field.is_secret
                && let Some(expression) = member.expression()
            {
                self.add(expression, literals);
            }
            let Some(inner) = field.shape.fields() else { continue };
            if !field.shape.has_secret() {
                continue;
            }
            for block in member.parts.iter().filter_map(|part| part.as_block()) {
                let argument = |name: &str| block.body.get_attribute(name).map(|attribute| &attribute.value);
                let iterator = argument("iterator").and_then(Expression::as_variable);
                let literals =
                    literals.within(iterator.map_or(member.key, |name| name.as_str()), argument("for_each"));
                if let Some(content) = content(block) {
                    self.add_body(content, inner, &literals);
                }
            }
        }
    }
}

impl<'a> Translator<'a> {
    /// Finds the secrets, and makes the variables that hold one sensitive.
    pub(crate) fn find_secrets(&mut self) {
        let source = self.source;
        let (of_objects, passed) = self.sensitive_arguments();
        let (mut values, public) = self.stored_strings();
        values.extend(of_objects.values.iter().chain(&passed.values).flat_map(strings));
        // A value is not withheld if it is part of an object's name, or is short and part of any public string.
        values.retain(|value| {
            let is_short = value.len() < MIN_DISTINCTIVE_BYTES;
            !value.is_empty()
                && !public.iter().any(|(text, names)| (is_short || *names) && text.contains(value))
        });
        // A short secret is recognised in code only as a whole string, with its quotes.
        let withheld = &mut self.withheld;
        for value in values {
            let is_short = value.len() < MIN_DISTINCTIVE_BYTES;
            withheld.spellings.extend(if is_short {
                vec![string(value)]
            } else {
                vec![escaped(value), escaped_lines(value)]
            });
            withheld.values.insert(value.to_owned());
        }
        let search = InputSearch {
            configuration: source.configuration,
            modules: source.modules,
            follows_loops: false,
        };
        withheld.ingredients = search.behind(of_objects.mentions);
        withheld.ingredients.extend(search.behind(passed.mentions));
        withheld.written = texts(source.configuration, source.variables).0;
        for variable in
            self.variables.iter_mut().filter(|variable| !variable.sensitive && !variable.ephemeral)
        {
            let name = variable.name.as_str();
            if passed.variables.contains(name) || !withheld.allows_all(&source.variables[name], Secrecy::Open)
            {
                let declared =
                    source.configuration.of_kind("variable").find(|block| block.label(0) == Some(name));
                let message = format!(
                    "the variable `{name}` counts as sensitive, since a sensitive argument has its value"
                );
                self.warnings
                    .extend(declared.map(|declared| warning(Cause::Secret, declared, None, &message)));
                withheld.implicit_secret_variables.insert(name.to_owned());
                variable.sensitive = true;
            }
        }
    }

    /// The sensitive arguments of resources and data sources, and those of calls and providers.
    fn sensitive_arguments(&self) -> (SensitiveArguments, SensitiveArguments) {
        let source = self.source;
        let literals = Literals::new(source.configuration, source.variables);
        let mut of_objects = SensitiveArguments::default();
        let mut passed = SensitiveArguments::default();
        for declaration in &self.declarations {
            let declared = declaration.declared;
            let literals = literals.within("each", declared.attribute("for_each"));
            let DeclarationKind::Call(module) = declaration.kind else {
                let before = of_objects.mentions.1.len();
                of_objects.add_body(&declared.block.body, &declaration.outputs, &literals);
                if of_objects.mentions.1.len() > before
                    && let Some(over) = declared.attribute("for_each")
                {
                    of_objects.mentions.1.extend(Mentions::from_expression(over).1);
                }
                continue;
            };
            let secret = module.variables.iter().filter(|variable| variable.sensitive || variable.ephemeral);
            for expression in secret.filter_map(|variable| declared.attribute(&variable.name)) {
                passed.add(expression, &literals);
            }
        }
        for declared in source.configuration.of_kind("provider") {
            if let Some(target) = source.targets.get(&provider_of(source.configuration, declared)) {
                passed.add_body(&declared.block.body, &fields(&target.block, Level::Config), &literals);
            }
        }
        (of_objects, passed)
    }

    /// The state's strings that a schema marks as sensitive, and its unmarked ones, each with whether it names its object.
    fn stored_strings(&self) -> (BTreeSet<&'a str>, BTreeSet<(&'a str, bool)>) {
        let source = self.source;
        let mut secret = BTreeSet::new();
        let mut public = BTreeSet::new();
        let mut by_type = BTreeMap::new();
        for instance in &source.state.instances {
            let Some(class) = source.classes.get(&instance.provider_type) else { continue };
            let own: &Fields = by_type
                .entry(&instance.provider_type)
                .or_insert_with(|| fields(&class.block, Level::Resource));
            let sensitive_pointers = sensitive_pointers(instance);
            for (key, field) in own {
                let is_marked = sensitive_pointers.iter().any(|mark| is_within(mark, &format!("/{key}")));
                let value = &instance.json.expose()["attributes"][key];
                visit_stored(value, &field.shape, field.is_secret, &mut |text, is_secret| {
                    if is_secret {
                        secret.insert(text);
                    } else if !is_marked {
                        public.insert((text, NAMING_ATTRIBUTES.contains(&key.as_str())));
                    }
                });
            }
        }
        (secret, public)
    }

    /// The secret variables behind some mentions.
    pub(crate) fn secret_variables(&self, mentions: Mentions) -> Vec<&Variable> {
        let reached = self.reached(mentions);
        let secret = self.variables.iter().filter(|variable| variable.sensitive || variable.ephemeral);
        secret.filter(|variable| reached.contains(&format!("var.{}", variable.name))).collect()
    }

    /// Whether a resource can use the secret variables behind some mentions. Each needs a value for the import. One that
    /// only counts as sensitive must be required anyway, and have no other parts that would be hidden with its secret.
    pub(crate) fn keeps_secret_variables(&self, mentions: Mentions) -> bool {
        let is_kept = |variable: &&Variable| {
            let is_declared = !self.withheld.implicit_secret_variables.contains(&variable.name);
            let value = self.source.variables.get(&variable.name);
            !self.corrections.frozen_secrets.contains(&variable.name)
                && value.is_some_and(|value| is_declared || variable.is_required && value.is_string())
        };
        let used = self.secret_variables(mentions);
        !used.is_empty() && used.iter().all(is_kept)
    }

    /// Whether a data source that may have a secret is behind some mentions.
    fn reads_secret(&self, mentions: Mentions) -> bool {
        let source = self.source;
        let reached = self.reached(mentions);
        source.state.data.iter().filter(|instance| reached.contains(&instance.resource)).any(|instance| {
            let class = source.classes.get(&format!("data.{}", instance.provider_type));
            let attributes = &instance.json.expose()["attributes"];
            let mut has_secret = self.has_unknown_secrets(instance);
            for (key, field) in class.iter().flat_map(|class| fields(&class.block, Level::Resource)) {
                visit_stored(&attributes[&key], &field.shape, field.is_secret, &mut |text, is_secret| {
                    has_secret |= is_secret && !text.is_empty();
                });
            }
            has_secret
        })
    }

    /// The secrecy of the value that replaces an expression without a translation.
    pub(crate) fn secrecy(&self, mentions: Mentions, gap: &Gap) -> Secrecy {
        let used = self.secret_variables(mentions.clone());
        if used.iter().any(|variable| self.withheld.implicit_secret_variables.contains(&variable.name))
            || used.is_empty() && (gap.is_secret || self.reads_secret(mentions))
        {
            Secrecy::Doubtful
        } else if used.is_empty() {
            Secrecy::Open
        } else {
            Secrecy::Secret
        }
    }
}
