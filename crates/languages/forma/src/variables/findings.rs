//! Collects the errors that the Pkl package `@formae` finds in a forma's input variables.

use formwork_core_model::{Json, Path, Secret, Segment};
use pkl_core::{Evaluator, ModuleSource, from_tree};
use serde::Deserialize;

/// The result of checking the variables, without evaluating any resource. It has no `Debug`, since it holds secrets.
#[derive(Default, Deserialize)]
pub struct Findings {
    /// The variables that are invalid or have no value.
    pub mistakes: Vec<Finding>,
    /// The strings in secret variables.
    pub(super) secrets: Vec<String>,
}

impl Findings {
    /// The strings in secret variables.
    pub fn into_secrets(self) -> impl Iterator<Item = Secret<String>> {
        self.secrets.into_iter().map(Secret::new)
    }
}

/// A variable that is invalid or has no value.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The name that sets it.
    pub flag: String,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The problem.
    pub mistake: Mistake,
    /// The property that is undefined, if it has no value. That is an error only if something reads it.
    pub undefined: Option<String>,
    /// Whether a value was given for it.
    pub is_given: bool,
    /// Whether it is marked `@Sensitive`.
    pub is_secret: bool,
}

/// The reason that a value is not valid.
#[derive(Debug, Deserialize)]
pub struct Mistake {
    path: Vec<Json>,
    /// The end of a sentence that begins with the variable's name. It quotes no secret.
    pub problem: String,
    /// The wrong value, if it is a scalar and not secret.
    pub found: Option<String>,
    /// The properties of a class, if the path ends with a key that is none of them.
    pub known: Option<Vec<String>>,
    /// Whether the part is required, and has no value.
    #[serde(default, rename = "isMissing")]
    pub is_missing: bool,
    /// Whether the part is a string, where a collection or an object is required.
    #[serde(default, rename = "isUnparsed")]
    pub is_unparsed: bool,
}

impl Mistake {
    /// The path from the variable to the wrong part.
    pub fn path(&self) -> Path {
        let segment = |part: &Json| match part.as_u64().and_then(|index| usize::try_from(index).ok()) {
            Some(index) => Segment::Index(index),
            None => Segment::Key(part.as_str().unwrap_or_default().into()),
        };
        self.path.iter().map(segment).collect()
    }
}

/// Checks a forma's variables. There are no findings if the check itself fails; evaluating the forma reports why.
pub fn findings(evaluator: &Evaluator, module: &ModuleSource) -> Findings {
    let found = evaluator.session(module, |session| {
        let findings = session.property(session.module(), "$findings")?;
        Ok(from_tree(&session.export(findings)?).ok())
    });
    found.ok().flatten().unwrap_or_default()
}
