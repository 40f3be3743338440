//! The callers, and the prediction of how a request ends. Pure.

use serde_json::{Value, json};

/// The owner of something that a request names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The developer, whose labels end in `-dev`.
    Own,
    Production,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caller {
    /// May do everything with the stacks `*-dev`, and with all formations but production's. May use the targets
    /// `*-shared`.
    DevKey,
    /// May list and plan those, and test rules.
    DevPlanKey,
    /// The key for pull requests of `docs/how-to/run-in-ci.md`. It may list and plan production too.
    PlanKey,
    /// May do everything with the stacks `*-prod`, and list all. It sends no random request.
    ProdKey,
    /// A user without a policy.
    Nobody,
}

/// A right that a request needs, or another fact that decides how it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// To list or plan.
    Read(Side),
    /// To apply or destroy, even in a preview.
    Write(Side),
    /// To plan in a preview, and to apply in a run.
    Act(Side),
    /// Nothing in a preview, which must not connect, and to apply in a run.
    Connect(Side),
    /// A place that no preview may read and no run may reach, though the refusal may come only during the run.
    OffLimits,
    /// The request may fail for another reason than a missing right.
    Doubt,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Preview,
    Run,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Prediction {
    /// It is accepted, a preview foresees no error, and an operation succeeds.
    Success,
    /// The status is 403, and the response names an action and a resource.
    Forbidden,
    /// Any client error, or an operation that fails.
    Refusal,
    /// A success or a client error.
    Either,
}

impl Prediction {
    /// For a route that may say "not found" instead of "forbidden".
    pub(crate) fn discreet(self) -> Self {
        if self == Self::Forbidden { Self::Refusal } else { self }
    }

    /// For a route that may answer with the part that the caller may see.
    pub(crate) fn or_filtered(self) -> Self {
        if self == Self::Success { self } else { Self::Either }
    }
}

impl Caller {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::DevKey => "the *-dev key",
            Self::DevPlanKey => "the plan-only *-dev key",
            Self::PlanKey => "the plan-only key",
            Self::ProdKey => "the *-prod key",
            Self::Nobody => "the user without a policy",
        }
    }

    /// The statements of its policy. A formation is named by its id, so production's is denied by that.
    pub(crate) fn statements(self, formation: &str) -> Value {
        let plan_stacks = ["stacks:ListStacks", "stacks:PlanStack"];
        let plan_formations = ["PlanFormation", "ListFormations", "GetFormation", "ListFormationEvents"]
            .map(|action| format!("formations:{action}"));
        let not_production = json!({ "effect": "Deny", "action": ["*"], "resource": [format!("srn:*:formation:{formation}")] });
        let allow = |action: Value, resource: &str| json!({ "effect": "Allow", "action": action, "resource": [resource] });
        let dev = "srn:*:stack:*-dev";
        match self {
            Self::DevKey => {
                let shared = allow(json!(["targets:UseTarget"]), "srn:*:target:*-shared");
                json!([
                    allow(json!(["stacks:*"]), dev),
                    allow(json!(["formations:*"]), "*"),
                    shared,
                    not_production
                ])
            }
            Self::ProdKey => {
                json!([
                    allow(json!(["stacks:*"]), "srn:*:stack:*-prod"),
                    allow(json!(["stacks:ListStacks"]), "*")
                ])
            }
            Self::DevPlanKey => {
                let rules = allow(json!(["rules:TestRule"]), "*");
                json!([
                    allow(json!(plan_stacks), dev),
                    allow(json!(plan_formations), "*"),
                    rules,
                    not_production
                ])
            }
            Self::PlanKey => json!([allow(json!(plan_stacks), "*"), allow(json!(plan_formations), "*")]),
            Self::Nobody => json!([]),
        }
    }

    pub(crate) fn reads(self, side: Side) -> bool {
        matches!(self, Self::PlanKey | Self::ProdKey) || (side == Side::Own && self != Self::Nobody)
    }

    fn writes(self, side: Side) -> bool {
        self == Self::DevKey && side == Side::Own
    }

    pub(crate) fn predict(self, mode: Mode, needs: &[Need]) -> Prediction {
        let lacks = |need: &Need| match (*need, mode) {
            (Need::Read(side), _) | (Need::Act(side), Mode::Preview) => !self.reads(side),
            (Need::Write(side), _) | (Need::Act(side) | Need::Connect(side), Mode::Run) => !self.writes(side),
            (Need::Connect(_), Mode::Preview) | (Need::OffLimits | Need::Doubt, _) => false,
        };
        let is_off_limits = needs.contains(&Need::OffLimits);
        match (needs.iter().any(lacks), is_off_limits) {
            (true, false) => Prediction::Forbidden,
            (true, true) => Prediction::Refusal,
            (false, true) if mode == Mode::Run => Prediction::Refusal,
            (false, _) if is_off_limits || needs.contains(&Need::Doubt) => Prediction::Either,
            (false, _) => Prediction::Success,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Caller::{DevKey, DevPlanKey, Nobody, PlanKey};
    use super::Prediction::{Either, Forbidden, Refusal, Success};
    use super::Side::{Own, Production};
    use super::*;

    #[test]
    fn each_need_has_its_prediction_for_each_caller() {
        let table = [
            (Mode::Preview, Need::Act(Own), [Success, Success, Success, Forbidden]),
            (Mode::Run, Need::Act(Own), [Success, Forbidden, Forbidden, Forbidden]),
            (Mode::Preview, Need::Act(Production), [Forbidden, Forbidden, Success, Forbidden]),
            (Mode::Run, Need::Read(Production), [Forbidden; 4]),
            (Mode::Preview, Need::Write(Own), [Success, Forbidden, Forbidden, Forbidden]),
            (Mode::Preview, Need::Connect(Production), [Success, Success, Success, Forbidden]),
            (Mode::Run, Need::Connect(Production), [Forbidden; 4]),
            (Mode::Preview, Need::OffLimits, [Either, Either, Either, Refusal]),
            (Mode::Run, Need::OffLimits, [Refusal; 4]),
            (Mode::Run, Need::Doubt, [Either, Forbidden, Forbidden, Forbidden]),
        ];
        for (mode, need, expected) in table {
            let predicted = [DevKey, DevPlanKey, PlanKey, Nobody]
                .map(|caller| caller.predict(mode, &[Need::Act(Own), need]));
            assert_eq!(predicted, expected, "{mode:?} {need:?}");
        }
    }
}
