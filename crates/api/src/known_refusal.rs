//! The refusals that clients act on, but that have no code of their own.
//!
//! Released servers tell these apart only by their messages, so those words are part of the API. This is the one place
//! where a client reads them. Give a new refusal a code or a member of `meta` instead.

/// A refusal that is known by its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KnownRefusal<'a> {
    /// A template or a forma has errors, which are in `meta.details`.
    InvalidSource,
    /// The server lacks the route.
    UnknownRoute,
    /// The server does not know the member of the request that has this name.
    UnknownMember(&'a str),
    /// No resource has the address.
    UnknownAddress,
    /// The query of an extract matches a formation, which needs another output schema.
    ExtractOfFormation,
}

impl<'a> KnownRefusal<'a> {
    /// The refusal that the message of a server's error stands for.
    pub fn of(message: &'a str) -> Option<Self> {
        if message == "Invalid template" {
            Some(Self::InvalidSource)
        } else if message.contains("no such route") {
            Some(Self::UnknownRoute)
        } else if message.starts_with("There is no resource") {
            Some(Self::UnknownAddress)
        } else if message.contains("is a formation: extract it with the output schema") {
            Some(Self::ExtractOfFormation)
        } else {
            let (_, rest) = message.split_once("unknown field `")?;
            rest.split_once('`').map(|(member, _)| Self::UnknownMember(member))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_messages_of_released_servers_are_known() {
        for (message, expected) in [
            ("Invalid template", Some(KnownRefusal::InvalidSource)),
            ("There is no such route.", Some(KnownRefusal::UnknownRoute)),
            ("There is no resource `db` in the state.", Some(KnownRefusal::UnknownAddress)),
            (
                "`shop` is a formation: extract it with the output schema `formation`",
                Some(KnownRefusal::ExtractOfFormation),
            ),
            (
                "Selection: unknown field `Exclude`, expected `Only`",
                Some(KnownRefusal::UnknownMember("Exclude")),
            ),
            ("Invalid template: it is empty", None),
        ] {
            assert_eq!(KnownRefusal::of(message), expected, "{message}");
        }
    }
}
