//! Translates names, and the attributes, elements and splats that follow them.
//!
//! The result is a [`Term`] or a [`Gap`].

use crate::data_sources::looked_up;
use crate::declarations::DeclarationKind;
use crate::expressions::needs_value;
use crate::names::string;
use crate::shape::Shape;
use crate::term::{Form, Gap, Term, Translated, Ty};
use crate::translator::{Section, Translator, site};
use crate::{Cause, is_remote_state};
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::hcl::edit::Decorated;
use formwork_hcl::hcl::edit::expr::{Expression, TraversalOperator};
use serde_json::Value as Json;

/// The attributes, indices and splats that follow the start of a traversal.
pub(crate) type Steps<'s> = &'s [Decorated<TraversalOperator>];

/// The name in the first step, if that is an attribute, and the other steps.
pub(crate) fn attribute(steps: Steps<'_>) -> Option<(&str, Steps<'_>)> {
    let (first, rest) = steps.split_first()?;
    match first.value() {
        TraversalOperator::GetAttr(name) => Some((name.as_str(), rest)),
        _ => None,
    }
}

/// The gap for a reference to something that the forma does not declare.
fn unknown(name: &str) -> Gap {
    let cause = if name.starts_with("data.") { Cause::DataSource } else { Cause::NotImported };
    Gap::because(cause, format!("it refers to `{name}`, which the forma does not have"))
}

