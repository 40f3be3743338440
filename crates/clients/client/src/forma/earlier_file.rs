//! Tells a stack that has moved to another file from one that two files declare.

use super::json_file;
use super::load::{FormaInput, host_of};
use crate::context::Context;
use crate::project_file::nearest_project;
use formwork_forma::Forma;

/// The file that last declared a stack's resources, as the server names it when it refuses the deletes of another file.
#[derive(serde::Deserialize)]
pub struct EarlierFile {
    /// The stack's label.
    pub stack: String,
    /// The earlier file.
    pub file: String,
    /// The file that declares the stack now.
    pub new_file: String,
}

impl EarlierFile {
    /// Whether it no longer declares the stack; false if that is not known. `input` has the command's variables, and any file
    /// of its project. The call blocks.
    pub fn has_given_up_stack(&self, context: &Context, input: &FormaInput<'_>) -> bool {
        let own = input.file.canonicalize().unwrap_or_default();
        let Some(directory) = own.parent() else { return false };
        let root = nearest_project(directory).unwrap_or_else(|| directory.to_owned());
        let file = match root.join(&self.file).canonicalize() {
            Ok(file) => file,
            Err(error) => return error.kind() == std::io::ErrorKind::NotFound,
        };
        // One file has two paths after its project gets an id.
        if root.join(&self.new_file).canonicalize().is_ok_and(|new| new == file) {
            return true;
        }
        // The path comes from the server, so nothing outside the project is evaluated.
        let evaluated = json_file::is_json(&own).then(|| json_file::read(&own, &[]).ok()).flatten();
        file.starts_with(&root)
            && self.is_declared(context, &FormaInput { file: &file, ..*input }, evaluated.as_ref())
                == Some(false)
    }

    /// Whether a file declares the stack; `None` if it cannot be evaluated. It does not count against `evaluated`, a JSON forma,
    /// if that is its own output.
    fn is_declared(
        &self,
        context: &Context,
        input: &FormaInput<'_>,
        evaluated: Option<&Forma>,
    ) -> Option<bool> {
        if json_file::is_json(input.file) {
            return Some(self.is_in(&json_file::read(input.file, &[]).ok()?));
        }
        let host = host_of(context, input)?;
        match host.evaluate_drafts(Vec::new()) {
            Some(forma) => {
                Some(self.is_in(&forma) && evaluated.is_none_or(|json| labels(json).ne(labels(&forma))))
            }
            // Its values may need lookups.
            None => host
                .outline()
                .map(|outline| outline.stacks.is_empty() || outline.stacks.contains(&self.stack)),
        }
    }

    /// Whether a forma has the stack, or may have it with other variables.
    fn is_in(&self, forma: &Forma) -> bool {
        let is_variant =
            |label| forma.inputs.as_ref().is_some_and(|inputs| !inputs.could_rename(label, &self.stack));
        forma.resources.iter().any(|resource| *resource.stack == *self.stack)
            || forma.stacks.iter().any(|stack| *stack.label == *self.stack || is_variant(&*stack.label))
    }
}

/// The stack and the label of each resource.
fn labels(forma: &Forma) -> impl Iterator<Item = (&str, &str)> {
    forma.resources.iter().map(|resource| (&*resource.stack, resource.label.as_str()))
}
