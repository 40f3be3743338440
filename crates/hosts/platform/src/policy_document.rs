//! Policy documents, for policies and for an agent's boundary. Both are parsed by `formwork-iam`, which also makes the
//! access decisions.

use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use formwork_iam::{Look, ViolationKind, check_document};

/// Checks the policy document at a path. Messages about an invalid structure begin with `prefix`.
pub(crate) fn check(document: Node<'_>, at: &Path, prefix: &str, findings: &mut Findings) {
    let mut found = check_document(document);
    // Unknown actions go last, because a refusal takes the message of its first finding.
    found.sort_by_key(|violation| violation.kind == ViolationKind::UnknownAction);
    for violation in found {
        let prefix = if violation.kind == ViolationKind::Invalid { prefix } else { "" };
        let path = at.join(&violation.path);
        let diagnostic = Diagnostic::error(ErrorCode::InvalidValue, path, format!("{prefix}{violation}"));
        findings.add(ErrorCode::ValidationFailed, Diagnostic { hint: violation.hint, ..diagnostic });
    }
}

impl<'a> Look<'a> for Node<'a> {
    /// Whether the value is an expression, which is not known before the deploy.
    fn is_unknown(self) -> bool {
        self.is_expression()
    }

    fn members(self) -> Option<Vec<(&'a str, Self)>> {
        self.is_object().then(|| Node::members(self))
    }

    fn items(self) -> Option<Vec<Self>> {
        self.is_array().then(|| Node::items(self))
    }

    fn text(self) -> Option<&'a str> {
        Node::text(self)
    }

    /// The value as a message quotes it.
    fn quoted(self) -> String {
        self.json().map_or_else(|| "a value".to_owned(), Look::quoted)
    }
}