impl Translator<'_> {
    /// Translates an expression such as `aws_vpc.main.tags["Name"]`, given as its start and its steps.
    pub(crate) fn traversal(&mut self, start: &Expression, steps: Steps<'_>) -> Translated {
        let (term, rest) = match start {
            Expression::Variable(name) => self.root(name.as_str(), steps)?,
            other => (self.term(other)?, steps),
        };
        let term = self.follow(term, rest)?;
        match &term.ty {
            Ty::Ref(shape) if shape.has_single_block() => {
                Err(Gap::new("it uses a whole block of another resource"))
            }
            _ => Ok(term),
        }
    }

    /// Translates the start of a traversal, such as `var.name` or `aws_vpc.main`, and returns the remaining steps.
    fn root<'s>(&mut self, name: &str, steps: Steps<'s>) -> Translated<(Term, Steps<'s>)> {
        // A name that an enclosing loop binds hides all others.
        if let Some((_, bound)) = self.scope.iter().rev().find(|(own, _)| own == name) {
            if name == "each"
                && let Some(own_loop) = &self.own_loop
            {
                let has_only_key = matches!(&bound.form, Form::Entries(entries) if entries.len() == 1);
                if has_only_key && attribute(steps).is_some_and(|(key, _)| key == "value") {
                    return Err(Gap::new("its loop has only the state's keys"));
                }
                self.reads.add(own_loop.reads);
            }
            return Ok((bound.clone(), steps));
        }
        let (first, rest) = attribute(steps).ok_or_else(|| unknown(name))?;
        let term = match (name, first) {
            ("var", _) => self.variable(first)?,
            ("local", _) => self.local(first)?,
            ("path", "module" | "root") => Term::text("."),
            ("path", "cwd") => self.absolute(&Term::text(".")),
            ("terraform" | "tofu", "workspace") => self.workspace()?,
            ("ephemeral", _) => return Err(Gap::secret()),
            ("resource", _) => {
                let (second, rest) = attribute(rest).ok_or_else(|| unknown(name))?;
                return Ok((self.declared(&format!("{first}.{second}"))?, rest));
            }
            ("data", _) => {
                let (second, rest) = attribute(rest).ok_or_else(|| unknown(name))?;
                let address = format!("data.{first}.{second}");
                if is_remote_state(first) {
                    return self.remote_state(&address, rest);
                }
                return Ok((self.declared(&address)?, rest));
            }
            _ => self.declared(&format!("{name}.{first}"))?,
        };
        Ok((term, rest))
    }

    /// The term for the resource, data source or module call at an address.
    pub(crate) fn declared(&self, address: &str) -> Translated {
        let position =
            self.blocks.get(address).and_then(|(_, position)| *position).ok_or_else(|| unknown(address))?;
        let declaration = &self.declarations[position];
        Ok(Term::new(declaration.lookup.as_ref().unwrap_or(&declaration.symbol), declaration.ty(position)))
    }

    /// Defines the Pkl counterpart of a local on its first use, and returns the term that names it.
    fn local(&mut self, name: &str) -> Translated {
        let key = format!("local.{name}");
        let (declared, expression) = *self.locals.get(name).ok_or_else(|| unknown(&key))?;
        self.once(&key, |this| {
            this.check_not_failed_before(&key)?;
            let outer = this.current.replace(declared);
            let term = this.term(expression);
            this.current = outer;
            let term = term?;
            this.withheld.check(&term.code)?;
            let symbol = this.names.symbol(&key, &[name, &key]);
            let comments = this.local_comments(declared, name);
            let text = format!("{}\n{comments}local {symbol} = {}", site(&key), term.value());
            this.define(&symbol, Section::Local, text);
            this.assign_file(&symbol, declared);
            Ok(term.named(symbol))
        })
    }

    /// Applies each step to a term in turn.
    fn follow(&mut self, mut term: Term, mut steps: Steps<'_>) -> Translated {
        while let Some((first, rest)) = steps.split_first() {
            steps = rest;
            term = match first.value() {
                TraversalOperator::GetAttr(name) => self.select(&term, &Term::text(name.as_str()))?,
                TraversalOperator::LegacyIndex(index) => {
                    self.select(&term, &Term::of_json(&Json::from(*index.value())))?
                }
                TraversalOperator::Index(key) => {
                    let key = self.term(key)?;
                    self.select(&term, &key)?
                }
                splat => {
                    // `[*]` applies all later steps to each element, and `.*` only the attributes that follow it.
                    let is_inside = |step: &&Decorated<TraversalOperator>| {
                        matches!(splat, TraversalOperator::FullSplat(_))
                            || matches!(
                                step.value(),
                                TraversalOperator::GetAttr(_) | TraversalOperator::LegacyIndex(_)
                            )
                    };
                    let (inside, after) = rest.split_at(rest.iter().take_while(is_inside).count());
                    steps = after;
                    self.splat(&term, inside)?
                }
            };
        }
        Ok(term)
    }

    /// Translates a splat into a listing, which applies `steps` to each element of `list`.
    fn splat(&mut self, list: &Term, steps: Steps<'_>) -> Translated {
        let list = match &list.ty {
            Ty::List(_) | Ty::Set(_) if self.reads.null => self.unary_helper("splat", list, list.ty.clone()),
            Ty::List(_) | Ty::Set(_) => list.clone(),
            Ty::Ref(_) | Ty::Unusable => return Err(needs_value()),
            // A single value counts as a list of itself, and null as an empty one.
            open if open.is_open() => self.unary_helper("splat", list, Ty::List(Ty::Plain.or(open).into())),
            single => self.unary_helper("splat", list, Ty::List(single.clone().into())),
        };
        let element = list.ty.element();
        let item = Term::new(self.loop_variable("item"), element).framed(list.element_frame());
        let each =
            self.binding(vec![(String::new(), item.clone())], |this| this.follow(item.clone(), steps))?;
        if matches!(&each.ty, Ty::Ref(shape) if shape.has_single_block()) {
            return Err(needs_value());
        }
        let members = format!("for ({} in {}) {{ {} }}", item.code, list.code, each.code);
        Ok(Term::collection(members, Ty::List(each.ty.into())).framed(each.frame))
    }

    /// An attribute or an element of a term.
    pub(crate) fn select(&mut self, from: &Term, key: &Term) -> Translated {
        let name = key.literal_text();
        // In a literal collection, a literal key selects a part whose own term is known.
        let part = match &from.form {
            Form::Entries(entries) => {
                entries.iter().find(|(own, _)| Some(own.as_str()) == name).map(|(_, entry)| entry)
            }
            Form::Items(items) => {
                key.literal().and_then(Json::as_u64).and_then(|at| items.get(usize::try_from(at).ok()?))
            }
            _ => None,
        };
        let subscript = format!("[{}]", key.code);
        let ty = match (part, &from.ty, &key.ty) {
            (Some(part), ..) if !from.is_named => return Ok(part.clone()),
            (Some(part), ..) => return Ok(part.clone().named(from.then(&subscript, Ty::Plain).code)),
            (_, Ty::Declared(position), _) => {
                let name = name.ok_or_else(needs_value)?;
                return self
                    .argument(from, *position, name)
                    .map_or_else(|| self.output(from, *position, name), Ok);
            }
            (_, Ty::Ref(shape), Ty::Text | Ty::Number | Ty::Plain) => {
                return inside_reference(from, shape, key);
            }
            (_, Ty::Object(members), Ty::Text) => match name {
                // `try` may ask for a member that the object gains with an edit.
                Some(name) => members.get(name).cloned().unwrap_or(Ty::Plain),
                None => Ty::common(members.values()),
            },
            (_, Ty::Map(element), Ty::Text) | (_, Ty::List(element), Ty::Number) => Ty::clone(element),
            (_, Ty::Plain, _) if name.is_some_and(|name| name.parse::<u64>().is_err()) => Ty::Plain,
            (_, Ty::Ref(_) | Ty::Set(_) | Ty::Unusable, _) => return Err(needs_value()),
            (_, _, key_type) if key_type.is_plain() => {
                let code = format!("{}.at({}, {})", self.hcl(), from.code, key.code);
                let ty = if from.ty == Ty::Null { Ty::Plain } else { from.ty.element() };
                return Ok(Term::new(code, ty).framed(from.element_frame()));
            }
            _ => return Err(needs_value()),
        };
        Ok(from.then(&subscript, ty).framed(from.element_frame()))
    }

    /// A reference to an attribute of a resource, or to an output of a module.
    pub(crate) fn output(&self, of: &Term, position: usize, key: &str) -> Translated {
        let declaration = &self.declarations[position];
        let field = declaration.outputs.get(key).filter(|field| !field.is_write_only);
        let field = field.ok_or_else(|| {
            let noun =
                if matches!(declaration.kind, DeclarationKind::Call(_)) { "output" } else { "attribute" };
            Gap::new(format!("`{}` has no {noun} `{key}`", declaration.address))
        })?;
        if declaration.lookup.is_some() {
            return looked_up(of, field);
        }
        let mut access = format!(".res.{}", pkl_data::identifier::in_source(&field.name));
        // An output that is made from a secret is one too, even if its module does not say so. Only the state shows that.
        if self.is_in_sensitive_argument
            && !field.is_secret
            && matches!(declaration.kind, DeclarationKind::Call(_))
        {
            access.push_str(".opaque");
        }
        Ok(of.then(&access, Ty::Ref(field.shape.clone())).framed(HOLE))
    }
}

/// Translates the selection of `key` from a reference, whose value has this shape.
fn inside_reference(from: &Term, shape: &Shape, key: &Term) -> Translated {
    let shape = match (shape, key.literal()) {
        // Terraform's list of one block is that block itself in Pkl, so `[0]` needs no code.
        (Shape::One(fields), Some(index)) if *index == 0 => {
            return Ok(Term { ty: Ty::Ref(Shape::Object(fields.clone())), ..from.clone() });
        }
        (Shape::Object(fields), Some(Json::String(name))) => {
            let field = fields.get(name).filter(|field| !field.is_secret).ok_or_else(Gap::secret)?;
            return Ok(from
                .then(&format!(".at({})", string(name)), Ty::Ref(field.shape.clone()))
                .framed(&from.frame));
        }
        (Shape::List(element) | Shape::Map(element), _) => Shape::clone(element),
        (Shape::Any, _) => Shape::Any,
        _ => return Err(needs_value()),
    };
    Ok(from.then(&format!(".at({})", key.code), Ty::Ref(shape)).framed(&from.frame))
}
