//! Arguments of `history`, `blame`, `rollback` and `rotate`.

use super::forma::{Dependents, OnDrift};
use super::{CommandList, FormaDecisions, StateApproval, StateScope};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use formwork_api::Time;
use formwork_core_model::Timestamp;
use jiff::tz::TimeZone;

#[derive(Debug, Args)]
pub(crate) struct History {
    /// A stack or formation whose operations to list, or the id of an operation to show with its plan
    #[arg(value_name = "NAME|ID")]
    subject: Option<String>,
    /// Only the operations of this stack or formation
    #[arg(long, value_name = "NAME", conflicts_with = "subject")]
    stack: Option<String>,
    /// Only those that changed this resource: LABEL, STACK/LABEL or STACK/TYPE/LABEL
    #[arg(long, value_name = "RESOURCE")]
    pub(crate) resource: Option<String>,
    /// Only those from this time on: `7d` ago, a date in UTC such as `2026-01-31`, or an RFC 3339 time
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    pub(crate) since: Option<Time>,
    /// Only those before this time
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    pub(crate) until: Option<Time>,
    /// Only those before this operation, for the next page
    #[arg(long, value_name = "ID")]
    pub(crate) before: Option<String>,
    /// With an id: show long values in full, and the properties of more than 50 new resources
    #[arg(long)]
    pub(crate) all_properties: bool,
    /// With an id: follow the operation until it ends, and exit with its result
    #[arg(long)]
    pub(crate) watch: bool,
    #[command(flatten)]
    pub(crate) list: CommandList,
}

impl History {
    /// The operation to show, if the positional argument has the form of an operation's id.
    pub(crate) fn id(&self) -> Option<&str> {
        let subject = self.subject.as_deref()?;
        let random = subject.strip_prefix("form_").unwrap_or(subject).strip_prefix("op_")?;
        let random = random.strip_suffix(formwork_core_model::restore::SUFFIX).unwrap_or(random);
        (random.len() == 16 && random.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(subject)
    }

    /// The stack or formation whose operations to list.
    pub(crate) fn stack(&self) -> Option<&str> {
        self.subject.as_deref().or(self.stack.as_deref())
    }
}

/// Parses a point in time: an RFC 3339 time, a duration before now, or a date in UTC.
fn moment(text: &str) -> Result<Time, &'static str> {
    // `09:30:00` is a valid duration, but would be meant as a time of day.
    let age = formwork_core_model::parse_duration(text).filter(|_| !text.contains(':'));
    let ago = || jiff::Timestamp::now().checked_sub(age?).ok();
    let in_utc = || TimeZone::UTC.to_timestamp(text.parse().ok()?).ok();
    let found = text.parse().ok().or_else(ago).or_else(in_utc);
    let expected = "expected a duration such as `7d`, a date such as `2026-01-31`, or an RFC 3339 time";
    Ok(Time(Timestamp(found.ok_or(expected)?.as_millisecond())))
}

#[derive(Debug, Args)]
pub(crate) struct Blame {
    /// LABEL, STACK/LABEL or STACK/TYPE/LABEL; a formation's name stands for a stack's
    pub(crate) resource: String,
    /// The stack or formation that has the resource
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: Option<String>,
    /// Show the drift that the last sync found, instead of reading the object
    #[arg(long)]
    pub(crate) no_refresh: bool,
    #[command(flatten)]
    pub(crate) scope: StateScope,
}

#[derive(Debug, Args)]
pub(crate) struct Rollback {
    /// The stack's label [default: that of the operation]
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: Option<String>,
    /// The operation after which the stack was as it should be again
    #[arg(long, value_name = "ID")]
    pub(crate) to: String,
    /// Leave this resource as it is now (repeatable)
    #[arg(long, value_name = "LABEL")]
    pub(crate) exclude: Vec<String>,
    /// Overwrite changes that were made outside Formwork: to this resource (repeatable), or to all. With a label, also
    /// delete its object if that has gained data, or may have existed before its create
    #[arg(long, value_name = "LABEL", num_args = 0..=1, require_equals = true, value_parser = NonEmptyStringValueParser::new())]
    pub(crate) force: Option<Vec<String>>,
    /// What to do with drifted resources that the rollback does not change [default: `onDrift` in formwork.json, or stop]
    #[arg(long, value_enum, value_name = "WHAT")]
    on_drift: Option<OnDrift>,
    /// What to do if resources in other stacks depend on one that is replaced or deleted
    #[arg(long, value_enum, default_value_t, value_name = "WHAT")]
    pub(crate) on_dependents: Dependents,
    #[command(flatten)]
    pub(crate) decisions: FormaDecisions,
    #[command(flatten)]
    pub(crate) approval: StateApproval,
    #[command(flatten)]
    pub(crate) scope: StateScope,
}

impl Rollback {
    /// Whether `--on-drift` is `keep`, if it was given.
    pub(crate) fn keeps_drift(&self) -> Option<bool> {
        self.on_drift.map(|choice| matches!(choice, OnDrift::Keep))
    }
}

#[derive(Debug, Args)]
pub(crate) struct Rotate {
    /// The generator: LABEL, STACK/LABEL or STACK/TYPE/LABEL
    #[arg(value_name = "GENERATOR")]
    pub(crate) generator: String,
    /// Overwrite changes that were made outside Formwork to the resources that use it
    #[arg(long)]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) approval: StateApproval,
    #[command(flatten)]
    pub(crate) scope: StateScope,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_a_duration_a_date_or_a_time() {
        assert_eq!(moment("2026-01-31T10:00:00+01:00").unwrap().to_string(), "2026-01-31T09:00:00.000Z");
        assert!(moment("2026-01-31").unwrap() < moment("2026-01-31 09:30").unwrap());
        assert!(moment("2d").unwrap() < moment("47h").unwrap());
        assert!(moment("1h30m").unwrap() < moment("1h").unwrap() && moment("09:30:00").is_err());
        assert!(moment("tuesday").is_err() && moment("99999999999w").is_err());
    }
}
