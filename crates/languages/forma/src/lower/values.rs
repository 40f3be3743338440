//! Lowers Pkl values: converts them to the form that is sent to providers, each with its source location.

use super::classes::{ClassPlan, ClassRole, Shaping};
use super::read::{text, text_at};
use super::{Stop, Walk};
use formwork_core_model::{Children, ErrorCode, Expr, ExprLeaf, Json, Members, Path, SourceNode, Span};
use formwork_forma_model::{references, secret};
use indexmap::IndexMap;
use pkl_core::{CodeSpan, Handle, Key, Member, ObjectKind, ObjectView, View};
use std::sync::Arc;

/// The property of resources and sub-resources that names the properties which keep their stored values.
pub(crate) const KEEP_STORED: &str = "keepStored";

/// A value and its source locations.
pub(super) struct Lowered {
    pub(super) value: Expr,
    pub(super) node: SourceNode,
    /// The paths of the parts that the source leaves to the defaults of their classes.
    pub(super) defaults: Vec<Path>,
}

impl Lowered {
    fn plain(value: impl Into<Json>, span: Span) -> Self {
        Self::new(Expr::Plain(value.into()), span)
    }

    fn new(value: Expr, span: Span) -> Self {
        Self { value, node: SourceNode { span, ..SourceNode::default() }, defaults: Vec::new() }
    }

    fn null(span: Span) -> Self {
        Self::plain(Json::Null, span)
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(self.value, Expr::Plain(Json::Null))
    }
}

/// The location and depth of a value. Nested values have their own locations unless it is `pinned`, as the
/// result of a transformation is.
#[derive(Clone, Copy)]
pub(super) struct ValueLocation {
    pub(super) span: Span,
    pinned: bool,
    /// Whether the null properties of a `Dynamic` are kept. In a patch they have a meaning.
    keeps_nulls: bool,
    is_in_outputs: bool,
    depth: usize,
}

impl ValueLocation {
    /// The location of a top-level value.
    pub(super) fn new(span: Span) -> Self {
        Self { span, pinned: false, keeps_nulls: false, is_in_outputs: false, depth: 0 }
    }

    /// The location of a source's settings.
    pub(super) fn keeping_nulls(span: Span) -> Self {
        Self { keeps_nulls: true, ..Self::new(span) }
    }

    /// The location of `outputs`.
    pub(super) fn of_outputs(span: Span) -> Self {
        Self { is_in_outputs: true, ..Self::new(span) }
    }

    /// Whether the value here is a whole output.
    pub(super) fn is_one_output(self) -> bool {
        self.is_in_outputs && self.depth == 1
    }

    /// The location for a value that is derived from the one here.
    fn made(self) -> Self {
        Self { pinned: true, ..self }
    }
}

