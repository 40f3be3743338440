//! Translates the arguments that Terraform itself gives a block: its loop, `depends_on` and `lifecycle`.

use crate::Cause;
use crate::declarations::{DeclarationKind, Repeat, key_of};
use crate::expressions::{Generator, needs_value};
use crate::freeze::Frozen;
use crate::mentions::Mentions;
use crate::names::{comment, escaped, string};
use crate::term::{Gap, Term, Translated, Ty, codes};
use crate::translator::{Loop, Reads, Section, Translator};
use formwork_hcl::hcl::edit::Span as _;
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::hcl::edit::structure::Structure;
use formwork_hcl::path_text;
use serde_json::Value as Json;

/// The loop of a block.
pub(crate) struct Repetition {
    pub(crate) generator: Generator,
    /// `each` or `count`.
    pub(crate) bound: (String, Term),
    pub(crate) own: Loop,
    /// A comment on it.
    pub(crate) note: Option<String>,
}

impl Translator<'_> {
    /// Translates the `count` or `for_each` of a declaration, if it has one.
    pub(crate) fn repetition(&mut self, position: usize) -> Option<Repetition> {
        let declaration = &self.declarations[position];
        let declared = declaration.declared;
        let repeat = declaration.repeat;
        let address = declaration.address.clone();
        let is_call = matches!(declaration.kind, DeclarationKind::Call(_));
        let mut keys: Vec<Json> =
            declaration.instances.iter().map(|instance| key_of(instance).clone()).collect();
        let is_count = repeat != Repeat::ForEach;
        let argument = if is_count { "count" } else { "for_each" };
        let expression = declared.attribute(argument)?;
        let (over, reads) = self.tracking_reads(|this| {
            this.check_not_failed_before(&address).and_then(|()| this.term(expression))
        });
        let translated = over.and_then(|over| {
            // The keys of a secret map are not secret, and no state has the inputs of a call.
            if reads.secret && !(is_call && over.ty.map_element().is_some()) {
                return Err(Gap::secret());
            }
            self.withheld.check(&over.code)?;
            self.loop_generator(&over, repeat)
        });
        let reads = if translated.is_ok() { reads } else { Reads::default() };
        let dependencies = self.dependencies(Mentions::from_expression(expression));
        self.waits.extend(dependencies);
        let subject = format!("`{argument}` of `{address}`");
        // Without a translation, a module call asks Terraform for the value, and a resource uses the state's keys.
        let (generator, has_value, note) = match translated {
            Ok(generator) => (generator, true, None),
            Err(gap) if is_call => {
                let answered =
                    self.answer(expression, &gap).and_then(|over| self.loop_generator(&over, repeat));
                let generator = answered.unwrap_or_else(|gap| {
                    let placeholder = self.refuse(expression.span(), &subject, &gap);
                    let ty = if is_count { Ty::Number } else { Ty::Text };
                    Generator::of_keys(&self.loop_variable("key"), placeholder, ty)
                });
                (generator, true, None)
            }
            Err(gap) => {
                self.freeze(Frozen {
                    span: expression.span(),
                    mentions: Mentions::from_expression(expression),
                    outcome: format!("{subject} has the state's keys"),
                    gap: &gap,
                });
                let place = self.place(expression.span());

                keys.sort_by_key(Json::as_u64);
                let keys: Vec<Term> = keys.iter().map(Term::of_json).collect();
                let over = format!("List({})", codes(&keys));
                let (name, ty) = if is_count { ("index", Ty::Number) } else { ("key", Ty::Text) };
                let note = format!("The state's keys, in place of the expression at {place}.");
                (Generator::of_keys(&self.loop_variable(name), over, ty), false, Some(comment(&note)))
            }
        };
        let mut entries = vec![(if is_count { "index" } else { "key" }.to_owned(), generator.key.clone())];
        if has_value && !is_count {
            entries.push(("value".to_owned(), generator.value.clone()));
        }
        // The start of an HCL expression that binds `count` or `each`, for questions about values inside the loop.
        let (name, in_hcl) = if is_count {
            (
                "count",
                format!(
                    "{{ for count in [for i in range(\n{expression}\n) : {{ index = i }}] : count.index =>"
                ),
            )
        } else {
            (
                "each",
                format!(
                    "{{ for each in [for k, v in (\n{expression}\n) : {{ key = k, value = v }}] : each.key =>"
                ),
            )
        };
        let bound = (name.to_owned(), Term { ty: Ty::Unusable, ..Term::object(entries) });
        Some(Repetition {
            own: Loop { key: generator.key.code.clone(), in_hcl, reads },
            generator,
            bound,
            note,
        })
    }

    /// The generator for the value of a `count` or `for_each`.
    fn loop_generator(&mut self, over: &Term, repeat: Repeat) -> Translated<Generator> {
        match (repeat, &over.ty) {
            (Repeat::Count, Ty::Number) => {
                let literal_count = if over.is_named { None } else { over.literal().and_then(Json::as_i64) };
                let last = literal_count.map_or_else(
                    || format!("{} - 1", over.operand()),
                    |count| count.saturating_sub(1).to_string(),
                );
                Ok(Generator::of_keys(&self.loop_variable("index"), format!("IntSeq(0, {last})"), Ty::Number))
            }
            (Repeat::SomeOfCount, _) => {
                Err(Gap::because(Cause::DiffersFromState, "the state has only some of its instances"))
            }
            // Only a set is allowed, which is a list in Terraform's answer.
            (Repeat::ForEach, Ty::List(_) | Ty::Set(_)) => {
                Ok(Generator::of_keys(&self.loop_variable("key"), over.code.clone(), Ty::Text))
            }
            (Repeat::ForEach, _) => self.generator(over, "key", "value", false),
            _ => Err(needs_value()),
        }
    }

    /// The code of a declaration's label, which is its address in Terraform.
    pub(crate) fn label(&self, position: usize) -> String {
        let declaration = &self.declarations[position];
        let address = escaped(&declaration.address);
        let Some(Loop { key, .. }) = &self.own_loop else { return format!("\"{address}\"") };
        match declaration.repeat {
            Repeat::ForEach
                if declaration.instances.iter().any(|instance| instance.address.contains('\\')) =>
            {
                format!("\"{address}[\\(new JsonRenderer {{}}.renderValue({key}))]\"")
            }
            Repeat::ForEach => format!("\"{address}[\\\"\\({key})\\\"]\""),
            _ => format!("\"{address}[\\({key})]\""),
        }
    }

    /// The line of `dependsOn`: the declared dependencies, and those of the block that `body` does not refer to.
    pub(crate) fn depends_on(&mut self, position: usize, body: &str) -> Option<String> {
        let mut all = std::mem::take(&mut self.waits);
        // A reference in the body implies a dependency, unless the argument was read directly from the declaration.
        let read = &self.direct_reads.from;
        all.retain(|on| read.contains(on) || !body.contains(&self.declarations[*on].symbol));
        let reached = self.used_by(vec![body], |definition| definition.section == Section::Local);
        let needed = self.declarations[position].dependencies.iter().copied();
        all.extend(
            needed
                .filter(|on| read.contains(on) || !reached.contains(self.declarations[*on].symbol.as_str())),
        );
        let declared = self.declarations[position].declared.attribute("depends_on");
        let mentions = declared.map_or_default(Mentions::from_expression);
        let is_absent = |address: &&String| {
            !address.starts_with("data.")
                && self.blocks.get(*address).is_some_and(|(_, position)| position.is_none())
        };
        for address in mentions.0.iter().filter(is_absent).collect::<Vec<_>>() {
            let message = format!("`{address}` is left out of `depends_on`: it is not imported");
            self.warn(Cause::NotImported, declared.and_then(Expression::span), &message);
        }
        let named = self.dependencies(mentions);
        // Only a call can close a cycle.
        for on in &named {
            if self.reaches(*on, position) {
                let message = format!(
                    "`{}` is left out of `depends_on`: it depends on this block in turn",
                    self.declarations[*on].address
                );
                self.warn(Cause::Cycle, declared.and_then(Expression::span), &message);
            }
        }
        all.extend(named);
        // Drop cycles, and data sources that are looked up: those are read before the apply begins.
        all.retain(|on| !self.reaches(*on, position) && self.declarations[*on].lookup.is_none());
        self.declarations[position].dependencies.extend(&all);
        let symbols: Vec<&str> = all.iter().map(|on| self.declarations[*on].symbol.as_str()).collect();
        (!symbols.is_empty()).then(|| format!("dependsOn {{ {} }}", symbols.join("; ")))
    }

    /// The lines for `lifecycle`, provisioners and the state's own flags. The paths of `ignore_changes` join `ignored`.
    pub(crate) fn lifecycle(&mut self, position: usize, ignored: &mut Vec<String>) -> Vec<String> {
        let declaration = &self.declarations[position];
        let body = &declaration.declared.block.body;
        let is_object = matches!(declaration.kind, DeclarationKind::Object(_)) && !declaration.is_data();
        let has_flag = |flag: &str| {
            is_object && declaration.instances.iter().any(|instance| instance.json.expose()[flag] == true)
        };
        let mut creates_first = has_flag("create_before_destroy");
        let mut retains = has_flag("skip_destroy");
        let mut protects = false;
        let mut lines = Vec::new();
        for provisioner in body.get_blocks("provisioner") {
            let gap = Gap::because(Cause::Provisioner, "Formwork has none");
            lines.push(self.leave_out(provisioner.span(), "a provisioner", &gap));
        }
        for part in body.get_blocks("lifecycle").flat_map(|block| block.body.iter()) {
            let (key, expression) = match part {
                Structure::Attribute(attribute) => (attribute.key.as_str(), Some(&attribute.value)),
                Structure::Block(block) => (block.ident.as_str(), None),
            };
            let value = expression.and_then(formwork_hcl::literal);
            let is = |flag: bool| {
                value.as_ref().and_then(|json| json.as_bool().or_else(|| json.as_str()?.parse().ok()))
                    == Some(flag)
            };
            let is_flag = ["create_before_destroy", "destroy", "prevent_destroy"].contains(&key);
            if is_flag
                && value.is_none()
                && let Some(expression) = expression
            {
                self.freeze(Frozen {
                    span: part.span(),
                    mentions: Mentions::from_expression(expression),
                    outcome: format!("`{key}` has a fixed value"),
                    gap: &Gap::because(Cause::Lifecycle, "it is calculated"),
                });
            }
            match (key, expression) {
                // A calculated value may be true, so only a literal `false` leaves the resource unprotected.
                ("prevent_destroy", _) => protects = !is(false),
                ("destroy", _) => retains |= !is(true),
                ("create_before_destroy", _) => creates_first |= is(true),
                ("ignore_changes", Some(paths)) => {
                    let paths: Vec<&Expression> =
                        paths.as_array().map_or_else(|| vec![paths], |array| array.iter().collect());
                    for path in paths {
                        match path_text(path) {
                            Some(path) => ignored.push(path),
                            None => lines.push(format!(
                                "when ({}) {{}}",
                                self.refuse(path.span(), "`ignore_changes`", &needs_value())
                            )),
                        }
                    }
                }
                _ => {
                    let is_condition = ["postcondition", "precondition"].contains(&key);
                    let cause = if is_condition { Cause::Validation } else { Cause::Lifecycle };
                    let gap = Gap::because(cause, "Formwork has no such option");
                    lines.push(self.leave_out(part.span(), &format!("`{key}`"), &gap));
                }
            }
        }
        if creates_first {
            lines.push("replaceOrder = \"createFirst\"".to_owned());
        }
        let flags = [protects.then_some("protect = true"), retains.then_some("retain = true")];
        let flags: Vec<&str> = flags.into_iter().flatten().collect();
        if !flags.is_empty() {
            lines.push(format!("formwork {{ {} }}", flags.join("; ")));
        }
        let paths: Vec<String> = ignored.iter().map(|path| string(path)).collect();
        if !paths.is_empty() {
            lines.push(format!("ignoreChanges {{ {} }}", paths.join("; ")));
        }
        lines
    }
}
