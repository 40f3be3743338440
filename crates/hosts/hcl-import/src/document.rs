//! Writes the declarations and the outputs, and assembles them into a draft.
//!
//! The draft records the site of each line, so that an evaluation error can be traced to it.

use crate::bodies::{BodyLocation, TranslatedBody};
use crate::comments::Comments;
use crate::data_sources::DataSourceFindings;
use crate::declarations::{Declaration, DeclarationKind, Repeat};
use crate::draft::ExpectedInstances;
use crate::fit::Secrets;
use crate::freeze::Frozen;
use crate::layout::FileMembers;
use crate::mentions::Mentions;
use crate::stored::{is_within, sensitive_pointers};
use crate::term::{Gap, Term, Translated, Ty};
use crate::translator::{SITE, Section, Translator, site};
use crate::{Cause, Draft, provider_of};
use formwork_hcl::TopLevelBlock;
use formwork_hcl::hcl::edit::Span as _;
use formwork_plugin_terraform::state_file::call_of;
use std::collections::BTreeMap;

impl<'a> Translator<'a> {
    /// Translates the whole configuration once.
    pub(crate) fn document(mut self) -> Result<(Draft, DataSourceFindings), Vec<String>> {
        self.find_secrets();
        let mut members: BTreeMap<String, FileMembers> = BTreeMap::new();
        for position in 0..self.declarations.len() {
            self.declaration(position).map_err(|gap| {
                vec![format!(
                    "{}: cannot translate `{}`: {}",
                    self.place(None),
                    self.declarations[position].address,
                    gap.reason
                )]
            })?;
            let declaration = &self.declarations[position];
            let symbol = &declaration.symbol;
            let own = members.entry(self.file_of(declaration.declared)).or_default();
            if declaration.is_listed() {
                own.resources.push(match declaration.repeat {
                    Repeat::Once => symbol.clone(),
                    Repeat::Count => format!("...{symbol}"),
                    Repeat::SomeOfCount | Repeat::ForEach => format!("...{symbol}.toMap().values"),
                });
            }
        }
        let source = self.source;
        for declared in source.configuration.of_kind("output") {
            if let Some(output) = self.stack_output(declared) {
                let text = self.block_comments(declared) + &output;
                members.entry(self.file_of(declared)).or_default().outputs.push(text);
            }
            for condition in declared.block.body.get_blocks("precondition") {
                self.warn(
                    Cause::Validation,
                    condition.span(),
                    "`precondition` is left out: Formwork has no such option",
                );
            }
        }
        for check in source.configuration.of_kind("check") {
            self.current = Some(check);
            self.warn(Cause::Validation, None, "a `check` block is left out: Formwork has none");
        }
        let mut parts = self.assemble(&members)?;
        let sites = parts.iter_mut().map(|part| (part.name.clone(), take_sites(&mut part.text))).collect();
        let text = parts.remove(0).text;
        self.warnings.sort();
        self.warnings.dedup();
        let outputs = source.state.outputs.clone();
        let Self { warnings, refusals, questions, expected, findings, frozen_secrets, .. } = self;
        Ok((
            Draft { text, parts, warnings, refusals, questions, sites, expected, frozen_secrets, outputs },
            findings,
        ))
    }