impl Walk<'_, '_, '_> {
    /// Lowers a value to its sent form. Parts that cannot be evaluated are reported and become null.
    pub(super) fn value(&mut self, value: Handle, at: ValueLocation) -> Result<Lowered, Stop> {
        self.keyed_value(value, None, at)
    }

    /// Lowers a value. `key` is its key if it is a member of an object.
    fn keyed_value(&mut self, value: Handle, key: Option<&Key>, at: ValueLocation) -> Result<Lowered, Stop> {
        if self.is_too_deep(at.span, at.depth) {
            // Null would also be reported as missing.
            return Ok(Lowered::plain(false, at.span));
        }
        Ok(match self.session.view(value)? {
            View::Null => Lowered::null(at.span),
            View::Bool(value) => Lowered::plain(value, at.span),
            View::Int(value) => Lowered::plain(value, at.span),
            View::Float(number) => self.float(number, at),
            View::String(text) => {
                self.check_interpolated(&text, at.span);
                self.text(&text, at)
            }
            View::Items(items) => self.items(&items, at)?,
            View::Map(entries) => self.map(&entries, at)?,
            View::Object(object) => {
                if at.is_in_outputs {
                    self.check_output_arguments(value, &object, key, at);
                }
                self.object(value, &object, at)?
            }
            View::Class(_) => Lowered::plain(&*text_at(self.session, value, "simpleName")?, at.span),
            View::Other => {
                let class = self.session.class_of(value)?;
                let message = format!("A `{}` can't be sent: convert it to a number or a string", class.name);
                self.rejected(at.span, ErrorCode::WrongType, message)
            }
        })
    }

    /// Lowers a float. NaN and the infinities are reported, since JSON cannot hold them.
    fn float(&mut self, number: f64, at: ValueLocation) -> Lowered {
        if let Some(number) = serde_json::Number::from_f64(number) {
            return Lowered::plain(Json::Number(number), at.span);
        }
        self.rejected(at.span, ErrorCode::InvalidValue, format!("The number `{number}` can't be sent"))
    }

    /// Reports a value that cannot be sent, and returns the null that takes its place.
    fn rejected(&mut self, span: Span, code: ErrorCode, message: impl Into<String>) -> Lowered {
        self.report(span, code, message);
        Lowered::null(span)
    }

    /// Lowers a string. A reference inside it is an error unless it was embedded.
    fn text(&mut self, text: &str, at: ValueLocation) -> Lowered {
        if references::has_frame(text) {
            let message = "A reference is inside a string: use `formae.embed(…)`, for which the property \
                 must accept a `formae.Embedded`";
            return self.rejected(at.span, ErrorCode::MisplacedExpression, message);
        }
        if self.report_leak(text, at.span) {
            return Lowered::null(at.span);
        }
        Lowered::plain(text, at.span)
    }

    /// Lowers the items of a collection to an array.
    fn items(&mut self, items: &[Handle], at: ValueLocation) -> Result<Lowered, Stop> {
        let within = ValueLocation { depth: at.depth + 1, ..at };
        let lowered = items.iter().map(|item| self.value(*item, within));
        Ok(array(lowered.collect::<Result<_, _>>()?, at.span))
    }

    /// Lowers a `Map` to an object.
    fn map(&mut self, entries: &[(Handle, Handle)], at: ValueLocation) -> Result<Lowered, Stop> {
        let within = ValueLocation { depth: at.depth + 1, ..at };
        let mut members = Vec::with_capacity(entries.len());
        for (key, value) in entries {
            let Some(key) = self.key(*key, at)? else { continue };
            members.push((key, self.value(*value, within)?));
        }
        Ok(object(members, at.span))
    }

    /// Reads the key of an entry, which must be a string.
    fn key(&mut self, key: Handle, at: ValueLocation) -> Result<Option<Arc<str>>, Stop> {
        let (text, is_string) = match self.session.view(key)? {
            View::String(text) => (text, true),
            _ => (self.session.text_of(key)?.into(), false),
        };
        if let Some(message) = self.reference_in_name_error("A key", &text) {
            self.report(at.span, ErrorCode::MisplacedExpression, message);
        } else if is_string {
            return Ok(Some(text));
        } else {
            self.report(at.span, ErrorCode::WrongType, format!("The key `{text}` must be a string"));
        }
        Ok(None)
    }

    /// Lowers an object according to the role of its class, such as a nested block, a reference or plain data.
    fn object(&mut self, value: Handle, object: &ObjectView, at: ValueLocation) -> Result<Lowered, Stop> {
        match self.classes.meaning(self.session, object.class)? {
            ClassRole::SubResource(plan) => {
                let (members, span) =
                    self.fields(value, &plan, ValueLocation { depth: at.depth + 1, ..at })?;
                Ok(self::object(members, if at.pinned { at.span } else { span.unwrap_or(at.span) }))
            }
            ClassRole::Reference => {
                let reference = self.reference(value, at.span);
                let reference = self.recovered(reference, at.span)?.flatten().map(ExprLeaf::Ref);
                Ok(reference.map_or_else(|| Lowered::null(at.span), |reference| leaf(reference, at.span)))
            }
            ClassRole::StackReference | ClassRole::TargetReference => {
                let label = self.session.property(value, "label")?;
                self.value(label, at)
            }
            ClassRole::Embedded => self.embedded(value, at.span),
            ClassRole::Value => self.held(value, at),
            ClassRole::Resource => {
                let label = text_at(self.session, value, "label")?;
                let message =
                    format!("The resource `{label}` is the value of a property: refer to it by `.res`");
                Ok(self.rejected(at.span, ErrorCode::MisplacedExpression, message))
            }
            ClassRole::Stack
            | ClassRole::Target
            | ClassRole::Policy
            | ClassRole::Source
            | ClassRole::Data => {
                if object.members.is_empty() {
                    self.check_empty_list(value);
                }
                self.data(value, object, at)
            }
        }
    }

    /// Lowers an object whose class has no special role.
    fn data(&mut self, value: Handle, object: &ObjectView, at: ValueLocation) -> Result<Lowered, Stop> {
        let elements = object.members.iter().filter(|member| matches!(member.key, Key::Element(_))).count();
        let is_array =
            object.kind == ObjectKind::Listing || (elements > 0 && elements == object.members.len());
        if elements > 0 && !is_array {
            let message = "An object with both elements and properties can't be sent";
            return Ok(self.rejected(at.span, ErrorCode::WrongType, message));
        }
        let mut members = Vec::with_capacity(object.members.len());
        for member in &object.members {
            let (key, keeps_null) = match &member.key {
                Key::Property(name) => {
                    (Arc::clone(name), at.keeps_nulls && object.kind == ObjectKind::Dynamic)
                }
                Key::Element(_) => (Arc::default(), true),
                Key::Entry(key) => match self.key(*key, at)? {
                    Some(key) => (key, true),
                    None => continue,
                },
            };
            let mut lowered = self.member(member, at)?;
            let is_default = match (&member.key, member.place) {
                (Key::Property(name), None) => {
                    !lowered.is_null() && self.session.has_class_default(value, name)
                }
                (_, code) => !is_array && self.is_in_amended_default(code),
            };
            if is_default {
                lowered.defaults = vec![Path::root()];
            }
            // A null property counts as not declared.
            if keeps_null || !lowered.is_null() {
                members.push((key, lowered));
            }
        }
        Ok(if is_array {
            array(members.into_iter().map(|(_, lowered)| lowered).collect(), at.span)
        } else {
            self::object(members, at.span)
        })
    }

    /// Whether some code is part of the class default of an enclosing field, as in `= new { … }`.
    fn is_in_amended_default(&self, code: Option<CodeSpan>) -> bool {
        let Some(code) = code else { return false };
        let mut defaults = self.amended_defaults.iter().flatten();
        defaults.any(|outer| outer.source == code.source && (outer.start..outer.end).contains(&code.start))
    }

    /// Lowers a member of an object. One that cannot be evaluated is reported and becomes null.
    fn member(&mut self, member: &Member, at: ValueLocation) -> Result<Lowered, Stop> {
        let at = self.within(member.place, at);
        let value = self.session.value_of(member);
        let Some(value) = self.recovered(value, at.span)? else { return Ok(Lowered::null(at.span)) };
        let mut lowered = self.keyed_value(value, Some(&member.key), at)?;
        lowered.node.key = member.place.and_then(|code| self.sources.own_name(self.session, code));
        Ok(lowered)
    }

    /// The location of a nested value that `code` defines, falling back to the enclosing value's.
    fn within(&mut self, code: Option<CodeSpan>, at: ValueLocation) -> ValueLocation {
        let own = if at.pinned { None } else { code.and_then(|code| self.sources.own(self.session, code)) };
        ValueLocation { span: own.unwrap_or(at.span), depth: at.depth + 1, ..at }
    }

    /// Lowers the fields of an object whose class has a plan. Also returns the earliest span among those that
    /// the author set.
    #[expect(clippy::type_complexity, reason = "members with their places, and a place")]
    pub(super) fn fields(
        &mut self,
        object: Handle,
        plan: &ClassPlan,
        at: ValueLocation,
    ) -> Result<(Vec<(Arc<str>, Lowered)>, Option<Span>), Stop> {
        let mut members = Vec::with_capacity(plan.fields.len());
        let mut first: Option<Span> = None;
        let kept = self.kept(object, plan, at)?;
        for field in &plan.fields {
            if let Some((_, span)) = kept.iter().find(|(name, _)| *name == field.name) {
                members.push((Arc::clone(&field.key), leaf(ExprLeaf::KeepPrevious, *span)));
                continue;
            }
            let code = self.session.code_of_property(object, &field.name);
            let within = self.within(code, at);
            let value = self.session.property(object, &field.name);
            let Some(value) = self.recovered(value, within.span)? else { continue };
            let mistakes = self.found.error_count();
            let amended = code.and_then(|_| self.session.code_of_default(object, &field.name));
            self.amended_defaults.push(amended);
            let lowered = if field.takes_resources {
                self.dependencies_as_value(value, within)
            } else {
                self.shaped(value, field.shaping, within)
            };
            self.amended_defaults.pop();
            let Some(mut lowered) = lowered? else {
                // A value that failed to evaluate has already been reported, so do not also call it missing. That
                // includes one that its type requires, rather than its hint.
                if field.required && self.found.error_count() == mistakes {
                    let message = format!("The property `{}` must have a value", field.name);
                    self.report(at.span, ErrorCode::MissingProperty, message);
                }
                continue;
            };
            if code.is_none() && self.session.has_class_default(object, &field.name)
                || self.is_in_amended_default(code)
            {
                lowered.defaults = vec![Path::root()];
            }
            if field.opaque {
                self.check_secret(value, within.span);
                lowered.value = secret(lowered.value);
            }
            lowered.node.key = code.and_then(|code| self.sources.own_name(self.session, code));
            if lowered.node.key.is_some() && first.is_none_or(|known| within.span.start < known.start) {
                first = Some(within.span);
            }
            members.push((Arc::clone(&field.key), lowered));
        }
        Ok((members, first))
    }

    /// The properties that an object's `keepStored` names, each with the span of its entry.
    fn kept(
        &mut self,
        object: Handle,
        plan: &ClassPlan,
        at: ValueLocation,
    ) -> Result<Vec<(Arc<str>, Span)>, Stop> {
        if plan.fields.iter().any(|field| &*field.name == KEEP_STORED) {
            // The schema has a property of that name.
            return Ok(Vec::new());
        }
        let names = self.session.property(object, KEEP_STORED);
        let Some(names) = self.recovered(names, at.span)? else { return Ok(Vec::new()) };
        let View::Object(names) = self.session.view(names)? else { return Ok(Vec::new()) };
        let mut kept = Vec::with_capacity(names.members.len());
        for member in &names.members {
            let span = self.within(member.place, at).span;
            let name = self.session.value_of(member);
            let Some(name) = self.recovered(name, span)? else { continue };
            let name = text(self.session, name)?;
            if !plan.fields.iter().any(|field| field.name == name) {
                let message =
                    format!("`{KEEP_STORED}` names `{name}`, which is not a property of this class");
                self.report(span, ErrorCode::UnknownProperty, message);
                continue;
            }
            let code = self.session.code_of_property(object, &name);
            let set = code.and_then(|code| self.sources.own(self.session, code));
            // Only a value that is set in the same file as the entry conflicts with it.
            if set.is_some_and(|set| set.file == span.file) {
                let message =
                    format!("`{name}` has a value and is in `{KEEP_STORED}`: remove one of the two");
                self.report(span, ErrorCode::InvalidValue, message);
            }
            kept.push((name, span));
        }
        Ok(kept)
    }

    /// Lowers a property's value, applying its transformation; `None` if it is not sent.
    fn shaped(
        &mut self,
        value: Handle,
        shaping: Option<Shaping>,
        at: ValueLocation,
    ) -> Result<Option<Lowered>, Stop> {
        if matches!(self.session.view(value)?, View::Null) {
            return Ok(None);
        }
        let Some(Shaping { transformation, condition }) = shaping else {
            return Ok(Some(self.value(value, at)?).filter(|lowered| !lowered.is_null()));
        };
        let sent = self.session.call(condition, &[value]);
        let Some(sent) = self.recovered(sent, at.span)? else { return Ok(None) };
        if !matches!(self.session.view(sent)?, View::Bool(true)) {
            return Ok(None);
        }
        let made = self.session.call(transformation, &[value]);
        let Some(made) = self.recovered(made, at.span)? else { return Ok(None) };
        Ok(Some(self.value(made, at.made())?).filter(|lowered| !lowered.is_null()))
    }

    /// Lowers a `formae.Value`: a string that may be secret or set only once.
    fn held(&mut self, value: Handle, at: ValueLocation) -> Result<Lowered, Stop> {
        let mut property = |name| self.session.property(value, name);
        let [held, visibility, strategy, hashed] =
            [property("value")?, property("visibility")?, property("strategy")?, property("isHashed")?];
        // A hashed value stands for the stored one, so its text is ignored.
        let mut lowered = if matches!(self.session.view(hashed)?, View::Bool(true)) {
            leaf(ExprLeaf::KeepPrevious, at.span)
        } else if let Some(embedded) = self.session.find_property(value, "$embedded")? {
            return self.embedded(embedded, at.span);
        } else {
            let held = text(self.session, held)?;
            self.text(&held, at)
        };
        if &*text(self.session, visibility)? == "Opaque" {
            lowered.value = secret(lowered.value);
        }
        if &*text(self.session, strategy)? == "SetOnce" {
            lowered.value = Expr::Leaf(ExprLeaf::Once(Box::new(lowered.value)));
        }
        Ok(lowered)
    }

    /// Lowers a string with references.
    fn embedded(&mut self, value: Handle, span: Span) -> Result<Lowered, Stop> {
        let template = text_at(self.session, value, "$template")?;
        let parts = references::parts(&template, &mut |envelope| self.resolve_envelope(envelope));
        Ok(match parts {
            Ok(value) => {
                self.check_embedded(&value, span);
                Lowered::new(value, span)
            }
            Err(message) => self.rejected(span, ErrorCode::InvalidExpression, message),
        })
    }
}

