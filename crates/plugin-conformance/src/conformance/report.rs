//! The contracts that every plugin must keep, and the report of which ones it does.

use formwork_model::TypeName;
use serde::Serialize;
use std::fmt;

/// Why contracts are not tried.
pub(super) mod because {
    pub(crate) const NO_UPDATE: &str = "the case has no update";
    pub(crate) const NO_PROPERTY: &str = "the case has no such property";
    pub(crate) const NO_TEXT: &str = "the case has no free-text property";
    pub(crate) const NO_SIBLINGS: &str = "the case has no further objects";
    pub(crate) const NO_TOKENS: &str = "the type does not support client tokens";
    pub(crate) const NOTHING_GOES_ON: &str = "none of its calls is asynchronous";
    pub(crate) const NO_NOTICE: &str = "the type ignores its target";
    pub(crate) const NO_SECRET: &str = "neither the case nor its target has a secret";
    pub(crate) const NOBODY_LISTENS: &str = "the plugin's output is not captured";

    /// The reasons that mean "not applicable" to the type, the case or the run. Any other means an earlier failure.
    pub(super) const OF_THE_TYPE: [&str; 9] = [
        NO_UPDATE,
        NO_PROPERTY,
        NO_TEXT,
        NO_SIBLINGS,
        NO_TOKENS,
        NOTHING_GOES_ON,
        NO_NOTICE,
        NO_SECRET,
        NOBODY_LISTENS,
    ];
}

/// A rule that every plugin must follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Contract {
    /// A create succeeds with a native id and the object's properties.
    CreateAnswers,
    /// An asynchronous call returns a request id, and its status reaches success or failure in time.
    ProgressEnds,
    /// A read finds what was created.
    ReadAfterCreate,
    /// An update succeeds with the object's new properties.
    UpdateAnswers,
    /// A read finds what was updated.
    ReadAfterUpdate,
    /// The pages of a list name every object, and none twice.
    ListIsComplete,
    /// A delete succeeds.
    DeleteAnswers,
    /// A read of an object that is gone says `NOT_FOUND`, as a code.
    NotFoundIsACode,
    /// Deleting an object that is gone succeeds.
    DeleteIsIdempotent,
    /// An update of an object that is gone fails with a code.
    UpdateOfNothingFails,
    /// The native id of an object is the same in every answer.
    NativeIdIsStable,
    /// Write-only properties are in no answer, and sensitive ones only in a read that asks for them.
    WriteOnlyStaysAway,
    /// A redacted read leaves out the sensitive properties.
    RedactsWhenAsked,
    /// A type that the plugin doesn't serve is refused with a code.
    UnknownTypeFails,
    /// An invalid target configuration is refused with a code.
    WrongTargetFails,
    /// A text of a megabyte is kept whole, or refused as an invalid request.
    LargeIsKeptOrRefused,
    /// Text of any script is kept as it is, or refused as an invalid request.
    UnicodeIsKeptOrRefused,
    /// Concurrent reads return the same as a single one.
    ReadsSideBySide,
    /// The plugin still works after a call is cancelled.
    GivenUpCallsLeaveItAble,
    /// No secret that the plugin is sent appears in its process's output, in any encoding.
    SecretsAreNotWritten,
    /// A create that is repeated under its token makes nothing new and names the same object.
    TokenRepeats,
}

impl Contract {
    /// All contracts.
    pub const ALL: [Self; 21] = [
        Self::CreateAnswers,
        Self::ProgressEnds,
        Self::ReadAfterCreate,
        Self::UpdateAnswers,
        Self::ReadAfterUpdate,
        Self::ListIsComplete,
        Self::DeleteAnswers,
        Self::NotFoundIsACode,
        Self::DeleteIsIdempotent,
        Self::UpdateOfNothingFails,
        Self::NativeIdIsStable,
        Self::WriteOnlyStaysAway,
        Self::RedactsWhenAsked,
        Self::UnknownTypeFails,
        Self::WrongTargetFails,
        Self::LargeIsKeptOrRefused,
        Self::UnicodeIsKeptOrRefused,
        Self::ReadsSideBySide,
        Self::GivenUpCallsLeaveItAble,
        Self::SecretsAreNotWritten,
        Self::TokenRepeats,
    ];

    /// The contract in a sentence.
    pub fn sentence(self) -> &'static str {
        match self {
            Self::CreateAnswers => "a create returns a native id and properties",
            Self::ProgressEnds => "an asynchronous call returns a request id and ends in time",
            Self::ReadAfterCreate => "a read finds what was created",
            Self::UpdateAnswers => "an update returns the new properties",
            Self::ReadAfterUpdate => "a read finds what was updated",
            Self::ListIsComplete => "a list returns every object once",
            Self::DeleteAnswers => "a delete succeeds",
            Self::NotFoundIsACode => "a read of a missing object returns the code `NOT_FOUND`",
            Self::DeleteIsIdempotent => "deleting a missing object succeeds",
            Self::UpdateOfNothingFails => "an update of a missing object fails with a code",
            Self::NativeIdIsStable => "the native id is the same in every response",
            Self::WriteOnlyStaysAway => "write-only properties are in no response",
            Self::RedactsWhenAsked => "a redacted read leaves out sensitive properties",
            Self::UnknownTypeFails => "an unknown type is refused with a code",
            Self::WrongTargetFails => "a wrong target configuration is refused with a code",
            Self::LargeIsKeptOrRefused => "a one-megabyte string is stored whole or refused",
            Self::UnicodeIsKeptOrRefused => "text in any script is stored unchanged or refused",
            Self::ReadsSideBySide => "concurrent reads return the same as a single read",
            Self::GivenUpCallsLeaveItAble => "the plugin still works after a call is canceled",
            Self::SecretsAreNotWritten => "its process writes no secret to its output",
            Self::TokenRepeats => "a create repeated with the same token creates nothing new",
        }
    }
}

