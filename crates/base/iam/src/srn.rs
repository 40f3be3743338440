//! Resource names, of the form `srn:<project>:<type>:<id>`.

use crate::fit::{Fit, all};
use formwork_model::ProjectId;
use formwork_rules::Wildcards::StarAndQuestionMark;
use std::fmt;

const PREFIX: &str = "srn";

/// The id of a resource that is yet to be created, and the project of a global one. In a name it is ordinary text,
/// so only a pattern with a wildcard in that segment matches it.
const ANY: &str = "*";

/// The name of a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Srn {
    project: String,
    type_name: String,
    /// `None` for a particular resource whose id is not known yet.
    id: Option<String>,
}

impl Srn {
    /// A resource of a project.
    pub fn new(project: &ProjectId, type_name: &str, id: &str) -> Self {
        Self { project: project.to_string(), type_name: type_name.to_owned(), id: Some(id.to_owned()) }
    }

    /// A resource of a project whose id is not known yet.
    pub fn unknown(project: &ProjectId, type_name: &str) -> Self {
        Self { project: project.to_string(), type_name: type_name.to_owned(), id: None }
    }

    /// All resources of a type in a project. Creating and listing are authorised on this name.
    pub fn any(project: &ProjectId, type_name: &str) -> Self {
        Self::new(project, type_name, ANY)
    }

    /// A resource that is in no project, such as a user or a policy.
    pub fn global(type_name: &str, id: &str) -> Self {
        Self { project: ANY.to_owned(), type_name: type_name.to_owned(), id: Some(id.to_owned()) }
    }

    /// All of a type that are in no project, or in whichever.
    pub fn any_global(type_name: &str) -> Self {
        Self::global(type_name, ANY)
    }

    /// Its type, as conditions compare it.
    pub fn type_name(&self) -> &str {
        &self.type_name
    }
}

impl fmt::Display for Srn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.id.as_deref().unwrap_or("(unknown)");
        write!(f, "{PREFIX}:{}:{}:{id}", self.project, self.type_name)
    }
}

/// The resources that a statement is about: `*`, or a name whose segments may be patterns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SrnPattern {
    /// Every resource.
    All,
    /// Those whose segments fit.
    Segments {
        /// Of the project.
        project: String,
        /// Of the type.
        type_name: String,
        /// Of the id.
        id: String,
    },
}

impl SrnPattern {
    /// The pattern with these segments, each of which may have wildcards.
    pub fn new(project: &str, type_name: &str, id: &str) -> Self {
        Self::Segments { project: project.to_owned(), type_name: type_name.to_owned(), id: id.to_owned() }
    }

    /// Parses `*`, or `srn:` followed by three non-empty segments.
    pub fn parse(text: &str) -> Option<Self> {
        if text == ANY {
            return Some(Self::All);
        }
        let mut segments = text.splitn(4, ':');
        let prefix = segments.next()?;
        let project = segments.next()?;
        let type_name = segments.next()?;
        let id = segments.next()?;
        let filled = [project, type_name, id].iter().all(|segment| !segment.is_empty());
        (prefix == PREFIX && filled && !id.contains(':')).then(|| Self::new(project, type_name, id))
    }

    /// Its patterns of the type and of the id, unless it matches nothing in the `wanted` project.
    pub(crate) fn within(&self, wanted: &ProjectId) -> Option<(&str, &str)> {
        let Self::Segments { project, type_name, id } = self else { return Some((ANY, ANY)) };
        StarAndQuestionMark.matches(project, wanted.as_str()).then_some((type_name.as_str(), id.as_str()))
    }

    /// Whether the pattern certainly matches this resource.
    pub fn matches(&self, srn: &Srn) -> bool {
        self.fits(srn) == Fit::Yes
    }

    /// Matches the pattern against a resource. An unknown id gives at best `Maybe`, unless the pattern accepts any id.
    pub(crate) fn fits(&self, srn: &Srn) -> Fit {
        let Self::Segments { project, type_name, id } = self else { return Fit::Yes };
        let is_meant = match &srn.id {
            Some(found) => StarAndQuestionMark.matches(id, found).into(),
            None if id == ANY => Fit::Yes,
            None => Fit::Maybe,
        };
        all([
            StarAndQuestionMark.matches(type_name, &srn.type_name).into(),
            StarAndQuestionMark.matches(project, &srn.project).into(),
            is_meant,
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_a_star_or_has_three_segments() {
        for good in ["*", "srn:*:*:*", "srn:proj_1:agent:agent_?", "srn:p*:model_route:*"] {
            assert!(SrnPattern::parse(good).is_some(), "{good}");
        }
        for bad in [
            "",
            "srn",
            "srn:p:agent",
            "srn:p::x",
            "srn::agent:*",
            "srn:p:agent:",
            "soat:p:agent:*",
            "srn:p:agent:a:b",
            "**",
        ] {
            assert!(SrnPattern::parse(bad).is_none(), "{bad}");
        }
    }

    #[test]
    fn each_segment_is_matched_on_its_own() {
        let one = Srn::new(&"proj_1".into(), "agent", "agent_1");
        let any = Srn::any(&"proj_1".into(), "agent");
        for (pattern, on_one, on_any) in [
            ("*", true, true),
            ("srn:*:*:*", true, true),
            ("srn:proj_1:agent:*", true, true),
            ("srn:proj_1:agent:agent_1", true, false),
            ("srn:proj_?:a*:agent_*", true, false),
            ("srn:proj_2:agent:*", false, false),
            ("srn:proj_1:tool:*", false, false),
        ] {
            let pattern = SrnPattern::parse(pattern).expect(pattern);
            assert_eq!((pattern.matches(&one), pattern.matches(&any)), (on_one, on_any), "{pattern:?}");
        }
    }

    #[test]
    fn what_is_in_no_project_is_not_meant_by_the_name_of_one() {
        let user = Srn::global("user", "user_1");
        assert!(SrnPattern::parse("srn:*:user:*").expect("a pattern").matches(&user));
        assert!(!SrnPattern::parse("srn:proj_1:user:*").expect("a pattern").matches(&user));
        assert_eq!(user.to_string(), "srn:*:user:user_1");
    }
}
