//! Writes a term as the value of a property. Terraform converts values to the type that it needs, and Pkl does not.
//!
//! To fit a [`Term`] is to convert it to the [`Shape`] that the property has.

use crate::expressions::needs_value;
use crate::names::string;
use crate::secret_settings::is_dispensable;
use crate::shape::{Fields, Setter, Shape};
use crate::term::{Form, Gap, Term, Translated, Ty};
use crate::translator::Translator;
use serde_json::Value as Json;

/// The longest list that is written on one line, in bytes.
const MAX_INLINE_LIST_BYTES: usize = 60;

/// A value, or the members that amend the property's default.
pub(crate) enum Fitted {
    Value(String),
    Body(String),
    /// Members that are made from a value, and the code of that value. If it is null, so is the property.
    Nullable {
        members: String,
        source: String,
    },
}

impl Fitted {
    /// A body with each member on its own line.
    fn lines(members: &[String]) -> Self {
        Self::Body(if members.is_empty() { String::new() } else { format!("\n{}\n", members.join("\n")) })
    }

    /// The code that sets the property or entry `name` to this value.
    pub(crate) fn member(&self, name: &str) -> String {
        match self {
            Self::Value(code) => format!("{name} = {code}"),
            Self::Body(members) => format!("{name} {{ {members} }}"),
            Self::Nullable { members, source } => {
                format!("when ({source} != null) {{\n{name} {{ {members} }}\n}} else {{\n{name} = null\n}}")
            }
        }
    }

    /// The code of this value as an element of a listing.
    fn element(self) -> String {
        match self {
            Self::Value(code) => code,
            Self::Body(members) | Self::Nullable { members, .. } => format!("new {{ {members} }}"),
        }
    }
}

/// How a secret that is not a reference is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Secrets {
    /// As a placeholder that keeps the imported value.
    Kept,
    /// Not at all, as in a set, where a placeholder would not find its value.
    Refused,
    /// As it is, since the caller has checked it.
    Checked,
}

/// Whether the property that receives a value is secret, and how secrets are written there.
#[derive(Clone, Copy)]
pub(crate) struct Slot {
    pub(crate) is_secret: bool,
    pub(crate) secrets: Secrets,
}

impl Slot {
    /// The slot of the elements of a collection with this shape.
    pub(crate) fn within(self, shape: &Shape) -> Self {
        let is_refused = matches!(shape, Shape::Set(_)) && self.secrets == Secrets::Kept;
        if is_refused { Self { secrets: Secrets::Refused, ..self } } else { self }
    }

    fn must_hide_value(self) -> bool {
        self.is_secret && self.secrets != Secrets::Checked
    }
}

/// Whether a property accepts the values of a type as they are.
fn accepts(shape: &Shape, ty: &Ty) -> bool {
    match (shape, ty) {
        (Shape::Any, _) => ty.is_value(),
        (_, Ty::Null | Ty::Ref(_))
        | (Shape::Text, Ty::Text | Ty::Mixed)
        | (Shape::Number, Ty::Number | Ty::Mixed)
        | (Shape::Bool, Ty::Bool | Ty::Mixed) => true,
        (Shape::List(element) | Shape::Set(element), _) => {
            ty.list_element().is_some_and(|own| accepts(element, &own))
        }
        (Shape::Map(element), _) => ty.map_element().is_some_and(|own| accepts(element, &own)),
        _ => false,
    }
}

/// The shape of the scalars in a collection that has no objects.
fn leaf_of(shape: &Shape) -> Option<&Shape> {
    match shape {
        Shape::List(element) | Shape::Set(element) | Shape::Map(element) => leaf_of(element),
        Shape::Object(_) | Shape::One(_) => None,
        leaf => Some(leaf),
    }
}

