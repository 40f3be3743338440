//! The result of a function that reads the characters of a placeholder would not be Helm's. So every call that is not known to
//! be harmless is checked, and such an inspection ends the rendering. No I/O.

use super::generated_values::copies::placeholders_in;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The text with which a checked call fails, before its function and the words that have placeholders.
pub(super) const INSPECTS: &str = "formwork-inspects:";

/// The keywords, and the functions that pass a text on whole, take none, or print a mark. Any other is taken to read
/// its arguments.
pub(super) const HARMLESS: &str = "block break continue define else end false if nil range template true with \
    ago all and any append b64enc bcrypt call cat chunk coalesce compact concat date dateInZone date_in_zone deepCopy \
    default dict empty fail first genCA genPrivateKey genSelfSignedCert genSignedCert hello htmlDate htmlDateInZone \
    htpasswd include indent initial join keys kindIs kindOf last list lookup merge mergeOverwrite mustAppend mustChunk \
    mustCompact mustDeepCopy mustFirst mustInitial mustLast mustMerge mustMergeOverwrite mustPrepend mustPush mustRest \
    mustReverse mustSlice mustToJson mustToPrettyJson mustToRawJson mustToToml nindent not now or plural prepend print \
    println push quote randAlpha randAlphaNum randAscii randBytes randInt randNumeric repeat required rest reverse seq \
    set slice squote ternary toJson toPrettyJson toRawJson toString toStrings toToml tuple typeIs typeIsLike typeOf \
    unixEpoch until untilStep uuidv4 values";

/// A chart's need for the real value of a placeholder.
#[derive(Clone)]
pub(crate) struct Inspection {
    /// The function or the field that needs it, as messages name that.
    pub(crate) purpose: String,
    /// Empty if it is not known which.
    pub(crate) placeholders: Vec<String>,
}

impl Inspection {
    /// The inspection that a message of Helm reports.
    pub(super) fn reported(message: &str) -> Option<Self> {
        let (report, _) = message.rsplit_once(INSPECTS)?.1.split_once(';')?;
        let (function, encoded) = report.split_once(':')?;
        Some(Self {
            purpose: format!("`{function}`"),
            placeholders: placeholders_in(&String::from_utf8_lossy(&STANDARD.decode(encoded).ok()?)),
        })
    }
}
