//! The script: which calls go how.

use formwork_model::OperationErrorCode;
use formwork_plugin::Operation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What is in `script.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The rules. The first that fits a call, and has not had all its calls, counts it.
    #[serde(default)]
    pub rules: Vec<Rule>,
    /// By how many milliseconds reads lag behind, by type.
    #[serde(default)]
    pub lag: BTreeMap<String, u64>,
    /// By how many milliseconds the cloud's clock is ahead, so that a test need not wait for delays and lag.
    #[serde(default)]
    pub ahead: u64,
}

/// Which calls go differently, and how.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// What its calls are counted under.
    pub id: String,
    /// Only calls of this operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    /// Only calls for this type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub type_name: Option<String>,
    /// Only calls for the resource of this label.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// How many calls go as usual first.
    #[serde(default)]
    pub skip: u32,
    /// How many then don't.
    pub times: u32,
    /// What happens before the effect.
    #[serde(default)]
    pub before: Pause,
    /// What comes of the call.
    #[serde(default)]
    pub outcome: Outcome,
    /// What happens between the effect and the answer.
    #[serde(default)]
    pub after: Pause,
}

/// What happens while nothing seems to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Pause {
    /// Nothing.
    #[default]
    None,
    /// So many milliseconds pass.
    For(u64),
    /// The call goes no further.
    Hang,
    /// The process ends.
    Crash,
    /// The call fails as if the connection to the provider had been lost.
    Disconnect,
    /// The call waits until its rule is removed from the script.
    WhileScripted,
}

/// What comes of a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// What its type says.
    #[default]
    Usual,
    /// Nothing, and it says so.
    Refuse(Told),
    /// A create fails half-way: the object is there, and its id in the answer. Any other call fails after its effect.
    Half(Told),
    /// It takes effect, and says that it failed, without an id.
    Deny(Told),
    /// It answers `IN_PROGRESS`, and takes effect later.
    Later {
        /// When, in milliseconds from its arrival.
        millis: u64,
    },
    /// It takes effect later and answers then. The effect happens even if the caller's process has died meanwhile, as
    /// with a request that is already on its way to a provider.
    Delayed {
        /// The delay in milliseconds.
        millis: u64,
    },
    /// A create makes nothing, and answers `ALREADY_EXISTS` with the id of the object that is in the way.
    Taken {
        /// That id.
        native_id: String,
    },
    /// It succeeds, and the answer has no native id.
    WithoutId,
    /// It succeeds, and the answer has no properties.
    WithoutProperties,
    /// It takes effect, and the answer is of that size.
    Huge {
        /// In megabytes.
        megabytes: usize,
    },
}

/// What a failure says.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Told {
    /// The code.
    pub code: OperationErrorCode,
    /// The message; `{password}` in it becomes the password that was sent, and so on for all texts.
    pub message: String,
}

impl Rule {
    /// Creates a rule that matches every call and changes nothing yet.
    pub fn any() -> Self {
        Self { times: u32::MAX, ..Self::default() }
    }

    /// Creates a rule that matches every call of one operation.
    pub fn on(operation: Operation) -> Self {
        Self { operation: Some(operation), ..Self::any() }
    }

    /// Matches only calls for the resource with this label.
    #[must_use]
    pub fn label(self, label: &str) -> Self {
        Self { label: Some(label.to_owned()), ..self }
    }

    /// Rejects the call without any effect.
    #[must_use]
    pub fn refuse(self, code: OperationErrorCode, message: &str) -> Self {
        Self { outcome: Outcome::Refuse(Told { code, message: message.to_owned() }), ..self }
    }

    /// Lets the call take effect, and loses its answer.
    #[must_use]
    pub fn drop_answer(self) -> Self {
        Self { after: Pause::Disconnect, ..self }
    }

    /// Whether it is for a call.
    fn fits(&self, operation: Option<Operation>, type_name: &str, label: Option<&str>) -> bool {
        self.operation.is_none_or(|wanted| Some(wanted) == operation)
            && self.type_name.as_deref().is_none_or(|wanted| wanted == type_name)
            && self.label.as_deref().is_none_or(|wanted| Some(wanted) == label)
    }
}

impl Script {
    /// The rule that counts a call, given how many each had, and whether the call goes as it says.
    pub(crate) fn rule(
        &self,
        operation: Option<Operation>,
        type_name: &str,
        label: Option<&str>,
        used: &BTreeMap<String, u32>,
    ) -> Option<(&Rule, bool)> {
        let had = |rule: &Rule| used.get(&rule.id).copied().unwrap_or(0);
        let fits = |rule: &&Rule| {
            rule.fits(operation, type_name, label) && had(rule) < rule.skip.saturating_add(rule.times)
        };
        self.rules.iter().find(fits).map(|rule| (rule, had(rule) >= rule.skip))
    }
}
