//! Errors in loading all formae of a project.

use super::forma::LoadError;
use super::project::ProjectError;
use std::path::PathBuf;

/// The reason that the formae of a project cannot be loaded together.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum AllError {
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error("`--all` needs a `formwork.json` that lists the formae, and none was found")]
    NoProject,
    #[error("`{}` lists no formae", path.display())]
    NoFormae { path: PathBuf },
    #[error("`{}` is not among the `formae` of `{}`", file.display(), path.display())]
    NotListed { file: PathBuf, path: PathBuf },
    #[error("`{file}` belongs to `{}`, which names another state or tenant", path.display())]
    OtherState { file: String, path: PathBuf },
    /// One forma cannot be loaded. `file` is its path in the project.
    #[error("cannot load `{file}`: {error}")]
    Load { file: String, error: Box<LoadError> },
    /// A destroy cannot evaluate a forma, and the state does not prove that these stacks are exactly its own.
    #[error(
        "`{file}` cannot be evaluated with the applied outputs, and its stacks are not certain; nothing was destroyed"
    )]
    UncertainStacks { file: String, stacks: Vec<String> },
    /// The stacks of a forma cannot be named, and no other forma accounts for these.
    #[error("`{file}` cannot be evaluated, and may have been applied under another name")]
    UnclaimedStacks { file: String, stacks: Vec<String> },
    /// The formae contradict each other, or a request about all of them has failed.
    #[error(transparent)]
    Whole(Box<LoadError>),
    /// Each link is a sentence such as "`a.pkl` needs the stack `b` of `b.pkl`".
    #[error("the formae depend on each other in a cycle:\n  {}", links.join("\n  "))]
    Cycle { links: Vec<String> },
    #[error("no forma has a property `{name}`")]
    UnknownProperty { name: String, near: Option<String> },
}

impl AllError {
    /// Whether the command line is at fault.
    pub fn is_usage(&self) -> bool {
        match self {
            Self::Project(error) => error.is_usage(),
            other => matches!(other, Self::NoProject | Self::NotListed { .. } | Self::UnknownProperty { .. }),
        }
    }

    /// The next step for the user.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Project(error) => return error.hint(),
            Self::Load { .. } | Self::Whole(_) => return None,
            Self::UnknownProperty { near, .. } => {
                return near.as_ref().map(|near| format!("did you mean `{near}`?"));
            }
            Self::UncertainStacks { stacks, .. } => return Some(choice_of_stacks("edit", stacks)),
            Self::UnclaimedStacks { stacks, .. } => return Some(choice_of_stacks("rename or edit", stacks)),
            Self::NoProject => "run the command in the project, or name one forma",
            Self::NoFormae { .. } => r#"add them there, as in `"formae": ["network.pkl", "apps/*.pkl"]`"#,
            Self::NotListed { .. } => "add it there, or name a file that is listed",
            Self::OtherState { .. } => {
                "name the same state in both projects, or remove the file from `formae`"
            }
            Self::Cycle { .. } => "remove one of these dependencies, or declare those stacks in one forma",
        };
        Some(hint.to_owned())
    }
}

/// A hint with no command to paste, since the wrong one would destroy a stack that is still needed.
fn choice_of_stacks(change: &str, stacks: &[String]) -> String {
    format!(
        "undo its {change}. Its stacks may be among `{}`, but these may belong to another environment or forma. To delete \
         one that you have checked, run `formwork destroy --stack <name>`",
        stacks.join("`, `")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_for_uncertain_stacks_has_no_command_to_paste() {
        let stacks = vec!["a-dev".to_owned(), "a-prod".to_owned()];
        let hint = AllError::UncertainStacks { file: "a.pkl".to_owned(), stacks }.hint().unwrap();
        assert!(hint.contains("`a-dev`, `a-prod`") && !hint.contains("--stack a-"), "{hint}");
    }
}
