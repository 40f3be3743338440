//! Marks the secret-typed settings of targets as secrets before planning.

use formwork_core_model::target::CONFIG;
use formwork_core_model::{Desired, Expr, Row, is_target_stack};
use formwork_forma_model::Forma;

/// Marks the secret settings of the forma's targets in `desired`. `rows` are the rows of the project's
/// targets.
pub(crate) fn seal(desired: &mut Desired, forma: &Forma, rows: &[Row]) {
    let stacks = desired.stacks.iter_mut().filter(|stack| is_target_stack(&stack.id));
    for declared in stacks.flat_map(|stack| &mut stack.resources) {
        let target = forma.targets.iter().find(|target| target.label.as_str() == declared.label.as_str());
        let Some((target, members)) = target.zip(declared.properties.members()) else { continue };
        let stored =
            rows.iter().find(|row| row.label == declared.label).and_then(|row| row.as_target().config());
        let sealed = members.into_iter().map(|(name, value)| {
            let value = if &*name == CONFIG { target.seal(value, stored.as_ref()) } else { value };
            (name, value)
        });
        declared.properties = Expr::object(sealed.collect());
    }
}
