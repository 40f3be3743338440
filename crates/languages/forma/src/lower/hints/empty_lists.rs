//! Reports a list without a type that has come out empty. Pkl has only one empty `Dynamic`, which is written as `{}`.

use crate::lower::Walk;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Path};
use pkl_core::{CodeSpan, Handle, PropertyRead};

/// The property that `internal/documents.pkl` reads of each empty `Dynamic` in a document.
pub(in crate::lower) const DOCUMENT_MARK: &str = "default";

impl Walk<'_, '_, '_> {
    /// Rejects an empty list in a document, where no schema is checked before the apply.
    pub(super) fn check_document_read(&mut self, read: &PropertyRead) {
        if &*read.name != DOCUMENT_MARK {
            return;
        }
        let Some(body) = read.empty_list else { return };
        let message = "This list is empty and has no type, so the document would have `{}` in place of `[]`";
        let error = Diagnostic::error(ErrorCode::WrongType, Path::root(), message);
        self.report_empty_list(error.detail(DiagnosticDetail::UntypedEmptyList), body);
    }

    /// Warns of an empty list in a property. Its receiver may accept either form, as many charts do.
    pub(in crate::lower) fn check_empty_list(&mut self, value: Handle) {
        let Some(body) = self.session.empty_list(value) else { return };
        let message = "This list is empty and has no type, so `{}` is sent in place of `[]`";
        self.report_empty_list(Diagnostic::warning(ErrorCode::WrongType, Path::root(), message), body);
    }

    /// Adds a diagnostic at the list's body, with a hint that suits the code before its brace.
    fn report_empty_list(&mut self, diagnostic: Diagnostic, body: CodeSpan) {
        let Some(span) = self.sources.own(self.session, body) else { return };
        let (_, text) = self.session.source(body.source);
        let before = text.get(..body.start as usize).unwrap_or_default().trim_end();
        let last_word = before.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next();
        let hint = match last_word {
            Some("Dynamic") => "write `new Listing` in place of `new Dynamic`",
            Some("new") => "write `new Listing` in place of `new`",
            _ if before.ends_with([')', '}']) => "declare the object that this amends with `new Listing`",
            _ => "write `= new Listing` before this `{`",
        };
        self.push(diagnostic.at(self.place(span)).hint(hint));
    }
}
