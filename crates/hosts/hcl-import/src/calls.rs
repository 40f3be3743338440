//! Translates module calls and providers. A state has none of their arguments, so Terraform gives the missing values.
//!
//! A question is an HCL expression that the caller evaluates with `terraform console`, before it asks for the next
//! draft.

use crate::bodies::{BodyLocation, members};
use crate::comments::Comments;
use crate::expressions::{needs_value, static_key};
use crate::fit::{Fitted, Secrets, Slot};
use crate::freeze::Frozen;
use crate::literals::Literals;
use crate::mentions::Mentions;
use crate::names::{comment, string};
use crate::secrets::Secrecy;
use crate::shape::{Field, Shape, fields};
use crate::term::{Form, Gap, Term, Translated, Ty};
use crate::translator::{Section, Translator, site, warning};
use crate::variables::input_property;
use crate::{Cause, ConsoleAnswer, Module, Target, provider_of};
use formwork_hcl::hcl::edit::Span as _;
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::hcl::edit::structure::Attribute;
use formwork_hcl::hcl::edit::visit::Visit as _;
use formwork_hcl::{TopLevelBlock, Variable};
use formwork_plugin_terraform::generate::{Level, module::input_names};
use formwork_plugin_terraform::naming::WORKING_DIRECTORY_KEY;
use serde_json::Value as Json;

/// The arguments of a call that are Terraform's own.
const CALL_META_ARGUMENTS: &[&str] = &["count", "depends_on", "for_each", "providers", "source", "version"];
/// The slot for a value that is known to have no secret.
const PUBLIC_SLOT: Slot = Slot { is_secret: false, secrets: Secrets::Checked };