    /// Defines the Pkl local for one resource, data source or module call.
    fn declaration(&mut self, position: usize) -> Translated<()> {
        let Declaration { declared, kind, repeat, .. } = self.declarations[position];
        let address = self.declarations[position].address.clone();
        let symbol = self.declarations[position].symbol.clone();
        self.current = Some(declared);
        self.own_loop = None;
        let name = declared.label(0).unwrap_or_default();
        let (class, target) = match kind {
            DeclarationKind::Object(class) => {
                let stem = class.import.rsplit('/').next().unwrap_or_default().trim_end_matches(".pkl");
                let module =
                    self.import(&class.import, &[stem, name, &format!("{}_{name}", declared.kind())]);
                let stored = self.declarations[position]
                    .instances
                    .first()
                    .map(|instance| instance.provider.to_string());
                let provider = stored.unwrap_or_else(|| provider_of(self.source.configuration, declared));
                (format!("{module}.{}", class.name), self.target(&provider)?)
            }
            DeclarationKind::Call(module) => {
                let wishes = [format!("{}_module", module.name), format!("module_{}", module.name)];
                let import = self.import(&format!("@modules/{}.pkl", module.name), &[&wishes[0], &wishes[1]]);
                (format!("{import}.Module"), self.target_of_call(name, module)?)
            }
        };
        let repetition = self.repetition(position);
        self.own_loop = repetition.as_ref().map(|repetition| repetition.own.clone());
        // The body is translated with `each` or `count` in scope.
        let bound = repetition.iter().map(|repetition| repetition.bound.clone()).collect();
        let mut written = self.binding(bound, |this| match kind {
            DeclarationKind::Call(module) => {
                Ok(TranslatedBody { lines: this.inputs(position, module), ..TranslatedBody::default() })
            }
            DeclarationKind::Object(_) => {
                let secrets = if declared.kind() == "data" { Secrets::Refused } else { Secrets::Kept };
                let at = BodyLocation { object: Some(position), pointer: Some(String::new()), secrets };
                let fields = this.declarations[position].outputs.clone();
                this.body(&declared.block.body, &fields, &at)
            }
        })?;
        let body = written.lines.join("\n");
        let mut lines = vec![format!("label = {}", self.label(position))];
        // The forma's first target is the default.
        let is_only = self.source.targets.len() == 1
            && self.source.modules.values().all(|module| module.providers.len() == 1);
        if !is_only || self.source.targets.values().any(|other| other.settings.is_none()) {
            lines.push(format!("target = {target}"));
        }
        lines.extend([body.clone(), site("")].into_iter().filter(|line| !line.is_empty()));
        // A reference in a comment implies no dependency.
        let code: String = body.lines().filter(|line| !line.starts_with("// ")).collect();
        lines.extend(self.depends_on(position, &code));
        lines.extend(self.lifecycle(position, &mut written.ignored));
        // The state has only the last answer of a data source, in which the provider may have rewritten the arguments.
        if declared.kind() != "data" {
            self.record_expected(position, &written);
        }
        self.own_loop = None;
        let object = format!("new {class} {{\n{}\n}}", lines.join("\n"));
        let comments = self.comment_text(&Comments::around(&declared.block));
        let text = match repetition {
            None => format!("{}\n{comments}local {symbol} = {object}", site("")),
            Some(repetition) => {
                let (collection, member) = match repeat {
                    Repeat::Count => ("Listing", object),
                    _ => ("Mapping", format!("[{}] = {object}", repetition.own.key)),
                };
                let head = repetition.generator.head(&member);
                let note = repetition.note.map_or_default(|note| note + "\n");
                format!(
                    "{}\n{comments}local {symbol} = new {collection} {{\n{note}{head} {{\n{member}\n}}\n}}",
                    site(&address)
                )
            }
        };
        self.define(&symbol, Section::Declaration, text);
        self.assign_file(&symbol, declared);
        self.define_lookup(position, &target);
        Ok(())
    }

    /// Records the labels and values that the evaluation of a declaration must give.
    fn record_expected(&mut self, position: usize, written: &TranslatedBody) {
        let Declaration { address, kind, instances, .. } = &self.declarations[position];
        let labels = instances
            .iter()
            .map(|instance| call_of(&instance.address).unwrap_or(&instance.address).to_owned());
        let is_ignored = |key: &str| {
            written
                .ignored
                .iter()
                .filter_map(|path| path.split(['.', '[']).next())
                .any(|ignored_key| ignored_key == key || ignored_key == "all")
        };
        let mut values = Vec::new();
        for instance in instances {
            let sensitive_pointers = sensitive_pointers(instance);
            // Ignored and sensitive arguments are not compared with the state.
            let is_comparable = |key: &&String| {
                !is_ignored(key) && !sensitive_pointers.iter().any(|mark| is_within(mark, &format!("/{key}")))
            };
            let stored = &instance.json.expose()["attributes"];
            let open =
                written.calculated.iter().filter(is_comparable).filter(|key| !stored[key.as_str()].is_null());
            values.extend(open.map(|key| (instance.address.clone(), key.clone(), stored[key].clone())));
        }
        let may_have_more = matches!(kind, DeclarationKind::Call(_));
        self.expected.push(ExpectedInstances {
            address: address.clone(),
            labels: labels.collect(),
            may_have_more,
            values,
        });
    }

