//! Translates the `validation` blocks of a variable into constraints of its property's type.

use crate::Cause;
use crate::literals::has_text;
use crate::mentions::Mentions;
use crate::names::{string, symbols_in};
use crate::term::{Gap, Term, Translated, Ty};
use crate::translator::{Section, Translator, warning};
use crate::variable_types::{needs_conversion, term_type};
use crate::variables::PROPERTIES;
use formwork_hcl::Variable;
use formwork_hcl::hcl::edit::Span as _;
use formwork_hcl::hcl::edit::structure::Block;
use std::collections::BTreeSet;

/// The site of all validations. The error of a default does not say which one has failed.
pub(crate) const VALIDATION_SITE: &str = "validations";

/// The gap of a validation that needs something which the class of the variables cannot refer to.
fn out_of_reach() -> Gap {
    Gap::new("it uses something other than variables and literal locals")
}

impl Translator<'_> {
    /// The constraints for a variable's type, in parentheses, or nothing. A validation without a translation gets a warning.
    pub(crate) fn constraints(&mut self, variable: &Variable, is_secret: bool) -> String {
        let configuration = self.source.configuration;
        let block =
            configuration.of_kind("variable").find(|block| block.label(0) == Some(variable.name.as_str()));
        let Some(declared) = block else { return String::new() };
        let mut constraints = Vec::new();
        for validation in declared.block.body.get_blocks("validation") {
            match self.tracking_reads(|this| this.constraint(variable, validation, is_secret)).0 {
                Ok(constraint) => constraints.push(constraint),
                Err(gap) => {
                    let message = format!("a validation of `{}` is left out: {}", variable.name, gap.reason);
                    self.warnings.push(warning(Cause::Validation, declared, validation.span(), &message));
                }
            }
        }
        if constraints.is_empty() { String::new() } else { format!("(\n{}\n)", constraints.join(",\n")) }
    }

    /// Translates one `validation` block into `condition || throw(message)`, after a `let` for each variable in it.
    fn constraint(&mut self, variable: &Variable, validation: &Block, is_secret: bool) -> Translated<String> {
        self.check_not_failed_before(VALIDATION_SITE)?;
        let argument = |name: &str| validation.body.get_attribute(name).map(|attribute| &attribute.value);
        let condition = argument("condition").ok_or_else(|| Gap::new("it has no condition"))?;
        // Formwork finds the uses of a secret by trying other values of its length and form, which must be valid too.
        if is_secret && has_text(condition) {
            return Err(Gap::new("it compares a secret with a text or a pattern"));
        }
        let mentions: BTreeSet<String> = Mentions::from_body(&validation.body).0.into_iter().collect();
        let mut bindings = Vec::new();
        let mut variables = Vec::new();
        // The others come first, since the name of the variable's own value could hide their properties.
        for name in mentions
            .iter()
            .filter_map(|address| address.strip_prefix("var."))
            .filter(|name| *name != variable.name)
        {
            let other =
                self.variables.iter().find(|other| other.name == name).cloned().ok_or_else(out_of_reach)?;
            if other.sensitive || other.ephemeral {
                return Err(Gap::secret());
            }
            self.variable(name)?;
            let property = format!(
                "{}{}",
                self.names.marker(&format!("var.{name}")),
                pkl_data::identifier::in_source(name)
            );
            let symbol = self.names.symbol(&format!("other {name}"), &[&format!("other_{name}")]);
            variables.push((name.to_owned(), self.bind(&symbol, &property, &other, &mut bindings)));
        }
        let own = self.names.symbol("validated", &["value", "validated"]);
        variables.push((variable.name.clone(), self.bind(&own, "this", variable, &mut bindings)));
        let mut locals = Vec::new();
        for name in mentions.iter().filter_map(|address| address.strip_prefix("local.")) {
            let value = self.locals.get(name).and_then(|(_, expression)| formwork_hcl::literal(expression));
            locals.push((name.to_owned(), Term::of_json(&value.ok_or_else(out_of_reach)?)));
        }
        let bound =
            |root: &str, entries| (root.to_owned(), Term { ty: Ty::Unusable, ..Term::object(entries) });
        let code = self.binding(
            vec![bound("var", variables), bound("local", locals)],
            |this| -> Translated<String> {
                let condition = this.typed(condition, &Ty::Bool)?;
                let message =
                    argument("error_message").and_then(|message| this.typed(message, &Ty::Text).ok());
                // A calculated message could quote the secret.
                let message = message.filter(|message| !is_secret || message.literal().is_some());
                let message =
                    message.map_or_else(|| string("its validation has failed"), |message| message.code);
                Ok(format!("{}{} || throw({message})", bindings.concat(), condition.operand()))
            },
        )?;
        self.withheld.check(&code)?;
        if self.reaches_outside_class(&code) { Err(out_of_reach()) } else { Ok(code) }
    }

    /// Appends the `let` that gives a symbol the value of a property, and returns the term of that symbol.
    fn bind(
        &mut self,
        symbol: &str,
        property: &str,
        variable: &Variable,
        bindings: &mut Vec<String>,
    ) -> Term {
        let value = self.source.variables.get(&variable.name);
        let converted = if needs_conversion(&variable.kind) {
            format!("{}.attributes({property})", self.hcl())
        } else {
            property.to_owned()
        };
        bindings.push(format!("let ({symbol} = {converted}) "));
        Term::new(symbol, term_type(&variable.kind, value))
    }

    /// Whether some code names a member of the forma, which a class cannot.
    fn reaches_outside_class(&self, code: &str) -> bool {
        let is_member = |symbol: &str| {
            let is_own = |section: Section| matches!(section, Section::Import | Section::Variable);
            self.definitions
                .iter()
                .any(|definition| definition.symbol == symbol && !is_own(definition.section))
                || self.declarations.iter().any(|declaration| {
                    declaration.symbol == symbol || declaration.lookup.as_deref() == Some(symbol)
                })
        };
        code.contains(PROPERTIES) || symbols_in(code).any(is_member)
    }
}