impl Translator<'_> {
    /// The value that Terraform gives an expression, in place of its translation.
    ///
    /// If Terraform has not been asked yet, this records the question and returns a placeholder.
    pub(crate) fn answer(&mut self, expression: &Expression, gap: &Gap) -> Translated {
        let mentions = Mentions::from_expression(expression);
        self.record_wanted_lookups(expression.span().as_ref(), mentions.clone());
        // If the value differs between instances, the question asks for a map of all of them, by instance key.
        let own_loop = if mentions.vary() { self.own_loop.clone() } else { None };
        // The question can bind the block's own loop, but no `for` or `dynamic` inside it.
        if self.scope.len() > usize::from(self.own_loop.is_some()) {
            return Err(gap.clone());
        }
        let text = format!("(\n{expression}\n)");
        let question = own_loop
            .as_ref()
            .map_or_else(|| text.clone(), |own_loop| format!("{} {text} }}", own_loop.in_hcl));
        let secrecy = self.secrecy(mentions.clone(), gap);
        let literals = Literals::new(self.source.configuration, self.source.variables);
        // A value that may be secret is taken from the configuration, if it is written out there.
        let written = if secrecy == Secrecy::Doubtful {
            literals.exact(expression).map(ConsoleAnswer::Value)
        } else {
            None
        };
        let term = match written.as_ref().or_else(|| self.corrections.answers.get(&question)) {
            Some(ConsoleAnswer::Value(value)) if self.withheld.allows_all(value, secrecy) => {
                Term::of_json(value)
            }
            Some(ConsoleAnswer::Value(_) | ConsoleAnswer::Secret) => {
                return Err(Gap {
                    reason: format!("{}, and its value is sensitive", gap.reason),
                    cause: Cause::Secret,
                    is_secret: true,
                    was_asked: true,
                });
            }
            Some(ConsoleAnswer::Unknown(why)) => {
                return Err(Gap {
                    was_asked: true,
                    ..Gap::because(gap.cause, format!("{}, and {why}", gap.reason))
                });
            }
            None => {
                self.questions.insert(question);
                return Ok(Term::list(Vec::new()));
            }
        };
        let outcome = "this expression is replaced by its current value".to_owned();
        self.freeze(Frozen { span: expression.span(), mentions, outcome, gap });
        match own_loop {
            Some(own_loop) => {
                self.select(&term, &Term::new(format!("{}.toString()", own_loop.key), Ty::Text))
            }
            None => Ok(term),
        }
    }

    /// Translates an expression. Only its smallest parts without a translation are replaced by their values.
    fn term_or_answer(&mut self, expression: &Expression) -> Translated {
        let gap = match self.term(expression) {
            Ok(term) if term.ty.is_value() => return self.withheld.check(&term.code).map(|()| term),
            Ok(_) => Gap::new("it uses a whole resource or module as a value"),
            Err(gap) => gap,
        };
        match expression {
            Expression::Array(items) => {
                Ok(Term::list(items.iter().map(|item| self.term_or_answer(item)).collect::<Translated<_>>()?))
            }
            Expression::Object(object) if object.iter().all(|(key, _)| static_key(key).is_some()) => {
                let entries = object.iter().map(|(key, value)| {
                    Ok((static_key(key).unwrap_or_default(), self.term_or_answer(value.expr())?))
                });
                Ok(Term::object(entries.collect::<Translated<_>>()?))
            }
            _ => self.answer(expression, &gap),
        }
    }

    /// Translates a provider's setting. References are replaced by their values, since the target must work before
    /// any resource is imported.
    pub(crate) fn setting(&mut self, expression: &Expression) -> Translated {
        match self.term(expression) {
            Ok(term) if term.ty.is_plain() => Ok(term),
            Ok(_) => self.answer(
                expression,
                &Gap::because(Cause::Provider, "a provider's setting refers to a resource"),
            ),
            Err(gap) => self.answer(expression, &gap),
        }
    }

    /// The lines that set the inputs of a module call.
    pub(crate) fn inputs(&mut self, position: usize, module: &Module) -> Vec<String> {
        let declared = self.declarations[position].declared;
        let address = self.declarations[position].address.clone();
        let names = input_names(&module.variables);
        let mut lines = Vec::new();
        let mut nulls = Vec::new();
        for input in declared.block.body.attributes() {
            let key = input.key.as_str();
            lines.extend(self.comment_lines(&Comments::found(|comments| comments.visit_attr(input))));
            if ["source", "version"].contains(&key) && formwork_hcl::literal(&input.value).is_none() {
                self.freeze(Frozen {
                    span: input.span(),
                    mentions: Mentions::from_expression(&input.value),
                    outcome: format!("`{key}` of `{address}` is replaced by its current value"),
                    gap: &Gap::new("a project locks its modules"),
                });
            }
            if CALL_META_ARGUMENTS.contains(&key) {
                continue;
            }
            let own = format!("{address}/{key}");
            let name = self.names.property(names.get(key).map_or(key, String::as_str));
            let warned = self.warnings.len();
            let written = match module.variables.iter().find(|variable| variable.name == key) {
                Some(variable) => self.input(position, input, variable, &own, &name),
                None => Err(Gap::new("the installed version of the module has no such variable")),
            };
            lines.push(site(&own));
            match written {
                Ok((line, null)) => {
                    if self.warnings.len() > warned {
                        let place = self.place(input.span());
                        lines.push(comment(&format!(
                            "This has values from the import in place of expressions at {place}."
                        )));
                    }
                    lines.extend(line);
                    nulls.extend(null);
                }
                Err(gap) => {
                    let substitute = self.refuse(input.span(), &format!("`{key}` of `{address}`"), &gap);
                    lines.push(format!("{name} = {substitute}"));
                }
            }
        }
        if !nulls.is_empty() {
            lines.push(format!("nullInputs {{\n{}\n}}", nulls.join("\n")));
        }
        lines
    }

    /// Translates one input of a module call. Returns its line, and its entry in `nullInputs`; either may be absent.
    fn input(
        &mut self,
        position: usize,
        input: &Attribute,
        variable: &Variable,
        site: &str,
        name: &str,
    ) -> Translated<(Option<String>, Option<String>)> {
        let expression = &input.value;
        let shape = Shape::of_variable(&variable.kind);
        let is_secret = variable.sensitive || variable.ephemeral;
        let dependencies = self.dependencies(Mentions::from_expression(expression));
        let is_cyclic = dependencies.iter().any(|on| self.reaches(*on, position));
        let usable = if is_cyclic {
            Err(Gap::because(Cause::Cycle, "the module and the values that it uses depend on each other"))
        } else {
            self.check_not_failed_before(site)
        };
        if !is_cyclic {
            self.declarations[position].dependencies.extend(dependencies);
        }
        let slot = Slot { is_secret, secrets: Secrets::Refused };
        let (mut translated, reads) = self.tracking_reads(|this| -> Translated<(Fitted, Term)> {
            usable?;
            let term = if is_secret { this.term(expression)? } else { this.term_or_answer(expression)? };
            Ok((this.fit(&term, &shape, slot)?, term))
        });
        // A secret that is written into the configuration becomes a secret variable.
        let literals = Literals::new(self.source.configuration, self.source.variables);
        let is_refused = translated.as_ref().is_err_and(|gap| gap.is_secret);
        if let Some(value) = literals.exact(expression).filter(|value| is_refused && !value.is_null()) {
            let call = self.declarations[position].declared.label(0).unwrap_or_default();
            let own = Variable { name: input_property(call, &variable.name), ..variable.clone() };
            let term = self.property(&own, Some(&value), true);
            translated = self.fit(&term, &shape, slot).map(|fitted| (fitted, term));
        }
        let (fitted, term) = match translated {
            Ok(found) => found,
            Err(gap) if is_secret => {
                return Err(Gap { reason: format!("{}, and the input is sensitive", gap.reason), ..gap });
            }
            Err(gap) if gap.was_asked => return Err(gap),
            Err(gap) => {
                let term = self.answer(expression, &gap)?;
                (self.fit(&term, &shape, PUBLIC_SLOT)?, term)
            }
        };
        // An input that is null in Pkl is not passed, and so has its default.
        let differs = variable.nullable && variable.default.as_ref() != Some(&Json::Null);
        let entry = string(&variable.name);
        if term.is_null() {
            return Ok((None, differs.then_some(entry)));
        }
        let may_be_null = differs && reads.null && matches!(term.form, Form::Computed);
        Ok((
            Some(fitted.member(name)),
            may_be_null.then(|| format!("when ({} == null) {{ {entry} }}", term.operand())),
        ))
    }

    /// The reference to the target of a module call. For several provider configurations, or an aliased one, this
    /// defines a target that combines them.
    pub(crate) fn target_of_call(&mut self, name: &str, module: &Module) -> Translated<String> {
        let targets = self.source.targets;
        let known: Vec<&(String, String)> =
            module.providers.iter().filter(|(_, root)| targets.contains_key(root)).collect();
        let has_settings = |root: &String| {
            !targets[root].block.attributes.is_empty() || !targets[root].block.blocks.is_empty()
        };
        let configured: Vec<_> = known.iter().copied().filter(|(_, root)| has_settings(root)).collect();
        // Without settings, a target still has the directory that relative paths start at.
        let in_directory = known.iter().copied().max_by_key(|(_, root)| {
            targets[root].settings.as_ref().is_some_and(|settings| !settings.is_empty())
        });
        let only = match configured[..] {
            [] => in_directory,
            [only] if !only.0.contains('.') => Some(only),
            _ => None,
        };
        if let Some((_, root)) = only {
            return self.target(root);
        }
        let mut entries = Vec::new();
        for (own, root) in configured {
            let reference = self.target(root)?;
            let target = reference.strip_suffix(".res").ok_or_else(|| {
                Gap::new(format!(
                    "the module has several providers, so `{root}` needs a target in the same forma"
                ))
            })?;
            entries.push(format!("[{}] = {target}", string(own)));
        }
        let terraform = self.import("@formae/terraform.pkl", &["terraform"]);
        let symbol = self.names.symbol(
            &format!("providers of {name}"),
            &[&format!("{name}_providers"), &format!("providers_{name}")],
        );
        let label = self.target_label(&format!("{}-module-{name}", self.source.stack));
        // A module without providers has no other target that could name the directory.
        let setting = if entries.is_empty() && module.uses_source_directory {
            format!("{WORKING_DIRECTORY_KEY} = {}", self.source_directory())
        } else {
            format!("targets {{ {} }}", entries.join("; "))
        };
        let config = format!("new {terraform}.Providers {{\n{setting}\n}}");
        self.define_target(&symbol, "", &label, &config);
        if let Some(call) = self.current {
            self.assign_file(&symbol, call);
        }
        Ok(format!("{symbol}.res"))
    }

    /// The reference to the target of a provider configuration. The first call defines the target.
    pub(crate) fn target(&mut self, name: &str) -> Translated<String> {
        let source = self.source;
        let target = source
            .targets
            .get(name)
            .ok_or_else(|| Gap::new(format!("the provider `{name}` is not installed")))?;
        let symbol = self.names.symbol(&format!("provider.{name}"), &[name, &format!("target_{name}")]);
        let reference = if target.settings.is_some() { format!("{symbol}.res") } else { symbol.clone() };
        if self.definitions.iter().any(|definition| definition.symbol == symbol) {
            return Ok(reference);
        }
        let formae = self.formae();
        let label = self.target_label(&target.label);
        let block = source
            .configuration
            .of_kind("provider")
            .find(|declared| provider_of(source.configuration, declared) == name);
        if let Some(block) = block {
            self.assign_file(&symbol, block);
            self.warn_of_overrides(block, target);
        }
        // The target exists already, so the forma only refers to it by its label.
        let Some(given) = &target.settings else {
            let text =
                format!("{}\nlocal {symbol} = new {formae}.TargetResolvable {{ label = {label} }}", site(""));
            self.define(&symbol, Section::Local, text);
            return Ok(reference);
        };
        let mut fields = fields(&target.block, Level::Config);
        fields.insert(
            WORKING_DIRECTORY_KEY.to_owned(),
            Field::optional(WORKING_DIRECTORY_KEY.to_owned(), Shape::Text),
        );
        // The settings belong to the `provider` block, not to the declaration that asked for the target.
        let outer_block = std::mem::replace(&mut self.current, block);
        let outer_loop = self.own_loop.take();
        let outer_scope = std::mem::take(&mut self.scope);
        let outer_waits = self.waits.clone();
        let mut lines = Vec::new();
        let written = members(block.map(|declared| &declared.block.body).as_slice());
        for member in written
            .iter()
            .filter(|member| !["alias", "version"].contains(&member.key) && !given.contains_key(member.key))
        {
            let key = member.key;
            let at = BodyLocation { object: None, pointer: None, secrets: Secrets::Refused };
            let own = format!("provider.{name}/{key}");
            let subject = format!("`{key}` of the provider `{name}`");
            let field = fields
                .get(key)
                .ok_or_else(|| Gap::new("the installed version of the provider does not have it"));
            lines.push(site(&own));
            if member.expression().is_some() {
                lines.extend(self.comment_lines(&member.comments()));
            }
            match self
                .check_not_failed_before(&own)
                .and(field)
                .and_then(|field| self.provider_member(member, field, &at))
            {
                Ok(written) => lines.extend(written),
                Err(gap) => {
                    let substitute = self.refuse(member.span(), &subject, &gap);
                    lines.push(format!(
                        "{} = {substitute}",
                        self.names.property(fields.get(key).map_or(key, |field| field.name.as_str()))
                    ));
                }
            }
        }
        self.current = outer_block;
        self.own_loop = outer_loop;
        self.scope = outer_scope;
        self.waits = outer_waits;
        lines.push(site(""));
        // The settings that the caller gives replace those of the `provider` block.
        for (key, value) in given {
            let field = fields.get(key).ok_or_else(needs_value)?;
            if key == WORKING_DIRECTORY_KEY && *value == source.directory {
                lines.push(format!("{} = {}", self.names.property(key), self.source_directory()));
                continue;
            }
            let is_one = matches!(field.shape, Shape::One(_)) && value.is_object();
            let term = if is_one { Term::list(vec![Term::of_json(value)]) } else { Term::of_json(value) };
            let fitted = self.fit(&term, &field.shape, PUBLIC_SLOT)?;
            lines.push(fitted.member(&self.names.property(&field.name)));
        }
        let plugin = self.import(&format!("@{0}/{0}.pkl", target.plugin), &[&target.plugin]);
        let config = format!("new {plugin}.Config {{\n{}\n}}", lines.join("\n"));
        let comments = block.map_or_default(|declared| self.comment_text(&Comments::around(&declared.block)));
        self.define_target(&symbol, &comments, &label, &config);
        Ok(reference)
    }

    fn define_target(&mut self, symbol: &str, comments: &str, label: &str, config: &str) {
        let target = format!("new {}.Target {{\nlabel = {label}\nconfig = {config}\n}}", self.formae());
        self.define(symbol, Section::Target, format!("{}\n{comments}local {symbol} = {target}", site("")));
    }

    /// Warns of each calculated setting of a `provider` block that an existing target or a flag overrides.
    fn warn_of_overrides(&mut self, block: &TopLevelBlock, target: &Target) {
        let is_replaced = |key: &str| target.settings.as_ref().is_none_or(|given| given.contains_key(key));
        for member in
            members(&[&block.block.body]).iter().filter(|own| is_replaced(own.key) && !own.is_literal())
        {
            let message =
                format!("`{}` is left out: the target `{}` has its own value", member.key, target.label);
            self.warnings.push(warning(Cause::Provider, block, member.span(), &message));
        }
    }
}
