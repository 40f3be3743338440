//! Carries `protect`, `retain` and `ignoreChanges` over from the forma that `import manifests` is about to overwrite.

use crate::args::Assignment;
use crate::context::context;
use crate::error::CommandError;
use formwork_client::forma::{FormaInput, load, parameters};
use formwork_core_model::DeletionPolicy;
use formwork_diagnostics::{clean, text};
use formwork_forma::extract::write::FoundResource;
use formwork_forma::{Forma, Safeguards};
use std::path::Path;

/// How the source of a forma sets the options that are kept.
const OPTIONS: [&str; 4] = ["protect=", "retain=", "ignoreChanges{", "ignoreChanges="];

/// The value of each variable without a default: `unused` in base64. In an imported forma those variables are the
/// values of Secrets.
const PLACEHOLDER: &str = "dW51c2Vk";

/// Evaluates the existing forma in a file; `None` if its text sets none of the options that are kept.
///
/// # Errors
/// It cannot be evaluated, so overwriting it may lose such an option.
pub(super) fn earlier(file: &Path) -> Result<Option<Forma>, CommandError> {
    let source: String = text::read(file).unwrap_or_default().split_whitespace().collect();
    if !OPTIONS.iter().any(|option| source.contains(option)) {
        return Ok(None);
    }
    let context = context();
    // The evaluation needs a value for each required variable, whether declared or read with `read("prop:…")`.
    let declared = parameters(&context, file)
        .into_iter()
        .filter(|parameter| parameter.default.is_none())
        .map(|parameter| parameter.flag);
    let read =
        source.split("read(\"prop:").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0.to_owned()));
    let properties: Vec<Assignment> =
        declared.chain(read).map(|name| Assignment { name, value: Some(PLACEHOLDER.to_owned()) }).collect();
    let input = FormaInput { file, var_files: &[], properties: &properties, command: "eval", mode: "none" };
    let evaluated = load(&context, &input).map_err(|_| {
        CommandError::Unavailable(format!(
            "cannot keep the `protect`, `retain` or `ignoreChanges` of `{}`, because it cannot be evaluated: \
             correct it, or delete it to start again",
            clean(&file.display().to_string())
        ))
    })?;
    Ok(Some(evaluated.forma))
}

/// Gives resources the safeguards that they have in the earlier forma, and returns those of their stack.
pub(super) fn carry_over(earlier: &Forma, stack: &str, resources: &mut [FoundResource]) -> Safeguards {
    let of_stack =
        earlier.stacks.iter().find(|declared| &*declared.label == stack).map(|declared| declared.safeguards);
    let of_stack = of_stack.unwrap_or_default();
    for resource in resources {
        let mut same = earlier.resources.iter();
        let same = same.find(|old| old.label == resource.label && old.type_name == resource.type_name);
        let flags = same.map_or(of_stack, |old| earlier.safeguards_of(old));
        resource.deletion_policy = flags.or(Safeguards::from(resource.deletion_policy)).policy();
        if let Some(same) = same {
            resource.lifecycle.ignore_changes.clone_from(&same.lifecycle.ignore_changes);
        }
    }
    of_stack
}

/// The labels of the protected and retained resources that the new forma does not have.
pub(super) fn dropped<'f>(earlier: &'f Forma, resources: &[FoundResource]) -> Vec<&'f str> {
    let guarded =
        earlier.resources.iter().filter(|old| earlier.safeguards_of(old).policy() != DeletionPolicy::Delete);
    let gone = guarded
        .filter(|old| !resources.iter().any(|new| new.label == old.label && new.type_name == old.type_name));
    gone.map(|old| old.label.as_str()).collect()
}
