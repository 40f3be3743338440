//! Translates expressions: literals, operators and `for`.
//!
//! The result is a [`Term`] or a [`Gap`].

use crate::Cause;
use crate::term::{Form, Gap, Term, Translated, Ty, WORD, frame_of};
use crate::translator::Translator;
use formwork_hcl::hcl::edit::expr::{
    BinaryOp, BinaryOperator, Conditional, Expression, ForExpr, Object, ObjectKey, UnaryOperator,
};
use serde_json::Value as Json;

/// The deepest nesting of expressions, with the locals that they use.
const MAX_DEPTH: usize = 60;
/// The longest code of one expression, in bytes.
const MAX_BYTES: usize = 4 << 20;

/// A `for` generator over a collection.
pub(crate) struct Generator {
    pub(crate) key: Term,
    pub(crate) value: Term,
    /// The variables of key and value; the first is empty if there is only one.
    variables: (String, String),
    over: String,
}

impl Generator {
    /// A generator over the code of a list, each element of which is its own key.
    pub(crate) fn of_keys(variable: &str, over: String, ty: Ty) -> Self {
        let key = Term::new(variable, ty).framed(WORD);
        Self { value: key.clone(), key, variables: (String::new(), variable.to_owned()), over }
    }

    /// Its terms, by the names that the configuration gives them.
    pub(crate) fn bound(&self, key: Option<&str>, value: &str) -> Vec<(String, Term)> {
        let mut names = vec![(value.to_owned(), self.value.clone())];
        names.extend(key.map(|key| (key.to_owned(), self.key.clone())));
        names
    }

    /// Its `for (…)`, given the code that it repeats.
    pub(crate) fn head(&self, body: &str) -> String {
        let Self { variables: (key, value), over, .. } = self;
        if key.is_empty() || !body.contains(key.as_str()) {
            format!("for ({value} in {over})")
        } else {
            let value = if body.contains(value.as_str()) { value.as_str() } else { "_" };
            format!("for ({key}, {value} in {over})")
        }
    }
}

/// The name of an object's key, if it is written out.
pub(crate) fn static_key(key: &ObjectKey) -> Option<String> {
    match key {
        ObjectKey::Ident(name) => Some(name.as_str().to_owned()),
        ObjectKey::Expression(key) => match formwork_hcl::literal(key)? {
            Json::String(text) => Some(text),
            other @ (Json::Number(_) | Json::Bool(_)) => Some(other.to_string()),
            _ => None,
        },
    }
}

/// Whether an expression is a whole number, whatever the variables are.
fn is_whole(expression: &Expression) -> bool {
    match expression {
        Expression::Number(number) => number.value().is_i64(),
        Expression::Parenthesis(inner) => is_whole(inner.inner()),
        Expression::FuncCall(call) => ["ceil", "floor", "index", "length"].contains(&call.name.name.as_str()),
        Expression::Traversal(traversal) => {
            traversal.expr.as_variable().is_some_and(|root| root.as_str() == "count")
        }
        Expression::BinaryOp(operation) => {
            *operation.operator.value() != BinaryOperator::Div
                && is_whole(&operation.lhs_expr)
                && is_whole(&operation.rhs_expr)
        }
        _ => false,
    }
}

/// The gap of a calculation that needs a value which is not known during evaluation.
pub(crate) fn needs_value() -> Gap {
    Gap::because(
        Cause::KnownAfterApply,
        "it calculates with a value that is known only during an apply, or whose type is not known",
    )
}

