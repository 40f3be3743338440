//! Translates the arguments and nested blocks of a resource, a data source or a provider.
//!
//! A resource's argument that has no translation gets the state's value.

use crate::Cause;
use crate::comments::Comments;
use crate::draft::{Failure, is_digest};
use crate::expressions::needs_value;
use crate::fit::{Fitted, Secrets, Slot};
use crate::freeze::Frozen;
use crate::literals::Literals;
use crate::mentions::Mentions;
use crate::names::{comment, string};
use crate::shape::{Field, Fields, Shape};
use crate::stored::{is_within, sensitive_pointers};
use crate::term::{Gap, Term, Translated, Ty};
use crate::translator::{SITE, Translator, site};
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::hcl::edit::structure::{Block, Body, Structure};
use formwork_hcl::hcl::edit::visit::Visit as _;
use formwork_hcl::hcl::edit::{Decorate as _, Span as _};
use std::ops::Range;

/// The arguments and blocks of a resource that are Terraform's own.
const RESOURCE_META_ARGUMENTS: &[&str] =
    &["connection", "count", "depends_on", "for_each", "lifecycle", "provider", "provisioner"];

/// An argument, or all nested blocks of one name.
pub(crate) struct Member<'b> {
    pub(crate) key: &'b str,
    pub(crate) parts: Vec<&'b Structure>,
}

impl<'b> Member<'b> {
    pub(crate) fn span(&self) -> Option<Range<usize>> {
        self.parts.first()?.span()
    }

    pub(crate) fn expression(&self) -> Option<&'b Expression> {
        self.parts.first().copied()?.as_attribute().map(|attribute| &attribute.value)
    }

    /// The bodies of its blocks; for a dynamic one, its `content`.
    pub(crate) fn bodies(&self) -> Vec<&'b Body> {
        self.parts.iter().copied().filter_map(Structure::as_block).filter_map(content).collect()
    }

    /// Whether all of its values are literals, which depend on no variable or resource.
    pub(crate) fn is_literal(&self) -> bool {
        self.parts.iter().copied().all(is_literal)
    }

    /// Its comments, at any depth.
    pub(crate) fn comments(&self) -> Comments {
        Comments::found(|comments| self.parts.iter().for_each(|part| comments.visit_structure(part)))
    }

    /// The addresses that its expressions refer to, such as `var.name`.
    pub(crate) fn mentions(&self) -> Mentions {
        let mut mentions = Mentions::default();
        for part in &self.parts {
            mentions.visit_structure(part);
        }
        mentions
    }
}

fn is_literal(part: &Structure) -> bool {
    match part {
        Structure::Attribute(attribute) => formwork_hcl::literal(&attribute.value).is_some(),
        Structure::Block(block) => block.body.iter().all(is_literal),
    }
}

/// The body of a block; for a `dynamic` block, that of its `content`.
pub(crate) fn content(block: &Block) -> Option<&Body> {
    if block.has_ident("dynamic") {
        block.body.blocks().find(|nested| nested.has_ident("content")).map(|nested| &nested.body)
    } else {
        Some(&block.body)
    }
}

/// The members of some bodies, in the order in which they first appear.
pub(crate) fn members<'b>(bodies: &[&'b Body]) -> Vec<Member<'b>> {
    let mut all: Vec<Member<'b>> = Vec::new();
    for part in bodies.iter().copied().flat_map(Body::iter) {
        let key = match part {
            Structure::Attribute(attribute) => attribute.key.as_str(),
            Structure::Block(block) if block.has_ident("dynamic") => {
                block.labels.first().map_or("", |label| label.as_str())
            }
            Structure::Block(block) => block.ident.as_str(),
        };
        match all.iter_mut().find(|member| member.key == key) {
            Some(member) => member.parts.push(part),
            None => all.push(Member { key, parts: vec![part] }),
        }
    }
    all
}

/// The location of a body or member, and the way in which secrets are written there.
#[derive(Clone)]
pub(crate) struct BodyLocation {
    /// The position of its resource among the declarations; `None` in a provider.
    pub(crate) object: Option<usize>,
    /// The JSON pointer to it in the state's attributes, if it has a fixed place there.
    pub(crate) pointer: Option<String>,
    pub(crate) secrets: Secrets,
}

impl BodyLocation {
    /// The location one `step` deeper. Without a step, the result has no pointer.
    fn below(&self, step: Option<&str>) -> Self {
        Self {
            pointer: self.pointer.as_ref().zip(step).map(|(own, step)| format!("{own}{step}")),
            ..self.clone()
        }
    }
}

