//! Resolves the references to values that generators are yet to draw, to dummy values. Only questions to providers have those.

use super::{RefValue, Resolver, select_part};
use crate::planning::consult::ReferenceValues;
use crate::planning::request_index::Referent;
use formwork_core_model::group::OUTPUTS;
use formwork_core_model::{Diagnostics, Expr, ExprLeaf, Json, Operand, Part, Path, Ref, Segment, as_text};

impl Resolver<'_, '_> {
    /// The planned value of a reference, or else its dummy value, or else its present value. One unknown part would make a
    /// whole text unknown, and hide the dummy value in it.
    pub(super) fn known_or_dummy_value(&self, reference: &Ref) -> RefValue {
        let known =
            |values| Resolver { values, found: &mut Diagnostics::default(), ..*self }.known(reference);
        known(ReferenceValues::Planned)
            .or_else(|| self.dummy_value(reference).map_or(RefValue::Unknown, RefValue::Value))
            .or_else(|| known(ReferenceValues::Present))
    }

    /// The dummy value for a generator's output, or for a value that another resource passes on from there.
    fn dummy_value(&self, reference: &Ref) -> Option<Json> {
        let Referent::Node(node) = self.index.find(self.stack, &reference.to) else { return None };
        let resource = self.index.node(node).resource;
        let path = reference.path.property()?;
        let drawn =
            resource.handling.dummy_value.as_ref().and_then(|values| path.get(values.expose()).cloned());
        let value = drawn.or_else(|| self.passed_on(node, &path))?;
        select_part(value, reference.json.as_ref())
    }

    /// The dummy value for a value that a resource passes on. It has the real secrets around the generated one, so a declaration gets
    /// none from another stack's resource that was rebuilt from the state.
    fn passed_on(&self, node: u32, path: &Path) -> Option<Json> {
        let source = self.index.node(node);
        let is_rebuilt = source.resource.handling.follows.is_some();
        if is_rebuilt && source.stack != self.stack && self.resource.handling.follows.is_none() {
            return None;
        }
        // The same holds for a declaration that only passes the value on.
        let resource = if is_rebuilt { self.resource } else { source.resource };
        let resolver = Resolver { resource, found: &mut Diagnostics::default(), ..*self };
        self.dummy_value_output(node, path)
            .or_else(|| resolver.with_dummy_values(source.resource.properties.at(path)?))
    }

    /// The value that a group has planned with dummy values for a secret output.
    fn dummy_value_output(&self, node: u32, path: &Path) -> Option<Json> {
        let outputs = self.foreseen.get(&node)?.dummy_value_outputs.as_ref()?;
        let [Segment::Key(first), Segment::Key(name), within @ ..] = path.segments() else { return None };
        if **first != *OUTPUTS {
            return None;
        }
        let within: Path = within.iter().cloned().collect();
        within.get(&outputs.0.expose().get(&**name)?["value"]).cloned()
    }

    /// A declared value, computed from dummy values.
    fn with_dummy_values(&self, declared: Expr) -> Option<Json> {
        let value_of = |part: &Part| match part {
            Part::Text(text) => Some(Json::from(&**text)),
            Part::Secret(secret) => Some(secret.expose().clone()),
            Part::Ref(reference) => match self.known_or_dummy_value(reference) {
                RefValue::Value(value) => Some(value),
                RefValue::Secret(_) | RefValue::Unknown => None,
            },
        };
        match declared {
            Expr::Plain(value) => Some(value),
            Expr::Leaf(ExprLeaf::Ref(reference)) => value_of(&Part::Ref(reference)),
            Expr::Leaf(ExprLeaf::Template(parts)) => {
                let text: Option<String> = parts.iter().map(|part| Some(as_text(&value_of(part)?))).collect();
                text.map(Json::String)
            }
            Expr::Leaf(ExprLeaf::Formula(formula, parts)) => {
                let operands: Option<Vec<Operand>> =
                    parts.iter().map(|part| value_of(part).map(Operand::Known)).collect();
                formula.evaluate(&operands?).ok()?
            }
            _ => None,
        }
    }
}