impl Translator<'_> {
    /// Translates an expression, within the limits on depth and size.
    pub(crate) fn term(&mut self, expression: &Expression) -> Translated {
        self.depth += 1;
        let term = if self.depth > MAX_DEPTH {
            Err(Gap::new("it is nested too deeply"))
        } else {
            self.with_references_or_arguments(|this| this.term_by_kind(expression))
        };
        self.depth -= 1;
        let term = term?;
        if term.code.len() > MAX_BYTES { Err(Gap::new("it is too large")) } else { Ok(term) }
    }

    /// Translates an expression that must be a known string, number or boolean.
    pub(crate) fn typed(&mut self, expression: &Expression, ty: &Ty) -> Translated {
        let term = self.term(expression)?;
        self.coerced(term, ty)
    }

    /// A term as Terraform converts it to a string, a number or a boolean.
    pub(crate) fn coerced(&mut self, term: Term, ty: &Ty) -> Translated {
        if term.ty == *ty {
            return Ok(term);
        }
        if !term.ty.is_plain() {
            return Err(needs_value());
        }
        let helper = match (ty, term.literal()) {
            (Ty::Text, Some(value @ (Json::Number(_) | Json::Bool(_)))) if !term.is_named => {
                return Ok(Term::text(&value.to_string()));
            }
            (Ty::Text, _) => "tostring",
            (Ty::Number, _) => "tonumber",
            (Ty::Bool, _) => "tobool",
            _ => return Err(needs_value()),
        };
        Ok(self.unary_helper(helper, &term, ty.clone()))
    }

    /// Translates an expression by its kind of syntax, without the checks of [`Self::term`].
    fn term_by_kind(&mut self, expression: &Expression) -> Translated {
        match expression {
            Expression::Null(_) | Expression::Bool(_) | Expression::Number(_) => {
                self.reads.null |= expression.is_null();
                let value = formwork_hcl::literal(expression);
                value.map(|value| Term::of_json(&value)).ok_or_else(|| Gap::new("its number is too large"))
            }
            Expression::String(text) => Ok(Term::text(text.value())),
            Expression::Array(items) => {
                Ok(Term::list(items.iter().map(|item| self.term(item)).collect::<Translated<_>>()?))
            }
            Expression::Object(object) => self.object(object),
            Expression::StringTemplate(template) => self.quoted(template),
            Expression::HeredocTemplate(heredoc) => self.heredoc(heredoc),
            Expression::Parenthesis(inner) => self.term(inner.inner()),
            Expression::Variable(_) => self.traversal(expression, &[]),
            Expression::Traversal(traversal) => self.traversal(&traversal.expr, &traversal.operators),
            Expression::FuncCall(call) => self.call(call),
            Expression::ForExpr(for_each) => self.comprehension(for_each),
            Expression::BinaryOp(operation) => self.binary(operation),
            Expression::UnaryOp(operation) => {
                let is_not = *operation.operator.value() == UnaryOperator::Not;
                let (sign, ty) = if is_not { ('!', Ty::Bool) } else { ('-', Ty::Number) };
                let operand = self.typed(&operation.expr, &ty)?.operand();
                Ok(Term::compound(format!("{sign}{operand}"), ty))
            }
            Expression::Conditional(choice) => self.conditional(choice),
        }
    }

    /// Translates `condition ? a : b` into Pkl's `if`.
    fn conditional(&mut self, choice: &Conditional) -> Translated {
        let condition = self.typed(&choice.cond_expr, &Ty::Bool)?.code;
        let yes = self.term(&choice.true_expr)?;
        let no = self.term(&choice.false_expr)?;
        let yes = self.unified(yes, &no.ty)?;
        let no = self.unified(no, &yes.ty)?;
        let code = format!("if ({condition}) {} else {}", yes.code, no.code);
        Ok(Term::compound(code, yes.ty.or(&no.ty)).framed(frame_of([&yes, &no])))
    }

    /// Converts one branch of a conditional to the type that Terraform gives both. `other` is the other branch's type.
    fn unified(&mut self, term: Term, other: &Ty) -> Translated {
        let is_converted = |own: &Ty, other: &Ty| matches!(own, Ty::Number | Ty::Bool) && *other == Ty::Text;
        if is_converted(&term.ty, other) {
            return self.coerced(term, &Ty::Text);
        }
        let term = match (is_converted(&term.ty.element(), &other.element()), term.ty.list_element()) {
            (true, Some(_)) => self.unary_helper("strings", &term, Ty::List(Ty::Text.into())),
            (true, None) => self.unary_helper("strings", &term, Ty::Map(Ty::Text.into())),
            (false, _) => term,
        };
        // A tuple beside a set becomes a set.
        let is_tuple = matches!(&term.form, Form::Items(items) if !items.is_empty()) && term.ty.is_plain();
        Ok(match (&term.ty, other) {
            (Ty::List(element), Ty::Set(_)) if is_tuple => {
                self.unary_helper("toset", &term, Ty::Set(element.clone()))
            }
            _ => term,
        })
    }

    /// Translates an object constructor: into an object if all keys are written out, otherwise into a map.
    fn object(&mut self, object: &Object) -> Translated {
        if let Some(keys) = object.iter().map(|(key, _)| static_key(key)).collect::<Option<Vec<_>>>() {
            let values =
                object.iter().map(|(_, value)| self.term(value.expr())).collect::<Translated<Vec<_>>>()?;
            return Ok(Term::object(keys.into_iter().zip(values).collect()));
        }
        let mut members = Vec::new();
        let mut element = Ty::Null;
        for (key, value) in object {
            let key = match key {
                ObjectKey::Ident(name) => Term::text(name.as_str()).code,
                ObjectKey::Expression(key) => self.key(key)?,
            };
            let value = self.term(value.expr())?;
            element = element.or(&value.ty);
            members.push(format!("[{key}] = {}", value.code));
        }
        Ok(Term::collection(members.join("; "), Ty::Map(element.into())))
    }

    /// The code of a map's key, which is always a string.
    pub(crate) fn key(&mut self, expression: &Expression) -> Translated<String> {
        let key = self.term(expression)?;
        match key.ty {
            Ty::Text => Ok(key.code),
            Ty::Number | Ty::Bool | Ty::Plain | Ty::Null => Ok(key.then(".toString()", Ty::Text).code),
            _ => Err(needs_value()),
        }
    }

    /// Translates a binary operation, after converting its operands to the type that the operator needs.
    fn binary(&mut self, operation: &BinaryOp) -> Translated {
        use BinaryOperator as Op;
        let operator = *operation.operator.value();
        let (operands, ty) = match operator {
            Op::Eq | Op::NotEq => return self.comparison(operation),
            Op::Less | Op::LessEq | Op::Greater | Op::GreaterEq => (Ty::Number, Ty::Bool),
            Op::And | Op::Or => (Ty::Bool, Ty::Bool),
            Op::Plus | Op::Minus | Op::Mul | Op::Div | Op::Mod => (Ty::Number, Ty::Number),
        };
        let left = self.typed(&operation.lhs_expr, &operands)?;
        let right = self.typed(&operation.rhs_expr, &operands)?;
        let code = format!("{} {} {}", left.operand(), operator.as_str(), right.operand());
        let wholes = [&operation.lhs_expr, &operation.rhs_expr].map(is_whole);
        // Pkl would write the quotient of 4 and 2, or the sum of two halves, with `.0`.
        let may_lose_fraction = match operator {
            Op::Div => true,
            Op::Mul | Op::Mod => wholes != [true, true],
            _ => ty == Ty::Number && wholes == [false, false],
        };
        if may_lose_fraction {
            return Ok(self.unary_helper("tonumber", &Term::new(code, Ty::Number), ty));
        }
        Ok(Term::compound(code, ty))
    }

    /// Translates `==` or `!=`. Two collections have no translation in general, because Terraform distinguishes a list
    /// from a tuple with the same elements.
    fn comparison(&mut self, operation: &BinaryOp) -> Translated {
        let left = self.term(&operation.lhs_expr)?;
        let right = self.term(&operation.rhs_expr)?;
        if [&left, &right].iter().any(|term| matches!(term.ty, Ty::Ref(_) | Ty::Mixed | Ty::Unusable)) {
            return Err(needs_value());
        }
        let is_single = |term: &Term| term.ty.is_scalar() || term.ty == Ty::Null;
        let are_open = left.ty == Ty::Plain && right.ty == Ty::Plain;
        let are_literal = left.is_literal() && right.is_literal();
        if !is_single(&left) && !is_single(&right) && !are_open && !are_literal {
            return Err(Gap::new("it compares two collections"));
        }
        let code = format!("{} {} {}", left.operand(), operation.operator.value().as_str(), right.operand());
        Ok(Term::compound(code, Ty::Bool))
    }

    /// The symbol of a loop's variable. Loops that are not nested share their names.
    pub(crate) fn loop_variable(&mut self, name: &str) -> String {
        self.names.symbol(&format!("for {name} {}", self.scope.len()), &[name, &format!("each_{name}")])
    }

    /// A generator over a collection. With `is_ordered` it visits a map in the order of its keys, as Terraform does.
    pub(crate) fn generator(
        &mut self,
        over: &Term,
        key: &str,
        value: &str,
        is_ordered: bool,
    ) -> Translated<Generator> {
        let key = self.loop_variable(key);
        let value = self.loop_variable(value);
        let frame = over.element_frame();
        let mut code = over.code.clone();
        let (key_type, element) = match (&over.ty, over.ty.map_element()) {
            (Ty::Set(element), _) => {
                let keys = Generator::of_keys(&value, over.code.clone(), Ty::clone(element));
                return Ok(Generator {
                    key: keys.key.clone().framed(&frame),
                    value: keys.value.clone().framed(frame),
                    ..keys
                });
            }
            (Ty::List(element), _) => (Ty::Number, Ty::clone(element)),
            (_, Some(element)) if is_ordered => {
                let keys =
                    Generator::of_keys(&key, over.then(".keys.toList().sort()", Ty::Plain).code, Ty::Text);
                return Ok(Generator {
                    value: over.then(&format!("[{key}]"), element).framed(frame),
                    ..keys
                });
            }
            (_, Some(element)) => (Ty::Text, element),
            (open, None) if open.is_open() => {
                code = self.unary_helper("entries", over, Ty::Plain).code;
                (Ty::Plain, Ty::Plain.or(open))
            }
            _ => return Err(needs_value()),
        };
        Ok(Generator {
            key: Term::new(&key, key_type).framed(WORD),
            value: Term::new(&value, element).framed(frame),
            variables: (key, value),
            over: code,
        })
    }

    /// Runs `translate` with these HCL names in scope, each standing for its term.
    pub(crate) fn binding<T>(
        &mut self,
        names: Vec<(String, Term)>,
        translate: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let outer = self.scope.len();
        self.scope.extend(names);
        let result = translate(self);
        self.scope.truncate(outer);
        result
    }

    /// Translates a `for` expression.
    fn comprehension(&mut self, source: &ForExpr) -> Translated {
        let over = self.term(&source.intro.collection_expr)?;
        let key = source.intro.key_var.as_ref().map(|variable| variable.as_str());
        let value = source.intro.value_var.as_str();
        // The order matters only where the results are collected in lists.
        let is_ordered = source.key_expr.is_none() || source.grouping;
        let generator = self.generator(&over, key.unwrap_or("item_key"), value, is_ordered)?;
        let (member, result) =
            self.binding(generator.bound(key, value), |this| -> Translated<(String, Term)> {
                let result = this.term(&source.value_expr)?;
                let member = match &source.key_expr {
                    Some(key) if source.grouping => format!("Pair({}, {})", this.key(key)?, result.code),
                    Some(key) => format!("[{}] = {}", this.key(key)?, result.code),
                    None => result.code.clone(),
                };
                let Some(condition) = &source.cond else { return Ok((member, result)) };
                Ok((
                    format!("when ({}) {{ {member} }}", this.typed(&condition.expr, &Ty::Bool)?.code),
                    result,
                ))
            })?;
        let members = format!("{} {{ {member} }}", generator.head(&member));
        let list = Ty::List(result.ty.clone().into());
        if source.grouping {
            let pairs = Term::collection(members, list.clone()).framed(result.frame);
            return Ok(self.unary_helper("grouped", &pairs, Ty::Map(list.into())));
        }
        let ty = if source.key_expr.is_some() { Ty::Map(result.ty.into()) } else { list };
        Ok(Term::collection(members, ty).framed(result.frame))
    }
}
