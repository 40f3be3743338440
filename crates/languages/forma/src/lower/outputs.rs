//! Reads the `outputs` of a forma and of its stacks.

use super::values::{Lowered, ValueLocation, object};
use super::{Stop, Walk, children};
use crate::Forma;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Segment, Span};
use formwork_forma_model::wire;
use pkl_core::{Handle, Key, View};

impl Walk<'_, '_, '_> {
    /// The `outputs { }` blocks of the stacks and of the module. They may refer to resources, so those must be known.
    /// Returns whether the module has one.
    pub(super) fn outputs(&mut self, forma: &mut Forma) -> Result<bool, Stop> {
        for (index, stack) in std::mem::take(&mut self.stack_values).into_iter().enumerate() {
            let span = self.outputs_span(stack);
            let Some(outputs) = self.outputs_block(stack, span)? else { continue };
            forma.stacks[index].outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
            let own = &mut self.nodes.stacks[index];
            let others = super::stacks::MEMBERS.into_iter().map(|(key, _)| key);
            let others = others.filter_map(|key| Some((key, own.child(&Segment::Key(key.into()))?.clone())));
            own.children = children(others.chain([("Outputs", outputs.node)]));
        }
        let Some(outputs) = self.top_level_outputs()? else { return Ok(false) };
        forma.outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
        self.nodes.outputs = outputs.node;
        Ok(true)
    }

    /// The module's `outputs`; `None` if it has none.
    fn top_level_outputs(&mut self) -> Result<Option<Lowered>, Stop> {
        let span = self.outputs_span(self.session.module());
        let lowered = self.outputs_block(self.contents, span);
        let lowered = self.recovered(lowered, span)?.unwrap_or_else(|| Some(object(Vec::new(), span)));
        if let Some(lowered) = &lowered
            && !self.found.has_errors()
        {
            self.check_reserved_keys(lowered, span);
        }
        Ok(lowered)
    }

    fn outputs_span(&mut self, owner: Handle) -> Span {
        self.own_node(owner, "outputs").map_or_else(Span::default, |node| node.span)
    }

    /// Reports each output that would not survive being sent as JSON and read back.
    fn check_reserved_keys(&mut self, outputs: &Lowered, span: Span) {
        for (name, value) in outputs.value.members().unwrap_or_default() {
            if wire::read_value(wire::write_value(&value), self.project).is_err() {
                let message = format!("`{name}` has a key that is reserved for references and secrets");
                self.report(span, ErrorCode::WrongType, message);
            }
        }
    }

    /// The property `outputs` of `holder`, which is written at `span`; `None` if it is null or missing.
    fn outputs_block(&mut self, holder: Handle, span: Span) -> Result<Option<Lowered>, Stop> {
        let nothing = || Some(object(Vec::new(), span));
        let outputs = self.session.find_property(holder, "outputs");
        let Some(outputs) = self.recovered(outputs, span)? else { return Ok(nothing()) };
        let Some(outputs) = outputs else { return Ok(None) };
        let has_names = match self.session.view(outputs)? {
            View::Null => return Ok(None),
            View::Map(_) => true,
            View::Object(object) => {
                object.members.iter().all(|member| !matches!(member.key, Key::Element(_)))
            }
            _ => false,
        };
        if !has_names {
            let error = Diagnostic::error(ErrorCode::WrongType, Path::root(), "Each output needs a name")
                .hint("write `outputs { name = value }`");
            self.hide_literals(span);
            self.push(error.at(self.place(span)));
            return Ok(nothing());
        }
        self.value(outputs, ValueLocation::of_outputs(span)).map(Some)
    }
}
