//! The progress of a request that is being answered, and where its time went.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The header with which a request asks to be recorded. Its value is an id of 32 hexadecimal digits, which the client
/// draws. The response has the header too, with the final [`RequestProgress`] as percent-encoded JSON.
pub const PROGRESS_HEADER: &str = "formwork-progress";

/// The record of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RequestProgress {
    /// The present phase: `loading_state`, `connecting`, `reading`, `asking`, `planning`, `checking`, `starting` or
    /// `other`. A later version may have more.
    pub phase: String,
    /// The microseconds of each phase. Together they are the age of the request.
    pub micros: BTreeMap<String, u64>,
    /// The reads of objects.
    pub reads: CallProgress,
    /// The questions to providers: plans of changes, and data sources.
    pub questions: CallProgress,
}

/// A request's calls of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallProgress {
    /// The number of finished calls.
    pub done: u32,
    /// The number of finished and expected calls. It grows if planning finds that it needs more.
    pub total: u32,
    /// The five slowest targets: first by the time that their remaining calls will take, then by the time so far.
    pub targets: Vec<TargetProgress>,
}

/// A request's calls of one kind to one target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct TargetProgress {
    /// The target's name, cut after 64 bytes.
    pub name: String,
    /// The number of finished calls.
    pub done: u32,
    /// The number of finished and expected calls.
    pub total: u32,
    /// The microseconds in which at least one was running.
    pub micros: u64,
}

impl RequestProgress {
    /// The value of [`PROGRESS_HEADER`] in a response.
    pub fn to_header(&self) -> String {
        const ESCAPED: &percent_encoding::AsciiSet = &percent_encoding::CONTROLS.add(b'%');
        let text = serde_json::to_string(self).unwrap_or_default();
        percent_encoding::utf8_percent_encode(&text, ESCAPED).to_string()
    }

    /// Reads the value of [`PROGRESS_HEADER`] in a response; `None` if it is malformed.
    pub fn from_header(value: &[u8]) -> Option<Self> {
        let text: Vec<u8> = percent_encoding::percent_decode(value).collect();
        serde_json::from_slice(&text).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_passes_through_a_header() {
        let mut progress = RequestProgress::default();
        let name = "日本 %41 \"\r\n\u{7f}".to_owned();
        progress.reads.targets.push(TargetProgress { name, ..TargetProgress::default() });
        let value = progress.to_header();
        assert!(value.bytes().all(|byte| (b' '..=b'~').contains(&byte)), "{value:?}");
        assert_eq!(RequestProgress::from_header(value.as_bytes()), Some(progress));
        assert_eq!(RequestProgress::from_header(b"{"), None);
    }
}