/// The members of a resource's body, and the options that its fallbacks need.
#[derive(Default)]
pub(crate) struct TranslatedBody {
    pub(crate) lines: Vec<String>,
    /// The entries of `ignoreChanges`.
    pub(crate) ignored: Vec<String>,
    /// The top-level arguments that have a calculated value.
    pub(crate) calculated: Vec<String>,
}

impl Translator<'_> {
    /// Translates the members of a body, with a fallback for each argument of a resource that has no translation.
    pub(crate) fn body(
        &mut self,
        body: &Body,
        fields: &Fields,
        at: &BodyLocation,
    ) -> Translated<TranslatedBody> {
        let is_root = at.pointer.as_deref() == Some("");
        let address = at.object.map_or_default(|position| self.declarations[position].address.clone());
        let mut written = TranslatedBody::default();
        // The properties for `keepStored`: those without a translation whose stored values have secrets.
        let mut kept = Vec::new();
        let data_source = at.object.filter(|position| self.declarations[*position].is_data());
        written.lines = self.comment_lines(&Comments::found(|comments| comments.add(body.decor().prefix())));
        for member in &members(&[body]) {
            let key = member.key;
            let is_meta_argument = is_root && RESOURCE_META_ARGUMENTS.contains(&key);
            if is_meta_argument || member.expression().is_some() {
                written.lines.extend(self.comment_lines(&member.comments()));
            }
            if is_meta_argument {
                continue;
            }
            let Some(field) = fields.get(key) else {
                let gap =
                    Gap::because(Cause::Provider, "the installed version of the provider does not have it");
                if !is_root {
                    return Err(gap);
                }
                if let Some(position) = data_source {
                    self.mark_unusable(position, key, &gap);
                }
                let substitute = self.refuse(member.span(), &format!("`{key}`"), &gap);
                written.lines.push(format!("{} = {substitute}", self.names.property(key)));
                continue;
            };
            let at = at.below(Some(&format!("/{key}")));
            if at.object.is_none() {
                written.lines.extend(self.provider_member(member, field, &at)?);
                continue;
            }
            // Without a fixed place in the state, there is no stored value to fall back on.
            let Some((position, pointer)) = at.object.zip(at.pointer.as_deref()) else {
                written.lines.extend(self.member(member, field, &at)?.0);
                continue;
            };
            let name = format!("{address}{pointer}");
            // Marks the origin of the following lines, so that an evaluation error can be traced to this argument.
            written.lines.push(site(&name));
            if data_source.is_some() {
                written.lines.extend(self.data_argument(position, member, field, &at));
                continue;
            }
            if self.corrections.failed.get(&name) == Some(&Failure::Value) {
                written.lines.extend(self.rejected_translation(member, field, &at));
            }
            let translated =
                self.check_not_failed_before(&name).and_then(|()| self.resource_argument(member, field, &at));
            if translated.is_err() && member.expression().is_none() {
                written.lines.extend(self.comment_lines(&member.comments()));
            }
            match translated {
                Ok((lines, is_calculated)) => {
                    let placeholder = self.placeholder();
                    if lines.iter().any(|line| line.contains(&placeholder)) {
                        self.record_placeholder(position, member, pointer);
                        self.freeze_secrets(member.mentions(), &lines.concat());
                    }
                    written.lines.extend(lines);
                    if is_calculated {
                        written.calculated.push(key.to_owned());
                    }
                }
                Err(_) if field.is_write_only => written.lines.push(self.write_only(member, field)),
                Err(_) if is_root && self.is_stored_as_digest(position, member, field) => {
                    let why = "the provider stores only a digest of it. Declare it, and remove it from `ignoreChanges`";
                    let gap = Gap::because(Cause::Secret, why);
                    written.lines.push(self.leave_out(member.span(), &format!("`{key}`"), &gap));
                    written.ignored.push(key.to_owned());
                }
                Err(gap) => match self.stored_member(position, member, field, pointer, &gap) {
                    Some(lines) => written.lines.extend(lines),
                    None => kept.push(string(&field.name)),
                },
            }
        }
        if !kept.is_empty() {
            written.lines.push(comment("These have secrets, and keep their current values."));
            written.lines.push(format!("keepStored {{ {} }}", kept.join("; ")));
        }
        written
            .lines
            .extend(self.comment_lines(&Comments::found(|comments| comments.add(body.decor().suffix()))));
        Ok(written)
    }

    /// Translates a resource's member. It uses only those secret variables that stay variables.
    fn resource_argument(
        &mut self,
        member: &Member<'_>,
        field: &Field,
        at: &BodyLocation,
    ) -> Translated<(Vec<String>, bool)> {
        let (translated, reads) = self.tracking_reads(|this| this.member(member, field, at));
        if reads.secret && (translated.is_err() || !self.keeps_secret_variables(member.mentions())) {
            return Err(Gap::secret());
        }
        translated
    }

    /// A member's translation as a comment, for one that would change its object.
    fn rejected_translation(&mut self, member: &Member<'_>, field: &Field, at: &BodyLocation) -> Vec<String> {
        let Ok((lines, _)) = self.without_secrets(|this| this.member(member, field, at)) else {
            return Vec::new();
        };
        let code = lines.iter().flat_map(|text| text.lines()).filter(|line| !line.starts_with(SITE));
        let mut comments = vec![comment("The provider plans a change for this translation:")];
        comments.extend(code.map(|line| format!("// {line}")));
        comments
    }

    /// The lines of a data source's member. It can use secret variables, but has no stored value for a placeholder to keep.
    fn data_argument(
        &mut self,
        position: usize,
        member: &Member<'_>,
        field: &Field,
        at: &BodyLocation,
    ) -> Vec<String> {
        let pointer = at.pointer.as_deref().unwrap_or_default();
        let name = format!("{}{pointer}", self.declarations[position].address);
        let gap = match self.check_not_failed_before(&name).and_then(|()| self.member(member, field, at)) {
            Ok((lines, _)) => return lines,
            Err(gap) => gap,
        };
        let placeholder = self.placeholder();
        let has_values = !self.declarations[position].instances.is_empty();
        let stored = self.stored_member(position, member, field, pointer, &gap);
        stored
            .filter(|lines| has_values && lines.iter().all(|line| !line.contains(&placeholder)))
            .unwrap_or_else(|| {
                self.mark_unusable(position, member.key, &gap);
                Vec::new()
            })
    }

    /// Reports that a secret's placeholder replaces the expression of a member, which so keeps the state's value.
    fn record_placeholder(&mut self, position: usize, member: &Member<'_>, pointer: &str) {
        // The members of blocks that are not `dynamic` have been reported one by one.
        if member.expression().is_none()
            && member.parts.iter().filter_map(|part| part.as_block()).all(|block| !block.has_ident("dynamic"))
        {
            return;
        }
        if member.is_literal() {
            self.warn_if_edited(position, member, pointer);
            return;
        }
        self.freeze(Frozen {
            span: member.span(),
            mentions: member.mentions(),
            outcome: format!(
                "`{}` of `{}` keeps the state's value",
                member.key, self.declarations[position].address
            ),
            gap: &Gap::because(Cause::Secret, "it is sensitive"),
        });
    }

    /// Warns if a secret that keeps the state's value has another one in the configuration.
    pub(crate) fn warn_if_edited(&mut self, position: usize, member: &Member<'_>, pointer: &str) {
        let literals = Literals::new(self.source.configuration, self.source.variables);
        let Some(serde_json::Value::String(own)) =
            member.expression().and_then(|expression| literals.exact(expression))
        else {
            return;
        };
        let instances = self.declarations[position].instances.iter();
        let mut stored =
            instances.filter_map(|instance| instance.json.expose()["attributes"].pointer(pointer)?.as_str());
        if stored.any(|value| value != own && !is_digest(value)) {
            let message =
                format!("`{}` keeps the state's value, which is not that of the configuration", member.key);
            self.warn(Cause::Secret, member.span(), &message);
        }
    }

    /// Warns that a write-only argument is left out, and returns the comment that takes its place.
    fn write_only(&mut self, member: &Member<'_>, field: &Field) -> String {
        let why = "it is write-only, so no state has its value. Set it before you change the resource";
        self.warn(Cause::Secret, member.span(), &format!("`{}` is left out: {why}", member.key));
        comment(&format!("`{}` is write-only. Set it before you change this resource.", field.name))
    }

    /// Translates one argument or group of blocks. Returns its lines, and whether its value is calculated.
    pub(crate) fn member(
        &mut self,
        member: &Member<'_>,
        field: &Field,
        at: &BodyLocation,
    ) -> Translated<(Vec<String>, bool)> {
        let name = self.names.property(&field.name);
        let Some(expression) = member.expression() else {
            if field.is_secret {
                return Err(Gap::secret());
            }
            let bodies = member.parts.iter().filter_map(|part| part.as_block());
            let lines = self.nested_blocks(&bodies.collect::<Vec<_>>(), &name, &field.shape, at)?;
            return Ok((lines, !member.mentions().0.is_empty()));
        };
        self.is_in_sensitive_argument = self.is_marked_sensitive(at);
        let (term, reads) = self.tracking_reads(|this| match at.object {
            Some(_) => this.term(expression),
            None => this.setting(expression),
        });
        self.is_in_sensitive_argument = false;
        self.reads.add(reads);
        let term = term?;
        if term.is_null() {
            return Ok((Vec::new(), false));
        }
        let secrets = if field.is_write_only { Secrets::Refused } else { at.secrets };
        let line = self.fit(&term, &field.shape, Slot { is_secret: field.is_secret, secrets })?.member(&name);
        self.withheld.check(&line)?;
        let has_placeholder = line.contains(&self.placeholder());
        let note = has_placeholder.then(|| comment("A secret: the resource keeps its current value."));
        Ok((note.into_iter().chain([line]).collect(), !term.is_literal()))
    }

    /// Whether the state marks the whole value at a place as sensitive, in any instance.
    fn is_marked_sensitive(&self, at: &BodyLocation) -> bool {
        let (Some(position), Some(pointer)) = (at.object, &at.pointer) else { return false };
        let instances = &self.declarations[position].instances;
        instances
            .iter()
            .any(|instance| sensitive_pointers(instance).iter().any(|mark| is_within(pointer, mark)))
    }

    /// Translates all nested blocks of one name into the property `name`.
    fn nested_blocks(
        &mut self,
        blocks: &[&Block],
        name: &str,
        shape: &Shape,
        at: &BodyLocation,
    ) -> Translated<Vec<String>> {
        let is_fixed = blocks.iter().all(|block| !block.has_ident("dynamic"));
        let (fields, is_single) = match shape {
            Shape::Object(fields) | Shape::One(fields) => (fields, true),
            Shape::List(element) | Shape::Set(element) => match &**element {
                Shape::Object(fields) => (fields, false),
                _ => return Err(needs_value()),
            },
            _ => return Err(Gap::new("its blocks have labels")),
        };
        let secrets = Slot { is_secret: false, secrets: at.secrets }.within(shape).secrets;
        let mut lines = Vec::new();
        for (index, block) in blocks.iter().enumerate() {
            let step = match shape {
                Shape::Object(_) => Some(String::new()),
                Shape::Set(_) => None,
                _ => Some(format!("/{index}")),
            };
            // With a `dynamic` block among them, a block's index in the state is unknown.
            let step = if is_fixed { step.as_deref() } else { None };
            let at = BodyLocation { secrets, ..at.below(step) };
            let write = |this: &mut Self| -> Translated<String> {
                let body = content(block).ok_or_else(needs_value)?;
                let members = this.body(body, fields, &at)?.lines.join("\n");
                Ok(format!("{} {{\n{members}\n}}", if is_single { name } else { "new" }))
            };
            lines.extend(self.comment_lines(&Comments::around(block)));
            lines.push(if block.has_ident("dynamic") {
                self.dynamic(block, is_single, write)?
            } else {
                write(self)?
            });
        }
        Ok(if is_single {
            lines
        } else {
            vec![Fitted::Body(format!("\n{}\n", lines.join("\n"))).member(name)]
        })
    }

    /// Translates a `dynamic` block into a `for`, or into a `when` if the schema allows only one block.
    fn dynamic(
        &mut self,
        block: &Block,
        is_single: bool,
        write: impl FnOnce(&mut Self) -> Translated<String>,
    ) -> Translated<String> {
        let label = block.labels.first().map_or("item", |label| label.as_str());
        let iterator =
            block.body.get_attribute("iterator").and_then(|attribute| attribute.value.as_variable());
        let iterator = iterator.map_or(label, |name| name.as_str());
        let over = self.term(&block.body.get_attribute("for_each").ok_or_else(needs_value)?.value)?;
        self.withheld.check(&over.code)?;
        // Only the iterator's `key` and `value` can be used, not the iterator as a whole.
        let bound = |entries| vec![(iterator.to_owned(), Term { ty: Ty::Unusable, ..Term::object(entries) })];
        if is_single {
            // A `for` cannot define a property.
            let over = match &over.ty {
                Ty::List(_) | Ty::Set(_) => over,
                Ty::Ref(_) | Ty::Unusable => return Err(needs_value()),
                other => {
                    let entries = self.unary_helper("entries", &over, Ty::Plain);
                    entries.then(".values", Ty::List(other.element().into())).framed(over.element_frame())
                }
            };
            let element = over.ty.element();
            let member = self.binding(
                bound(vec![(
                    "value".to_owned(),
                    over.then(".toList().single", element).framed(over.element_frame()),
                )]),
                write,
            )?;
            return Ok(format!("when (!{}.isEmpty) {{\n{member}\n}}", over.operand()));
        }
        let generator = self.generator(&over, &format!("{iterator}_key"), iterator, true)?;
        let entries =
            vec![("key".to_owned(), generator.key.clone()), ("value".to_owned(), generator.value.clone())];
        let member = self.binding(bound(entries), write)?;
        Ok(format!("{} {{\n{member}\n}}", generator.head(&member)))
    }
}