fn leaf(leaf: ExprLeaf, span: Span) -> Lowered {
    Lowered::new(Expr::Leaf(leaf), span)
}

fn array(items: Vec<Lowered>, span: Span) -> Lowered {
    let mut defaults = Vec::new();
    for (index, item) in items.iter().enumerate() {
        defaults.extend(item.defaults.iter().map(|path| Path::root().index(index).join(path)));
    }
    let (values, nodes) = items.into_iter().map(|item| (item.value, item.node)).unzip();
    let node = SourceNode { span, key: None, children: Children::Array(nodes) };
    Lowered { value: Expr::array(values), node, defaults }
}

/// Builds an object from its members. If a key is repeated, the last value wins.
pub(super) fn object(members: Vec<(Arc<str>, Lowered)>, span: Span) -> Lowered {
    let mut values = IndexMap::with_capacity(members.len());
    let mut nodes = Vec::with_capacity(members.len());
    let mut defaults: Vec<Path> = Vec::new();
    for (key, lowered) in members {
        if values.insert(Arc::clone(&key), lowered.value).is_some() {
            nodes.retain(|(known, _)| *known != key);
            defaults.retain(|path| !Path::of([&key]).contains(path));
        }
        defaults.extend(lowered.defaults.iter().map(|path| Path::root().key(Arc::clone(&key)).join(path)));
        nodes.push((key, lowered.node));
    }
    let node = SourceNode { span, key: None, children: Children::Object(Members::from(nodes)) };
    Lowered { value: Expr::object(values), node, defaults }
}
