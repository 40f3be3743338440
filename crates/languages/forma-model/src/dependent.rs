//! Marks as secret the values of a forma that depend on secret variables. They are found by comparing it with a second
//! evaluation, in which those variables have other values.

use crate::desire::properties_path;
use crate::{Forma, literals, secret, wire};
use formwork_core_model::{Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Part, Path, Secret, Segment};
use indexmap::IndexMap;
use std::sync::Arc;

/// The members of a forma's JSON form that are not declarations, or are compared value by value. A difference in any
/// other member is an error, since it would be stored and shown.
const COMPARED_APART: [&str; 7] =
    ["Properties", "Config", "Outputs", "Schemas", "ConfigSchema", "SecretKeys", "SourceInputs"];

/// A part of a forma that depends on a secret variable and cannot be secret, with its name in a sentence.
type Refusal = (Path, String);

impl Forma {
    /// Whether one of its input variables is secret, or has a secret part.
    pub fn has_secret_variables(&self) -> bool {
        self.all_properties().any(|(_, property)| crate::VariableView(property).is_sensitive())
    }

    /// This forma with a secret in place of each value that `other` has differently, or lacks.
    ///
    /// # Errors
    /// Something that cannot be secret differs, such as a label.
    pub fn with_secrets_unlike(&self, other: &Self) -> Result<Self, Vec<Diagnostic>> {
        let mut refused = Vec::new();
        // Compare the structure first, because marking pairs the declarations by position.
        differences(&wire::write(self), &wire::write(other), &Path::root(), &mut refused);
        let mut forma = self.clone();
        if refused.is_empty() {
            forma.mark(other, &mut refused);
        }
        let error = |(path, what): Refusal| {
            let message =
                format!("{what} depends on a secret variable, but is stored and shown in the clear");
            let place = self.source_map.node(&path).and_then(|node| self.source_map.resolve(node.span));
            Diagnostic::error(ErrorCode::InvalidValue, path, message)
                .at(place)
                .hint("compute it from a variable that is not `@Sensitive`")
        };
        if refused.is_empty() { Ok(forma) } else { Err(refused.into_iter().map(error).collect()) }
    }

    /// Marks as secret each configuration value, property and output that differs in `other`, which must declare the
    /// same things in the same order.
    fn mark(&mut self, other: &Self, refused: &mut Vec<Refusal>) {
        for (target, other) in self.targets.iter_mut().zip(&other.targets) {
            target.config = marked(&target.config, Some(&other.config), &target.path.key("Config"), refused);
        }
        for (resource, other) in self.resources.iter_mut().zip(&other.resources) {
            let path = properties_path(&resource.path);
            let mut members = IndexMap::new();
            for (key, value) in resource.properties.members().unwrap_or_default() {
                let other = other.properties.child(&Segment::Key(Arc::clone(&key)));
                let path = path.key(Arc::clone(&key));
                if resource.schema.identifies(&key) && !is_same(&value, other.as_ref()) {
                    refused.push((path.clone(), format!("The identifier `{key}`")));
                }
                members.insert(key, marked(&value, other.as_ref(), &path, refused));
            }
            resource.properties = Expr::object(members);
        }
        for (stack, other) in self.stacks.iter_mut().zip(&other.stacks) {
            mark_outputs(&mut stack.outputs, &other.outputs, &stack.path.key("Outputs"), refused);
        }
        mark_outputs(&mut self.outputs, &other.outputs, &Path::of(["Outputs"]), refused);
    }
}

type Outputs = IndexMap<Arc<str>, Expr>;

/// Marks as secret the outputs that differ in `others`. An output name that differs is added to `refused`.
fn mark_outputs(outputs: &mut Outputs, others: &Outputs, path: &Path, refused: &mut Vec<Refusal>) {
    if has_other_keys(outputs, others) {
        refused.push((path.clone(), "The name of an output".to_owned()));
    }
    for (name, value) in outputs {
        *value = marked(value, others.get(name), &path.key(Arc::clone(name)), refused);
    }
}

