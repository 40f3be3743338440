//! The evaluator of one rule. It has the rule's text, `@formae/rule.pkl` and the standard library, and no other reader.

use formwork_forma::package;
use pkl_core::host::{Dependencies, ModuleReader, ReadError};
use pkl_core::reader::Allowed;
use pkl_core::{ErrorCode, Evaluator, Limits, ModuleSource, TraceSink};

/// The URI of the rule's text.
pub(super) const RULE: &str = "rule:/rule.pkl";
const JUDGE: &str = "rule:/judge.pkl";
const BASE: &str = "formae:/rule.pkl";

/// The module that runs the rule.
pub(super) fn entry() -> ModuleSource {
    ModuleSource::Uri(JUDGE.to_owned())
}

/// Creates the evaluator for a rule's text. It can read no resource, such as a file or an environment variable.
pub(super) fn evaluator(source: &str, limits: Limits, trace: TraceSink) -> Evaluator {
    let own = vec![(RULE, source.to_owned()), (JUDGE, include_str!("judge.pkl").to_owned())];
    let base = vec![(BASE, package::file("rule.pkl").unwrap_or_default().to_owned())];
    Evaluator::builder()
        .module_reader(Texts { scheme: "rule", modules: own })
        .module_reader(Texts { scheme: package::SCHEME, modules: base })
        .dependencies(OnlyFormae)
        .allowed_resources(Allowed::Prefixes(Vec::new()))
        .limits(limits)
        .trace(trace)
        .build()
}

/// The few modules of a scheme, by URI.
struct Texts {
    scheme: &'static str,
    modules: Vec<(&'static str, String)>,
}

impl ModuleReader for Texts {
    fn scheme(&self) -> &str {
        self.scheme
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        self.modules.iter().find(|(known, _)| *known == uri).map(|(_, text)| text.clone()).ok_or_else(refusal)
    }
}

/// Resolves the dependency `@formae`, and refuses every other.
struct OnlyFormae;

impl Dependencies for OnlyFormae {
    fn locate(&self, _base: &str, name: &str) -> Result<String, ReadError> {
        if name == "formae" { Ok(format!("{}:", package::SCHEME)) } else { Err(refusal()) }
    }
}

fn refusal() -> ReadError {
    let message = "A rule can use only `@formae/rule.pkl` and the `pkl:` modules.".to_owned();
    ReadError::Told { code: ErrorCode::NotAllowed, message, hint: None }
}