impl Translator<'_> {
    /// The code that stands for a secret. It tells Formwork to keep the imported value.
    pub(crate) fn placeholder(&mut self) -> String {
        format!("{}.value(\"\").opaque.hashed", self.formae())
    }

    /// The code that converts a term to a string, number or boolean. A literal is converted at once.
    fn fit_scalar(&mut self, term: &Term, shape: &Shape) -> Translated<String> {
        let parsed = |text: &str| serde_json::from_str::<Json>(text).unwrap_or_default();
        let literal = if term.is_named { None } else { term.literal() };
        Ok(match (shape, &term.ty, literal) {
            (Shape::Text, Ty::Number | Ty::Bool, Some(value)) => string(&value.to_string()),
            (Shape::Number, _, Some(Json::String(text))) if parsed(text).is_number() => text.clone(),
            (Shape::Bool, _, Some(Json::String(text))) if parsed(text).is_boolean() => text.clone(),
            (Shape::Text, Ty::Number | Ty::Bool | Ty::Plain, _) => term.then("?.toString()", Ty::Text).code,
            (Shape::Number, Ty::Text | Ty::Plain, _) => self.unary_helper("tonumber", term, Ty::Number).code,
            (Shape::Bool, Ty::Text | Ty::Plain, _) => self.unary_helper("tobool", term, Ty::Bool).code,
            _ => return Err(needs_value()),
        })
    }

    /// Converts a collection without objects. It may be null or a reference.
    fn fit_scalars(&mut self, term: &Term, leaf: &Shape) -> String {
        let helper = match leaf {
            Shape::Text => "strings",
            Shape::Number => "numbers",
            Shape::Bool => "booleans",
            _ => "attributes",
        };
        self.unary_helper(helper, term, Ty::Plain).code
    }

    /// Converts a term to the shape of a property.
    pub(crate) fn fit(&mut self, term: &Term, shape: &Shape, slot: Slot) -> Translated<Fitted> {
        let may_be_null = matches!(term.form, Form::Computed) && (self.reads.null || term.ty.is_open());
        Ok(match self.fit_present(term, shape, slot)? {
            Fitted::Body(members) if may_be_null => Fitted::Nullable { members, source: term.operand() },
            other => other,
        })
    }

    /// Like [`Self::fit`], without a guard for a value that turns out to be null.
    fn fit_present(&mut self, term: &Term, shape: &Shape, slot: Slot) -> Translated<Fitted> {
        let has_parts = matches!(term.form, Form::Items(_) | Form::Entries(_));
        // A secret must not be written. A literal collection is checked part by part instead, further down.
        if slot.must_hide_value()
            && term.ty != Ty::Null
            && !term.shows_no_secret()
            && !(has_parts && *shape != Shape::Any)
        {
            let is_kept = slot.secrets == Secrets::Kept && *shape == Shape::Text && term.ty.is_plain();
            return if is_kept { Ok(Fitted::Value(self.placeholder())) } else { Err(Gap::secret()) };
        }
        let is_spelled_out = has_parts && (!term.is_named || slot.must_hide_value()) && *shape != Shape::Any;
        let takes_kind = match shape {
            Shape::List(_) | Shape::Set(_) => term.ty.list_element().is_some() || term.ty.is_open(),
            Shape::Map(_) => term.ty.map_element().is_some() || term.ty.is_open(),
            _ => false,
        };
        // Beside its references, a mixed collection may have numbers where strings are needed.
        let needs_conversion = !accepts(shape, &term.ty) || term.ty.any(|part| *part == Ty::Mixed);
        if let Some(leaf) = leaf_of(shape)
            && takes_kind
            && needs_conversion
            && term.ty.is_value()
            && !is_spelled_out
        {
            return Ok(Fitted::Value(self.fit_scalars(term, leaf)));
        }
        if !is_spelled_out && accepts(shape, &term.ty) {
            return Ok(match &term.form {
                Form::Body(members) if !term.is_named && *shape != Shape::Any => {
                    Fitted::Body(members.clone())
                }
                _ => Fitted::Value(term.value()),
            });
        }
        // The term cannot be passed as a whole, so its parts are converted one by one.
        let inner = slot.within(shape);
        match (shape, &term.form) {
            (Shape::List(element) | Shape::Set(element), Form::Items(items)) => {
                let fitted = items.iter().map(|item| Ok(self.fit(item, element, inner)?.element()));
                let members = fitted.collect::<Translated<Vec<_>>>()?;
                let line = members.join("; ");
                Ok(if line.len() <= MAX_INLINE_LIST_BYTES && !line.contains('\n') {
                    Fitted::Body(line)
                } else {
                    Fitted::lines(&members)
                })
            }
            (Shape::Map(element), Form::Entries(entries)) => {
                // A provider's map has no null values, but a module's can.
                let keeps_null = self.current.is_some_and(|declared| declared.kind() == "module");
                let set = entries.iter().filter(|(_, entry)| keeps_null || !entry.is_null());
                let fitted = set.map(|(key, entry)| {
                    Ok(self.fit(entry, element, inner)?.member(&format!("[{}]", string(key))))
                });
                Ok(Fitted::lines(&fitted.collect::<Translated<Vec<_>>>()?))
            }
            _ if takes_kind => self.fit_each(term, shape, inner),
            (Shape::One(fields), Form::Items(items)) => match &items[..] {
                [] => Ok(Fitted::Value("null".to_owned())),
                [only] => self.fit_object(only, fields, inner),
                _ => Err(needs_value()),
            },
            (Shape::Object(fields), _) => self.fit_object(term, fields, inner),
            _ => self.fit_scalar(term, shape).map(Fitted::Value),
        }
    }

    /// Converts each object of a collection whose parts are not known.
    fn fit_each(&mut self, term: &Term, shape: &Shape, slot: Slot) -> Translated<Fitted> {
        let element = shape.element();
        let generator = self.generator(term, "item_key", "item", false)?;
        let item = generator.value.clone();
        let fitted = self
            .binding(vec![(String::new(), item.clone())], |this| this.fit_present(&item, &element, slot))?;
        let is_list = !matches!(shape, Shape::Map(_));
        let member =
            if is_list { fitted.element() } else { fitted.member(&format!("[{}]", generator.key.code)) };
        Ok(Fitted::lines(&[format!("{} {{\n{member}\n}}", generator.head(&member))]))
    }

    /// Converts a term to an object with these fields, attribute by attribute.
    fn fit_object(&mut self, term: &Term, fields: &Fields, slot: Slot) -> Translated<Fitted> {
        let member = |key: &String, ty: Ty| {
            (key.clone(), term.then(&format!(".getOrNull({})", string(key)), ty).framed(term.element_frame()))
        };
        let parts: Vec<(String, Term)> = match (&term.form, &term.ty) {
            (Form::Entries(entries), _) => {
                let part =
                    |(key, _): &(String, Term)| Ok((key.clone(), self.select(term, &Term::text(key))?));
                entries.iter().map(part).collect::<Translated<_>>()?
            }
            (_, Ty::Object(members)) => {
                let keys = fields.keys().filter(|key| self.reads.untyped || members.contains_key(*key));
                keys.map(|key| member(key, members.get(key).cloned().unwrap_or(Ty::Plain))).collect()
            }
            (_, Ty::Map(_) | Ty::Plain | Ty::Mixed) => {
                fields.keys().map(|key| member(key, term.ty.element())).collect()
            }
            _ => return Err(needs_value()),
        };
        let mut members = Vec::new();
        // Terraform drops the attributes that an object type does not have.
        for (key, part) in &parts {
            let Some(field) = fields.get(key) else { continue };
            if part.is_null() && !part.is_named && field.setter != Setter::Required {
                continue;
            }
            let slot = Slot { is_secret: slot.is_secret || field.is_secret, ..slot };
            let fitted = self.fit(part, &field.shape, slot);
            if fitted.as_ref().is_err_and(|gap| gap.is_secret)
                && self.current.is_some_and(|declared| declared.kind() == "provider")
                && is_dispensable(key, field, &part.frame)
            {
                members.push(self.leave_out_setting(None, key));
                continue;
            }
            let fitted = match fitted? {
                Fitted::Body(members) if matches!(term.form, Form::Computed) => {
                    Fitted::Nullable { members, source: part.operand() }
                }
                other => other,
            };
            members.push(fitted.member(&self.names.property(&field.name)));
        }
        Ok(Fitted::lines(&members))
    }
}