/// Finds the differences between the JSON forms of two formae. In a list that has gained or lost an element, only the
/// first is reported.
fn differences(own: &Json, other: &Json, path: &Path, refused: &mut Vec<Refusal>) {
    // Depth 0 is the forma, 1 a list such as `Resources`, and 2 one declaration.
    let depth = path.segments().len();
    match (own, other) {
        (Json::Object(members), Json::Object(others)) if depth == 0 || depth == 2 => {
            let added = others.keys().filter(|key| !members.contains_key(*key));
            for key in members.keys().chain(added).filter(|key| !COMPARED_APART.contains(&key.as_str())) {
                differences(&own[key], &other[key], &path.key(key.as_str()), refused);
            }
        }
        (Json::Array(items), Json::Array(others)) if depth == 1 && items.len() != others.len() => {
            let at =
                items.iter().zip(others).take_while(|(own, other)| own["Label"] == other["Label"]).count();
            refused.push((path.index(at), "The existence of a declaration".to_owned()));
        }
        (Json::Array(items), Json::Array(others)) if depth == 1 => {
            for (at, (own, other)) in items.iter().zip(others).enumerate() {
                // Every resource of a stack with a secret label would repeat that error.
                if refused.is_empty() {
                    differences(own, other, &path.index(at), refused);
                }
            }
        }
        _ if own == other => {}
        _ => {
            let name = match path.segments().last() {
                Some(Segment::Key(key)) => format!("The `{}{}`", key[..1].to_lowercase(), &key[1..]),
                _ => "A label".to_owned(),
            };
            refused.push((path.clone(), name));
        }
    }
}

/// Whether `other` exists and has the same wire form as `value`.
fn is_same(value: &Expr, other: Option<&Expr>) -> bool {
    match (value, other) {
        (Expr::Plain(value), Some(Expr::Plain(other))) => value == other,
        _ => other.is_some_and(|other| wire::write_value(value) == wire::write_value(other)),
    }
}

/// Whether each object has a key that the other lacks. If keys are missing on one side only, their values failed to
/// evaluate there.
fn has_other_keys(own: &Outputs, other: &Outputs) -> bool {
    own.keys().any(|key| !other.contains_key(key)) && other.keys().any(|key| !own.contains_key(key))
}

/// A value in which the smallest parts that differ from `other` are secret.
pub(crate) fn marked(value: &Expr, other: Option<&Expr>, path: &Path, refused: &mut Vec<Refusal>) -> Expr {
    if is_same(value, other) {
        return value.clone();
    }
    if let Some(members) = value.members() {
        let members: Outputs = members.into_iter().collect();
        let others: Option<Outputs> =
            other.and_then(Expr::members).map(|entries| entries.into_iter().collect());
        let has_secret_keys = others.as_ref().is_some_and(|others| has_other_keys(&members, others));
        // A key cannot be secret by itself, so the whole object becomes one secret. Only plain data allows that.
        if value.as_plain().is_some() && (has_secret_keys || others.is_none()) {
            return secret(value.clone());
        }
        if has_secret_keys {
            refused.push((path.clone(), "A key of this object".to_owned()));
            return value.clone();
        }
        let member = |(key, value): (Arc<str>, Expr)| {
            let other = others.as_ref().and_then(|others| others.get(&key));
            let value = marked(&value, other, &path.key(Arc::clone(&key)), refused);
            (key, value)
        };
        return Expr::object(members.into_iter().map(member).collect());
    }
    if let Some(items) = value.items() {
        // Arrays of different lengths are not compared, so every element counts as different.
        let others = other.and_then(Expr::items).filter(|others| others.len() == items.len());
        let item = |(at, item): (usize, &Expr)| {
            marked(item, others.as_ref().and_then(|others| others.get(at)), &path.index(at), refused)
        };
        return Expr::array(items.iter().enumerate().map(item).collect());
    }
    match (value, other) {
        (Expr::Leaf(ExprLeaf::Once(inner)), other) => {
            let other =
                if let Some(Expr::Leaf(ExprLeaf::Once(other))) = other { Some(&**other) } else { None };
            Expr::Leaf(ExprLeaf::Once(Box::new(marked(inner, other, path, refused))))
        }
        (Expr::Leaf(leaf @ (ExprLeaf::Template(_) | ExprLeaf::Formula(..))), other) => {
            let other = if let Some(Expr::Leaf(other)) = other { Some(other) } else { None };
            let Some(marked) = marked_composite(leaf, other) else {
                refused.push((path.clone(), "A reference".to_owned()));
                return value.clone();
            };
            Expr::Leaf(marked)
        }
        (Expr::Leaf(ExprLeaf::Ref(_)), Some(Expr::Leaf(ExprLeaf::Ref(_)))) => {
            refused.push((path.clone(), "A reference".to_owned()));
            value.clone()
        }
        (Expr::Leaf(ExprLeaf::Ref(_)), _) => value.clone(),
        _ => secret(value.clone()),
    }
}