    /// The line of the stack's `outputs` for an `output` block; `None` if its value is null.
    fn stack_output(&mut self, declared: &'a TopLevelBlock) -> Option<String> {
        self.current = Some(declared);
        let name = declared.label(0)?;
        let expression = declared.attribute("value")?;
        let own = format!("output.{name}");
        let is_secret = declared.attribute("sensitive").is_some_and(|flag| flag.as_bool() != Some(false))
            || self.source.state.sensitive_outputs.iter().any(|output| output == name);
        // A sensitive output can use secret variables.
        let mentions = Mentions::from_expression(expression);
        let is_hidden = is_secret && self.keeps_secret_variables(mentions.clone());
        let translated = self.check_not_failed_before(&own).and_then(|()| {
            if is_hidden {
                self.tracking_reads(|this| this.term(expression)).0
            } else {
                self.without_secrets(|this| this.term(expression))
            }
        });
        let translated = translated.and_then(|term| self.withheld.check(&term.code).map(|()| term));
        let value = translated.and_then(|term| match term.ty {
            Ty::Ref(_) if is_secret && term.shows_no_secret() => {
                Ok(term.then(if term.code.contains("?.") { "?.opaque" } else { ".opaque" }, Ty::Plain))
            }
            Ty::Text if is_hidden && term.shows_no_secret() => {
                Ok(Term::new(format!("{}.value({}).opaque", self.formae(), term.code), Ty::Plain))
            }
            _ if is_secret => Err(Gap::secret()),
            _ if term.ty.is_value() => Ok(term),
            _ => Err(Gap::new("it uses a whole resource or module as a value")),
        });
        // An output without a translation falls back on the state's value, unless that may be secret.
        let stored = if is_secret { None } else { self.source.state.outputs.get(name) };
        let term = match (value, stored) {
            (Ok(term), _) => term,
            (Err(gap), Some(stored))
                if self.withheld.allows_all(stored, self.secrecy(mentions.clone(), &gap)) =>
            {
                let outcome = format!("the output `{name}` has the state's value");
                self.freeze(Frozen { span: expression.span(), mentions, outcome, gap: &gap });
                Term::of_json(stored)
            }
            (Err(gap), _) => {
                self.record_wanted_lookups(expression.span().as_ref(), mentions);
                return Some(self.leave_out(None, &format!("the output `{name}`"), &gap));
            }
        };
        (!term.is_null()).then(|| format!("{}\n{} = {}", site(&own), self.names.property(name), term.value()))
    }
}

/// Removes the lines that name sites from a text, and returns the site of each other line.
fn take_sites(text: &mut String) -> Vec<String> {
    let marked = std::mem::take(text);
    let mut sites = Vec::new();
    let mut current = "";
    for line in marked.split('\n') {
        if let Some(name) = line.strip_prefix(SITE) {
            current = name;
            continue;
        }
        text.extend([without_needless_alias(line), "\n"]);
        sites.push(current.to_owned());
    }
    sites
}

/// Removes the alias from an `import` line, if the alias equals the name of the imported file.
fn without_needless_alias(line: &str) -> &str {
    let needless = line.rsplit_once(" as ").filter(|(import, alias)| {
        import.starts_with("import \"@") && import.ends_with(&format!("/{alias}.pkl\""))
            || *import == format!("import \"{alias}.pkl\"")
    });
    needless.map_or(line, |(import, _)| import)
}
