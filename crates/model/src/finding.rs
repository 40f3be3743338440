//! The codes of the facts that a plugin can report about a planned resource.

use crate::codes::codes;

codes! {
    /// The code of a finding: a fact about a planned resource that Formwork acts on.
    #[non_exhaustive]
    FindingCode {
        /// A root module that would be created has a state outside Formwork. An apply is refused.
        StateElsewhere = "state-elsewhere",
        /// A root module would read a file of its checkout that is not as in its declared version. A rollback is incomplete.
        CheckoutDiffers = "checkout-differs",
        /// A create may overwrite an object. A restore could not undo that.
        MayOverwrite = "may-overwrite",
        /// The object of a create exists. The subject is the id that imports it, if its type can be imported.
        AlreadyExists = "already-exists",
        /// The object of a create exists, and the create would take it over without changing it.
        AlreadyAsDeclared = "already-as-declared",
    }
}

impl FindingCode {
    /// The warning that a plan shows. The caller has removed any secrets from the finding's `subject`.
    pub fn message(self, subject: Option<&str>) -> String {
        match self {
            Self::StateElsewhere => "the root has a backend or a local state outside Formwork".to_owned(),
            Self::CheckoutDiffers => {
                let file = subject.map_or_else(|| "a file".to_owned(), |path| format!("`{path}`"));
                format!("the root reads its checkout, which has another version of {file}")
            }
            Self::MayOverwrite => "the create may overwrite an existing object".to_owned(),
            Self::AlreadyExists => "its object exists already".to_owned(),
            Self::AlreadyAsDeclared => "its object exists already, and is as declared".to_owned(),
        }
    }
}