/// A template or a formula whose differing texts are secret; `None` if its references differ.
fn marked_composite(leaf: &ExprLeaf, other: Option<&ExprLeaf>) -> Option<ExprLeaf> {
    let (ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) = leaf else { return None };
    if let Some(other @ (ExprLeaf::Template(_) | ExprLeaf::Formula(..))) = other
        && other.references() != leaf.references()
    {
        return None;
    }
    Some(match (leaf, other) {
        (ExprLeaf::Formula(formula, _), Some(ExprLeaf::Formula(other, others))) => {
            let mut operands = marked_parts(parts, others);
            ExprLeaf::Formula(formula.with_secret_literals(Some(other), &mut operands), operands)
        }
        (ExprLeaf::Formula(formula, _), _) => {
            let mut operands = marked_parts(parts, &[]);
            ExprLeaf::Formula(formula.with_secret_literals(None, &mut operands), operands)
        }
        (_, Some(ExprLeaf::Template(others))) => ExprLeaf::Template(marked_parts(parts, others)),
        _ => ExprLeaf::Template(marked_parts(parts, &[])),
    })
}

/// Marks as secret each part that `others` does not have at the same position.
fn marked_parts(parts: &[Part], others: &[Part]) -> Vec<Part> {
    let marked = |(at, part): (usize, &Part)| match (part, others.get(at)) {
        // All literals of a secret string are encrypted already. Only those that differ must also be redacted.
        (Part::Secret(own), Some(Part::Secret(other))) if own.expose() == other.expose() => part.clone(),
        (Part::Secret(own), _) => literals::redacted(own),
        (Part::Text(text), Some(Part::Text(other))) if text == other => part.clone(),
        (Part::Text(text), _) => Part::Secret(Secret::new(Json::from(&**text))),
        (Part::Ref(_), _) => part.clone(),
    };
    parts.iter().enumerate().map(marked).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Formula, Function, Ref, Term};

    #[test]
    fn a_secret_variable_in_a_secret_document_is_redacted_and_its_other_text_is_not() {
        let document = |password: &str| {
            let items = vec![Term::Operand(0), Term::Literal("app".into()), Term::Literal(password.into())];
            let formula = Formula::new(Term::Call(Function::Array, items)).expect("it is shallow");
            literals::sealed_formula(&formula, vec![Part::Ref(Ref::native_id("db"))])
        };
        let marked = marked_composite(&document("hunter2"), Some(&document("stand-in")));
        let Some(ExprLeaf::Formula(_, parts)) = marked else { panic!("{marked:?}") };
        let secrets: Vec<_> = parts
            .iter()
            .filter_map(|part| if let Part::Secret(secret) = part { secret.expose().as_str() } else { None })
            .collect();
        assert_eq!(secrets, ["formwork-sealed-literal:app", "hunter2"]);
    }
}
