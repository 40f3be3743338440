//! Objects that were created or updated, but were not seen to become ready.
//!
//! The row's failure holds this fact, and keeps it until a write to the object succeeds.

use crate::{Failure, Json};

impl Failure {
    /// The code with which a plugin reports that its call took effect, but the object did not become ready.
    pub const NOT_READY: &'static str = "NOT_READY";

    /// The Boolean member of `meta` that says whether the object may still become ready. Without it, only an object
    /// whose failure has the code [`NOT_READY`](Self::NOT_READY) may.
    pub const WAIT_AGAIN: &'static str = "wait_again";

    /// Whether the object exists and may still become ready.
    pub fn waits_again(&self) -> bool {
        let stated = self.meta.as_ref().and_then(|meta| meta.get(Self::WAIT_AGAIN)?.as_bool());
        stated.unwrap_or(self.code == Self::NOT_READY)
    }

    /// Marks the failure as that of an object which may still become ready.
    #[must_use]
    pub fn waiting_again(mut self) -> Self {
        if !self.waits_again() {
            let mut members = self.meta.as_ref().and_then(Json::as_object).cloned().unwrap_or_default();
            members.insert(Self::WAIT_AGAIN.to_owned(), true.into());
            self.meta = Some(members.into());
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorCode;
    use serde_json::json;

    #[test]
    fn the_member_overrides_the_code() {
        let late = Failure { code: Failure::NOT_READY.to_owned(), message: String::new(), meta: None };
        assert_eq!(late.clone().waiting_again(), late);
        assert!(!late.meta(json!({ "wait_again": false })).waits_again());
        let canceled = Failure::new(ErrorCode::Canceled, "").meta(json!({ "by": "me" }));
        assert!(!canceled.waits_again());
        assert_eq!(canceled.waiting_again().meta, Some(json!({ "by": "me", "wait_again": true })));
    }
}