/// The result of one contract for one type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The type.
    pub type_name: TypeName,
    /// The contract.
    pub contract: Contract,
    /// Its result.
    pub verdict: Verdict,
}

/// Whether a contract passed, failed or was skipped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The plugin keeps it.
    Kept,
    /// The plugin breaks it.
    Broken {
        /// A description of the plugin's actual behaviour.
        instead: String,
    },
    /// It could not be tried.
    NotTried {
        /// Why.
        because: &'static str,
    },
}

impl From<Result<(), String>> for Verdict {
    /// An error describes the actual behaviour.
    fn from(result: Result<(), String>) -> Self {
        result.map_or_else(|instead| Self::Broken { instead }, |()| Self::Kept)
    }
}

impl Verdict {
    /// Writes a report's line on a subject's `sentence`.
    pub(crate) fn write_line(
        &self,
        f: &mut fmt::Formatter<'_>,
        subject: &str,
        sentence: &str,
    ) -> fmt::Result {
        match self {
            Self::Kept => writeln!(f, "passed     {subject}: {sentence}"),
            Self::Broken { instead } => writeln!(f, "failed     {subject}: {sentence}; instead {instead}"),
            Self::NotTried { because } => writeln!(f, "skipped    {subject}: {sentence}; {because}"),
        }
    }

    /// Merges the verdict of another attempt: broken outranks kept, which outranks not tried.
    fn join(&mut self, other: Self) {
        match (&mut *self, other) {
            (Self::Broken { instead }, Self::Broken { instead: also }) => {
                if !instead.contains(&also) {
                    instead.push_str("; and then ");
                    instead.push_str(&also);
                }
            }
            (Self::Broken { .. }, _) | (Self::Kept, Self::Kept | Self::NotTried { .. }) => {}
            // An earlier failure is a more informative reason than "not applicable".
            (Self::NotTried { because }, Self::NotTried { because: also }) => {
                if because::OF_THE_TYPE.contains(because) && !because::OF_THE_TYPE.contains(&also) {
                    *because = also;
                }
            }
            (_, other) => *self = other,
        }
    }
}

/// All findings, in the order in which they were made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The findings.
    pub findings: Vec<Finding>,
}

impl Report {
    /// Records a verdict. A contract has one finding per type, however often it is tried: broken if it failed once, and
    /// otherwise kept if it passed once.
    pub fn note(&mut self, type_name: TypeName, contract: Contract, verdict: Verdict) {
        let before = (self.findings.iter_mut())
            .find(|found| found.contract == contract && found.type_name == type_name);
        match before {
            Some(finding) => finding.verdict.join(verdict),
            None => self.findings.push(Finding { type_name, contract, verdict }),
        }
    }

    /// Whether no contract was broken.
    pub fn is_conformant(&self) -> bool {
        self.broken().next().is_none()
    }

    /// The contracts that were broken.
    pub fn broken(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| matches!(finding.verdict, Verdict::Broken { .. }))
    }

    /// The contracts that were skipped because of an earlier failure, although the case supports them.
    pub fn left_out(&self) -> impl Iterator<Item = &Finding> {
        let is_left_out = |verdict: &Verdict| match verdict {
            Verdict::NotTried { because } => !because::OF_THE_TYPE.contains(because),
            Verdict::Kept | Verdict::Broken { .. } => false,
        };
        self.findings.iter().filter(move |finding| is_left_out(&finding.verdict))
    }

    /// The results of one contract, for all types.
    pub fn verdicts(&self, contract: Contract) -> impl Iterator<Item = &Verdict> {
        self.findings.iter().filter(move |found| found.contract == contract).map(|found| &found.verdict)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Finding { type_name, contract, verdict } in &self.findings {
            verdict.write_line(f, type_name.as_str(), contract.sentence())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken(instead: &str) -> Verdict {
        Verdict::Broken { instead: instead.to_owned() }
    }

    #[test]
    fn a_contract_is_one_finding_of_a_type_however_often_it_is_tried() {
        let untried = |because| Verdict::NotTried { because };
        for (tries, joined) in [
            (vec![untried(because::NO_UPDATE), Verdict::Kept, untried(because::NO_UPDATE)], Verdict::Kept),
            (vec![Verdict::Kept, broken("it fails"), Verdict::Kept], broken("it fails")),
            (vec![broken("a"), broken("b"), broken("a")], broken("a; and then b")),
            (vec![untried(because::NO_UPDATE), untried("it went wrong")], untried("it went wrong")),
            (vec![untried("it went wrong"), untried(because::NO_UPDATE)], untried("it went wrong")),
        ] {
            let mut report = Report::default();
            for verdict in tries {
                report.note("T::A::B".into(), Contract::CreateAnswers, verdict);
            }
            assert_eq!(report.findings.iter().map(|finding| &finding.verdict).collect::<Vec<_>>(), [&joined]);
            report.note("T::A::C".into(), Contract::CreateAnswers, Verdict::Kept);
            assert_eq!(report.findings.len(), 2);
        }
    }
}
